import { type Stamp, wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import type { Digest } from '../../storage/merkle/contribution.ts';
import { NEVER } from '../../storage/records/record.ts';
import { CRDT_TYPES } from '../../storage/records/value-type.ts';
import { type KeyExpiry, type Lifetime, resolveLifetimes } from './expiry-crdt.ts';
import type { Write } from './write-order.ts';

/** What a live record contributes to a collection's stats. */
export interface LiveRecord extends Write {
  readonly digest: Digest;
  readonly bytes: number;
  /** Whether a deletion register covers it. */
  readonly isDeleted: boolean;
}

export const STATS_BYTES = 88;
/** The last three numbers are 0 until a key expires, and may be left out. */
const SHORT_STATS_BYTES = 64;

/** An aligned scratch buffer: the stats' bytes are unaligned in the store. */
const BYTES = Buffer.alloc(STATS_BYTES);
const SHORT_BYTES = BYTES.subarray(0, SHORT_STATS_BYTES);
const WORDS = new Uint32Array(BYTES.buffer, 0, 8);
const DOUBLES = new Float64Array(BYTES.buffer, 32, 7);

/** Aggregates of one collection's records, which answer most queries about the key without visiting its fields. */
export class CollectionStats implements KeyExpiry {
  /** Including tombstones. A field map counts as one. */
  records = 0;
  /** 1 while the fields are in a field map. */
  isMap = 0;
  /** Live fields by type. */
  hash = 0;
  set = 0;
  zset = 0;
  digestLow = 0;
  digestHigh = 0;
  /** The number of live expiry registers; 2 stands for two or more. */
  expiries = 0;
  /** 1 if one of the registers belongs to a later lifetime than the first. */
  hasLifetimes = 0;
  /** 1 once this node has detected that `atMs` has passed. */
  hasPassed = 0;
  /** 1 while the key also has a string, even an expired one (`FieldRecords.stringCutoffOf`). */
  hasString = 0;
  /** 1 while the key has a live deletion register. */
  hasDeletions = 0;
  /** 1 once the names are indexed in `write-order.ts`. */
  isOrdered = 0;
  bytes = 0;
  /** The highest timestamp in any of the records. */
  newest: Stamp = 0;
  /** No live field was written after this time. */
  lastWriteMs = 0;
  /** The number of live fields written before `expiredBeforeMs`, or covered by a deletion register. */
  expired = 0;
  /** The `cutoffMs` for which `expired` was last counted (`FieldRecords.visibleOf`). */
  expiredBeforeMs = 0;
  atMs = NEVER;
  cutoffMs = 0;
  /**
   * The earliest `cutoffMs` that is not yet swept; 0 if there is none. If a key expires and is recreated every second,
   * its latest cutoff is always too recent to sweep, but this one is not.
   */
  unsweptCutoffMs = 0;

  static read(bytes: Buffer): CollectionStats {
    if (bytes.length > STATS_BYTES) bytes.copy(BYTES, 0, 0, STATS_BYTES);
    else {
      DOUBLES.fill(0);
      BYTES.set(bytes);
    }
    const stats = new CollectionStats();
    stats.records = WORDS[0]!;
    stats.hash = WORDS[1]!;
    stats.set = WORDS[2]!;
    stats.zset = WORDS[3]!;
    stats.digestLow = WORDS[4]!;
    stats.digestHigh = WORDS[5]!;
    stats.expired = WORDS[6]!;
    stats.expiries = WORDS[7]! & 3;
    stats.hasLifetimes = (WORDS[7]! >> 2) & 1;
    stats.hasPassed = (WORDS[7]! >> 3) & 1;
    stats.isMap = (WORDS[7]! >> 4) & 1;
    stats.hasString = (WORDS[7]! >> 5) & 1;
    stats.hasDeletions = (WORDS[7]! >> 6) & 1;
    stats.isOrdered = (WORDS[7]! >> 7) & 1;
    stats.bytes = DOUBLES[0]!;
    stats.newest = DOUBLES[1]!;
    stats.lastWriteMs = DOUBLES[2]!;
    stats.atMs = DOUBLES[3]!;
    stats.expiredBeforeMs = DOUBLES[4]!;
    stats.cutoffMs = DOUBLES[5]!;
    stats.unsweptCutoffMs = DOUBLES[6]!;
    return stats;
  }

  /** The bytes that `write` needs. */
  get byteLength(): number {
    return this.expiredBeforeMs === 0 && this.cutoffMs === 0 && this.unsweptCutoffMs === 0
      ? SHORT_STATS_BYTES
      : STATS_BYTES;
  }

  write(bytes: Buffer): void {
    WORDS[0] = this.records;
    WORDS[1] = this.hash;
    WORDS[2] = this.set;
    WORDS[3] = this.zset;
    WORDS[4] = this.digestLow;
    WORDS[5] = this.digestHigh;
    WORDS[6] = this.expired;
    WORDS[7] = this.expiries | (this.hasLifetimes << 2) | (this.hasPassed << 3) | (this.isMap << 4);
    WORDS[7] |= (this.hasString << 5) | (this.hasDeletions << 6) | (this.isOrdered << 7);
    DOUBLES[0] = this.bytes;
    DOUBLES[1] = this.newest;
    DOUBLES[2] = this.lastWriteMs;
    DOUBLES[3] = this.atMs;
    DOUBLES[4] = this.expiredBeforeMs;
    DOUBLES[5] = this.cutoffMs;
    DOUBLES[6] = this.unsweptCutoffMs;
    bytes.set(bytes.length < STATS_BYTES ? SHORT_BYTES : BYTES);
  }

  get fields(): number {
    return this.hash + this.set + this.zset;
  }

  get hasLiveRecords(): boolean {
    return this.fields + this.expiries + this.hasDeletions > 0;
  }

  /** Whether the key has a register besides its first expiry. Other replicas cannot guess the name. */
  get hasOtherRegisters(): boolean {
    return this.hasLifetimes + this.hasDeletions > 0;
  }

  /** The digest of the live records. Replicas with equal digests show the same contents. */
  get digest(): Digest {
    return [this.digestLow, this.digestHigh];
  }

  /** The cutoff of the last expiry that this node has detected. */
  get detectedCutoffMs(): number {
    return this.hasPassed ? this.atMs : this.cutoffMs;
  }

  /** Whether the key counts for `DBSIZE`. Like a string, it counts until this node detects its expiry. */
  get isCounted(): boolean {
    if (this.hasHiddenFields && this.expired === this.fields) return false;
    const cutoffMs = this.detectedCutoffMs;
    return cutoffMs === this.expiredBeforeMs
      ? this.fields > this.expired
      : this.fields > 0 && this.lastWriteMs >= cutoffMs;
  }

  /** Whether a string may be what hides some of the fields. Its record must then stay until they are swept. */
  get hasHiddenFields(): boolean {
    return this.hasString === 1 && this.expired > 0;
  }

  /** Estimated bytes of the expired fields. */
  get expiredBytes(): number {
    return this.expired === 0 ? 0 : Math.floor((this.bytes * this.expired) / this.fields);
  }

  get isExpiring(): boolean {
    return this.isCounted && this.atMs !== NEVER && !this.hasPassed;
  }

  /** Whether the key has expiry registers but no pending expiry, so that they only hide fields. */
  get hasStaleExpiry(): boolean {
    return this.expiries > 0 && (this.atMs === NEVER || this.hasPassed === 1);
  }

  /**
   * Whether the sweeper has something to delete: a spent expiry, registers and fields from before the key was recreated,
   * fields that have lost against a string, or a deletion register.
   */
  get needsSweep(): boolean {
    if (this.hasDeletions) return true;
    return this.hasStaleExpiry || this.expiries > 1 || (this.cutoffMs > 0 && this.expired > 0) || this.hasHiddenFields;
  }

  get isOfOneType(): boolean {
    return CRDT_TYPES.some(type => this[type] === this.fields);
  }

  add(record: LiveRecord): void {
    if (record.type !== undefined)
      this.lastWriteMs = Math.max(this.fields === 0 ? 0 : this.lastWriteMs, wallMsOf(record.stamp));
    this.#count(record, 1);
  }

  remove(record: LiveRecord): void {
    this.#count(record, -1);
  }

  /** @param lifetimes the live expiry registers. */
  setLifetimes(lifetimes: readonly Lifetime[]): void {
    const { atMs, cutoffMs } = resolveLifetimes(lifetimes);
    this.expiries = Math.min(lifetimes.length, 2);
    this.hasLifetimes = lifetimes.some(({ register }) => register > 0) ? 1 : 0;
    if (atMs !== this.atMs) this.hasPassed = 0;
    this.atMs = atMs;
    this.cutoffMs = cutoffMs;
    this.unsweptCutoffMs = Math.min(this.unsweptCutoffMs || cutoffMs, cutoffMs);
  }

  #count({ type, stamp, isDeleted, digest, bytes }: LiveRecord, change: 1 | -1): void {
    if (type !== undefined) this[type] += change;
    if (type !== undefined && (isDeleted || wallMsOf(stamp) < this.expiredBeforeMs)) this.expired += change;
    this.bytes += change * bytes;
    this.digestLow = (this.digestLow ^ digest[0]) >>> 0;
    this.digestHigh = (this.digestHigh ^ digest[1]) >>> 0;
  }
}
