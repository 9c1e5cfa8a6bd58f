import { CommandError } from '../../protocol/resp/command-error.ts';
import type { SortedSet } from '../../types/collections/interfaces.ts';
import { requireRemoval } from '../../types/dataset/require-disk.ts';
import { requireReply } from '../../types/dataset/require-memory.ts';
import { type DatasetCommand, NO_KEYS } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { findFirst, type MultiplePop, parseMultiplePop } from '../core/multiple-pop.ts';
import { integerFrom, isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { beginMembers, SORTED_SET_DEFAULTS, visitReversed, writeMember, writeScore } from './sorted-set-command.ts';

function popCommand(name: string, isMax: boolean): DatasetCommand {
  return {
    ...SORTED_SET_DEFAULTS,
    name,
    usage: 'key [count]',
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'access', 'delete'],
    summary: `Pop the ${isMax ? 'highest' : 'lowest'}-scored members of a sorted set`,
    run: context => popFromKey(context, isMax),
  };
}

function popFromKey(context: DatasetContext, isMax: boolean): void {
  const { args, keys, reply } = context;
  if (args.length > 3) return reply.error(SYNTAX_ERROR);
  const count = args.length === 3 ? integerFrom(0, args[2]!, 'ERR value is out of range, must be positive') : undefined;
  const members = keys.open(args[1]!, 'zset');
  const popped = Math.min(count ?? 1, members.size);
  // Without a count the reply is a flat pair, even in RESP3.
  const isPair = count === undefined && popped === 1;
  if (isPair) reply.array(2);
  else beginMembers(reply, popped, true);
  popMembers(context, args[1]!, members, popped, isMax, (member, score) => {
    if (!isPair) return writeMember(context, member, score, true);
    reply.bulk(member);
    writeScore(context, score);
  });
}

/** A score and the framing of a member in a reply. */
const SCORE_BYTES = 48;

/** Pops members from the lowest or the highest score. */
export function popMembers(
  { keys }: DatasetContext,
  key: Buffer,
  members: SortedSet,
  count: number,
  isMax: boolean,
  write: (member: Buffer, score: number) => void,
): void {
  const slice = (from: number, to: number): void => {
    if (to === from) return;
    const first = isMax ? members.size - (to - from) : 0;
    if (isMax) visitReversed(members, first, to - from, write);
    else members.visit(first, to - from, write);
    members.remove(first, to - from);
  };
  // A single member is written before it is removed.
  if (count <= 1) return keys.inSlices(count, slice);
  requireRemoval(keys, key, count, members.size);
  const bytesAt = (index: number): number => {
    let bytes = SCORE_BYTES;
    members.visit(isMax ? members.size - 1 - index : index, 1, member => {
      bytes += member.length;
    });
    return bytes;
  };
  requireReply(keys, { count, maxBytes: keys.bytesOf(key) + SCORE_BYTES * count, bytesAt }, () =>
    keys.inSlices(count, slice),
  );
}

const ZMPOP: DatasetCommand = {
  ...SORTED_SET_DEFAULTS,
  name: 'zmpop',
  usage: 'numkeys key... (MIN|MAX) [COUNT count]',
  flags: ['write', 'movablekeys'],
  keys: NO_KEYS,
  keyCountAt: 1,
  keyFlags: ['RW', 'access', 'delete'],
  summary: 'Pop the lowest- or highest-scored members of the first non-empty sorted set',
  run: context => popFromFirst(context, parseMultiplePop(context.args, 1, isMaxOf)),
};

/** Parses `MIN` or `MAX`. @throws CommandError */
export function isMaxOf(argument: Buffer): boolean {
  if (isKeyword(argument, 'max')) return true;
  if (isKeyword(argument, 'min')) return false;
  throw new CommandError(SYNTAX_ERROR);
}

/** Pops from the first non-empty key, and replies with its name and the members. */
export function popFromFirst(context: DatasetContext, { names, end, count }: MultiplePop<boolean>): void {
  const { keys, reply } = context;
  const found = (key: Buffer, members: SortedSet): void => {
    const popped = Math.min(count, members.size);
    keys.notify(key, end ? 'zpopmax' : 'zpopmin');
    reply.array(2);
    reply.bulk(key);
    reply.array(popped);
    popMembers(context, key, members, popped, end, (member, score) => {
      reply.array(2);
      reply.bulk(member);
      writeScore(context, score);
    });
  };
  findFirst(context, names, key => keys.open(key, 'zset'), found);
}

export const ZPOP_COMMANDS: readonly DatasetCommand[] = [
  popCommand('zpopmin', false),
  popCommand('zpopmax', true),
  ZMPOP,
];
