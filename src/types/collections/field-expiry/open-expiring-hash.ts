import type { ByteRange } from '../../../lib/byte-range.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { EarliestDeadlines } from '../../../storage/records/deadline.ts';
import { NEVER } from '../../../storage/records/record.ts';
import { deadlineOf, dueBy, dueMsOf, expiredUntil, expiryOf, unixMsOf } from '../../dataset/deadline-times.ts';
import { digestWith } from '../../dataset/running-digest.ts';
import type { SharedState } from '../../dataset/shared-state.ts';
import { FIELDS, RANKING, SCORES } from '../btree/layout.ts';
import type { Encodings } from '../encodings.ts';
import type { ExpiringHash, Origin } from '../interfaces.ts';
import { type CollectionHost, HAS_DEADLINES, type OpenCollection } from '../open-collection.ts';
import { OpenHash } from '../open-hash.ts';
import { copyWithDeadlines, type HashWithDeadlines } from './deadlines.ts';
import { PackedExpiringHash } from './packed-expiring-hash.ts';
import { TreeExpiringHash } from './tree-expiring-hash.ts';

export const EXPIRING_HASH_ENCODINGS: Encodings<HashWithDeadlines> = {
  type: 'hash',
  pack: value => new PackedExpiringHash(value),
  layouts: [FIELDS, SCORES, RANKING],
  makeTree: (pages, trees) => new TreeExpiringHash(pages, trees),
  copy: copyWithDeadlines,
  finish(encoded, value) {
    if (!encoded.earliest.isEmpty) value.bytes[value.start]! |= HAS_DEADLINES;
    else if (encoded instanceof PackedExpiringHash) {
      const { elements } = encoded.toPlain();
      elements.flags = value.bytes[value.start]!;
      return elements;
    }
    return value;
  },
};

const DEADLINE = Buffer.alloc(8);

/**
 * An open hash that has, or is about to get, fields that expire.
 *
 * Only the replying replica runs a read, so a read must not delete anything. An expired field is therefore hidden until
 * the leader's active expiry removes it (`removeExpired`) or a write replaces it. Without its last deadline the hash is
 * stored as a plain one again.
 */
export class OpenExpiringHash extends OpenHash implements ExpiringHash {
  declare readonly collection: OpenCollection<HashWithDeadlines>;
  /** Whether `set` has overwritten a field that had expired. */
  hasReplacedExpired = false;
  readonly #shared: SharedState;

  constructor(key: Buffer, value: ByteRange | undefined, host: CollectionHost, shared: SharedState) {
    super(key, value, EXPIRING_HASH_ENCODINGS, host);
    this.#shared = shared;
  }

  get earliest(): EarliestDeadlines {
    return this.collection.encoded.earliest;
  }

