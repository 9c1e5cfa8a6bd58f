import type { Applier } from './applier.ts';

const MAX_WAITING_READERS = 1_000;

/** Defers work on the keys while a long entry is being applied, during which they are inconsistent. */
export class EntryGaps {
  readonly #applier: Applier;
  /** Readers that wait for the applier. */
  #readers: (() => void)[] = [];
  /** Background tasks that wait for the applier, the longest-waiting first. */
  readonly #dueTasks = new Set<() => void>();

  constructor(applier: Applier) {
    this.#applier = applier;
  }

  /** Runs the action between two entries. Drops it if this member has stopped, or too many actions are waiting. */
  whenIdle(action: () => void): void {
    if (!this.#applier.isBusy) action();
    else if (!this.#applier.hasFailed && this.#readers.length < MAX_WAITING_READERS) this.#readers.push(action);
  }

  /**
   * Runs a recurring background task now, or once at the next pause between entries. While long entries follow each
   * other without a gap, no tick ever finds the applier idle.
   *
   * @param task the same function in every call.
   */
  schedule(task: () => void): void {
    if (this.#applier.isBusy) this.#dueTasks.add(task);
    else task();
  }

  runReaders(): void {
    if (this.#readers.length > 0) for (const action of this.#readers.splice(0)) action();
  }

  dropReaders(): void {
    this.#readers = [];
  }

  runTasks(): void {
    for (const task of this.#dueTasks) {
      // A task's proposal may have started the next entries.
      if (this.#applier.isBusy) return;
      this.#dueTasks.delete(task);
      task();
    }
  }
}
