import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import { ClockHand, type Demand, isMet } from '../../engine-host/clock-hand.ts';
import type { EngineHost } from '../../engine-host/engine-host.ts';
import { type Eviction, type HitCounters, VICTIMS_PER_STEP } from '../../engine-host/eviction.ts';
import { evictionPolicyOf, type KeyspacePolicy, mayEvictByAge } from '../../engine-host/policy.ts';
import { fieldKeyOf, fieldMapKeyOf, isFieldKey } from '../../lib/field-key.ts';
import { PER_SLICE } from '../../lib/time-slices.ts';
import { isVolatile } from '../../protocol/redis/eviction-policy.ts';
import { SLOT_COUNT, slotOf } from '../../protocol/redis/slots.ts';
import type { Outcome } from '../../storage/operations/outcome.ts';
import type { RecordStore } from '../../storage/record-store.ts';
import { hasLiveString, type StringsAndCollections, sizesOf, tombstoneBytesOf } from '../crdt/all-keys.ts';
import { collectionTime } from '../crdt/crdt-collections.ts';
import { deletionOf, expiryDeletionOf, isDeletionKey, type RecordChange } from '../crdt/record-changes.ts';
import type { Freshness } from '../freshness.ts';
import { keysFlushedBy, nextFlushStamp } from './age-cutoff.ts';
import { RECORD_OVERHEAD_BYTES, sourcesOf, stringRecordOf } from './record-sources.ts';

export interface EvictedKeyspace extends StringsAndCollections {
  readonly policy: KeyspacePolicy;
  readonly freshness: Freshness;
  readonly placement: { writersOf(slot: number): readonly Peer[] };
  readonly writeRefusal: Outcome | undefined;
}

/** What an engine provides for eviction. */
export interface EvictorPorts {
  /** All members, including this node. */
  peers(): readonly Peer[];
  /** Whether this node is still fetching the slot's records, after a ring change or a loss of data. */
  isFetching(slot: number): boolean;
  /** Whether this node may write to the keyspace now. */
  mayWrite(): boolean;
  /** Whether tombstones cannot be collected now, for example because a member is down. */
  isCollectionBlocked(): boolean;
  /** Stores the changes, which only delete, and replicates them. */
  write(slot: number, changes: readonly RecordChange[]): void;
  /** Flushes all records up to the timestamp, on all members. */
  flush(upTo: Stamp): void;
}

/** Shares of the limit. Live records stay this far below it, which leaves memory for tombstones and new writes. */
const HEADROOM = 1 / 16;
/** A step frees this much more than it must, so that steps and their messages are not too small. */
const BATCH = 1 / 128;
/** With more tombstones than this, evicting single keys no longer frees memory. */
const MAX_TOMBSTONES = 1 / 4;
/** While a replica's own clients wait for tombstones to be collected, other nodes' may still fill it to this. */
const MAX_WHILE_DELAYING = 5 / 4;
/** A flush involves all members, so it frees up to this much more than it must. */
const FLUSHED = 1 / 16;

const FREED_PER_STEP = 2 * PER_SLICE.lookups;

/** How long clients wait for a catch-up, or for a tombstone to be collected. A mirror keeps each for over 10 s. */
const MAX_DELAY_MS = 30_000;

/**
 * Eviction in an `eventual`, `quorum` or `mirror` keyspace (decision 0035). Each replica evicts when it is full itself,
 * and all replicas of a key follow.
 *
 * A replica must not simply drop its record: anti-entropy would bring it back, or an older value from a replica that
 * has missed the newer one. So an eviction deletes the version that this node has, as `HDEL` does. It leaves a
 * tombstone, and a concurrent write survives it.
 *
 * A large collection is evicted by a deletion register, as by `DEL`. That frees nothing yet, so the following steps delete
 * its dead fields, as fast as writes need the memory, before they choose another victim.
 *
 * Tombstones pile up while a member is down, or if writes outrun their collection. `allkeys-*` policies then flush the
 * keyspace up to a timestamp in the past, which drops the oldest values and tombstones alike, and needs no response
 * from anyone. `volatile-*` policies cannot do that: clients wait while tombstones can be collected, and are
 * rejected while they cannot.
 *
 * A node that has missed writes would evict only a part of a collection or counter. So it flushes too, which makes each
 * node evict the rest, and it spares the collections of slots that it is still fetching.
 *
 * Otherwise writes do not wait for eviction, which runs in the next event-loop iteration.
 */
