import type { JsonNode } from '../../types/json/text/json-node.ts';
import { fail } from '../errors.ts';
import { asPoint, coordinatesIn } from '../point.ts';
import type { Field } from '../schema/field.ts';
import { asNumber } from '../value.ts';
import { vectorBytes } from '../vector/vector-spec.ts';

const MAX_PORTABLE_POINT_BYTES = 128;

const USES_OF_KIND: Partial<Record<JsonNode['kind'], string>> = {
  string: 'String type can represent only TEXT, TAG, GEO or GEOMETRY field',
  number: 'Numeric type can represent only NUMERIC field',
  boolean: 'Boolean type can represent only TAG field',
  object: 'Object type can represent only GEOMETRY fields',
};

/** @param isListed whether the value is in an array, or one of several matches. @throws CommandError */
export function checkKind({ type }: Field, { kind }: JsonNode, isListed: boolean): void {
  if (kind === (type === 'NUMERIC' ? 'number' : 'string') || (type === 'TAG' && kind === 'boolean')) return;
  if (!isListed) fail(`SEARCH_JSON_TYPE_INVALID Invalid JSON type: ${USES_OF_KIND[kind]}`);
  fail(`SEARCH_VALUE_BAD ${type} fields can only contain ${type === 'NUMERIC' ? 'numeric' : 'strings'} or nulls`);
}

/** @throws CommandError */
export function validated({ type, vector }: Field, text: string): number | string {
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
export function isPortable({ type }: Field, text: string): boolean {
  if (type === 'GEO') return text.length <= MAX_PORTABLE_POINT_BYTES && /^[^\s,]+[ ,] *[^\s,]+$/.test(text);
  if (type !== 'NUMERIC') return true;
  const number = asNumber(text);
  return /^\S/.test(text) && ((Number.isFinite(number) && number !== 0) || !/^[^ep]*[1-9]/i.test(text));
}
