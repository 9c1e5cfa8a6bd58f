import type { SpaceAccount } from '../lib/ports/space-account.ts';
import { diskFullOn, inFrontOf, type Outcome, type OutcomeSink } from '../storage/operations/outcome.ts';
import type { Durability } from './durability.ts';

/** How much longer a node that has forwarded a write waits for it, once it has to wait for space. */
const EXTRA_TIMEOUT_MS = 30_000;

/** Whether a write of this size should wait, because it does not fit until the disk has reclaimed space. */
export function awaitsSpace(space: SpaceAccount, bytes: number): boolean {
  return !space.fits(bytes) && space.isReclaiming;
}

/** Whether background work may log deletions now. */
export function takesDeletion(space: SpaceAccount): boolean {
  return !awaitsSpace(space, 1) && space.fits(1, true);
}

/** The outcome of a write that `awaitsSpace`. Nothing has been stored, so its operation can run again. */
export class AwaitsSpace {
  readonly status = 'unavailable';
  readonly reason = 'the disk is reclaiming space';
  readonly bytes: number;

  constructor(bytes: number) {
    this.bytes = bytes;
  }
}

interface Waiting {
  readonly durability: Durability;
  readonly bytes: number;
  /** The room that it was admitted with, as far as it needs that. */
  readonly roomBytes: number;
  readonly resume: () => void;
}

/** Writes that wait while the disk reclaims space. Each holds up a client or a node, which bounds their number. */
export class SpaceWaits {
  readonly #waiting: Waiting[] = [];

  get length(): number {
    return this.#waiting.length;
  }

  /**
   * @param resume is called at the first tick at which the write fits, no more space is coming, or its room is gone. A disk
   * that takes other writes never stops reclaiming.
   */
  add(durability: Durability, bytes: number, resume: () => void): void {
    this.#waiting.push({ durability, bytes, roomBytes: Math.min(bytes, durability.space.roomBytes), resume });
  }

  /** A sink that passes on any outcome but `AwaitsSpace`, after which it waits, and then calls `runAgain`. */
  retrying(durability: Durability, sink: OutcomeSink, runAgain: () => void): OutcomeSink {
    const complete = (outcome: Outcome): void => {
      if (!(outcome instanceof AwaitsSpace)) return sink.complete(outcome);
      sink.extendDeadline?.(EXTRA_TIMEOUT_MS);
      this.add(durability, outcome.bytes, runAgain);
    };
    return inFrontOf(sink, complete);
  }

  tick(): void {
    if (this.#waiting.length === 0) return;
    for (const waiting of this.#waiting.splice(0)) {
      const { space, refusal } = waiting.durability;
      const mayFit = refusal === undefined && awaitsSpace(space, waiting.bytes) && space.roomBytes >= waiting.roomBytes;
      if (mayFit) this.#waiting.push(waiting);
      else waiting.resume();
    }
  }
}

/** Undefined if this node's disk takes a write that grows the data by this much now. */
export function refusalBySpace(space: SpaceAccount, bytes: number, node: string): Outcome | undefined {
  return bytes >= space.roomBytes ? diskFullOn([node]) : refusalUnlessFits(space, bytes, node);
}

/** Like `refusalBySpace`, for a write that has been admitted. */
export function refusalUnlessFits(space: SpaceAccount, bytes: number, node: string): Outcome | undefined {
  if (space.fits(bytes)) return undefined;
  return space.isReclaiming ? new AwaitsSpace(bytes) : diskFullOn([node]);
}
