import type { HybridClock } from '../../cluster/clocks/hybrid-clock.ts';
import { Peer } from '../../cluster/peers/peer.ts';
import { Members } from '../../cluster/replica-placement/members.ts';
import type { Ring } from '../../cluster/ring/ring.ts';
import type { RingCache } from '../../cluster/ring/ring-cache.ts';
import {
  type ClusterIdentity,
  clusterVersionOf,
  isSameRing,
  type Topology,
  targetOf,
} from '../../cluster/topology/topology.ts';
import type { Database } from '../../engine/database.ts';
import type { Engine, NextEpoch, TransferProgress } from '../../engine/engine.ts';
import type { ClusterHost } from '../../engine-host/engine-host.ts';
import { type EngineGauges, NO_GAUGES } from '../../engine-host/engine-stats.ts';
import { MessageType } from '../../engine-host/wire/message-type.ts';
import { assert } from '../../lib/assert.ts';
import { MalformedMessageError } from '../../lib/byte-reader.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { NodeName, Outbox } from '../../lib/ports/outbox.ts';
import { runAllSteps, type Steps } from '../../lib/steps.ts';
import { databasesIn } from '../../protocol/redis/databases.ts';
import type { LogVersion } from '../../protocol/redis/log-version.ts';
import { SessionTokens } from './session-tokens.ts';

export interface ClusterPorts {
  readonly clock: Clock;
  readonly stamps: HybridClock;
  readonly outbox: Outbox;
  readonly rings: RingCache;
}

/**
 * A bootstrapped cluster as one member sees it: the members, and the keyspace engines. All engines advance to the next
 * ring epoch together.
 */
export class Cluster {
  /** 32 hexadecimal digits. */
  readonly id: string;
  readonly self: Peer;
  readonly engines: readonly Engine[];
  /** The keyspaces of all engines, by the number of their first database. */
  readonly databases: ReadonlyMap<number, Database>;
  /** The node's hybrid logical clock. */
  readonly stamps: HybridClock;
  /** Session tokens, which carry a client's session between nodes. */
  readonly tokens: SessionTokens;
  /** Indexed by the first byte of a data message. */
  readonly #engineOf: (Engine | undefined)[] = [];
  readonly #byDb: (Database | undefined)[] = [];
  readonly #members: Members;
  readonly #ports: ClusterPorts;
  /** How long a departed member still gets responses: until its operations time out. */
  readonly #requestTimeoutMs: number;
  #topology: Topology;
  /** Recently departed members, and the monotonic time until which they get responses. */
  #departed: readonly { readonly peer: Peer; readonly untilMs: number }[] = [];
  /** The result of `prepare`, and the epoch that it follows. */
  #prepared: { readonly next: NextEpoch; readonly follows: Topology } | undefined;

