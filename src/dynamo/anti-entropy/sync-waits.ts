import type { SyncSchedule } from './sync-schedule.ts';

/** Receives the reason if some replica did not complete a round. */
export type SyncDone = (unavailable?: string) => void;

interface Wait {
  /** The awaited round number of each schedule. */
  readonly rounds: ReadonlyMap<SyncSchedule, number>;
  readonly done: SyncDone;
}

/** The limit on concurrent `COTERIE SYNC` calls. */
const MAX_WAITS = 64;

/** Calls of `COTERIE SYNC`, which wait for a new complete round with every other replica. */
export class SyncWaits {
  readonly #waits = new Set<Wait>();
  readonly #requestRound: (schedule: SyncSchedule) => void;

  /** @param requestRound makes the schedule's next round due at once. */
  constructor(requestRound: (schedule: SyncSchedule) => void) {
    this.#requestRound = requestRound;
  }

  /** Requests a round of each schedule. `done` is called once, possibly synchronously. */
  add(schedules: readonly SyncSchedule[], done: SyncDone): void {
    if (this.#waits.size >= MAX_WAITS) return done('too many syncs are in progress');
    for (const schedule of schedules) this.#requestRound(schedule);
    this.#waits.add({ rounds: new Map(schedules.map(schedule => [schedule, schedule.next])), done });
    this.completeReady();
  }

  /** Fails the calls that wait for a schedule not among these. */
  retain(left: ReadonlySet<SyncSchedule>): void {
    for (const wait of this.#waits) {
      if ([...wait.rounds.keys()].every(schedule => left.has(schedule))) continue;
      this.#waits.delete(wait);
      wait.done('the ring has changed');
    }
  }

  /** Whether a call waits for a round of this schedule that has not begun. */
  hasWaiterFor(schedule: SyncSchedule): boolean {
    for (const { rounds } of this.#waits) if ((rounds.get(schedule) ?? 0) >= schedule.next) return true;
    return false;
  }

  /** Completes the calls whose rounds are all complete, and fails those with a round that cannot be. */
  completeReady(): void {
    for (const wait of this.#waits) {
      const open = [...wait.rounds].filter(([schedule, round]) => !schedule.isComplete(round));
      const failure = open.map(([schedule, round]) => schedule.failureOf(round)).find(reason => reason !== undefined);
      if (open.length > 0 && failure === undefined) continue;
      this.#waits.delete(wait);
      wait.done(failure);
    }
  }
}
