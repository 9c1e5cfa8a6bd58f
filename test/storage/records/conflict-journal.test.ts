import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { ConflictJournal } from '../../../src/storage/records/conflict-journal.ts';
import { SLOW } from '../../support/long.ts';

const K = Buffer.from('k');
const dot = (stamp: number, actor = 0) => ({ stamp, actor });
const value = (text: string) => Buffer.from(text);

describe('The conflict journal', () => {
  it('keeps the versions of a key that lost, including deletions, the latest first', () => {
    const journal = new ConflictJournal(10_000);
    journal.add(K, dot(1), value('one'));
    journal.add(Buffer.from('other'), dot(2), value('two'));
    journal.add(K, dot(3), undefined);
    expect(journal.of(K)).toMatchObject([
      { dot: dot(3), value: undefined },
      { dot: dot(1), value: value('one') },
    ]);
    expect(journal.of(Buffer.from('none'))).toEqual([]);
    expect([journal.size, journal.addedCount]).toEqual([3, 3]);
  });

  it('keeps a version once, identified by timestamp and actor', () => {
    const journal = new ConflictJournal(10_000);
    for (const each of [dot(1, 1), dot(1, 1), dot(1, 2), dot(2, 1)]) journal.add(K, each, value('v'));
    expect([journal.size, journal.addedCount]).toEqual([3, 3]);
  });

  it('is bounded in bytes and drops the oldest versions, only as many as necessary', () => {
    const journal = new ConflictJournal(3 * 604);
    for (let i = 1; i <= 3; i++) journal.add(Buffer.from(`k${i}`), dot(i), value('vv'));
    expect([journal.size, journal.byteLength]).toEqual([3, 3 * 604]);
    journal.add(Buffer.from('k4'), dot(4), value('vv'));
    expect([journal.size, journal.byteLength, journal.addedCount]).toEqual([3, 3 * 604, 4]);
    expect(journal.of(Buffer.from('k1'))).toEqual([]);
    expect(journal.of(Buffer.from('k2'))).toHaveLength(1);
    journal.add(Buffer.from('k2'), dot(5), value('vv'));
    expect(journal.of(Buffer.from('k2'))).toMatchObject([{ dot: dot(5) }]);
  });

  it('counts the memory that its entries really take, however small they are', SLOW, () => {
    setFlagsFromString('--expose-gc');
    const collectGarbage = runInNewContext('gc') as () => void;
    const heapBytes = () => {
      collectGarbage();
      return process.memoryUsage().heapUsed;
    };
    const before = heapBytes();
    const journal = new ConflictJournal(1 << 30);
    for (let i = 1; i <= 100_000; i++) journal.add(Buffer.from(`k${i}`), dot(i * 4096), value('vv'));
    expect(heapBytes() - before).toBeLessThan(journal.byteLength * 1.2);
  });

  it('does not keep the block of memory alive in which a value has arrived', () => {
    const journal = new ConflictJournal(10_000);
    journal.add(K, dot(1), Buffer.alloc(65_536).subarray(0, 100));
    expect(journal.of(K)[0]!.value!.buffer.byteLength).toBe(100);
  });

  it('returns of one key the versions that are left within the bound', () => {
    const journal = new ConflictJournal(2 * 603);
    for (let i = 1; i <= 4; i++) journal.add(K, dot(i), value('vv'));
    expect(journal.of(K).map(each => each.dot.stamp)).toEqual([4, 3]);
  });

  it('keeps the latest 64 versions of a key, however often it is written, without dropping those of other keys', () => {
    const journal = new ConflictJournal(1 << 20);
    const other = Buffer.from('other');
    journal.add(other, dot(1), value('vv'));
    for (let i = 1; i <= 1_000; i++) journal.add(K, dot(i), value('vv'));
    expect(journal.of(K).map(each => each.dot.stamp)).toEqual(Array.from({ length: 64 }, (_, i) => 1_000 - i));
    expect(journal.of(other)).toHaveLength(1);
    expect([journal.size, journal.addedCount, journal.byteLength]).toEqual([65, 1_001, 64 * 603 + 607]);
  });

  it('counts but does not keep a version that alone exceeds the bound, and drops nothing for it', () => {
    const journal = new ConflictJournal(603);
    journal.add(K, dot(1), value('vv'));
    journal.add(K, dot(2), value('vvv'));
    expect(journal.of(K)).toMatchObject([{ dot: dot(1) }]);
    expect([journal.size, journal.addedCount]).toEqual([1, 2]);
    const none = new ConflictJournal(0);
    none.add(K, dot(1), undefined);
    expect([none.size, none.byteLength, none.addedCount]).toEqual([0, 0, 1]);
  });
});
