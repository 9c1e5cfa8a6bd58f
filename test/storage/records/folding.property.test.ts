import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RecordCodec } from '../../../src/engine-host/wire/record-codec.ts';
import { readerOf } from '../../../src/lib/byte-reader.ts';
import { ByteWriter } from '../../../src/lib/byte-writer.ts';
import { mergeRecords } from '../../../src/storage/records/merge-records.ts';
import type { StoredRecord } from '../../../src/storage/records/record.ts';
import { isLong, SLOW } from '../../support/long.ts';
import { aFieldDeletion, anExpiryStep, aStep, REPLICAS, run, type Step } from './counter-replicas.ts';
import { freedAlike, plain } from './records.ts';

const RUNS = { numRuns: isLong ? 5_000 : 300 };

const shown = (record: StoredRecord) => ({ ...plain(record), counter: record.counter });
const isFolded = (record: StoredRecord): boolean => record.counter?.totals.some(total => total.isFolded) === true;

const aCommonStep = aStep.filter(([kind]) => kind !== 'collect');

/** Several stretches of steps. After each, a restarted process is likely to be allowed to fold. */
function aHistoryOf(step: fc.Arbitrary<Step>): fc.Arbitrary<Step[]> {
  const aStretch = fc
    .tuple(fc.nat(1), fc.array(step, { maxLength: 8 }), fc.nat(REPLICAS - 1), fc.array(step, { maxLength: 3 }))
    .map(([at, before, order, after]): Step[] => {
      const others = [0, 1, 2, 3].map(i => (i + order) % REPLICAS);
      const spread = others.map((other): Step => ['merge', other, at]);
      const gather = others.map((other): Step => ['merge', at, other]);
      return [['restart', at, 3], ...before, ...spread, ...gather, ...after, ['add', at, 5]];
    });
  return fc.array(aStretch, { minLength: 3, maxLength: 8 }).map(stretches => stretches.flat());
}

test('folding changes no value, beside SET and DEL, and no old record adds to it', SLOW, async () => {
  let folds = 0;
  await fc.assert(
    fc.property(aHistoryOf(aCommonStep), steps => {
      const replicas = run(steps);
      for (let from = 0; from < REPLICAS; from++) replicas.merge(0, from);
      replicas.check(0);
      const last = replicas.records[0]!;
      if (isFolded(last)) folds++;
      for (const old of replicas.history)
        expect(mergeRecords(replicas.actors, last, old).counter).toEqual(last.counter);
    }),
    RUNS,
  );
  expect(folds).toBeGreaterThan(RUNS.numRuns / 4);
});

test('folding changes no value if tombstones are collected', SLOW, async () => {
  await fc.assert(
    fc.property(aHistoryOf(aStep), steps => void run(steps)),
    RUNS,
  );
});

test('merging records from before and after folds is commutative, associative and idempotent', SLOW, async () => {
  const steps = aHistoryOf(fc.oneof({ weight: 6, arbitrary: aCommonStep }, anExpiryStep, aFieldDeletion));
  const triples = fc.array(fc.tuple(fc.nat(), fc.nat(), fc.nat()), { minLength: 10, maxLength: 10 });
  await fc.assert(
    fc.property(steps, triples, (all, picks) => {
      const { actors, history, nowMs } = run(all);
      const records = [...history];
      const merge = (x: StoredRecord, y: StoredRecord) => mergeRecords(actors, x, y);
      const at = (i: number): StoredRecord => records[i % records.length]!;
      for (const [i, j, k] of picks) {
        const [a, b, c] = [at(i), at(j), at(k)];
        expect(shown(merge(a, b))).toEqual(shown(merge(b, a)));
        const [left, right] = freedAlike(actors, [merge(merge(a, b), c), merge(a, merge(b, c))], nowMs);
        expect(shown(left!)).toEqual(shown(right!));
        expect(shown(merge(merge(a, b), b))).toEqual(shown(merge(a, b)));
      }
    }),
    RUNS,
  );
});

test('a counter keeps two totals for each node, however often they restart', () => {
  // One `meet` does not carry a write all around the replicas.
  const meeting = new Array<Step>(2).fill(['meet', 0, 0]);
  const steps = Array.from({ length: 200 }, (_, i): Step[] => [['restart', i % 2, 1], ...meeting, ['add', i % 2, 1]]);
  const { actors, records } = run([...steps.flat(), ...meeting]);
  const record = records[0]!;
  expect(String(record.value)).toBe('400');
  expect(record.counter!.totals).toHaveLength(4);
  const [codec, out] = [new RecordCodec(actors), new ByteWriter()];
  codec.writeVersion(out, record);
  expect(codec.readToEnd(readerOf(Buffer.concat([out.view(), record.value!]))).counter).toEqual(record.counter);
});