  constructor(
    identity: ClusterIdentity,
    { name, requestTimeoutMs }: { readonly name: NodeName; readonly requestTimeoutMs: number },
    ports: ClusterPorts,
    makeEngines: (host: ClusterHost) => readonly Engine[],
  ) {
    this.id = identity.id;
    this.#ports = ports;
    this.#requestTimeoutMs = requestTimeoutMs;
    this.self = new Peer(name, true);
    this.stamps = ports.stamps;
    this.#topology = identity.topology;
    this.tokens = new SessionTokens(identity.hashKey);
    this.#members = new Members(this.self, identity, ports.rings);
    this.engines = makeEngines(this.#host(identity));
    for (const engine of this.engines) for (const type of engine.messageTypes) this.#engineOf[type] = engine;
    this.databases = new Map(this.engines.flatMap(({ databases }) => [...databases]));
    for (const database of this.databases.values())
      for (const db of databasesIn(database.policy)) this.#byDb[db] = database;
  }

  /** The keyspace that has this database. */
  databaseOf(db: number): Database | undefined {
    return this.#byDb[db];
  }

  #host({ hashKey, topology }: ClusterIdentity): ClusterHost {
    const { outbox } = this.#ports;
    return {
      self: this.self,
      hashKey,
      topology,
      members: this.#members.current,
      peerOf: name => this.peerOf(name),
      clusterVersion: () => this.version,
      send: (to, { head, body }) => to.linked && !to.isSelf && outbox.send(to.name, head, body),
      respond: (to, { head, body }) =>
        (to.linked || this.#departed.some(({ peer }) => peer === to)) && outbox.send(to.name, head, body),
      sendOrdered: (to, { head, body }) => to.linked && !to.isSelf && outbox.sendOrdered(to.name, head, body),
      backlogBytes: to => outbox.backlogBytes?.(to.name) ?? 0,
    };
  }

  // Members

  /** The members of the current epoch, and the ring change in progress. */
  get topology(): Topology {
    return this.#topology;
  }

  /** As in `ClusterHost`. */
  get version(): LogVersion {
    return clusterVersionOf(this.#topology);
  }

  /** The ring that reads use. */
  get ring(): Ring {
    return this.#members.rings.owners.ring;
  }

  /** The members of `ring`, in ring order. */
  get owners(): readonly Peer[] {
    return this.#members.rings.owners.peers;
  }

  /** All members by name, including those that are joining or departing. */
  get peers(): readonly Peer[] {
    return this.#members.peers;
  }

  peerOf(name: NodeName): Peer | undefined {
    return this.#members.peerOf(name);
  }

  /**
   * The sender of a data message, or undefined if the message must be ignored.
   *
   * A member may have forwarded client operations before it learned that it had left, and those are still served. Its
   * other messages are ignored, because delivery barriers no longer cover it: its records may be older than a collected
   * tombstone.
   */
  senderOf(from: NodeName, message: Buffer): Peer | undefined {
    const peer = this.peerOf(from);
    const isForward = message[0] === MessageType.forward || message[0] === MessageType.sessionForward;
    if (peer !== undefined || !isForward) return peer;
    const nowMs = this.#ports.clock.monotonicMs();
    return this.#departed.find(({ peer: { name }, untilMs }) => name === from && untilMs > nowMs)?.peer;
  }

  /** Handles a data message. @throws MalformedMessageError if it cannot be decoded; the caller reports the sender. */
  receive(from: Peer, message: Buffer): void {
    const engine = this.#engineOf[message[0]!];
    if (engine === undefined)
      throw new MalformedMessageError(`Cannot read a message of type ${message[0]}: there is none`);
    engine.receive(from, message);
  }

  /** Whether both requests to the peer and its responses can be delivered. */
  isLinkedBothWays({ isSelf, linked, name }: Peer): boolean {
    return isSelf || (linked && this.#ports.outbox.hasLinkFrom(name));
  }

  linkUp(name: NodeName): void {
    const peer = this.peerOf(name);
    if (peer === undefined || peer.isSelf) return;
    peer.linked = true;
    this.peerReturned(peer);
  }

  linkDown(name: NodeName): void {
    const peer = this.peerOf(name);
    if (peer === undefined || peer.isSelf) return;
    peer.linked = false;
    for (const engine of this.engines) engine.membership.linkDown(peer);
  }

  peerReturned(peer: Peer): void {
    for (const engine of this.engines) engine.sharding?.peerReturned(peer);
  }

  // Ring changes

  *prepare(topology: Topology): Steps<void> {
    const next: NextEpoch = {
      topology,
      members: this.#members.next(topology),
      removed: this.#members.removedBy(topology),
      hasSameRing: topology.epoch === this.#topology.epoch + 1 && isSameRing(topology, this.#topology),
    };
    const follows = this.#topology;
    for (const engine of this.engines) yield* engine.sharding?.prepare(next) ?? [];
    this.#prepared = { next, follows };
  }

  /** Adopts a later epoch, preparing it first if necessary. */
  adopt(topology: Topology): void {
    assert(topology.epoch > this.#topology.epoch, `Cannot go from epoch ${this.#topology.epoch} to ${topology.epoch}`);
    const isPrepared = this.#prepared?.next.topology === topology && this.#prepared.follows === this.#topology;
    if (!isPrepared) runAllSteps(this.prepare(topology));
    const { next } = this.#prepared!;
    this.#prepared = undefined;
    this.#topology = topology;
    this.#recordDeparted(next.removed);
    this.#members.adopt(next.members);
    for (const peer of next.removed) peer.linked = false;
    for (const engine of this.engines) engine.membership.adopt(next);
  }

  #recordDeparted(gone: readonly Peer[]): void {
    const nowMs = this.#ports.clock.monotonicMs();
    const untilMs = nowMs + this.#requestTimeoutMs;
    const before = this.#departed.filter(departed => departed.untilMs > nowMs);
    this.#departed = [...before, ...gone.map(peer => ({ peer, untilMs }))];
  }

  /** This node's remaining share of the ring change, over all keyspaces. */
  progress(): TransferProgress {
    const isLeaving = !targetOf(this.#topology).some(({ name }) => name === this.self.name);
    const parts = this.engines.map(engine => engine.membership.progress(isLeaving));
    return sumOf({ left: 0, all: 0, leftovers: 0, bytes: 0 }, parts);
  }

  receivers(): ReadonlySet<NodeName> {
    return new Set(this.engines.flatMap(engine => [...(engine.membership.receivers?.() ?? [])]));
  }

  mayEnd(adopted: ReadonlySet<NodeName>): boolean {
    return this.engines.every(engine => engine.sharding?.mayEnd(adopted) ?? true);
  }

  // Rebuild

  /** Call after a restart without data. No slot counts towards R until it has been merged from other replicas. */
  beginRebuild(): void {
    for (const engine of this.engines) engine.repair?.beginRebuild();
  }

  /** Slots that this node still has to rebuild, over all keyspaces. */
  get rebuildingSlots(): number {
    return this.engines.reduce((sum, { repair }) => sum + (repair?.rebuildingSlots ?? 0), 0);
  }

  isHeldWithout(lost: Peer): boolean {
    return this.engines.every(engine => engine.membership.isHeldWithout(lost));
  }

  get hasTooManyTombstones(): boolean {
    return this.engines.some(({ repair }) => repair?.hasTooManyTombstones);
  }

  gauges(): EngineGauges {
    const parts = this.engines.map(engine => engine.gauges());
    return sumOf(NO_GAUGES, parts);
  }

  /** @param isSlowTick whether engines without keyspaces get it too. They have no client that waits for a timer. */
  tick(isSlowTick = true): void {
    for (const engine of this.engines) if (isSlowTick || engine.databases.size > 0) engine.tick();
  }
}

/** Sums the engines' statistics. A missing field counts as 0. */
function sumOf<T extends Record<keyof T, number>>(zero: T, parts: readonly Partial<T>[]): T {
  const sum: Record<keyof T, number> = { ...zero };
  for (const part of parts) for (const name in part) sum[name as keyof T] += part[name as keyof T] ?? 0;
  return sum as T;
}
