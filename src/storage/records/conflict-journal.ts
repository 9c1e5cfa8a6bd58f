import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import { clientKeyOf, fieldKeyOf, isFieldKey, nameIn } from '../../lib/field-key.ts';
import { ownCopy } from '../../lib/own-bytes.ts';
import type { RewriteBudget } from '../../lib/rewrite.ts';
import type { Steps } from '../../lib/steps.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';

/**
 * A version that lost to a concurrent one: neither writer had seen the other's version, and the later timestamp won.
 */
export interface LosingVersion {
  readonly dot: Dot;
  /** Undefined if the version was a deletion. */
  readonly value: Uint8Array | undefined;
}

export interface KeyedLosingVersion extends LosingVersion {
  readonly key: Uint8Array;
}

/** Persists the journal. Called for each entry that is added or dropped, with ascending sequence numbers. */
export interface ConflictStore {
  added(sequence: number, conflict: KeyedLosingVersion): void;
  dropped(sequence: number): void;
}

export interface Loser extends LosingVersion {
  /** The field's name; undefined for a version of the key itself. */
  readonly name: Uint8Array | undefined;
}

interface Entry extends Loser {
  readonly key: string;
  readonly bytes: number;
  readonly sequence: number;
}

/** Approximate JavaScript heap an entry takes besides its key and value. */
const ENTRY_BYTES = 600;

/** Versions kept per key: as many as `COTERIE CONFLICTS` shows for one replica. */
const MAX_OF_KEY = 64;

/**
 * The versions that last-writer-wins discarded on this replica, kept for operators to inspect (`COTERIE CONFLICTS`).
 * Bounded in bytes and in versions per key; the oldest are dropped first.
 */
export class ConflictJournal {
  readonly #maxBytes: number;
  /** Oldest first. */
  readonly #entries = new Set<Entry>();
  /** By `keyName`, then by `dotName`; oldest first. */
  readonly #byKey = new Map<string, Map<string, Entry>>();
  #byteLength = 0;
  /** Versions added since the start, including those dropped since. */
  addedCount = 0;
  #nextSequence = 1;
  #store: ConflictStore | undefined;

  /** @param maxBytes with 0, versions are only counted. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get size(): number {
    return this.#entries.size;
  }

  get byteLength(): number {
    return this.#byteLength;
  }

  /** Notifies `store` of each entry that is added or dropped from now on. */
  setStore(store: ConflictStore): void {
    this.#store = store;
  }

  /** Restores a persisted entry after a restart. Call in ascending order of sequence numbers. */
  restore(sequence: number, conflict: KeyedLosingVersion): void {
    this.#nextSequence = Math.max(this.#nextSequence, sequence + 1);
    this.#keep(sequence, conflict, false);
  }

  /** Copies the key and the value. */
  add(key: Uint8Array, dot: Dot, value: Uint8Array | undefined): void {
    if (this.#byKey.get(keyName(clientKeyOf(key)))?.has(dotName(dot)) === true) return;
    this.addedCount++;
    this.#keep(this.#nextSequence++, { key, dot, value }, true);
  }

  #keep(sequence: number, conflict: KeyedLosingVersion, isNew: boolean): void {
    const { key, dot, value } = conflict;
    const name = keyName(clientKeyOf(key));
    const ofKey = this.#byKey.get(name) ?? new Map<string, Entry>();
    const bytes = ENTRY_BYTES + key.length + (value?.length ?? 0);
    if (bytes > this.#maxBytes) {
      if (!isNew) this.#store?.dropped(sequence);
      return;
    }
    const fieldName = isFieldKey(key) ? ownCopy(nameIn(key)) : undefined;
    const entry: Entry = { key: name, name: fieldName, dot, value: value && ownCopy(value), bytes, sequence };
    this.#entries.add(entry);
    this.#byKey.set(name, ofKey.set(dotName(dot), entry));
    this.#byteLength += bytes;
    if (isNew) this.#store?.added(sequence, conflict);
    if (ofKey.size > MAX_OF_KEY) this.#drop(firstOf(ofKey));
    for (const oldest of this.#entries) {
      if (this.#byteLength <= this.#maxBytes) break;
      this.#drop(oldest);
    }
  }

  /** Reports each entry to the store again. */
  *rewrite(budget: RewriteBudget): Steps<void> {
    for (const entry of [...this.#entries]) {
      while (!budget.take(entry.bytes)) yield;
      if (!this.#entries.has(entry)) continue;
      const { name, dot, value, sequence } = entry;
      const key = Buffer.from(entry.key, 'latin1');
      this.#store?.added(sequence, { key: name === undefined ? key : fieldKeyOf(key, name), dot, value });
    }
  }

  /** The discarded versions of a key and of its fields, the latest first. */
  of(key: Uint8Array): readonly Loser[] {
    return [...(this.#byKey.get(keyName(key))?.values() ?? [])].reverse();
  }

  /** Drops the versions that were written up to a flush. */
  dropUpTo(stamp: Stamp): void {
    for (const entry of this.#entries) if (entry.dot.stamp <= stamp) this.#drop(entry);
  }

  #drop(entry: Entry): void {
    this.#entries.delete(entry);
    this.#byteLength -= entry.bytes;
    this.#store?.dropped(entry.sequence);
    const ofKey = this.#byKey.get(entry.key)!;
    ofKey.delete(dotName(entry.dot));
    if (ofKey.size === 0) this.#byKey.delete(entry.key);
  }
}

function dotName({ stamp, actor }: Dot): string {
  return `${stamp} ${actor}`;
}

function firstOf(entries: ReadonlyMap<string, Entry>): Entry {
  return entries.values().next().value!;
}
