/** A sort word of a key: four of its bytes as an integer, padded with zeros. */
export function wordOfKey(key: Uint8Array, index: number): number {
  const at = 4 * index;
  return (((key[at] ?? 0) << 24) | ((key[at + 1] ?? 0) << 16) | ((key[at + 2] ?? 0) << 8) | (key[at + 3] ?? 0)) >>> 0;
}
