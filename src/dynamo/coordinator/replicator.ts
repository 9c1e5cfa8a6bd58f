import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import { LONG_MESSAGE_BYTES } from '../../engine-host/wire/message-type.ts';
import { clientKeyOf, isFieldKey, isFieldMapKey } from '../../lib/field-key.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { storeMutation } from '../../records/crdt/mutations.ts';
import type { RecordChange } from '../../records/crdt/record-changes.ts';
import type { Merge, Mutation } from '../../storage/operations/mutation.ts';
import { NO_RECORD, type RecordRef, type RecordStore } from '../../storage/record-store.ts';
import { NEVER, type StoredRecord } from '../../storage/records/record.ts';
import { deltaBetween, type ValueDelta } from '../../storage/records/value-delta.ts';
import type { Hints } from '../hinted-handoff/hints.ts';
import { unacknowledged } from '../hinted-handoff/sloppy-quorum.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { Relay } from '../replica/relay.ts';
import { ReplicateDelta } from '../wire/replica-messages.ts';
import { writesOf } from './map-writes.ts';
import { LARGE_BYTES, type SendWindow } from './send-window.ts';

/** A replica copies a value to apply a delta, which is about this many times as fast as receiving the value. */
const COPY_SPEEDUP = 16;

/**
 * Timestamps and stores this node's writes, and sends them to the other writers, with a hint for each that may miss one.
 * It waits for no response: that is `WriteCoordinator`'s job.
 */
export class Replicator {
  readonly relay: Relay;
  readonly window: SendWindow;
  readonly #context: ReplicationContext;
  readonly #hints: Hints;

  constructor(context: ReplicationContext, hints: Hints, window: SendWindow) {
    this.window = window;
    this.#context = context;
    this.#hints = hints;
    this.relay = new Relay(context, hints);
  }

  /**
   * The hot path: an unconditional SET for which this node's acknowledgement suffices. The caller waits for the disk if
   * necessary.
   */
  setLocally(keyspace: Keyspace, slot: number, hash: number, key: Uint8Array, value: Uint8Array): void {
    const { store } = keyspace;
    const { stamps, clock, self } = this.#context;
    const stamp = stamps.next(clock.stampMs());
    const ref = store.putValue(slot, hash, key, value, stamp, self, NEVER);
    if (keyspace.isSoleReplica) return;
    const previous = keyspace.vectors.wrote(slot, stamp);
    const record = recordOfSet(store, ref, { actor: self, stamp }, value, NEVER, previous);
    this.replicateWithoutWaiting(keyspace, slot, key, record);
  }

