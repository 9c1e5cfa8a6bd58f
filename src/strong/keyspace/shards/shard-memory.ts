import type { LapEnd } from '../../../engine-host/clock-hand.ts';
import type { Eviction, HitCounters } from '../../../engine-host/eviction.ts';
import { evictionPolicyOf, type KeyspacePolicy } from '../../../engine-host/policy.ts';
import type { Clock } from '../../../lib/ports/clock.ts';
import { sum } from '../../../lib/sum.ts';
import { isVolatile } from '../../../protocol/redis/eviction-policy.ts';
import { Headroom } from '../../../search/index/headroom.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import { isSharded, type ShardId, type ShardMap, type SlotRange } from '../../machine/shards/shard-map.ts';
import { bytesOfKey, countIn, keysIn } from '../../machine/shards/slot-keys.ts';
import { type KeyspaceMemory, START_SHARE } from '../../shard/evictor.ts';
import type { Shard } from '../../shard/shard.ts';
import { actualBytesOf, IndexReserve, recordedBytesOf } from '../search/index-reserve.ts';
import { EvictionRounds } from './eviction-rounds.ts';
import type { ShardSet } from './shard-set.ts';

/** Up to this many keys in transit are measured one by one. Only a large slot, which moves alone, has more. */
const MEASURED_KEYS = 4_096;

/** An index that has filled `maxmemory` must fit again after a restart, although its size varies. */
const INDEX_BUILD_SHARE = 1.25;

interface Usage {
  readonly bytes: number;
  /** The part of `bytes` in slots that another shard owns: those that are arriving, or have left. */
  readonly transitBytes: number;
  /** The keys that the policy may evict. */
  readonly candidates: number;
  /** Their estimated part of `bytes`. */
  readonly candidateBytes: number;
  /** What was left when the shard last had no candidate. It is forgotten once the node is within its limit. */
  readonly pinnedBytes: number;
  /** The state that was measured. */
  readonly map: ShardMap;
}

/**
 * The shards on a node share its `maxmemory`, and each may use what the others leave. A moving slot counts once.
 *
 * When they are full together, they evict in proportion to their sizes, and take turns (`EvictionRounds`).
 */
export class ShardMemory implements Eviction, KeyspaceMemory {
  evictedKeys = 0;
  readonly #shards: ShardSet;
  readonly #policy: KeyspacePolicy;
  readonly #clock: Clock;
  readonly #rounds = new EvictionRounds();
  readonly #indexReserve = new IndexReserve();
  /** Empty unless there are several shards and a limit. */
  readonly #usages = new Map<ShardId, Usage>();
  /** The sum of all usages, without what is in transit. */
  #totalBytes = 0;

  constructor(shards: ShardSet, policy: KeyspacePolicy, clock: Clock) {
    this.#clock = clock;
    this.#shards = shards;
    this.#policy = policy;
  }

