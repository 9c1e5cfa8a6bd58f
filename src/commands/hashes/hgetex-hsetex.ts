import { plainMs } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { ExpiringHash, Hash } from '../../types/collections/interfaces.ts';
import { ELEMENT_BYTES, requireReply } from '../../types/dataset/require-memory.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { replyBulk } from '../core/replies.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { type AccessOptions, type FieldList, parseAccessOptions, parseOnlyFields } from './field-arguments.ts';
import { FIELD_EXPIRY_DEFAULTS, replyForFields } from './hexpire-httl.ts';

const TIMES = 'EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds';

const HGETDEL: DatasetCommand = {
  ...FIELD_EXPIRY_DEFAULTS,
  name: 'hgetdel',
  since: '8.0.0',
  event: 'hdel',
  keyFlags: ['RW', 'access', 'delete'],
  summary: 'Read hash fields and delete them',
  run(context) {
    const { args, keys, reply } = context;
    const hash = keys.open(args[1]!, 'hash');
    replyWithValues(context, hash, parseOnlyFields(args), field => {
      replyBulk(reply, hash.get(field));
      hash.delete(field);
    });
  },
};

const HGETEX: DatasetCommand = {
  ...FIELD_EXPIRY_DEFAULTS,
  name: 'hgetex',
  since: '8.0.0',
  usage: `key [${TIMES}|PERSIST] FIELDS numfields field...`,
  keyFlags: ['RW', 'access', 'update'],
  summary: 'Read hash fields, and set or remove their expiry',
  run(context) {
    const { args, keys, reply, server } = context;
    const hash = keys.openExpiringHash(args[1]!);
    const options = parseAccessOptions(args, 'hgetex', server.wallMs());
    const { expiry } = options;
    const atMs = typeof expiry === 'number' ? expiry : NEVER;
    const isPast = atMs !== NEVER && plainMs(atMs) <= server.wallMs();
    let hasChanged = false;
    const access = (field: Buffer): void => {
      const value = hash.get(field);
      replyBulk(reply, value);
      if (value === undefined || expiry === undefined || (atMs === NEVER && hash.expiryOf(field) === NEVER)) return;
      hasChanged = true;
      if (isPast) hash.delete(field);
      else hash.expireAt(field, atMs);
    };
    replyWithValues(context, hash, options, access, () => {
      if (hasChanged) keys.notify(args[1]!, atMs === NEVER ? 'hpersist' : isPast ? 'hdel' : 'hexpire');
    });
  },
};

/** `replyForFields` for a command that changes the fields whose values it returns. */
function replyWithValues(
  context: DatasetContext,
  hash: Hash,
  fields: FieldList,
  write: (field: Buffer) => void,
  done?: () => void,
): void {
  const { args, keys } = context;
  const { first, count } = fields;
  const bytesAt = (index: number): number => ELEMENT_BYTES + (hash.get(args[first + index]!)?.length ?? 0);
  requireReply(keys, { count, maxBytes: count * keys.bytesOf(args[1]!), bytesAt }, () =>
    replyForFields(context, fields, write, done),
  );
}

const HSETEX: DatasetCommand = {
  ...FIELD_EXPIRY_DEFAULTS,
  name: 'hsetex',
  since: '8.0.0',
  usage: `key [FNX|FXX] [${TIMES}|KEEPTTL] FIELDS numfields (field value)...`,
  flags: ['write', 'denyoom', 'fast'],
  summary: 'Set hash fields with an expiry, optionally only if all or none of them exist',
  run(context) {
    const { args, keys, reply, server } = context;
    const options = parseAccessOptions(args, 'hsetex', server.wallMs());
    const hash = keys.openExpiringHash(args[1]!);
    const { first, count, condition } = options;
    const hasViolation = (from: number, to: number): boolean => {
      for (let i = from; i < to; i++)
        if ((hash.get(args[first + 2 * i]!) === undefined) === (condition === 'fxx')) return true;
      return false;
    };
    keys.searchInSlices(condition === undefined ? 0 : count, hasViolation, isViolated =>
      isViolated ? reply.integer(0) : setFields(context, hash, options),
    );
  },
};

function setFields(context: DatasetContext, hash: ExpiringHash, { first, count, expiry }: AccessOptions): void {
  const { args, keys, reply, server } = context;
  const key = args[1]!;
  const isPast = typeof expiry === 'number' && plainMs(expiry) <= server.wallMs();
  const isTransient = isPast && hash.size === 0;
  const set = (i: number): void => {
    const field = args[first + 2 * i]!;
    const isKept = expiry === 'keepttl' && hash.get(field) !== undefined;
    const atMs = isKept ? hash.expiryToCopy(field) : typeof expiry === 'number' ? expiry : NEVER;
    hash.set(field, args[first + 2 * i + 1]!);
    if (isPast) hash.delete(field);
    else hash.expireAt(field, atMs);
  };
  eachInSlices(keys, count, set, () => {
    // A key that exists neither before nor after the command gets no automatic events.
    if (isTransient) keys.notify(key, 'new');
    keys.notify(key, 'hset');
    if (typeof expiry === 'number') keys.notify(key, isPast ? 'hdel' : 'hexpire');
    if (isTransient) keys.notify(key, 'del');
    reply.integer(1);
  });
}

export const HGETEX_HSETEX_COMMANDS: readonly DatasetCommand[] = [HGETDEL, HGETEX, HSETEX];
