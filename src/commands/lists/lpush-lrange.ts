import type { List, Span } from '../../types/collections/interfaces.ts';
import type { DatasetCommand } from '../core/command.ts';
import { replyBulk } from '../core/replies.ts';
import { type ElementLoop, removePositions, runLoop } from '../core/time-slicing.ts';
import { integerOf } from '../syntax/arguments.ts';
import { type End, LIST_DEFAULTS, PUSHED, push } from './list-command.ts';

function pushCommand(name: string, end: End, lists: 'any' | 'existing', summary: string): DatasetCommand {
  const pushEach: ElementLoop<List> = {
    each(list, args, i) {
      push(list, end, args[2 + i]!);
      return true;
    },
    done: ({ reply }, list) => reply.integer(list.size),
  };
  return {
    ...LIST_DEFAULTS,
    name,
    event: PUSHED[end],
    usage: 'key element...',
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'insert'],
    summary,
    run(context) {
      const { args, keys, reply } = context;
      if (lists === 'existing' && keys.open(args[1]!, 'list').size === 0) reply.integer(0);
      else runLoop(context, pushEach, keys.open(args[1]!, 'list'), args.length - 2);
    },
  };
}

const LLEN: DatasetCommand = {
  ...LIST_DEFAULTS,
  name: 'llen',
  usage: 'key',
  flags: ['readonly', 'fast'],
  keyFlags: ['RO'],
  summary: 'Count the elements of a list',
  run: ({ args, keys, reply }) => reply.integer(keys.open(args[1]!, 'list').size),
};

const LINDEX: DatasetCommand = {
  ...LIST_DEFAULTS,
  name: 'lindex',
  usage: 'key index',
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
  summary: 'Read the list element at an index',
  run({ args, keys, reply }) {
    const list = keys.open(args[1]!, 'list');
    replyBulk(reply, list.size === 0 ? undefined : list.at(positionOf(integerOf(args[2]!), list.size)));
  },
};

const LSET: DatasetCommand = {
  ...LIST_DEFAULTS,
  name: 'lset',
  usage: 'key index element',
  flags: ['write', 'denyoom'],
  keyFlags: ['RW', 'update'],
  summary: 'Overwrite the list element at an index',
  run({ args, keys, reply }) {
    const list = keys.open(args[1]!, 'list');
    if (list.size === 0) return reply.error('ERR no such key');
    const position = positionOf(integerOf(args[2]!), list.size);
    if (position < 0 || position >= list.size) return reply.error('ERR index out of range');
    list.set(position, args[3]!);
    reply.ok();
  },
};

/** A negative index counts from the end. */
function positionOf(index: number, size: number): number {
  return index < 0 ? size + index : index;
}

/** Converts an inclusive index range to `[from, to)`. */
function rangeOf(start: number, stop: number, size: number): Span {
  const from = Math.min(Math.max(0, positionOf(start, size)), size);
  const to = Math.min(positionOf(stop, size) + 1, size);
  return { from, to: Math.max(from, to) };
}

const LRANGE: DatasetCommand = {
  ...LIST_DEFAULTS,
  name: 'lrange',
  usage: 'key start stop',
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
  summary: 'Read a range of a list by index',
  run({ args, keys, reply }) {
    const [start, stop] = [integerOf(args[2]!), integerOf(args[3]!)];
    const list = keys.open(args[1]!, 'list');
    const range = rangeOf(start, stop, list.size);
    const count = range.to - range.from;
    reply.array(count);
    keys.inSlices(count, (from, to) => list.visit(range.from + from, to - from, element => reply.bulk(element)));
  },
};

const LTRIM: DatasetCommand = {
  ...LIST_DEFAULTS,
  name: 'ltrim',
  usage: 'key start stop',
  flags: ['write'],
  keyFlags: ['RW', 'delete'],
  summary: 'Trim a list to a range of indexes',
  run({ args, keys, reply }) {
    const [start, stop] = [integerOf(args[2]!), integerOf(args[3]!)];
    const key = args[1]!;
    const list = keys.open(key, 'list');
    const { from, to } = rangeOf(start, stop, list.size);
    // As in Redis, the event fires even if nothing is trimmed.
    if (list.size > 0) keys.notify(key);
    const trim = (range: Span, done: () => void): void => removePositions(keys, key, list, range, done);
    if (from === to) trim({ from: 0, to: list.size }, () => reply.ok());
    else trim({ from: to, to: list.size }, () => trim({ from: 0, to: from }, () => reply.ok()));
  },
};

export const LPUSH_LRANGE_COMMANDS: readonly DatasetCommand[] = [
  pushCommand('lpush', 'left', 'any', 'Push elements onto the head of a list'),
  pushCommand('rpush', 'right', 'any', 'Push elements onto the tail of a list'),
  pushCommand('lpushx', 'left', 'existing', 'Like LPUSH, but only if the list exists'),
  pushCommand('rpushx', 'right', 'existing', 'Like RPUSH, but only if the list exists'),
  LLEN,
  LINDEX,
  LSET,
  LRANGE,
  LTRIM,
];
