import { toUtf8 } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import { COST, type Pace } from '../../lib/time-slices.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { NO_RECORD } from '../../storage/record-store.ts';
import { EarliestDeadlines, isDue } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import { OpenExpiringHash } from '../../types/collections/field-expiry/open-expiring-hash.ts';
import type { OpenHash } from '../../types/collections/open-hash.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import { expiredUntil } from '../../types/dataset/deadline-times.ts';
import type { JsonNode } from '../../types/json/text/json-node.ts';
import { fail } from '../errors.ts';
import type { Expression } from '../expression/parse-expression.ts';
import { asPoint, coordinatesIn } from '../point.ts';
import type { Field, Location } from '../schema/field.ts';
import type { Schema } from '../schema/schema.ts';
import { LANGUAGES } from '../text/stems.ts';
import { asNumber, isTrue, type Row, type Value } from '../value.ts';
import { encodeVector, type VectorSpec, vectorBytes } from '../vector/vector-spec.ts';
import { StoredJson, textOfNode } from './stored-json.ts';

const MAX_PORTABLE_POINT_BYTES = 128;

const USES_OF_KIND: Partial<Record<JsonNode['kind'], string>> = {
  string: 'String type can represent only TEXT, TAG, GEO or GEOMETRY field',
  number: 'Numeric type can represent only NUMERIC field',
  boolean: 'Boolean type can represent only TAG field',
  object: 'Object type can represent only GEOMETRY fields',
};

/** The numbers or strings of a field, or the bytes of its vectors; null if the document lacks the field. */
export type FieldValues = readonly (number | string)[] | null;

/** What an index takes from a key. */
export interface IndexedDocument {
  readonly slot: number;
  /** The key's version. It orders ties alike on all replicas. */
  readonly version: number;
  readonly score: number;
  readonly language: string;
  /** By the position of the field. */
  readonly fields: readonly FieldValues[];
}

const MAX_INDEXED_BYTES = 16 << 20;
const VALUE_OVERHEAD_BYTES = 16;
const NOT_PORTABLE = 'Redis would not index this value';

/** No finite number in canonical JSON is longer, with its comma. */
const MAX_JSON_NUMBER_BYTES = 32;

/**
 * Reads one key for an index, as of the log's time. Replicas do this at different moments, so it leaves no trace in the
 * dataset: no hit, no event and no charged work.
 *
 * `FT.DROPINDEX DD` deletes the keys that this accepts, so a change of its rules needs a new log version.
 */
export class DocumentReader {
  /** Of the key and the fields that were read. */
  readonly deadlines = new EarliestDeadlines();
  /** Whether the key is stored with the index's type, even if it has expired. */
  hasKeyType = false;
  /** Why the key cannot be indexed. As in Redis, one invalid field excludes the whole document. */
  problem: string | undefined;
  /** The field that is being read, or that has the problem. */
  field: Field | undefined;
  readonly #dataset: Dataset;
  readonly #schema: Schema;
  readonly #pace: Pace;
  readonly #isStrict: boolean;
  #bytes = 0;

  /** @param isStrict also leaves out the documents that an index has here, but not in Redis. */
  constructor(dataset: Dataset, schema: Schema, pace: Pace, isStrict = false) {
    this.#dataset = dataset;
    this.#schema = schema;
    this.#pace = pace;
    this.#isStrict = isStrict;
  }

