import type { List } from '../../types/collections/interfaces.ts';
import { type DatasetCommand, NO_KEYS } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { findFirst, type MultiplePop, parseMultiplePop } from '../core/multiple-pop.ts';
import { removePositions } from '../core/time-slicing.ts';
import { integerFrom } from '../syntax/arguments.ts';
import { wrongArity } from '../syntax/errors.ts';
import { type End, endOf, LIST_DEFAULTS, POPPED } from './list-command.ts';

function popCommand(name: string, end: End, summary: string): DatasetCommand {
  return {
    ...LIST_DEFAULTS,
    name,
    usage: 'key [count]',
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'access', 'delete'],
    summary,
    run: context => popFromKey(context, name, end),
  };
}

function popFromKey(context: DatasetContext, name: string, end: End): void {
  const { args, keys, reply } = context;
  if (args.length > 3) return reply.error(wrongArity(name));
  const count = args.length === 3 ? integerFrom(0, args[2]!, 'ERR value is out of range, must be positive') : undefined;
  const list = keys.open(args[1]!, 'list');
  if (count !== undefined && list.size > 0) return popElements(context, args[1]!, list, end, count);
  if (count !== undefined) reply.nullArray();
  else if (list.size === 0) reply.nullBulk();
  else {
    // Replying first saves a copy of the element.
    const position = end === 'left' ? 0 : list.size - 1;
    reply.bulk(list.at(position)!);
    list.remove(position, 1);
  }
}

/** Pops up to `count` elements, and replies with them in pop order. */
function popElements({ keys, reply }: DatasetContext, key: Buffer, list: List, end: End, count: number): void {
  const { size } = list;
  const popped = Math.min(count, size);
  reply.array(popped);
  keys.inSlices(
    popped,
    (from, to) => {
      if (end === 'left') return list.visit(from, to - from, element => reply.bulk(element));
      const elements: Buffer[] = [];
      list.visit(size - to, to - from, element => elements.push(element));
      for (const element of elements.reverse()) reply.bulk(element);
    },
    () => {
      if (popped > 0) keys.notify(key, POPPED[end]);
      const from = end === 'left' ? 0 : size - popped;
      removePositions(keys, key, list, { from, to: from + popped }, () => {});
    },
  );
}

const LMPOP: DatasetCommand = {
  ...LIST_DEFAULTS,
  name: 'lmpop',
  usage: 'numkeys key... (LEFT|RIGHT) [COUNT count]',
  flags: ['write', 'movablekeys'],
  keys: NO_KEYS,
  keyCountAt: 1,
  keyFlags: ['RW', 'access', 'delete'],
  summary: 'Pop elements from either end of the first non-empty list',
  run: context => popFromFirst(context, parseMultiplePop(context.args, 1, endOf)),
};

/** Pops from the first non-empty key, and replies with its name and the elements. */
export function popFromFirst(context: DatasetContext, { names, end, count }: MultiplePop<End>): void {
  const { keys, reply } = context;
  const found = (key: Buffer, list: List): void => {
    reply.array(2);
    reply.bulk(key);
    popElements(context, key, list, end, count);
  };
  findFirst(context, names, key => keys.open(key, 'list'), found);
}

export const LPOP_COMMANDS: readonly DatasetCommand[] = [
  popCommand('lpop', 'left', 'Pop elements from the head of a list'),
  popCommand('rpop', 'right', 'Pop elements from the tail of a list'),
  LMPOP,
];
