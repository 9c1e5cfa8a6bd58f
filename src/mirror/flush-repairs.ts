import type { RewriteBudget } from '../lib/rewrite.ts';
import type { Steps } from '../lib/steps.ts';
import { UNLIMITED_MEMORY } from '../types/dataset/command-memory.ts';
import { type Codec, CompactList } from '../types/dataset/compact-list.ts';
import type { PartlyFlushedKey } from './partly-flushed-keys.ts';

export type RepairList = CompactList<PartlyFlushedKey>;

const REPAIRS: Codec<PartlyFlushedKey> = {
  write(out, { key, newest }) {
    out.bytes(key);
    out.f64(newest);
  },
  read: input => ({ key: input.bytes(), newest: input.f64() }),
};

/** After a partition every key may need a repair, so they are listed outside the heap. */
export function newRepairList(): RepairList {
  return new CompactList(REPAIRS, UNLIMITED_MEMORY);
}

export interface FlushRepairJournal {
  added(repair: PartlyFlushedKey): void;
  cleared(): void;
}

/**
 * The repairs whose writes wait until the replica is complete. They must survive a restart during a catch-up: the flushed
 * records are gone, so nothing else shows that a key is incomplete.
 */
export class FlushRepairs {
  #repairs = newRepairList();
  #journal: FlushRepairJournal | undefined;
  /** How many of `#repairs` are in the journal. */
  #persisted = 0;

  /** @param stored the repairs that the journal has. This object takes over the list. */
  setJournal(journal: FlushRepairJournal, stored: RepairList): void {
    this.#journal = journal;
    this.#persisted = stored.length;
    for (const repair of this.#repairs) stored.push(repair);
    this.#repairs = stored;
  }

  add(repair: PartlyFlushedKey): void {
    this.#repairs.push(repair);
  }

  /** Call if the repairs cannot be made in the event-loop iteration of their flush. */
  persist(): void {
    while (this.#persisted < this.#repairs.length) {
      const repair = this.#repairs.at(this.#persisted++)!;
      this.#journal?.added(repair);
    }
  }

  /** Reports the persisted repairs to the journal again. */
  *rewrite(budget: RewriteBudget): Steps<void> {
    for (let i = 0; i < this.#persisted;) {
      const repair = this.#repairs.at(i)!;
      if (!budget.take(repair.key.length)) yield;
      else {
        this.#journal?.added(repair);
        i++;
      }
    }
  }

  /** Passes each repair to `write`, and forgets them. */
  drain(write: (repair: PartlyFlushedKey) => void): void {
    const repairs = this.#repairs;
    if (repairs.length > 0) this.#repairs = newRepairList();
    for (const repair of repairs) write(repair);
    if (this.#persisted > 0) this.#journal?.cleared();
    this.#persisted = 0;
  }
}
