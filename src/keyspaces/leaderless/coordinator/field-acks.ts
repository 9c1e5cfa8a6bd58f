import type { Stamp } from '../../../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../../../cluster/peers/peer.ts';
import { SLOT_COUNT } from '../../../protocol/redis/slots.ts';
import type { SeenVersion } from '../../../storage/records/seen-version.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { WriteQuorum } from '../keyspace/write-quorum.ts';

/** A write of a field that no second owner has acknowledged yet. */
interface AwaitedAck {
  readonly keyspace: Keyspace;
  readonly slot: number;
  readonly stamp: Stamp;
  readonly startedMs: number;
  readonly writers: readonly Peer[];
  readonly quorum: WriteQuorum;
  /** Called when the write is acknowledged or times out. */
  readonly waiting: (() => void)[];
}

/** The awaited writes of one slot, oldest first. */
interface OfSlot {
  readonly copies: Set<AwaitedAck>;
  readonly latest: AwaitedAck;
}

/**
 * Tracks whether the fields that this node writes have reached a second owner. Such fields are *shared*: they survive
 * the loss of any one owner, even during a ring change (invariant 4 with W = 2). A session that has seen only shared
 * fields can continue without this node (`SessionGuarantees`).
 *
 * A field received from another owner is shared from the start. This class retransmits nothing: an unacknowledged write
 * is recorded in `Keyspace.unshared`, and left to hinted handoff or anti-entropy.
 */
export class FieldAcks {
  readonly #context: ReplicationContext;
  /** By write id, oldest first. */
  readonly #awaited = new Map<number, AwaitedAck>();
  /** By `idOf`. */
  readonly #slots = new Map<number, OfSlot>();

  constructor(context: ReplicationContext) {
    this.#context = context;
  }

  /** Starts tracking a write that this node has stored and sent to the other writers. */
  expect(id: number, keyspace: Keyspace, slot: number, stamp: Stamp): void {
    const { clock, here } = this.#context;
    const writers = keyspace.placement.writersOf(slot);
    const quorum = keyspace.writeQuorum(slot, 2);
    if (writers.includes(here)) quorum.add(writers.indexOf(here), false);
    if (quorum.reached) return;
    const responsive = writers.reduce((bits, peer, i) => (peer.isResponsive ? bits | (1 << i) : bits), 0);
    // Replies wait for the second copy, and must not wait for another region.
    if (!quorum.wouldSuffice(responsive & ~keyspace.placement.remoteWriters(slot)))
      return keyspace.unshared.add(slot, stamp);
    const copy: AwaitedAck = { keyspace, slot, stamp, startedMs: clock.monotonicMs(), writers, quorum, waiting: [] };
    this.#awaited.set(id, copy);
    const copies = this.#slots.get(idOf(keyspace, slot))?.copies ?? new Set();
    this.#slots.set(idOf(keyspace, slot), { copies: copies.add(copy), latest: copy });
  }

  /** The peer holds the write with this id, or a newer version. */
  acknowledged(from: Peer, id: number): void {
    const copy = this.#awaited.size === 0 ? undefined : this.#awaited.get(id);
    if (copy === undefined || !copy.writers.includes(from)) return;
    copy.quorum.add(copy.writers.indexOf(from), false);
    if (copy.quorum.reached) this.#end(id, copy);
  }

  /**
   * Calls back when the slot's latest write is shared or has timed out. Replicas respond in order, so earlier ones
   * mostly are.
   */
  whenResponded(keyspace: Keyspace, slot: number, done: () => void): void {
    const ofSlot = this.#slots.get(idOf(keyspace, slot));
    if (ofSlot?.copies.has(ofSlot.latest)) ofSlot.latest.waiting.push(done);
    else done();
  }

  /** Sets `isShared` in a collection version that a session has seen on this node. */
  confirm(keyspace: Keyspace, slot: number, seen: SeenVersion): SeenVersion {
    if (seen.fields === undefined) return seen;
    const [oldest] = this.#slots.get(idOf(keyspace, slot))?.copies ?? [];
    const isShared = (oldest === undefined || oldest.stamp > seen.stamp) && !keyspace.unshared.has(slot);
    return { ...seen, fields: { ...seen.fields, isShared } };
  }

  /** Times out writes after half of `request-timeout`, while a forwarding node is still waiting. */
  tick(): void {
    const { clock, limits } = this.#context;
    const overdueMs = clock.monotonicMs() - limits.requestTimeoutMs / 2;
    for (const [id, copy] of this.#awaited) {
      if (copy.startedMs > overdueMs) return;
      copy.keyspace.unshared.add(copy.slot, copy.stamp);
      this.#end(id, copy);
    }
  }

  #end(id: number, copy: AwaitedAck): void {
    this.#awaited.delete(id);
    const slotId = idOf(copy.keyspace, copy.slot);
    const { copies } = this.#slots.get(slotId)!;
    copies.delete(copy);
    if (copies.size === 0) this.#slots.delete(slotId);
    for (const done of copy.waiting) done();
  }
}

function idOf({ db }: Keyspace, slot: number): number {
  return db * SLOT_COUNT + slot;
}
