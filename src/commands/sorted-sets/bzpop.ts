import { awaitElements, lastTimeoutMsOf, timeoutMsOf } from '../core/blocking.ts';
import { ALL_BUT_LAST, type DatasetCommand, NO_KEYS } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { findFirst, parseMultiplePop } from '../core/multiple-pop.ts';
import { SORTED_SET_DEFAULTS, writeScore } from './sorted-set-command.ts';
import { isMaxOf, popFromFirst, popMembers } from './zpop.ts';

function popCommand(name: string, isMax: boolean): DatasetCommand {
  return {
    ...SORTED_SET_DEFAULTS,
    crdt: false,
    name,
    event: isMax ? 'zpopmax' : 'zpopmin',
    usage: 'key... timeout',
    flags: ['write', 'blocking', 'fast'],
    formerly: { isNoScript: true },
    keys: ALL_BUT_LAST,
    keyFlags: ['RW', 'access', 'delete'],
    summary: `Pop the ${isMax ? 'highest' : 'lowest'}-scored member of the first non-empty sorted set, blocking while all are empty`,
    blocking: { timeoutMsOf: lastTimeoutMsOf, awaited: args => awaitElements('zset', args.slice(1, -1)), undo },
    run: context => popOne(context, isMax),
  };
}

/** @param taken the key, then each member and its score. */
function undo(_: readonly Buffer[], [key, ...taken]: readonly Buffer[]): readonly Buffer[] {
  const pairs = taken.map((_, i) => taken[i % 2 === 0 ? i + 1 : i - 1]!);
  return [Buffer.from('ZADD'), key!, ...pairs];
}

function popOne(context: DatasetContext, isMax: boolean): void {
  const { args, keys, reply } = context;
  lastTimeoutMsOf(args, context.keys.logVersion);
  findFirst(
    context,
    args.slice(1, -1),
    key => keys.open(key, 'zset'),
    (key, members) =>
      popMembers(context, key, members, 1, isMax, (member, score) => {
        reply.array(3);
        reply.bulk(key);
        reply.bulk(member);
        writeScore(context, score);
      }),
  );
}

const BZMPOP: DatasetCommand = {
  ...SORTED_SET_DEFAULTS,
  crdt: false,
  name: 'bzmpop',
  usage: 'timeout numkeys key... (MIN|MAX) [COUNT count]',
  flags: ['write', 'blocking', 'movablekeys'],
  keys: NO_KEYS,
  keyCountAt: 2,
  keyFlags: ['RW', 'access', 'delete'],
  summary: 'Like ZMPOP, but block while all the sorted sets are empty',
  blocking: {
    timeoutMsOf: args => timeoutMsOf(args[1]!),
    awaited: args => awaitElements('zset', parseMultiplePop(args, 2, isMaxOf).names),
    undo,
  },
  run(context) {
    const pop = parseMultiplePop(context.args, 2, isMaxOf);
    timeoutMsOf(context.args[1]!, context.keys.logVersion);
    popFromFirst(context, pop);
  },
};

export const BZPOP_COMMANDS: readonly DatasetCommand[] = [
  popCommand('bzpopmin', false),
  popCommand('bzpopmax', true),
  BZMPOP,
];
