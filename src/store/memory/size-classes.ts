/** A full-sized page. */
export const PAGE_BYTES = 1 << 20;
const MIN_PAGE_BYTES = 64 << 10;
/** The alignment of blocks and of their lengths. */
export const UNIT_BYTES = 16;
const UNITS_PER_PAGE = PAGE_BYTES / UNIT_BYTES;
/** The first unit of a page belongs to no block, so that no block has the ref 0. */
const FIRST_UNIT = 1;
const MIN_BLOCK_UNITS = 2;
/** 32 KiB. */
export const MAX_BLOCK_BYTES = 32 * 1024;

/**
 * The block sizes of the slab. Each is about an eighth above the one before, and then as large as possible without
 * reducing the number of blocks in a page. So a block wastes at most 11 % of its size, once sizes are far above the
 * unit of 16 bytes (J. Bonwick, "The Slab Allocator", 1994, §3.2; jemalloc spaces its classes twice as far apart).
 */
const BLOCK_UNITS: readonly number[] = blockUnits();

function blockUnits(): number[] {
  const usable = UNITS_PER_PAGE - FIRST_UNIT;
  const sizes: number[] = [];
  let units = MIN_BLOCK_UNITS;
  while (sizes.length === 0 || sizes[sizes.length - 1]! * UNIT_BYTES < MAX_BLOCK_BYTES) {
    const perPage = Math.floor(usable / units);
    units = Math.floor(usable / perPage);
    sizes.push(units);
    units = Math.max(units + 1, Math.floor((units * 9) / 8));
  }
  return sizes;
}

/** The size class by the number of units. */
const CLASS_OF_UNITS = new Uint8Array(BLOCK_UNITS[BLOCK_UNITS.length - 1]! + 1);
for (let units = 0, sizeClass = 0; units < CLASS_OF_UNITS.length; units++) {
  if (units > BLOCK_UNITS[sizeClass]!) sizeClass++;
  CLASS_OF_UNITS[units] = sizeClass;
}

export const SIZE_CLASS_COUNT = BLOCK_UNITS.length;

const BLOCKS_PER_PAGE = BLOCK_UNITS.map(units => Math.floor((UNITS_PER_PAGE - FIRST_UNIT) / units));

/** The smallest class whose blocks can hold `bytes`, at most `MAX_BLOCK_BYTES`. */
export function sizeClassOf(bytes: number): number {
  return CLASS_OF_UNITS[(bytes + UNIT_BYTES - 1) >>> 4]!;
}

/** Length of this class's blocks in units. */
export function blockUnitsOf(sizeClass: number): number {
  return BLOCK_UNITS[sizeClass]!;
}

/** How many blocks of this class a page holds. */
export function blocksPerPage(sizeClass: number, pageBytes = PAGE_BYTES): number {
  if (pageBytes === PAGE_BYTES) return BLOCKS_PER_PAGE[sizeClass]!;
  return Math.floor((pageBytes / UNIT_BYTES - FIRST_UNIT) / BLOCK_UNITS[sizeClass]!);
}

/**
 * The size of the next page of a class whose pages have this many bytes: a power of two, and at most a quarter more. Each
 * database of each shard has its own pages, so full-sized ones would waste a mebibyte for every class that it uses.
 */
export function nextPageBytes(classBytes: number): number {
  return 2 ** Math.floor(Math.log2(Math.min(PAGE_BYTES, Math.max(MIN_PAGE_BYTES, classBytes / 4))));
}

/** The unit at which the `index`-th block of a page of this class begins. */
export function unitOfBlock(sizeClass: number, index: number): number {
  return FIRST_UNIT + index * BLOCK_UNITS[sizeClass]!;
}
