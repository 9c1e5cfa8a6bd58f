import { parseInteger } from '../../protocol/resp/int64.ts';
import type { ExpireCondition } from '../../storage/operations/mutation.ts';
import { NEVER } from '../../storage/records/record.ts';
import { FIRST_ARGUMENT, type KeyCommand } from '../core/command.ts';
import type { KeyCommandContext } from '../core/context.ts';
import {
  expiryAtMs,
  invalidExpireTime,
  OUT_OF_RANGE,
  TIME_UNITS,
  type TimeUnit,
  underflowsInt64,
} from '../core/expiry-time.ts';
import { replyApplied } from '../core/replies.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { echo, NOT_AN_INTEGER } from '../syntax/errors.ts';

/** The replies of TTL and PTTL for an absent key, and for a key without expiry. */
const NO_KEY = -2;
const NO_EXPIRY = -1;

/** A TTL that is not positive ends this much earlier, so that it has also passed on an owner with a slower clock. */
const MAX_SKEW_MS = 86_400_000;

const EXPIRY_DEFAULTS = { scope: 'keys', keys: FIRST_ARGUMENT, group: 'generic' } as const;
const WRITE_DEFAULTS = { ...EXPIRY_DEFAULTS, flags: ['write', 'fast'], keyFlags: ['RW', 'update'] } as const;

/** Rounded as in Redis. */
const toSeconds = (ms: number): number => Math.floor((ms + 500) / 1000);

function ttlCommand(name: string, { unitMs, isRelative }: TimeUnit, summary: string): KeyCommand {
  return {
    ...EXPIRY_DEFAULTS,
    name,
    usage: 'key',
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    summary,
    run: ({ args, keys, server }) =>
      keys.read(args[1]!, 'key', (reply, found) => {
        if (found === undefined) return reply.integer(NO_KEY);
        if (found.expiryAtMs === NEVER) return reply.integer(NO_EXPIRY);
        const ms = isRelative ? Math.max(0, Math.floor(found.expiryAtMs - server.wallMs())) : found.expiryAtMs;
        reply.integer(unitMs === 1 ? ms : toSeconds(ms));
      }),
  };
}

function expireCommand(name: string, unit: TimeUnit, time: string, summary: string): KeyCommand {
  return {
    ...WRITE_DEFAULTS,
    name,
    usage: `key ${time} [NX|XX|GT|LT]`,
    summary,
    run: context => expire(context, name, unit),
  };
}

/**
 * A time in the past is stored like any other: the expired record is a tombstone, so the key is gone at once. The reply
 * is 1, as in Redis.
 */
function expire(
  { args, keys, reply, server }: KeyCommandContext,
  name: string,
  { unitMs, isRelative }: TimeUnit,
): void {
  const baseMs = isRelative ? server.wallMs() : 0;
  const condition = parseExpireCondition(args);
  if (typeof condition === 'object') return reply.errorBytes(condition.error);
  const amount = parseInteger(args[2]!);
  if (amount === undefined) return reply.error(NOT_AN_INTEGER);
  const atMs = expiryAtMs(amount, unitMs, amount > 0 ? baseMs : Math.max(0, baseMs - MAX_SKEW_MS));
  if (atMs === OUT_OF_RANGE || (amount < 0 && underflowsInt64(args[2]!, unitMs))) reply.error(invalidExpireTime(name));
  else keys.write(args[1]!, { kind: 'expire', atMs, isAbsolute: !isRelative, condition }, replyApplied);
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
  ...WRITE_DEFAULTS,
  name: 'persist',
  usage: 'key',
  summary: "Clear a key's TTL",
  run: ({ args, keys }) => keys.write(args[1]!, { kind: 'expire', atMs: NEVER, condition: 'expiring' }, replyApplied),
};

const { ex, px, exat, pxat } = TIME_UNITS;

export const EXPIRE_COMMANDS: readonly KeyCommand[] = [
  ttlCommand('ttl', ex, "Return a key's remaining TTL in seconds"),
  ttlCommand('pttl', px, "Return a key's remaining TTL in milliseconds"),
  ttlCommand('expiretime', exat, "Return a key's expiry time in Unix seconds"),
  ttlCommand('pexpiretime', pxat, "Return a key's expiry time in Unix milliseconds"),
  expireCommand('expire', ex, 'seconds', 'Expire a key after a number of seconds'),
  expireCommand('pexpire', px, 'milliseconds', 'Expire a key after a number of milliseconds'),
  expireCommand('expireat', exat, 'unix-time-seconds', 'Expire a key at a Unix time in seconds'),
  expireCommand('pexpireat', pxat, 'unix-time-milliseconds', 'Expire a key at a Unix time in milliseconds'),
  PERSIST,
];
