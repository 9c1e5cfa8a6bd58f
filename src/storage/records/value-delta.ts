import type { Dot } from '../../cluster/clocks/vector-clock.ts';

/** A value as its difference from that of the version `base`, which is cut or padded with zeros to `length`. */
export interface ValueDelta {
  readonly base: Dot;
  readonly length: number;
  readonly ranges: readonly { readonly offset: number; readonly bytes: Uint8Array }[];
}

/** Values are compared in blocks, each of which yields at most one range. */
const BLOCK_BYTES = 4_096;
const ZEROS = Buffer.alloc(BLOCK_BYTES);

/** The ranges are views of `after`. @returns undefined if they would make up more than half of it. */
export function deltaBetween(base: Dot, before: Buffer, after: Uint8Array): ValueDelta | undefined {
  const ranges = [];
  let leftBytes = after.length / 2;
  for (let at = 0; at < after.length;) {
    const old = at < before.length ? before.subarray(at, at + BLOCK_BYTES) : ZEROS;
    const block = after.subarray(at, at + old.length);
    if (old.compare(block, 0, block.length, 0, block.length) !== 0) {
      let [start, end] = [0, block.length];
      while (old[start] === block[start]) start++;
      while (old[end - 1] === block[end - 1]) end--;
      leftBytes -= end - start;
      if (leftBytes < 0) return undefined;
      ranges.push({ offset: at + start, bytes: block.subarray(start, end) });
    }
    at += block.length;
  }
  return { base, length: after.length, ranges };
}

/** @param before the value of the delta's base. @returns a new buffer. */
export function applyDelta(before: Buffer, { length, ranges }: ValueDelta): Buffer {
  const after = Buffer.allocUnsafeSlow(length);
  after.fill(0, before.copy(after));
  for (const { offset, bytes } of ranges) after.set(bytes, offset);
  return after;
}
