import type { ByteRange } from '../../lib/byte-range.ts';
import type { ValueType } from '../../storage/records/value-type.ts';
import type { BTree } from './btree/btree.ts';
import { FIELDS, ITEMS, type Layout, MEMBERS, RANKING, SCORES, SORTED_KEYS } from './btree/layout.ts';
import { TreeList } from './btree/tree-list.ts';
import { TreeMemberSet } from './btree/tree-member-set.ts';
import { TreeSortedMap } from './btree/tree-sorted-map.ts';
import { TreeSortedSet } from './btree/tree-sorted-set.ts';
import { TreeExpiringHash } from './field-expiry/tree-expiring-hash.ts';
import type { Hash, List, MemberSet, SortedMap, SortedSet } from './interfaces.ts';
import type { PackedElements } from './packed/packed-elements.ts';
import { PackedHash } from './packed/packed-hash.ts';
import { PackedList } from './packed/packed-list.ts';
import { PackedMemberSet } from './packed/packed-member-set.ts';
import { PackedSortedMap } from './packed/packed-sorted-map.ts';
import { PackedSortedSet } from './packed/packed-sorted-set.ts';
import type { PageNumber } from './pages/page-memory.ts';
import type { PageTable } from './pages/page-table.ts';

export interface Encoding {
  readonly size: number;
}

/** A small collection, packed into the value of its record like a listpack. */
export interface Packed {
  readonly elements: PackedElements;
}

/** A large collection, in one or two B+ trees. */
export interface Tree extends Encoding {
  /** Depends only on the content, so it is the same on all replicas. */
  readonly bytes: number;
  /** The first leaf of each tree, from which it can be rebuilt. These never change. */
  readonly roots: readonly PageNumber[];
  /** Hands the pages to `PageTable.freeReleased`. The collection must not be used afterwards. */
  release(): void;
}

/** The two encodings of a collection type. */
export interface Encodings<F extends Encoding> {
  readonly type: Exclude<ValueType, 'string'>;
  pack(value: ByteRange | undefined): F & Packed;
  /** One for each tree of the large encoding. */
  readonly layouts: readonly Layout[];
  /** @param trees restored trees, one for each layout; omitted for a new collection. */
  makeTree(pages: PageTable, trees?: readonly BTree[]): F & Tree;
  /** Copies a range of elements. In a list they are appended. */
  copy(from: F, to: F, position: number, count: number): void;
  /** Adjusts the value of the record before it is stored. */
  finish?(encoded: F, value: ByteRange): ByteRange;
}

export const HASH_ENCODINGS: Encodings<Hash> = {
  type: 'hash',
  pack: value => new PackedHash(value),
  layouts: [FIELDS],
  makeTree: (pages, trees) => new TreeExpiringHash(pages, trees),
  copy: (from, to, position, count) => from.visit(position, count, (field, value) => to.set(field, value)),
};

export const LIST_ENCODINGS: Encodings<List> = {
  type: 'list',
  pack: value => new PackedList(value),
  layouts: [ITEMS],
  makeTree: (pages, trees) => new TreeList(pages, trees),
  copy: (from, to, position, count) => from.visit(position, count, value => to.insert(to.size, value)),
};

export const SET_ENCODINGS: Encodings<MemberSet> = {
  type: 'set',
  pack: value => new PackedMemberSet(value),
  layouts: [MEMBERS],
  makeTree: (pages, trees) => new TreeMemberSet(pages, trees),
  copy: (from, to, position, count) => from.visit(position, count, member => to.add(member)),
};

export const SORTED_SET_ENCODINGS: Encodings<SortedSet> = {
  type: 'zset',
  pack: value => new PackedSortedSet(value),
  layouts: [SCORES, RANKING],
  makeTree: (pages, trees) => new TreeSortedSet(pages, trees),
  copy: (from, to, position, count) => from.visit(position, count, (member, score) => to.set(member, score)),
};

export const SORTED_MAP_ENCODINGS: Encodings<SortedMap> = {
  type: 'stream',
  pack: value => new PackedSortedMap(value),
  layouts: [SORTED_KEYS],
  makeTree: (pages, trees) => new TreeSortedMap(pages, trees),
  copy: (from, to, position, count) => from.visit(position, count, (key, value) => to.set(key, value)),
};

export const ENCODINGS = {
  hash: HASH_ENCODINGS,
  list: LIST_ENCODINGS,
  set: SET_ENCODINGS,
  zset: SORTED_SET_ENCODINGS,
  stream: SORTED_MAP_ENCODINGS,
} as const;
