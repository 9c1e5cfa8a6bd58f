import { beforeEach, describe, expect, test, vi } from 'vitest';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import { EMPTY_VECTOR } from '../../src/cluster/clocks/vector-clock.ts';
import { halfSipHash } from '../../src/lib/half-sip-hash.ts';
import { workMeter } from '../../src/lib/time-slices.ts';
import { SLOT_COUNT, slotOf } from '../../src/protocol/redis/slots.ts';
import { PAGE_BYTES } from '../../src/storage/allocator/size-classes.ts';
import { Slab } from '../../src/storage/allocator/slab.ts';
import { SlabPage } from '../../src/storage/allocator/slab-page.ts';
import { PackedRecords } from '../../src/storage/hash-table/packed-records.ts';
import { EMPTY_DIGEST } from '../../src/storage/merkle/contribution.ts';
import { RecordStore } from '../../src/storage/record-store.ts';
import { NEVER, type StoredRecord } from '../../src/storage/records/record.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';

const actors = new Actors();
const [ME, PEER] = [actors.intern('n1.00'), actors.intern('n2.00')];
let store: RecordStore;
let stamp: number;

beforeEach(() => {
  store = new RecordStore({ actors, hashKey: [3, 4] });
  stamp = 1;
});

function at(name: string | Buffer): [slot: number, hash: number, key: Buffer] {
  const key = Buffer.from(name);
  return [slotOf(key), store.hashOf(key), key];
}

const find = (name: string | Buffer) => store.find(...at(name));

function put(name: string | Buffer, value: Uint8Array | string | undefined, expiryAtMs = NEVER): void {
  const bytes = typeof value === 'string' ? Buffer.from(value) : value;
  store.putValue(...at(name), bytes, ++stamp, ME, expiryAtMs);
}

const textOf = (name: string | Buffer) => {
  const value = store.records.valueOf(find(name));
  return value === undefined ? undefined : Buffer.from(value).toString('latin1');
};

describe('keys', () => {
  test('that look like array indexes cost no more than others', () => {
    const workOf = (keyOf: (i: number) => string): number => {
      store = new RecordStore({ actors, hashKey: [3, 4] });
      const { units } = workMeter;
      // In one slot, so that they share a table.
      for (let i = 0; i < 10_000; i++) {
        const key = Buffer.from(keyOf(i));
        store.putValue(0, store.hashOf(key), key, key, ++stamp, ME, NEVER);
      }
      return workMeter.units - units;
    };
    expect(workOf(i => String(i * 2 ** 24))).toBeLessThan(2 * workOf(i => `ordinary-${Math.imul(i, 0x9e3779b9)}`));
  });

  test('that differ in one byte that is not valid UTF-8 are two keys', () => {
    put(Buffer.from([0x61, 0xff]), 'a');
    put(Buffer.from([0x61, 0xfe]), 'b');
    expect(textOf(Buffer.from([0x61, 0xff]))).toBe('a');
    expect(textOf(Buffer.from([0x61, 0xfe]))).toBe('b');
  });

  test.each(['', '__proto__', 'constructor', 'toString', '0', '-1', '4294967296', '\0'])(
    '%j is a key like any other',
    key => {
      expect(find(key)).toBe(0);
      put(key, 'value');
      expect(textOf(key)).toBe('value');
      expect(store.records.keyOf(find(key)).toString()).toBe(key);
      expect(store.remove(...at(key))).toBe(true);
      expect(find(key)).toBe(0);
    },
  );

  test('that are prefixes of each other, or at the longest inline length, are distinct', () => {
    const lengths = [0, 1, 255, 256, 8191, 8192, 8193, 65_535, 65_536, 65_537];
    for (const length of lengths) put(Buffer.alloc(length, 'x'), `length ${length}`);
    for (const length of lengths) expect(textOf(Buffer.alloc(length, 'x'))).toBe(`length ${length}`);
    expect(store.accounts.keyCount).toBe(lengths.length);
  });

  test('with equal hashes are distinct, inside the slab or outside', () => {
    const keys = ['x'.repeat(9000), 'y'.repeat(9000), '', 'x', 'y'].map(name => Buffer.from(name));
    keys.forEach((key, i) => {
      expect(store.find(5, 77, key)).toBe(0);
      store.putValue(5, 77, key, Buffer.from(String(i)), ++stamp, ME, NEVER);
    });
    keys.forEach((key, i) => {
      expect(store.records.valueOf(store.find(5, 77, key))).toEqual(Buffer.from(String(i)));
    });
  });

  test('chosen to collide spread evenly under another hash key', () => {
    const attackers: Buffer[] = [];
    for (let i = 0; attackers.length < 300; i++) {
      const key = Buffer.from(String(i));
      if (halfSipHash(key, [5, 6]) >>> 24 === 0) attackers.push(key);
    }
    const crowd = new Map<number, number>();
    for (const key of attackers) crowd.set(store.hashOf(key) >>> 24, (crowd.get(store.hashOf(key) >>> 24) ?? 0) + 1);
    expect(Math.max(...crowd.values())).toBeLessThan(10);
    expect(crowd.size).toBeGreaterThan(150);
  });
});

