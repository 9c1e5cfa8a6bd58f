import type { Peer } from '../../cluster/peers/peer.ts';
import { Polls } from '../../cluster/peers/polls.ts';
import { isLocalLevel, type ReplicaCount } from '../../lib/replica-count.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { isOfThisEpoch, type ReplicationContext } from '../keyspace/replication-context.ts';
import type { Layout } from '../wire/layout.ts';

type PollRequest<Query> = Query & { readonly id: number; readonly epoch: number; readonly db: number };
type PollResponse<Reply> = Reply & { readonly id: number };

/** One kind of poll: its two messages, and how a member responds. */
export interface PollKind<Query, Reply> {
  readonly request: Layout<PollRequest<Query>>;
  readonly response: Layout<PollResponse<Reply>>;
  respond(keyspace: Keyspace, query: Query): Reply;
}

/** A query about all slots of a keyspace. */
export interface SlotPoll<Query, Reply> {
  readonly keyspace: Keyspace;
  /** At a local level, the members in this region are queried. At `local-one` all are, if those do not suffice. */
  readonly level?: ReplicaCount;
  /** Called for each request, because the ring may have changed. */
  query(): Query;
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
export class MemberPolls<Query, Reply> {
  readonly kind: PollKind<Query, Reply>;
  readonly #context: ReplicationContext;
  readonly #polls: Polls<Reply>;

  constructor(context: ReplicationContext, kind: PollKind<Query, Reply>) {
    this.kind = kind;
    this.#context = context;
    this.#polls = new Polls(context);
  }

  /** Calls `done` or `fail` once, possibly synchronously. */
  begin(poll: SlotPoll<Query, Reply>, isLocal = poll.level !== undefined && isLocalLevel(poll.level)): void {
    if (this.#polls.size >= MAX_PENDING) return poll.fail(`${MAX_PENDING} such commands are running`);
    const { here, peers, limits, counters, codec, send } = this.#context;
    const { keyspace } = poll;
    const replies = new Map([[here, this.kind.respond(keyspace, poll.query())]]);
    const isEnough = (): boolean => poll.shortfall(replies) === undefined;
    const members = peers.filter(peer => peer !== here && !(isLocal && peer.isRemote));
    this.#polls.begin({
      members,
      timeoutMs: limits.requestTimeoutMs,
      resendMs: limits.resendAfterMs,
      send: (peer, id) => {
        const request = { ...poll.query(), id, epoch: this.#context.epoch, db: keyspace.db };
        return send(peer, codec.encode(this.kind.request, request));
      },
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

  onRequest(from: Peer, request: PollRequest<Query>): void {
    const { keyspaces, codec, send } = this.#context;
    const keyspace = keyspaces.get(request.db);
    if (keyspace === undefined || !isOfThisEpoch(this.#context, from, request.epoch)) return;
    send(from, codec.encode(this.kind.response, { ...this.kind.respond(keyspace, request), id: request.id }));
  }

  onResponse(from: Peer, reply: PollResponse<Reply>): void {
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
