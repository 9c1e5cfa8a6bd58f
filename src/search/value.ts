import type { ByteReader } from '../lib/byte-reader.ts';
import type { ByteWriter } from '../lib/byte-writer.ts';
import { parseDouble } from '../protocol/redis/parse-double.ts';
import { printfG } from '../protocol/redis/printf-g.ts';

/** A field of a document, or a property of a result. Throughout this folder, strings hold bytes in latin1. */
export type Value = null | number | string | readonly Value[];

/** The properties of one result. */
export type Row = Map<string, Value>;

const [NULL, NUMBER, STRING, LIST] = [0, 1, 2, 3];

export function encodeValue(out: ByteWriter, value: Value): void {
  if (value === null) out.u8(NULL);
  else if (typeof value === 'number') {
    out.u8(NUMBER);
    out.f64(value);
  } else if (typeof value === 'string') {
    out.u8(STRING);
    out.latin1(value);
  } else {
    out.u8(LIST);
    out.varint(value.length);
    for (const each of value) encodeValue(out, each);
  }
}

export function decodeValue(input: ByteReader): Value {
  const tag = input.u8();
  if (tag === NULL) return null;
  if (tag === NUMBER) return input.f64();
  if (tag === STRING) return input.latin1();
  const list: Value[] = [];
  for (let left = input.varint(); left > 0; left--) list.push(decodeValue(input));
  return list;
}

/** Decodes only the first element of a list. */
export function decodeFirst(input: ByteReader): Value {
  input.u8();
  input.varint();
  return decodeValue(input);
}

export function isTrue(value: Value): boolean {
  return typeof value === 'number' ? value !== 0 : value !== null && value.length > 0;
}

export function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value);
}

/** For lists of scalars. */
export function areSame(a: readonly Value[] | null = null, b: readonly Value[] | null = null): boolean {
  return a === null || b === null ? a === b : a.length === b.length && a.every((value, i) => value === b[i]);
}

/** An estimate of the heap that the value takes. */
export function heapBytesOf(value: Value): number {
  if (isList(value)) return value.reduce<number>((bytes, each) => bytes + heapBytesOf(each), 48);
  return 32 + (typeof value === 'string' ? value.length : 0);
}

/** An entry of a `Map` whose table has just doubled, without its key and value. */
export const MAP_ENTRY_BYTES = 56;

/** A `Map` of up to four entries. */
export const MAP_BYTES = 192;

export function heapBytesOfRow(row: Row): number {
  let bytes = MAP_BYTES;
  for (const [name, value] of row) bytes += MAP_ENTRY_BYTES + heapBytesOf(name) + heapBytesOf(value);
  return bytes;
}

/** V8 copies a shorter substring. */
const MIN_SLICED_LENGTH = 13;

/** A copy that takes only its `heapBytesOf`. A substring would keep the whole string in memory. */
export function detached(value: Value): Value {
  if (isList(value)) return value.map(detached);
  const maySlice = typeof value === 'string' && value.length >= MIN_SLICED_LENGTH;
  return maySlice ? Buffer.from(value, 'latin1').toString('latin1') : value;
}

const MAX_NUMBER_BYTES = 1_024;

export function asNumber(value: Value): number | undefined {
  if (typeof value === 'number') return value;
  return typeof value === 'string' && value.length <= MAX_NUMBER_BYTES ? parseDouble(value, false) : undefined;
}

/** As in Redis, a fraction has twelve digits. */
export function asText(value: Value): string {
  if (typeof value !== 'number') return typeof value === 'string' ? value : '';
  if (Number.isInteger(value) && Math.abs(value) < 2 ** 63) return BigInt(value).toString();
  return Number.isNaN(value) ? 'nan' : printfG(value, 12);
}

/** Null is the least value. A number and a string compare as numbers if they can, and lists by their first elements. */
export function compareValues(a: Value, b: Value): number {
  if (a === null || b === null) return Number(a !== null) - Number(b !== null);
  if (isList(a)) return compareValues(a[0] ?? null, b);
  if (isList(b)) return compareValues(a, b[0] ?? null);
  if (typeof a === typeof b) return a < b ? -1 : Number(a > b);
  const [x, y] = [asNumber(a), asNumber(b)];
  return x === undefined || y === undefined ? compareValues(asText(a), asText(b)) : compareValues(x, y);
}

function compareLists(a: readonly Value[], b: readonly Value[]): number {
  let order = 0;
  for (let i = 0; order === 0 && i < Math.min(a.length, b.length); i++) order = compareValues(a[i]!, b[i]!);
  return order || a.length - b.length;
}

/** The order of `SORTBY`: a missing value comes last in both directions. */
export function compareSortKeys(a: Value, b: Value, isDescending: boolean): number {
  if (isList(a) && isList(b)) return isDescending ? compareLists(b, a) : compareLists(a, b);
  return isDescending || a === null || b === null ? compareValues(b, a) : compareValues(a, b);
}