  /** Evicts live records. Like a write at W = 1 it is not acknowledged: hints and anti-entropy repair a loss. */
  evict(keyspace: Keyspace, slot: number, deletions: readonly RecordChange[]): void {
    for (const { key, mutation } of writesOf(this.#context, keyspace, slot, deletions, 1)) {
      const record = this.storeLocally(keyspace, slot, keyspace.store.hashOf(key), key, mutation);
      this.replicateWithoutWaiting(keyspace, slot, key, record);
    }
  }

  /** How a new value differs from the stored one, if that is worth sending in its place. */
  deltaTo({ store }: Keyspace, slot: number, hash: number, key: Uint8Array, value: Uint8Array): ValueDelta | undefined {
    if (value.length < LARGE_BYTES || this.#context.clusterVersion() < SINCE.deltas) return undefined;
    const { records } = store;
    const ref = store.find(slot, hash, key);
    if (ref === NO_RECORD || !records.hasValue(ref) || records.counterOf(ref) !== undefined) return undefined;
    return deltaBetween(records.dotOf(ref), records.valueView(ref), value);
  }

  /** The empty delta, for a large value that the replicas have been sent before. */
  unchanged({ dot, value, counter }: StoredRecord): ValueDelta | undefined {
    if (value === undefined || value.length < LARGE_BYTES || counter !== undefined) return undefined;
    return this.#context.clusterVersion() < SINCE.deltas ? undefined : { base: dot, length: value.length, ranges: [] };
  }

  /** Stores the mutation locally, under a new timestamp unless it is a merge. @returns the new version. */
  storeLocally(
    keyspace: Keyspace,
    slot: number,
    hash: number,
    key: Uint8Array,
    mutation: Mutation | Merge,
  ): StoredRecord {
    const { clock, stamps, self } = this.#context;
    const { placement, vectors } = keyspace;
    if (mutation.kind === 'merge') {
      keyspace.store.merge(slot, hash, key, mutation.record);
      // A field map has a new dot. The second round of an overwrite has none.
      if (isFieldMapKey(key)) return withPrevious(mutation.record, vectors.wrote(slot, mutation.record.dot.stamp));
      vectors.repaired(slot);
      return mutation.record;
    }
    if (isFieldKey(key)) keyspace.store.fieldMaps.promote(slot, clientKeyOf(key));
    const stamp = stamps.next(mutation.madeAtMs ?? clock.stampMs());
    const store = keyspace.storeOf(slot);
    const ref = storeMutation(store, slot, hash, key, mutation, stamp, self, clock);
    const dot = { actor: self, stamp };
    const previous = vectors.wrote(slot, stamp);
    const record =
      mutation.kind === 'set'
        ? recordOfSet(store, ref, dot, mutation.value, mutation.expiry as number, previous)
        : withPrevious(store.records.read(ref), previous);
    if (!placement.isWrittenHere(slot)) this.#hints.keep(keyspace, slot, hash, stamp, placement.writersOf(slot));
    return record;
  }

  /** Sends a version to the writers of this region, and through relays to the others. With `id` 0 none responds. */
  replicateWithoutWaiting(
    keyspace: Keyspace,
    slot: number,
    key: Uint8Array,
    record: StoredRecord,
    id = 0,
    delta?: ValueDelta,
  ): void {
    const relayed = keyspace.placement.remoteWriters(slot);
    this.replicate(keyspace, slot, key, record, id, relayed, delta);
    if (relayed !== 0) this.relay.send(keyspace, slot, key, record);
  }

  /**
   * Sends a version to the other writers, except those whose bit is set in `skipped`. Stores a hint for each writer
   * that the message cannot be sent to, or that is unreachable: its link may break and lose the message.
   *
   * @param delta is sent in place of the value. It must not overtake its base, which may be a long message.
   * @returns the bits of the writers that it was sent to.
   */
  replicate(
    keyspace: Keyspace,
    slot: number,
    key: Uint8Array,
    record: StoredRecord,
    id: number,
    skipped: number,
    delta?: ValueDelta,
  ): number {
    const writers = keyspace.placement.writersOf(slot);
    let sent = 0;
    if (writers.length === 1) return sent;
    const { messages, codec, epoch } = this.#context;
    const { db } = keyspace;
    const message =
      delta === undefined
        ? messages.encodeReplicate(id, epoch, db, key, record)
        : codec.encode(ReplicateDelta, { id, epoch, db, key, delta, record: { ...record, value: NO_BYTES } });
    const isLarge = id !== 0 && (record.value?.length ?? 0) >= LARGE_BYTES;
    const followsLong = delta !== undefined && key.length + delta.length > LONG_MESSAGE_BYTES;
    for (let i = 0; i < writers.length; i++) {
      const peer = writers[i]!;
      if (peer.isSelf || (skipped & (1 << i)) !== 0) continue;
      const isSent = this.#context.sendBatched(peer, message, followsLong);
      if (isSent) sent |= 1 << i;
      if (isSent && isLarge)
        this.window.sent(
          peer,
          id,
          delta ? message.head.length + Math.ceil(delta.length / COPY_SPEEDUP) : record.value!.length,
        );
      if (!isSent || !peer.reachable) this.addHint(peer, keyspace, slot, key);
    }
    return sent;
  }

  /** The peer will get the key's latest version. */
  addHint(peer: Peer, keyspace: Keyspace, slot: number, key: Uint8Array): void {
    this.#hints.store(peer, keyspace, slot, keyspace.store.hashOf(key));
  }

  /** Stores a hint for each other writer whose bit is not set in `answered`. */
  hintUnacknowledged(keyspace: Keyspace, slot: number, key: Uint8Array, answered: number): void {
    const absent = unacknowledged(keyspace, slot, answered);
    for (const [i, peer] of keyspace.placement.writersOf(slot).entries())
      if ((absent & (1 << i)) !== 0) this.addHint(peer, keyspace, slot, key);
  }
}

/** The record that a `SET` has just stored. Unlike `records.read`, this does not copy the value. */
function recordOfSet(
  { records }: RecordStore,
  ref: RecordRef,
  dot: Dot,
  value: Uint8Array,
  atMs: number,
  previous: Stamp | undefined,
): StoredRecord {
  const expiry = atMs === NEVER ? undefined : { dot, atMs };
  return { dot, value, vector: records.vectorOf(ref), expiry, counter: records.counterOf(ref), previous };
}

function withPrevious(
  { dot, value, vector, expiry, counter }: StoredRecord,
  previous: Stamp | undefined,
): StoredRecord {
  return { dot, value, vector, expiry, counter, previous };
}
