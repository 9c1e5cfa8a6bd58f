import type { Peer } from '../../cluster/peers/peer.ts';
import { ClockHand, type LapEnd, type VictimSource } from '../../engine-host/clock-hand.ts';
import type { NodeHost } from '../../engine-host/engine-host.ts';
import { type HitCounters, VICTIMS_PER_STEP } from '../../engine-host/eviction.ts';
import { evictionPolicyOf, type KeyspacePolicy } from '../../engine-host/policy.ts';
import type { StrongCommands } from '../../engine-host/strong-request.ts';
import { isVolatile } from '../../protocol/redis/eviction-policy.ts';
import { CHECKPOINT_KEY, isOfRestore, REDELIVERY_KEY } from '../../protocol/redis/key-limits.ts';
import type { Headroom } from '../../search/index/headroom.ts';
import type { RecordStore } from '../../storage/record-store.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { Databases } from '../../types/dataset/databases.ts';
import { type Dataset, KEY_BYTES } from '../../types/dataset/dataset.ts';
import { dueMsOf } from '../../types/dataset/deadline-times.ts';
import type { ChangeFeed } from '../machine/change-feeds/change-feed.ts';
import { EVICT, internalRequest } from '../machine/requests/internal-request.ts';
import { isSharded, type ShardId, serverOf } from '../machine/shards/shard-map.ts';
import type { Group } from '../member/group.ts';
import { StreamTrimmer } from './change-feeds/stream-trimmer.ts';
import { trimsInCache } from './change-feeds/stream-trims.ts';
import { KeyBudget } from './key-budget.ts';

/** Added to the size of the keys, so that the fixed cost of an index does not pass for the cost of its first keys. */
const DAMPING_SHARE = 1 / 64;

/** Eviction starts and stops at these shares of the limit. The gap lets one log entry serve many writes. */
export const START_SHARE = 63 / 64;
const STOP_SHARE = 31 / 32;

/** A follower evicts only after being over its limit for this long: the leader then has a higher limit, or none. */
export const FOLLOWER_DELAY_MS = 1_000;

/** Bounds the memory that counts beyond the keys' own size, because a snapshot in progress retains deleted pages. */
const MAX_OVERHEAD = 1.5;

/** While keys can be evicted, the batches in flight may exceed the limit by the limit itself, and at least by this. */
const MIN_OVERSHOOT_BYTES = 16 << 20;

/** Each node has one batch in flight, which a follower retransmits. */
const MAX_HELD = 1_000;

/** The memory of all shards of a keyspace on this node. */
export interface KeyspaceMemory {
  /** Whether any shard can. */
  readonly canEvict: boolean;
  /** Whether search indexes may continue to be built. */
  readonly hasRoomForIndexes: boolean;
  readonly headroom: Headroom;
  /** The size at which the shard would fill `maxmemory`; 0 if that is unlimited. */
  limitOf(id: ShardId): number;
  /** The size down to which the shard evicts, so that all together use this share of `maxmemory`. */
  levelOf(id: ShardId, share: number): number;
  /** What the shard's hand calls when it stops at the end of a lap; undefined if it need not stop. */
  lapEndOf(id: ShardId): LapEnd | undefined;
  /** The part of the shard's size that does not count, because another shard owns those keys. */
  transitBytesOf(id: ShardId): number;
}

/**
 * Eviction in a shard. The leader chooses the victims among all databases and proposes an entry that names
 * them, so all replicas have the same keys at each index.
 *
 * While eviction keeps pace, writes do not wait for that entry: the keyspace exceeds its limit by the batches in flight.
 * If a search finds too little to offset them, the leader holds further writes until later searches have made up for
 * it. Only when nothing is left to evict do they fail with `OOM`.
 */
export class Evictor implements HitCounters {
  readonly #group: Group;
  readonly #policy: KeyspacePolicy;
  readonly #host: NodeHost;
  readonly evictorsOf: () => readonly Peer[];
  readonly #memory: () => KeyspaceMemory;
  readonly #hand = new ClockHand();
  readonly #trimmer: StreamTrimmer;
  #isScheduled = false;
  #isInFlight = false;
  /** Since when the keyspace has needed eviction, on the monotonic clock. */
  #fullSinceMs: number | undefined;
  /** The size that the last step had to reach. Anything above it must be evicted before further writes. */
  #expectedBytes = Number.POSITIVE_INFINITY;
  /** Whether the last step found too little to offset the new writes. */
  #isBehind = false;
  /** Proposals that wait until eviction has caught up, oldest first. */
  readonly #held: (() => void)[] = [];

