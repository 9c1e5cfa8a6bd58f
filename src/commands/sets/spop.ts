import { REPLY_COPIES } from '../../lib/copy-factors.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { MemberSet } from '../../types/collections/interfaces.ts';
import { requireRemoval } from '../../types/dataset/require-disk.ts';
import { ELEMENT_BYTES } from '../../types/dataset/require-memory.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { parseRandomCount, visitRandom } from '../core/random-elements.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { SET_DEFAULTS } from './sadd-smembers.ts';
import { replyMembers } from './set-selection.ts';

const SRANDMEMBER: DatasetCommand = {
  ...SET_DEFAULTS,
  name: 'srandmember',
  usage: 'key [count]',
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
  summary: 'Return random members of a set without removing them',
  run({ args, keys, reply }) {
    if (args.length > 3) return reply.error(SYNTAX_ERROR);
    const count = args.length === 3 ? parseRandomCount(args[2]!) : undefined;
    const set = keys.open(args[1]!, 'set');
    const visit = (from: number, visited: number): void => set.visit(from, visited, member => reply.bulk(member));
    if (count !== undefined) visitRandom(keys, set.size, count, visited => reply.array(visited), visit);
    else if (set.size === 0) reply.nullBulk();
    else visit(keys.random(set.size), 1);
  },
};

const SPOP: DatasetCommand = {
  ...SET_DEFAULTS,
  name: 'spop',
  usage: 'key [count]',
  flags: ['write', 'fast'],
  keyFlags: ['RW', 'access', 'delete'],
  summary: 'Pop random members from a set',
  run(context) {
    const { args, keys, reply } = context;
    if (args.length > 3) return reply.error(SYNTAX_ERROR);
    if (args.length === 3) return popSeveral(context);
    const set = keys.open(args[1]!, 'set');
    if (set.size === 0) reply.nullBulk();
    else reply.bulk(popAny(keys, set));
  },
};

function popSeveral({ args, keys, reply }: DatasetContext): void {
  const key = args[1]!;
  const count = parseInteger(args[2]!);
  if (count === undefined || count < 0) return reply.error('ERR value is out of range, must be positive');
  const set = keys.open(key, 'set');
  if (set.size > 0 && count >= set.size) {
    keys.notify(key);
    return replyMembers(keys, reply, set, () => keys.remove(key));
  }
  const popped = Math.min(count, set.size);
  // Random members have about the average size.
  if (popped > 0) keys.memory.require(REPLY_COPIES * popped * (keys.bytesOf(key) / set.size + ELEMENT_BYTES));
  requireRemoval(keys, key, popped, set.size);
  reply.set(popped);
  eachInSlices(keys, popped, () => reply.bulk(popAny(keys, set)));
}

/** Removes a random member. @returns a copy of it. */
function popAny(keys: DatasetContext['keys'], set: MemberSet): Buffer {
  const popped: Buffer[] = [];
  set.visit(keys.random(set.size), 1, member => popped.push(Buffer.from(member)));
  set.delete(popped[0]!);
  return popped[0]!;
}

export const SPOP_COMMANDS: readonly DatasetCommand[] = [SRANDMEMBER, SPOP];
