import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { Compactor } from '../../../src/io/disk/compactor.ts';
import { LoggedStore } from '../../../src/io/disk/logged-store.ts';
import { bytesOf } from '../../../src/io/disk/lsm/manifest.ts';
import { preallocatedSegmentsIn, preallocateSegments } from '../../../src/io/disk/space/preallocated-segments.ts';
import { segmentsIn } from '../../../src/io/disk/wal/wal-segment.ts';
import { WalWriter } from '../../../src/io/disk/wal/wal-writer.ts';
import { temporaryDir } from '../../cli/server-process.ts';
import { SLOW } from '../../support/long.ts';
import { blockOf, type Change, contentsOf } from './stores.ts';

const BATCHES: readonly (readonly Change[])[] = [
  Object.entries({ a: '1', b: '1' }),
  Object.entries({ a: '2', log: 'x'.repeat(10_000) }),
  Object.entries({ b: undefined, c: '3', l: { to: 'm' } }),
];
const CONTENTS = Object.entries({ a: '2', c: '3' });

/** The first batch is in a table. The second completes its segment, and the third is in the open one. */
function storeBeforeCheckpoint(path: string): LoggedStore {
  const store = LoggedStore.open(path);
  const log = new WalWriter(path, store.next);
  for (const [i, batch] of BATCHES.entries()) {
    log.append(blockOf(batch));
    log.markDurable();
    store.follow({ segment: log.segment, end: log.durableEnd, isSealed: i === 1 });
    if (i === 0) store.checkpoint();
    if (i === 1) log.next();
  }
  log.close();
  return store;
}

it('A checkpoint deletes its segments, and writes nothing that they delete', () => {
  const path = temporaryDir();
  const store = storeBeforeCheckpoint(path);
  expect([contentsOf(store), segmentsIn(path).length]).toEqual([CONTENTS, 1]);
  expect(bytesOf(store.tree.version.runs)).toBeLessThan(100);
  store.close();
});

it.each([7, 8])('A store of schema %i opens, and has schema 9 before its WAL takes an entry', schema => {
  const path = temporaryDir();
  storeBeforeCheckpoint(path).close();
  const manifest = join(path, 'MANIFEST');
  const line = readFileSync(manifest, 'utf8').replace(/^\d+ \{"schema":\d+/, `{"schema":${schema}`);
  writeFileSync(manifest, `${crc32(line)} ${line}`);
  const store = LoggedStore.open(path);
  expect(readFileSync(manifest, 'utf8')).toContain('"schema":9');
  expect(contentsOf(store)).toEqual(CONTENTS);
  store.close();
});

it('Merges keep pace with checkpoints that never let the event loop run', SLOW, () => {
  const store = LoggedStore.open(temporaryDir());
  const compactor = new Compactor(store, error => expect.fail(String(error)));
  for (let i = 0; i < 40; i++) {
    compactor.keepPace();
    store.tree.write([blockOf([['key', 'v'.repeat(1e6)]])], store.tree.version.applied);
    compactor.wake();
    expect(bytesOf(store.tree.version.runs)).toBeLessThan(10e6);
  }
  compactor.stop();
  store.close();
});

it('A preallocated segment that is short or has records is not used again', () => {
  const path = temporaryDir();
  preallocateSegments(path, 3, Number.POSITIVE_INFINITY);
  const [short, written, intact] = preallocatedSegmentsIn(path);
  truncateSync(short!, 100);
  writeFileSync(written!, 'record', { flag: 'r+' });
  LoggedStore.open(path).close();
  expect(preallocatedSegmentsIn(path)).toEqual([intact]);
});
