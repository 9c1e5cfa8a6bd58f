import type { Steps } from './steps.ts';
import { COPIED_PER_SLICE } from './time-slices.ts';

/** `Buffer.concat` in time slices. @param length the total of the parts, which must not change meanwhile. */
export function* concatInSlices(parts: Iterable<Uint8Array>, length: number): Steps<Buffer> {
  const all = Buffer.allocUnsafeSlow(length);
  let [at, sliceEnd] = [0, 0];
  for (const part of parts) {
    for (let from = 0; from < part.length;) {
      if (at === sliceEnd) {
        sliceEnd += COPIED_PER_SLICE;
        yield;
      }
      const bytes = part.subarray(from, from + sliceEnd - at);
      all.set(bytes, at);
      from += bytes.length;
      at += bytes.length;
    }
  }
  return all;
}
