import type { ActorIndex } from '../../../cluster/clocks/actors.ts';
import type { Dot } from '../../../cluster/clocks/vector-clock.ts';
import { maxRoundTripMs, type Peer } from '../../../cluster/peers/peer.ts';
import { awaitReachable, Polls } from '../../../cluster/peers/polls.ts';
import { nodeOfActor } from '../../../lib/identifier.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import { type Failure, type OutcomeSink, staleError } from '../../../storage/operations/outcome.ts';
import { EVERY_NODE, EVERY_SLOT, includesEntry, type SlotVector } from '../../../storage/records/slot-vector.ts';
import { firstOperationId } from '../../operation-id.ts';
import { type Coverage, type VectorOfSlot, VectorQuery, VectorReply } from '../../wire/session-messages.ts';
import type { AntiEntropy } from '../anti-entropy/anti-entropy.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { type ReplicationContext, ROUND_TRIPS_PER_STEP } from '../keyspace/replication-context.ts';

/** The error after which a session goes on without the data. The names of the nodes follow. */
export const LOST = 'STALE this session has seen data that may have been lost with ';

/** How long a node that stops waits for the others to merge from it. */
const HAND_OVER_MS = 1_000;

/** What one replica has of one slot's vector. */
export interface Answer extends Coverage {
  readonly holder: Dot;
}

/** The answer of each owner of a slot; undefined for one that has not responded. */
export type Answers = ReadonlyMap<Peer, Answer | undefined>;

