import { assert } from '../../lib/assert.ts';

/** Limit on the flushed batches that a `lost-tail` fault loses. */
export const TAIL_BATCHES = 8;

/** An entry on the drive. A damaged one has a wrong checksum. */
export interface StoredEntry {
  readonly value: Uint8Array;
  readonly isDamaged: boolean;
}

/** A change in a batch. `key` and `to` are Latin-1 strings, which have the same order as their bytes. */
export type Change =
  | { readonly change: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly change: 'delete'; readonly key: string }
  | { readonly change: 'deleteRange'; readonly key: string; readonly to: string };

/** The entries that a batch has overwritten, oldest first. */
type Undo = readonly (readonly [string, StoredEntry | undefined])[];

/** A store, as a new process would find it after a crash. */
export class SimulatedStore {
  readonly entries = new Map<string, StoredEntry>();
  schemaVersion: number;
  lost: string | undefined;
  /** Set only by tests: here a torn batch leaves no trace. */
  torn: string | undefined;
  /** Damage that a process has found and not repaired. The next one reports it as `lost`. */
  unrepaired: string | undefined;
  isCopy = false;
  readonly #tail: Undo[] = [];

  constructor(schemaVersion: number) {
    this.schemaVersion = schemaVersion;
  }

  apply(batch: readonly Change[]): void {
    this.lost = undefined;
    this.torn = undefined;
    const undo: [string, StoredEntry | undefined][] = [];
    const set = (key: string, entry: StoredEntry | undefined) => {
      undo.push([key, this.entries.get(key)]);
      if (entry === undefined) this.entries.delete(key);
      else this.entries.set(key, entry);
    };
    for (const each of batch) {
      if (each.change === 'put') set(each.key, { value: each.value, isDamaged: false });
      else if (each.change === 'delete') set(each.key, undefined);
      else for (const key of this.keys(each.key, each.to)) set(key, undefined);
    }
    this.#tail.push(undo);
    if (this.#tail.length > TAIL_BATCHES) this.#tail.shift();
  }

  /** The keys in the range [`from`, `to`), in order. */
  keys(from: string, to: string): string[] {
    return [...this.entries.keys()].filter(key => key >= from && key < to).sort();
  }

  /** Undoes the last batches. @returns how many. */
  loseTail(batches: number): number {
    let count = 0;
    for (; count < batches; count++) {
      const undo = this.#tail.pop();
      if (undo === undefined) break;
      for (const [key, before] of undo.toReversed()) {
        if (before === undefined) this.entries.delete(key);
        else this.entries.set(key, before);
      }
    }
    if (count > 0) this.lost = `the last ${count} flushed batches are gone`;
    return count;
  }

  damage(key: string): void {
    const entry = this.entries.get(key);
    assert(entry !== undefined, 'Cannot damage an entry: there is none');
    this.entries.set(key, { value: entry.value, isDamaged: true });
  }

  copy(isWanted: (key: string) => boolean = () => true): SimulatedStore {
    const copy = new SimulatedStore(this.schemaVersion);
    for (const [key, entry] of this.entries) if (isWanted(key)) copy.entries.set(key, entry);
    return copy;
  }
}
