/**
 * A *field map* holds all records of a small CRDT collection in one (decision 0062). Each field is the record that it
 * would be on its own, and merges like that. The map's value is
 *
 *     oldest stamp f64 · flags u8 · the number of actors · their names · the fields, in the order in which they were added
 *     field: name · size of the vector × 2 + 1 if deleted u8 · dot · the deletion's dot, or the value · the vector's dots
 *     dot:   the actor's position × 2 + 1 if the stamp follows the previous one · otherwise the stamp f64
 *
 * A deletion's dot follows that of the previous deletion, so that deleting all fields hardly enlarges the map. Other
 * numbers are varints, and names and values begin with their length. The map's own dot only identifies its content, and
 * is never below a field's.
 */
import type { ActorIndex, Actors } from '../../cluster/clocks/actors.ts';
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { compareDots, type Dot, EMPTY_VECTOR } from '../../cluster/clocks/vector-clock.ts';
import { assert } from '../../lib/assert.ts';
import { MalformedMessageError, readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { mergeRecords } from './merge-records.ts';
import { DELETED, isSameDot, type StoredRecord } from './record.ts';

/** A field's record: a value without an expiry, or a deletion. It has no counter. */
export interface MappedField extends StoredRecord {
  readonly name: Buffer;
  readonly value: Buffer | undefined;
}

export interface FieldMap {
  readonly fields: readonly MappedField[];
  /** Whether the fields have been copied to records of their own, which have replaced the map. */
  readonly isPromoted: boolean;
}

/** Limits on the fields, and on their names and values, because each write replicates the whole map. Deleted ones count. */
export const MAX_MAPPED_FIELDS = 32;
export const MAX_MAP_BYTES = 1_024;

const FLAGS_AT = 8;
const PROMOTED = 1;
const HAS_LIVE_FIELD = 2;

/** The stamp that the next dot may follow. */
interface Sequence {
  previous: Stamp;
}

const body = new ByteWriter();
const out = new ByteWriter();

export function encodeFieldMap(actors: Actors, { fields, isPromoted }: FieldMap): Buffer {
  let oldest = Number.POSITIVE_INFINITY;
  for (const { dot } of fields) oldest = Math.min(oldest, dot.stamp);
  const writers: ActorIndex[] = [];
  const [writes, deletions] = [{ previous: oldest - 1 }, { previous: oldest - 1 }];
  const writeDot = (actor: ActorIndex, stamp: Stamp, sequence: Sequence = writes): void => {
    if (!writers.includes(actor)) writers.push(actor);
    const follows = stamp === sequence.previous + 1;
    body.varint(2 * writers.indexOf(actor) + (follows ? 1 : 0));
    if (!follows) body.f64(stamp);
    sequence.previous = stamp;
  };
  let flags = isPromoted ? PROMOTED : 0;
  body.reset();
  for (const { name, dot, value, expiry, vector } of fields) {
    writeBytes(name);
    body.u8(2 * vector.size + (value === undefined ? 1 : 0));
    writeDot(dot.actor, dot.stamp);
    if (value === undefined) writeDot(expiry!.dot.actor, expiry!.dot.stamp, deletions);
    else writeBytes(value);
    if (value !== undefined) flags |= HAS_LIVE_FIELD;
    if (vector.size > 0) for (const [actor, stamp] of vector) writeDot(actor, stamp);
  }
  out.reset();
  out.f64(oldest);
  out.u8(flags);
  out.varint(writers.length);
  for (const actor of writers) out.latin1(actors.nameOf(actor));
  out.raw(body.view());
  return Buffer.from(out.view());
}

function writeBytes(bytes: Uint8Array): void {
  body.varint(bytes.length);
  body.raw(bytes);
}

/** The names and values are views of `value`. @throws MalformedMessageError */
export function decodeFieldMap(actors: Actors, value: Buffer): FieldMap {
  const input = readerOf(value);
  const oldest = input.f64();
  const [writes, deletions] = [{ previous: oldest - 1 }, { previous: oldest - 1 }];
  const isPromoted = (input.u8() & PROMOTED) !== 0;
  const writers: ActorIndex[] = [];
  for (let left = input.varint(); left > 0; left--) writers.push(actors.intern(input.latin1()));
  const readDot = (sequence: Sequence = writes): Dot => {
    const tag = input.varint();
    const actor = writers[tag >>> 1];
    if (actor === undefined) throw new MalformedMessageError('Cannot read a field map: a dot has no actor');
    sequence.previous = tag & 1 ? sequence.previous + 1 : input.f64();
    return { actor, stamp: sequence.previous };
  };
  const readVector = (size: number): Map<ActorIndex, Stamp> =>
    new Map(Array.from({ length: size }, () => readDot()).map(({ actor, stamp }) => [actor, stamp]));
  const fields: MappedField[] = [];
  while (input.remaining > 0) {
    const name = input.raw(input.varint());
    const shape = input.u8();
    const dot = readDot();
    const expiry = shape & 1 ? { dot: readDot(deletions), atMs: DELETED } : undefined;
    const fieldValue = expiry === undefined ? input.raw(input.varint()) : undefined;
    fields.push({ name, dot, value: fieldValue, expiry, vector: shape < 2 ? EMPTY_VECTOR : readVector(shape >> 1) });
  }
  return { fields, isPromoted };
}

/** The timestamp of the oldest field in the encoded map that begins at `start`. */
export function oldestStampInMap(bytes: Buffer, start: number): Stamp {
  return bytes.readDoubleBE(start);
}

/**
 * Whether the encoded map that begins at `start` shows no field, because all are deleted or it is promoted. It is then
 * a tombstone, whose value only stops older fields.
 */
export function isSpentMap(bytes: Uint8Array, start: number): boolean {
  return bytes[start + FLAGS_AT] !== HAS_LIVE_FIELD;
}

export function isPromotedMap(bytes: Uint8Array, start: number): boolean {
  return (bytes[start + FLAGS_AT]! & PROMOTED) !== 0;
}

/** Finds a field by its name. @param expected where it most likely is. @returns -1 if there is none. */
export function indexOfField(fields: readonly MappedField[], name: Uint8Array, expected = 0): number {
  if (expected < fields.length && hasName(fields[expected]!, name)) return expected;
  for (let i = 0; i < fields.length; i++) if (hasName(fields[i]!, name)) return i;
  return -1;
}

function hasName({ name }: MappedField, other: Uint8Array): boolean {
  if (name.length !== other.length) return false;
  for (let i = name.length - 1; i >= 0; i--) if (name[i] !== other[i]) return false;
  return true;
}

export function isSameField(a: MappedField | undefined, b: MappedField | undefined): boolean {
  return isSameDot(a?.dot, b?.dot) && isSameDot(a?.expiry?.dot, b?.expiry?.dot);
}

export interface JoinedFields {
  /** Those of `incoming` first, in its order. */
  readonly fields: readonly MappedField[];
  /** Whether the result has the same versions as that side. */
  readonly equalsHeld: boolean;
  readonly equalsIncoming: boolean;
}

/** The CRDT merge of two maps: `mergeRecords` for each field. @param onConflict gets each loser of concurrent writes. */
export function joinFields(
  actors: Actors,
  held: readonly MappedField[],
  incoming: readonly MappedField[],
  onConflict: (loser: MappedField) => void,
): JoinedFields {
  let [equalsHeld, equalsIncoming, matched] = [true, true, 0];
  const fields = incoming.map((field, i) => {
    const own = held[indexOfField(held, field.name, i)];
    if (own !== undefined) matched++;
    if (isSameField(own, field)) return field;
    const merged = own === undefined ? field : mergeFields(actors, own, field, onConflict);
    equalsHeld &&= isSameField(merged, own);
    equalsIncoming &&= isSameField(merged, field);
    return merged;
  });
  if (matched < held.length) fields.push(...held.filter(({ name }) => indexOfField(incoming, name) < 0));
  return { fields, equalsHeld, equalsIncoming: equalsIncoming && matched === held.length };
}

function mergeFields(
  actors: Actors,
  a: MappedField,
  b: MappedField,
  onConflict: (loser: MappedField) => void,
): MappedField {
  const [winner, loser] = compareDots(actors, a.dot, b.dot) >= 0 ? [a, b] : [b, a];
  const { actor, stamp } = loser.dot;
  if (actor !== winner.dot.actor && (winner.vector.get(actor) ?? 0) < stamp) onConflict(loser);
  const { dot, value, expiry, vector } = mergeRecords(actors, a, b);
  return { name: a.name, dot, value: value && winner.value, expiry, vector };
}

/** Applies a coordinator's own write, which supersedes the held version. An undefined value is an observed remove. */
export function changeField(
  actors: Actors,
  fields: MappedField[],
  name: Buffer,
  value: Buffer | undefined,
  dot: Dot,
): void {
  const at = indexOfField(fields, name);
  const held = fields[at];
  if (value === undefined) {
    assert(held !== undefined, 'Cannot delete a field: the map has no version of it');
    fields[at] = { name, dot: held.dot, value, expiry: { dot, atMs: DELETED }, vector: held.vector };
    return;
  }
  const written = { name, dot, value, expiry: undefined, vector: EMPTY_VECTOR };
  const field = held === undefined ? written : { ...written, vector: mergeRecords(actors, held, written).vector };
  if (held?.value !== undefined) fields[at] = field;
  else {
    // As in Redis, a field that is added again comes last.
    if (held !== undefined) fields.splice(at, 1);
    fields.push(field);
  }
}

/** Whether the latest change of these fields is a deletion. */
export function endsWithDeletion(fields: readonly MappedField[]): boolean {
  const newest = Math.max(...fields.map(({ dot }) => dot.stamp));
  return fields.some(({ expiry }) => expiry !== undefined && expiry.dot.stamp > newest);
}
