/**
 * The format of a tree's elements. Each slot of a leaf starts with up to two 32-bit sort words. Elements are ordered by
 * these, then by the bytes of their keys. List elements are ordered only by position.
 */
export interface Layout {
  /** Stored in each leaf, in memory and on disk. */
  readonly id: number;
  /** The number of sort words: none for a list, one for a hash of the key, two for a score or a key prefix. */
  readonly sortWords: 0 | 1 | 2;
  /** How many sort words are derived from the key, and therefore not persisted. */
  readonly keyWords: 0 | 1 | 2;
  /** The words of a slot before the entry's offset: the sort words, then a score if that is the value. */
  readonly words: number;
  /** Whether an entry has a value after its key. */
  readonly hasValue: boolean;
}

/** The elements of a list, stored as keys. */
export const ITEMS: Layout = { id: 1, sortWords: 0, keyWords: 0, words: 0, hasValue: false };
/** The members of a set. */
export const MEMBERS: Layout = { id: 2, sortWords: 1, keyWords: 1, words: 1, hasValue: false };
/** The fields of a hash, with their values. */
export const FIELDS: Layout = { id: 3, sortWords: 1, keyWords: 1, words: 1, hasValue: true };
/** The members of a sorted set, with their scores. */
export const SCORES: Layout = { id: 4, sortWords: 1, keyWords: 1, words: 3, hasValue: false };
/** The members of a sorted set, ordered by their scores. */
export const RANKING: Layout = { id: 5, sortWords: 2, keyWords: 0, words: 2, hasValue: false };
/** The keys of a sorted map, with their values. */
export const SORTED_KEYS: Layout = { id: 6, sortWords: 2, keyWords: 2, words: 2, hasValue: true };

export const LAYOUTS: readonly Layout[] = [ITEMS, MEMBERS, FIELDS, SCORES, RANKING, SORTED_KEYS];

/** A sort word of a key: four of its bytes as an integer, padded with zeros. */
export function wordOfKey(key: Uint8Array, index: number): number {
  let word = 0;
  for (let at = 4 * index; at < 4 * index + 4; at++) word = (word << 8) | (at < key.length ? key[at]! : 0);
  return word >>> 0;
}