  /** Copies expired fields too, so that the copy of a hash that exists is never empty. */
  copyFrom(other: OpenExpiringHash, position: number, count: number): void {
    other.#visitStored(position, count, (field, value, deadline) => {
      super.set(field, value);
      this.#setDeadline(field, deadline);
    });
  }

  override get(field: Uint8Array): Buffer | undefined {
    return this.#isExpired(field) ? undefined : super.get(field);
  }

  /** Clears the field's expiry, unless the value is the result of an increment. */
  override set(field: Uint8Array, value: Uint8Array, origin?: Origin): boolean {
    const wasExpired = this.#isExpired(field);
    this.hasReplacedExpired ||= wasExpired;
    const isNew = super.set(field, value, origin);
    if (wasExpired || origin !== 'sum') this.#setDeadline(field, NEVER);
    return isNew || wasExpired;
  }

  override delete(field: Uint8Array): boolean {
    return !this.#isExpired(field) && this.#remove(field);
  }

  override visit(from: number, count: number, each: (field: Buffer, value: Buffer) => void): void {
    super.visit(from, count, this.#skippingExpired(each));
  }

  override scan(cursor: number, count: number, each: (field: Buffer, value: Buffer) => void): number {
    return super.scan(cursor, count, this.#skippingExpired(each));
  }

  get expiredCount(): number {
    const { time, local } = this.#shared.context;
    const byLog = this.collection.encoded.countDue(dueBy(time.ms, time));
    if (local === undefined || local.nowMs <= time.ms) return byLog;
    const byLocalClock = this.collection.encoded.countDue(dueBy(local.nowMs, time));
    return byLocalClock > byLog && this.#hasPassed(local.nowMs) ? byLocalClock : byLog;
  }

  expiredPositions(from: number, count: number): number[] {
    const until = expiredUntil(this.#shared.context);
    this.collection.willVisit(from, count);
    return this.collection.encoded
      .dueFields(until, from, count)
      .map(field => this.collection.encoded.positionOf(field));
  }

  get earliestExpiry(): number {
    const { relative, absolute } = this.earliest;
    const atMs = Math.min(this.#toUnixTime(relative), this.#toUnixTime(absolute));
    return Number.isFinite(atMs) ? atMs : NEVER;
  }

  expiryOf(field: Uint8Array): number {
    return this.#toUnixTime(this.collection.encoded.deadlineOf(field));
  }

  expiryToCopy(field: Uint8Array): number {
    return expiryOf(this.collection.encoded.deadlineOf(field), this.#shared.context.time);
  }

  expireAt(field: Uint8Array, expiry: number): void {
    this.collection.report?.(field, NO_BYTES, 'expiry');
    this.#setDeadline(field, deadlineOf(expiry, this.#shared.context.time));
  }

  visitWithExpiry(from: number, count: number, each: (field: Buffer, value: Buffer, atMs: number) => void): void {
    this.#visitStored(from, count, (field, value, deadline) => each(field, value, this.#toUnixTime(deadline)));
  }

  /** Like `visitWithExpiry`, with the results of `expiryToCopy`. */
  visitToCopy(from: number, count: number, each: (field: Buffer, value: Buffer, expiry: number) => void): void {
    const { time } = this.#shared.context;
    this.#visitStored(from, count, (field, value, deadline) => each(field, value, expiryOf(deadline, time)));
  }

  /** Deletes fields that have expired by the log's clock. @returns how many. */
  removeExpired(limit: number): number {
    const { time } = this.#shared.context;
    const due = this.collection.encoded.dueFields(dueBy(time.ms, time), 0, limit);
    for (const field of due) this.#remove(field);
    return due.length;
  }

  #visitStored(from: number, count: number, each: (field: Buffer, value: Buffer, deadline: number) => void): void {
    super.visit(from, count, (field, value) => each(field, value, this.collection.encoded.deadlineOf(field)));
  }

  #remove(field: Uint8Array): boolean {
    this.#setDeadline(field, NEVER);
    return super.delete(field);
  }

  #setDeadline(field: Uint8Array, deadline: number): void {
    if (this.collection.encoded.deadlineOf(field) === deadline) return;
    // The first deadline of a packed hash makes all its values longer.
    if (deadline !== NEVER) this.collection.convertIfNeeded(0);
    this.collection.encoded.setDeadline(field, deadline);
    DEADLINE.writeDoubleLE(deadline);
    this.collection.digest = digestWith(this.collection.digest, 0, DEADLINE);
    this.collection.markChanged(field);
  }

  #skippingExpired(each: (field: Buffer, value: Buffer) => void): (field: Buffer, value: Buffer) => void {
    if (this.expiredCount === 0) return each;
    return (field, value) => {
      if (!this.#isExpired(field)) each(field, value);
    };
  }

  #isExpired(field: Uint8Array): boolean {
    return this.#hasPassed(dueMsOf(this.collection.encoded.deadlineOf(field), this.#shared.context.time));
  }

  /** As for keys, a deadline that has passed only by the local clock sends a read through the log. */
  #hasPassed(dueMs: number): boolean {
    const { time, local } = this.#shared.context;
    if (dueMs <= time.ms) return true;
    if (local === undefined || dueMs > local.nowMs) return false;
    if (!local.expiresKeys) this.#shared.hasReadExpiring = true;
    return local.expiresKeys;
  }

  #toUnixTime(deadline: number): number {
    return unixMsOf(deadline, this.#shared.context.time);
  }
}

/** Undefined for any other kind of collection. */
export function expiringHashOf(collection: OpenCollection | undefined): OpenExpiringHash | undefined {
  return collection?.encodings === EXPIRING_HASH_ENCODINGS ? (collection.typed as OpenExpiringHash) : undefined;
}
