import { COPIED_PER_SLICE, concatInSlices } from '../../lib/concat-in-slices.ts';
import type { Steps } from '../../lib/steps.ts';
import { BLOCK_BYTES } from '../../resp/block-pool.ts';

/**
 * Turns the segments of a reply writer into one reply per request. All are views of one buffer, because most are short.
 * Only large values are copied in the returned steps, so the writer may be recycled at once.
 *
 * @param ends the offset at which each reply ends.
 */
export function joinReplies(segments: readonly Buffer[], ends: readonly number[]): Steps<readonly Buffer[]> {
  const length = ends.at(-1) ?? 0;
  if (length <= COPIED_PER_SLICE) return split(Buffer.concat(segments, length), ends);
  const owned = segments.map(segment => (segment.length <= BLOCK_BYTES ? Buffer.from(segment) : segment));
  return split(concatInSlices(owned, length), ends);
}

function* split(joined: Buffer | Steps<Buffer>, ends: readonly number[]): Steps<readonly Buffer[]> {
  const all = Buffer.isBuffer(joined) ? joined : yield* joined;
  return ends.map((end, i) => all.subarray(i === 0 ? 0 : ends[i - 1], end));
}
