import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import type { EngineHost } from '../../engine-host/engine-host.ts';
import type { Encoded } from '../../engine-host/wire/message-type.ts';
import { isFieldKey, isFieldMapKey } from '../../lib/field-key.ts';
import { type MergeOutcome, NO_RECORD, type RecordStore } from '../../storage/record-store.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import { stampOf, versionOf } from '../../storage/records/versions.ts';
import type { ForwardMessages } from '../wire/forward-messages.ts';
import type { LayoutCodec } from '../wire/layout.ts';
import type { ReplicaMessages } from '../wire/replica-messages.ts';
import { Collected } from '../wire/tombstone-messages.ts';
import type { ReplicationCounters } from './counters.ts';
import type { HeldVersions } from './held-versions.ts';
import type { Keyspace } from './keyspace.ts';
import type { Quarantine } from './quarantine.ts';
import type { RequestTimers } from './request-timers.ts';

/** Timeouts, on the monotonic clock, and the limit on pending operations. */
export interface ReplicationLimits {
  /** How long an operation waits for its replicas before it fails with `UNAVAILABLE`; see `RequestTimers`. */
  readonly requestTimeoutMs: number;
  /** How long an operation waits for a version that its client's session has seen before it fails with `STALE`. */
  readonly sessionTimeoutMs: number;
  /** The delay after which a request is retransmitted, and a read is hedged to further replicas. */
  readonly resendAfterMs: number;
  /** The limit on operations of one kind that wait for other nodes. Further ones are rejected. */
  readonly maxPendingOperations: number;
}

/**
 * If a read or write waits for another region, its timeout grows by this many round-trip times: it may need a
 * retransmission, a new timestamp or blocking read repair.
 */
export const ROUND_TRIPS_PER_STEP = 4;

/** What all components of the engine share. */
export interface ReplicationContext extends Omit<EngineHost, 'self' | 'topology' | 'members'> {
  /** The actor of this process. */
  readonly self: ActorIndex;
  /** `firstOperationId` of this process. */
  readonly firstId: number;
  /** This node as one of the peers. */
  readonly here: Peer;
  /** The current ring epoch, which every request carries. */
  readonly epoch: number;
  /** All members of the cluster, including those that are joining or departing. */
  readonly peers: readonly Peer[];
  /** Whether the ring is not changing and no member is departing. */
  readonly isSettled: boolean;
  readonly keyspaces: ReadonlyMap<number, Keyspace>;
  /** Database numbers that are no longer configured and of which the disk still has records. */
  readonly unconfiguredKeyspaces: Set<number>;
  /** The codecs of the frequent messages. Each has scratch memory of its own. */
  readonly messages: ReplicaMessages;
  readonly forwardMessages: ForwardMessages;
  /** The codec of all other messages, which have a layout. */
  readonly codec: LayoutCodec;
  readonly limits: ReplicationLimits;
  readonly timers: RequestTimers;
  readonly heldVersions: HeldVersions;
  readonly quarantine: Quarantine;
  readonly counters: ReplicationCounters;
  /** Like `send`, for a write or its acknowledgement. Batched per event-loop iteration. See also `sendOrdered`. */
  sendBatched(to: Peer, message: Encoded, isOrdered?: boolean): boolean;
  /** As in `BatchedWrites`. */
  longMessagesTo(peer: Peer): number;
  /** What the action passes to `sendBatched` reaches each peer in one message, which that merges in one step. */
  sendTogether(action: () => void): void;
}

/** Whether a message is of the current epoch. If not, the lagging node is notified of the later one. */
export function isOfThisEpoch(context: ReplicationContext, from: Peer, epoch: number): boolean {
  if (epoch === context.epoch) return true;
  context.sawEpoch(from, epoch);
  return false;
}

/**
 * Whether a record from a peer may be merged and acknowledged. If its timestamp is too far ahead, it is quarantined
 * instead. Otherwise the HLC advances past it (invariant 2).
 */
export function passesQuarantine(
  { quarantine, stamps }: ReplicationContext,
  from: Peer,
  keyspace: Keyspace,
  slot: number,
  key: Uint8Array,
  record: StoredRecord,
): boolean {
  if (quarantine.holdBack(from, keyspace, slot, key, record)) return false;
  stamps.observe(stampOf(record));
  return true;
}

/**
 * Merges a record from a peer. Returns `rejected` if the record is quarantined or does not fit. A tombstone that was
 * garbage collected here is not stored again, and the peer is told to remove it too.
 */
export function applyRemoteRecord(
  context: ReplicationContext,
  from: Peer,
  keyspace: Keyspace,
  slot: number,
  key: Uint8Array,
  record: StoredRecord,
): MergeOutcome | 'rejected' {
  // This node could not keep the record. Its sender still has it.
  if (keyspace.durability.refusal !== undefined || !keyspace.canHold(key, record)) return 'rejected';
  return applyForReader(context, from, keyspace, slot, key, record);
}

/**
 * Like `applyRemoteRecord`, but even while the disk rejects writes, because a read returns what the local store holds.
 */
export function applyForReader(
  context: ReplicationContext,
  from: Peer,
  keyspace: Keyspace,
  slot: number,
  key: Uint8Array,
  record: StoredRecord,
): MergeOutcome | 'rejected' {
  if (!passesQuarantine(context, from, keyspace, slot, key, record)) return 'rejected';
  const hash = keyspace.store.hashOf(key);
  if (keyspace.collected.size > 0 && isCollected(keyspace, slot, hash, key, record)) {
    const { counters, codec, epoch, send } = context;
    counters.tombstonesRefused++;
    send(from, codec.encode(Collected, { epoch, db: keyspace.db, entry: { slot, hash, ...versionOf(record) } }));
    return 'same';
  }
  const store = keyspace.storeOf(slot);
  if (!isFieldKey(key)) keyspace.earlierTotals.willMerge(store, slot, hash, key, record);
  // Each replica gives the join of concurrent field maps its own dot. A session sees nothing new in another's.
  const isKnownMap = record.previous === undefined && isFieldMapKey(key) && holdsValue(store, slot, hash, key, record);
  const outcome = store.merge(slot, hash, key, record);
  // A `SET` that loses may still reset increments.
  const isNew = outcome === 'stored' || (outcome === 'behind' && record.counter !== undefined);
  keyspace.vectors.merged(slot, record, isNew && !isKnownMap);
  if (outcome === 'stored') context.heldVersions.add(record.counter?.base ?? record.dot, context.stamps.last);
  return outcome;
}

function holdsValue(store: RecordStore, slot: number, hash: number, key: Uint8Array, { value }: StoredRecord): boolean {
  const ref = store.find(slot, hash, key);
  return ref !== NO_RECORD && value !== undefined && Buffer.compare(store.records.valueView(ref), value) === 0;
}

function isCollected(
  { store, collected }: Keyspace,
  slot: number,
  hash: number,
  key: Uint8Array,
  record: StoredRecord,
): boolean {
  const isKnown = store.find(slot, hash, key) === NO_RECORD && collected.has(slot, hash, versionOf(record));
  return isKnown && !store.fieldMaps.mayOutlive(slot, key);
}
