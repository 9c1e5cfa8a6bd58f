import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import { DeadlineQueue } from '../../lib/deadline-queue.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { type OutcomeSink, WRITTEN } from '../../storage/operations/outcome.ts';
import type { Hints } from '../hinted-handoff/hints.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { Flushed, LatestStampReply, LatestStampRequest } from '../wire/key-messages.ts';
import { MemberPolls } from './member-polls.ts';
import { missingReadQuorum } from './slot-quorums.ts';

type Reply = Omit<LatestStampReply, 'id'>;

/** A flush that W owners of each slot have not confirmed yet. */
interface PendingFlush {
  readonly keyspace: Keyspace;
  readonly startedMs: number;
  readonly sink: OutcomeSink;
}

/** The timeout of a flush, including the disk, as a multiple of `request-timeout`. */
const TIMEOUT_FACTOR = 5;
/** The interval at which a flush is resent to a peer that has not confirmed it. */
const RESEND_MS = 100;

/**
 * `FLUSHDB`: deletes all keys of a keyspace with one timestamp (decision 0021). Every record up to that timestamp
 * counts as deleted on each node that knows the flush, and every node notifies all others, including those that return
 * later.
 *
 * 1. The coordinator queries all members for their latest timestamps. R owners of each slot must respond, so the flush
 *    is timestamped above every write acknowledged before.
 * 2. It flushes its own store and notifies the others, which notify each other. The client gets `OK` once W owners of
 *    each slot and all reachable members have confirmed.
 */
export class Flushes {
  readonly polls: MemberPolls<object, Reply>;
  readonly #context: ReplicationContext;
  readonly #hints: Hints;
  readonly #pending: DeadlineQueue<PendingFlush>;
  #nextResendMs = 0;

  constructor(context: ReplicationContext, hints: Hints) {
    this.#context = context;
    this.#hints = hints;
    const respond = (keyspace: Keyspace): Reply => this.#localReply(keyspace);
    this.polls = new MemberPolls(context, { request: LatestStampRequest, response: LatestStampReply, respond });
    this.#pending = new DeadlineQueue(context.firstId);
  }

  flush(keyspace: Keyspace, sink: OutcomeSink): void {
    const { writeRefusal } = keyspace;
    if (writeRefusal !== undefined) return sink.complete(writeRefusal);
    this.polls.begin({
      keyspace,
      query: () => ({}),
      shortfall: replies => missingReadQuorum(keyspace, 0, SLOT_COUNT - 1, peer => replies.get(peer)?.counts === true),
      done: replies => this.#begin(keyspace, replies.values(), sink),
      fail: reason => sink.complete({ status: 'unavailable', reason }),
    });
  }

