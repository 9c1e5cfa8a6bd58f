import { isModuleType, MODULE_TYPE_NAMES } from '../../../storage/records/value-type.ts';

/*
 * The keys of moving slots travel in chunks, which are part of log version 4. A key may span several pieces, and so
 * several chunks. Times are Unix milliseconds by the source's clock. From log version 7 on, an expiry may be `absolute`.
 *
 *     chunk     the source's time f64 · its number of changes f64 · pieces
 *     piece     `Piece` u8, then
 *       database  index u16 · whether its keys begin here u8
 *       key       key · `KEY_TYPES` u8 · elements, each after a 1 u8 · 0 u8 · whether it ends here u8 · expiry f64
 *       expired   key: its earlier pieces are void
 *     element   name · value · number f64
 *
 * Elements are those of `EachElement`, except as `isSequence` says.
 *
 * The items of an undo record begin with the index of their database, because home indexes differ between shards.
 */

export const Piece = { database: 0, key: 1, expired: 2 } as const;

export const KEY_TYPES = [
  'string',
  'list',
  'set',
  'zset',
  'hash',
  'expiring hash',
  'stream',
  ...MODULE_TYPE_NAMES,
] as const;
export type KeyType = (typeof KEY_TYPES)[number];

/** Whether the elements have no name, and a part of a string, an item or a chunk as their value. */
export function isSequence(type: KeyType): boolean {
  return type === 'string' || type === 'list' || isModuleType(type);
}
