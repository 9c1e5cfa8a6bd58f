import type { Peer } from '../../cluster/peers/peer.ts';
import { dependsOnData, type KeyOperation } from '../../commands/core/key-operation.ts';
import type { SessionState } from '../../engine-host/session-state.ts';
import { readerOf } from '../../lib/byte-reader.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { SlotSet } from '../../protocol/redis/slot-set.ts';
import { isFailure, type Outcome, type OutcomeSink } from '../../storage/operations/outcome.ts';
import {
  EVERY_NODE,
  EVERY_SLOT,
  includesEntry,
  joinSlotVectors,
  NO_ENTRIES,
  newestStampIn,
  type SlotVector,
  type VectorEntry,
} from '../../storage/records/slot-vector.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { decodeToken, encodeToken } from '../wire/former-sessions.ts';
import { encodeSlotCauses, TokenPart, type VectorOfSlot } from '../wire/session-messages.ts';
import { SlotJournal } from './slot-journal.ts';
import type { Answers, VectorQueries } from './vector-queries.ts';
import { type Answer, LOST } from './witness-search.ts';

/** A connection compacts its vectors at this many slots, to half as many. */
const MAX_SLOTS = 256;
/** It also does so when a vector has grown to this many entries, which restarts of the slot's writers add. */
const MAX_ENTRIES = 8;
/** Each takes up to 60 characters of a token, besides the names of the processes. */
const MAX_SLOTS_IN_TOKEN = 16;

/**
 * What a session has seen in a keyspace whose reads may miss a write, as a vector for each slot (decision 0066).
 *
 * A replica's store never goes back in time. So for a slot that this node has served, the session only records that
 * fact, and the node's own vector stands for it. Vectors from other nodes and from tokens are kept until this node, or
 * all owners, cover them. Nothing is forgotten: if there are too many, they become coarser, which costs queries.
 */
export class LeaderlessSession implements SessionState {
  readonly #context: ReplicationContext;
  readonly #keyspace: Keyspace;
  readonly #queries: VectorQueries;
  /** The slots that this node has served since the last token. */
  #served: SlotSet | undefined;
  /** By slot, or `EVERY_SLOT`. The latest comes last. */
  readonly #vectors = new Map<number, SlotVector>();
  #isCompacting = false;
  #acceptedLosses = 0;
  /** Undefined until the session publishes. */
  #journal: SlotJournal | undefined;

  constructor(context: ReplicationContext, keyspace: Keyspace, queries: VectorQueries) {
    this.#context = context;
    this.#keyspace = keyspace;
    this.#queries = queries;
  }

  /** Records that this node's store serves the slot. */
  servedHere(slot: number): void {
    this.#served ??= new SlotSet();
    this.#served.add(slot);
    this.#journal?.add(slot);
  }

