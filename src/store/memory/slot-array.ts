import { ChunkedArray } from '../../lib/chunked-array.ts';

const CHUNK_LENGTH = 512;

/**
 * An array with a few numbers for each slot. A shard has only some ranges of slots, and each of its databases has such
 * arrays, so they take memory only where slots are in use.
 */
export function slotArray(type: Uint32ArrayConstructor | Float64ArrayConstructor): ChunkedArray {
  return new ChunkedArray(type, CHUNK_LENGTH);
}
