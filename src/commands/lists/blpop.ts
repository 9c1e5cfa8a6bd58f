import { awaitElements, lastTimeoutMsOf, timeoutMsOf } from '../core/blocking.ts';
import { ALL_BUT_LAST, type DatasetCommand, NO_KEYS } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { findFirst, parseMultiplePop } from '../core/multiple-pop.ts';
import { type End, endOf, LIST_DEFAULTS, POPPED, pop } from './list-command.ts';
import { MOVE_DEFAULTS, moveElement } from './lmove.ts';
import { popFromFirst } from './lpop.ts';

// These handlers never block. `strong/machine/blocked-clients/undoable-pops.ts` describes the life cycle of a blocking pop.

/** The command that returns popped elements to their end of the list. */
const PUSH_BACK = { left: 'LPUSH', right: 'RPUSH' } as const;

function popCommand(name: string, end: End, summary: string): DatasetCommand {
  return {
    ...LIST_DEFAULTS,
    name,
    event: POPPED[end],
    usage: 'key... timeout',
    flags: ['write', 'blocking'],
    formerly: { isNoScript: true },
    keys: ALL_BUT_LAST,
    keyFlags: ['RW', 'access', 'delete'],
    summary,
    blocking: {
      timeoutMsOf: lastTimeoutMsOf,
      awaited: args => awaitElements('list', args.slice(1, -1)),
      undo: (_, taken) => [Buffer.from(PUSH_BACK[end]), ...taken],
    },
    run: context => popOne(context, end),
  };
}

function popOne(context: DatasetContext, end: End): void {
  const { args, keys, reply } = context;
  lastTimeoutMsOf(args, context.keys.logVersion);
  findFirst(
    context,
    args.slice(1, -1),
    key => keys.open(key, 'list'),
    (key, list) => {
      reply.array(2);
      reply.bulk(key);
      reply.bulk(pop(list, end));
    },
  );
}

const BLMPOP: DatasetCommand = {
  ...LIST_DEFAULTS,
  name: 'blmpop',
  usage: 'timeout numkeys key... (LEFT|RIGHT) [COUNT count]',
  flags: ['write', 'blocking', 'movablekeys'],
  keys: NO_KEYS,
  keyCountAt: 2,
  keyFlags: ['RW', 'access', 'delete'],
  summary: 'Like LMPOP, but block while all the lists are empty',
  blocking: {
    timeoutMsOf: args => timeoutMsOf(args[1]!),
    awaited: args => awaitElements('list', parseMultiplePop(args, 2, endOf).names),
    undo(args, [key, ...elements]) {
      const push = PUSH_BACK[parseMultiplePop(args, 2, endOf).end];
      return [Buffer.from(push), key!, ...elements.toReversed()];
    },
  },
  run(context) {
    const pop = parseMultiplePop(context.args, 2, endOf);
    timeoutMsOf(context.args[1]!, context.keys.logVersion);
    popFromFirst(context, pop);
  },
};

const BLOCKING_MOVE_DEFAULTS = {
  ...MOVE_DEFAULTS,
  flags: ['write', 'denyoom', 'blocking'],
  formerly: { isNoScript: true },
  summary: 'Move an element from one list to another, blocking while the source is empty',
  blocking: { timeoutMsOf: lastTimeoutMsOf, awaited: args => awaitElements('list', [args[1]!]) },
} as const satisfies Partial<DatasetCommand>;

const BLMOVE: DatasetCommand = {
  ...BLOCKING_MOVE_DEFAULTS,
  name: 'blmove',
  usage: 'source destination (LEFT|RIGHT) (LEFT|RIGHT) timeout',
  blocking: {
    ...BLOCKING_MOVE_DEFAULTS.blocking,
    awaited(args) {
      endsOf(args);
      return awaitElements('list', [args[1]!]);
    },
  },
  run(context) {
    const ends = endsOf(context.args);
    lastTimeoutMsOf(context.args, context.keys.logVersion);
    moveElement(context, ...ends);
  },
};

function endsOf([, , , from, to]: readonly Buffer[]): readonly [End, End] {
  return [endOf(from!), endOf(to!)];
}

const BRPOPLPUSH: DatasetCommand = {
  ...BLOCKING_MOVE_DEFAULTS,
  name: 'brpoplpush',
  usage: 'source destination timeout',
  run(context) {
    lastTimeoutMsOf(context.args, context.keys.logVersion);
    moveElement(context, 'right', 'left');
  },
};

export const BLPOP_COMMANDS: readonly DatasetCommand[] = [
  popCommand('blpop', 'left', 'Pop the head of the first non-empty list, blocking while all are empty'),
  popCommand('brpop', 'right', 'Pop the tail of the first non-empty list, blocking while all are empty'),
  BLMPOP,
  BLMOVE,
  BRPOPLPUSH,
];
