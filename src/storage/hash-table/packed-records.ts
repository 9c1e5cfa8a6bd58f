import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { type Dot, EMPTY_VECTOR, type VersionVector } from '../../cluster/clocks/vector-clock.ts';
import { assert } from '../../lib/assert.ts';
import { copyBytes, copyOfRange } from '../../lib/byte-range.ts';
import { isFieldKey, isFieldMapKey } from '../../lib/field-key.ts';
import { isReused, stable } from '../../lib/own-bytes.ts';
import { type BlobRef, Blobs } from '../allocator/blobs.ts';
import { Slab } from '../allocator/slab.ts';
import { type BlockRef, NO_BLOCK, type SlabPage } from '../allocator/slab-page.ts';
import type { Counter, Lifetimes } from '../records/counter-crdt.ts';
import { isPromotedMap, isSpentMap, oldestStampInMap } from '../records/field-map.ts';
import { type Expiry, NEVER, type StoredRecord } from '../records/record.ts';
import type { RecordDraft, VectorDraft } from '../records/record-draft.ts';
import type { ValueSink } from '../records/value-type.ts';
import { HitCounter } from './hit-counter.ts';
import { PackedCounters } from './packed-counters.ts';
import type { RecordCursor } from './record-cursor.ts';
import {
  ACTOR_SHIFT,
  BLOB_WORDS,
  COUNTER_BLOB,
  EXPIRES,
  EXPIRY_DOT,
  expiryActorWord,
  HAS_VALUE,
  HITS_SHIFT,
  KEY_BLOB,
  LARGE,
  largeWord,
  MAX_ACTORS,
  MAX_INLINE_KEY,
  MAX_INLINE_VALUE,
  prefixBytes,
  SHAPE_MASK,
  VALUE_BLOB,
  VECTOR_MASK,
  vectorDouble,
  vectorWord,
} from './record-layout.ts';

/** A record's position in the store; 0 for none. Valid until the store changes. */
export type RecordRef = BlockRef;

/** `PackedRecords` without the changes that must go through the store. */
export type RecordReader = Omit<
  PackedRecords,
  'add' | 'replace' | 'reuse' | 'replaceValue' | 'remove' | 'relocateBlobs' | 'blobs' | 'clear' | 'countHit'
>;

const LENGTH_BITS = 16;
const LENGTH_MASK = 0xffff;

/** Encodes records into slab blocks and reads them field by field. `record-layout.ts` describes the format. */
export class PackedRecords {
  readonly #slab: Slab;
  /** The parts of records that are not in their blocks. */
  readonly blobs = new Blobs(new Slab());
  readonly #counters = new PackedCounters(this.blobs);
  readonly #hitCounter = new HitCounter();
  /** Set before the first field map is added. Most stores have none, and never look for one. */
  hasFieldMaps = false;

  constructor(slab: Slab) {
    this.#slab = slab;
  }

  get hasCounters(): boolean {
    return this.#counters.count > 0;
  }

  /** Packs the draft into a new block. */
  add(key: Uint8Array, draft: RecordDraft): RecordRef {
    const shape = shapeOf(key, draft);
    const ref = this.#slab.allocate(packedBytes(shape, key, draft));
    this.#write(ref, shape, key, draft, false);
    return ref;
  }

  /** Packs the draft in place of `ref`, a record of the same key. @returns the record's new ref. */
  replace(ref: RecordRef, key: Uint8Array, draft: RecordDraft): RecordRef {
    const shape = shapeOf(key, draft);
    const held = this.#shapeOf(ref);
    if (((shape | held) & LARGE) === 0 && !draft.valueInPlace && this.#slab.fits(ref, packedBytes(shape, key, draft))) {
      this.#write(ref, shape, key, draft, shape === held);
      return ref;
    }
    const moved = this.add(key, draft);
    this.remove(ref);
    return moved;
  }

