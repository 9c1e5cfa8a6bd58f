import type { Actors } from '../../../cluster/clocks/actors.ts';
import type { ClockGuard } from '../../../cluster/clocks/clock-guard.ts';
import { type Dot, EMPTY_VECTOR } from '../../../cluster/clocks/vector-clock.ts';
import { assert } from '../../../lib/assert.ts';
import { clientKeyOf, fieldMapKeyOf, isFieldKey, nameIn } from '../../../lib/field-key.ts';
import { asBuffer } from '../../../lib/own-bytes.ts';
import type { ReplicaCount } from '../../../lib/replica-count.ts';
import type { Merge, Mutation } from '../../../storage/operations/mutation.ts';
import {
  deletedField,
  encodeFieldMap,
  indexOfField,
  MAX_MAP_BYTES,
  MAX_MAPPED_FIELDS,
  type MappedField,
  writtenField,
} from '../../../storage/records/field-map.ts';
import { DELETED, NEVER } from '../../../storage/records/record.ts';
import type { RecordChange } from '../../crdt/record-changes.ts';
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
  const { policy, placement } = keyspace;
  // A fallback replica could not promote a map, since it lacks the key's other records.
  const usesMaps = policy.policy === 'eventual' && !policy.sloppy && context.allSupport('transactions');
  if (!usesMaps) return yield* changes;
  const isOrdered = placement.needOf(need) > 1;
  for (let start = 0, end = 0; start < changes.length; start = end) {
    end = endOfCollection(changes, start);
    const ofKey = changes.slice(start, end);
    const key = clientKeyOf(ofKey[0]!.key);
    const isMapped = key !== ofKey[0]!.key && fitMap(ofKey, isOrdered);
    const held = isMapped ? mapToWrite(context, keyspace, slot, key) : undefined;
    if (held === undefined) yield* ofKey;
    else yield { key: fieldMapKeyOf(key), mutation: nextVersion(context, held, ofKey) };
  }
}

/** The fields of the key's map; undefined if it has, or is to get, a record per field. */
function mapToWrite(
  { peers }: ReplicationContext,
  { store, collections }: Keyspace,
  slot: number,
  key: Uint8Array,
): readonly MappedField[] | undefined {
  if (collections.has(slot, key)) return store.fieldMaps.fieldsOf(slot, key);
  // A promoted map waits for all members like a tombstone, so new ones could double the memory during an outage.
  return peers.every(peer => peer.isSelf || peer.alive) ? [] : undefined;
}

/** The end of the consecutive changes of one collection's records. A change of a string stands alone. */
function endOfCollection(changes: readonly RecordChange[], start: number): number {
  const first = changes[start]!.key;
  const key = asBuffer(clientKeyOf(first));
  const isOfKey = (other: Uint8Array): boolean => isFieldKey(other) && key.equals(clientKeyOf(other));
  let end = start + 1;
  if (isFieldKey(first)) while (end < changes.length && isOfKey(changes[end]!.key)) end++;
  return end;
}

/**
 * A map holds values and deletions. It is never restamped, so it takes no value that must supersede the writes of other
 * replicas.
 */
function fitMap(changes: readonly RecordChange[], isOrdered: boolean): boolean {
  const fits = ({ mutation }: RecordChange): boolean =>
    mutation.kind === 'set'
      ? mutation.expiry === NEVER && !isOrdered
      : mutation.kind === 'expire' && mutation.atMs === DELETED;
  return changes.length <= 2 * MAX_MAPPED_FIELDS && changes.every(fits) && contentBytesOf(changes) <= MAX_MAP_BYTES;
}

function contentBytesOf(changes: readonly RecordChange[]): number {
  let bytes = 0;
  for (const { key, mutation } of changes)
    if (mutation.kind === 'set') bytes += nameIn(key).length + mutation.value.length;
  return bytes;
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
    apply(actors, fields, asBuffer(nameIn(key)), mutation, dot);
  }
  const value = encodeFieldMap(actors, { fields, isPromoted: false });
  const dot = { actor: self, stamp: stamps.last };
  return { kind: 'merge', record: { dot, value, vector: EMPTY_VECTOR, expiry: undefined } };
}

function apply(actors: Actors, fields: MappedField[], name: Buffer, mutation: Mutation, dot: Dot): void {
  const at = indexOfField(fields, name);
  const held = fields[at];
  if (mutation.kind !== 'set') {
    assert(held !== undefined, 'Cannot delete a field: the map has no version of it');
    fields[at] = deletedField(held, dot);
    return;
  }
  const field = writtenField(actors, held, name, asBuffer(mutation.value), dot);
  if (held?.value !== undefined) fields[at] = field;
  else {
    // As in Redis, a field that is added again comes last.
    if (held !== undefined) fields.splice(at, 1);
    fields.push(field);
  }
}
