import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { ValueType } from '../../storage/records/value-type.ts';
import { type Hash, isExpiring, type List, type MemberSet, type SortedSet } from './interfaces.ts';

/**
 * Receives an element in the form in which all collections are copied: by `DUMP` and `RESTORE`, saves, loads, backups
 * and slot moves. What a type does not use is empty, or 0.
 *
 * | type | name | value | number |
 * | --- | --- | --- | --- |
 * | list; a module type | item; chunk | | |
 * | set, zset | member | | score |
 * | hash | field | value | expiry |
 * | stream | a key of its sorted map | value | |
 */
export type EachElement = (name: Buffer, value: Buffer, number: number) => void;

type CollectionType = Exclude<ValueType, 'string'>;

/** A collection of the type that is passed with it, in any encoding. */
export interface AnyCollection {
  readonly size: number;
}

export function visitElements(
  type: CollectionType,
  collection: AnyCollection,
  from: number,
  count: number,
  each: EachElement,
): void {
  if (type === 'zset') (collection as SortedSet).visit(from, count, (member, score) => each(member, NO_BYTES, score));
  else if (type === 'hash' || type === 'stream') {
    const hash = collection as Hash;
    if (isExpiring(hash)) hash.visitWithExpiry(from, count, each);
    else hash.visit(from, count, (field, value) => each(field, value, 0));
  } else (collection as List | MemberSet).visit(from, count, name => each(name, NO_BYTES, 0));
}

/** Returns a function that adds an element. Only an `ExpiringHash` keeps the expiry of a field. */
export function elementWriter(type: CollectionType, collection: AnyCollection): EachElement {
  if (type === 'set') return member => (collection as MemberSet).add(member);
  if (type === 'zset') return (member, _, score) => (collection as SortedSet).set(member, score);
  if (type !== 'hash' && type !== 'stream') return item => (collection as List).insert(collection.size, item);
  const hash = collection as Hash;
  if (!isExpiring(hash)) return (field, value) => hash.set(field, value);
  return (field, value, atMs) => {
    hash.set(field, value);
    hash.expireAt(field, atMs);
  };
}
