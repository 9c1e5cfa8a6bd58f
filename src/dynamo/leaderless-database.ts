import type { Peer } from '../cluster/peers/peer.ts';
import type { Unavailable } from '../commands/core/context.ts';
import { isWrite, type KeyOperation, type SlotTransaction } from '../commands/core/key-operation.ts';
import type { ServerKeyspace } from '../commands/ports/keyspaces.ts';
import type { ExplainSubject, ReplicaVersion } from '../commands/ports/replication.ts';
import type { Origin } from '../commands/ports/subscriptions.ts';
import { type ConvergenceResult, type KeyedDatabase, NEEDS_PEERS, type TentativeReader } from '../engine/database.ts';
import { RecordDatabase } from '../engine/record-database.ts';
import { type CatchingUp, originOnNode } from '../engine-host/causes.ts';
import { readerOf } from '../lib/byte-reader.ts';
import type { Clock } from '../lib/ports/clock.ts';
import type { ReplicaCount } from '../lib/replica-count.ts';
import { SINCE } from '../protocol/redis/log-version.ts';
import { slotOf } from '../protocol/redis/slots.ts';
import type { Run, RunForwarder, Runs } from '../records/runs.ts';
import { describeVersion } from '../records/stored-version.ts';
import type { KeyPage, ScanPosition } from '../storage/operations/key-page.ts';
import type { Mutation } from '../storage/operations/mutation.ts';
import {
  type LiveValue,
  OUT_OF_MEMORY,
  type Outcome,
  type OutcomeSink,
  outOfMemoryOn,
} from '../storage/operations/outcome.ts';
import { StoredValue } from '../storage/operations/stored-value.ts';
import { NEVER } from '../storage/records/record.ts';
import { joinSlotVectors, NO_ENTRIES } from '../storage/records/slot-vector.ts';
import type { Route } from './coordinator/first-owners.ts';
import type { Hints } from './hinted-handoff/hints.ts';
import type { Keyspace } from './keyspace/keyspace.ts';
import type { ReplicationContext } from './keyspace/replication-context.ts';
import type { Receivers } from './message-router.ts';
import { CauseWaits } from './sessions/cause-waits.ts';
import { LeaderlessSession } from './sessions/leaderless-session.ts';
import type { VectorQueries } from './sessions/vector-queries.ts';
import { keepLiveKeys } from './whole-keyspace/live-keys.ts';
import { encodeSlotCauses, TokenPart, type VectorOfSlot } from './wire/session-messages.ts';

interface EngineParts
  extends Pick<
    Receivers,
    'coordinator' | 'forwarder' | 'firstOwners' | 'antiEntropy' | 'convergence' | 'lister' | 'keyCounter' | 'flushes'
  > {
  readonly context: ReplicationContext;
  readonly hints: Hints;
  readonly vectorQueries: VectorQueries;
}

/** An `eventual` or `quorum` keyspace as clients see it. */
export class LeaderlessDatabase extends RecordDatabase<Keyspace> implements KeyedDatabase, RunForwarder {
  readonly #engine: EngineParts;
  readonly #clock: Clock;
  readonly #causeWaits: CauseWaits;
  readonly #found = new StoredValue();

  constructor(keyspace: Keyspace, engine: EngineParts) {
    super(keyspace);
    this.#engine = engine;
    this.#clock = engine.context.clock;
    this.#causeWaits = new CauseWaits(engine.context, keyspace, engine.vectorQueries);
  }

  get replicaCount(): number {
    return this.keyspace.placement.replicaCount;
  }

  get localReplicaCount(): number {
    return this.keyspace.placement.ownerCounts.local;
  }

  replicasOf(slot: number): readonly Peer[] {
    return this.keyspace.placement.replicasOf(slot);
  }

  fallbacksOf(slot: number): readonly Peer[] {
    return this.policy.sloppy ? this.keyspace.placement.fallbacksOf(slot) : [];
  }

  newSessionState(): LeaderlessSession | undefined {
    const { context, vectorQueries } = this.#engine;
    return this.keyspace.hasSessions ? new LeaderlessSession(context, this.keyspace, vectorQueries) : undefined;
  }

