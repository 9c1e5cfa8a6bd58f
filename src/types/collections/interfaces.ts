/*
 * The collection types, as commands see them.
 *
 * Elements are returned as views of the store's memory, valid until any key changes. `ReplyWriter.bulk` accepts them
 * directly: it copies them unless they are immutable. Arguments are copied.
 *
 * Every method takes at most O(log n) for n elements, plus O(1) per visited element. Positions start at 0. `visit`
 * stops at the end of the collection, and its callback must not modify any key.
 */

/**
 * `sum` marks the result of an increment. In a CRDT collection, concurrent increments then add up. `expiry` marks a
 * change of only a field's expiry, which does not override a concurrent write.
 */
export type Origin = 'sum' | 'expiry';

/** Iterates in insertion order while the hash is small; otherwise the order is unspecified. */
export interface Hash {
  readonly size: number;
  get(field: Uint8Array): Buffer | undefined;
  /** @returns whether the field is new. */
  set(field: Uint8Array, value: Uint8Array, origin?: Origin): boolean;
  /** @returns whether the hash had the field. */
  delete(field: Uint8Array): boolean;
  visit(from: number, count: number, each: (field: Buffer, value: Buffer) => void): void;
  /**
   * Visits about `count` fields, starting at a cursor (initially 0). A field that exists throughout the scan is always
   * visited.
   *
   * @returns the next cursor; 0 at the end.
   */
  scan(cursor: number, count: number, each: (field: Buffer, value: Buffer) => void): number;
}

/**
 * A hash in which fields may expire. Times are Unix milliseconds, or `NEVER`. An expired field is missing for `get`,
 * `set`, `delete`, `visit` and `scan`, but until it is removed it counts towards `size` and has a position. `set` clears
 * a field's expiry, unless its origin is `sum`.
 */
export interface ExpiringHash extends Hash {
  readonly expiredCount: number;
  /** The positions of a range of the expired fields, unsorted. */
  expiredPositions(from: number, count: number): number[];
  /** Of all fields, expired ones included. */
  readonly earliestExpiry: number;
  expiryOf(field: Uint8Array): number;
  /** The expiry that sets the same deadline again. */
  expiryToCopy(field: Uint8Array): number;
  /** The field must exist. @param expiry may be `absolute`. */
  expireAt(field: Uint8Array, expiry: number): void;
  /** Like `visit`, but includes expired fields. */
  visitWithExpiry(from: number, count: number, each: (field: Buffer, value: Buffer, atMs: number) => void): void;
}

/** True for every open hash that has a field with an expiry. */
export function isExpiring(hash: Hash): hash is ExpiringHash {
  return 'expiryOf' in hash;
}

export interface MemberSet {
  readonly size: number;
  has(member: Uint8Array): boolean;
  /** @returns whether the member is new. */
  add(member: Buffer): boolean;
  delete(member: Uint8Array): boolean;
  visit(from: number, count: number, each: (member: Buffer) => void): void;
  /** See `Hash.scan`. */
  scan(cursor: number, count: number, each: (member: Buffer) => void): number;
}

export interface List {
  readonly size: number;
  /** Undefined if the position is out of range. */
  at(position: number): Buffer | undefined;
  set(position: number, value: Uint8Array): void;
  /** Inserts before the element at this position; at the end for `size`. */
  insert(position: number, value: Uint8Array): void;
  remove(position: number, count: number): void;
  visit(from: number, count: number, each: (value: Buffer) => void): void;
  /** The positions in a range at which the value occurs, ascending. */
  positionsOf(value: Uint8Array, from: number, count: number): number[];
}

/** Members ordered by score, and by their bytes among equal scores. */
export interface SortedSet {
  readonly size: number;
  score(member: Uint8Array): number | undefined;
  /** Adds the member or updates its score. @returns whether it is new. */
  set(member: Uint8Array, score: number, origin?: Origin): boolean;
  /** Records a write that left the score unchanged. In a CRDT sorted set it wins over a concurrent removal. */
  confirm?(member: Uint8Array): void;
  delete(member: Uint8Array): boolean;
  remove(position: number, count: number): void;
  rank(member: Uint8Array): number | undefined;
  /** Counts the members with a lower score, or with `orEqual` also an equal one. */
  countBelow(score: number, orEqual: boolean): number;
  /** Counts the members that sort before `member`, or with `orEqual` up to it. Assumes that all scores are equal. */
  countBefore(member: Uint8Array, orEqual: boolean): number;
  visit(from: number, count: number, each: (member: Buffer, score: number) => void): void;
  /** See `Hash.scan`. */
  scan(cursor: number, count: number, each: (member: Buffer, score: number) => void): number;
}

/** A map ordered by key bytes. Streams are stored in one (`streams/stream.ts`). */
export interface SortedMap {
  readonly size: number;
  /** About the length of all keys and values. The same on all replicas. */
  readonly contentBytes: number;
  get(key: Uint8Array): Buffer | undefined;
  /** @param isLikelyLast only affects the speed. @returns whether the key is new. */
  set(key: Uint8Array, value: Uint8Array, isLikelyLast?: boolean): boolean;
  delete(key: Uint8Array): boolean;
  remove(position: number, count: number): void;
  countBefore(key: Uint8Array): number;
  visit(from: number, count: number, each: (key: Buffer, value: Buffer) => void): void;
}

/** Replaces `removed` chunks from a position on, by at least one. */
export interface Splice {
  readonly position: number;
  readonly removed: number;
  readonly added: readonly Uint8Array[];
}

/** The value of a module type (`commands/core/module-type.ts`). A change writes only the pages of the chunks that it replaces. */
export interface Chunks extends Pick<List, 'size' | 'at' | 'visit' | 'insert'> {
  /** Applies one or more splices in order. */
  splice(splices: readonly Splice[]): void;
}

/** A half-open range of positions in a list or sorted set. It is empty if `to <= from`. */
export interface Span {
  readonly from: number;
  readonly to: number;
}