describe('a write', () => {
  test('keeps in its vector the dots of other actors that it supersedes, and not its own', () => {
    store.putValue(...at('k'), Buffer.from('1'), 10, PEER, NEVER);
    store.putValue(...at('k'), Buffer.from('2'), 11, ME, NEVER);
    expect(store.records.vectorOf(find('k'))).toEqual(new Map([[PEER, 10]]));
    store.putValue(...at('k'), Buffer.from('3'), 12, ME, NEVER);
    expect(store.records.vectorOf(find('k'))).toEqual(new Map([[PEER, 10]]));
    store.putValue(...at('k'), Buffer.from('4'), 13, PEER, NEVER);
    expect(store.records.vectorOf(find('k'))).toEqual(new Map([[ME, 12]]));
  });

  test("whose timestamp is not above the stored record's stops the process (invariant 2)", () => {
    put('k', 'v');
    expect(() => store.putValue(...at('k'), Buffer.from('w'), stamp, ME, NEVER)).toThrow('Invariant 2');
    expect(() => store.putValue(...at('k'), Buffer.from('w'), stamp - 1, PEER, NEVER)).toThrow('Invariant 2');
    expect(() => store.setExpiry(...at('k'), 5, stamp, ME)).toThrow('Invariant 2');
    store.setExpiry(...at('k'), 5, stamp + 2, ME);
    expect(() => store.setExpiry(...at('k'), 6, stamp + 1, PEER)).toThrow('Invariant 2');
    expect(store.records.expiryAtMs(find('k'))).toBe(5);
    expect(textOf('k')).toBe('v');
  });

  test('of a complete record equals a write of its parts', () => {
    const dot = { actor: ME, stamp: 9 };
    const record = { dot, value: Buffer.from('v'), vector: new Map([[PEER, 3]]), expiry: { dot, atMs: 77 } };
    store.put(...at('k'), record);
    expect(store.records.read(find('k'))).toEqual(record);
    expect(() => store.put(...at('k'), record)).toThrow('Invariant 2');
  });

  test('of the same actor replaces a value in place, with all effects of any other write', () => {
    const changes: string[] = [];
    const other = store.createEmpty();
    store.putValue(...at('k'), Buffer.from('1'), 10, PEER, NEVER);
    store.putValue(...at('k'), Buffer.from('2'), 11, ME, NEVER);
    store.watcher = { changed: (_, key) => void changes.push(`watched ${key}`), changedAll() {} };
    const recordStored = (_: number, key: Uint8Array, { value }: StoredRecord): void =>
      void changes.push(`${key} = ${value}`);
    store.setJournal({ recordStored, recordRemoved() {}, slotDropped() {}, cleared() {} });
    const replace = vi.spyOn(PackedRecords.prototype, 'replace');
    store.putValue(...at('k'), Buffer.from('33'), 12, ME, NEVER);
    const record = {
      dot: { actor: ME, stamp: 13 },
      value: Buffer.from('444'),
      vector: EMPTY_VECTOR,
      expiry: undefined,
    };
    expect([store.merge(...at('k'), record), store.wasConflict, store.hasLearned]).toEqual(['stored', false, true]);
    expect(replace).not.toHaveBeenCalled();
    expect(changes).toEqual(['watched k', 'k = 33', 'watched k', 'k = 444']);
    expect(store.records.read(find('k'))).toEqual({ ...record, vector: new Map([[PEER, 10]]) });
    const [slot] = at('k');
    other.merge(...at('k'), record);
    expect(store.digests.bySlot.of(slot)).toEqual(other.digests.bySlot.of(slot));
    expect(store.accounts.newestStampIn(slot)).toBe(13);
  });

  test('may change the size of a record in any way', () => {
    for (const size of [0, 1, 63, 64, 5000, 16_384, 16_385, 1_000_000, 16_385, 10, 0]) {
      put('k', Buffer.alloc(size, 'v'));
      expect(textOf('k')).toBe('v'.repeat(size));
      expect(store.records.valueLength(find('k'))).toBe(size);
    }
  });
});

