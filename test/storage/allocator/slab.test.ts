import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  blockBytesOf,
  MAX_BLOCK_BYTES,
  MAX_BLOCKS_PER_PAGE,
  nextPageBytes,
  PAGE_BYTES,
  sizeClassOf,
} from '../../../src/storage/allocator/size-classes.ts';
import { MAX_PAGES, Slab } from '../../../src/storage/allocator/slab.ts';
import { SlabPage } from '../../../src/storage/allocator/slab-page.ts';

const aSize = fc.oneof(fc.integer({ min: 1, max: 200 }), fc.integer({ min: 1, max: MAX_BLOCK_BYTES }));

test('a block is at least as large as requested, and wastes little', () => {
  for (let bytes = 1; bytes <= MAX_BLOCK_BYTES; bytes++) {
    const block = blockBytesOf(sizeClassOf(bytes));
    if (block < bytes || block >= Math.max(33, bytes * 1.16 + 16)) expect.fail(`${bytes} get ${block}`);
  }
});

const BLOCK_SIZES = Array.from({ length: sizeClassOf(MAX_BLOCK_BYTES) + 1 }, (_, sizeClass) => blockBytesOf(sizeClass));
const GIB = 2 ** 30;

test.for([0, 2 ** 20, GIB, 1024 * GIB])(
  'blocks fill all but 6 percent of a page, in a class of %i bytes',
  classBytes => {
    for (const blockBytes of BLOCK_SIZES) {
      const bytes = nextPageBytes(blockBytes, classBytes, classBytes);
      expect(bytes % blockBytes).toBeLessThan(0.06 * bytes);
      expect(bytes / blockBytes).toBeLessThanOrEqual(MAX_BLOCKS_PER_PAGE);
    }
  },
);

/** The pages of a slab that gets this many bytes in blocks of each size, in turn. */
function pagesFor(classes: readonly (readonly [blockBytes: number, bytes: number])[]): number {
  let [pages, slabBytes] = [0, 0];
  for (const [blockBytes, bytes] of classes) {
    for (let classBytes = 0; classBytes < bytes; pages++)
      classBytes += blockBytes * Math.floor(nextPageBytes(blockBytes, classBytes, slabBytes + classBytes) / blockBytes);
    slabBytes += bytes;
  }
  return pages;
}

test('a billion small blocks and 256 GiB of larger ones fit together, and so does a tebibyte', () => {
  const large = BLOCK_SIZES.filter(bytes => bytes >= 1024);
  const mixed = large.map(bytes => [bytes, (256 * GIB) / large.length] as const);
  for (const small of [32, 96, 256]) expect(pagesFor([...mixed, [small, 1e9 * small]])).toBeLessThan(MAX_PAGES);
  for (const bytes of large) expect(pagesFor([[bytes, 1024 * GIB]])).toBeLessThan(MAX_PAGES);
});

test('the refs of the last page are unsigned 32-bit integers that find their blocks', () => {
  const page = new SlabPage(32 * MAX_BLOCKS_PER_PAGE);
  page.format(0xffff, sizeClassOf(32));
  const last = Array.from({ length: page.capacity }, () => page.allocate()).at(-1)!;
  expect([last, page.byteOffset(last)]).toEqual([2 ** 32 - 1, page.bytes.length - 32]);
  page.free(last);
  expect(page.allocate()).toBe(last);
});

interface Held {
  readonly ref: number;
  readonly bytes: number;
  readonly mark: number;
}

function viewOf(slab: Slab, { ref, bytes }: Held): Buffer {
  const page = slab.pageOf(ref);
  return page.bytes.subarray(page.byteOffset(ref), page.byteOffset(ref) + bytes);
}

function paint(slab: Slab, block: Held): void {
  viewOf(slab, block).fill(block.mark);
}

function isIntact(slab: Slab, block: Held): boolean {
  return viewOf(slab, block).equals(Buffer.alloc(block.bytes, block.mark));
}

/** Runs `defragment` until it has nothing left to do. */
function settle(slab: Slab, held: Held[] = []): void {
  const relocateAll = (): void => {
    for (const [i, block] of held.entries()) held[i] = { ...block, ref: slab.relocate(block.ref) };
  };
  for (let step = 0; step < 20; step++) slab.defragment(1, relocateAll);
  expect(slab.defragment(1, relocateAll)).toBe(false);
}

test('blocks never overlap, in any sequence of allocations, frees and moves', async () => {
  const aStep = fc.oneof(
    { weight: 5, arbitrary: fc.record({ kind: fc.constant('allocate' as const), bytes: aSize, mark: fc.nat(255) }) },
    { weight: 3, arbitrary: fc.record({ kind: fc.constant('free' as const), pick: fc.nat() }) },
    { weight: 1, arbitrary: fc.record({ kind: fc.constant('move' as const), pick: fc.nat() }) },
  );
  await fc.assert(
    fc.property(fc.array(aStep, { maxLength: 150 }), steps => {
      const slab = new Slab();
      const held: Held[] = [];
      for (const step of steps) {
        if (step.kind === 'allocate') {
          const block = { ref: slab.allocate(step.bytes), bytes: step.bytes, mark: step.mark };
          expect(block.ref).toBeGreaterThan(0);
          expect(block.ref).toBeLessThan(2 ** 31);
          paint(slab, block);
          held.push(block);
        } else if (held.length > 0) {
          const at = step.pick % held.length;
          const block = held[at]!;
          if (step.kind === 'free') {
            slab.free(block.ref);
            held.splice(at, 1);
          } else {
            held[at] = { ...block, ref: slab.reallocate(block.ref, block.bytes) };
          }
        }
      }
      expect(held.every(block => isIntact(slab, block))).toBe(true);
      const used = held.reduce((sum, { bytes }) => sum + blockBytesOf(sizeClassOf(bytes)), 0);
      expect(slab.usedBytes).toBe(used);
    }),
    { numRuns: 60 },
  );
});

