import { describe, expect, it } from 'vitest';
import { EMPTY_VECTOR } from '../../../src/cluster/clocks/vector-clock.ts';
import type { StoredRecord } from '../../../src/storage/records/record.ts';
import { isVersion, stampOf, versionOf } from '../../../src/storage/records/versions.ts';

const dot = (actor: number, stamp: number) => ({ actor, stamp });
const record = (expiryDot?: { actor: number; stamp: number }): StoredRecord => ({
  dot: dot(1, 10),
  value: undefined,
  vector: EMPTY_VECTOR,
  expiry: expiryDot && { dot: expiryDot, atMs: 5 },
});

describe('A version', () => {
  it('is identified by the dots of its value and its expiry', () => {
    const known = versionOf(record());
    expect(isVersion(record(), known)).toBe(true);
    expect(isVersion({ ...record(), dot: dot(2, 10) }, known)).toBe(false);
    expect(isVersion({ ...record(), dot: dot(1, 11) }, known)).toBe(false);
    expect(isVersion(record(dot(1, 10)), known)).toBe(false);
    expect(isVersion(record(dot(1, 10)), versionOf(record(dot(1, 10))))).toBe(true);
    expect(isVersion(record(dot(1, 10)), versionOf(record(dot(2, 10))))).toBe(false);
    expect(isVersion(record(dot(1, 12)), versionOf(record(dot(1, 10))))).toBe(false);
  });

  it("does not exist without a record, and then equals no record's", () => {
    expect(isVersion(record(), undefined)).toBe(false);
  });

  it('is acknowledged by its greatest timestamp', () => {
    expect(stampOf(record())).toBe(10);
    expect(stampOf(record(dot(1, 12)))).toBe(12);
    expect(stampOf(record(dot(1, 10)))).toBe(10);
  });
});