describe('a large value', () => {
  test('is kept as the given Buffer and read as that Buffer, if it is too long for the slab', () => {
    const value = Buffer.allocUnsafeSlow(300_000);
    put('k', value);
    expect(store.records.valueOf(find('k'))).toBe(value);
    store.setExpiry(...at('k'), 1234, ++stamp, ME);
    expect(store.records.valueOf(find('k'))).toBe(value);
  });

  test('is copied if more than a quarter of its length would be pinned beside it', () => {
    const pool = Buffer.allocUnsafeSlow(1_000_000).fill('p');
    put('slice', pool.subarray(5, 20_005));
    put('most', pool.subarray(0, 800_000));
    expect(store.records.valueOf(find('slice'))!.buffer).not.toBe(pool.buffer);
    expect(store.records.valueOf(find('most'))!.buffer).toBe(pool.buffer);
    pool.fill('q');
    expect(textOf('slice')).toBe('p'.repeat(20_000));
  });

  test('can be used after its record is gone', () => {
    put('k', Buffer.allocUnsafeSlow(20_000).fill('v'));
    const held = store.records.valueOf(find('k'))!;
    put('k', Buffer.allocUnsafeSlow(20_000).fill('w'));
    store.remove(...at('k'));
    expect(held.every(byte => byte === 0x76)).toBe(true);
  });
});

