import { type Stamp, wallMsOf } from '../../clock/hybrid-clock.ts';
import type { Digest } from '../../digest/contribution.ts';
import { NEVER } from '../../store/record.ts';
import { MERGING_TYPES } from '../../store/value-type.ts';
import { EXPIRY_NAME, expiryIn, type KeyExpiry, NO_EXPIRY, typeOfName } from './field-names.ts';

/** A record with a value, as it counts in a tally. */
export interface LiveRecord {
  readonly digest: Digest;
  readonly bytes: number;
}

const WORDS = ['records', 'hash', 'set', 'zset', 'digestLow', 'digestHigh', 'hasExpiry', 'hasPassed'] as const;
const DOUBLES = ['bytes', 'newest', 'firstWriteMs', 'lastWriteMs', 'atMs', 'cutMs'] as const;

export const TALLY_BYTES = 4 * WORDS.length + 8 * DOUBLES.length;

/** What the records of one collection add up to. With it most questions about the key need no look at its fields. */
export class Tally implements KeyExpiry {
  /** Including tombstones. */
  records = 0;
  /** The fields of each type that have a value. */
  hash = 0;
  set = 0;
  zset = 0;
  digestLow = 0;
  digestHigh = 0;
  /** 1 if the record of the expiry has a value. */
  hasExpiry = 0;
  /** 1 if this node has noticed that `atMs` has come. */
  hasPassed = 0;
  bytes = 0;
  /** The greatest stamp in any of the records. */
  newest: Stamp = 0;
  /** No field with a value was written before the first of these times, or after the second. */
  firstWriteMs = 0;
  lastWriteMs = 0;
  atMs = NEVER;
  cutMs = 0;

  static read(bytes: Buffer): Tally {
    const tally = new Tally();
    for (const [i, name] of WORDS.entries()) tally[name] = bytes.readUInt32LE(4 * i);
    for (const [i, name] of DOUBLES.entries()) tally[name] = bytes.readDoubleLE(4 * WORDS.length + 8 * i);
    return tally;
  }

  write(bytes: Buffer): void {
    for (const [i, name] of WORDS.entries()) bytes.writeUInt32LE(this[name], 4 * i);
    for (const [i, name] of DOUBLES.entries()) bytes.writeDoubleLE(this[name], 4 * WORDS.length + 8 * i);
  }

  get fields(): number {
    return this.hash + this.set + this.zset;
  }

  /** Of the records with a value. Replicas with the same digest show the same. */
  get digest(): Digest {
    return [this.digestLow, this.digestHigh];
  }

  /** Whether the key counts for `DBSIZE`. Like a string it does until this node has noticed its expiry. */
  get isCounted(): boolean {
    return this.fields > 0 && this.lastWriteMs >= (this.hasPassed ? this.atMs : this.cutMs);
  }

  get isExpiring(): boolean {
    return this.isCounted && this.atMs !== NEVER && !this.hasPassed;
  }

  /** Whether the record of the expiry has nothing more to do than to hide fields. */
  get isSpent(): boolean {
    return this.hasExpiry === 1 && (this.atMs === NEVER || this.hasPassed === 1);
  }

  /** Whether all fields are of one type. */
  get isOfOneType(): boolean {
    return MERGING_TYPES.some(type => this[type] === this.fields);
  }

  add(name: Uint8Array, record: LiveRecord, stamp: Stamp, value: Buffer): void {
    if (EXPIRY_NAME.equals(name)) this.#setExpiry(expiryIn(value), 1);
    else {
      const writeMs = wallMsOf(stamp);
      this.firstWriteMs = this.fields === 0 ? writeMs : Math.min(this.firstWriteMs, writeMs);
      this.lastWriteMs = this.fields === 0 ? writeMs : Math.max(this.lastWriteMs, writeMs);
    }
    this.#count(name, record, 1);
  }

  remove(name: Uint8Array, record: LiveRecord): void {
    if (EXPIRY_NAME.equals(name)) this.#setExpiry(NO_EXPIRY, 0);
    this.#count(name, record, -1);
  }

  #setExpiry({ atMs, cutMs }: KeyExpiry, hasExpiry: 0 | 1): void {
    this.hasExpiry = hasExpiry;
    this.hasPassed = 0;
    this.atMs = atMs;
    this.cutMs = cutMs;
  }

  #count(name: Uint8Array, { digest, bytes }: LiveRecord, change: 1 | -1): void {
    const type = typeOfName(name);
    if (type !== undefined) this[type] += change;
    this.bytes += change * bytes;
    this.digestLow = (this.digestLow ^ digest[0]) >>> 0;
    this.digestHigh = (this.digestHigh ^ digest[1]) >>> 0;
  }
}
