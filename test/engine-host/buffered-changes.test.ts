import { expect, test, vi } from 'vitest';
import { BufferedChanges } from '../../src/engine-host/buffered-changes.ts';
import type { Changes } from '../../src/engine-host/record-table.ts';
import { markReused } from '../../src/lib/own-bytes.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { stageFor } from '../../src/sim/disk/simulated-disk.ts';
import { COALESCED_KEYS, MIN_COALESCED_BYTES } from '../../src/types/dataset/changes.ts';
import { liveMemory } from '../support/live-memory.ts';
import { SLOW } from '../support/long.ts';

const bufferFor = (disk: Changes) => new BufferedChanges(Object.assign(disk, { stage: () => stageFor(disk) }));

test('Only the last of successive values of a key is written to disk, and everything else in order', () => {
  const seen: string[] = [];
  const held = bufferFor({
    put: (key, value) => void seen.push(`${key}=${value}`),
    delete: key => void seen.push(`-${key}`),
    deleteRange: (from, to) => void seen.push(`-${from}..${to}`),
  });
  const change = (line: string): void => {
    const [key, value] = line.split('=').map(part => Buffer.from(part));
    if (value === undefined) held.delete(key!);
    else held.put(key!, value);
  };
  for (const line of ['a=1', 'a=22', 'a=3', 'b=1', 'a=4', 'ab=5', 'a', 'a=6', 'a=7']) change(line);
  held.deleteRange(Buffer.from('a'), Buffer.from('b'));
  change('a=8');
  held.release();
  expect(seen).toEqual(['a=3', 'b=1', 'a=4', 'ab=5', '-a', 'a=7', '-a..b', 'a=8']);
  change('a=9');
  held.release();
  expect(seen.at(-1)).toBe('a=9');
  expect(seen).toHaveLength(9);
});

test('Alternating writes of a few keys are coalesced, and the disk ends as without the buffer', () => {
  const random = new SeededRandom(1);
  const [direct, buffered] = [new MapDisk(), new MapDisk()];
  const held = bufferFor(buffered);
  for (let i = 0; i < 5_000; i++) {
    const [kind, key] = [random.uint32() % 20, Buffer.of(120 + (random.uint32() % 16))];
    for (const changes of [direct, held]) {
      if (kind === 0) changes.deleteRange(key, Buffer.of(key[0]! + 3));
      else if (kind === 1) changes.delete(key);
      else if (kind < 6) changes.put(key, Buffer.of(i), Buffer.alloc(20_000, i));
      else changes.put(key, Buffer.alloc(kind < 10 ? 1 : 8_000, i));
    }
  }
  held.release();
  expect(buffered.values).toEqual(direct.values);
  expect(buffered.writtenBytes).toBeLessThan(direct.writtenBytes / 10);
});

test('Of many large values, most reach the disk by reference', () => {
  const put = vi.fn<Changes['put']>();
  const held = bufferFor({ put, delete() {}, deleteRange() {} });
  const value = Buffer.alloc(500_000);
  for (let key = 0; key < 200; key++) held.put(Buffer.of(key), Buffer.of(), value);
  held.release();
  expect(put.mock.calls.filter(([, , tail]) => tail === value).length).toBeGreaterThan(180);
});

test('A value in reused memory reaches the disk as it was put', () => {
  const put = vi.fn<Changes['put']>();
  const held = bufferFor({ put, delete() {}, deleteRange() {} });
  const page = Buffer.alloc(20_000, 'a');
  markReused(page.buffer);
  held.put(Buffer.of(1), Buffer.of(), page);
  page.fill('b');
  held.release();
  expect(Buffer.alloc(20_000, 'a').equals(put.mock.calls[0]![2]!)).toBe(true);
});

test('Long keys do not pile up on the heap', SLOW, () => {
  const held = bufferFor({ put() {}, delete() {}, deleteRange() {} });
  const before = liveMemory().heapBytes;
  for (let i = 0; i < 3_000; i++) held.put(Buffer.alloc(10_000, `${i} `), Buffer.alloc(MIN_COALESCED_BYTES));
  expect(liveMemory().heapBytes - before).toBeLessThan(12 << 20);
  held.release();
});

test('The last value of each key wins among more keys than are coalesced', SLOW, () => {
  const rounds = new Uint8Array(COALESCED_KEYS + 10_000);
  const put: Changes['put'] = (key, value) => rounds.set([value[0]!], Number(String(key)));
  const held = bufferFor({ put, delete() {}, deleteRange() {} });
  for (const value of [1, 2].map(round => Buffer.alloc(MIN_COALESCED_BYTES, round)))
    for (const key of rounds.keys()) held.put(Buffer.from(String(key)), value);
  held.release();
  expect(new Set(rounds)).toEqual(new Set([2]));
});

test('Releasing many changes takes no work for each of them', () => {
  let calls = 0;
  const count = (): void => void calls++;
  const changes = { put: count, delete: count, deleteRange: count };
  const held = new BufferedChanges({ ...changes, stage: () => ({ ...changes, commit: count }) });
  for (let key = 0; key < 50_000; key++) {
    held.delete(Buffer.from(`old:${key}`));
    held.put(Buffer.from(`new:${key}`), Buffer.alloc(64));
  }
  calls = 0;
  held.release();
  expect(calls).toBe(2);
});

test('Discarded changes never reach the disk', () => {
  const disk = new MapDisk();
  const held = bufferFor(disk);
  for (const key of [1, 2]) held.put(Buffer.of(key), Buffer.of(key));
  held.discard();
  held.put(Buffer.of(3), Buffer.of(3));
  held.release();
  expect([...disk.values.keys()]).toEqual([3]);
});

/** For keys of one byte. */
class MapDisk implements Changes {
  readonly values = new Map<number, string>();
  writtenBytes = 0;

  put(key: Uint8Array, value: Uint8Array, tail: Uint8Array = Buffer.of()): void {
    this.values.set(key[0]!, Buffer.concat([value, tail]).toString('latin1'));
    this.writtenBytes += value.length + tail.length;
  }

  delete(key: Uint8Array): void {
    this.values.delete(key[0]!);
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    for (let key = from[0]!; key < to[0]!; key++) this.values.delete(key);
  }
}