describe('expiry', () => {
  test('hides a value from its exact millisecond on', () => {
    put('k', 'v', 5000);
    expect(store.records.isLive(find('k'), 4999)).toBe(true);
    expect(store.records.isLive(find('k'), 5000)).toBe(false);
    expect(store.records.isTombstone(find('k'))).toBe(false);
    expect(store.accounts.keyCount).toBe(1);
  });

  test('drops a value only after its time, and keeps dot, vector, expiry and digest', () => {
    store.putValue(...at('k'), Buffer.from('before'), 1, PEER, NEVER);
    store.putValue(...at('k'), Buffer.from('v'), 2, ME, 5000);
    store.setExpiry(...at('k'), 6000, 3, PEER);
    const [before, digest] = [store.records.read(find('k')), store.digests.bySlot.of(slotOf(Buffer.from('k')))];
    expect(store.expiry.dropExpiredValue(...at('k'), 5999)).toBe(false);
    expect(store.expiry.dropExpiredValue(...at('k'), 6000)).toBe(true);
    expect(store.expiry.dropExpiredValue(...at('k'), 6000)).toBe(false);
    expect(store.records.read(find('k'))).toEqual({ ...before, value: undefined });
    expect(store.digests.bySlot.of(slotOf(Buffer.from('k')))).toEqual(digest);
    expect([store.accounts.keyCount, store.accounts.tombstoneCount, store.accounts.expiringCount]).toEqual([0, 1, 0]);
  });

  test('is removed by PERSIST, and set again by a later EXPIRE', () => {
    put('k', 'v', 5000);
    store.setExpiry(...at('k'), NEVER, ++stamp, ME);
    expect(store.records.isLive(find('k'), 10_000)).toBe(true);
    expect(store.accounts.expiringCount).toBe(0);
    store.setExpiry(...at('k'), 7000, ++stamp, PEER);
    expect(store.records.isLive(find('k'), 7000)).toBe(false);
    expect(store.accounts.expiringCount).toBe(1);
    expect(store.records.newestStampOf(find('k'))).toBe(stamp);
  });

  test('cannot be set on an absent key or a tombstone', () => {
    expect(() => store.setExpiry(...at('k'), 5, 1, ME)).toThrow('there is no record');
    put('k', undefined);
    expect(() => store.setExpiry(...at('k'), 5, ++stamp, ME)).toThrow('is a tombstone');
  });

  test('is swept within the budget of each step, and each round covers every slot', () => {
    for (let i = 0; i < 1000; i++) put(`key:${i}`, 'v', i % 2 === 0 ? 1000 : 9000);
    for (let i = 0; i < 300; i++) put(`for ever:${i}`, 'v');
    let dropped = 0;
    let steps = 0;
    while (dropped < 500 && steps < 1000) {
      const now = store.expiry.sweep(1000, 20);
      expect(now).toBeLessThan(40);
      dropped += now;
      steps++;
    }
    expect(dropped).toBe(500);
    expect(steps).toBeLessThan(60);
    expect(store.expiry.sweep(1000, 100_000)).toBe(0);
    expect([store.accounts.keyCount, store.accounts.tombstoneCount, store.accounts.expiringCount]).toEqual([
      800, 500, 500,
    ]);
  });
});

describe('merge returns', () => {
  const version = (of: number, stamp: number, expiry?: StoredRecord['expiry']): StoredRecord => {
    const dot = { actor: of, stamp };
    return { dot, value: Buffer.from(`${of} ${stamp}`), vector: EMPTY_VECTOR, expiry };
  };
  const merge = (record: StoredRecord) => store.merge(...at('k'), record);

  test('`stored` to a new record, `same` to the stored one, `behind` to an older one', () => {
    expect(merge(version(ME, 5))).toBe('stored');
    expect(merge(version(ME, 5))).toBe('same');
    expect(merge(version(PEER, 6))).toBe('stored');
    expect(merge(version(ME, 5))).toBe('behind');
    expect(merge(version(PEER, 4))).toBe('behind');
    expect(textOf('k')).toBe(`${PEER} 6`);
  });

  test('`stored` to a later expiry of the stored version, `behind` to an earlier EXPIRE, `same` to the version itself', () => {
    merge(version(ME, 5));
    expect(merge(version(ME, 5, { dot: { actor: PEER, stamp: 9 }, atMs: 900 }))).toBe('stored');
    expect(merge(version(ME, 5, { dot: { actor: ME, stamp: 8 }, atMs: 800 }))).toBe('behind');
    expect(merge(version(ME, 5, { dot: { actor: ME, stamp: 5 }, atMs: 500 }))).toBe('same');
    expect(merge(version(ME, 5))).toBe('same');
    expect(store.records.expiryAtMs(find('k'))).toBe(900);
  });

  test('`stored` if only the vector gained entries', () => {
    merge(version(ME, 5));
    expect(merge({ ...version(ME, 5), vector: new Map([[PEER, 3]]) })).toBe('stored');
    expect(merge({ ...version(ME, 5), vector: new Map([[PEER, 2]]) })).toBe('same');
    expect(store.records.vectorOf(find('k'))).toEqual(new Map([[PEER, 3]]));
  });

  test('`same` to a value that was dropped after an expiry that its sender does not know: it is no news', () => {
    merge(version(ME, 5, { dot: { actor: PEER, stamp: 6 }, atMs: 500 }));
    store.expiry.sweep(500, 10);
    expect(merge(version(ME, 5))).toBe('same');
    expect(store.records.isLive(find('k'), 500)).toBe(false);
  });

  test('`stored` if a later expiry restores a dropped value', () => {
    const dot = { actor: ME, stamp: 5 };
    merge(version(ME, 5, { dot, atMs: 500 }));
    store.expiry.sweep(500, 10);
    expect(store.records.isTombstone(find('k'))).toBe(true);
    expect(merge(version(ME, 5, { dot: { actor: PEER, stamp: 6 }, atMs: NEVER }))).toBe('stored');
    expect(textOf('k')).toBe(`${ME} 5`);
    expect(store.records.isLive(find('k'), 10_000)).toBe(true);
  });
});