export class RecordEvictor implements Eviction {
  evictedKeys = 0;
  readonly hitCounters: readonly HitCounters[] = [this];
  readonly #keyspace: EvictedKeyspace;
  readonly #host: EngineHost;
  readonly #ports: EvictorPorts;
  readonly #hand: ClockHand;
  #isScheduled = false;
  /** Whether only flushes evict, until tombstones can be collected again. */
  #evictsByAge = false;
  /** The live bytes after the last step. Anything above them has been written since. */
  #liveBytes = Number.POSITIVE_INFINITY;

  /** The limit, or the lowest usage since that was lowered. Anything above it is due to new writes. */
  #allowedBytes = Number.POSITIVE_INFINITY;
  /** `SlotAccounts.collectedCount` at the last tick, and since when clients have waited for it to rise. */
  #collectedCount = 0;
  #waitingSinceMs = Number.POSITIVE_INFINITY;
  /** The clients that wait for a catch-up, or for tombstones to be collected. */
  readonly #delayed = new Set<() => void>();

  constructor(keyspace: EvictedKeyspace, host: EngineHost, ports: EvictorPorts) {
    this.#keyspace = keyspace;
    this.#host = host;
    this.#ports = ports;
    this.#hand = new ClockHand((keyspace.store.hashOf(Buffer.from(host.actor)) >>> 0) % SLOT_COUNT);
  }