  /** Whether this node, an owner of the slot, has all that the session has seen of it. It then counts as served. */
  mayRead(slot: number): boolean {
    if (this.#vectors.size > 0) {
      if (this.#keyspace.vectors.missingOf(slot, this.#vectorOf(slot)).length > 0) return false;
      this.#vectors.delete(slot);
    }
    this.servedHere(slot);
    return true;
  }

  /** The operation with what it must not miss. */
  require(operation: KeyOperation): KeyOperation {
    const { slot } = operation;
    const { placement, vectors } = this.#keyspace;
    // While this node owns the slot, it adds its vector to every operation that it forwards.
    if (this.#served?.has(slot) && !(this.#context.isSettled && placement.ownsSlot(slot)))
      this.#add(slot, vectors.of(slot));
    const session = this.#vectors.size > 0 && dependsOnData(operation) ? this.#vectorOf(slot) : NO_ENTRIES;
    return session.length === 0 ? operation : { ...operation, session };
  }

  #vectorOf(slot: number): SlotVector {
    return joinSlotVectors(this.#vectors.get(slot) ?? NO_ENTRIES, this.#vectors.get(EVERY_SLOT) ?? NO_ENTRIES);
  }

  /** A sink that records what the operation has seen, before the client gets the outcome. */
  recording(operation: KeyOperation, sink: OutcomeSink): OutcomeSink {
    return {
      complete: outcome => {
        this.record(operation, outcome);
        sink.complete(outcome);
      },
    };
  }

  record(operation: KeyOperation, outcome: Outcome): void {
    const keyspace = this.#keyspace;
    const { slot } = operation;
    if (isFailure(outcome)) {
      if (outcome.status === 'refused' && outcome.error.startsWith(LOST))
        this.#acceptLoss(outcome.error.slice(LOST.length).split(', '));
      return;
    }
    const seen = outcome.seen ?? NO_ENTRIES;
    const isOwner = keyspace.placement.ownsSlot(slot);
    if (isOwner || outcome.seen === undefined) this.servedHere(slot);
    // A first owner's record usually precedes its reply.
    const missing = isOwner ? keyspace.vectors.missingFor(operation, seen) : seen;
    if (missing.length > 0) this.#add(slot, missing);
  }

  /** From now on the session needs only what still exists of these nodes' data, in any slot. */
  #acceptLoss(nodes: readonly string[]): void {
    this.#acceptedLosses++;
    const isLost = ({ kind, actor }: VectorEntry): boolean =>
      kind !== 'lag' && nodes.includes(nodeOfActor(this.#context.actors.nameOf(actor)));
    for (const { slot, vector } of this.#list()) {
      const lost = vector.filter(isLost);
      this.#remove(slot, lost);
      if (lost.length > 0) this.#join(slot, [this.#lagOf(EVERY_NODE, lost)]);
    }
  }

  #add(slot: number, vector: SlotVector): void {
    const before = this.#vectors.get(slot)?.length ?? 0;
    const { length } = this.#join(slot, vector);
    if (this.#isCompacting || !(this.#vectors.size >= MAX_SLOTS || (length >= MAX_ENTRIES && length > before))) return;
    this.#isCompacting = true;
    this.#compact(MAX_SLOTS / 2, () => {
      this.#isCompacting = false;
    });
  }

  /** Also advances the clock, so that the session's next write supersedes all that it has seen (invariant 2). */
  #join(slot: number, vector: SlotVector): SlotVector {
    const { clock, stamps } = this.#context;
    for (const { stamp } of vector) if (!clock.isTooFarAhead(stamp)) stamps.observe(stamp);
    const joined = joinSlotVectors(this.#vectors.get(slot) ?? NO_ENTRIES, vector);
    this.#vectors.delete(slot);
    if (joined.length > 0) this.#vectors.set(slot, joined);
    this.#journal?.add(slot);
    return joined;
  }

  /** Keeps the entries that have advanced since. */
  #remove(slot: number, vector: SlotVector): void {
    const left = this.#vectors.get(slot)?.filter(entry => !includesEntry(vector, entry)) ?? NO_ENTRIES;
    if (left.length > 0) this.#vectors.set(slot, left);
    else this.#vectors.delete(slot);
  }

