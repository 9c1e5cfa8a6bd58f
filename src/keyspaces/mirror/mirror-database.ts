import type { ExplainWhat, ReplicaVersion, ServerKeyspace } from '../../commands/server.ts';
import { SLOT_COUNT } from '../../lib/slots.ts';
import { targetOf } from '../../membership/topology.ts';
import type { Peer } from '../../placement/peer.ts';
import { type KeyPage, type KeyPlace, pageOf } from '../../store/key-page.ts';
import type { KeyWatcher } from '../../store/key-watcher.ts';
import type { Mutation } from '../../store/mutation.ts';
import type { KeyOperation } from '../../store/operation.ts';
import {
  type Found,
  OUT_OF_MEMORY,
  type Outcome,
  type OutcomeSink,
  outOfMemoryOn,
  WRITTEN,
} from '../../store/outcome.ts';
import type { Durability } from '../durability.ts';
import {
  ASK_OTHERS,
  type ConvergenceResult,
  describeEmpty,
  type EngineHost,
  type KeyedDatabase,
  type NextEpoch,
  refusalOfCounters,
  type Unavailable,
} from '../engine.ts';
import { Housekeeper } from '../leaderless/keyspace/housekeeper.ts';
import type { KeyspacePolicy } from '../policy.ts';
import { describeVersion } from '../stored-version.ts';
import { Comparison } from './comparison.ts';
import { Gossip } from './gossip.ts';
import { LeavingWrites } from './leaving-writes.ts';
import type { MirrorMessage, MirrorMessages } from './messages.ts';
import { MirrorKeyspace } from './mirror-keyspace.ts';
import { MirrorMemory } from './mirror-memory.ts';
import { Stability } from './stability.ts';
import { StableTombstones } from './stable-tombstones.ts';
import { WaitingOperations } from './waiting-operations.ts';
import { WaitingTokens } from './waiting-tokens.ts';

/** How many nodes `CLUSTER SLOTS` lists for each slot, although all have it. */
const LISTED_REPLICAS = 3;

const INCOMPLETE: Unavailable = { unavailable: 'this node is still getting the keys from another one' };

export interface MirrorOptions {
  readonly requestTimeoutMs: number;
  /** How long an operation waits for what this node lacks. */
  readonly sessionTimeoutMs: number;
  readonly conflictJournalBytes: number;
}

/**
 * A `mirror` keyspace: every node has every key. It answers from its own copy, and gossip brings the writes to the
 * others.
 */
export class MirrorDatabase implements KeyedDatabase {
  readonly policy: KeyspacePolicy;
  readonly durability: Durability;
  readonly keyspace: MirrorKeyspace;
  readonly gossip: Gossip;
  readonly #host: EngineHost;
  readonly #messages: MirrorMessages;
  readonly #stability: Stability;
  readonly #comparison: Comparison;
  readonly #tombstones: StableTombstones;
  readonly #housekeeper: Housekeeper;
  readonly #waiting: WaitingOperations;
  readonly #leavingWrites: LeavingWrites;
  readonly #tokens: WaitingTokens;
  #members: NextEpoch['members'];
  #isLeaving = false;
  /** The least room that any other member has reported. */
  #leastRoomElsewhere = Number.POSITIVE_INFINITY;

  constructor(policy: KeyspacePolicy, host: EngineHost, messages: MirrorMessages, options: MirrorOptions) {
    this.policy = policy;
    this.#host = host;
    this.#messages = messages;
    this.#members = host.members;
    this.keyspace = new MirrorKeyspace(policy, host, options.conflictJournalBytes);
    this.durability = this.keyspace.durability;
    this.gossip = new Gossip(this.keyspace, host, messages);
    this.#stability = new Stability(this.keyspace, host, messages);
    this.#comparison = new Comparison(this.keyspace, host, messages, this.gossip);
    this.#tombstones = new StableTombstones(this.keyspace, host.clock);
    const { store, durability } = this.keyspace;
    const isAlone = (): boolean => this.#peers.length === 1;
    const placement = {
      get isAlone(): boolean {
        return isAlone();
      },
    };
    this.#housekeeper = new Housekeeper({ store, durability, placement }, host.clock, () =>
      host.keyspaceEvents.publisherOfExpired(policy.db, () => this.#peers),
    );
    this.#leavingWrites = new LeavingWrites(this.keyspace, this.gossip, options.requestTimeoutMs);
    this.#tokens = new WaitingTokens(this.gossip, host.clock, options.sessionTimeoutMs);
    this.#waiting = new WaitingOperations(this.keyspace, options.sessionTimeoutMs);
  }

