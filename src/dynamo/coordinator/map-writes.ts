import type { ClockGuard } from '../../cluster/clocks/clock-guard.ts';
import { EMPTY_VECTOR } from '../../cluster/clocks/vector-clock.ts';
import { clientKeyOf, fieldMapKeyOf, isFieldKey, nameIn } from '../../lib/field-key.ts';
import { asBuffer } from '../../lib/own-bytes.ts';
import type { ReplicaCount } from '../../lib/replica-count.ts';
import { EXPIRY_NAME } from '../../records/crdt/field-names.ts';
import { bytesAddedBy, isRewrite, type RecordChange } from '../../records/crdt/record-changes.ts';
import type { Merge, Mutation } from '../../storage/operations/mutation.ts';
import {
  changeField,
  encodeFieldMap,
  indexOfField,
  MAX_MAP_BYTES,
  MAX_MAPPED_FIELDS,
  type MappedField,
} from '../../storage/records/field-map.ts';
import { DELETED, NEVER } from '../../storage/records/record.ts';
import { expectedAcks } from '../hinted-handoff/sloppy-quorum.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';

type Writer = Pick<ReplicationContext, 'actors' | 'stamps' | 'self'> & { readonly clock: Pick<ClockGuard, 'stampMs'> };

export interface RecordWrite {
  readonly key: Uint8Array;
  readonly mutation: Mutation | Merge;
}

/**
 * The writes for the changes of a command. Those of one small collection become a new version of its field map, which
 * builds on the stored one: apply each write before taking the next.
 */
export function* writesOf(
  context: ReplicationContext,
  keyspace: Keyspace,
  slot: number,
  changes: readonly RecordChange[],
  need: ReplicaCount,
): Generator<RecordWrite, void> {
  if (!usesMaps(keyspace) && !keyspace.store.records.hasFieldMaps) return yield* changes;
  for (const ofKey of byCollection(changes)) {
    const held = mapToWrite(context, keyspace, slot, ofKey, need);
    if (held === undefined) yield* ofKey;
    else yield { key: fieldMapKeyOf(clientKeyOf(ofKey[0]!.key)), mutation: nextVersion(context, held, ofKey) };
  }
}

/** Like `bytesAddedBy`, but including the copies of the maps that the changes promote. */
export function bytesWithPromotions(
  context: ReplicationContext,
  keyspace: Keyspace,
  slot: number,
  changes: readonly RecordChange[],
  need: ReplicaCount,
): number | undefined {
  const { records, fieldMaps } = keyspace.store;
  let bytes = bytesAddedBy(changes);
  for (const ofKey of records.hasFieldMaps ? byCollection(changes) : []) {
    const { key } = ofKey[0]!;
    if (!isFieldKey(key) || mapToWrite(context, keyspace, slot, ofKey, need) !== undefined) continue;
    for (const field of fieldMaps.fieldsOf(slot, clientKeyOf(key)) ?? [])
      bytes = (bytes ?? 0) + key.length + contentBytesOf(field);
  }
  return bytes;
}

/** A fallback replica could not promote a map, since it lacks the key's other records. */
function usesMaps({ policy }: Keyspace): boolean {
  return policy.policy === 'eventual' && !policy.sloppy;
}

/** The fields of the map that takes these changes of one key; undefined if they are records of their own. */
function mapToWrite(
  context: ReplicationContext,
  keyspace: Keyspace,
  slot: number,
  changes: readonly RecordChange[],
  need: ReplicaCount,
): readonly MappedField[] | undefined {
  const { store, collections, placement, policy } = keyspace;
  const acks = placement.needOf(need);
  if (!isFieldKey(changes[0]!.key) || !fitMap(changes, acks > 1)) return undefined;
  if (policy.sloppy && expectedAcks(keyspace, slot) < acks) return undefined;
  const key = clientKeyOf(changes[0]!.key);
  const isNew = !collections.has(slot, key);
  // A promoted map waits for all members like a tombstone, so new ones could double the memory during an outage.
  if (isNew && context.peers.some(peer => !peer.isSelf && !peer.alive)) return undefined;
  const held = isNew ? [] : store.fieldMaps.fieldsOf(slot, key);
  if (held === undefined) return undefined;
  // A full node accepts these, so they must not promote.
  if (!isNew && changes.every(isRewrite)) return held;
  return usesMaps(keyspace) && !outgrows(held, changes) ? held : undefined;
}

/** Groups the consecutive changes of one collection's records. A change of a string stands alone. */
function* byCollection(changes: readonly RecordChange[]): Generator<readonly RecordChange[], void> {
  for (let start = 0, end = 1; start < changes.length; start = end++) {
    const first = changes[start]!.key;
    const key = asBuffer(clientKeyOf(first));
    const isOfKey = (other: Uint8Array): boolean => isFieldKey(other) && key.equals(clientKeyOf(other));
    if (isFieldKey(first)) while (end < changes.length && isOfKey(changes[end]!.key)) end++;
    yield changes.slice(start, end);
  }
}

/**
 * A map holds values and deletions. It is never restamped, so it takes no value that must supersede the writes of other
 * replicas.
 */
function fitMap(changes: readonly RecordChange[], isOrdered: boolean): boolean {
  return changes.every(({ mutation }) =>
    mutation.kind === 'set'
      ? mutation.expiry === NEVER && !isOrdered
      : mutation.kind === 'expire' && mutation.atMs === DELETED,
  );
}

function outgrows(held: readonly MappedField[], changes: readonly RecordChange[]): boolean {
  // The key's first expiry register does not count as a field.
  let count = held.length - (indexOfField(held, EXPIRY_NAME) < 0 ? 0 : 1);
  let bytes = held.reduce((sum, field) => sum + contentBytesOf(field), 0);
  for (const { key, mutation } of changes) {
    const name = nameIn(key);
    const replaced = held[indexOfField(held, name)];
    if (replaced !== undefined) bytes -= contentBytesOf(replaced);
    else if (!EXPIRY_NAME.equals(name)) count++;
    if (count > MAX_MAPPED_FIELDS) return true;
    bytes += name.length + (mutation.kind === 'set' ? mutation.value.length : 0);
  }
  return bytes > MAX_MAP_BYTES;
}

function contentBytesOf({ name, value }: MappedField): number {
  return name.length + (value?.length ?? 0);
}

/** Timestamps the changes, and applies them to a copy of the map's fields. */
export function nextVersion(
  { actors, stamps, clock, self }: Writer,
  held: readonly MappedField[],
  changes: readonly RecordChange[],
): Merge {
  const fields = [...held];
  for (const { key, mutation } of changes) {
    const dot = { actor: self, stamp: stamps.next(mutation.madeAtMs ?? clock.stampMs()) };
    const value = mutation.kind === 'set' ? asBuffer(mutation.value) : undefined;
    changeField(actors, fields, asBuffer(nameIn(key)), value, dot);
  }
  const value = encodeFieldMap(actors, { fields, isPromoted: false });
  const dot = { actor: self, stamp: stamps.last };
  return { kind: 'merge', record: { dot, value, vector: EMPTY_VECTOR, expiry: undefined } };
}