test('an expired value can become a tombstone even if there is no memory for more values', () => {
  for (let i = 0; i < 1_000; i++) put(`key:${i}`, 'v'.repeat(500), 500);
  plant(Slab.prototype, 'hasSpace', { get: () => false });
  const { usedBytes } = store.memory;
  expect(store.expiry.sweep(1_000, 10_000)).toBe(1_000);
  expect(store.memory.usedBytes).toBeLessThan(usedBytes / 4);
});

describe('a scan', () => {
  const slot = slotOf(Buffer.from('tag'));

  test('visits records in the order of hashes, tombstones included, a page at a time', () => {
    for (let i = 0; i < 50; i++) put(`{tag}${i}`, i % 5 === 0 ? undefined : 'v');
    const hashes: number[] = [];
    let pages = 0;
    for (let from = 0; from >= 0; pages++) from = store.scan(slot, from, 7, (_, hash) => hashes.push(hash));
    expect(hashes.length).toBe(50);
    expect(hashes).toEqual([...hashes].sort((a, b) => a - b));
    expect(pages).toBe(8);
    expect([store.accounts.recordsIn(slot), store.accounts.keysIn(slot)]).toEqual([50, 40]);
  });

  test('of an empty slot ends at once', () => {
    expect(store.scan(3, 0, 10, () => expect.unreachable())).toBe(-1);
    expect([store.accounts.recordsIn(3), store.accounts.keysIn(3)]).toEqual([0, 0]);
  });

  test('whose visitor changes the slot stops the process', () => {
    for (let i = 0; i < 5; i++) put(`{tag}${i}`, 'v');
    expect(() => store.scan(slot, 0, 10, () => put('{tag}new', 'v'))).toThrow('its visitor has changed the store');
  });
});

test('prefetching changes nothing, whatever the keys', () => {
  for (let i = 0; i < 5_000; i++) put(`{one slot}${i}`, `${i}`);
  const keys = ['{one slot}7', 'absent', '', '{one slot}absent', ...Array.from({ length: 20 }, (_, i) => `k${i}`)];
  store.prefetcher.lookAhead([undefined, ...keys.map(key => Buffer.from(key))]);
  store.prefetcher.lookAhead([]);
  expect([store.accounts.keyCount, textOf('{one slot}7'), find('absent')]).toEqual([5_000, '7', 0]);
});

