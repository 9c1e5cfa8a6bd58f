import type { CommandKeys } from '../../commands/execution/command-keys.ts';
import { scoreRange } from '../../commands/sorted-sets/member-range.ts';
import { isKeyword } from '../../commands/syntax/arguments.ts';
import { parseShortInteger } from '../../protocol/resp/int64.ts';
import { DECLINED, type DirectHandlers } from './direct-handler.ts';

/** Commands on sets and sorted sets. */
export const SET_HANDLERS: DirectHandlers = {
  scard: (keys, args) => (isMissing(keys, args) ? 0 : keys.open(args[1]!, 'set').size),
  sismember: (keys, args) => Number(keys.open(args[1]!, 'set').has(args[2]!)),
  sadd: (keys, args) => (args.length > 3 ? DECLINED : Number(keys.open(args[1]!, 'set').add(args[2]!))),
  srem: (keys, args) => (args.length > 3 ? DECLINED : Number(keys.open(args[1]!, 'set').delete(args[2]!))),

  zcard: (keys, args) => (isMissing(keys, args) ? 0 : keys.open(args[1]!, 'zset').size),
  zrem: (keys, args) => (args.length > 3 ? DECLINED : Number(keys.open(args[1]!, 'zset').delete(args[2]!))),

  zadd(keys, args) {
    const score = parseShortInteger(args[2]!);
    if (args.length > 4 || score === undefined) return DECLINED;
    const members = keys.open(args[1]!, 'zset');
    const held = members.score(args[3]!);
    if (held === score) members.confirm(args[3]!);
    else members.set(args[3]!, score);
    return Number(held === undefined);
  },

  /** Only for an empty range, which is the usual result of polling a schedule. */
  zrangebyscore(keys, args) {
    if (args.length > 4 && !hasOnlyLimit(args)) return DECLINED;
    const range = scoreRange(args[2]!, args[3]!, keys.logVersion);
    if (isMissing(keys, args)) return [];
    const { from, to } = range(keys.open(args[1]!, 'zset'));
    return from < to ? DECLINED : [];
  },
};

/** Cheaper than opening an empty collection. */
function isMissing(keys: CommandKeys, args: readonly Buffer[]): boolean {
  return keys.find(args[1]!) === undefined;
}

function hasOnlyLimit(args: readonly Buffer[]): boolean {
  if (args.length !== 7 || !isKeyword(args[4]!, 'limit')) return false;
  return parseShortInteger(args[5]!) !== undefined && parseShortInteger(args[6]!) !== undefined;
}
