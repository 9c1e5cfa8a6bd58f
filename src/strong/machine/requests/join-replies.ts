import { concatInSlices } from '../../../lib/concat-in-slices.ts';
import { bufferView } from '../../../lib/own-bytes.ts';
import { finished, type Steps } from '../../../lib/steps.ts';
import { COPIED_PER_SLICE } from '../../../lib/time-slices.ts';
import { BY_REFERENCE_BYTES } from '../../../protocol/resp/reply-buffer.ts';
import type { ReplyWriter } from '../../../protocol/resp/reply-writer.ts';

/**
 * Empties a reply writer into one reply per request. Short ones are views of one buffer. If they are long on average,
 * each gets its own, which a connection can send without another copy.
 * The writer may be used again before the returned steps have run.
 *
 * @param ends the offset at which each reply ends. None to discard the replies.
 */
export function joinReplies(reply: ReplyWriter, ends: readonly number[]): Steps<readonly Buffer[]> {
  const length = ends.at(-1) ?? 0;
  if (length > COPIED_PER_SLICE) return splitWhenJoined(concatInSlices(reply.drain(), length), ends);
  if (length === 0 && reply.byteLength > COPIED_PER_SLICE) reply.truncate(0);
  const areLong = length > ends.length * BY_REFERENCE_BYTES;
  return finished(areLong ? reply.takeCopies(ends) : split(reply.takeCopy(length), ends));
}

function* splitWhenJoined(joining: Steps<Buffer>, ends: readonly number[]): Steps<readonly Buffer[]> {
  return split(yield* joining, ends);
}

function split(all: Buffer, ends: readonly number[]): readonly Buffer[] {
  if (ends.length === 1) return [all];
  const { buffer, byteOffset } = all;
  return ends.map((end, i) => {
    const start = i === 0 ? 0 : ends[i - 1]!;
    return bufferView(buffer, byteOffset + start, end - start);
  });
}
