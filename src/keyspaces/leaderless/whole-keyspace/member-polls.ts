import type { Peer } from '../../../cluster/peers/peer.ts';
import { Polls } from '../../../cluster/peers/polls.ts';
import { isLocalLevel, type ReplicaCount } from '../../../lib/replica-count.ts';
import { firstOperationId } from '../../operation-id.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';

/** A query about all slots of a keyspace. */
export interface SlotPoll<Reply> {
  /** At a local level, the members in this region are queried. At `local-one` all are, if those do not suffice. */
  readonly level?: ReplicaCount;
  /** Sends the request. @returns false if it was certainly not sent. */
  send(peer: Peer, id: number): boolean;
  /** This node's own response. */
  localResponse(): Reply;
  /** An error text for the client if the responses do not suffice; otherwise undefined. */
  shortfall(replies: ReadonlyMap<Peer, Reply>): string | undefined;
  done(replies: ReadonlyMap<Peer, Reply>): void;
  fail(reason: string): void;
}

const MAX_PENDING = 1000;
const RING_CHANGED = 'the ring has changed';

/**
 * Scatter-gather over the members. A poll completes when all reachable members have responded, or after `resendAfterMs`
 * if the responses suffice. It fails after `requestTimeoutMs`.
 */
export class MemberPolls<Reply> {
  readonly #context: ReplicationContext;
  readonly #polls: Polls<Reply>;

  constructor(context: ReplicationContext) {
    this.#context = context;
    this.#polls = new Polls({ clock: context.clock, firstId: firstOperationId(context) });
  }

  /** Calls `done` or `abort` once, possibly synchronously. */
  begin(poll: SlotPoll<Reply>, isLocal = poll.level !== undefined && isLocalLevel(poll.level)): void {
    if (this.#polls.size >= MAX_PENDING) return poll.fail(`${MAX_PENDING} such commands are running`);
    const { here, peers, limits, counters } = this.#context;
    const replies = new Map([[here, poll.localResponse()]]);
    const isEnough = (): boolean => poll.shortfall(replies) === undefined;
    const members = peers.filter(peer => peer !== here && !(isLocal && peer.isRemote));
    this.#polls.begin({
      members,
      timeoutMs: limits.requestTimeoutMs,
      resendMs: limits.resendAfterMs,
      send: poll.send,
      onResponse: (reply, from) => replies.set(from, reply),
      isDone: (awaited, waitedMs) =>
        awaited.some(({ reachable }) => reachable)
          ? waitedMs >= limits.resendAfterMs && isEnough()
          : !members.some(peer => peer.alive && !replies.has(peer)) || isEnough(),
      done: failure => {
        if (failure === RING_CHANGED) return this.begin(poll);
        const lack = poll.shortfall(replies);
        if (lack === undefined) return poll.done(replies);
        if (isLocal && poll.level === 'local-one' && peers.some(peer => peer.isRemote && peer.reachable))
          return this.begin(poll, false);
        counters.unavailable++;
        poll.fail(lack);
      },
    });
  }

  receive(from: Peer, reply: Reply & { readonly id: number }): void {
    this.#polls.receive(from, reply.id, reply);
  }

  /** Restarts all polls under new ids, because slots may have other owners now. */
  ringChanged(): void {
    this.#polls.abort(RING_CHANGED);
  }

  linkDown(): void {
    this.#polls.recheck();
  }

  tick(): void {
    this.#polls.tick();
  }
}
