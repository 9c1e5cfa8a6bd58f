// @module-tag heavy
import { closeSync, openSync, rmSync, statSync, truncateSync, writeSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { BlockReader, BlockWriter } from '../../../src/io/disk/batch-block.ts';
import { type Batch, BatchWriter } from '../../../src/io/disk/batch-writer.ts';
import { LoggedStore } from '../../../src/io/disk/logged-store.ts';
import { LsmTree } from '../../../src/io/disk/lsm/lsm-tree.ts';
import { checkSegment } from '../../../src/io/disk/wal/wal-reader.ts';
import { beginHeader, RECORD_HEADER_BYTES, type Segment, segmentPath } from '../../../src/io/disk/wal/wal-segment.ts';
import { MAX_RECORD_BYTES, WalWriter } from '../../../src/io/disk/wal/wal-writer.ts';
import { SLOW } from '../../support/long.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { contentsOf, flipBit } from './stores.ts';

let path: string;
let segment: Segment;

beforeEach(() => {
  path = temporaryDirectory();
  const store = LoggedStore.open(path);
  segment = store.next;
  store.close();
});

afterEach(() => rmSync(path, { recursive: true }));

/** Opens the store as after a crash. @returns the damage that it reports, and the length of each key's value. */
function recovered() {
  const store = LoggedStore.open(path);
  const lengths = contentsOf(store).map(([key, value]) => [key, value?.length] as const);
  store.close();
  const { lost, torn } = store.found;
  return { isLost: lost !== undefined, isTorn: torn !== undefined, lengths: Object.fromEntries(lengths) };
}

function batchOf(lengths: Record<string, number>): Batch {
  const batch = new BatchWriter();
  for (const [key, length] of Object.entries(lengths)) batch.add('put', Buffer.from(key), Buffer.alloc(length, key));
  return batch.take();
}

async function write(maxRecordBytes: number, ...batches: Record<string, number>[]): Promise<void> {
  const log = new WalWriter(path, segment);
  for (const lengths of batches) await log.appendInPool(batchOf(lengths), () => {}, maxRecordBytes);
  log.close();
}

it('A block that has been outgrown is freed at once', () => {
  const writer = new BlockWriter();
  const first = new Uint8Array(100);
  writer.take(first);
  writer.add('put', Buffer.from('a'), Buffer.from('small'));
  writer.add('put', Buffer.from('b'), Buffer.alloc(100));
  expect(first.buffer.detached).toBe(true);
  const entry = new BlockReader(writer.take());
  expect(entry.next() && String(entry.value)).toBe('small');
});

describe('A batch of several records', () => {
  /** With 14 bytes around each value, `a` takes one record of 100 bytes, and `b` and `c` together take three. */
  const [FIRST, SPLIT] = [{ a: 86 }, { b: 100, c: 172 }];
  const startOf = (record: number): number => record * (RECORD_HEADER_BYTES + 100);

  it('is recovered whole', async () => {
    await write(100, FIRST, SPLIT, { d: 1 });
    expect(checkSegment(path, segment).records).toEqual([0, 5]);
    expect(recovered()).toEqual({ isLost: false, isTorn: false, lengths: { ...FIRST, ...SPLIT, d: 1 } });
  });

  it.each([startOf(2), startOf(3), startOf(3) + 50])('is dropped whole when the log ends at byte %i', async end => {
    await write(100, FIRST, SPLIT);
    truncateSync(segmentPath(path, segment), end);
    expect(recovered()).toEqual({ isLost: false, isTorn: true, lengths: FIRST });
  });

  it.each([1, 2, 3])('is dropped whole and reported when record %i is damaged', async record => {
    await write(100, FIRST, SPLIT, { d: 1 });
    flipBit(segmentPath(path, segment), startOf(record) + 30);
    expect(recovered()).toEqual({ isLost: true, isTorn: false, lengths: { ...FIRST, d: 1 } });
  });
});

it('A large batch is held and applied in blocks', SLOW, async () => {
  const lengths = Object.fromEntries(Array.from({ length: 600 }, (_, i) => [`key ${i}`, 100_000 + i]));
  const { parts, block } = batchOf(lengths);
  expect(Math.max(...[...parts, block].map(({ buffer }) => buffer.byteLength))).toBeLessThanOrEqual(8 << 20);
  await write(MAX_RECORD_BYTES, lengths);
  expect(recovered()).toEqual({ isLost: false, isTorn: false, lengths });
  expect(LsmTree.open(path).version.runs.length).toBeGreaterThan(1);
});

it('A record of more than 2 GiB, as 0.4.0 wrote them, is recovered', SLOW, async () => {
  // Deletions of an empty range whose end is 4 MiB of zeros keep the file sparse, and cost the tree nothing.
  const filler = new BlockWriter();
  filler.add('deleteRange', Buffer.from('z'), Buffer.alloc(4 << 20));
  const blocks = [batchOf({ first: 5 }), ...Array(520).fill(filler.take()), batchOf({ last: 7 })] as Batch[];
  const header = Buffer.alloc(RECORD_HEADER_BYTES);
  const payloadBytes = blocks.reduce((sum, { length }) => sum + length, 0);
  const file = openSync(segmentPath(path, segment), 'r+');
  let sum = beginHeader(header, segment, 0, payloadBytes, 0);
  let at = RECORD_HEADER_BYTES;
  for (const { block, length } of blocks) {
    sum = crc32(block.subarray(0, length), sum);
    writeSync(file, block, 0, Math.min(length, 100), at);
    at += length;
  }
  header.writeUInt32LE(sum);
  writeSync(file, header, 0, header.length, 0);
  closeSync(file);
  expect(statSync(segmentPath(path, segment)).size).toBeGreaterThan(2 ** 31);
  expect(recovered()).toEqual({ isLost: false, isTorn: false, lengths: { first: 5, last: 7 } });
});
