import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import { maxRoundTripMs, type Peer } from '../../cluster/peers/peer.ts';
import { awaitReachable, Polls } from '../../cluster/peers/polls.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import type { OutcomeSink } from '../../storage/operations/outcome.ts';
import { EVERY_SLOT } from '../../storage/records/slot-vector.ts';
import type { AntiEntropy } from '../anti-entropy/anti-entropy.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { type ReplicationContext, ROUND_TRIPS_PER_STEP } from '../keyspace/replication-context.ts';
import {
  type Coverage,
  type QueryPurpose,
  type VectorOfSlot,
  VectorQuery,
  VectorReply,
} from '../wire/session-messages.ts';
import { type Answer, WitnessSearch } from './witness-search.ts';

/** How long a node that stops waits for the others to merge from it. */
const HAND_OVER_MS = 3_000;

/** The answer of each owner of a slot; undefined for one that has not responded. */
export type Answers = ReadonlyMap<Peer, Answer | undefined>;

/** Queries other replicas for what they have of a session's vectors, and responds to their queries. */
export class VectorQueries {
  readonly #context: ReplicationContext;
  readonly #antiEntropy: AntiEntropy;
  readonly #polls: Polls<VectorReply>;
  /** The keyspaces whose holdings are being handed over; undefined until this node stops. */
  #handingOver: Set<Keyspace> | undefined;

  constructor(context: ReplicationContext, antiEntropy: AntiEntropy) {
    this.#context = context;
    this.#antiEntropy = antiEntropy;
    this.#polls = new Polls(context);
  }

