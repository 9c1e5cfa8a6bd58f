/** The usual size of a page. */
export const PAGE_BYTES = 1 << 20;
export const MIN_PAGE_BYTES = 4 << 10;
const MAX_PAGE_BYTES = 64 << 20;
/** A `BlockRef` has 16 bits for the block. */
export const MAX_BLOCKS_PER_PAGE = 1 << 16;
/** Limits the unused end of a page of large blocks. */
const MIN_BLOCKS_PER_FULL_PAGE = 32;
/** A large slab doubles with this many new pages. */
const PAGES_PER_DOUBLING = 1024;

/** The alignment of blocks and of their lengths. */
const UNIT_BYTES = 16;
const MIN_BLOCK_BYTES = 32;
/** The sizes of the classes up to here show in `MEMORY USAGE`, which scripts can call. They must not change. */
export const MAX_SMALL_BLOCK_BYTES = 32 << 10;
export const MAX_BLOCK_BYTES = 256 << 10;

/**
 * The block sizes of the slab. Each is about an eighth above the one before, so a block wastes at most 11 % of its
 * size, once sizes are far above the unit (J. Bonwick, "The Slab Allocator", 1994, §3.2; jemalloc spaces its classes
 * twice as far apart). A small block is then enlarged as far as possible without reducing the number in a usual page.
 */
const BLOCK_BYTES: readonly number[] = blockSizes();

function blockSizes(): number[] {
  const pageUnits = PAGE_BYTES / UNIT_BYTES - 1;
  const sizes: number[] = [];
  for (let units = MIN_BLOCK_BYTES / UNIT_BYTES; units * UNIT_BYTES < MAX_BLOCK_BYTES;) {
    if ((sizes.at(-1) ?? 0) < MAX_SMALL_BLOCK_BYTES) units = Math.floor(pageUnits / Math.floor(pageUnits / units));
    sizes.push(units * UNIT_BYTES);
    units = Math.max(units + 1, Math.floor((units * 9) / 8));
  }
  return [...sizes, MAX_BLOCK_BYTES];
}

/** The size class by the number of units. */
const CLASS_OF_UNITS = new Uint8Array(MAX_BLOCK_BYTES / UNIT_BYTES + 1);
for (const [sizeClass, bytes] of BLOCK_BYTES.entries()) CLASS_OF_UNITS.fill(sizeClass + 1, bytes / UNIT_BYTES + 1);

/** The smallest class whose blocks can hold `bytes`, at most `MAX_BLOCK_BYTES`. */
export function sizeClassOf(bytes: number): number {
  return CLASS_OF_UNITS[(bytes + UNIT_BYTES - 1) >>> 4]!;
}

export function blockBytesOf(sizeClass: number): number {
  return BLOCK_BYTES[sizeClass]!;
}

/**
 * The size of a class's next page. It adds at most a quarter to the class, because each database of each shard has its
 * own pages. Above 2 GiB pages grow with the slab, so that refs reach 1.6 TiB.
 *
 * @param classBytes the allocated blocks of the class.
 * @param slabBytes the allocated blocks of all classes.
 */
export function nextPageBytes(blockBytes: number, classBytes: number, slabBytes: number): number {
  const fullBytes = Math.max(PAGE_BYTES, MIN_BLOCKS_PER_FULL_PAGE * blockBytes, slabBytes / PAGES_PER_DOUBLING);
  const wantedBytes = Math.max(MIN_PAGE_BYTES, Math.min(classBytes / 4, fullBytes, MAX_PAGE_BYTES));
  // Classes can use each other's spare pages if their sizes are powers of two.
  const bytes = 1 << (31 - Math.clz32(wantedBytes));
  const blocks = Math.max(1, Math.min(Math.floor(bytes / blockBytes), MAX_BLOCKS_PER_PAGE));
  return blocks < MIN_BLOCKS_PER_FULL_PAGE / 2 || blocks === MAX_BLOCKS_PER_PAGE ? blocks * blockBytes : bytes;
}
