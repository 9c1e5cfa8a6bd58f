import type { FlushedExpiry } from './flushed-expiries.ts';
import type { PartlyFlushedKey } from './partly-flushed-keys.ts';

/** A key that a flush has removed in part, and that needs another write. */
export type FlushRepair = PartlyFlushedKey | FlushedExpiry;

export interface FlushRepairJournal {
  added(repair: FlushRepair): void;
  cleared(): void;
}

/**
 * The repairs whose writes wait until the replica is complete. They must survive a restart during a catch-up: the flushed
 * records are gone, so nothing else shows that a key is incomplete.
 */
export class FlushRepairs {
  #repairs: FlushRepair[] = [];
  #journal: FlushRepairJournal | undefined;
  /** How many of `#repairs` are in the journal. */
  #persisted = 0;

  /** @param stored the repairs that the journal has. */
  setJournal(journal: FlushRepairJournal, stored: readonly FlushRepair[]): void {
    this.#journal = journal;
    this.#repairs = stored.concat(this.#repairs);
    this.#persisted = stored.length;
  }

  add(repair: FlushRepair): void {
    this.#repairs.push(repair);
  }

  /** Call if the repairs cannot be made in the event-loop iteration of their flush. */
  persist(): void {
    while (this.#persisted < this.#repairs.length) {
      const repair = this.#repairs[this.#persisted++]!;
      this.#journal?.added(repair);
    }
  }

  /** Passes each repair to `write`, and forgets them. */
  drain(write: (repair: FlushRepair) => void): void {
    for (const repair of this.#repairs.splice(0)) write(repair);
    if (this.#persisted > 0) this.#journal?.cleared();
    this.#persisted = 0;
  }
}
