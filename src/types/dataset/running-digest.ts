const PRIME = 0x01000193;
/** Only the length and this many bytes at each end of a value are hashed. */
const SAMPLED_BYTES = 32;

/**
 * Folds a change into a running digest. The result is a signed word, which V8 does not allocate.
 *
 * @param hash the key's hash.
 * @param value empty for a deletion.
 */
export function digestWith(digest: number, hash: number, value: Uint8Array, start = 0, end = value.length): number {
  let mixed = Math.imul(digest ^ hash, PRIME) ^ (end - start);
  const headEnd = Math.min(end, start + SAMPLED_BYTES);
  for (let i = start; i < headEnd; i++) mixed = Math.imul(mixed ^ value[i]!, PRIME);
  for (let i = Math.max(headEnd, end - SAMPLED_BYTES); i < end; i++) mixed = Math.imul(mixed ^ value[i]!, PRIME);
  return mixed;
}

/** Like `digestWith`, for a value of two little-endian words. */
export function digestWithWords(digest: number, hash: number, first: number, second: number): number {
  let mixed = Math.imul(digest ^ hash, PRIME) ^ 8;
  for (let shift = 0; shift < 32; shift += 8) mixed = Math.imul(mixed ^ ((first >>> shift) & 0xff), PRIME);
  for (let shift = 0; shift < 32; shift += 8) mixed = Math.imul(mixed ^ ((second >>> shift) & 0xff), PRIME);
  return mixed;
}
