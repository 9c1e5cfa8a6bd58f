import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RecordStore } from '../../../src/storage/record-store.ts';
import { afterFlush, withExpiry } from '../../../src/storage/records/counter-writes.ts';
import { joinStates, recordOf, stateOf } from '../../../src/storage/records/generations.ts';
import { mergeRecords } from '../../../src/storage/records/merge-records.ts';
import { DELETED, dotsOf, type StoredRecord } from '../../../src/storage/records/record.ts';
import { isVersion, storedVersionOf } from '../../../src/storage/records/versions.ts';
import { isLong, SLOW } from '../../support/long.ts';
import { aFieldDeletion, anExpiryStep, aStep, REPLICAS, run } from './counter-replicas.ts';
import { freedAlike, plain } from './records.ts';

const shown = (record: StoredRecord) => ({ ...plain(record), counter: record.counter });

test(
  'a counter is its last SET and every increment that no SET or DEL has seen, whatever replicas do',
  SLOW,
  async () => {
    await fc.assert(
      fc.property(fc.array(aStep, { maxLength: 60, size: 'max' }), steps => {
        const replicas = run(steps);
        for (let from = 0; from < REPLICAS; from++) replicas.merge(0, from);
        replicas.check(0);
      }),
      { numRuns: isLong ? 1500 : 400 },
    );
  },
);

test('merging counters is commutative, associative and idempotent', async () => {
  const aCommonStep = aStep.filter(([kind]) => kind !== 'collect');
  const steps = fc.array(fc.oneof({ weight: 4, arbitrary: aCommonStep }, anExpiryStep, aFieldDeletion), {
    maxLength: 40,
    size: 'max',
  });
  await fc.assert(
    fc.property(steps, all => {
      const { actors, records, nowMs } = run(all);
      const held = records.filter(record => record !== undefined);
      if (held.length < 3) return;
      const [a, b, c] = held as [StoredRecord, StoredRecord, StoredRecord];
      const merge = (x: StoredRecord, y: StoredRecord) => mergeRecords(actors, x, y);
      expect(shown(merge(a, b))).toEqual(shown(merge(b, a)));
      // The hot path must leave what the definition derives.
      const defined = recordOf(actors, joinStates(actors, stateOf(actors, a), stateOf(actors, b)));
      if (a.counter !== undefined) expect(merge(a, b)).toEqual({ ...merge(a, b), ...defined });
      const [left, right] = freedAlike(actors, [merge(merge(a, b), c), merge(a, merge(b, c))], nowMs);
      expect(shown(left!)).toEqual(shown(right!));
      expect(shown(merge(merge(a, b), b))).toEqual(shown(merge(a, b)));
    }),
    { numRuns: isLong ? 1000 : 400 },
  );
});

test(
  'a store equals replicas under mergeRecords, and the same version has the same digest and value',
  SLOW,
  async () => {
    const steps = fc.array(fc.oneof({ weight: 4, arbitrary: aStep }, anExpiryStep, aFieldDeletion), {
      maxLength: 40,
      size: 'max',
    });
    await fc.assert(
      fc.property(steps, all => {
        const { actors, records } = run(all);
        const held = records.filter(record => record !== undefined);
        const at = [0, 7, Buffer.from('k')] as const;
        const newStore = () => new RecordStore({ actors, hashKey: [1, 2] });
        const [store, other] = [newStore(), newStore()];
        let expected: StoredRecord | undefined;
        for (const record of held) {
          store.merge(...at, record);
          expected = expected === undefined ? record : mergeRecords(actors, expected, record);
          expect(shown(store.records.read(store.find(...at)))).toEqual(shown(expected));
        }
        for (const record of held.toReversed()) other.merge(...at, record);
        expect(other.digests.bySlot.of(0)).toEqual(store.digests.bySlot.of(0));
        for (const record of held) {
          const single = newStore();
          single.merge(...at, record);
          const isEqual = String(single.digests.bySlot.of(0)) === String(store.digests.bySlot.of(0));
          const wasDropped = [record, expected].some(each => each?.value === undefined && each?.expiry !== undefined);
          if (isEqual && !wasDropped) expect(plain(record)?.value).toEqual(plain(expected)?.value);
          expect(isVersion(record, storedVersionOf(store, store.find(...at)))).toBe(isEqual);
        }
        store.remove(...at);
        expect(store.memory.usedBytes).toBe(0);
      }),
      { numRuns: isLong ? 1000 : 400 },
    );
  },
);

test('a flush deletes what was begun before it, whether it comes before or after a merge', async () => {
  await fc.assert(
    fc.property(fc.array(aStep, { maxLength: 40, size: 'max' }), fc.nat(40), (all, flushedUpTo) => {
      const { actors, records } = run(all);
      const [a, b] = records;
      if (a === undefined || b === undefined) return;
      const flush = (record: StoredRecord) => afterFlush(actors, record, flushedUpTo);
      const content = (record: StoredRecord | undefined) =>
        record && {
          ...shown(record),
          vector: undefined,
          counter: record.counter?.totals.length ? record.counter : undefined,
        };
      const [leftOfA, leftOfB] = [flush(a), flush(b)];
      const merged = leftOfA && leftOfB ? mergeRecords(actors, leftOfA, leftOfB) : (leftOfA ?? leftOfB);
      expect(content(flush(mergeRecords(actors, a, b)))).toEqual(content(merged));
    }),
    { numRuns: isLong ? 1000 : 400 },
  );
});

test('a flush that removes a counter leaves nothing of its earlier versions', async () => {
  const isKept = ([kind]: readonly [string, number, number]): boolean => kind === 'add' || kind === 'merge';
  const steps = fc.array(fc.oneof(aStep.filter(isKept), anExpiryStep, aFieldDeletion), { maxLength: 40, size: 'max' });
  await fc.assert(
    fc.property(steps, all => {
      const { actors, records } = run(all);
      const held = records.filter(record => record !== undefined);
      for (const record of held) {
        const deleted = withExpiry(actors, record, { dot: { actor: record.dot.actor, stamp: 2 ** 40 }, atMs: DELETED });
        for (let upTo = 0; upTo < all.length; upTo++)
          if (afterFlush(actors, deleted, upTo) === undefined) expect(afterFlush(actors, record, upTo)).toBeUndefined();
      }
    }),
  );
});

test('what a flush leaves of a deleted field does not depend on the flushes before', SLOW, async () => {
  const isOnField = ([kind]: readonly [string, number, number]): boolean =>
    kind === 'add' || kind === 'set' || kind === 'merge';
  const steps = fc.array(fc.oneof({ weight: 4, arbitrary: aStep.filter(isOnField) }, aFieldDeletion), {
    maxLength: 30,
    size: 'max',
  });
  await fc.assert(
    fc.property(steps, fc.nat(15), fc.nat(15), (all, first, gap) => {
      const { actors, records } = run(all);
      const flush = (record: StoredRecord | undefined, upTo: number) => record && afterFlush(actors, record, upTo);
      for (const record of records) {
        const [once, twice] = [record, flush(record, first)].map(each => flush(each, first + gap));
        expect(twice && shown(twice)).toEqual(once && shown(once));
        for (const { stamp } of once === undefined ? [] : dotsOf(once)) expect(stamp).toBeGreaterThan(first + gap);
      }
    }),
    { numRuns: isLong ? 20000 : 1000 },
  );
});