  /** The keys of writes that go to another node are prefetched when their records come back. */
  override prefetch(keys: readonly (Buffer | undefined)[], areWritten = false): void {
    const mayForward = areWritten && this.policy.coordinator === 'first' && !this.keyspace.isSoleReplica;
    super.prefetch(keys, areWritten, mayForward ? this.#isDecidedHere : undefined);
  }

  readonly #isDecidedHere = (slot: number): boolean =>
    this.#engine.firstOwners.firstOwnerOf(this.keyspace, slot) === this.#engine.context.here;

  originOf(slots: readonly number[], seen = NO_ENTRIES): Origin | undefined {
    const { vectors, db, hasSessions } = this.keyspace;
    if (!hasSessions) return undefined;
    const causeOf = (slot: number): VectorOfSlot => ({ slot, vector: joinSlotVectors(vectors.of(slot), seen) });
    return originOnNode(() => encodeSlotCauses(this.#engine.context.codec, db, slots.map(causeOf)));
  }

  catchUpWith(part: Buffer): CatchingUp {
    return this.#causeWaits.begin(this.#engine.context.codec.decode(TokenPart, readerOf(part, 1)));
  }

  findHere(
    slot: number,
    key: Buffer,
    need: number,
    state?: LeaderlessSession,
  ): LiveValue | undefined | typeof NEEDS_PEERS {
    const { keyspace } = this;
    if (need !== 1 || !keyspace.canReadLocally(slot) || keyspace.defersToPeers) return NEEDS_PEERS;
    const { store } = keyspace;
    const ref = store.find(slot, store.hashOf(key), key);
    // The time matters only to a record that expires.
    const wallMs = ref !== 0 && store.records.expiryAtMs(ref) !== NEVER ? this.#clock.wallMs() : 0;
    const isLive = ref !== 0 && store.records.isLive(ref, wallMs);
    if (!isLive && keyspace.collections.has(slot, key)) return NEEDS_PEERS;
    if (state?.mayRead(slot) === false) return NEEDS_PEERS;
    if (isLive) return this.#found.at(store, ref);
    // A miss must query the other replicas, unless there is a tombstone or no other replica.
    const isKnown = ref !== 0 && !store.records.isPrematurelyExpired(ref, wallMs);
    return isKnown || keyspace.isSoleReplica ? undefined : NEEDS_PEERS;
  }

  executeHere(transaction: SlotTransaction, need: number, state?: LeaderlessSession): Outcome | undefined {
    const { keyspace } = this;
    const { slot, key } = transaction;
    if (need !== 1 || !keyspace.canReadLocally(slot) || keyspace.defersToPeers) return undefined;
    const { ref } = keyspace.store.seek(key);
    if (ref !== 0 || !keyspace.collections.has(slot, key)) return undefined;
    if (state?.mayRead(slot) === false) return undefined;
    return keyspace.transactions.read(transaction);
  }

  tryReadTentatively(slot: number, key: Buffer, need: ReplicaCount, reader: TentativeReader): boolean {
    const { keyspace } = this;
    return (
      !keyspace.defersToPeers && this.#engine.coordinator.reads.batched.addTentative(keyspace, slot, key, need, reader)
    );
  }

  trySetLocally(slot: number, key: Buffer, value: Buffer, need: number, state?: LeaderlessSession): boolean {
    const { coordinator } = this.#engine;
    if (need !== 1 || !coordinator.maySetAtOnce(this.keyspace, slot, key, value)) return false;
    const hash = this.keyspace.store.hashOf(key);
    coordinator.replicator.setLocally(this.keyspace, slot, hash, key, value);
    state?.servedHere(slot);
    return true;
  }

  checkMemory(slots: Uint16Array, mutationOf: (index: number) => Mutation, reservedBytes: number): string | undefined {
    const { keyspace } = this;
    const { db, maxMemoryBytes } = this.policy;
    const hasDiskLimit = keyspace.leastDiskRoomBytes < Number.POSITIVE_INFINITY;
    if (maxMemoryBytes === 0 && keyspace.peersHaveMemoryFor(Number.MAX_VALUE) && !hasDiskLimit) return undefined;
    const bytes = this.#bytesByMember(slots, mutationOf);
    if ([...bytes].some(([peer, sum]) => peer.isSelf && !keyspace.hasMemoryFor(reservedBytes + sum)))
      return OUT_OF_MEMORY.error;
    const full = [...bytes]
      .filter(([peer, sum]) => peer.lacksMemoryFor(db, reservedBytes + sum))
      .map(([{ name }]) => name);
    return full.length === 0 ? this.#checkDisks(slots, bytes) : outOfMemoryOn(full).error;
  }

  #checkDisks(slots: Uint16Array, bytes: ReadonlyMap<Peer, number>): string | undefined {
    const { keyspace } = this;
    if ([...bytes.values()].every(sum => sum < keyspace.leastDiskRoomBytes)) return undefined;
    // The connection's W may be lower than the policy's.
    for (const slot of new Set(slots)) {
      const refusal = keyspace.diskRefusal(slot, 1, writer => (bytes.get(writer) ?? 0) >= writer.diskRoomBytes);
      if (refusal !== undefined) return refusal.error;
    }
    return undefined;
  }

  /** The bytes of values that each member will hold. */
  #bytesByMember(slots: Uint16Array, mutationOf: (index: number) => Mutation): ReadonlyMap<Peer, number> {
    // Slots with the same writers share the array.
    const byWriters = new Map<readonly Peer[], number>();
    for (let i = 0; i < slots.length; i++) {
      const mutation = mutationOf(i);
      if (mutation.kind !== 'set') continue;
      const writers = this.keyspace.placement.writersOf(slots[i]!);
      byWriters.set(writers, (byWriters.get(writers) ?? 0) + mutation.value.length);
    }
    const byMember = new Map<Peer, number>();
    for (const [writers, sum] of byWriters)
      for (const peer of writers) byMember.set(peer, (byMember.get(peer) ?? 0) + sum);
    return byMember;
  }

  run(operation: KeyOperation, sink: OutcomeSink, state?: LeaderlessSession, runs?: Runs): void {
    const { keyspace } = this;
    const { forwarder, firstOwners } = this.#engine;
    const route = firstOwners.routeOf(keyspace, operation);
    const run = runs && (runs.runOf(this, operation.slot) ?? this.#runTo(route, operation, runs));
    const isLocal = run === undefined && forwarder.shouldCoordinate(keyspace, operation, route);
    const required = state?.require(operation) ?? operation;
    const recording = state?.recording(operation, sink) ?? sink;
    if (run === undefined) forwarder.run(keyspace, required, recording, isLocal);
    else runs!.add(run, required, recording);
  }

  #runTo(route: Route, operation: KeyOperation, runs: Runs): Run | undefined {
    const { context } = this.#engine;
    if (route === undefined || route === 'wait' || route.isSelf || this.durability.refusal !== undefined)
      return undefined;
    return isWrite(operation) && context.clusterVersion() >= SINCE.forwardedRuns ? runs.runTo(this, route) : undefined;
  }

  forwardRun(run: Run): void {
    this.#engine.forwarder.forwardRun(this.keyspace, run);
  }

  override describe(): ServerKeyspace {
    const { placement, readNeed, writeNeed, rebuild } = this.keyspace;
    const mayHaveOldDefault =
      this.policy.policy === 'eventual' && this.#engine.context.clusterVersion() < SINCE.firstOwnerByDefault;
    return {
      ...super.describe(),
      ...(mayHaveOldDefault && { coordinator: 'any' }),
      ...(placement.hasRegions && { read: String(this.policy.read), write: String(this.policy.write) }),
      replicas: placement.replicaCount,
      readNeed,
      writeNeed,
      rebuildingSlots: rebuild.slotsLeft,
    };
  }

  listKeys(from: ScanPosition, limit: number, done: (page: KeyPage | Unavailable) => void, type?: string): void {
    const engine = this.#engine;
    engine.lister.list(this.keyspace, from, limit, page => {
      if (type === undefined || 'unavailable' in page) return done(page);
      const conclude = (kept: Pick<KeyPage, 'keys'> | Unavailable): void =>
        done('unavailable' in kept ? kept : { ...page, ...kept });
      keepLiveKeys(this.keyspace, page.keys, engine.forwarder.run.bind(engine.forwarder), conclude, type);
    });
  }

  countKeys(done: (result: { readonly count: number } | Unavailable) => void): void {
    this.#engine.keyCounter.count(this.keyspace, done);
  }

  flush(sink: OutcomeSink): void {
    this.#engine.flushes.flush(this.keyspace, sink);
  }

  versionHere(key: Uint8Array, what: ExplainSubject): ReplicaVersion {
    const { collections, conflicts, rebuild } = this.keyspace;
    const { context, hints } = this.#engine;
    const slot = slotOf(key);
    const store = hints.holdsFallbackRecords ? this.keyspace.storeOf(slot) : this.keyspace.store;
    const owed = hints.peersOwed(this.keyspace, slot, store.hashOf(key));
    return {
      ...describeVersion({ store, collections, conflicts }, key, what, { ...context, self: context.here }),
      refilling: rebuild.isPending(slot),
      ...(owed.length > 0 && { hintsFor: owed }),
    };
  }

  converged(done: (result: ConvergenceResult) => void): void {
    this.#engine.convergence.run(this.keyspace, done);
  }

  sync(done: (unavailable?: string) => void): void {
    this.#engine.antiEntropy.sync(this.keyspace, done);
  }
}
