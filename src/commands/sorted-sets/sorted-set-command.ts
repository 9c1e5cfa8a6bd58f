import { SINCE } from '../../protocol/redis/log-version.ts';
import { printfG } from '../../protocol/redis/printf-g.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { SortedSet, Span } from '../../types/collections/interfaces.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { FIRST_ARGUMENT } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';

/** Shared by the sorted set commands. */
export const SORTED_SET_DEFAULTS = {
  scope: 'dataset',
  keys: FIRST_ARGUMENT,
  group: 'sorted-set',
  crdt: true,
  logVersion: SINCE.dataTypes,
} as const;

type EachMember = (member: Buffer, score: number) => void;

/** Writes the header for `count` members. With scores they are pairs in RESP3, and one flat array in RESP2. */
export function beginMembers(reply: ReplyWriter, count: number, withScores: boolean): void {
  reply.array(withScores && reply.protocol === 2 ? count * 2 : count);
}

export function writeMember(context: DatasetContext, member: Uint8Array, score: number, withScores: boolean): void {
  const { reply } = context;
  if (withScores && reply.protocol === 3) reply.array(2);
  reply.bulk(member);
  if (withScores) writeScore(context, score);
}

/** Redis 7.0 writes 17 digits, so 0.1 is `0.10000000000000001`. */
export function writeScore({ keys, reply }: DatasetContext, score: number): void {
  if (keys.logVersion >= SINCE.redis72) reply.double(score);
  else reply.decimal(printfG(score, 17));
}

/** Visits up to about 1,000 members in descending order. The views stay valid, because nothing changes in between. */
export function visitReversed(members: SortedSet, from: number, count: number, each: EachMember): void {
  const visited: [Buffer, number][] = [];
  members.visit(from, count, (member, score) => visited.push([member, score]));
  for (const [member, score] of visited.reverse()) each(member, score);
}

/** Visits all members of a span, time-sliced. */
export function visitSpan(
  keys: DatasetKeys,
  members: SortedSet,
  { from, to }: Span,
  isReversed: boolean,
  each: EachMember,
  done: () => void,
): void {
  const slice = (first: number, last: number): void => {
    if (isReversed) visitReversed(members, to - last, last - first, each);
    else members.visit(from + first, last - first, each);
  };
  keys.inSlices(Math.max(0, to - from), slice, done);
}
