import type { LoggedStore } from './logged-store.ts';
import { DEFAULT_POLICY } from './lsm/compaction.ts';
import { CHECKPOINT_BYTES } from './wal-reader.ts';

/** Estimating the garbage takes a few milliseconds for each run. */
const REST_MS_PER_RUN = 100;
const RETRY_MS = 30_000;
/** A node loads its data first. */
const FIRST_REST_MS = 3_000;
/** A merge advances at least twice as fast as the WAL, so that it is never outrun. */
const STEPS_PER_CHECKPOINT = (2 * CHECKPOINT_BYTES) / DEFAULT_POLICY.stepBytes;

/** Schedules a store's compactions in the disk thread, one step per event-loop iteration. */
export class Compactor {
  readonly #store: LoggedStore;
  readonly #failed: (error: unknown) => void;
  #steps: Generator<void> | undefined;
  #stepsOwed = 0;
  #timer: NodeJS.Timeout | undefined;
  /** The version for which the latest compaction began. */
  #examined: LoggedStore['tree']['version'] | undefined;

  constructor(store: LoggedStore, failed: (error: unknown) => void) {
    this.#store = store;
    this.#failed = failed;
    this.#rest(FIRST_REST_MS);
  }

  /** Begins a compaction if the tree has changed, unless one is running or has just ended. */
  wake(): void {
    const { version } = this.#store.tree;
    if (this.#steps !== undefined || this.#timer !== undefined || this.#examined === version) return;
    this.#examined = version;
    this.#steps = this.#store.compact();
    this.#continueSoon();
  }

  /** Call this before a checkpoint. The delay reaches clients as backpressure. */
  keepPace(): void {
    while (this.#steps !== undefined && this.#stepsOwed > 0) this.#step(this.#steps);
    this.#stepsOwed = STEPS_PER_CHECKPOINT;
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#steps?.return(undefined);
    this.#steps = undefined;
  }

  #continueSoon(): void {
    setImmediate(() => {
      if (this.#steps === undefined) return;
      this.#step(this.#steps);
      this.#continueSoon();
    });
  }

  #step(steps: Generator<void>): void {
    this.#stepsOwed--;
    try {
      if (steps.next().done) this.#rest(REST_MS_PER_RUN * this.#store.tree.version.runs.length);
    } catch (error) {
      this.#examined = undefined;
      this.#rest(RETRY_MS);
      this.#failed(error);
    }
  }

  #rest(ms: number): void {
    this.#steps = undefined;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.wake();
    }, ms);
  }
}
