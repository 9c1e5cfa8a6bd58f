import type { Steps } from '../../lib/steps.ts';
import { COST, type Pace } from '../../lib/time-slices.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { fail } from '../errors.ts';
import type { MemoryAccount } from '../memory-account.ts';
import { foldsCase, type Location, locationOf } from '../schema/field.ts';
import type { Schema } from '../schema/schema.ts';
import { foldCase } from '../text/unicode.ts';
import { asNumber, asText, heapBytesOf, type Row, type Value } from '../value.ts';
import { loadTyped, typedValue } from './document-reader.ts';
import type { DocumentSnapshot } from './document-snapshot.ts';
import { StoredJson } from './stored-json.ts';

/** A field of `RETURN` or `LOAD`. */
export interface Projected {
  /** A field's name, a hash field or a JSONPath. */
  readonly source: string;
  readonly as: string;
  /** Whether a step uses the field without loading it. It then has the value by which it sorts. */
  readonly isImplied?: boolean;
}

/** Which fields a result has. */
export interface Projection {
  readonly hasAll: boolean;
  readonly fields: readonly Projected[];
  /** Whether `NUMERIC` fields become numbers. Otherwise they keep all their digits. */
  readonly isTyped: boolean;
  /** Whether a JSONPath yields an array of all its matches, as from dialect 3 on. Otherwise it yields the first. */
  readonly hasAllMatches?: boolean;
}

const MAX_CONTENT_BYTES = 256 << 20;
const FIELD_OVERHEAD_BYTES = 64;
const STRING_BYTES = heapBytesOf('');
const WHOLE_JSON = locationOf('$', true);

/** Loads the content of results from their keys. */
export class ContentLoader {
  readonly #snapshot: DocumentSnapshot;
  readonly #schema: Schema;
  readonly #memory: MemoryAccount;
  readonly #pace: Pace;
  readonly #projection: Projection;
  readonly #hasSortValues: boolean;
  readonly #locations: readonly (Location | undefined)[];
  /** The size of the current result. */
  #bytes = 0;
  #heapBytes = 0;
  /** The copy of the last JSON document. */
  #jsonBytes = 0;

  constructor(
    snapshot: DocumentSnapshot,
    schema: Schema,
    projection: Projection,
    logVersion: number,
    memory: MemoryAccount,
    pace: Pace,
  ) {
    this.#snapshot = snapshot;
    this.#schema = schema;
    this.#memory = memory;
    this.#pace = pace;
    this.#projection = projection;
    this.#hasSortValues = logVersion >= SINCE.sortValues;
    this.#locations = projection.fields.map(({ source }) => schema.locate(source));
  }

  /** @param computed the distances of the document from the query's vectors. */
  *load(key: string, computed: Row): Steps<Row> {
    const { fields, hasAll } = this.#projection;
    const row: Row = new Map();
    let stored: Buffer | StoredJson | undefined;
    this.#memory.hold(-this.#heapBytes);
    this.#heapBytes = 0;
    this.#bytes = 0;
    for (let i = 0; i < fields.length; i++) {
      const { source, as } = fields[i]!;
      const location = this.#locations[i];
      if (row.has(as)) continue;
      if (computed.has(source)) row.set(as, computed.get(source)!);
      else if (source === '__key') this.#add(row, source, as, key);
      else if (location !== undefined) {
        stored ??= this.#open(key);
        this.#add(
          row,
          source,
          as,
          stored instanceof StoredJson
            ? yield* this.#loadJson(stored, location)
            : yield* this.#snapshot.field(stored, location.bytes),
        );
        if (row.has(as)) row.set(as, this.#normalized(fields[i]!, row.get(as)!));
      }
      if (this.#pace.spend(COST.lookup)) yield;
    }
    if (hasAll) yield* this.#addAll(row, stored ?? this.#open(key));
    return row;
  }

  #normalized({ source, isImplied }: Projected, value: Value): Value {
    const field = this.#schema.field(source);
    if (field === undefined || typeof value !== 'string') return value;
    if (this.#projection.hasAll && source === field.identifier) return value;
    if (field.type === 'NUMERIC') return shortened(value);
    return isImplied && this.#hasSortValues && foldsCase(field) ? foldCase(value) : value;
  }

  *#addAll(row: Row, stored: Buffer | StoredJson): Steps<void> {
    if (stored instanceof StoredJson) {
      const whole = this.#projection.hasAllMatches
        ? yield* this.#loadJson(stored, WHOLE_JSON)
        : (yield* stored.select(WHOLE_JSON)).at(0)!.view();
      return this.#add(row, '$', '$', whole);
    }
    const add = (field: Buffer, value: Buffer): void => {
      this.#count(field.length);
      const name = field.toString('latin1');
      if (!row.has(name) && !this.#schema.isMetadata(name)) this.#add(row, name, name, value);
    };
    yield* this.#snapshot.visitFields(stored, add);
  }

  *#loadJson(stored: StoredJson, location: Location): Steps<number | string | null | undefined> {
    if (this.#projection.isTyped && this.#hasSortValues) {
      const value = yield* loadTyped(stored, location);
      // A larger number, such as a 64-bit id, keeps its digits.
      if (typeof value !== 'number' || Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value;
    }
    if (!this.#projection.hasAllMatches) return yield* stored.load(location);
    const texts: string[] = [];
    let bytes = 0;
    for (const node of yield* stored.select(location)) {
      const text = node.view();
      bytes += text.length + 1;
      checkSize(bytes);
      this.#hold(text.length);
      texts.push(text.toString('latin1'));
      if (this.#pace.spend(COST.lookup + text.length)) yield;
    }
    return texts.length === 0 ? undefined : `[${texts.join()}]`;
  }

  /** @returns a JSON document, or the key of a hash. */
  #open(name: string): Buffer | StoredJson {
    const key = Buffer.from(name, 'latin1');
    if (!this.#schema.isJson) return key;
    const json = this.#snapshot.json(key);
    this.#memory.hold(json.bytes - this.#jsonBytes, 'external');
    this.#jsonBytes = json.bytes;
    return json;
  }

  #add(row: Row, source: string, as: string, value: Buffer | number | string | null | undefined): void {
    if (value === undefined) return;
    this.#count(FIELD_OVERHEAD_BYTES + (typeof value === 'number' ? 0 : (value?.length ?? 0)));
    const text = Buffer.isBuffer(value) ? value.toString('latin1') : value;
    row.set(
      as,
      this.#projection.isTyped && typeof text === 'string' ? typedValue(this.#schema.field(source), text) : text,
    );
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    checkSize(this.#bytes);
    this.#hold(bytes);
  }

  /** Holds a string until the next result. */
  #hold(length: number): void {
    this.#memory.hold(STRING_BYTES + length);
    this.#heapBytes += STRING_BYTES + length;
  }
}

/** A number as Redis returns it, such as 1.5 for 1.50, unless that would lose digits. */
function shortened(text: string): string {
  const number = asNumber(text);
  if (number === undefined || Math.abs(number) > Number.MAX_SAFE_INTEGER || String(number) === text) return text;
  return Number(asText(number)) === number ? asText(number) : text;
}

export function checkSize(bytes: number): void {
  if (bytes > MAX_CONTENT_BYTES) fail(`ERR a result has at most ${MAX_CONTENT_BYTES} bytes: return fewer fields`);
}