  /** Under load, some shard always has a new key with a TTL. That makes no room if the other keys exceed the limit. */
  get canEvict(): boolean {
    const { maxMemoryBytes } = this.#policy;
    if (
      this.#totalBytes > maxMemoryBytes &&
      sum(Array.from(this.#usages.values(), each => each.pinnedBytes)) > maxMemoryBytes
    )
      return false;
    return this.#shards.all.some(({ eviction }) => eviction.canEvict);
  }

  /** Indexes may regain their recorded size whatever the limit is. */
  get hasRoomForIndexes(): boolean {
    const limit = INDEX_BUILD_SHARE * this.#policy.maxMemoryBytes;
    const { all } = this.#shards;
    if (limit === 0 || this.#usedBytes <= limit) return true;
    return sum(all.map(actualBytesOf)) < INDEX_BUILD_SHARE * sum(all.map(recordedBytesOf));
  }

  get headroom(): Headroom {
    const { maxMemoryBytes } = this.#policy;
    return maxMemoryBytes === 0 ? Headroom.UNLIMITED : new Headroom(maxMemoryBytes, this.#usedBytes);
  }

  get #usedBytes(): number {
    return sum(this.#shards.all.map(({ eviction }) => eviction.usedBytes()));
  }

  get hitCounters(): readonly HitCounters[] {
    return this.#shards.all.map(({ eviction }) => eviction);
  }

  transitBytesOf(id: ShardId): number {
    return this.#usages.get(id)?.transitBytes ?? 0;
  }

  limitOf(id: ShardId): number {
    const { maxMemoryBytes } = this.#policy;
    if (maxMemoryBytes === 0) return 0;
    const ofOthers = this.#totalBytes - (this.#usages.get(id)?.bytes ?? 0);
    return Math.max(1, maxMemoryBytes - ofOthers - this.#indexReserve.bytes);
  }

  levelOf(id: ShardId, share: number): number {
    const freeBytes = share * this.#policy.maxMemoryBytes - this.#totalBytes;
    const usage = this.#usages.get(id);
    if (usage === undefined) return isSharded(this.#shards.map) ? Number.POSITIVE_INFINITY : freeBytes;
    if (freeBytes >= 0) return usage.bytes + freeBytes;
    const weightOf = ([each, { candidateBytes }]: readonly [ShardId, Usage]): number =>
      this.#rounds.isResting(each) ? 0 : candidateBytes;
    const weight = weightOf([id, usage]);
    if (weight === 0) return Number.POSITIVE_INFINITY;
    return usage.bytes + (freeBytes * weight) / sum(Array.from(this.#usages, weightOf));
  }

  lapEndOf(id: ShardId): LapEnd | undefined {
    if (!this.#isShared || !this.#rounds.limitsLaps) return undefined;
    return hasMetHits => {
      this.#rounds.lapEnded(id, hasMetHits);
      this.#updateRounds();
    };
  }

  tick(): void {
    if (this.#policy.maxMemoryBytes > 0) for (const shard of this.#shards.all) this.#indexReserve.tick(shard);
    this.measureAll();
  }

  /** Call this when the map has changed. */
  measureAll(): void {
    const isShared = this.#isShared;
    for (const id of this.#usages.keys()) if (!isShared || !this.#shards.get(id)?.hasMember) this.#set(id, undefined);
    if (!isShared) return;
    for (const shard of this.#shards.all) if (shard.hasMember) this.#measure(shard);
    this.#evictIfFull();
  }

  /** The shard has applied entries. */
  changed(shard: Shard): void {
    if (this.#policy.maxMemoryBytes > 0) this.#indexReserve.check(shard);
    if (!this.#isShared) return;
    this.#measure(shard);
    this.#evictIfFull();
  }

  get #isShared(): boolean {
    return isSharded(this.#shards.map) && this.#policy.maxMemoryBytes > 0;
  }

  #evictIfFull(): void {
    if (this.#totalBytes <= START_SHARE * this.#policy.maxMemoryBytes) return this.#rounds.relieved();
    this.#updateRounds();
    for (const { eviction } of this.#shards.all) eviction.check();
  }

  #updateRounds(): void {
    const excessBytes = this.#totalBytes - this.#policy.maxMemoryBytes;
    this.#rounds.update(this.#usages, excessBytes, this.evictedKeys, this.#clock.monotonicMs());
  }

  #measure({ id, group, eviction }: Shard): void {
    const { map } = this.#shards;
    const before = this.#usages.get(id);
    if (group.isApplying) {
      // Its keys cannot be read now, and it may have lost slots that already count in their new shard.
      if (before?.map !== map && before?.map.transfer?.from === id) this.#set(id, undefined);
      return;
    }
    const { databases, shard } = group.machine;
    const bytes = Math.ceil(eviction.usedBytes());
    const onlyExpiring = isVolatile(evictionPolicyOf(this.#policy));
    const candidates = databases.sum(({ store }) =>
      onlyExpiring ? store.accounts.expiringCount : store.accounts.keyCount,
    );
    if (before?.map === map && before.bytes === bytes && before.candidates === candidates) return;
    const others = map.runs.filter(run => run.shard !== id);
    // Until a large slot that has left is deleted, the whole shard is exempt. A low estimate would evict keys needlessly.
    const measured = databases.sum(dataset => bytesIn(dataset, others));
    const isReceiving = measured === Number.POSITIVE_INFINITY && map.transfer?.to === id;
    const transitShare = (isReceiving ? shard.importedBytes : measured) / Math.max(1, databases.shared.bytes);
    const transitBytes = Math.ceil(Math.min(1, transitShare) * bytes);
    const pinnedBefore = this.#totalBytes > this.#policy.maxMemoryBytes ? (before?.pinnedBytes ?? 0) : 0;
    const pinnedBytes = Math.min(bytes - transitBytes, candidates === 0 ? bytes : pinnedBefore);
    const candidateBytes =
      (bytes * candidates) /
      Math.max(
        1,
        databases.sum(({ store }) => store.accounts.keyCount),
      );
    this.#set(id, { bytes, transitBytes, candidates, candidateBytes, pinnedBytes, map });
  }

  #set(id: ShardId, usage: Usage | undefined): void {
    const countedOf = (each: Usage | undefined): number => (each === undefined ? 0 : each.bytes - each.transitBytes);
    this.#totalBytes += countedOf(usage) - countedOf(this.#usages.get(id));
    if (usage === undefined) this.#usages.delete(id);
    else this.#usages.set(id, usage);
  }
}

/** @param ranges ascending. @returns infinity if they have too many keys to measure. */
function bytesIn(dataset: Dataset, ranges: readonly SlotRange[]): number {
  const filled: SlotRange[] = [];
  let slot = dataset.store.slots.firstFrom(0);
  for (const range of ranges) {
    if (slot >= 0 && slot < range.first) slot = dataset.store.slots.firstFrom(range.first);
    if (slot >= 0 && slot <= range.last) filled.push(range);
  }
  if (countIn(dataset, filled) > MEASURED_KEYS) return Number.POSITIVE_INFINITY;
  return sum(filled.flatMap(range => Array.from(keysIn(dataset, range), ({ key }) => bytesOfKey(dataset, key))));
}