  /** @param done gets what stands for the vectors as they are now. Commands may change them meanwhile. */
  #compact(maxSlots: number, done: (compacted: readonly VectorOfSlot[]) => void): void {
    const requests = this.#list();
    const acceptedLosses = this.#acceptedLosses;
    const replaceWith = (compacted: readonly VectorOfSlot[]): void => {
      // The result would bring back entries that the session has given up since.
      if (this.#acceptedLosses > acceptedLosses) return done(compacted);
      for (const { slot, vector } of requests) this.#remove(slot, vector);
      for (const { slot, vector } of compacted) this.#join(slot, vector);
      done(compacted);
    };
    // Nodes of 0.8.0 cannot be queried. Their own sessions keep only the latest versions too.
    if (this.#isUpgrading)
      return replaceWith(requests.filter(({ slot }, i) => slot === EVERY_SLOT || i >= requests.length - maxSlots));
    const isAsked = ({ isRemote }: Peer): boolean => !isRemote || requests.length > maxSlots;
    this.#queries.poll(this.#keyspace, requests, 'proof', isAsked, answers =>
      replaceWith(this.#compacted(requests, answers, maxSlots)),
    );
  }

  /** Drops the entries that all owners have, and coarsens the vectors beyond the limit. */
  #compacted(requests: readonly VectorOfSlot[], answers: readonly Answers[], maxSlots: number): VectorOfSlot[] {
    let forEverySlot = NO_ENTRIES;
    const unconfirmed: (VectorOfSlot & { holders: readonly Answer[]; lagging: readonly Peer[] })[] = [];
    for (const [i, { slot, vector }] of requests.entries()) {
      const owners = [...answers[i]!];
      const left = vector.filter(entry =>
        owners.some(([peer, each]) => this.#concerns(entry, peer) && (!each || includesEntry(each.missing, entry))),
      );
      const holders = owners.flatMap(([, each]) => (each?.missing.length === 0 ? each : []));
      const lagging = owners.flatMap(([peer, each]) => (each?.missing.length === 0 ? [] : peer));
      if (slot === EVERY_SLOT) forEverySlot = left;
      else if (left.length > 0) unconfirmed.push({ slot, vector: left, holders, lagging });
    }
    // The vectors that the fewest owners cover stay exact.
    unconfirmed.sort((a, b) => b.holders.length - a.holders.length);
    for (const { vector, holders, lagging } of unconfirmed.slice(0, -maxSlots))
      forEverySlot = joinSlotVectors(forEverySlot, this.#coarsened(vector, holders, lagging));
    const exact = unconfirmed.slice(-maxSlots);
    return forEverySlot.length === 0 ? exact : [...exact, { slot: EVERY_SLOT, vector: forEverySlot }];
  }

  /** A lag ends when its own node has caught up, even while another is down. */
  #concerns({ kind, actor }: VectorEntry, { name }: Peer): boolean {
    return kind !== 'lag' || [name, EVERY_NODE].includes(this.#context.actors.nameOf(actor));
  }

  /**
   * A vector for every slot that stands for that of one. Records on several owners survive any one of them, so only the
   * other owners are named. Otherwise the session must learn of a loss.
   */
  #coarsened(vector: SlotVector, holders: readonly Answer[], lagging: readonly Peer[]): SlotVector {
    if (holders.length > 1) return lagging.map(({ name }) => this.#lagOf(name, vector));
    return holders.length === 0 ? vector : [{ kind: 'holdings', ...holders[0]!.holder }];
  }

  #lagOf(node: string, vector: SlotVector): VectorEntry {
    return { kind: 'lag', actor: this.#context.actors.intern(node), stamp: newestStampIn(vector) };
  }

  save(done: (part: Uint8Array | undefined) => void): void {
    const { vectors, placement } = this.#keyspace;
    const { codec, stamps } = this.#context;
    for (const { slot } of this.#list()) if (placement.ownsSlot(slot)) this.mayRead(slot);
    for (const slot of [...(this.#served?.toArray() ?? []), EVERY_SLOT]) this.#join(slot, vectors.of(slot));
    this.#served = undefined;
    if (this.#vectors.size === 0) return done(undefined);
    if (this.#isUpgrading) return done(encodeToken(codec.records, stamps.last, [...this.#vectors.values()].flat()));
    this.#compact(MAX_SLOTS_IN_TOKEN, slots =>
      done(slots.length === 0 ? undefined : Uint8Array.from(codec.encode(TokenPart, slots).head)),
    );
  }

  restore(part: Buffer): void {
    const { codec, stamps } = this.#context;
    const slots =
      part[0] === TokenPart.type
        ? codec.decode(TokenPart, readerOf(part, 1))
        : decodeToken(readerOf(part), codec.records, stamps.last);
    for (const { slot, vector } of slots) this.#add(slot, vector);
  }

  causesFor(receiver: object): Buffer {
    const { vectors, db } = this.#keyspace;
    this.#journal ??= new SlotJournal();
    const slots = this.#journal.take(receiver) ?? [...(this.#served?.toArray() ?? []), ...this.#vectors.keys()];
    const causes = [...new Set(slots)].map(slot => {
      const here = slot !== EVERY_SLOT && this.#served?.has(slot) ? vectors.of(slot) : NO_ENTRIES;
      return { slot, vector: joinSlotVectors(here, this.#vectors.get(slot) ?? NO_ENTRIES) };
    });
    return encodeSlotCauses(this.#context.codec, db, [...causes, { slot: EVERY_SLOT, vector: vectors.of(EVERY_SLOT) }]);
  }

  #list(): readonly VectorOfSlot[] {
    return [...this.#vectors].map(([slot, vector]) => ({ slot, vector }));
  }

  get #isUpgrading(): boolean {
    return this.#context.clusterVersion() < SINCE.slotVectors;
  }
}
