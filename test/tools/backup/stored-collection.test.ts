import { describe, expect, it } from 'vitest';
import { viewOf } from '../../../src/lib/byte-range.ts';
import {
  BrokenCollectionError,
  type PageSource,
  StoredCollection,
} from '../../../src/tools/backup/stored-collection.ts';
import {
  HASH_ENCODINGS,
  LIST_ENCODINGS,
  SET_ENCODINGS,
  SORTED_SET_ENCODINGS,
} from '../../../src/types/collections/encodings.ts';
import type { CollectionHost, TypedCollection } from '../../../src/types/collections/open-collection.ts';
import { OpenHash } from '../../../src/types/collections/open-hash.ts';
import { OpenList } from '../../../src/types/collections/open-list.ts';
import { OpenMemberSet } from '../../../src/types/collections/open-member-set.ts';
import { OpenSortedSet } from '../../../src/types/collections/open-sorted-set.ts';
import { PageTable } from '../../../src/types/collections/pages/page-table.ts';

const KEY = Buffer.from('key');
const SCORES = [Number.NEGATIVE_INFINITY, -1.5, 0, 1e-320, 3, 2 ** 53, 1e300, Number.POSITIVE_INFINITY];
/** Every 50th has a page of its own. */
const textOf = (i: number) => `\0\xff${i}${'x'.repeat(i % 50 === 49 ? 3_000 : i % 200)}`;
const bytesOf = (i: number) => Buffer.from(textOf(i), 'latin1');

/** A collection, and its pages as they are on disk. */
class Disk {
  readonly pages = new Map<number, Buffer>();
  readonly #table = new PageTable({ hashKey: [1, 2] });
  readonly host: CollectionHost = {
    pages: this.#table,
    treeAt: () => expect.fail('no collection is opened again'),
    changed: () => {},
    visiting: () => {},
  };

  store({ collection: { type, value } }: TypedCollection): StoredCollection {
    this.#table.takeChanged((page, content, tail = Buffer.alloc(0)) => {
      if (content !== undefined) this.pages.set(page, Buffer.concat([content, tail]));
    });
    const pageAt: PageSource = page => this.pages.get(page);
    return new StoredCollection(type, Buffer.from(viewOf(value)), pageAt, { ms: 0, offsetMs: 0 });
  }
}

function read(collection: StoredCollection): string[][] {
  return [...collection.read()].map(words =>
    words.map(word => (typeof word === 'string' ? word : Buffer.from(word).toString('latin1'))),
  );
}

const fill = {
  list: (host: CollectionHost, count: number) => {
    const list = new OpenList(KEY, undefined, LIST_ENCODINGS, host);
    for (let i = 0; i < count; i++) list.insert(i, bytesOf(i % 300));
    return list;
  },
  set: (host: CollectionHost, count: number) => {
    const set = new OpenMemberSet(KEY, undefined, SET_ENCODINGS, host);
    for (let i = 0; i < count; i++) set.add(bytesOf(i));
    return set;
  },
  hash: (host: CollectionHost, count: number) => {
    const hash = new OpenHash(KEY, undefined, HASH_ENCODINGS, host);
    for (let i = 0; i < count; i++) hash.set(bytesOf(i), bytesOf(count - i));
    return hash;
  },
  zset: (host: CollectionHost, count: number) => {
    const sortedSet = new OpenSortedSet(KEY, undefined, SORTED_SET_ENCODINGS, host);
    for (let i = 0; i < count; i++) sortedSet.set(bytesOf(i), SCORES[i % SCORES.length]!);
    return sortedSet;
  },
};

const expected = {
  list: (i: number) => [textOf(i % 300)],
  set: (i: number) => [textOf(i)],
  hash: (i: number, count: number) => [textOf(i), textOf(count - i)],
  zset: (i: number) => [String(SCORES[i % SCORES.length]).replace('Infinity', 'inf'), textOf(i)],
};

describe.each(['list', 'set', 'hash', 'zset'] as const)('a %s in a backup', type => {
  it.each([1, 10, 1_000])('has its %i elements', count => {
    const disk = new Disk();
    const found = read(disk.store(fill[type](disk.host, count)));
    expect(disk.pages.size > 0).toBe(count === 1_000);
    const wanted = Array.from({ length: count }, (_, i) => expected[type](i, count));
    if (type === 'list') expect(found).toEqual(wanted);
    else expect(found.sort()).toEqual(wanted.sort());
  });

  it('is corrupt if any of its pages is missing', () => {
    const disk = new Disk();
    const collection = disk.store(fill[type](disk.host, 200));
    let needed = 0;
    for (const [page, content] of [...disk.pages]) {
      disk.pages.delete(page);
      try {
        read(collection);
      } catch (error) {
        expect(error).toBeInstanceOf(BrokenCollectionError);
        needed++;
      }
      disk.pages.set(page, content);
    }
    // A sorted set has two trees with the same elements.
    if (type === 'zset') expect(needed).toBeGreaterThan(disk.pages.size / 3);
    else expect(needed).toBe(disk.pages.size);
  });
});

describe('a corrupt list', () => {
  const NEXT_AT = 1;

  it('may have a cycle of pages', () => {
    const disk = new Disk();
    const collection = disk.store(fill.list(disk.host, 1_000));
    const leaves = [...disk.pages.values()].filter(content => content[0] !== 0);
    const last = leaves.find(content => content.readUInt32BE(NEXT_AT) === 0)!;
    const middle = leaves[leaves.length >> 1]!.readUInt32BE(NEXT_AT);
    last.writeUInt32BE(middle, NEXT_AT);
    expect(() => read(collection)).toThrow(BrokenCollectionError);
  });

  it('may continue in a page of another type, or in one that ends too early', () => {
    const disk = new Disk();
    const list = disk.store(fill.list(disk.host, 1_000));
    disk.store(fill.set(disk.host, 1_000));
    const leaves = [...disk.pages].filter(([, content]) => content[0] !== 0);
    const [, first] = leaves[0]!;
    const [other] = leaves.at(-1)!;
    const next = first.readUInt32BE(NEXT_AT);
    first.writeUInt32BE(other, NEXT_AT);
    expect(() => read(list)).toThrow(BrokenCollectionError);
    first.writeUInt32BE(next, NEXT_AT);
    disk.pages.set(next, disk.pages.get(next)!.subarray(0, -1));
    expect(() => read(list)).toThrow(BrokenCollectionError);
  });
});
