/** The first sort word of a key: its first four bytes as an integer, padded with zeros. */
export function firstWordOfKey(key: Uint8Array): number {
  return wordOfKey(key, 0);
}

/** The second sort word: the next four bytes. */
export function secondWordOfKey(key: Uint8Array): number {
  return wordOfKey(key, 1);
}

export function wordOfKey(key: Uint8Array, index: number): number {
  const at = 4 * index;
  return (((key[at] ?? 0) << 24) | ((key[at + 1] ?? 0) << 16) | ((key[at + 2] ?? 0) << 8) | (key[at + 3] ?? 0)) >>> 0;
}
