import { type DatasetCommand, TWO_KEYS } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { type End, endOf, LIST_DEFAULTS, POPPED, PUSHED, pop, push } from './list-command.ts';

export const MOVE_DEFAULTS = {
  ...LIST_DEFAULTS,
  keys: TWO_KEYS,
  flags: ['write', 'denyoom'],
  keyFlags: ['RW', 'access', 'delete'],
  laterKeyFlags: ['RW', 'insert'],
} as const;

const LMOVE: DatasetCommand = {
  ...MOVE_DEFAULTS,
  name: 'lmove',
  usage: 'source destination (LEFT|RIGHT) (LEFT|RIGHT)',
  summary: 'Move an element from an end of one list to an end of another',
  run(context) {
    const [, , , from, to] = context.args;
    moveElement(context, endOf(from!), endOf(to!));
  },
};

const RPOPLPUSH: DatasetCommand = {
  ...MOVE_DEFAULTS,
  name: 'rpoplpush',
  usage: 'source destination',
  summary: 'Move the tail of one list to the head of another',
  run: context => moveElement(context, 'right', 'left'),
};

/** Moves an element from the source list to the destination, and replies with it, or with null. */
export function moveElement({ args, keys, reply }: DatasetContext, from: End, to: End): void {
  const [, source, destination] = args;
  const list = keys.open(source!, 'list');
  if (list.size === 0) return reply.nullBulk();
  // As in Redis, check the destination's type only now, but before anything is modified.
  keys.open(destination!, 'list');
  const element = pop(list, from);
  // The destination may be the source.
  push(keys.open(destination!, 'list'), to, element);
  keys.notify(destination!, PUSHED[to]);
  keys.notify(source!, POPPED[from]);
  reply.bulk(element);
}

export const LMOVE_COMMANDS: readonly DatasetCommand[] = [LMOVE, RPOPLPUSH];
