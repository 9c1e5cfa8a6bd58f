import { isMember, type Topology } from '../../cluster/topology/topology.ts';
import { clientKeyOf, isFieldKey, nameIn } from '../../lib/field-key.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { RecordStore } from '../../storage/record-store.ts';
import { indexOfField, type MappedField } from '../../storage/records/field-map.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { SimProcess } from '../world/sim-process.ts';
import { leaderlessOf, type StoredKeyspace, storedKeyspace } from './stored-keyspace.ts';

/** A key of the workload in one keyspace, with its precomputed properties. */
export interface SimKey {
  readonly db: number;
  readonly name: string;
  /** Unique among the keys of all keyspaces. */
  readonly id: string;
  readonly bytes: Buffer;
  readonly slot: number;
}

/**
 * The record that one replica holds of a key, comparable between nodes. It omits version vectors, which nodes prune at
 * different times.
 */
export interface Content {
  /** `actor@stamp`. */
  readonly dot: string;
  /** Undefined in a tombstone. */
  readonly value: Buffer | undefined;
  /** Unix milliseconds; 0 for never. */
  readonly expiryAtMs: number;
  /** `actor@stamp`; empty without an expiry. */
  readonly expiryDot: string;
}

/** The identity of one replica's record of a key. */
export interface Held {
  readonly process: SimProcess;
  readonly stamp: number;
  /** The process's own number for the actor. */
  readonly actor: number;
  readonly hasValue: boolean;
}

/** The records that the running replicas of a key hold at one moment. */
export interface HeldByReplicas {
  /** One entry for each replica that holds a record. */
  readonly held: readonly Held[];
  /**
   * The highest timestamp of the key on any other running node, which will own the slot or has yet to hand it off; 0
   * for none.
   */
  readonly newestElsewhere: number;
  /** The number of owners of the key, if all of them run and know the same ring. */
  readonly replicas: number | undefined;
  /** The latest `FLUSHDB` timestamp known to a running node; 0 for none. */
  readonly flushedUpTo: number;
}

export function keyId(db: number, name: string): string {
  return `${db} ${name}`;
}

export function toSimKey(db: number, name: string): SimKey {
  const bytes = Buffer.from(name);
  return { db, name, id: keyId(db, name), bytes, slot: slotOf(bytes) };
}

export function heldByReplicas(processes: readonly SimProcess[], { db, slot, bytes }: SimKey): HeldByReplicas {
  const held: Held[] = [];
  let newestElsewhere = 0;
  let flushedUpTo = 0;
  let running = 0;
  let replicas = 0;
  let epoch = 0;
  let areOfOneRing = true;
  const newest = newestTopology(processes);
  for (const process of processes) {
    const { cluster } = process.node;
    const keyspace = storedKeyspace(process.node, db);
    if (keyspace === undefined) continue;
    const { store, placement } = keyspace;
    flushedUpTo = Math.max(flushedUpTo, store.flushedUpTo);
    // In a large cluster few nodes have records in the slot. The others need not hash the key.
    const ref = store.accounts.recordsIn(slot) === 0 ? 0 : store.find(slot, store.hashOf(bytes), bytes);
    const mapped = ref === 0 ? mappedFieldOf(store, slot, bytes) : undefined;
    const dot = ref === 0 ? mapped?.dot : store.records.dotOf(ref);
    if (!placement.ownsSlot(slot)) {
      newestElsewhere = Math.max(newestElsewhere, dot?.stamp ?? 0);
      continue;
    }
    if (isRemoved(process, newest)) continue;
    running++;
    replicas = placement.replicaCount;
    const known = cluster!.topology.epoch;
    if (running > 1 && known !== epoch) areOfOneRing = false;
    epoch = known;
    if (dot === undefined) continue;
    const hasValue = ref === 0 ? mapped!.value !== undefined : !store.records.isTombstone(ref);
    held.push({ process, stamp: dot.stamp, actor: dot.actor, hasValue });
  }
  return {
    held,
    newestElsewhere,
    flushedUpTo,
    replicas: running > 0 && areOfOneRing && running === replicas ? replicas : undefined,
  };
}

/** The record of a field key, if it is in a field map. */
export function mappedFieldOf(store: RecordStore, slot: number, recordKey: Buffer): MappedField | undefined {
  const fields = isFieldKey(recordKey) ? store.fieldMaps.fieldsOf(slot, clientKeyOf(recordKey)) : undefined;
  return fields?.[indexOfField(fields, nameIn(recordKey))];
}

/** The latest topology that any of these processes has adopted. */
export function newestTopology(processes: readonly SimProcess[]): Topology | undefined {
  let newest: Topology | undefined;
  for (const { node } of processes) {
    const topology = node.cluster?.topology;
    if (topology !== undefined && topology.epoch > (newest?.epoch ?? 0)) newest = topology;
  }
  return newest;
}

/**
 * Whether this owner was removed while it was unreachable and does not know yet. Until it does, it holds stale data
 * from its disk, which no node accepts.
 */
function isRemoved({ name, node }: SimProcess, newest: Topology | undefined): boolean {
  return newest !== undefined && node.cluster!.topology.epoch < newest.epoch && !isMember(newest, name);
}

/** Whether two inspections of a key found the same records. */
export function isSameHeld(a: HeldByReplicas, b: HeldByReplicas): boolean {
  if (a.newestElsewhere !== b.newestElsewhere || a.flushedUpTo !== b.flushedUpTo) return false;
  if (a.replicas !== b.replicas || a.held.length !== b.held.length) return false;
  return a.held.every((each, i) => isSameRecord(each, b.held[i]!));
}

/** Whether both are the same record on the same process. */
export function isSameRecord(a: Held, b: Held): boolean {
  return a.process === b.process && a.stamp === b.stamp && a.actor === b.actor && a.hasValue === b.hasValue;
}

/** The record that the process holds of the key, if any. */
export function contentOf(
  process: SimProcess,
  keyspace: StoredKeyspace,
  { slot, bytes }: Pick<SimKey, 'slot' | 'bytes'>,
): Content | undefined {
  const { store } = keyspace;
  const ref = store.find(slot, store.hashOf(bytes), bytes);
  const record = ref === 0 ? mappedFieldOf(store, slot, bytes) : store.records.read(ref);
  if (record === undefined) return undefined;
  const { actors } = leaderlessOf(process.node)!.context;
  const { dot, value, expiry } = record;
  return {
    dot: actors.dotText(dot),
    value: value && Buffer.from(value),
    expiryAtMs: expiry?.atMs ?? NEVER,
    expiryDot: expiry === undefined ? '' : actors.dotText(expiry.dot),
  };
}