  /** For eviction: flushes the records up to a timestamp in the past, without waiting for any member. */
  flushUpTo(keyspace: Keyspace, stamp: Stamp): void {
    if (keyspace.flush({ actor: this.#context.self, stamp })) this.#spread(keyspace);
  }

  /** Receives a flush from a peer. If it is new, this node applies it and notifies all others. */
  onFlushed(from: Peer, { db, flush, wantsAnswer }: Flushed): void {
    const keyspace = this.#context.keyspaces.get(db);
    if (keyspace === undefined || this.#context.clock.isTooFarAhead(flush.stamp)) return;
    this.#context.stamps.observe(flush.stamp);
    keyspace.lastFlush.confirmedBy(from, flush);
    if (keyspace.flush(flush)) this.#spread(keyspace);
    else if (wantsAnswer) this.#notify(from, keyspace);
    this.#completeReady();
  }

  /** Sends a reachable peer the flushes that it has not confirmed. */
  peerReturned(peer: Peer): void {
    if (!peer.isSelf) for (const keyspace of this.#context.keyspaces.values()) this.remind(peer, keyspace);
  }

  /** Announces the last flush again if the peer has not confirmed it. @returns whether it has not. */
  remind(peer: Peer, keyspace: Keyspace): boolean {
    if (keyspace.lastFlush.isKnownTo(peer)) return false;
    this.#notify(peer, keyspace);
    return true;
  }

  linkDown(peer: Peer): void {
    for (const { lastFlush } of this.#context.keyspaces.values()) lastFlush.discardConfirmation(peer);
  }

  tick(): void {
    const { clock, limits } = this.#context;
    const nowMs = clock.monotonicMs();
    if (nowMs >= this.#nextResendMs) {
      this.#nextResendMs = nowMs + RESEND_MS;
      for (const peer of this.#context.peers) if (peer.reachable) this.peerReturned(peer);
    }
    const timeoutMs = TIMEOUT_FACTOR * limits.requestTimeoutMs;
    this.#pending.forEachOlderThan(nowMs, limits.requestTimeoutMs, ({ keyspace, startedMs, sink }, id) => {
      const lack = this.#missingWriteQuorum(keyspace);
      if (lack !== undefined && nowMs - startedMs < timeoutMs) return;
      this.#pending.remove(id);
      sink.complete(lack === undefined ? WRITTEN : { status: 'unavailable', reason: lack });
    });
  }

  #localReply(keyspace: Keyspace): Reply {
    const { rebuild, readNeed } = keyspace;
    let counts = true;
    if (rebuild.slotsLeft > 0)
      for (let slot = 0; slot < SLOT_COUNT; slot++) counts &&= keyspace.countsForRead(slot, readNeed);
    return { stamp: this.#context.stamps.last, counts };
  }

  #begin(keyspace: Keyspace, replies: Iterable<Reply>, sink: OutcomeSink): void {
    const { clock, stamps, self } = this.#context;
    for (const { stamp } of replies) if (!clock.isTooFarAhead(stamp)) stamps.observe(stamp);
    keyspace.flush({ actor: self, stamp: stamps.next(clock.stampMs()) });
    this.#pending.add({ keyspace, startedMs: clock.monotonicMs(), sink });
    this.#spread(keyspace);
  }

  /** Propagates a flush that this node has applied. */
  #spread(keyspace: Keyspace): void {
    const { here, peers } = this.#context;
    const flush = keyspace.lastFlush.dot!;
    this.#hints.flushed(keyspace);
    for (const peer of peers) if (!peer.isSelf) this.#notify(peer, keyspace);
    keyspace.durability.whenMayAcknowledge(() => {
      keyspace.lastFlush.confirmedBy(here, flush);
      this.#completeReady();
    });
  }

  /** A notification also confirms that this node will keep the flush, so it waits for the disk as a write does. */
  #notify(peer: Peer, keyspace: Keyspace): void {
    const { lastFlush, durability, db } = keyspace;
    if (lastFlush.dot === undefined) return;
    durability.whenMayAcknowledge(() => {
      const message = { db, flush: lastFlush.dot!, wantsAnswer: !lastFlush.isKnownTo(peer) };
      this.#context.send(peer, this.#context.codec.encode(Flushed, message));
    });
  }

  /** Completes the flushes that all reachable members and W owners of each slot have confirmed. */
  #completeReady(): void {
    if (this.#pending.size === 0) return;
    this.#pending.forEachPending(({ keyspace, sink }, id) => {
      const isKnown = (peer: Peer): boolean => keyspace.lastFlush.isKnownTo(peer);
      if (this.#context.peers.some(peer => peer.reachable && !isKnown(peer)) || this.#missingWriteQuorum(keyspace))
        return;
      this.#pending.remove(id);
      sink.complete(WRITTEN);
    });
  }

  /** An error text for the first slot without a write quorum for the last flush; undefined if there is none. */
  #missingWriteQuorum(keyspace: Keyspace): string | undefined {
    const { placement, policy, lastFlush } = keyspace;
    // As for a write of one key, another region stands in if this one has no reachable replica.
    const level = policy.write === 'local-one' ? 'one' : policy.write;
    let checked: readonly Peer[] | undefined;
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      const writers = placement.writersOf(slot);
      // Neighbouring slots mostly share their writers.
      if (writers === checked) continue;
      checked = writers;
      const quorum = keyspace.writeQuorum(slot, level);
      for (const [i, peer] of writers.entries()) if (lastFlush.isKnownTo(peer)) quorum.add(i, false);
      const { have, need } = quorum.tally;
      if (!quorum.reached) return `${have} of ${need} replicas of slot ${slot} have confirmed the flush`;
    }
    return undefined;
  }
}