  constructor(
    group: Group,
    policy: KeyspacePolicy,
    host: NodeHost,
    evictors: () => readonly Peer[],
    memory: () => KeyspaceMemory,
  ) {
    this.#memory = memory;
    this.#group = group;
    this.#policy = policy;
    this.#host = host;
    this.evictorsOf = evictors;
    this.#trimmer = new StreamTrimmer(group, policy, host, () =>
      memory().canEvict ? undefined : memory().limitOf(group.machine.shard.id) - this.usedBytes(),
    );
  }

  get canEvict(): boolean {
    const policy = evictionPolicyOf(this.#policy);
    if (policy === 'noeviction') return false;
    return !isVolatile(policy) || this.#group.machine.databases.sum(({ store }) => store.accounts.expiringCount) > 0;
  }

  /** The memory limit for the leader's next entry. While keys can be evicted, it only rejects runaway commands. */
  get limitBytes(): number {
    const { maxMemoryBytes } = this.#policy;
    if (maxMemoryBytes === 0) return 0;
    const { databases, shard } = this.#group.machine;
    const limit = limitOfKeys(this.#memory().limitOf(shard.id), databases);
    const overshoot = Math.max(maxMemoryBytes, MIN_OVERSHOOT_BYTES);
    if (this.canEvict && !this.#isExhausted) return Math.max(databases.shared.bytes, limit) + overshoot;
    // Other shards evict for one that has no victims, for example because all its keys are moving.
    return isSharded(shard.map) && this.#memory().canEvict ? limit + overshoot : limit;
  }

  /** Whether this node's member can take a write. */
  admits(bytes: number, member: Pick<StrongCommands, 'keptBytes'>): boolean {
    const { databases, shard } = this.#group.machine;
    const memory = this.#memory();
    const limit = memory.limitOf(shard.id);
    if (limit === 0 || databases.usedBytes + bytes <= limit) return true;
    if (memory.canEvict) return bytes <= this.#policy.maxMemoryBytes;
    return member.keptBytes + memory.transitBytesOf(shard.id) + bytes <= limit;
  }

  #levelAt(share: number): number {
    return this.#memory().levelOf(this.#group.machine.shard.id, share);
  }

  get #isExhausted(): boolean {
    return this.#isBehind && this.#hand.isExhausted;
  }

  /** Whether this node leads, and its writes wait for eviction. */
  get #holdsWrites(): boolean {
    if (!this.#isBehind || this.#hand.isExhausted || !this.#group.leads || this.#group.isSilent) return false;
    return this.#policy.maxMemoryBytes > 0 && this.canEvict;
  }

  /** Delays a proposal of clients' writes until eviction has caught up. @returns false if the caller should run it now. */
  holds(propose: () => void): boolean {
    if (!this.#holdsWrites || this.#held.length >= MAX_HELD) return false;
    this.#held.push(propose);
    return true;
  }

  #release(): void {
    while (this.#held.length > 0 && !this.#holdsWrites) this.#held.shift()!();
  }

  get stores(): readonly (RecordStore | undefined)[] {
    const stores: (RecordStore | undefined)[] = [];
    for (const { dbIndex, store } of this.#group.machine.databases.filled) stores[dbIndex] = store;
    return stores;
  }

  /** Call this after entries have been applied, and at each tick. */
  check(): void {
    this.#trimmer.check();
    const isOff = this.#policy.maxMemoryBytes === 0 || evictionPolicyOf(this.#policy) === 'noeviction';
    // Otherwise a single step would have to offset everything that is written until eviction is turned on again.
    if (isOff) this.#expectedBytes = Number.POSITIVE_INFINITY;
    if (this.#isScheduled || ((isOff || !this.canEvict) && this.#held.length === 0)) return;
    this.#isScheduled = true;
    this.#host.soon(() => {
      this.#isScheduled = false;
      this.#group.gaps.schedule(this.#step);
    });
  }

  readonly #step = (): void => {
    if (!this.#isInFlight) this.#evictIfFull();
    this.#release();
    // A search that has found nothing proposes no entry, which would have triggered the next one.
    if (this.#holdsWrites && !this.#isInFlight) this.check();
  };

  #evictIfFull(): void {
    const { maxMemoryBytes } = this.#policy;
    const { leads, canServe } = this.#group;
    const bytes = this.usedBytes();
    this.#isBehind &&= bytes > this.#levelAt(1) && maxMemoryBytes > 0;
    if (bytes <= this.#levelAt(leads ? START_SHARE : 1) || maxMemoryBytes === 0) {
      this.#fullSinceMs = undefined;
      this.#expectedBytes = bytes;
      return;
    }
    const nowMs = this.#host.clock.monotonicMs();
    this.#fullSinceMs ??= nowMs;
    const isResponsible = leads || nowMs - this.#fullSinceMs >= FOLLOWER_DELAY_MS;
    if (isResponsible && canServe && this.canEvict) this.#evict(bytes);
  }

  /** Pages of deleted collections do not count, although they are freed only gradually. */
  usedBytes(): number {
    return this.#group.machine.databases.sum(
      ({ bytes, usedBytes, indexBytes, collections }) =>
        indexBytes +
        (collections.pages.hasReleased
          ? bytes
          : Math.max(bytes, Math.min(usedBytes - indexBytes, MAX_OVERHEAD * bytes))),
    );
  }

  #evict(usedBytes: number): void {
    const { databases, shard, feeds } = this.#group.machine;
    const { map, id } = shard;
    const trims = trimsInCache(feeds.all, this.#policy.maxMemoryBytes);
    const bytes = trims.reduce((left, trim) => left - trim.bytes, usedBytes);
    const wantedBytes = Math.max(0, bytes - this.#levelAt(STOP_SHARE));
    const neededBytes = Math.min(wantedBytes, Math.max(0, bytes - this.#expectedBytes));
    const sources = databases.filled.map(dataset =>
      sourceOf(dataset, feeds.of(dataset), this.#policy.maxMemoryBytes, slot => serverOf(map, slot) === id),
    );
    const demand = { neededBytes, wantedBytes, maxVictims: VICTIMS_PER_STEP, onLapEnd: this.#memory().lapEndOf(id) };
    const policy = evictionPolicyOf(this.#policy);
    const victims = this.#hand.choose(sources, policy, demand);
    const budget = new KeyBudget();
    const named = victims.filter(({ key }) => budget.take(key));
    const requests = [...Map.groupBy(named, ({ source }) => source.dbIndex)].map(([dbIndex, ofDatabase]) => {
      const keys = ofDatabase.map(({ key }) => key);
      return internalRequest('write', dbIndex, [
        Buffer.from(EVICT),
        Buffer.from(String(databases.shared.version)),
        ...keys,
      ]);
    });
    requests.push(...trims.map(({ request }) => request));
    const leftBytes = named.reduce((left, victim) => left - victim.bytes, bytes);
    this.#expectedBytes = Math.min(leftBytes, bytes - neededBytes);
    this.#isBehind = leftBytes > Math.max(this.#expectedBytes, this.#levelAt(1));
    if (requests.length === 0) return;
    // Set first: with a single voter the entry is applied synchronously.
    this.#isInFlight = true;
    this.#group.propose(requests, () => {
      this.#isInFlight = false;
    });
  }
}

function sourceOf(
  dataset: Dataset,
  feeds: readonly ChangeFeed[],
  maxMemoryBytes: number,
  isServed: (slot: number) => boolean,
): VictimSource & { readonly dbIndex: number } {
  const { store, dbIndex, collections } = dataset;
  const indexFactor = 1 + dataset.indexBytes / dataset.bytes;
  return {
    store,
    dbIndex,
    candidateAt(slot, ref) {
      if (!isServed(slot)) return undefined;
      const type = dataset.typeOf(ref);
      // Losing the delivery records would lose elements that no client has received.
      if (type === 'hash' && store.records.keyView(ref).equals(REDELIVERY_KEY)) return undefined;
      // An import could neither continue nor restore its expiry times without its checkpoint.
      if (type === 'string' && store.records.keyView(ref).equals(CHECKPOINT_KEY)) return undefined;
      if (type === 'stream' && feeds.some(({ stream }) => stream.key.equals(store.records.keyView(ref))))
        return undefined;
      const atMs = store.records.expiryAtMs(ref);
      const bytes =
        KEY_BYTES +
        (type === 'string' ? store.records.bytesOf(ref) : collections.bytesOf(store.records.valueView(ref)));
      // A restore cannot build a value again. The TTL of its temporary keys only cleans up after an interruption.
      if (atMs !== NEVER && 2 * bytes <= maxMemoryBytes && isOfRestore(store.records.keyView(ref))) return undefined;
      return {
        stamp: store.records.stampOf(ref),
        expiryAtMs: atMs === NEVER ? undefined : dueMsOf(atMs, dataset.context.time),
        bytes: indexFactor * bytes,
      };
    },
  };
}

/**
 * The part of a shard's memory limit that its keys may fill. Replicas differ in the size of their indexes, so the
 * leader's decide. Keys are indexed only after their entry, so the free memory is divided in the current proportion.
 */
function limitOfKeys(limitBytes: number, databases: Databases): number {
  const keyBytes = databases.shared.bytes;
  const indexBytes = databases.sum(dataset => dataset.indexBytes);
  const freeBytes = Math.max(0, limitBytes - keyBytes - indexBytes);
  const indexShare = indexBytes / (indexBytes + keyBytes + DAMPING_SHARE * limitBytes);
  return Math.max(1, limitBytes - indexBytes - Math.floor(indexShare * freeBytes));
}
