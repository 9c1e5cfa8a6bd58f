import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  HybridClock,
  MAX_STAMP,
  NO_STAMP,
  STAMP_EPOCH_MS,
  stampAt,
  wallMsOf,
} from '../../../src/cluster/clocks/hybrid-clock.ts';

const aWallMs = fc.integer({ min: STAMP_EPOCH_MS, max: STAMP_EPOCH_MS + 10_000_000 });

test('a timestamp encodes the millisecond in which it was issued', async () => {
  await fc.assert(
    fc.property(aWallMs, wallMs => {
      expect(wallMsOf(stampAt(wallMs))).toBe(wallMs);
      expect(wallMsOf(stampAt(wallMs) + 4095)).toBe(wallMs);
      expect(wallMsOf(stampAt(wallMs) + 4096)).toBe(wallMs + 1);
    }),
  );
});

test('timestamps are safe integers until the year 2094', () => {
  expect(Number.isSafeInteger(stampAt(Date.UTC(2094, 0, 1)))).toBe(true);
});

test("a clock before the epoch issues the epoch's timestamps", () => {
  expect(stampAt(0)).toBe(NO_STAMP);
  expect(new HybridClock().next(0)).toBe(NO_STAMP + 1);
});

test('every timestamp is greater than all that the clock issued or observed before, whatever the wall clock shows', async () => {
  const step = fc.oneof(
    fc.record({ kind: fc.constant('next' as const), wallMs: aWallMs }),
    fc.record({ kind: fc.constant('observe' as const), wallMs: aWallMs }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 50 }), steps => {
      const clock = new HybridClock();
      let greatest = NO_STAMP;
      for (const { kind, wallMs } of steps) {
        if (kind === 'observe') {
          clock.observe(stampAt(wallMs));
          greatest = Math.max(greatest, stampAt(wallMs));
        } else {
          const stamp = clock.next(wallMs);
          expect(stamp).toBeGreaterThan(greatest);
          expect(stamp).toBeGreaterThanOrEqual(stampAt(wallMs));
          greatest = stamp;
        }
        expect(clock.last).toBe(greatest);
      }
    }),
  );
});

test('a wall clock that once showed a time beyond all timestamps does no lasting harm', () => {
  const clock = new HybridClock();
  const before = clock.next(STAMP_EPOCH_MS + 5);
  expect(clock.next(Date.UTC(2099, 0, 1))).toBe(before + 1);
  expect(clock.next(STAMP_EPOCH_MS + 6)).toBe(stampAt(STAMP_EPOCH_MS + 6));
});

test('more than 4,096 timestamps in a millisecond use those of the next one', () => {
  const clock = new HybridClock();
  const first = clock.next(STAMP_EPOCH_MS + 5);
  for (let i = 1; i < 5000; i++) expect(clock.next(STAMP_EPOCH_MS + 5)).toBe(first + i);
  expect(wallMsOf(clock.last)).toBe(STAMP_EPOCH_MS + 6);
});

test('a clock that starts from a known timestamp continues above it', () => {
  expect(new HybridClock(stampAt(STAMP_EPOCH_MS + 50)).next(STAMP_EPOCH_MS)).toBe(stampAt(STAMP_EPOCH_MS + 50) + 1);
});

test('above the greatest accepted timestamp there is headroom for months of writes, and no correct clock comes near it', () => {
  expect(Number.isSafeInteger(MAX_STAMP)).toBe(true);
  expect(Number.MAX_SAFE_INTEGER - MAX_STAMP).toBeGreaterThan(4_096 * 86_400_000);
  expect(MAX_STAMP).toBeGreaterThan(stampAt(Date.UTC(2094, 0, 1)));
});
