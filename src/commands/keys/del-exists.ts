import { EVERY_ARGUMENT, FIRST_ARGUMENT, type KeyCommand } from '../core/command.ts';
import type { KeyCommandContext } from '../core/context.ts';
import { lastOccurrences } from '../core/distinct-keys.ts';
import { replyApplied, replyAppliedCount, replyFoundCount } from '../core/replies.ts';

const DELETION = { kind: 'delete' } as const;

function remove({ args, keys }: KeyCommandContext): void {
  if (args.length === 2) keys.write(args[1]!, DELETION, replyApplied);
  else {
    const distinct = lastOccurrences(args, 1).map(index => args[index]!);
    keys.writeAll(distinct, () => DELETION, replyAppliedCount);
  }
}

const DEL: KeyCommand = {
  name: 'del',
  scope: 'keys',
  usage: 'key...',
  flags: ['write'],
  keys: EVERY_ARGUMENT,
  keyFlags: ['RM', 'delete'],
  summary: 'Delete keys, and return the number deleted',
  group: 'generic',
  run: remove,
};

/** The same as DEL, because freeing a value is always fast here. */
const UNLINK: KeyCommand = {
  ...DEL,
  name: 'unlink',
  flags: ['write', 'fast'],
  summary: 'Same as DEL',
};

const EXISTS: KeyCommand = {
  name: 'exists',
  scope: 'keys',
  usage: 'key...',
  flags: ['readonly', 'fast'],
  keys: EVERY_ARGUMENT,
  keyFlags: ['RO'],
  summary: 'Count how many of the given keys exist',
  group: 'generic',
  run: countFound,
};

/** The same as EXISTS, because there is no last access time here. */
const TOUCH: KeyCommand = {
  ...EXISTS,
  name: 'touch',
  summary: 'Reset the idle time of keys, and count how many of them exist',
};

function countFound({ args, keys }: KeyCommandContext): void {
  if (args.length === 2) keys.read(args[1]!, 'key', (reply, found) => reply.integer(found === undefined ? 0 : 1));
  else keys.readAll(args.slice(1), false, replyFoundCount);
}

const TYPE: KeyCommand = {
  name: 'type',
  scope: 'keys',
  usage: 'key',
  flags: ['readonly', 'fast'],
  keys: FIRST_ARGUMENT,
  keyFlags: ['RO'],
  summary: "Return the type of a key's value",
  group: 'generic',
  run: ({ args, keys }) =>
    keys.read(args[1]!, 'key', (reply, found) => reply.simple(found === undefined ? 'none' : (found.type ?? 'string'))),
};

export const DEL_EXISTS_COMMANDS: readonly KeyCommand[] = [DEL, UNLINK, EXISTS, TOUCH, TYPE];