  /** Runs a `WitnessSearch`. If it finds none within `session-timeout`, the sink gets `STALE`. */
  findWitnesses(
    keyspace: Keyspace,
    request: VectorOfSlot,
    sink: OutcomeSink,
    found: (witnesses: readonly ActorIndex[]) => void,
  ): void {
    const { limits } = this.#context;
    const search = new WitnessSearch(this.#context, keyspace, request);
    const { members } = search;
    const fetching = new Set<Peer>();
    const onAnswer = (from: Peer, answer: Answer): void => {
      search.add(from, answer);
      if (fetching.has(from) || !search.needsRecordsOf(from)) return;
      fetching.add(from);
      this.#antiEntropy.fetchSlot(keyspace, from, request.slot, isMerged => {
        fetching.delete(from);
        if (isMerged) search.add(from, { ...answer, state: 'empty' });
        this.#polls.recheck();
      });
    };
    const isDone = (): boolean => search.verdict() !== undefined;
    sink.extendDeadline?.(Math.ceil(limits.sessionTimeoutMs + ROUND_TRIPS_PER_STEP * maxRoundTripMs(members)));
    this.#polls.begin({
      members,
      timeoutMs: limits.sessionTimeoutMs,
      resendMs: limits.resendAfterMs,
      send: (peer, id) => {
        if (this.#context.clusterVersion() >= SINCE.slotVectors)
          return this.#send(peer, id, keyspace, [request], 'proof');
        search.presumeAnswerOf(peer);
        return true;
      },
      onResponse: ({ holder, slots }, from) => slots[0] && onAnswer(from, { ...slots[0], holder }),
      isComplete: isDone,
      isDone,
      done: () => {
        const verdict = search.verdict() ?? search.stale();
        if ('status' in verdict) sink.complete(verdict);
        else found(verdict);
      },
    });
  }

  /**
   * Queries the present and future owners of the slots once, including this node.
   *
   * @param isAsked selects among the other owners.
   * @param done gets the answers to each request.
   */
  poll(
    keyspace: Keyspace,
    requests: readonly VectorOfSlot[],
    purpose: QueryPurpose,
    isAsked: (peer: Peer) => boolean,
    done: (answers: readonly Answers[]) => void,
  ): void {
    const { here, limits, peers } = this.#context;
    const ownersOf = (slot: number): readonly Peer[] =>
      slot === EVERY_SLOT ? peers : keyspace.placement.writersOf(slot);
    const answers = requests.map(
      ({ slot }) => new Map<Peer, Answer | undefined>(ownersOf(slot).map(peer => [peer, undefined])),
    );
    const indexesOf = (peer: Peer): readonly number[] => [...answers.keys()].filter(i => answers[i]!.has(peer));
    const requestsTo = (peer: Peer): readonly VectorOfSlot[] => indexesOf(peer).map(i => requests[i]!);
    const onResponse = ({ holder, slots }: Omit<VectorReply, 'id'>, from: Peer): void => {
      for (const [at, i] of indexesOf(from).entries()) answers[i]!.set(from, slots[at] && { ...slots[at], holder });
    };
    onResponse(this.#coverageOf(keyspace, requestsTo(here), purpose), here);
    const owners = new Set(answers.flatMap(each => [...each.keys()]));
    this.#polls.begin({
      ...awaitReachable(limits.requestTimeoutMs / 2),
      members: [...owners].filter(peer => !peer.isSelf && peer.isResponsive && isAsked(peer)),
      send: (peer, id) => this.#send(peer, id, keyspace, requestsTo(peer), purpose),
      onResponse,
      done: () => done(answers),
    });
  }

  /**
   * For a graceful stop: has the other owners merge from this node, so that they can prove to have all that sessions
   * have seen here. @returns whether that is still in progress.
   */
  handOver(): boolean {
    const { keyspaces, self, limits } = this.#context;
    if (this.#handingOver !== undefined) return this.#handingOver.size > 0;
    const canQuery = this.#context.clusterVersion() >= SINCE.slotVectors;
    const left = new Set(
      keyspaces.values().filter(each => canQuery && each.vectors.isInUse && !each.rebuild.slotsLeft),
    );
    this.#handingOver = left;
    for (const keyspace of left) {
      const holdings = { kind: 'holdings', actor: self, stamp: keyspace.vectors.marks.now() } as const;
      this.#polls.begin({
        members: [...keyspace.placement.sharedSlots().keys()].filter(peer => peer.isAwaited),
        timeoutMs: HAND_OVER_MS,
        resendMs: limits.resendAfterMs,
        send: (peer, id) => this.#send(peer, id, keyspace, [{ slot: EVERY_SLOT, vector: [holdings] }], 'merge'),
        isComplete: ({ slots }) => slots[0]?.missing.length === 0,
        isDone: awaited => !awaited.some(({ isAwaited }) => isAwaited),
        done: () => left.delete(keyspace),
      });
    }
    return left.size > 0;
  }

  #send(to: Peer, id: number, { db }: Keyspace, slots: readonly VectorOfSlot[], purpose: QueryPurpose): boolean {
    return this.#context.send(to, this.#context.codec.encode(VectorQuery, { id, db, purpose, slots }));
  }

  onQuery(from: Peer, { id, db, purpose, slots }: VectorQuery): void {
    const { keyspaces, codec, send } = this.#context;
    const keyspace = keyspaces.get(db);
    if (keyspace === undefined) return;
    if (purpose === 'merge') this.mergeAwaited(keyspace, slots);
    send(from, codec.encode(VectorReply, { id, ...this.#coverageOf(keyspace, slots, purpose) }));
  }

  /** Opens rounds of anti-entropy with the owners that may have what this replica lacks of the vectors. */
  mergeAwaited(keyspace: Keyspace, requests: readonly VectorOfSlot[]): void {
    const { vectors } = keyspace;
    const sources = requests.flatMap(({ slot, vector }) =>
      vectors.awaitedOf(slot, vector).flatMap(entry => vectors.marks.sourcesOf(entry, slot)),
    );
    for (const peer of new Set(sources)) this.#antiEntropy.requestRound(keyspace, peer);
  }

  #coverageOf(keyspace: Keyspace, requests: readonly VectorOfSlot[], purpose: QueryPurpose): Omit<VectorReply, 'id'> {
    const { vectors, placement, store } = keyspace;
    const slots = requests.map(({ slot, vector }): Coverage => {
      const missing = purpose === 'proof' ? vectors.missingOf(slot, vector) : vectors.awaitedOf(slot, vector);
      const isEmpty = !placement.ownsSlot(slot) && !store.slots.has(slot);
      const state = keyspace.canReadLocally(slot) ? 'complete' : isEmpty ? 'empty' : 'incomplete';
      return { missing, mayBeLost: missing.some(entry => vectors.marks.mayBeLost(entry)), state };
    });
    return { holder: { actor: this.#context.self, stamp: vectors.marks.now() }, slots };
  }

  onReply(from: Peer, reply: VectorReply): void {
    this.#polls.receive(from, reply.id, reply);
  }

  tick(): void {
    this.#polls.tick();
  }
}
