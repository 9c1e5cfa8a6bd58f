import type { Stamp } from '../cluster/clocks/hybrid-clock.ts';
import type { Steps } from '../lib/steps.ts';
import { Reservation, type WorkingMemory } from '../lib/working-memory.ts';
import { isDeletionKey } from '../records/crdt/record-changes.ts';
import { END_OF_KEYS } from '../storage/operations/key-page.ts';
import { dotsOf } from '../storage/records/record.ts';
import { hasResets } from './change-log.ts';
import type { Change, DeltaPart, DeltaStatus } from './messages.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';

/** The memory of a decoded change, without its message. */
const CHANGE_BYTES = 400;

/**
 * Merges the parts of a delta into the store. This is the only way in which records arrive from other nodes.
 *
 * A complete replica stages the parts until they form a causally consistent state, and merges them together. If they
 * outgrow the staging limit, it merges them as they arrive, and is *catching up* until its summary vector covers them.
 * Nothing is ever undone, so a delta may be abandoned at any point.
 *
 * If the disk has no space for its values, only its deletions take effect, which may make that space.
 */
export class IncomingDelta {
  /** `MirrorKeyspace.stableUpTo` when the delta was requested. */
  readonly stableUpTo: Stamp;
  /** The size of the values that have not fitted on the disk; otherwise 0. */
  refusedBytes = 0;
  readonly #keyspace: MirrorKeyspace;
  readonly #maxStagedBytes: number;
  readonly #isRepair: boolean;
  #staged: Change[] = [];
  #stagedValueBytes = 0;
  /** For `#staged`, until it is merged. */
  readonly #reservation: Reservation;
  /** The base of the sender's summary vector when it sent the first part. */
  #firstBase: Stamp | undefined;

  /** @param isRepair whether this node may lack records that its summary vector covers. */
  constructor(keyspace: MirrorKeyspace, memory: WorkingMemory, maxStagedBytes: number, isRepair: boolean) {
    this.stableUpTo = keyspace.stableUpTo;
    this.#keyspace = keyspace;
    this.#maxStagedBytes = maxStagedBytes;
    this.#reservation = new Reservation(memory, 'heap');
    this.#isRepair = isRepair;
  }

  /** @param bytes the size of the part. @returns whether to request the next part. */
  *add({ changes, status, isLast }: DeltaPart, bytes: number): Steps<boolean> {
    const keyspace = this.#keyspace;
    if (status === undefined) return false;
    const isFull = this.#reservation.bytes > this.#maxStagedBytes;
    this.#firstBase ??= status.sender.summary.base;
    this.#stage(changes, bytes);
    if (this.refusedBytes > 0 || !this.#fits()) {
      this.refusedBytes ||= this.#stagedValueBytes;
      if (keyspace.durability.space.isReclaiming) return false;
      keyspace.applyDeletions(this.#take(), status);
      this.release();
      return !isLast;
    }
    // A record from before the stable timestamp may be missing here because its key was deleted since.
    const restores = this.#isRepair && this.#firstBase >= keyspace.stableUpTo;
    if (!keyspace.isComplete) yield* keyspace.mergePage(this.#take(), status, restores);
    else if (this.#isConsistent(status, isLast)) yield* keyspace.mergeDelta(this.#take(), status, restores);
    else if (isFull) {
      // Catching up with a node that is itself catching up could leave both waiting for a third.
      if (!status.sender.isComplete) return false;
      yield* keyspace.mergePage(this.#take(), status, restores);
    }
    if (this.#staged.length === 0) this.release();
    return !isLast;
  }

  #fits(): boolean {
    return this.#stagedValueBytes === 0 || this.#keyspace.durability.space.fits(this.#stagedValueBytes);
  }

  /** Call this when the delta ends or is abandoned. */
  release(): void {
    this.#reservation.release();
  }

  /**
   * A sender that scans cannot tell which resets of counters this node has, and sends all that are not yet stable.
   * Those duplicates are dropped, or they alone could outgrow the staging limit while a member is down.
   */
  #stage(changes: readonly Change[], messageBytes: number): void {
    const news = changes.filter(change => !hasResets(change.record.counter) || !this.#keyspace.includes(change));
    const keepsMessage = news.length === changes.length;
    let bytes = keepsMessage ? messageBytes : 0;
    for (const { key, record } of keepsMessage ? news : news.map(copyOf)) {
      this.#staged.push({ key, record });
      if (record.value !== undefined && !isDeletionKey(key)) this.#stagedValueBytes += key.length + record.value.length;
      bytes += CHANGE_BYTES + (keepsMessage ? 0 : key.length + (record.value?.length ?? 0));
    }
    this.#reservation.resize(this.#reservation.bytes + bytes);
  }

  /** Whether the staged changes are exactly the writes of a summary vector. */
  #isConsistent({ progress, sender }: DeltaStatus, isLast: boolean): boolean {
    if (progress.position !== END_OF_KEYS) return false;
    if (isLast && sender.isComplete) return true;
    const covered = this.#keyspace.summary.copy();
    covered.join(progress.summary);
    // A reset does not name its write, which may be one of the next round.
    return this.#staged.every(
      ({ record }) => dotsOf(record).every(dot => covered.has(dot)) && (isLast || !hasResets(record.counter)),
    );
  }

  /** Empties the staging buffer. */
  #take(): readonly Change[] {
    const staged = this.#staged;
    this.#staged = [];
    this.#stagedValueBytes = 0;
    return staged;
  }
}

/** A change that is no view of its message. */
function copyOf({ key, record }: Change): Change {
  return { key: Buffer.from(key), record: { ...record, value: record.value && Buffer.from(record.value) } };
}
