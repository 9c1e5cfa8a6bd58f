import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import { NO_RECORD, type RecordRef, type RecordStore } from '../record-store.ts';
import type { Counter } from './counter-crdt.ts';
import { type Expiry, isSameDot } from './record.ts';

/** What identifies a record's version: the dots of its value and its expiry, and the mark of its counter. */
export interface KnownVersion {
  readonly dot: Dot;
  readonly expiryDot: Dot | undefined;
  /** `Counter.mark`. Undefined equals 0. */
  readonly mark?: number | undefined;
}

/** The part of a record that identifies its version. */
interface Versioned {
  readonly dot: Dot;
  readonly expiry: Expiry | undefined;
  readonly counter?: Counter | undefined;
}

export function versionOf({ dot, expiry, counter }: Versioned): KnownVersion {
  return { dot, expiryDot: expiry?.dot, mark: counter?.mark };
}

/** The version of a stored record, without reading its value. */
export function storedVersionOf(store: RecordStore, ref: RecordRef): KnownVersion | undefined {
  if (ref === NO_RECORD) return undefined;
  return versionOf({
    dot: store.records.dotOf(ref),
    expiry: store.records.expiryOf(ref),
    counter: store.records.counterOf(ref),
  });
}

/** Whether `held` is the version of this record, including its expiry. */
export function isVersion(record: Versioned, held: KnownVersion | undefined): boolean {
  return isSameVersion(versionOf(record), held);
}

export function isSameVersion(a: KnownVersion | undefined, b: KnownVersion | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return isSameDot(a.dot, b.dot) && isSameDot(a.expiryDot, b.expiryDot) && (a.mark ?? 0) === (b.mark ?? 0);
}

/** The highest timestamp in the record. A replica acknowledges a write by this timestamp. */
export function stampOf(record: Versioned): Stamp {
  return Math.max(record.dot.stamp, record.expiry?.dot.stamp ?? NO_STAMP);
}

/** The highest timestamp in the version. */
export function newestStampOf({ dot, expiryDot }: KnownVersion): Stamp {
  return Math.max(dot.stamp, expiryDot?.stamp ?? NO_STAMP);
}
