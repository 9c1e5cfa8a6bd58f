import { assert } from '../lib/assert.ts';
import type { Shortage } from './messages.ts';
import type { OutgoingSnapshot } from './snapshot-transfer.ts';

/**
 * How a leader sends to one follower:
 * - `probe`: the leader does not know where the logs agree. It sends one message at a time until the follower accepts
 *   one.
 * - `replicate`: the logs agree up to `match`. Messages are pipelined, so `next` runs ahead of the replies.
 * - `snapshot`: the next entry is compacted, so the follower is sent a snapshot.
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot';

export class Progress {
  /**
   * The last entry that the follower is known to have on disk, equal to the leader's. It falls only if the disk loses what
   * it had reported as durable.
   */
  match = 0;
  /** The index of the next entry to send. It is above `match`. */
  next: number;
  /** The highest commit index sent. */
  sentCommit = 0;
  /** At least the commit index that the follower waits for. */
  awaitedCommit = 0;
  /** Whether the follower has responded since the last CheckQuorum. */
  isActive = false;
  /** Whether to send an append even without new entries: the follower responds but lags. */
  isAppendDue = true;
  /** The index of a snapshot from a former leader, until the follower has caught up after it. Otherwise 0. */
  awaitedSnapshot = 0;
  /** According to the follower's last heartbeat reply. */
  shortage: Shortage | undefined;
  readonly inflights: Inflights;
  readonly #assumedMatch: number;
  #state: ProgressState = 'probe';
  #outgoing: OutgoingSnapshot | undefined;
  /** In state `probe`: a message is in flight. */
  #isProbing = false;

  /** @param assumedMatch stands in for `match` in `position`, until the follower has accepted an append. */
  constructor(next: number, maxInflight: number, assumedMatch = 0) {
    this.#assumedMatch = assumedMatch;
    this.next = next;
    this.inflights = new Inflights(maxInflight);
  }

  get state(): ProgressState {
    return this.#state;
  }

  get outgoing(): OutgoingSnapshot | undefined {
    return this.#outgoing;
  }

  /** The follower may need the entries after this index. */
  get position(): number {
    return Math.max(this.match, this.#outgoing?.snapshot.index ?? this.awaitedSnapshot) || this.#assumedMatch;
  }

  /** Whether an append may be sent now. */
  get canSend(): boolean {
    if (this.#state === 'probe') return !this.#isProbing;
    return this.#state === 'replicate' && !this.inflights.isFull;
  }

  /** An append with the entries from `next` to `last` was sent; without entries if `last` is below `next`. */
  sent(last: number, commit: number): void {
    this.sentCommit = Math.max(this.sentCommit, commit);
    this.isAppendDue = false;
    if (this.#state === 'probe') this.#isProbing = true;
    else if (last >= this.next) {
      this.inflights.add(last);
      this.next = last + 1;
    }
  }

  /** The follower has all entries up to `index` on disk. */
  accepted(index: number): void {
    this.inflights.freeUpTo(index);
    this.match = Math.max(this.match, index);
    this.next = Math.max(this.next, this.match + 1);
    if (this.#state === 'replicate') return;
    if (this.#state === 'snapshot' && index < this.#outgoing!.snapshot.index) return;
    this.#enter('replicate');
    this.next = this.match + 1;
  }

  /**
   * The follower refused an append because its log does not have the entry at `index`. The logs agree up to `hint` at
   * most. An outdated reply changes nothing.
   */
  refused(index: number, hint: number): void {
    if (this.#state === 'snapshot' || index <= this.match) return;
    if (this.#state === 'probe' && index !== this.next - 1) return;
    this.#enter('probe');
    this.next = Math.max(Math.min(index, hint + 1), this.match + 1);
    this.isAppendDue = true;
  }

  /** The follower's disk has lost the entries after `last`. A delayed duplicate of this report only costs time. */
  lost(last: number): void {
    if (last >= this.match) return;
    this.match = 0;
    this.#enter('probe');
    this.next = last + 1;
    this.isAppendDue = true;
  }

  /** A former leader is sending the snapshot at `index`. A probe after each heartbeat shows when it has arrived. */
  awaitsSnapshot(index: number): void {
    this.awaitedSnapshot = index;
    this.next = Math.max(index, this.match) + 1;
  }

  /** The follower has ignored the messages in flight. */
  rewind(): void {
    const wasReplicating = this.#state === 'replicate';
    this.#enter('probe');
    if (wasReplicating) this.next = this.match + 1;
  }

  needsSnapshot(outgoing: OutgoingSnapshot): void {
    this.awaitedSnapshot = 0;
    this.#enter('snapshot');
    this.#outgoing = outgoing;
  }

  /** Handles a heartbeat response. Unacknowledged messages may have been lost, so it allows a retransmission. */
  onHeartbeatReply(last: number): void {
    this.isActive = true;
    this.#isProbing = false;
    if (this.match < last) this.isAppendDue = true;
    if (this.inflights.isFull) this.inflights.freeFirst();
  }

  #enter(state: ProgressState): void {
    this.#state = state;
    this.#isProbing = false;
    this.#outgoing = undefined;
    this.inflights.clear();
  }
}

/**
 * The append messages in flight to one follower, as the index of each one's last entry, ascending. Bounds pipelining.
 */
class Inflights {
  readonly #max: number;
  #lasts: number[] = [];

  constructor(max: number) {
    this.#max = max;
  }

  get size(): number {
    return this.#lasts.length;
  }

  get isFull(): boolean {
    return this.#lasts.length >= this.#max;
  }

  add(last: number): void {
    assert(!this.isFull, 'Cannot send more: too many messages are in flight');
    this.#lasts.push(last);
  }

  /** An acknowledgement of `index` also covers all earlier messages. */
  freeUpTo(index: number): void {
    while (this.#lasts.length > 0 && this.#lasts[0]! <= index) this.#lasts.shift();
  }

  /** Frees the oldest entry, to allow a message whose response shows which of the others arrived. */
  freeFirst(): void {
    this.#lasts.shift();
  }

  clear(): void {
    this.#lasts = [];
  }
}