/** The processes that an operation must read, or the error for its client. */
type Verdict = readonly ActorIndex[] | Failure;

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
    this.#polls = new Polls({ clock: context.clock, firstId: firstOperationId(context) });
  }

  /**
   * Finds *witnesses* for a vector that this replica does not cover: owners that together do. An operation that reads
   * its keys from them sees nothing older than its session has seen. If none is found within `session-timeout`, the sink
   * gets `STALE`.
   */
  findWitnesses(
    keyspace: Keyspace,
    request: VectorOfSlot,
    sink: OutcomeSink,
    found: (witnesses: readonly ActorIndex[]) => void,
  ): void {
    const { limits, peers } = this.#context;
    const { placement, vectors, mayHaveUnownedRecords } = keyspace;
    const { slot } = request;
    const missing = vectors.missingOf(slot, request.vector);
    const named = this.#nodesIn(missing);
    // A lag does not name the nodes that had the records.
    const mayBeAnywhere = mayHaveUnownedRecords.has(slot) && missing.some(({ kind }) => kind === 'lag');
    const isOwner = (peer: Peer): boolean => placement.replicasOf(slot).includes(peer);
    const isSource = (peer: Peer): boolean =>
      isOwner(peer) || named.has(peer.name) || (mayBeAnywhere && peer.isAwaited);
    const members = peers.filter(peer => !peer.isSelf && !placement.lost.has(peer) && isSource(peer));
    const answers = new Map<Peer, Answer>();
    const fetching = new Set<Peer>();
    const onAnswer = (from: Peer, answer: Answer): void => {
      if (answers.get(from)?.state === 'empty') return;
      answers.set(from, answer);
      if (answer.state !== 'incomplete' || isOwner(from) || fetching.has(from) || verdict() !== undefined) return;
      // Reads go only to owners, so what a former owner has yet to hand off must come here.
      fetching.add(from);
      this.#antiEntropy.fetchSlot(keyspace, from, slot, isMerged => {
        fetching.delete(from);
        if (isMerged) answers.set(from, { ...answer, state: 'empty' });
        this.#polls.recheck();
      });
    };
    const verdict = (): Verdict | undefined => this.#verdictOf(keyspace, request, members, answers);
    sink.extendDeadline?.(Math.ceil(limits.sessionTimeoutMs + ROUND_TRIPS_PER_STEP * maxRoundTripMs(members)));
    this.#polls.begin({
      members,
      timeoutMs: limits.sessionTimeoutMs,
      resendMs: limits.resendAfterMs,
      send: (peer, id) => {
        if (this.#context.clusterVersion() >= SINCE.slotVectors) return this.#send(peer, id, keyspace, [request]);
        const answer = this.#presumedAnswerOf(peer, keyspace, request);
        if (answer !== undefined) answers.set(peer, answer);
        return true;
      },
      onResponse: ({ holder, slots }, from) => slots[0] && onAnswer(from, { ...slots[0], holder }),
      isComplete: () => verdict() !== undefined,
      isDone: () => verdict() !== undefined,
      done: () => {
        const result = verdict() ?? this.#stale(request.vector);
        if ('status' in result) sink.complete(result);
        else found(result);
      },
    });
  }

  /** Undefined while a further response may change it. */
  #verdictOf(
    keyspace: Keyspace,
    { slot, vector }: VectorOfSlot,
    members: readonly Peer[],
    answers: ReadonlyMap<Peer, Answer>,
  ): Verdict | undefined {
    const { vectors, placement } = keyspace;
    const owners = [...answers].filter(([peer]) => placement.replicasOf(slot).includes(peer));
    const witnesses: ActorIndex[] = [];
    let left = vectors.missingOf(slot, vector);
    for (const [, { holder, missing }] of owners) {
      if (left.every(entry => includesEntry(missing, entry))) continue;
      left = left.filter(entry => includesEntry(missing, entry));
      witnesses.push(holder.actor);
    }
    if (left.length === 0) return witnesses;
    // No vector proves the rest. But whatever still exists is on one of the owners, and it is here if it is old enough.
    // The records of a node's lag are on two.
    const isOnTwo = left.every(
      ({ kind, actor }) => kind === 'lag' && this.#context.actors.nameOf(actor) !== EVERY_NODE,
    );
    const unusable = members.filter(peer => (answers.get(peer)?.state ?? 'incomplete') === 'incomplete');
    const hasAllHolders = unusable.length <= (isOnTwo ? 1 : 0);
    if (!hasAllHolders && members.some(peer => peer.isAwaited && !answers.has(peer))) return undefined;
    if (!keyspace.canReadLocally(slot) || !(hasAllHolders || left.every(({ stamp }) => stamp <= vectors.marks.floor)))
      return members.every(({ isAwaited }) => isAwaited) ? undefined : this.#stale(left);
    const unproved = left.filter(
      entry => entry.kind !== 'lag' && answers.values().every(({ missing }) => includesEntry(missing, entry)),
    );
    const isReported = owners.some(([, { mayBeLost }]) => mayBeLost);
    const lost = unproved.filter(entry => isReported || vectors.marks.mayBeLost(entry));
    if (lost.length > 0) return { status: 'refused', error: LOST + [...this.#nodesIn(lost)].join(', ') };
    return owners.map(([, { holder }]) => holder.actor);
  }

  #stale(missing: SlotVector): Failure {
    const nodes = [...this.#nodesIn(missing)].join(', ');
    return staleError(`this session has seen data${nodes && ` on ${nodes}`} that the reachable replicas may lack`);
  }

  #nodesIn(vector: SlotVector): ReadonlySet<string> {
    const processes = vector.filter(({ kind }) => kind !== 'lag');
    return new Set(processes.map(({ actor }) => nodeOfActor(this.#context.actors.nameOf(actor))));
  }

  /** A node of release 0.8.0 cannot be queried, but every process has its own holdings. */
  #presumedAnswerOf(peer: Peer, keyspace: Keyspace, { slot, vector }: VectorOfSlot): Answer | undefined {
    const { actors, processes, stamps } = this.#context;
    const name = peer.isResponsive ? processes.actorOf(peer.name) : undefined;
    if (name === undefined) return undefined;
    const holder = { actor: actors.intern(name), stamp: stamps.last };
    const isUsable = keyspace.placement.replicasOf(slot).includes(peer)
      ? !peer.rebuilding
      : !keyspace.mayHaveUnownedRecords.has(slot);
    const missing = vector.filter(({ actor }) => actor !== holder.actor);
    return { holder, missing, mayBeLost: false, state: isUsable ? 'complete' : 'incomplete' };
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
    onResponse(this.#coverageOf(keyspace, requestsTo(here)), here);
    const owners = new Set(answers.flatMap(each => [...each.keys()]));
    this.#polls.begin({
      ...awaitReachable(limits.requestTimeoutMs / 2),
      members: [...owners].filter(peer => !peer.isSelf && peer.isResponsive && isAsked(peer)),
      send: (peer, id) => this.#send(peer, id, keyspace, requestsTo(peer)),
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
        send: (peer, id) => this.#send(peer, id, keyspace, [{ slot: EVERY_SLOT, vector: [holdings] }]),
        isComplete: ({ slots }) => slots[0]?.missing.length === 0,
        isDone: awaited => !awaited.some(({ isAwaited }) => isAwaited),
        done: () => left.delete(keyspace),
      });
    }
    return left.size > 0;
  }

  #send(to: Peer, id: number, { db }: Keyspace, slots: readonly VectorOfSlot[]): boolean {
    const isStopping = this.#handingOver !== undefined;
    return this.#context.send(to, this.#context.codec.encode(VectorQuery, { id, db, isStopping, slots }));
  }

  onQuery(from: Peer, { id, db, isStopping, slots }: VectorQuery): void {
    const { keyspaces, codec, send } = this.#context;
    const keyspace = keyspaces.get(db);
    if (keyspace === undefined) return;
    const coverage = this.#coverageOf(keyspace, slots);
    if (isStopping && coverage.slots[0]?.missing.length) this.#antiEntropy.requestRound(keyspace, from);
    send(from, codec.encode(VectorReply, { id, ...coverage }));
  }

  #coverageOf(keyspace: Keyspace, requests: readonly VectorOfSlot[]): Omit<VectorReply, 'id'> {
    const { vectors, placement, store } = keyspace;
    const slots = requests.map(({ slot, vector }): Coverage => {
      const missing = vectors.missingOf(slot, vector);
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
