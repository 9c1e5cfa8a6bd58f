import { SINCE } from '../../protocol/redis/log-version.ts';
import { plainMs } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import { isExpiring } from '../../types/collections/interfaces.ts';
import { type DatasetCommand, FIRST_ARGUMENT } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { TIME_UNITS, type TimeUnit } from '../core/expiry-time.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import {
  type ExpireCondition,
  type FieldList,
  parseExpireOptions,
  parseFieldExpiry,
  parseOnlyFields,
} from './field-arguments.ts';

export const FIELD_EXPIRY_DEFAULTS = {
  scope: 'dataset',
  keys: FIRST_ARGUMENT,
  group: 'hash',
  crdt: true,
  logVersion: SINCE.fieldExpiry,
  since: '7.4.0',
  complexity: 'O(N)',
  usage: 'key FIELDS numfields field...',
  flags: ['write', 'fast'],
  keyFlags: ['RW', 'update'],
} as const;

/** The replies for one field. */
const NO_FIELD = -2;
const NO_EXPIRY = -1;
const CONDITION_FAILED = 0;
const CHANGED = 1;
const DELETED = 2;

/** Replies with an array that has one element for each field, which `write` writes. */
export function replyForFields(
  { args, keys, reply }: DatasetContext,
  { first, count }: FieldList,
  write: (field: Buffer) => void,
  done?: () => void,
): void {
  reply.array(count);
  eachInSlices(keys, count, i => write(args[first + i]!), done);
}

function expireCommand(name: string, unit: TimeUnit, time: string, summary: string): DatasetCommand {
  return {
    ...FIELD_EXPIRY_DEFAULTS,
    name,
    usage: `key ${time} [NX|XX|GT|LT] FIELDS numfields field...`,
    event: 'hexpire',
    summary,
    run(context) {
      const { args, keys, reply, server } = context;
      const hash = keys.openExpiringHash(args[1]!);
      const expiry = parseFieldExpiry(args[2]!, unit, server.wallMs(), name);
      const atMs = plainMs(expiry);
      const options = parseExpireOptions(args);
      const isPast = atMs <= server.wallMs();
      let hasChanged = false;
      const expire = (field: Buffer): number => {
        if (hash.get(field) === undefined) return NO_FIELD;
        if (!holds(options.condition, hash.expiryOf(field), atMs)) return CONDITION_FAILED;
        hasChanged = true;
        if (isPast) hash.delete(field);
        else hash.expireAt(field, expiry);
        return isPast ? DELETED : CHANGED;
      };
      const notify = (): void => {
        if (hasChanged) keys.notify(args[1]!, isPast ? 'hdel' : 'hexpire');
      };
      replyForFields(context, options, field => reply.integer(expire(field)), notify);
    },
  };
}

/** A field without an expiry counts as expiring later than any time. */
function holds(condition: ExpireCondition | undefined, currentMs: number, atMs: number): boolean {
  switch (condition) {
    case undefined:
      return true;
    case 'nx':
      return currentMs === NEVER;
    case 'xx':
      return currentMs !== NEVER;
    case 'gt':
      return currentMs !== NEVER && atMs > currentMs;
    case 'lt':
      return currentMs === NEVER || atMs < currentMs;
  }
}

/** Unlike `TTL`, these round up to whole seconds, as in Redis. */
function ttlCommand(name: string, { unitMs, isRelative }: TimeUnit, summary: string): DatasetCommand {
  return {
    ...FIELD_EXPIRY_DEFAULTS,
    name,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    tips: isRelative ? ['nondeterministic_output'] : [],
    summary,
    run(context) {
      const { args, keys, reply, server } = context;
      const hash = keys.open(args[1]!, 'hash');
      const baseMs = isRelative ? server.wallMs() : 0;
      replyForFields(context, parseOnlyFields(args), field => {
        const atMs = isExpiring(hash) ? hash.expiryOf(field) : NEVER;
        if (hash.get(field) === undefined) reply.integer(NO_FIELD);
        else reply.integer(atMs === NEVER ? NO_EXPIRY : Math.ceil((atMs - baseMs) / unitMs));
      });
    },
  };
}

const HPERSIST: DatasetCommand = {
  ...FIELD_EXPIRY_DEFAULTS,
  name: 'hpersist',
  summary: 'Remove the expiry of hash fields',
  run(context) {
    const { args, keys, reply } = context;
    const hash = keys.open(args[1]!, 'hash');
    replyForFields(context, parseOnlyFields(args), field => {
      if (hash.get(field) === undefined) return reply.integer(NO_FIELD);
      if (!isExpiring(hash) || hash.expiryOf(field) === NEVER) return reply.integer(NO_EXPIRY);
      hash.expireAt(field, NEVER);
      reply.integer(CHANGED);
    });
  },
};

const { ex, px, exat, pxat } = TIME_UNITS;

export const HEXPIRE_HTTL_COMMANDS: readonly DatasetCommand[] = [
  expireCommand('hexpire', ex, 'seconds', 'Let hash fields expire after a number of seconds'),
  expireCommand('hpexpire', px, 'milliseconds', 'Let hash fields expire after a number of milliseconds'),
  expireCommand('hexpireat', exat, 'unix-time-seconds', 'Let hash fields expire at a Unix time in seconds'),
  expireCommand('hpexpireat', pxat, 'unix-time-milliseconds', 'Let hash fields expire at a Unix time in milliseconds'),
  ttlCommand('httl', ex, 'Return the seconds until hash fields expire'),
  ttlCommand('hpttl', px, 'Return the milliseconds until hash fields expire'),
  ttlCommand('hexpiretime', exat, 'Return when hash fields expire, as a Unix time in seconds'),
  ttlCommand('hpexpiretime', pxat, 'Return when hash fields expire, as a Unix time in milliseconds'),
  HPERSIST,
];
