import { concatInSlices } from '../../lib/concat-in-slices.ts';
import { bufferView } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import { COPIED_PER_SLICE } from '../../lib/time-slices.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';

/**
 * Empties a reply writer into one reply per request. All are views of one buffer, because most are short.
 * The writer may be used again before the returned steps have run.
 *
 * @param ends the offset at which each reply ends. None to discard the replies.
 */
export function joinReplies(reply: ReplyWriter, ends: readonly number[]): Steps<readonly Buffer[]> {
  const length = ends.at(-1) ?? 0;
  if (length > COPIED_PER_SLICE) return split(concatInSlices(reply.drain(), length), ends);
  if (length === 0 && reply.byteLength > COPIED_PER_SLICE) reply.truncate(0);
  const joined = reply.takeCopy(length);
  return split(joined, ends);
}

function* split(joined: Buffer | Steps<Buffer>, ends: readonly number[]): Steps<readonly Buffer[]> {
  const all = Buffer.isBuffer(joined) ? joined : yield* joined;
  if (ends.length === 1) return [all];
  const { buffer, byteOffset } = all;
  return ends.map((end, i) => {
    const start = i === 0 ? 0 : ends[i - 1]!;
    return bufferView(buffer, byteOffset + start, end - start);
  });
}
