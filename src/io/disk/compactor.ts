import type { LoggedStore } from './logged-store.ts';
import { DEFAULT_POLICY } from './lsm/compaction.ts';
import { bytesOf, type Version } from './lsm/manifest.ts';
import { CHECKPOINT_BYTES } from './wal/wal-reader.ts';

/** Estimating the garbage reads up to a few hundred MiB, so a large store rests for longer: a minute for each GB. */
const REST_MS_PER_BYTE = 60_000 / 1e9;
const MIN_REST_MS = 3_000;
const MAX_REST_MS = 600_000;
/** A rest ends early once the store has grown by this factor, or by this many runs. */
const MAX_GROWTH = 1.1;
const MAX_NEW_RUNS = DEFAULT_POLICY.fanIn / 2;
/** A merge advances at least twice as fast as the WAL, so that it is never outrun. */
const STEPS_PER_CHECKPOINT = (2 * CHECKPOINT_BYTES) / DEFAULT_POLICY.stepBytes;

/** On a disk that is nearly full it goes first, but not for so long that the disk seems hung. */
const NEARLY_FULL_STEPS = 256;

/** Schedules a store's compactions in the disk thread, one step per event-loop iteration. */
export class Compactor {
  readonly #store: LoggedStore;
  readonly #failed: (error: unknown) => void;
  #steps: Generator<void> | undefined;
  #stepsOwed = 0;
  #restTimer: NodeJS.Timeout | undefined;
  #versionAtRest!: Version;
  /** The version for which the latest compaction began, unless that has failed. */
  #examined: Version | undefined;
  /** Callbacks of `reclaim`: for the compaction in progress, and for the next one. */
  #served: (() => void)[] = [];
  readonly #waiting: (() => void)[] = [];

  constructor(store: LoggedStore, failed: (error: unknown) => void) {
    this.#store = store;
    this.#failed = failed;
    this.#rest();
  }

  /** Call this after a checkpoint. Begins a compaction if one is due. */
  wake(): void {
    const { version } = this.#store.tree;
    const isUrgent = this.#waiting.length > 0;
    if (this.#steps !== undefined || (!isUrgent && (this.#examined === version || this.#isResting))) return;
    clearTimeout(this.#restTimer);
    this.#examined = version;
    this.#served = this.#waiting.splice(0);
    this.#steps = this.#store.compact(isUrgent);
    this.#continueSoon(this.#steps);
  }

  /** Applies the WAL and frees all garbage that is worth it, after the compaction in progress. */
  reclaim(done: () => void): void {
    this.#waiting.push(done);
    this.wake();
  }

  /** Call this before a checkpoint of full segments. The delay reaches clients as backpressure. */
  keepPace(): void {
    if (this.#store.isNearlyFull) this.#stepsOwed = NEARLY_FULL_STEPS;
    while (this.#steps !== undefined && this.#stepsOwed > 0) this.#step(this.#steps);
    this.#stepsOwed = STEPS_PER_CHECKPOINT;
  }

  stop(): void {
    clearTimeout(this.#restTimer);
    const steps = this.#steps;
    this.#steps = undefined;
    steps?.return(undefined);
  }

  get #isResting(): boolean {
    const [now, before] = [this.#store.tree.version.runs, this.#versionAtRest.runs];
    const hasGrown = bytesOf(now) > MAX_GROWTH * bytesOf(before) || now.length >= before.length + MAX_NEW_RUNS;
    return this.#restTimer !== undefined && !hasGrown && !this.#store.isNearlyFull;
  }

  #continueSoon(steps: Generator<void>): void {
    setImmediate(() => {
      if (steps !== this.#steps) return;
      this.#step(steps);
      this.#continueSoon(steps);
    });
  }

  #step(steps: Generator<void>): void {
    this.#stepsOwed--;
    try {
      if (steps.next().done) this.#rest();
    } catch (error) {
      this.#examined = undefined;
      this.#rest();
      this.#failed(error);
    }
  }

  #rest(): void {
    this.#steps = undefined;
    this.#versionAtRest = this.#store.tree.version;
    const ms = Math.min(MIN_REST_MS + REST_MS_PER_BYTE * bytesOf(this.#versionAtRest.runs), MAX_REST_MS);
    this.#restTimer = setTimeout(() => {
      this.#restTimer = undefined;
      this.wake();
    }, ms);
    for (const done of this.#served.splice(0)) done();
    if (this.#waiting.length > 0) this.wake();
  }
}