  get canEvict(): boolean {
    const { policy } = this.#keyspace;
    const evictionPolicy = evictionPolicyOf(policy);
    if (evictionPolicy === 'noeviction') return false;
    if (!isVolatile(evictionPolicy)) return true;
    if (sizesOf(this.#keyspace).expiring === 0 && !this.#fitsWithoutExpired()) return false;
    return (
      !this.#hasTooManyTombstones() ||
      (this.#isDelaying() && this.#usedBytes() < MAX_WHILE_DELAYING * policy.maxMemoryBytes)
    );
  }

  /** Expired collections wait for all members before they are collected, but can be evicted at once. */
  #fitsWithoutExpired(): boolean {
    const { collections, policy } = this.#keyspace;
    const expiredBytes = collections.records.index?.expiredBytes.total ?? 0;
    return expiredBytes > 0 && this.#usedBytes() - expiredBytes < policy.maxMemoryBytes;
  }

  #hasTooManyTombstones(): boolean {
    const { policy } = this.#keyspace;
    return tombstoneBytesOf(this.#keyspace) >= MAX_TOMBSTONES * policy.maxMemoryBytes;
  }

  get isPaused(): boolean {
    return isVolatile(evictionPolicyOf(this.#keyspace.policy)) && this.#keyspace.freshness.wasIsolated;
  }

  get stores(): readonly (RecordStore | undefined)[] {
    const { store, collections } = this.#keyspace;
    return [store, collections.records.index?.entries];
  }

  evictorsOf(slot: number): readonly Peer[] {
    return this.#keyspace.placement.writersOf(slot);
  }

  /** Whether tombstones should be collected without delay. */
  get needsCollection(): boolean {
    const { policy } = this.#keyspace;
    if (policy.maxMemoryBytes === 0 || evictionPolicyOf(policy) === 'noeviction') return false;
    return tombstoneBytesOf(this.#keyspace) > BATCH * policy.maxMemoryBytes;
  }

  /** Whether a client may write values of this total length. Schedules eviction if that is needed. */
  admits(valueBytes: number): boolean {
    const { policy } = this.#keyspace;
    const { maxMemoryBytes } = policy;
    if (maxMemoryBytes === 0) return true;
    const bytes = this.#usedBytes() + valueBytes;
    if (bytes < (1 - HEADROOM) * maxMemoryBytes) return true;
    if (valueBytes >= maxMemoryBytes || !this.canEvict || this.isPaused) return bytes < maxMemoryBytes;
    if (!this.#isScheduled) this.#host.later(this.#afterWrites);
    this.#isScheduled = true;
    return true;
  }

  delaysWrite(resume: () => void): boolean {
    if (this.#keyspace.policy.maxMemoryBytes === 0 || (!this.#isDelaying() && !this.#awaitsCatchUp())) return false;
    this.#delayed.add(resume);
    return true;
  }

  /** Whether memory is nearly full, and this node will evict again once it has caught up. */
  #awaitsCatchUp(): boolean {
    const { maxMemoryBytes } = this.#keyspace.policy;
    if (maxMemoryBytes === 0 || this.#usedBytes() < (1 - HEADROOM / 2) * maxMemoryBytes || !this.isPaused) return false;
    return this.canEvict && this.#keyspace.freshness.recoveryMs < MAX_DELAY_MS;
  }

  #isDelaying(): boolean {
    return this.#awaitsCollection() && !this.#isCollectionStalled();
  }

  /** Stays true until a tombstone is collected. A member with a full disk is reachable, but confirms none. */
  #isCollectionStalled(): boolean {
    return this.#host.clock.monotonicMs() - this.#waitingSinceMs >= MAX_DELAY_MS;
  }

  /** Whether only the collection of tombstones can free memory, and nothing prevents it. */
  #awaitsCollection(): boolean {
    const { policy } = this.#keyspace;
    if (policy.maxMemoryBytes === 0 || !this.#hasTooManyTombstones()) return false;
    const isFull = this.#usedBytes() >= (1 - 2 * HEADROOM) * policy.maxMemoryBytes;
    return isFull && isVolatile(evictionPolicyOf(policy)) && !this.#ports.isCollectionBlocked();
  }

  #resumeDelayed(): void {
    const { collectedCount } = this.#keyspace.store.accounts;
    if (collectedCount !== this.#collectedCount || !(this.#awaitsCollection() || this.#isCollectionStalled()))
      this.#waitingSinceMs = Number.POSITIVE_INFINITY;
    else this.#waitingSinceMs = Math.min(this.#waitingSinceMs, this.#host.clock.monotonicMs());
    this.#collectedCount = collectedCount;
    if (this.#delayed.size === 0 || this.#isDelaying() || this.#awaitsCatchUp()) return;
    const delayed = [...this.#delayed];
    this.#delayed.clear();
    for (const resume of delayed) resume();
  }

  readonly #afterWrites = (): void => {
    this.#isScheduled = false;
    this.#step(HEADROOM);
  };

  /** Replicated writes get less headroom, so that normally only the node that has accepted them evicts. */
  tick(): void {
    const { policy, freshness } = this.#keyspace;
    if (policy.maxMemoryBytes > 0 && evictionPolicyOf(policy) !== 'noeviction') {
      freshness.expediteRecovery();
      this.#step(HEADROOM / 2);
    }
    this.#resumeDelayed();
  }

  /** Whether a key may consist of several writes: the fields of a collection, or the increments of a counter. */
  #hasCompoundKeys(): boolean {
    const { store, collections } = this.#keyspace;
    return collections.records.index !== undefined || store.records.hasCounters;
  }

  #usedBytes(): number {
    return this.#keyspace.store.memory.usedBytes + this.#keyspace.collections.usedBytes;
  }

  #mayWrite(): boolean {
    return this.#keyspace.writeRefusal === undefined && this.#ports.mayWrite();
  }

  #step(headroom: number): void {
    const { policy, store } = this.#keyspace;
    const limit = policy.maxMemoryBytes;
    if (limit === 0 || !this.canEvict || !this.#mayWrite() || this.isPaused) return;
    // The memory of dropped slots counts as used until it is freed.
    if (store.freeDropped(FREED_PER_STEP) >= FREED_PER_STEP) return;
    this.#allowedBytes = Math.max(limit, Math.min(this.#allowedBytes, this.#usedBytes()));
    const mayFlush = !isVolatile(evictionPolicyOf(policy));
    const hasTooMany = this.#hasTooManyTombstones();
    if (hasTooMany && !mayFlush) return;
    this.#evictsByAge = mayFlush && (hasTooMany || (this.#evictsByAge && this.#ports.isCollectionBlocked()));
    const liveBytes = this.#usedBytes() - tombstoneBytesOf(this.#keyspace);
    const excess = Math.max(liveBytes - (1 - headroom) * limit, this.#usedBytes() - limit);
    if (this.#evictsByAge || (mayFlush && this.#hasCompoundKeys() && this.#keyspace.freshness.wasIsolated))
      this.#evictOldest(limit);
    else if (excess > 0) {
      const wantedBytes = excess + BATCH * limit;
      const neededBytes = Math.min(wantedBytes, Math.max(0, liveBytes - this.#liveBytes));
      const demand = { neededBytes, wantedBytes, maxVictims: VICTIMS_PER_STEP };
      const rest = this.#freeDeadFields(demand);
      if (rest !== undefined && this.#evictChosen(rest)) this.#freeDeadFields(rest);
    }
    this.#liveBytes = this.#usedBytes() - tombstoneBytesOf(this.#keyspace);
  }

  /** Deletes fields that deletion registers cover. @returns what other victims must still free, if anything. */
  #freeDeadFields(demand: Demand): Demand | undefined {
    const { store, collections } = this.#keyspace;
    const { records } = collections;
    let [bytes, count] = [0, 0];
    for (const name of [...records.deletions.keys()]) {
      const key = Buffer.from(name, 'latin1');
      const slot = slotOf(key);
      if (!this.#isReplicaOf(slot)) continue;
      const changes: RecordChange[] = [];
      for (const field of records.expiredOf(key, 0)) {
        const fieldKey = fieldKeyOf(key, field.name);
        changes.push(deletionOf(fieldKey));
        bytes += store.records.bytesOf(records.find(fieldKey)) + RECORD_OVERHEAD_BYTES;
        if (isMet(demand, bytes, ++count)) break;
      }
      this.#write(slot, key, changes);
      if (isMet(demand, bytes, count)) return undefined;
    }
    return { ...demand, neededBytes: Math.max(0, demand.neededBytes - bytes), wantedBytes: demand.wantedBytes - bytes };
  }

  /** @returns whether it has written a deletion register. */
  #evictChosen(demand: Demand): boolean {
    const keyspace = this.#keyspace;
    const sources = sourcesOf(
      keyspace,
      slot => this.#isReplicaOf(slot),
      slot => this.#ports.isFetching(slot),
    );
    let hasRegister = false;
    for (const { source, slot, key } of this.#hand.choose(sources, evictionPolicyOf(keyspace.policy), demand)) {
      const isString = source.store === keyspace.store;
      // An expired string or the remains of a collection say nothing about the key that has taken their name.
      const isReplaced = isString !== hasLiveString(keyspace.store, key, this.#host.clock.wallMs());
      if (isReplaced && isString && keyspace.collections.hidesFields(slot, key)) continue;
      const all = this.#evictionOf(slot, key);
      const changes = isReplaced ? all.filter(change => key.equals(change.key) === isString) : all;
      this.#evict(slot, key, changes);
      hasRegister ||= changes.some(change => isDeletionKey(change.key));
      if (changes.length === 0 || changes.length < all.length) continue;
      this.evictedKeys++;
      if (this.#host.keyspaceEvents.areOn) this.#host.keyspaceEvents.publish(keyspace.policy.db, key, 'evicted');
    }
    return hasRegister;
  }

  #isReplicaOf(slot: number): boolean {
    return this.evictorsOf(slot).includes(this.#host.self);
  }

  /** Fields precede the expiry that may hide them, and the string comes last, because it hides all fields. */
  #evictionOf(slot: number, key: Buffer): readonly RecordChange[] {
    const { collections } = this.#keyspace;
    const ofString = stringRecordOf(this.#keyspace, key).map(deletionOf);
    if (!collections.has(slot, key)) return ofString;
    const { records, deleter } = collections;
    const state = collections.stateOf(key, collectionTime(this.#host.clock.wallMs(), this.#host.stamps));
    const isDeleted = state.stats!.hasDeletions === 1 && records.unexpiredOf(key, 0).next().done;
    const ofExpiry = records.lifetimesOf(key).map(lifetime => expiryDeletionOf(key, lifetime));
    return [...(isDeleted ? [] : deleter.changesOf(state)), ...ofExpiry, ...ofString];
  }

  #evict(slot: number, key: Buffer, changes: readonly RecordChange[]): void {
    const { collections } = this.#keyspace;
    if (collections.has(slot, key)) collections.uncache(key);
    this.#write(slot, key, changes);
  }

  /** A single node needs no tombstones, and removes the records. */
  #write(slot: number, key: Buffer, changes: readonly RecordChange[]): void {
    if (this.#ports.peers().length > 1) return this.#ports.write(slot, changes);
    const { store } = this.#keyspace;
    const remove = (recordKey: Uint8Array): boolean => store.remove(slot, store.hashOf(recordKey), recordKey);
    if (changes.some(change => isFieldKey(change.key))) remove(fieldMapKeyOf(key));
    for (const change of changes) {
      if (isDeletionKey(change.key)) this.#ports.write(slot, [change]);
      else remove(change.key);
    }
  }

  #evictOldest(limit: number): void {
    const { store } = this.#keyspace;
    const usedBytes = this.#usedBytes();
    if (usedBytes < (1 - BATCH) * limit || store.slots.isEmpty) return;
    const share = 1 - ((1 - FLUSHED) * limit) / usedBytes;
    this.#ports.flush(nextFlushStamp(store, share, Math.max(0, usedBytes - this.#allowedBytes)));
  }

  /**
   * Applies a flush from any node to the store. A flush in the past may remove part of a collection or a counter. The rest
   * would be a value that no client has written, and is evicted too.
   *
   * @param evictLater for a caller that evicts the rest with `evictKey`, once it may write.
   */
  applyFlush(upTo: Stamp, evictLater?: (key: Buffer) => void): void {
    const { policy, store } = this.#keyspace;
    // `FLUSHDB` leaves nothing, unless a write is concurrent with it.
    if (!mayEvictByAge(policy) || !store.accounts.hasRecordsAfter(upTo)) return store.flush(upTo);
    const events = this.#host.keyspaceEvents;
    const publishes = events.areOn && events.has('evicted');
    const flushed = publishes || this.#hasCompoundKeys() ? keysFlushedBy(store, upTo, publishes) : [];
    const { keys } = sizesOf(this.#keyspace);
    store.flush(upTo);
    const mayWrite = this.#mayWrite();
    for (const { key, isRevived } of flushed) {
      const slot = slotOf(key);
      if (evictLater !== undefined) evictLater(key);
      else if (mayWrite && this.#isReplicaOf(slot)) this.evictKey(key);
      if (publishes && !isRevived && this.evictorsOf(slot).find(({ alive }) => alive)?.isSelf)
        events.publish(policy.db, key, 'evicted');
    }
    this.evictedKeys += keys - sizesOf(this.#keyspace).keys;
  }

  /** Evicts all live records of a client's key. */
  evictKey(key: Buffer): void {
    const slot = slotOf(key);
    this.#evict(slot, key, this.#evictionOf(slot, key));
  }
}
