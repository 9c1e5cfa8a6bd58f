/**
 * A record packed into a block of the slab:
 *
 *     word 0     lengths: key (16 bits) and value (16 bits above); 0 for what is in a blob
 *     word 1     shape (8 bits), the actor of the dot (20 bits above) and the hit counter (4 bits)
 *     double     stamp of the dot
 *     double     time of expiry                    if the shape has EXPIRES
 *     double     stamp of the expiry's dot         if the shape has EXPIRY_DOT
 *     doubles    stamps of the vector              as many as the shape says
 *     word       actor of the expiry's dot         if the shape has EXPIRY_DOT
 *     3 words    blobs of key, value and counter   if the shape has LARGE; 0 for none
 *     words      actors of the vector              as many as the shape says
 *     bytes      the key, then the value
 *
 * The vector's newest entry comes first. A key of 16 bytes with a value of 64, written once, takes 96 bytes. An expiry
 * by `SET … EX`, which shares the value's dot, takes 8 more.
 */
export const HEADER_BYTES = 16;

/** The low half of the shape counts the entries of the vector. */
export const VECTOR_MASK = 0x0f;
/** The record has a value: it was neither deleted nor has its value been dropped after its expiry. */
export const HAS_VALUE = 0x10;
export const EXPIRES = 0x20;
/** The expiry was written separately (`EXPIRE`, `PERSIST`) and has a dot of its own. */
export const EXPIRY_DOT = 0x40;
/** The value, the key, a counter or several of them are in blobs. */
export const LARGE = 0x80;
/** The words from `largeWord` on. */
export const [KEY_BLOB, VALUE_BLOB, COUNTER_BLOB, BLOB_WORDS] = [0, 1, 2, 3];

export const SHAPE_MASK = 0xff;
export const ACTOR_SHIFT = 8;
/** The limit of distinct actors in the records of one process. */
export const MAX_ACTORS = 1 << 20;
/** The hit counter is local to a node. It is neither replicated nor persisted. */
export const HITS_SHIFT = 28;

/** Longer keys and values are stored in blobs. */
export const MAX_INLINE_KEY = 8 * 1024;
export const MAX_INLINE_VALUE = 16 * 1024;

/** Bytes before the key, by shape. */
const PREFIX_BYTES = new Uint8Array(256);
for (let shape = 0; shape < 256; shape++) {
  const words = (shape & EXPIRY_DOT ? 1 : 0) + (shape & LARGE ? BLOB_WORDS : 0) + (shape & VECTOR_MASK);
  PREFIX_BYTES[shape] = doubleCount(shape) * 8 + words * 4;
}

/** The offset of the key in a record of this shape. */
export function prefixBytes(shape: number): number {
  return PREFIX_BYTES[shape]!;
}

/** The number of doubles before the trailing words. The header's two words count as one double. */
function doubleCount(shape: number): number {
  return vectorDouble(shape) + (shape & VECTOR_MASK);
}

/** Index, in doubles from the start of the record, of the vector's first timestamp. */
export function vectorDouble(shape: number): number {
  return 2 + (shape & EXPIRES ? 1 : 0) + (shape & EXPIRY_DOT ? 1 : 0);
}

/** Index, in words from the start of the record, of the actor of the expiry's dot. */
export function expiryActorWord(shape: number): number {
  return doubleCount(shape) * 2;
}

/** Index in words of the refs of the record's blobs. */
export function largeWord(shape: number): number {
  return doubleCount(shape) * 2 + (shape & EXPIRY_DOT ? 1 : 0);
}

/** Index in words of the first actor of the vector. */
export function vectorWord(shape: number): number {
  return largeWord(shape) + (shape & LARGE ? BLOB_WORDS : 0);
}
