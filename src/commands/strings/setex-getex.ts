import type { Mutation } from '../../storage/operations/mutation.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { KeyCommand } from '../core/command.ts';
import type { KeyCommandContext } from '../core/context.ts';
import { replyApplied, replyOkIfApplied, replyValue, replyValueBefore } from '../core/replies.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { ExpiryOption, parseExpiry } from './expiry-option.ts';
import { STRING_DEFAULTS } from './get-set.ts';

function setexCommand(name: string, unitMs: 1 | 1000, unit: string): KeyCommand {
  return {
    ...STRING_DEFAULTS,
    name,
    usage: `key ${unit} value`,
    flags: ['write', 'denyoom'],
    keyFlags: ['OW', 'update'],
    summary: `Set a string with a TTL in ${unit}`,
    run({ args, keys, reply, server }) {
      const expiry = parseExpiry(args[2]!, unitMs, server.wallMs(), name);
      if (typeof expiry === 'string') reply.error(expiry);
      else keys.write(args[1]!, { kind: 'set', value: args[3]!, expiry, condition: 'always' }, replyOkIfApplied);
    },
  };
}

const SETNX: KeyCommand = {
  ...STRING_DEFAULTS,
  name: 'setnx',
  usage: 'key value',
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['OW', 'insert'],
  summary: 'Set a string unless the key exists',
  run: ({ args, keys }) =>
    keys.write(args[1]!, { kind: 'set', value: args[2]!, expiry: NEVER, condition: 'absent' }, replyApplied),
};

const GETSET: KeyCommand = {
  ...STRING_DEFAULTS,
  name: 'getset',
  keyMiss: true,
  usage: 'key value',
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'access', 'update'],
  summary: 'Set a string, and return its previous value',
  run: ({ args, keys }) => {
    const set = { kind: 'set', value: args[2]!, expiry: NEVER, condition: 'always', returnBefore: true } as const;
    keys.write(args[1]!, set, replyValueBefore);
  },
};

const GETDEL: KeyCommand = {
  ...STRING_DEFAULTS,
  name: 'getdel',
  keyMiss: true,
  usage: 'key',
  flags: ['write', 'fast'],
  keyFlags: ['RW', 'access', 'delete'],
  summary: 'Read a string and remove its key',
  run: ({ args, keys }) => keys.write(args[1]!, { kind: 'delete', returnBefore: true }, replyValueBefore),
};

const GETEX: KeyCommand = {
  ...STRING_DEFAULTS,
  name: 'getex',
  keyMiss: true,
  usage: 'key [EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|PERSIST]',
  flags: ['write', 'fast'],
  keyFlags: ['RW', 'access', 'update'],
  keyNotes: 'An option can change the expiry',
  summary: 'Read a string, and change when it expires',
  run: getAndExpire,
};

function getAndExpire({ args, keys, reply, server }: KeyCommandContext): void {
  const time = new ExpiryOption('persist');
  for (let i = 2; i < args.length;) {
    const taken = time.parse(args, i);
    if (taken === 0) return reply.error(SYNTAX_ERROR);
    i += taken;
  }
  if (!time.isTimeGiven && !time.isKeywordGiven) return keys.read(args[1]!, 'value', replyValue);
  const atMs = time.atMs(server.wallMs(), 'getex');
  if (typeof atMs === 'string') {
    // Like Redis, which looks up the key before it checks the time.
    return keys.read(args[1]!, 'length', (later, found) =>
      found === undefined ? later.nullBulk() : later.error(atMs),
    );
  }
  const mutation: Mutation = {
    kind: 'expire',
    atMs,
    isAbsolute: time.isAbsolute,
    condition: time.isKeywordGiven ? 'expiring' : 'always',
    returnBefore: true,
  };
  keys.write(args[1]!, mutation, replyValueBefore);
}

export const SETEX_GETEX_COMMANDS: readonly KeyCommand[] = [
  setexCommand('setex', 1000, 'seconds'),
  setexCommand('psetex', 1, 'milliseconds'),
  SETNX,
  GETSET,
  GETDEL,
  GETEX,
];