  /**
   * Gives a record a later value of the same actor, in place, if it has no expiry and no counter. Counts as a hit.
   *
   * @returns the former timestamp; `NO_STAMP`, without a change, for any other write, or if it needs another block.
   */
  replaceValue(ref: RecordRef, value: Uint8Array, stamp: Stamp, actor: ActorIndex): Stamp {
    const page = this.#slab.pageOf(ref);
    const { words, doubles } = page;
    const at = page.wordOffset(ref);
    const shape = words[at + 1]! & SHAPE_MASK;
    const keyLength = words[at]! & LENGTH_MASK;
    const former = doubles[page.doubleOffset(ref) + 1]!;
    const valueAt = prefixBytes(shape) + keyLength;
    if ((shape & ~VECTOR_MASK) !== HAS_VALUE || this.actorOf(ref) !== actor || former >= stamp) return NO_STAMP;
    if (value.length > MAX_INLINE_VALUE || !this.#slab.fits(ref, valueAt + value.length)) return NO_STAMP;
    words[at] = (value.length << LENGTH_BITS) | keyLength;
    doubles[page.doubleOffset(ref) + 1] = stamp;
    copyBytes(value, 0, page.bytes, page.byteOffset(ref) + valueAt, value.length);
    this.countHit(ref);
    return former;
  }

  /** Reads the header of the cursor's record. */
  decode(cursor: RecordCursor): void {
    const { ref } = cursor;
    const page = this.#slab.pageOf(ref);
    const lengths = page.words[page.wordOffset(ref)]!;
    const header = page.words[page.wordOffset(ref) + 1]!;
    const large = header & LARGE ? this.#largeValue(ref) : undefined;
    cursor.actor = (header >>> ACTOR_SHIFT) & (MAX_ACTORS - 1);
    cursor.expiryAtMs = header & EXPIRES ? page.doubles[page.doubleOffset(ref) + 2]! : NEVER;
    cursor.bytes = large ?? page.bytes;
    cursor.start =
      large === undefined ? page.byteOffset(ref) + prefixBytes(header & SHAPE_MASK) + (lengths & LENGTH_MASK) : 0;
    cursor.end = large?.length ?? cursor.start + (lengths >>> LENGTH_BITS);
  }

  /**
   * Rewrites the header of the cursor's record for a new value of this length, which the caller then copies to the
   * cursor's range. Counts as a hit.
   *
   * @returns false, without a change, if that needs another shape or block.
   */
  reuse(cursor: RecordCursor, length: number, stamp: Stamp, expiryAtMs: number): boolean {
    const { ref, start } = cursor;
    const page = this.#slab.pageOf(ref);
    const { words, doubles } = page;
    const at = page.wordOffset(ref);
    if ((words[at + 1]! & SHAPE_MASK) !== (expiryAtMs === NEVER ? HAS_VALUE : HAS_VALUE | EXPIRES)) return false;
    if (start + length !== cursor.end) {
      if (length > MAX_INLINE_VALUE || !this.#slab.fits(ref, start + length - page.byteOffset(ref))) return false;
      words[at] = (length << LENGTH_BITS) | (words[at]! & LENGTH_MASK);
      cursor.end = start + length;
    }
    doubles[page.doubleOffset(ref) + 1] = stamp;
    if (expiryAtMs !== NEVER) doubles[page.doubleOffset(ref) + 2] = expiryAtMs;
    cursor.expiryAtMs = expiryAtMs;
    this.countHit(ref);
    return true;
  }

  remove(ref: RecordRef): void {
    if (this.#shapeOf(ref) & LARGE) this.#freeBlobs(ref);
    this.#slab.free(ref);
  }

  #freeBlobs(ref: RecordRef): void {
    for (let part = 0; part < BLOB_WORDS; part++) {
      const blob = this.#blobOf(ref, part);
      if (blob !== NO_BLOCK) (part === COUNTER_BLOB ? this.#counters : this.blobs).free(blob);
    }
  }

  /** Moves the record's blobs out of pages that are being evacuated. */
  relocateBlobs(ref: RecordRef): void {
    const shape = this.#shapeOf(ref);
    if ((shape & LARGE) === 0) return;
    const page = this.#slab.pageOf(ref);
    const first = page.wordOffset(ref) + largeWord(shape);
    for (let at = first; at < first + BLOB_WORDS; at++)
      if (page.words[at] !== NO_BLOCK) page.words[at] = this.blobs.relocate(page.words[at]!);
    this.#counters.dropCache();
  }

  /** Call after clearing the slab. */
  clear(): void {
    this.blobs.clear();
    this.#counters.clear();
  }

  hasValue(ref: RecordRef): boolean {
    return (this.#shapeOf(ref) & HAS_VALUE) !== 0;
  }

  /** Whether the record was deleted, its value was dropped after it expired, or it is a field map that shows no field. */
  isTombstone(ref: RecordRef): boolean {
    return (this.#shapeOf(ref) & HAS_VALUE) === 0 || (this.hasFieldMaps && this.#readMap(ref, isSpentMap) === true);
  }

  /** Whether the record has a value that has not expired. */
  isLive(ref: RecordRef, wallMs: number): boolean {
    if (!this.hasValue(ref)) return false;
    const atMs = this.expiryAtMs(ref);
    return atMs === NEVER || atMs > wallMs;
  }

  /** Whether a fast clock dropped the value before its expiry. The record then does not show whether the key exists. */
  isPrematurelyExpired(ref: RecordRef, wallMs: number): boolean {
    return !this.hasValue(ref) && this.expiryAtMs(ref) > wallMs;
  }

  /** The highest timestamp of the record's value and expiry. A new write must exceed it to win. */
  newestStampOf(ref: RecordRef): Stamp {
    return Math.max(this.stampOf(ref), this.expiryStamp(ref));
  }

  bytesOf(ref: RecordRef): number {
    return this.lengthWithoutValue(ref) + this.valueLength(ref);
  }

  isField(ref: RecordRef): boolean {
    return this.#firstKeyByte(ref) === 0 && isFieldKey(this.keyView(ref));
  }

  /** The key of a collection is never so long that it is in a blob. */
  isFieldMap(ref: RecordRef): boolean {
    if (!this.hasFieldMaps) return false;
    const page = this.#slab.pageOf(ref);
    const start = page.byteOffset(ref) + prefixBytes(this.#shapeOf(ref));
    return isFieldMapKey(page.bytes, start, page.words[page.wordOffset(ref)]! & LENGTH_MASK);
  }

  isPromotedMap(ref: RecordRef): boolean {
    return this.#readMap(ref, isPromotedMap) === true;
  }

  /** Reads the header of a field map; undefined for any other record. */
  #readMap<T>(ref: RecordRef, read: (bytes: Buffer, start: number) => T): T | undefined {
    if (!this.isFieldMap(ref)) return undefined;
    const page = this.#slab.pageOf(ref);
    const large = this.#largeValue(ref);
    return large === undefined ? read(page.bytes, this.#valueStart(ref, page)) : read(large, 0);
  }

  /** The timestamp of the first write that the record is built on. A flush up to a lower one leaves it unchanged. */
  beginningOf(ref: RecordRef): Stamp {
    const ofMap = this.hasFieldMaps ? this.#readMap(ref, oldestStampInMap) : undefined;
    if (ofMap !== undefined) return ofMap;
    const counter = this.#counterBlob(ref);
    return counter === NO_BLOCK
      ? this.stampOf(ref)
      : Math.min(this.stampOf(ref), this.#counters.oldestStampOf(counter));
  }

  stampOf(ref: RecordRef): Stamp {
    const page = this.#slab.pageOf(ref);
    return page.doubles[page.doubleOffset(ref) + 1]!;
  }

  actorOf(ref: RecordRef): ActorIndex {
    const page = this.#slab.pageOf(ref);
    return (page.words[page.wordOffset(ref) + 1]! >>> ACTOR_SHIFT) & (MAX_ACTORS - 1);
  }

  /** The record's hit counter (`hit-counter.ts`). Reads and overwrites raise it, and eviction lowers it. */
  hitsOf(ref: RecordRef): number {
    const page = this.#slab.pageOf(ref);
    return page.words[page.wordOffset(ref) + 1]! >>> HITS_SHIFT;
  }

  setHits(ref: RecordRef, hits: number): void {
    const page = this.#slab.pageOf(ref);
    const { words } = page;
    const at = page.wordOffset(ref) + 1;
    words[at] = (words[at]! & ((1 << HITS_SHIFT) - 1)) | (hits << HITS_SHIFT);
  }

  countHit(ref: RecordRef): void {
    const page = this.#slab.pageOf(ref);
    const { words } = page;
    const at = page.wordOffset(ref) + 1;
    if (this.#hitCounter.counts(words[at]! >>> HITS_SHIFT)) words[at]! += 1 << HITS_SHIFT;
  }

  dotOf(ref: RecordRef): Dot {
    return { actor: this.actorOf(ref), stamp: this.stampOf(ref) };
  }

  /** Whether the record has an expiry register. `PERSIST` leaves one that says `NEVER`. */
  hasExpiry(ref: RecordRef): boolean {
    return (this.#shapeOf(ref) & EXPIRES) !== 0;
  }

  hasExpiryDot(ref: RecordRef): boolean {
    return (this.#shapeOf(ref) & EXPIRY_DOT) !== 0;
  }

  /** Unix milliseconds; `NEVER` without an expiry. */
  expiryAtMs(ref: RecordRef): number {
    const page = this.#slab.pageOf(ref);
    return this.hasExpiry(ref) ? page.doubles[page.doubleOffset(ref) + 2]! : NEVER;
  }

  /** The timestamp of the expiry's dot, which is the value's dot if both were written together. */
  expiryStamp(ref: RecordRef): Stamp {
    const page = this.#slab.pageOf(ref);
    return this.hasExpiryDot(ref) ? page.doubles[page.doubleOffset(ref) + 3]! : this.stampOf(ref);
  }

  /** The actor of the expiry's dot, which is the value's dot if both were written together. */
  expiryActor(ref: RecordRef): ActorIndex {
    const shape = this.#shapeOf(ref);
    if ((shape & EXPIRY_DOT) === 0) return this.actorOf(ref);
    const page = this.#slab.pageOf(ref);
    return page.words[page.wordOffset(ref) + expiryActorWord(shape)]!;
  }

  expiryOf(ref: RecordRef): Expiry | undefined {
    if (!this.hasExpiry(ref)) return undefined;
    const dot = { actor: this.expiryActor(ref), stamp: this.expiryStamp(ref) };
    return { dot, atMs: this.expiryAtMs(ref) };
  }

  vectorOf(ref: RecordRef): VersionVector {
    const shape = this.#shapeOf(ref);
    const size = shape & VECTOR_MASK;
    if (size === 0) return EMPTY_VECTOR;
    const page = this.#slab.pageOf(ref);
    const { doubles, words } = page;
    const stamps = page.doubleOffset(ref) + vectorDouble(shape);
    const actors = page.wordOffset(ref) + vectorWord(shape);
    const vector = new Map<ActorIndex, Stamp>();
    for (let i = 0; i < size; i++) vector.set(words[actors + i]!, doubles[stamps + i]!);
    return vector;
  }

  joinVector(ref: RecordRef, into: VectorDraft): void {
    const shape = this.#shapeOf(ref);
    const page = this.#slab.pageOf(ref);
    const { doubles, words } = page;
    const stamps = page.doubleOffset(ref) + vectorDouble(shape);
    const actors = page.wordOffset(ref) + vectorWord(shape);
    for (let i = 0; i < (shape & VECTOR_MASK); i++) into.add(words[actors + i]!, doubles[stamps + i]!);
  }

  /** Whether the record's vector equals this one, which must be bounded and sorted. */
  vectorIs(ref: RecordRef, vector: VectorDraft): boolean {
    const shape = this.#shapeOf(ref);
    if ((shape & VECTOR_MASK) !== vector.size) return false;
    const page = this.#slab.pageOf(ref);
    const { doubles, words } = page;
    const stamps = page.doubleOffset(ref) + vectorDouble(shape);
    const actors = page.wordOffset(ref) + vectorWord(shape);
    for (let i = 0; i < vector.size; i++) {
      if (words[actors + i] !== vector.actors[i] || doubles[stamps + i] !== vector.stamps[i]) return false;
    }
    return true;
  }

  /** Undefined if the key was never incremented. */
  counterOf(ref: RecordRef): Counter | undefined {
    const counter = this.#counterBlob(ref);
    return counter === NO_BLOCK ? undefined : this.#counters.read(counter);
  }

  lifetimesOf(ref: RecordRef): Lifetimes | undefined {
    const counter = this.#counters.hadLifetimes ? this.#counterBlob(ref) : NO_BLOCK;
    return counter === NO_BLOCK ? undefined : this.#counters.lifetimesOf(counter);
  }

  /** Like `expiryAtMs`, but earlier if a generation of a counter expires before the key. */
  firstExpiryAtMs(ref: RecordRef): number {
    return this.lifetimesOf(ref)?.earlyEndMs || this.expiryAtMs(ref);
  }

  hasCounter(ref: RecordRef): boolean {
    return this.#counterBlob(ref) !== NO_BLOCK;
  }

  /** `Counter.mark`; 0 without a counter. */
  markOf(ref: RecordRef): number {
    const counter = this.#counterBlob(ref);
    return counter === NO_BLOCK ? 0 : this.#counters.markOf(counter);
  }

  /** Most stores have no counters, and skip the lookup on each write. */
  #counterBlob(ref: RecordRef): BlobRef {
    return this.#counters.count === 0 ? NO_BLOCK : this.#blobOf(ref, COUNTER_BLOB);
  }

  /** A copy of the record. @param value saves the copy of its value. */
  read(ref: RecordRef, value = this.valueOf(ref)): StoredRecord {
    const dot = this.dotOf(ref);
    return { dot, value, vector: this.vectorOf(ref), expiry: this.expiryOf(ref), counter: this.counterOf(ref) };
  }

  /** Prefetches the record's first 128 bytes, which may span three cache lines. */
  load(ref: RecordRef): number {
    const page = this.#slab.pageOf(ref);
    const { words } = page;
    const at = page.wordOffset(ref);
    const last = at + (page.blockBytes >> 2) - 1;
    return words[at]! ^ words[Math.min(at + 16, last)]! ^ words[Math.min(at + 31, last)]!;
  }

  /** Prefetches the counter of a record that has been loaded. */
  loadCounter(ref: RecordRef): number {
    return this.#blobLength(ref, COUNTER_BLOB);
  }

  keyEquals(ref: RecordRef, key: Uint8Array): boolean {
    const page = this.#slab.pageOf(ref);
    const at = page.wordOffset(ref);
    const shape = page.words[at + 1]! & SHAPE_MASK;
    if ((shape & LARGE) !== 0 && key.length > MAX_INLINE_KEY) {
      return this.#hasLargeKey(ref, shape) && this.keyView(ref).equals(key);
    }
    if ((page.words[at]! & LENGTH_MASK) !== key.length || this.#hasLargeKey(ref, shape)) return false;
    const { bytes } = page;
    const start = page.byteOffset(ref) + prefixBytes(shape);
    for (let i = 0; i < key.length; i++) if (bytes[start + i] !== key[i]) return false;
    return true;
  }

  /** A copy of the key. */
  keyOf(ref: RecordRef): Buffer {
    const shape = this.#shapeOf(ref);
    if (this.#hasLargeKey(ref, shape)) return Buffer.from(this.keyView(ref));
    const page = this.#slab.pageOf(ref);
    return copyOfRange(page.bytes, page.byteOffset(ref) + prefixBytes(shape), this.#valueStart(ref, page));
  }

  /** A view of the key, valid until the store changes. */
  keyView(ref: RecordRef): Buffer {
    const shape = this.#shapeOf(ref);
    if (this.#hasLargeKey(ref, shape)) return this.blobs.view(this.#blobOf(ref, KEY_BLOB));
    const page = this.#slab.pageOf(ref);
    const start = page.byteOffset(ref) + prefixBytes(shape);
    return page.view(start, page.words[page.wordOffset(ref)]! & LENGTH_MASK);
  }

  /** Allocates no view. Arbitrary for an empty key. */
  #firstKeyByte(ref: RecordRef): number | undefined {
    const shape = this.#shapeOf(ref);
    if (this.#hasLargeKey(ref, shape)) return this.keyView(ref)[0];
    const page = this.#slab.pageOf(ref);
    return page.bytes[page.byteOffset(ref) + prefixBytes(shape)];
  }

  lengthWithoutValue(ref: RecordRef): number {
    const shape = this.#shapeOf(ref);
    const page = this.#slab.pageOf(ref);
    const inlineBytes = prefixBytes(shape) + (page.words[page.wordOffset(ref)]! & LENGTH_MASK);
    if ((shape & LARGE) === 0) return inlineBytes;
    return inlineBytes + this.#blobLength(ref, KEY_BLOB) + this.#blobLength(ref, COUNTER_BLOB);
  }

  /** Length in bytes; 0 without a value. */
  valueLength(ref: RecordRef): number {
    const page = this.#slab.pageOf(ref);
    return page.words[page.wordOffset(ref)]! >>> LENGTH_BITS || this.#blobLength(ref, VALUE_BLOB);
  }

  /** Passes the record's value to the sink without a copy. @returns whether the sink may keep it. */
  writeValue(ref: RecordRef, sink: ValueSink): boolean {
    const page = this.#slab.pageOf(ref);
    const header = page.words[page.wordOffset(ref) + 1]!;
    assert(header & HAS_VALUE, 'Cannot write a value: the record is a tombstone');
    const large = header & LARGE ? this.#largeValue(ref) : undefined;
    const start = this.#valueStart(ref, page);
    const isImmutable = large !== undefined && !isReused(large);
    if (isImmutable) sink.bulk(large);
    else if (large !== undefined) sink.bulkRange(large, 0, large.length);
    else sink.bulkRange(page.bytes, start, start + (page.words[page.wordOffset(ref)]! >>> LENGTH_BITS));
    return isImmutable;
  }

  /** A view of the value, valid until the store changes. The record must have a value. */
  valueView(ref: RecordRef): Buffer {
    const large = this.#largeValue(ref);
    if (large !== undefined) return large;
    const page = this.#slab.pageOf(ref);
    return page.view(this.#valueStart(ref, page), page.words[page.wordOffset(ref)]! >>> LENGTH_BITS);
  }

  /** A value that the caller may keep: a copy, or the immutable large Buffer. Undefined for a tombstone. */
  valueOf(ref: RecordRef): Uint8Array | undefined {
    if (!this.hasValue(ref)) return undefined;
    const large = this.#largeValue(ref);
    if (large !== undefined) return stable(large);
    const page = this.#slab.pageOf(ref);
    const start = this.#valueStart(ref, page);
    return copyOfRange(page.bytes, start, start + this.valueLength(ref));
  }

  #shapeOf(ref: RecordRef): number {
    const page = this.#slab.pageOf(ref);
    return page.words[page.wordOffset(ref) + 1]! & SHAPE_MASK;
  }

  #valueStart(ref: RecordRef, page: SlabPage): number {
    const at = page.wordOffset(ref);
    return page.byteOffset(ref) + prefixBytes(page.words[at + 1]! & SHAPE_MASK) + (page.words[at]! & LENGTH_MASK);
  }

  /** @param part `KEY_BLOB`, `VALUE_BLOB` or `COUNTER_BLOB`. */
  #blobOf(ref: RecordRef, part: number): BlobRef {
    const page = this.#slab.pageOf(ref);
    const at = page.wordOffset(ref);
    const shape = page.words[at + 1]! & SHAPE_MASK;
    return shape & LARGE ? page.words[at + largeWord(shape) + part]! : NO_BLOCK;
  }

  #blobLength(ref: RecordRef, part: number): number {
    const blob = this.#blobOf(ref, part);
    return blob === NO_BLOCK ? 0 : this.blobs.lengthOf(blob);
  }

  #largeValue(ref: RecordRef): Buffer | undefined {
    const blob = this.#blobOf(ref, VALUE_BLOB);
    return blob === NO_BLOCK ? undefined : this.blobs.view(blob);
  }

  #hasLargeKey(ref: RecordRef, shape: number): boolean {
    return (shape & LARGE) !== 0 && this.#blobOf(ref, KEY_BLOB) !== NO_BLOCK;
  }

  /** @param hasKey whether the block already has the key where this shape needs it. */
  #write(ref: RecordRef, shape: number, key: Uint8Array, draft: RecordDraft, hasKey: boolean): void {
    const page = this.#slab.pageOf(ref);
    const { bytes, words, doubles } = page;
    const word = page.wordOffset(ref);
    const double = page.doubleOffset(ref);
    const keyLength = inlineKeyLength(key);
    const valueLength = inlineValueLength(draft.value);
    assert(draft.actor < MAX_ACTORS, 'Cannot pack a record: more than 2^20 actors are known');
    words[word] = (valueLength << LENGTH_BITS) | keyLength;
    words[word + 1] = (draft.actor << ACTOR_SHIFT) | shape;
    doubles[double + 1] = draft.stamp;
    if (shape & EXPIRES) doubles[double + 2] = draft.expiryAtMs;
    if (shape & EXPIRY_DOT) {
      doubles[double + 3] = draft.expiryStamp;
      words[word + expiryActorWord(shape)] = draft.expiryActor;
    }
    if (shape & LARGE) {
      const { value, counter } = draft;
      const at = word + largeWord(shape);
      words[at + KEY_BLOB] = keyLength < key.length ? this.blobs.copy(key) : NO_BLOCK;
      words[at + VALUE_BLOB] = value !== undefined && valueLength < value.length ? this.blobs.store(value) : NO_BLOCK;
      words[at + COUNTER_BLOB] = counter === undefined ? NO_BLOCK : this.#counters.add(counter);
    }
    for (let i = 0; i < draft.vector.size; i++) {
      doubles[double + vectorDouble(shape) + i] = draft.vector.stamps[i]!;
      words[word + vectorWord(shape) + i] = draft.vector.actors[i]!;
    }
    const start = page.byteOffset(ref) + prefixBytes(shape);
    if (!hasKey) copyBytes(key, 0, bytes, start, keyLength);
    if (valueLength > 0) copyBytes(draft.value!, 0, bytes, start + keyLength, valueLength);
  }
}

function inlineKeyLength(key: Uint8Array): number {
  return key.length > MAX_INLINE_KEY ? 0 : key.length;
}

function inlineValueLength(value: Uint8Array | undefined): number {
  return value === undefined || value.length > MAX_INLINE_VALUE ? 0 : value.length;
}

function shapeOf(key: Uint8Array, draft: RecordDraft): number {
  const { value } = draft;
  return (
    draft.vector.size |
    (value === undefined ? 0 : HAS_VALUE) |
    (draft.expires ? EXPIRES : 0) |
    (draft.hasExpiryDot ? EXPIRY_DOT : 0) |
    (key.length > MAX_INLINE_KEY ||
    (value !== undefined && value.length > MAX_INLINE_VALUE) ||
    draft.counter !== undefined
      ? LARGE
      : 0)
  );
}

function packedBytes(shape: number, key: Uint8Array, draft: RecordDraft): number {
  return prefixBytes(shape) + inlineKeyLength(key) + inlineValueLength(draft.value);
}
