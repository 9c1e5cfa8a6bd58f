import type { Peer } from '../../cluster/peers/peer.ts';
import type { OutcomeSink } from '../../storage/operations/outcome.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import type { ValueDelta } from '../../storage/records/value-delta.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { WriteQuorum } from '../keyspace/write-quorum.ts';
import type { Replicated } from '../wire/replica-messages.ts';
import { decideContested } from './contested-write.ts';

/**
 * The replication of a write under one timestamp: who was sent it, and who has responded what. A restamp starts a new
 * attempt. In each bit set, bit i is for writer i, and the fallback replicas' bits follow the writers'.
 */
export class WriteAttempt {
  readonly record: StoredRecord;
  /** What is sent in place of the record's value. */
  delta: ValueDelta | undefined = undefined;
  /** The reads that have found this version, and wait until W replicas hold it. */
  readers: OutcomeSink[] | undefined = undefined;
  quorum: WriteQuorum;
  writers: readonly Peer[];
  /** The nodes that have acknowledged the record. */
  answered = 0;
  lastSentMs = 0;
  wasRetransmitted = false;
  /** Whether this node's own acknowledgement waits for its disk. */
  awaitsDisk = false;
  /** The keyspace's read counter (`SlotReads`) when the record was timestamped. */
  readonly stampedAtRead: number;
  #sent = 0;
  /** As in `Contested`. */
  #behind = 0;
  #overtaken = 0;

  constructor(keyspace: Keyspace, slot: number, record: StoredRecord, quorum: WriteQuorum) {
    this.record = record;
    this.quorum = quorum;
    this.writers = keyspace.placement.writersOf(slot);
    this.stampedAtRead = keyspace.reads.now;
  }

  /** The writers that have responded, or whose response would not count. */
  get notAwaited(): number {
    return this.answered | this.#behind | this.#overtaken | this.quorum.excluded;
  }

  /** The writers that the record could not be sent to, and that have a link now. */
  get newlyLinked(): number {
    const linked = this.#bitsOf(({ isSelf, linked }) => linked && !isSelf);
    return linked & ~(this.#sent | this.answered | this.quorum.excluded);
  }

  markSent(writers: number, nowMs: number): void {
    this.#sent |= writers;
    this.lastSentMs = nowMs;
  }

  markAcknowledged(index: number, isRebuilding: boolean): void {
    // A rebuilding replica that does not count yet may be complete a moment later, so the write is resent to it.
    if (!isRebuilding || this.quorum.countsRebuilding) this.answered |= 1 << index;
    this.quorum.add(index, isRebuilding);
  }

  /** Records that a writer holds a newer version, and decides what follows. @param wasRead as in `Contested`. */
  contest(index: number, status: Replicated['status'], wasRead: boolean): 'wait' | 'restamp' | 'fail' {
    const { quorum, writers, wasRetransmitted } = this;
    if (status === 'behind') this.#behind |= 1 << index;
    else this.#overtaken |= 1 << index;
    return decideContested(quorum, {
      writers: (2 ** writers.length - 1) & ~quorum.excluded,
      self: 1 << writers.findIndex(({ isSelf }) => isSelf),
      acknowledged: quorum.acknowledged,
      behind: this.#behind,
      overtaken: this.#overtaken,
      unreached: this.#bitsOf(({ linked }) => !linked) & ~this.#sent,
      wasRead,
      wasRetransmitted,
    });
  }

  /** Continues with the writers of a new ring. The responses of writers that remain still count. */
  moveTo(writers: readonly Peer[], quorum: WriteQuorum): void {
    const former = this.writers;
    this.writers = writers;
    const moved = (bits: number): number => this.#bitsOf(peer => (bits & (1 << former.indexOf(peer))) !== 0);
    this.answered = moved(this.answered);
    this.#sent = moved(this.#sent);
    this.#behind = moved(this.#behind);
    this.#overtaken = moved(this.#overtaken);
    const counted = moved(this.quorum.acknowledged);
    for (const i of writers.keys()) if ((counted & (1 << i)) !== 0) quorum.add(i, false);
    this.quorum = quorum;
  }

  #bitsOf(matches: (writer: Peer) => boolean): number {
    return this.writers.reduce((bits, writer, i) => (matches(writer) ? bits | (1 << i) : bits), 0);
  }
}
