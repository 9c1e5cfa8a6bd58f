import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  blocksPerPage,
  blockUnitsOf,
  MAX_BLOCK_BYTES,
  PAGE_BYTES,
  SIZE_CLASS_COUNT,
  sizeClassOf,
  UNIT_BYTES,
} from '../../../src/store/memory/size-classes.ts';
import { byteOffset, doubleOffset, Slab, type SlabPage, wordOffset } from '../../../src/store/memory/slab.ts';
import { SLOW } from '../../support/long.ts';

const aSize = fc.oneof(fc.integer({ min: 1, max: 200 }), fc.integer({ min: 1, max: MAX_BLOCK_BYTES }));

test('a block is at least as large as requested, and wastes little', () => {
  for (let bytes = 1; bytes <= MAX_BLOCK_BYTES; bytes++) {
    const block = blockUnitsOf(sizeClassOf(bytes)) * UNIT_BYTES;
    if (block < bytes || block >= Math.max(33, bytes * 1.16 + UNIT_BYTES)) expect.fail(`${bytes} get ${block}`);
  }
});

test('the blocks of every class fill all but 2 % of a page', () => {
  for (let sizeClass = 0; sizeClass < SIZE_CLASS_COUNT; sizeClass++) {
    const bytes = blocksPerPage(sizeClass) * blockUnitsOf(sizeClass) * UNIT_BYTES;
    expect(bytes).toBeLessThan(PAGE_BYTES);
    expect(bytes).toBeGreaterThan(PAGE_BYTES * 0.98);
  }
});

test('reports that it is full while some pages are left for tombstones and moved blocks', () => {
  const slab = new Slab(256);
  const pages = new Set<SlabPage>();
  const fillPages = (count: number) => {
    for (const goal = pages.size + count; pages.size < goal; ) pages.add(slab.pageOf(slab.allocate(MAX_BLOCK_BYTES)));
  };
  fillPages(253);
  expect(slab.hasSpace).toBe(true);
  fillPages(1);
  expect(slab.hasSpace).toBe(false);
  fillPages(2);
  expect(() => fillPages(1)).toThrow('all pages are in use');
});

test('when full, keeps a shrinking record in its block, and accepts allocations again after a free', SLOW, () => {
  const slab = new Slab(256);
  const refs: number[] = [];
  while (slab.hasSpace) refs.push(slab.allocate(4096));
  // More than would fit into the pages that are left.
  const smaller = refs.filter((_, i) => i % 3 === 1);
  for (const ref of smaller) expect(slab.fits(ref, 2048)).toBe(true);
  expect(slab.fits(refs[0]!, 8192)).toBe(false);
  for (const ref of smaller) slab.free(ref);
  expect(slab.hasSpace).toBe(false);
  slab.choosePagesToEvacuate();
  for (const [i, ref] of refs.entries()) if (i % 3 !== 1 && slab.isEvacuating(ref)) slab.move(ref);
  expect(slab.evacuatingCount).toBe(0);
  expect(slab.hasSpace).toBe(true);
  expect(slab.reservedBytes).toBeLessThan(180 * PAGE_BYTES);
  expect(slab.fits(slab.allocate(4096), 2048)).toBe(false);
});

interface Held {
  readonly ref: number;
  readonly bytes: number;
  readonly mark: number;
}

function paint(slab: Slab, { ref, bytes, mark }: Held): void {
  slab.pageOf(ref).bytes.fill(mark, byteOffset(ref), byteOffset(ref) + bytes);
}

function isIntact(slab: Slab, { ref, bytes, mark }: Held): boolean {
  const block = slab.pageOf(ref).bytes.subarray(byteOffset(ref), byteOffset(ref) + bytes);
  return block.length === bytes && block.every(byte => byte === mark);
}

test('blocks never overlap, in any sequence of allocations, frees and moves', () => {
  const aStep = fc.oneof(
    { weight: 5, arbitrary: fc.record({ kind: fc.constant('allocate' as const), bytes: aSize, mark: fc.nat(255) }) },
    { weight: 3, arbitrary: fc.record({ kind: fc.constant('free' as const), pick: fc.nat() }) },
    { weight: 1, arbitrary: fc.record({ kind: fc.constant('move' as const), pick: fc.nat() }) },
  );
  fc.assert(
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
            held[at] = { ...block, ref: slab.move(block.ref) };
          }
        }
      }
      expect(held.every(block => isIntact(slab, block))).toBe(true);
      const used = held.reduce((sum, { bytes }) => sum + blockUnitsOf(sizeClassOf(bytes)) * UNIT_BYTES, 0);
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
  page.doubles[doubleOffset(ref) + 1] = Math.PI;
  page.words[wordOffset(ref)] = 0xfedcba98;
  const view = new DataView(page.bytes.buffer, byteOffset(ref), 40);
  expect([view.getFloat64(8, true), view.getFloat64(8, false)]).toContain(Math.PI);
  expect([view.getUint32(0, true), view.getUint32(0, false)]).toContain(0xfedcba98);
});

