import { GatherWriter } from '../../../lib/gather-writer.ts';
import type { Steps } from '../../../lib/steps.ts';
import { type Batch, writeBatch } from '../requests/batch.ts';

/** Bytes copied per time slice: about 5 ms, because the memory is freshly allocated. */
export const COPIED_PER_SLICE = 4 << 20;

/** A shorter argument is cheaper to copy at once than to reference. */
const MIN_REFERENCED_BYTES = 128;

/** `encodeBatch` in time slices. The requests must not change meanwhile. */
export function* encodeLargeBatch(batch: Batch): Steps<Buffer> {
  const out = new GatherWriter(MIN_REFERENCED_BYTES);
  writeBatch(out, batch);
  const encoded = Buffer.allocUnsafeSlow(out.totalLength);
  let [at, sliceEnd] = [0, 0];
  for (const part of out.takeParts()) {
    for (let from = 0; from < part.length; from += COPIED_PER_SLICE) {
      if (at >= sliceEnd) {
        sliceEnd = at + COPIED_PER_SLICE;
        yield;
      }
      const bytes = part.subarray(from, from + COPIED_PER_SLICE);
      encoded.set(bytes, at);
      at += bytes.length;
    }
  }
  return encoded;
}
