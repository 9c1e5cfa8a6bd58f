import { NO_STAMP } from '../cluster/clocks/hybrid-clock.ts';
import { END_OF_KEYS, FIRST_POSITION } from '../storage/operations/key-page.ts';
import { dotsOf, type StoredRecord } from '../storage/records/record.ts';
import type { DeltaStatus, Progress } from './messages.ts';
import { SummaryVector } from './summary-vector.ts';

/**
 * - `partial`: the node started empty, and has not yet fetched the keys of a complete replica.
 * - `complete`: it has, or the keyspace was new.
 * - `damaged`: its disk has corrupted an entry, so it may lack any write that it had.
 */
export const COVERAGES = ['partial', 'complete', 'damaged'] as const;
export type Coverage = (typeof COVERAGES)[number];

/** What a replica persists besides its records. */
export interface StoredState {
  readonly coverage: Coverage;
  readonly summary: SummaryVector;
  readonly progress: Progress | undefined;
}

/**
 * Which writes a mirror replica has, and whether clients may read it.
 *
 * The summary vector is a lower bound: the store has every write in it. While the store also has pages of an unfinished
 * delta, it may show an effect without its cause. It is consistent again once the vector covers those pages, whichever
 * member completes them.
 */
export class ReplicaState {
  #summary = new SummaryVector();
  #coverage: Coverage = 'partial';
  /** The writes that pages have brought. */
  #merged = new SummaryVector();
  /** While `damaged`: the summary vector from before. */
  #former = new SummaryVector();
  /**
   * The progress of unfinished deltas, the latest last. A delta from a member that lacks the writes of an earlier one
   * only suspends it.
   */
  #unfinished: readonly Progress[] = [];
  #isComplete = false;

  get summary(): SummaryVector {
    return this.#summary;
  }

  get coverage(): Coverage {
    return this.#coverage;
  }

  /** Where an interrupted delta resumes. */
  get progress(): Progress | undefined {
    return this.#unfinished.at(-1);
  }

  /** False while the replica is catching up. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Each actor's latest write in the store whose causes the store may never have had. */
  get gap(): SummaryVector {
    const had = this.#summary.copy();
    had.join(this.#former);
    const beyond = [...this.#merged.entries].filter(([actor, stamp]) => !had.has({ actor, stamp }));
    return new SummaryVector(NO_STAMP, beyond);
  }

  get hasGap(): boolean {
    return this.gap.entries.size > 0;
  }

  get stored(): StoredState {
    const summary = this.#coverage === 'damaged' ? this.#former : this.#summary;
    return { coverage: this.#coverage, summary, progress: this.progress };
  }

  /** Call after `addMerged` for the stored records. A damaged replica claims nothing until a peer confirms it. */
  restore({ coverage, summary, progress }: StoredState): void {
    this.#coverage = coverage;
    this.#unfinished = progress === undefined ? [] : [progress];
    if (coverage === 'damaged') this.#former = summary;
    else this.#summary = summary;
    this.#summary.flush(summary.flushedUpTo);
    this.#update();
  }

  /** Notes a record that was stored ahead of the summary vector. Call `advance` after the last one. */
  addMerged(record: StoredRecord): void {
    for (const { actor, stamp } of dotsOf(record)) this.#merged.raise(actor, stamp);
  }

  /** Call when everything up to this part of a delta is stored. */
  advance({ progress, sender }: DeltaStatus): void {
    if (progress.position === END_OF_KEYS) {
      this.#summary.join(progress.summary);
      if (sender.isComplete && this.#summary.includes(this.#former)) this.#coverage = 'complete';
    } else if (this.#isFurther(progress)) this.#unfinished = [...this.#unfinishedBeyond(progress.summary), progress];
    this.#update();
  }

  /** Accepts the store as it is, because no member has what it lacks. */
  declareComplete(): void {
    this.#summary.join(this.#former);
    this.#summary.join(this.#merged);
    this.#coverage = 'complete';
    this.#update();
  }

  #isFurther({ position, summary }: Progress): boolean {
    return position >= (this.progress?.position ?? FIRST_POSITION) && !this.#summary.includes(summary);
  }

  #unfinishedBeyond(covered: SummaryVector): readonly Progress[] {
    return this.#unfinished.filter(({ summary }) => !covered.includes(summary));
  }

  #update(): void {
    this.#unfinished = this.#unfinishedBeyond(this.#summary);
    this.#isComplete = this.#coverage === 'complete' && this.#summary.includes(this.#merged);
  }
}
