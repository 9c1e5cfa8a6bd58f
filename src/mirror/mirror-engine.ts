import type { Peer } from '../cluster/peers/peer.ts';
import { isOwner, type Topology, targetOf } from '../cluster/topology/topology.ts';
import type { Engine, EngineMembership, NextEpoch, ReplicaRepair, TransferProgress } from '../engine/engine.ts';
import type { EngineHost, TransactionHost } from '../engine-host/engine-host.ts';
import type { EngineGauges, ReplicationLag } from '../engine-host/engine-stats.ts';
import type { EngineStorage, StoragePorts } from '../engine-host/engine-storage.ts';
import type { KeyspacePolicy } from '../engine-host/policy.ts';
import { MessageType } from '../engine-host/wire/message-type.ts';
import { RecordCodec } from '../engine-host/wire/record-codec.ts';
import type { NodeName } from '../lib/ports/outbox.ts';
import { sum } from '../lib/sum.ts';
import { SLOT_COUNT } from '../protocol/redis/slots.ts';
import type { VoterCandidate } from '../raft/host/voters.ts';
import { gaugesOf } from '../records/record-replica.ts';
import { declinedPull, MirrorMessages } from './messages.ts';
import { MirrorDatabase, type MirrorOptions } from './mirror-database.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import { MirrorStorage } from './mirror-storage.ts';

/** The engine of `mirror` keyspaces. They are not partitioned by the ring: every member stores every key. */
export class MirrorEngine implements Engine, EngineMembership, ReplicaRepair {
  readonly membership = this;
  readonly repair = this;
  readonly messageTypes = [MessageType.mirror];
  readonly databases: ReadonlyMap<number, MirrorDatabase>;
  readonly #keyspaces: readonly MirrorKeyspace[];
  readonly #host: EngineHost;
  readonly #messages: MirrorMessages;
  #topology: Topology;

  constructor(policies: readonly KeyspacePolicy[], host: TransactionHost, options: MirrorOptions) {
    this.#host = host;
    this.#topology = host.topology;
    this.#messages = new MirrorMessages(new RecordCodec(host.actors));
    const make = (policy: KeyspacePolicy) => new MirrorDatabase(policy, host, this.#messages, options);
    this.databases = new Map(policies.map(policy => [policy.db, make(policy)]));
    this.#keyspaces = [...this.databases.values()].map(({ keyspace }) => keyspace);
  }

  /** A bootstrap member starts complete, with no keys. A node that joins later first catches up. */
  bootstrapped(bootstrapMembers: readonly VoterCandidate[]): void {
    if (!bootstrapMembers.some(({ id }) => id === this.#host.actor)) return;
    for (const keyspace of this.#keyspaces) {
      keyspace.declareComplete();
      keyspace.freshness.bootstrapped();
    }
  }

  receive(from: Peer, bytes: Buffer): void {
    const { db, message } = this.#messages.decode(bytes);
    const database = this.databases.get(db);
    if (database !== undefined) return database.receive(from, message, bytes.length);
    // A rolling restart is adding the keyspace, and the peer waits for an answer from every member.
    if (message.kind === 'pull' || message.kind === 'pullRanges')
      this.#host.send(from, this.#messages.encode(db, { kind: 'delta', ...declinedPull(message.id) }));
  }

  linkDown(peer: Peer): void {
    for (const database of this.databases.values()) database.linkDown(peer);
  }

  tick(): void {
    for (const database of this.databases.values()) database.tick();
  }

  adopt(next: NextEpoch): void {
    this.#topology = next.topology;
    for (const database of this.databases.values()) database.adopt(next);
  }

  /**
   * The cutover waits until a new member has copied the keys, since their only source may be dropped afterwards. A leaving
   * member stays until a member that stays has its writes.
   */
  progress(isLeaving: boolean): Partial<TransferProgress> {
    const databases = [...this.databases.values()];
    if (isLeaving) return { leftovers: databases.every(({ departure }) => departure.isHandedOff) ? 0 : 1 };
    if (this.#topology.change?.phase !== 'merge') return {};
    const copying = this.#keyspaces.filter(({ state }) => state.coverage === 'partial');
    return { left: sum(copying.map(({ slotsLeft }) => slotsLeft)), all: copying.length * SLOT_COUNT };
  }

  receivers(): ReadonlySet<NodeName> {
    const names = this.databases.size === 0 ? [] : targetOf(this.#topology).map(({ name }) => name);
    return new Set(names.filter(name => !isOwner(this.#topology, name)));
  }

  beginShutdown(): void {
    for (const database of this.databases.values()) database.beginShutdown();
  }

  handOffWrites(): boolean {
    return [...this.databases.values()].map(({ departure }) => departure.handOff()).includes(true);
  }

  /** A replica without data is catching up already. */
  beginRebuild(): void {}

  get rebuildingSlots(): number {
    return sum(this.#keyspaces.map(({ slotsLeft }) => slotsLeft));
  }

  /** A write is acknowledged by one node, so no member is required to have the lost node's writes. */
  isHeldWithout(): boolean {
    return this.#keyspaces.every(({ isComplete }) => isComplete);
  }

  get hasTooManyTombstones(): boolean {
    return this.#keyspaces.some(({ hasTooManyTombstones }) => hasTooManyTombstones);
  }

  openStorage(ports: StoragePorts): EngineStorage {
    return new MirrorStorage([...this.databases.values()], ports, this.#host);
  }

  gauges(): Partial<EngineGauges> {
    return gaugesOf(this.#keyspaces);
  }

  lag(): ReplicationLag {
    const lagOf = ({ policy, keyspace, gossip, digestCheck }: MirrorDatabase) => ({
      db: policy.db,
      delays: keyspace.delays,
      ageMs: gossip.sinceCaughtUpMs,
      mismatches: digestCheck.mismatches,
    });
    return { mirrors: [...this.databases.values()].map(lagOf) };
  }
}
