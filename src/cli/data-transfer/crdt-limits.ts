import { MAX_COLLECTION_KEY_BYTES, MAX_FIELD_BYTES, MAX_FIELDS } from '../../keyspaces/crdt/limits.ts';
import { CRDT_TYPES, type ValueType } from '../../store/records/value-type.ts';
import type { ChunkedValue, ValuePart } from './value-parts.ts';

/**
 * Reads a whole collection that is bound for a keyspace with CRDT collections. Such a keyspace would reject an
 * oversized collection only partway through, so all parts are validated before the first is sent.
 *
 * @returns the parts, or a description of the kind of collection that the keyspace rejects.
 */
export async function partsWithinLimits(key: Uint8Array, value: ChunkedValue): Promise<readonly ValuePart[] | string> {
  const parts: ValuePart[] = [];
  let elements = 0;
  let violation = keyViolation(key, value.type);
  for await (const part of value.parts) {
    elements += part.elements;
    violation ??= elementViolation(elements, part);
    if (violation === undefined) parts.push(part);
  }
  return violation ?? parts;
}

function keyViolation(key: Uint8Array, type: ValueType): string | undefined {
  if (!CRDT_TYPES.some(each => each === type)) return 'lists and streams';
  if (key.length <= MAX_COLLECTION_KEY_BYTES) return undefined;
  return `collections with a key of more than ${MAX_COLLECTION_KEY_BYTES} bytes`;
}

function elementViolation(count: number, { longestName = 0, expiring = 0 }: ValuePart): string | undefined {
  if (expiring > 0) return 'hashes with fields that expire';
  if (count > MAX_FIELDS) return `collections of more than ${MAX_FIELDS} elements`;
  if (longestName <= MAX_FIELD_BYTES) return undefined;
  return `collections with a field or member of more than ${MAX_FIELD_BYTES} bytes`;
}
