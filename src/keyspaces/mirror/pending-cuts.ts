import type { CutExpiry } from './cut-expiries.ts';
import type { CutKey } from './cut-keys.ts';

/** A key that a flush has removed in part, and that needs another write. */
export type Cut = CutKey | CutExpiry;

export interface CutJournal {
  added(cut: Cut): void;
  cleared(): void;
}

/**
 * The cuts whose writes wait until the replica is complete. They must survive a restart during a catch-up: the flushed
 * records are gone, so nothing else shows that a key was cut.
 */
export class PendingCuts {
  #cuts: Cut[] = [];
  #journal: CutJournal | undefined;
  /** How many of `#cuts` are in the journal. */
  #persisted = 0;

  /** @param stored the cuts that the journal has. */
  setJournal(journal: CutJournal, stored: readonly Cut[]): void {
    this.#journal = journal;
    this.#cuts = stored.concat(this.#cuts);
    this.#persisted = stored.length;
  }

  add(cut: Cut): void {
    this.#cuts.push(cut);
  }

  /** Call if the cuts cannot be taken in the event-loop iteration of their flush. */
  persist(): void {
    while (this.#persisted < this.#cuts.length) {
      const cut = this.#cuts[this.#persisted++]!;
      this.#journal?.added(cut);
    }
  }

  /** Passes each cut to `write`, and forgets them. */
  drain(write: (cut: Cut) => void): void {
    for (const cut of this.#cuts.splice(0)) write(cut);
    if (this.#persisted > 0) this.#journal?.cleared();
    this.#persisted = 0;
  }
}
