import { expect, it } from 'vitest';
import { RecordCodec } from '../../../src/engine-host/wire/record-codec.ts';
import { MalformedMessageError, readerOf } from '../../../src/lib/byte-reader.ts';
import { ByteWriter } from '../../../src/lib/byte-writer.ts';
import { mergeRecords } from '../../../src/storage/records/merge-records.ts';
import { AT, EXPIRY_MS, raisedIn, recordIn, run } from './hyperloglog-replicas.ts';

// A step is a kind, a replica, and the source of a merge or how far the clock jumps. The nth write raises register n.

it('An addition does not carry deleted registers into a sketch that survives the deletion', () => {
  const { stores } = run([
    ['raise', 0, 0],
    ['merge', 1, 0],
    ['delete', 1, 0],
    ['raise', 2, 3],
    ['merge', 2, 0],
    ['raise', 2, 0],
    ['merge', 2, 1],
  ]);
  expect(raisedIn(recordIn(stores[2]!)?.value)).toEqual([2]);
});

it('A later EXPIRE undoes the eviction of a SET, whether or not an addition has met the eviction first', () => {
  const replicas = run([
    ['set', 0, 0],
    ['merge', 1, 0],
    ['merge', 2, 0],
    ['evict', 0, 0],
    ['raise', 2, 0],
  ]);
  const { stores } = replicas;
  stores[1]!.setExpiry(...AT, EXPIRY_MS, 3, 1);
  replicas.merge(1, 0);
  replicas.merge(1, 2);
  replicas.merge(0, 2);
  expect(raisedIn(recordIn(stores[1]!)?.value)).toEqual([0, 2]);
  expect(recordIn(stores[0]!)?.value).toBeUndefined();
  replicas.merge(0, 1);
  expect(raisedIn(recordIn(stores[0]!)?.value)).toEqual([0, 2]);
  expect(stores[0]!.digests.bySlot.of(0)).toEqual(stores[1]!.digests.bySlot.of(0));
});

/** Replicas 0 and 1 have added different registers to one expiring sketch, and dropped it. Replica 2 has persisted it. */
const DROPPED = [
  ['raise', 0, 0],
  ['expire', 0, 1],
  ['merge', 1, 0],
  ['merge', 2, 0],
  ['raise', 0, 0],
  ['raise', 1, 0],
  ['merge', 3, 0],
  ['merge', 3, 1],
  ['drop', 0, 0],
  ['drop', 1, 0],
  ['expire', 2, 0],
] as const;

it('Dropped sketches merge to one version in either order', () => {
  const { actors, records } = run(DROPPED);
  const [a, b] = records;
  expect(mergeRecords(actors, a!, b!).counter!.mark).toBe(mergeRecords(actors, b!, a!).counter!.mark);
});

it('A value that is restored from a stale replica differs in its digest from a whole one with the same writes', () => {
  const replicas = run([...DROPPED, ['merge', 0, 1], ['merge', 0, 2], ['merge', 3, 2]]);
  const [restored, whole] = [replicas.stores[0]!, replicas.stores[3]!];
  expect(raisedIn(recordIn(restored)?.value)).toEqual([0]);
  expect(restored.digests.bySlot.of(0)).not.toEqual(whole.digests.bySlot.of(0));
  replicas.merge(0, 3);
  expect(raisedIn(recordIn(restored)?.value)).toEqual([0, 1, 2]);
  expect(restored.digests.bySlot.of(0)).toEqual(whole.digests.bySlot.of(0));
});

it('A key that one node has created stores its registers once', () => {
  const [record] = run([
    ['raise', 0, 0],
    ['merge', 1, 0],
    ['raise', 1, 0],
    ['raise', 0, 0],
    ['merge', 0, 1],
  ]).records;
  expect(record!.counter!.sketches!.live).toMatchObject([{ isValue: true, registers: undefined }]);
});

it('A record with sketches that ends early is malformed', () => {
  const { actors, records } = run([
    ['raise', 0, 0],
    ['raise', 1, 0],
    ['merge', 0, 1],
  ]);
  const [codec, out] = [new RecordCodec(actors), new ByteWriter()];
  codec.writeVersion(out, records[0]!);
  const bytes = out.view();
  for (let end = 0; end < bytes.length; end++)
    expect(() => codec.readToEnd(readerOf(bytes.subarray(0, end)))).toThrow(MalformedMessageError);
});
