/** A replica's digest at one log index. */
export interface Checkpoint {
  readonly index: number;
  readonly digest: number;
}

/** The start of the log message about a diverged replica. */
export const REPLICAS_DIFFER = 'a replica of a strong keyspace differs from the leader';

/** Entries between two checkpoints. */
const INTERVAL = 64;
const KEPT = 64;

/**
 * The latest checkpoints of a replica. Different digests at the same index show that two replicas have diverged,
 * through a bug or a memory error.
 */
export class StateDigests {
  readonly #kept: Checkpoint[] = [];
  /** The last applied entry; index 0 if there is none. */
  readonly #last = { index: 0, digest: 0 };
  #indexAtLastReport = 0;

  /** The entry at this index has been applied. */
  ran(index: number, digest: number): void {
    this.#last.index = index;
    this.#last.digest = digest;
    if (index % INTERVAL !== 0) return;
    this.#kept.push({ index, digest });
    if (this.#kept.length > KEPT) this.#kept.shift();
  }

  /** The checkpoint to send to the leader. An idle group may never reach another, so there it is the last entry. */
  nextToReport(): Checkpoint | undefined {
    const { index } = this.#last;
    const isIdle = index > 0 && index === this.#indexAtLastReport;
    this.#indexAtLastReport = index;
    return isIdle ? { ...this.#last } : this.#kept.at(-1);
  }

  /** Whether another replica's checkpoint differs from this one's. False if this one has none at that index. */
  differFrom({ index, digest }: Checkpoint): boolean {
    return [...this.#kept, this.#last].some(each => each.index === index && each.digest !== digest);
  }

  clear(): void {
    this.#kept.length = 0;
    this.#last.index = 0;
  }
}