  adopt({ topology, members }: NextEpoch): void {
    this.#members = members;
    this.#isLeaving = !targetOf(topology).some(({ name }) => name === this.#host.self.name);
    this.gossip.setPeers(members.peers);
    this.#stability.setPeers(members.peers);
  }

  receive(from: Peer, message: MirrorMessage, bytes: number): void {
    switch (message.kind) {
      case 'survey':
        return this.#stability.onSurvey(from, message.id);
      case 'surveyed':
        return this.#stability.onSurveyed(from, message);
      case 'compare':
        return this.#comparison.onCompare(from, message.id);
      case 'compared':
        return this.#comparison.onCompared(from, message.id, message.words);
      default:
        this.gossip.receive(from, message, bytes);
        if (message.kind === 'delta') this.#advanceWaiting();
    }
  }

  tick(): void {
    this.#leastRoomElsewhere = Math.min(
      ...this.#peers.map(({ room }) => room.get(this.policy.db) ?? Number.POSITIVE_INFINITY),
    );
    this.gossip.tick();
    this.#stability.tick();
    this.#comparison.tick(this.#peers);
    this.#tombstones.tick();
    this.#housekeeper.tick();
    this.#advanceWaiting();
    this.#tokens.tick();
    this.#leavingWrites.tick(this.#host.clock.monotonicMs());
  }

  get #peers(): readonly Peer[] {
    return this.#members.peers;
  }

  get replicaCount(): number {
    return Math.min(this.#members.rings.owners.peers.length, LISTED_REPLICAS);
  }

  /** Any node would do. */
  replicasOf(slot: number): readonly Peer[] {
    const { peers } = this.#members.rings.owners;
    return Array.from({ length: this.replicaCount }, (_, rank) => peers[(slot + rank) % peers.length]!);
  }

  newMemory(): MirrorMemory | undefined {
    return this.policy.session ? new MirrorMemory(this.keyspace, this.#host, this.#messages, this.#tokens) : undefined;
  }

  lookAhead(keys: readonly (Buffer | undefined)[]): void {
    this.keyspace.store.lookAhead(keys);
  }

  findHere(slot: number, key: Buffer, _need: number, memory?: MirrorMemory): Found | undefined | typeof ASK_OTHERS {
    return this.#mustWait(memory) ? ASK_OTHERS : this.keyspace.find(slot, key);
  }

  setHere(slot: number, key: Buffer, value: Buffer, _need: number, memory?: MirrorMemory): boolean {
    if (
      this.#isLeaving ||
      this.gossip.lacksTooMuch ||
      this.#mustWait(memory) ||
      this.#declineReason() !== undefined ||
      this.#lackOfRoomFor(value.length)
    )
      return false;
    this.keyspace.set(slot, key, value);
    return true;
  }

  lackOfRoom(slots: Uint16Array, mutationOf: (index: number) => Mutation): string | undefined {
    let bytes = 0;
    for (let i = 0; i < slots.length; i++) {
      const mutation = mutationOf(i);
      if (mutation.kind === 'set') bytes += mutation.value.length;
    }
    return this.#lackOfRoomFor(bytes)?.error;
  }

  run(operation: KeyOperation, sink: OutcomeSink, memory?: MirrorMemory): void {
    if (this.#mustWait(memory) || (operation.kind !== 'read' && this.gossip.lacksTooMuch))
      return this.#waiting.add(operation, sink, memory, this.#host.clock.monotonicMs());
    const { slot, key } = operation;
    if (operation.kind === 'read') return sink.complete({ status: 'read', found: this.keyspace.find(slot, key) });
    const { mutation } = operation;
    const refusal = this.#refusalOf(mutation);
    if (refusal !== undefined) return sink.complete(refusal);
    const outcome = this.keyspace.change(slot, key, mutation);
    if (this.#isLeaving) this.#leavingWrites.add(outcome, sink, this.#host.clock.monotonicMs());
    else this.durability.conclude(outcome, sink);
  }

  describe(): ServerKeyspace {
    const { store, isComplete } = this.keyspace;
    return {
      ...describeEmpty(this.policy),
      replicas: this.#peers.length,
      readNeed: 1,
      writeNeed: 1,
      durability: this.durability.mode,
      keys: store.keyCount,
      tombstones: store.tombstoneCount,
      expiring: store.expiringCount,
      usedBytes: store.usedBytes,
      reservedBytes: store.reservedBytes,
      rebuildingSlots: isComplete ? 0 : SLOT_COUNT,
    };
  }

  watch(watcher: KeyWatcher | undefined): void {
    this.keyspace.store.watcher = watcher;
  }

  keysInSlot(slot: number): number {
    return this.keyspace.store.slotCount(slot);
  }

  listKeys(from: KeyPlace, limit: number, done: (page: KeyPage | Unavailable) => void): void {
    const { store, isComplete } = this.keyspace;
    const wallMs = this.#host.clock.wallMs();
    done(isComplete ? pageOf(store, from, limit, ref => store.isLive(ref, wallMs)) : INCOMPLETE);
  }

  countKeys(done: (result: { readonly count: number } | Unavailable) => void): void {
    done(this.keyspace.isComplete ? { count: this.keyspace.store.keyCount } : INCOMPLETE);
  }

  /** All members that can be reached know the flush before the client does, so that a write on any of them is later. */
  flush(sink: OutcomeSink): void {
    const declined = this.keyspace.isComplete
      ? this.#declineReason()
      : ({ status: 'unavailable', reason: INCOMPLETE.unavailable } as const);
    if (declined !== undefined) return sink.complete(declined);
    this.keyspace.flush();
    this.#comparison.sync(() => this.durability.conclude(WRITTEN, sink), true);
  }

  versionHere(key: Uint8Array, what: ExplainWhat): ReplicaVersion {
    const { store, conflicts, isComplete } = this.keyspace;
    return { ...describeVersion(store, conflicts, key, what, this.#host), refilling: !isComplete };
  }

  converged(done: (result: ConvergenceResult) => void): void {
    if (this.keyspace.isComplete) this.#comparison.converged(this.#peers, done);
    else done(INCOMPLETE);
  }

  sync(done: (unavailable?: string) => void): void {
    this.#comparison.sync(done);
  }

  #refusalOf(mutation: Mutation): Outcome | undefined {
    const isAddition = mutation.kind === 'add';
    const declined =
      this.#declineReason() ?? (isAddition ? refusalOfCounters(this.#peers, this.#host.supports) : undefined);
    if (declined !== undefined || mutation.kind === 'delete') return declined;
    if (mutation.kind === 'set' && mutation.isAdmitted !== true) return this.#lackOfRoomFor(mutation.value.length);
    return this.keyspace.store.hasRoom ? undefined : OUT_OF_MEMORY;
  }

  /** Whether this node lacks keys, or writes that the session has seen. */
  #mustWait(memory: MirrorMemory | undefined): boolean {
    return !this.keyspace.isComplete || memory?.isMet === false;
  }

  /** Why this node takes no writes now. */
  #declineReason(): Outcome | undefined {
    const { cannotTimestampReason } = this.#host.clock;
    if (this.durability.refusal !== undefined || cannotTimestampReason === undefined) return this.durability.refused;
    return { status: 'unavailable', reason: `the clock of ${this.#host.self.name} ${cannotTimestampReason}` };
  }

  /** Every member has to store the value. */
  #lackOfRoomFor(valueBytes: number): Extract<Outcome, { status: 'refused' }> | undefined {
    const { store } = this.keyspace;
    const { maxMemoryBytes } = this.policy;
    if (!store.hasRoom || (maxMemoryBytes > 0 && store.usedBytes + valueBytes >= maxMemoryBytes)) return OUT_OF_MEMORY;
    if (valueBytes < this.#leastRoomElsewhere) return undefined;
    const full = this.#peers.filter(peer => !peer.isSelf && peer.lacksRoomFor(this.policy.db, valueBytes));
    return full.length === 0 ? undefined : outOfMemoryOn(full.map(({ name }) => name));
  }

  #advanceWaiting(): void {
    if (this.#waiting.isEmpty) return;
    this.#waiting.advance(this.#host.clock.monotonicMs(), (operation, sink) => this.run(operation, sink));
    if (!this.#waiting.isEmpty) this.gossip.pullFromAny();
  }
}
