import { concatInSlices } from '../../../lib/concat-in-slices.ts';
import { GatherWriter } from '../../../lib/gather-writer.ts';
import type { Steps } from '../../../lib/steps.ts';
import { type Batch, writeBatch } from '../requests/batch.ts';

/** A shorter argument is cheaper to copy at once than to reference. */
const MIN_REFERENCED_BYTES = 128;

/** `encodeBatch` in time slices. The requests must not change meanwhile. */
export function* encodeLargeBatch(batch: Batch): Steps<Buffer> {
  const out = new GatherWriter(MIN_REFERENCED_BYTES);
  writeBatch(out, batch);
  const length = out.totalLength;
  return yield* concatInSlices(out.takeParts(), length);
}
