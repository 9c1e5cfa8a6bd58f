/** An element of two or more bytes expands to at most 64. */
const MAX_RATIO = 32;

/**
 * Decompresses a block in the Snappy format (its format_description.txt): the length of the content as a varint,
 * followed by elements. The lowest two bits of an element's first byte give its type:
 *
 *     0      a literal: its length − 1 in the other six bits, or from 60 on in the next (bits − 59) bytes; then its bytes
 *     1 2 3  a copy of earlier content: its length, and its distance in 11, 16 or 32 bits
 *
 * @returns undefined when the block is not valid.
 */
export function decompressSnappy(block: Buffer): Buffer | undefined {
  let at = 0;
  const number = (bytes: number): number => {
    let value = 0;
    for (let i = 0; i < bytes; i++) value += (block[at++] ?? 0) * 2 ** (8 * i);
    return value;
  };
  let length = 0;
  for (let scale = 1, byte = 128; byte >= 128 && at < block.length; scale *= 128) {
    byte = block[at++]!;
    length += (byte & 127) * scale;
  }
  if (length > MAX_RATIO * block.length) return undefined;
  const content = Buffer.alloc(length);
  let end = 0;
  while (at < block.length) {
    const tag = block[at++]!;
    const kind = tag & 3;
    const bits = tag >> 2;
    if (kind === 0) {
      const bytes = 1 + (bits < 60 ? bits : number(bits - 59));
      if (at + bytes > block.length || end + bytes > length) return undefined;
      block.copy(content, end, at, at + bytes);
      at += bytes;
      end += bytes;
      continue;
    }
    const bytes = kind === 1 ? 4 + (bits & 7) : 1 + bits;
    const distance = kind === 1 ? (bits >> 3) * 256 + number(1) : number(kind === 2 ? 2 : 4);
    if (distance === 0 || distance > end || end + bytes > length) return undefined;
    // Byte by byte, because a copy may overlap its source.
    for (const stop = end + bytes; end < stop; end++) content[end] = content[end - distance]!;
  }
  return end === length ? content : undefined;
}