test('words and doubles of a block are aligned views of its bytes', () => {
  const slab = new Slab();
  slab.allocate(40);
  const ref = slab.allocate(40);
  const page = slab.pageOf(ref);
  page.doubles[page.doubleOffset(ref) + 1] = Math.PI;
  page.words[page.wordOffset(ref)] = 0xfedcba98;
  const view = new DataView(page.bytes.buffer, page.byteOffset(ref), 40);
  expect([view.getFloat64(8, true), view.getFloat64(8, false)]).toContain(Math.PI);
  expect([view.getUint32(0, true), view.getUint32(0, false)]).toContain(0xfedcba98);
});

test('an empty page is used again by another class', () => {
  const slab = new Slab();
  slab.free(slab.allocate(100));
  const { reservedBytes } = slab;
  slab.allocate(200);
  expect(slab.reservedBytes).toBe(reservedBytes);
});

test.for([1, 30, 300])('%i blocks of every class take little more than their own size', count => {
  const slab = new Slab();
  for (let bytes = 32; bytes <= 4096; bytes = Math.ceil(bytes * 1.125))
    for (let i = 0; i < count; i++) slab.allocate(bytes);
  expect(slab.reservedBytes).toBeLessThan(1.25 * slab.usedBytes + PAGE_BYTES / 4);
});

test('freed blocks are used again before a new page is', () => {
  const slab = new Slab();
  const refs: number[] = [];
  for (let i = 0; i < 3000; i++) refs.push(slab.allocate(1000));
  const reserved = slab.reservedBytes;
  for (let round = 0; round < 5; round++) {
    for (let i = 0; i < refs.length; i += 2) slab.free(refs[i]!);
    for (let i = 0; i < refs.length; i += 2) refs[i] = slab.allocate(1000);
  }
  expect(slab.reservedBytes).toBe(reserved);
  expect(new Set(refs).size).toBe(refs.length);
});

test.for([0.1, 55, 85])('the memory shrinks to what a scattered %d percent of the blocks need', percent => {
  const slab = new Slab();
  const all = Array.from({ length: 30_000 }, (_, i) => ({ ref: slab.allocate(1000), bytes: 1000, mark: i % 251 }));
  for (const block of all) paint(slab, block);
  const { kept = [], freed = [] } = Object.groupBy(all, (_, i) => ((i * 37) % 1000 < 10 * percent ? 'kept' : 'freed'));
  for (const { ref } of freed) slab.free(ref);
  settle(slab, kept);
  expect(kept.every(block => isIntact(slab, block))).toBe(true);
  expect(slab.reservedBytes).toBeLessThan(1.1 * slab.usedBytes + PAGE_BYTES / 8);
});

test('a block of more than 256 KiB is refused, and freeing in an empty page stops the process', () => {
  const slab = new Slab();
  expect(() => slab.allocate(MAX_BLOCK_BYTES + 1)).toThrow('larger than 256 KiB');
  const ref = slab.allocate(100);
  slab.free(ref);
  expect(() => slab.free(ref)).toThrow('its page holds none');
});

test('a freed page returns its memory to the system at once, except for a few that are kept until the slab is idle', () => {
  const slab = new Slab();
  const pages: SlabPage[] = [];
  const refs: number[] = [];
  for (let i = 0; i < 12 * 31; i++) {
    const ref = slab.allocate(32 << 10);
    refs.push(ref);
    pages.push(slab.pageOf(ref));
  }
  const lengths = () => [...new Set(pages)].map(({ bytes }) => bytes.length).filter(length => length > 0);
  expect(lengths().slice(-4)).toEqual(Array(4).fill(PAGE_BYTES));
  for (const ref of refs) slab.free(ref);
  expect(lengths()).toHaveLength(4);
  settle(slab);
  expect([lengths(), slab.usedBytes, slab.reservedBytes]).toEqual([[], 0, 0]);
});

test('a cleared slab returns its memory in steps, or uses it again', () => {
  const slab = new Slab();
  const fill = (pages: number): void => {
    for (let i = 0; i < pages * 31; i++) slab.allocate(32 << 10);
  };
  fill(400);
  const { reservedBytes } = slab;
  slab.clear();
  expect(slab.usedBytes).toBe(0);
  expect(slab.reservedBytes).toBeGreaterThan(reservedBytes / 2);
  fill(200);
  expect(slab.reservedBytes).toBeLessThan(reservedBytes);
  slab.clear();
  settle(slab);
  expect(slab.reservedBytes).toBe(0);
});

test('Pages that become empty together are returned in steps', () => {
  const slab = new Slab();
  const refs = Array.from({ length: 512 }, () => slab.allocate(MAX_BLOCK_BYTES));
  const fullBytes = slab.reservedBytes;
  for (const ref of refs) slab.free(ref);
  expect(slab.reservedBytes).toBeGreaterThan(fullBytes / 2);
  for (let step = 0; step < 8; step++) slab.defragment(1, () => {});
  expect(slab.reservedBytes).toBe(0);
});
