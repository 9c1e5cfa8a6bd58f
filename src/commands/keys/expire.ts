import type { ExpireCondition } from '../../store/operations/mutation.ts';
import { NEVER } from '../../store/records/record.ts';
import { isKeyword, parseInteger } from '../core/arguments.ts';
import { FIRST_ARGUMENT, type KeyCommand } from '../core/command.ts';
import type { KeyCommandContext } from '../core/context.ts';
import { echo, NOT_AN_INTEGER } from '../core/errors.ts';
import { expiryAtMs, invalidExpireTime, OUT_OF_RANGE, underflowsInt64 } from '../core/expiry-time.ts';
import { replyApplied } from '../core/replies.ts';

/** The replies of TTL and PTTL for an absent key, and for a key without expiry. */
const NO_KEY = -2;
const NO_EXPIRY = -1;

const EXPIRY_DEFAULTS = { scope: 'keys', keys: FIRST_ARGUMENT, group: 'generic' } as const;
const QUERY_DEFAULTS = {
  ...EXPIRY_DEFAULTS,
  arity: 2,
  flags: ['readonly', 'fast'],
  keyFlags: ['RO', 'access'],
} as const;
const SETS = { ...EXPIRY_DEFAULTS, arity: -3, flags: ['write', 'fast'], keyFlags: ['RW', 'update'] } as const;

const TTL: KeyCommand = {
  ...QUERY_DEFAULTS,
  name: 'ttl',
  usage: 'key',
  summary: "Return a key's remaining TTL in seconds",
  run: context => replyTimeToLive(context, toSeconds),
};

const PTTL: KeyCommand = {
  ...QUERY_DEFAULTS,
  name: 'pttl',
  usage: 'key',
  summary: "Return a key's remaining TTL in milliseconds",
  run: context => replyTimeToLive(context, leftMs => leftMs),
};

const EXPIRETIME: KeyCommand = {
  ...QUERY_DEFAULTS,
  name: 'expiretime',
  usage: 'key',
  summary: "Return a key's expiry time in Unix seconds",
  run: context => replyExpiry(context, toSeconds),
};

const PEXPIRETIME: KeyCommand = {
  ...QUERY_DEFAULTS,
  name: 'pexpiretime',
  usage: 'key',
  summary: "Return a key's expiry time in Unix milliseconds",
  run: context => replyExpiry(context, atMs => atMs),
};

/** Rounded as in Redis. */
const toSeconds = (ms: number): number => Math.floor((ms + 500) / 1000);

function replyTimeToLive(context: KeyCommandContext, inUnit: (leftMs: number) => number): void {
  replyExpiry(context, atMs => inUnit(Math.max(0, Math.floor(atMs - context.server.wallMs()))));
}

function replyExpiry({ args, keys }: KeyCommandContext, show: (atMs: number) => number): void {
  keys.read(args[1]!, 'key', (reply, found) => {
    if (found === undefined) reply.integer(NO_KEY);
    else if (found.expiryAtMs === NEVER) reply.integer(NO_EXPIRY);
    else reply.integer(show(found.expiryAtMs));
  });
}

const EXPIRE: KeyCommand = {
  ...SETS,
  name: 'expire',
  usage: 'key seconds [NX|XX|GT|LT]',
  summary: 'Expire a key after a number of seconds',
  run: context => expire(context, 'expire', 1000, context.server.wallMs()),
};

const PEXPIRE: KeyCommand = {
  ...SETS,
  name: 'pexpire',
  usage: 'key milliseconds [NX|XX|GT|LT]',
  summary: 'Expire a key after a number of milliseconds',
  run: context => expire(context, 'pexpire', 1, context.server.wallMs()),
};

const EXPIREAT: KeyCommand = {
  ...SETS,
  name: 'expireat',
  usage: 'key unix-time-seconds [NX|XX|GT|LT]',
  summary: 'Expire a key at a Unix time in seconds',
  run: context => expire(context, 'expireat', 1000, 0),
};

const PEXPIREAT: KeyCommand = {
  ...SETS,
  name: 'pexpireat',
  usage: 'key unix-time-milliseconds [NX|XX|GT|LT]',
  summary: 'Expire a key at a Unix time in milliseconds',
  run: context => expire(context, 'pexpireat', 1, 0),
};

/**
 * A time in the past is stored like any other: the expired record is a tombstone, so the key is gone at once. The reply
 * is 1, as in Redis.
 */
function expire({ args, keys, reply }: KeyCommandContext, name: string, unitMs: 1 | 1000, baseMs: number): void {
  const condition = parseExpireCondition(args);
  if (typeof condition === 'object') return reply.errorBytes(condition.error);
  const amount = parseInteger(args[2]!);
  if (amount === undefined) return reply.error(NOT_AN_INTEGER);
  const atMs = expiryAtMs(amount, unitMs, baseMs);
  if (atMs === OUT_OF_RANGE || (amount < 0 && underflowsInt64(args[2]!, unitMs))) reply.error(invalidExpireTime(name));
  else keys.write(args[1]!, { kind: 'expire', atMs, condition }, replyApplied);
}

/** Parses the options of `EXPIRE key time …` (expire.c, `parseExtendedExpireArgumentsOrReply`). The error is latin1. */
function parseExpireCondition(args: readonly Buffer[]): ExpireCondition | { readonly error: string } {
  const given = { nx: false, xx: false, gt: false, lt: false };
  for (let i = 3; i < args.length; i++) {
    const option = args[i]!;
    if (isKeyword(option, 'nx')) given.nx = true;
    else if (isKeyword(option, 'xx')) given.xx = true;
    else if (isKeyword(option, 'gt')) given.gt = true;
    else if (isKeyword(option, 'lt')) given.lt = true;
    // Redis trims trailing line breaks from an error.
    else return { error: `ERR Unsupported option ${echo(option).replace(/[\r\n]+$/, '')}` };
  }
  const { nx, xx, gt, lt } = given;
  if (nx && (xx || gt || lt)) {
    return { error: 'ERR NX and XX, GT or LT options at the same time are not compatible' };
  }
  if (gt && lt) return { error: 'ERR GT and LT options at the same time are not compatible' };
  if (xx && lt) return 'expiring-sooner';
  if (gt) return 'later';
  if (lt) return 'sooner';
  if (nx) return 'not-expiring';
  return xx ? 'expiring' : 'always';
}

const PERSIST: KeyCommand = {
  ...SETS,
  name: 'persist',
  usage: 'key',
  arity: 2,
  summary: "Clear a key's TTL",
  run: ({ args, keys }) => keys.write(args[1]!, { kind: 'expire', atMs: NEVER, condition: 'expiring' }, replyApplied),
};

export const EXPIRE_COMMANDS: readonly KeyCommand[] = [
  TTL,
  PTTL,
  EXPIRETIME,
  PEXPIRETIME,
  EXPIRE,
  PEXPIRE,
  EXPIREAT,
  PEXPIREAT,
  PERSIST,
];
