import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RecordCodec } from '../../../src/engine-host/wire/record-codec.ts';
import { readerOf } from '../../../src/lib/byte-reader.ts';
import { ByteWriter } from '../../../src/lib/byte-writer.ts';
import { afterFlush } from '../../../src/storage/records/counter-writes.ts';
import { mergeRecords } from '../../../src/storage/records/merge-records.ts';
import type { StoredRecord } from '../../../src/storage/records/record.ts';
import { isVersion, storedVersionOf } from '../../../src/storage/records/versions.ts';
import { isLong, SLOW } from '../../support/long.ts';
import { AT, EXPIRY_MS, REPLICAS, Replicas, raisedIn, recordIn, run, stepsWithout } from './hyperloglog-replicas.ts';
import { freedAlike, plain } from './records.ts';

const RUNS = { numRuns: isLong ? 3_000 : 200 };

const shown = (record: StoredRecord | undefined) => record && { ...plain(record), counter: record.counter };

test('a HyperLogLog has no addition that a removal has seen, and all that followed every removal', SLOW, async () => {
  await fc.assert(
    fc.property(stepsWithout(), steps => {
      const replicas = new Replicas();
      for (const step of steps) {
        replicas.step(step);
        replicas.check(step[1]);
      }
      for (let from = 0; from < REPLICAS; from++) replicas.merge(0, from);
      replicas.check(0);
    }),
    RUNS,
  );
});

test('merging HyperLogLogs is commutative, associative and idempotent, byte for byte', SLOW, async () => {
  await fc.assert(
    fc.property(stepsWithout('collect'), steps => {
      const { actors, records } = run(steps);
      if (records.length < 3) return;
      const [a, b, c] = records as [StoredRecord, StoredRecord, StoredRecord];
      const merge = (x: StoredRecord, y: StoredRecord) => mergeRecords(actors, x, y);
      expect(shown(merge(a, b))).toEqual(shown(merge(b, a)));
      const [left, right] = freedAlike(actors, [merge(merge(a, b), c), merge(a, merge(b, c))], EXPIRY_MS);
      expect(shown(left)).toEqual(shown(right));
      expect(shown(merge(merge(a, b), b))).toEqual(shown(merge(a, b)));
    }),
    RUNS,
  );
});

test(
  'a store merges decoded HyperLogLogs as mergeRecords does, and equal versions have equal bytes',
  SLOW,
  async () => {
    await fc.assert(
      fc.property(stepsWithout(), steps => {
        const replicas = run(steps);
        const { actors, records } = replicas;
        const codec = new RecordCodec(actors);
        const store = replicas.newStore();
        let expected: StoredRecord | undefined;
        for (const record of records) {
          const out = new ByteWriter();
          codec.writeVersion(out, record);
          out.raw(record.value ?? Buffer.of());
          store.merge(...AT, codec.readToEnd(readerOf(out.view())));
          out.view().fill(0);
          expected = expected === undefined ? record : mergeRecords(actors, expected, record);
          expect(shown(recordIn(store))).toEqual(shown(expected));
        }
        const digest = String(store.digests.bySlot.of(0));
        for (const other of replicas.stores) {
          const record = recordIn(other);
          if (record === undefined) continue;
          const isEqual = String(other.digests.bySlot.of(0)) === digest;
          expect(isVersion(record, storedVersionOf(store, store.find(...AT)))).toBe(isEqual);
          if (isEqual && !steps.some(([kind]) => kind === 'drop'))
            expect(plain(record)?.value).toEqual(plain(expected)?.value);
        }
        store.expiry.dropExpiredValue(...AT, EXPIRY_MS);
        expect(String(store.digests.bySlot.of(0))).toBe(digest);
        store.remove(...AT);
        expect(store.memory.usedBytes).toBe(0);
      }),
      RUNS,
    );
  },
);

test('a flush leaves the same registers, whether it comes before or after a merge', SLOW, async () => {
  await fc.assert(
    fc.property(stepsWithout('drop', 'add'), fc.nat(15), (steps, upTo) => {
      const { actors, records } = run(steps);
      const [a, b] = records;
      if (a === undefined || b === undefined) return;
      const [leftOfA, leftOfB] = [afterFlush(actors, a, upTo), afterFlush(actors, b, upTo)];
      const merged = leftOfA && leftOfB ? mergeRecords(actors, leftOfA, leftOfB) : (leftOfA ?? leftOfB);
      expect(raisedIn(afterFlush(actors, mergeRecords(actors, a, b), upTo)?.value)).toEqual(raisedIn(merged?.value));
    }),
    RUNS,
  );
});
