import type { KeyRange } from '../../ports/disk.ts';
import type { LogPart } from './logged-store.ts';

/**
 * Limit on sealed segments held back from LevelDB. The next process must replay them, which delays a restart after a
 * crash or after a stop during a write burst.
 */
const MAX_HELD_BYTES = 13 << 20;
const TICK_MS = 100;
/** The WAL is idle if no more than this was written during a tick. */
const QUIET_BYTES = 32 << 10;

type HeldPart = LogPart & { deletedLater: readonly KeyRange[] };

/**
 * Full WAL segments that LevelDB has not applied. They are held until a write burst is over, so that LevelDB does not
 * compete with it for CPU (decision 0019). In a longer burst, each new segment releases the oldest.
 *
 * LevelDB never gets the changes to a range that is deleted meanwhile. That keeps most of a busy Raft log out of it.
 */
export class SealedSegments {
  readonly #handOver: (part: LogPart) => void;
  readonly #isIdle: () => boolean;
  readonly #held: HeldPart[] = [];
  /** The ranges that the latest batch has deleted, and the segments before its own. */
  #lastDeletion: { readonly ranges: readonly KeyRange[]; readonly earlier: readonly HeldPart[] } | undefined;
  #timer: NodeJS.Timeout | undefined;
  #heldBytes = 0;
  #bytesWritten = 0;

  /** @param isIdle whether LevelDB has applied every segment handed over. */
  constructor(handOver: (part: LogPart) => void, isIdle: () => boolean) {
    this.#handOver = handOver;
    this.#isIdle = isIdle;
  }

  /** Call this for each durable batch. */
  written(bytes: number, deletedRanges: readonly KeyRange[] = []): void {
    this.#bytesWritten += bytes;
    // A deletion counts only once another batch follows: recovery drops a damaged last batch, and relies on the rest.
    const last = this.#lastDeletion;
    if (last !== undefined) for (const part of last.earlier) part.deletedLater = part.deletedLater.concat(last.ranges);
    this.#lastDeletion = deletedRanges.length === 0 ? undefined : { ranges: deletedRanges, earlier: [...this.#held] };
  }

  add(part: LogPart): void {
    this.#held.push({ ...part, deletedLater: [] });
    this.#heldBytes += part.end;
    while (this.#heldBytes > MAX_HELD_BYTES) this.#handOverFirst();
    this.#timer ??= setInterval(() => this.#tick(), TICK_MS).unref();
  }

  handOverAll(): void {
    while (this.#held.length > 0) this.#handOverFirst();
    this.stop();
  }

  /** Stops the timer that hands segments over automatically. */
  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #handOverFirst(): void {
    const part = this.#held.shift()!;
    this.#heldBytes -= part.end;
    this.#handOver(part);
  }

  /** Hands over one segment at a time, because the next burst may begin at any moment. */
  #tick(): void {
    const isQuiet = this.#bytesWritten <= QUIET_BYTES;
    this.#bytesWritten = 0;
    if (this.#held.length > 0 && isQuiet && this.#isIdle()) this.#handOverFirst();
    if (this.#held.length === 0) this.stop();
  }
}
