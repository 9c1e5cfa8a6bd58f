import type { Peer } from '../../../cluster/peers/peer.ts';
import { allMembers } from '../../../cluster/topology/topology.ts';
import type { EngineHost } from '../../../engine-host/engine-host.ts';
import { randomElement } from '../../../lib/random.ts';
import {
  areOfOneGeneration,
  FIRST_MAP,
  ownerOf,
  predates,
  ROOT_SHARD,
  type ShardId,
  type ShardMap,
} from '../../machine/shards/shard-map.ts';
import { encodeStrong, type MapMessage } from '../../member/messages.ts';
import type { Shard } from '../../shard/shard.ts';

/** Each node sends the version of its map to a random member this often, in case either has missed an announcement. */
const GOSSIP_INTERVAL_MS = 250;

export interface ShardSetPorts {
  makeShard(id: ShardId): Shard;
  mapChanged(): void;
}

/** Persists the map, and gives each shard its part of the disk. */
export interface ShardJournal {
  mapChanged(map: ShardMap): void;
  added(shard: Shard): void;
}

/**
 * The latest committed map that this node has heard of, and its `Shard` for each shard of that. Maps spread by gossip
 * and are stored on every node, so requests find their shards while the root shard is down.
 */
export class ShardSet {
  readonly root: Shard;
  /** While the keyspace has one shard: the commands of this node's clients that several would have refused. */
  readonly refusals = new Map<string, number>();
  /** Whether they have sent an `MSET` that several shards would not have run atomically. */
  hasSplitMset = false;
  journal: ShardJournal | undefined;
  /** When a transfer was last known to advance, on the monotonic clock. */
  progressMs = Number.NEGATIVE_INFINITY;
  /** What keeps the resharding from advancing. */
  problem: string | undefined;
  /** Whether a member has sent a map of an earlier generation of the root shard. */
  hasSeenObsoleteMap = false;
  readonly #db: number;
  readonly #host: EngineHost;
  readonly #ports: ShardSetPorts;
  #byId: ReadonlyMap<ShardId, Shard>;
  #all: readonly Shard[];
  #map = FIRST_MAP;
  #gossipMs = 0;

  constructor(db: number, host: EngineHost, ports: ShardSetPorts) {
    this.#db = db;
    this.#host = host;
    this.#ports = ports;
    this.root = ports.makeShard(ROOT_SHARD);
    this.#byId = new Map([[ROOT_SHARD, this.root]]);
    this.#all = [this.root];
  }

  get map(): ShardMap {
    return this.#map;
  }

  /** In the order of the map. */
  get all(): readonly Shard[] {
    return this.#all;
  }

  get(id: ShardId): Shard | undefined {
    return this.#byId.get(id);
  }

  ownerOf(slot: number): Shard {
    return this.#byId.get(ownerOf(this.#map, slot))!;
  }

  countRefusal(command: string): void {
    this.refusals.set(command, (this.refusals.get(command) ?? 0) + 1);
  }

  /** @param map must be committed. */
  learn(map: ShardMap): void {
    if (map.version <= this.#map.version) return;
    const before = this.#all;
    const isSuccessor = areOfOneGeneration(this.#map, map);
    this.journal?.mapChanged(map);
    this.#all = map.shards.map(({ id }) => this.get(id) ?? this.#add(id));
    this.#byId = new Map(this.#all.map(shard => [shard.id, shard]));
    this.#map = map;
    for (const shard of before) if (!this.#byId.has(shard.id)) shard.retire(isSuccessor);
    this.#ports.mapChanged();
  }

  #add(id: ShardId): Shard {
    const shard = this.#ports.makeShard(id);
    shard.adopt(this.root.view.topology);
    this.journal?.added(shard);
    return shard;
  }

  /** Tells all members of the map, and how the resharding is doing. */
  announce(status: NonNullable<MapMessage['status']>): void {
    this.#noteStatus(status);
    for (const peer of this.peers()) this.#send(peer, status);
  }

  receive(from: Peer, { map, status }: MapMessage): void {
    if (map.version < this.#map.version) return this.#send(from);
    if (predates(map, this.root.group.lifeCycle.generation)) {
      this.hasSeenObsoleteMap = true;
      return;
    }
    if (status !== undefined) this.#noteStatus(status);
    this.learn(map);
  }

  #noteStatus({ isAdvancing, problem }: NonNullable<MapMessage['status']>): void {
    if (isAdvancing) this.progressMs = this.#host.clock.monotonicMs();
    this.problem = problem;
  }

  tick(): void {
    if (this.#map === FIRST_MAP || this.#host.clock.monotonicMs() < this.#gossipMs) return;
    this.#gossipMs = this.#host.clock.monotonicMs() + GOSSIP_INTERVAL_MS;
    const peer = randomElement(this.#host.random, this.peers());
    if (peer !== undefined) this.#sendVersion(peer);
  }

  receiveVersion(from: Peer, version: number): void {
    if (version < this.#map.version) this.#send(from);
    else if (version > this.#map.version) this.#sendVersion(from);
  }

  #sendVersion(to: Peer): void {
    this.#host.send(to, encodeStrong(this.#db, { type: 'map-version', version: this.#map.version }));
  }

  /** The connected members that know of shards. */
  peers(): readonly Peer[] {
    return allMembers(this.root.view.topology)
      .flatMap(({ name }) => this.#host.peerOf(name) ?? [])
      .filter(peer => !peer.isSelf && peer.linked);
  }

  #send(to: Peer, status?: MapMessage['status']): void {
    this.#host.send(to, encodeStrong(this.#db, { type: 'map', map: this.#map, status }));
  }
}