describe('memory', () => {
  /** One for records, one in reserve, and one for each length of a table. */
  const SPARE_PAGES = 5;

  test('of a key of 16 bytes with a value of 64 is less than 130 bytes, table included', SLOW, () => {
    for (let i = 0; i < 100_000; i++) put(`key:${String(i).padStart(12, '0')}`, 'v'.repeat(64));
    expect(store.memory.usedBytes / store.accounts.keyCount).toBeLessThan(130);
    expect(store.memory.reservedBytes).toBeLessThan(store.memory.usedBytes + SPARE_PAGES * PAGE_BYTES);
  });

  test('is freed when keys are removed', SLOW, () => {
    for (let i = 0; i < 20_000; i++) put(`key:${i}`, Buffer.alloc(i % 40 === 0 ? 20_000 : 300));
    for (let i = 0; i < 20_000; i++) expect(store.remove(...at(`key:${i}`))).toBe(true);
    expect([store.accounts.keyCount, store.memory.usedBytes]).toEqual([0, 0]);
    for (let i = 0; i < 2; i++) store.memory.compact(1);
    expect(store.memory.reservedBytes).toBeLessThanOrEqual(2 * PAGE_BYTES);
  });

  test('is not mapped and unmapped for each slot while keys are loaded in order', () => {
    const release = vi.spyOn(SlabPage.prototype, 'release');
    for (let i = 0; i < 6_000; i++) {
      const key = Buffer.from(`key:${i}`);
      store.putValue(Math.floor(i / 60), store.hashOf(key), key, key, i + 1, ME, NEVER);
    }
    expect(release).not.toHaveBeenCalled();
  });

  test('is freed in small steps when a scattered tenth of the keys remains, and these stay intact', SLOW, () => {
    for (let i = 0; i < 50_000; i++) put(`key:${i}`, `${i} `.padEnd(300, 'v'));
    for (let i = 0; i < 50_000; i++) if (i % 10 !== 7) store.remove(...at(`key:${i}`));
    const sparse = store.memory.reservedBytes;
    let steps = 0;
    while (store.memory.compact(10)) steps++;
    expect(steps).toBeGreaterThan(15);
    store.memory.compact(10);
    expect(store.memory.reservedBytes).toBeLessThan(sparse / 3);
    expect(store.memory.reservedBytes).toBeLessThan(store.memory.usedBytes + SPARE_PAGES * PAGE_BYTES);
    for (let i = 7; i < 50_000; i += 10) expect(textOf(`key:${i}`)).toBe(`${i} `.padEnd(300, 'v'));
  });

  test('of a large value is all that its Buffer keeps alive', () => {
    put('k', Buffer.allocUnsafeSlow(1_000_000));
    expect(store.memory.usedBytes).toBeGreaterThan(1_000_000);
    put('k', 'small');
    expect(store.memory.usedBytes).toBeLessThan(1000);
  });

  test('is freed by clear, which removes everything', () => {
    for (let i = 0; i < 1000; i++) put(`key:${i}`, Buffer.alloc(i * 50), 5000);
    store.clear();
    expect([store.accounts.keyCount, store.accounts.tombstoneCount, store.accounts.expiringCount]).toEqual([0, 0, 0]);
    expect([store.memory.usedBytes, store.memory.reservedBytes]).toEqual([0, 0]);
    for (let slot = 0; slot < SLOT_COUNT; slot++) expect(store.digests.bySlot.of(slot)).toEqual(EMPTY_DIGEST);
    expect(find('key:7')).toBe(0);
    put('key:7', 'again');
    expect(textOf('key:7')).toBe('again');
  });
});

describe('a flush of a slot with 600 keys', () => {
  test.each([
    ['drops it if few are later', 5, 10, { dropped: 1, stored: 5, removed: 0 }],
    ['removes single keys if many are later', 500, 10, { dropped: 0, stored: 0, removed: 100 }],
    ['does not write large values again', 5, 100_000, { dropped: 0, stored: 0, removed: 595 }],
  ])('%s', (_, later, valueBytes, expected) => {
    const survivors = store.createEmpty();
    const value = Buffer.alloc(valueBytes, 'v');
    for (let i = 0; i < 600 - later; i++) store.putValue(...at(`{a}old${i}`), Buffer.from('v'), 1 + i, ME, NEVER);
    for (const each of [store, survivors])
      for (let i = 0; i < later; i++) each.putValue(...at(`{a}${i}`), i === 0 ? undefined : value, 1001 + i, ME, NEVER);
    const changes = { dropped: 0, stored: 0, removed: 0 };
    store.setJournal({
      slotDropped: () => changes.dropped++,
      recordStored: () => changes.stored++,
      recordRemoved: () => changes.removed++,
      cleared() {},
    });
    store.flush(1000);
    store.freeDropped(600);
    expect(changes).toEqual(expected);
    const [slot] = at('{a}');
    expect(store.digests.bySlot.of(slot)).toEqual(survivors.digests.bySlot.of(slot));
    expect(value.equals(store.records.valueOf(store.find(...at('{a}1')))!)).toBe(true);
  });
});