  /** The first step takes all that it needs from the dataset. @returns undefined unless the key belongs in the index. */
  *read(key: Buffer): Steps<IndexedDocument | undefined> {
    const { store, types, collections } = this.#dataset;
    const schema = this.#schema;
    const record = store.seek(key);
    if (record.ref === NO_RECORD || types.typeOf(record.actor) !== schema.keyType) return undefined;
    this.hasKeyType = true;
    if (!this.#isLive(record.expiryAtMs)) return undefined;
    const [slot, version] = [record.slot, store.records.stampOf(record.ref)];
    const opened = collections.peek(key, schema.keyType, record);
    const source = opened.type === 'hash' ? opened : StoredJson.copyOf(opened, this.#pace);
    try {
      if (schema.filter !== undefined && !(yield* this.#passes(schema.filter, source, key))) return undefined;
      const fields: FieldValues[] = [];
      for (let i = 0; i < schema.fields.length; i++) {
        const field = schema.fields[i]!;
        this.field = field;
        fields.push(source instanceof StoredJson ? yield* this.#inJson(source, field) : this.#inHash(source, field));
      }
      this.field = undefined;
      const score = schema.scoreField && asNumber((yield* this.#load(source, schema.scoreField)) ?? null);
      const named = schema.languageField && (yield* this.#load(source, schema.languageField))?.toLowerCase();
      const language = named !== undefined && LANGUAGES.has(named) ? named : schema.language;
      return { slot, version, score: Number.isFinite(score) ? score! : schema.score, language, fields };
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      this.problem = toUtf8(error.message);
      return undefined;
    }
  }

  /** The size of what was read. */
  get bytes(): number {
    return this.#bytes;
  }

  #isLive(deadline: number): boolean {
    if (deadline === NEVER) return true;
    if (isDue(deadline, expiredUntil(this.#dataset.context))) return false;
    this.deadlines.add(deadline);
    return true;
  }

  #count(bytes: number): void {
    this.#bytes += VALUE_OVERHEAD_BYTES + bytes;
    if (this.#bytes > MAX_INDEXED_BYTES) fail(`The indexed fields have more than ${MAX_INDEXED_BYTES} bytes`);
  }

  *#passes(filter: Expression, source: OpenHash | StoredJson, key: Buffer): Steps<boolean> {
    const row: Row = new Map([['__key', key.toString('latin1')]]);
    for (const name of filter.properties) {
      const location = row.has(name) ? undefined : this.#schema.locate(name);
      const value = location && (yield* this.#operand(source, location, name));
      if (value !== undefined) row.set(name, value);
    }
    if (!holds(filter, row)) return false;
    if (!this.#isStrict) return true;
    // Redis knows a field with an alias only by that alias.
    for (const { identifier } of this.#schema.fields) if (!this.#schema.field(identifier)) row.delete(identifier);
    return holds(filter, row);
  }

  /** As in Redis, a filter ignores the types of the schema: all values of a hash are strings. */
  *#operand(source: OpenHash | StoredJson, location: Location, name: string): Steps<Value | undefined> {
    const schema = this.#schema;
    if (source instanceof StoredJson && !schema.isLegacy) return yield* loadTyped(source, location);
    const text = yield* this.#load(source, location);
    return text && schema.isLegacy ? typedValue(schema.field(name), text) : text;
  }

  *#load(source: OpenHash | StoredJson, location: Location): Steps<string | null | undefined> {
    return source instanceof StoredJson ? yield* source.load(location) : this.#hashField(source, location);
  }

  #hashField(hash: OpenHash, { bytes }: Location): string | undefined {
    const value = hash.collection.encoded.get(bytes);
    if (value === undefined) return undefined;
    if (hash instanceof OpenExpiringHash && !this.#isLive(hash.collection.encoded.deadlineOf(bytes))) return undefined;
    this.#count(value.length);
    return value.toString('latin1');
  }

  #inHash(hash: OpenHash, field: Field): FieldValues {
    const text = this.#hashField(hash, field);
    return text === undefined ? null : [this.#validated(field, text)];
  }

  *#inJson(json: StoredJson, field: Field): Steps<FieldValues> {
    if (field.vector !== undefined) return yield* this.#vectorsIn(json, field, field.vector);
    const values: (number | string)[] = [];
    const exists = yield* json.scalars(field, (node, isListed) => {
      checkKind(field, node, isListed);
      if (this.#isStrict && isListed && node.kind === 'boolean') fail(NOT_PORTABLE);
      this.#count(node.end - node.start);
      values.push(this.#validated(field, textOfNode(node)));
    });
    if (this.#isStrict && (yield* json.hasArrayAmongMatches(field))) fail(NOT_PORTABLE);
    return exists ? values : null;
  }

  #validated(field: Field, text: string): number | string {
    return this.#isStrict && !isPortable(field, text) ? fail(NOT_PORTABLE) : validated(field, text);
  }

  *#vectorsIn(json: StoredJson, field: Field, spec: VectorSpec): Steps<FieldValues> {
    const nodes = yield* json.select(field);
    const vectors: string[] = [];
    for (const node of nodes) {
      if (node.kind === 'null') continue;
      const mayFit = node.kind === 'array' && node.end - node.start <= MAX_JSON_NUMBER_BYTES * spec.dimensions;
      const numbers = mayFit ? (JSON.parse(textOfNode(node)) as unknown[]) : [];
      if (mayFit && numbers.length !== spec.dimensions)
        fail(`SEARCH_VECTOR_LEN_BAD Invalid vector length. Expected ${spec.dimensions}, got ${numbers.length}`);
      if (!mayFit || !numbers.every(each => typeof each === 'number'))
        fail(`Invalid vector in ${field.name}: expected an array of ${spec.dimensions} numbers`);
      if (spec.type.endsWith('INT8') && !this.#schema.isLegacy && !numbers.every(Number.isInteger))
        fail(`Invalid vector in ${field.name}: expected integers`);
      this.#count(vectorBytes(spec));
      vectors.push(Buffer.from(encodeVector(spec, numbers)).toString('latin1'));
      if (this.#pace.spend(COST.lookup + 100 * spec.dimensions)) yield;
    }
    return vectors.length > 0 ? vectors : null;
  }
}

/** The first match of a path, for expressions: JSON's numbers and Booleans are numbers. */
export function* loadTyped(json: StoredJson, location: Location): Steps<number | string | null | undefined> {
  const [node] = yield* json.select(location);
  if (node === undefined) return undefined;
  if (node.kind === 'null') return null;
  return node.kind === 'number' || node.kind === 'boolean' ? Number(node.value()) : textOfNode(node);
}

/** In an aggregation, the value of a `NUMERIC` field is a number. */
export function typedValue(field: Field | undefined, text: string | null): Value {
  return field?.type === 'NUMERIC' ? (asNumber(text) ?? text) : text;
}

function holds(filter: Expression, row: Row): boolean {
  try {
    return isTrue(filter.evaluate(row));
  } catch (error) {
    if (error instanceof CommandError) return false;
    throw error;
  }
}

/** @param isListed whether the value is in an array, or one of several matches. @throws CommandError */
function checkKind({ type }: Field, { kind }: JsonNode, isListed: boolean): void {
  if (kind === (type === 'NUMERIC' ? 'number' : 'string') || (type === 'TAG' && kind === 'boolean')) return;
  if (!isListed) fail(`SEARCH_JSON_TYPE_INVALID Invalid JSON type: ${USES_OF_KIND[kind]}`);
  fail(`SEARCH_VALUE_BAD ${type} fields can only contain ${type === 'NUMERIC' ? 'numeric' : 'strings'} or nulls`);
}

/** @throws CommandError */
function validated({ type, vector }: Field, text: string): number | string {
  if (type === 'NUMERIC')
    return asNumber(text) ?? fail(`SEARCH_NUMERIC_VALUE_INVALID Invalid numeric value: '${text}'`);
  if (type === 'GEO' && asPoint(text) === undefined) {
    if (text.length > MAX_PORTABLE_POINT_BYTES)
      fail(`SEARCH_PARSE_ARGS Geo string cannot be longer than ${MAX_PORTABLE_POINT_BYTES} bytes`);
    const { longitude, latitude } = coordinatesIn(text) ?? fail('SEARCH_PARSE_ARGS Invalid geo string');
    fail(`SEARCH_GEO_COORDINATES_INVALID Invalid geo coordinates: ${longitude.toFixed(6)}, ${latitude.toFixed(6)}`);
  }
  if (vector !== undefined && text.length !== vectorBytes(vector))
    fail(
      `SEARCH_VECTOR_BLOB_SIZE_MISMATCH Could not add vector with blob size ${text.length} (expected size ${vectorBytes(vector)})`,
    );
  return text;
}

/** Whether Redis accepts a valid value too. It refuses padded points, and numbers that overflow or underflow. */
function isPortable({ type }: Field, text: string): boolean {
  if (type === 'GEO') return text.length <= MAX_PORTABLE_POINT_BYTES && /^[^\s,]+[ ,] *[^\s,]+$/.test(text);
  if (type !== 'NUMERIC') return true;
  const number = asNumber(text);
  return /^\S/.test(text) && ((Number.isFinite(number) && number !== 0) || !/^[^ep]*[1-9]/i.test(text));
}