test('a page is freed with its last block, except for one that is kept in reserve', () => {
  const slab = new Slab();
  const refs: number[] = [];
  while (slab.reservedBytes < 10 * PAGE_BYTES) refs.push(slab.allocate(1000));
  for (const ref of refs) slab.free(ref);
  expect(slab.usedBytes).toBe(0);
  expect(slab.reservedBytes).toBe(PAGE_BYTES);
  expect(refs.filter(ref => slab.pageOf(ref) !== undefined)).toEqual([]);
});

test('an empty page is used again by another class', () => {
  const slab = new Slab();
  slab.free(slab.allocate(1000));
  const { reservedBytes } = slab;
  slab.allocate(5000);
  expect(slab.reservedBytes).toBe(reservedBytes);
});

test.for([1, 30, 300])('%i blocks of every class take little more than their own size', count => {
  const slab = new Slab();
  for (let bytes = 32; bytes <= 4096; bytes = Math.ceil(bytes * 1.125))
    for (let i = 0; i < count; i++) slab.allocate(bytes);
  expect(slab.reservedBytes).toBeLessThan(1.25 * slab.usedBytes + 3 * PAGE_BYTES);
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

test('sparse pages are evacuated by moving their blocks, and get no new ones meanwhile', () => {
  const slab = new Slab();
  let held: Held[] = [];
  for (let i = 0; i < 10_000; i++) held.push({ ref: slab.allocate(1000), bytes: 1000, mark: i % 251 });
  for (const block of held) paint(slab, block);
  held
    .filter((_, i) => i % 10 !== 0)
    .forEach(({ ref }) => {
      slab.free(ref);
    });
  held = held.filter((_, i) => i % 10 === 0);
  const sparse = slab.reservedBytes;
  expect(slab.choosePagesToEvacuate()).toBeGreaterThan(6);
  const added: Held = { ref: slab.allocate(1000), bytes: 1000, mark: 255 };
  expect(slab.isEvacuating(added.ref)).toBe(false);
  paint(slab, added);
  held = held.map(block => (slab.isEvacuating(block.ref) ? { ...block, ref: slab.move(block.ref) } : block));
  expect([...held, added].every(block => isIntact(slab, block))).toBe(true);
  expect(slab.evacuatingCount).toBe(0);
  expect(slab.reservedBytes).toBeLessThan(sparse / 4);
  expect(slab.choosePagesToEvacuate()).toBe(0);
});

test('the largest block can be moved, although blocks of its class are somewhat larger', () => {
  const slab = new Slab();
  const block: Held = { ref: slab.allocate(MAX_BLOCK_BYTES), bytes: MAX_BLOCK_BYTES, mark: 9 };
  paint(slab, block);
  expect(isIntact(slab, { ...block, ref: slab.move(block.ref) })).toBe(true);
});

test('a block of more than 32 KiB is refused, and freeing in an empty page stops the process', () => {
  const slab = new Slab();
  expect(() => slab.allocate(MAX_BLOCK_BYTES + 1)).toThrow('larger than 32 KiB');
  const ref = slab.allocate(100);
  slab.free(ref);
  expect(() => slab.free(ref)).toThrow('its page holds none');
});

test('a freed page returns its memory to the system at once, except for one that is kept in reserve', () => {
  const slab = new Slab();
  const pages: SlabPage[] = [];
  const refs: number[] = [];
  for (let i = 0; i < 8 * blocksPerPage(sizeClassOf(MAX_BLOCK_BYTES)); i++) {
    const ref = slab.allocate(MAX_BLOCK_BYTES);
    refs.push(ref);
    pages.push(slab.pageOf(ref));
  }
  const lengths = () => [...new Set(pages)].map(({ bytes }) => bytes.length).filter(length => length > 0);
  expect(lengths().slice(-4)).toEqual(Array(4).fill(PAGE_BYTES));
  for (const ref of refs) slab.free(ref);
  expect(lengths()).toEqual([PAGE_BYTES]);
  expect(slab.reservedBytes).toBe(PAGE_BYTES);
  slab.clear();
  expect(lengths()).toEqual([]);
});

test('a cleared slab returns its memory in steps, or uses it again', () => {
  const slab = new Slab();
  const fill = (pages: number): void => {
    for (let i = 0; i < pages * 31; i++) slab.allocate(MAX_BLOCK_BYTES);
  };
  fill(400);
  const { reservedBytes } = slab;
  slab.clear();
  expect(slab.usedBytes).toBe(0);
  expect(slab.reservedBytes).toBeGreaterThan(reservedBytes / 2);
  fill(200);
  expect(slab.reservedBytes).toBeLessThan(reservedBytes);
  slab.clear();
  for (let i = 0; i < 5; i++) slab.choosePagesToEvacuate();
  expect(slab.reservedBytes).toBe(0);
});
