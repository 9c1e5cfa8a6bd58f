import { expiryAtMs, OUT_OF_RANGE } from '../../commands/core/expiry-time.ts';
import type { CommandKeys } from '../../commands/execution/command-keys.ts';
import { isKeyword } from '../../commands/syntax/arguments.ts';
import { parseShortInteger } from '../../protocol/resp/int64.ts';
import { NEVER } from '../../storage/records/record.ts';
import { copyOf } from '../lua/stack-reader.ts';
import { DECLINED, type DirectHandlers, MAX_BULK_BYTES, OK } from './direct-handler.ts';

/** `DEL` compares each pair of its keys. */
const MAX_DELETED_KEYS = 8;

/** Commands on strings, and on keys of any type. */
export const STRING_HANDLERS: DirectHandlers = {
  exists: (keys, args) => (args.length > 2 ? DECLINED : Number(keys.find(args[1]!) !== undefined)),

  del(keys, args) {
    if (args.length > 1 + MAX_DELETED_KEYS || repeatsKey(args)) return DECLINED;
    let deleted = 0;
    for (let i = 1; i < args.length; i++)
      if (keys.find(args[i]!) !== undefined && keys.dataset.remove(args[i]!)) deleted++;
    return deleted;
  },

  expire: (keys, args) => expire(keys, args, 1000),
  pexpire: (keys, args) => expire(keys, args, 1),

  pttl(keys, args) {
    const atMs = keys.find(args[1]!)?.expiryAtMs;
    if (atMs === undefined) return -2;
    return atMs === NEVER ? -1 : Math.max(0, Math.floor(atMs - keys.dataset.shared.nowMs));
  },

  get(keys, args) {
    const found = keys.dataset.valueInPlace(args[1]!, 'string');
    if (found === undefined) return null;
    const { bytes, start, end } = found;
    return end - start > MAX_BULK_BYTES ? DECLINED : copyOf(bytes, start, end - start);
  },

  set(keys, args) {
    const atMs = args.length === 3 ? NEVER : expiryOfSet(keys, args);
    if (atMs === OUT_OF_RANGE) return DECLINED;
    keys.put(args[1]!, args[2]!, atMs);
    return OK;
  },

  incr: (keys, args) => keys.addShort(args[1]!, 1),

  incrby(keys, args) {
    const amount = parseShortInteger(args[2]!);
    return amount === undefined ? DECLINED : keys.addShort(args[1]!, amount);
  },
};

/** A key is deleted at its last occurrence, and the order of deletions shows in the digest. */
function repeatsKey(args: readonly Buffer[]): boolean {
  for (let i = 2; i < args.length; i++)
    for (let j = 1; j < i; j++) if (args[i]!.length === args[j]!.length && args[i]!.equals(args[j]!)) return true;
  return false;
}

function expire(keys: CommandKeys, args: readonly Buffer[], unitMs: 1 | 1000): number | typeof DECLINED {
  const atMs = expiryAfter(keys, args[2]!, unitMs);
  if (args.length > 3 || atMs === OUT_OF_RANGE || !keys.fitsRecord(args[1]!)) return DECLINED;
  if (keys.find(args[1]!) === undefined) return 0;
  keys.dataset.expireAt(args[1]!, atMs);
  return 1;
}

/** `OUT_OF_RANGE` unless the only option is `EX` or `PX`. */
function expiryOfSet(keys: CommandKeys, args: readonly Buffer[]): number {
  if (args.length !== 5) return OUT_OF_RANGE;
  if (isKeyword(args[3]!, 'px')) return expiryAfter(keys, args[4]!, 1);
  return isKeyword(args[3]!, 'ex') ? expiryAfter(keys, args[4]!, 1000) : OUT_OF_RANGE;
}

/** `OUT_OF_RANGE` unless the TTL is a positive integer. */
function expiryAfter(keys: CommandKeys, ttl: Buffer, unitMs: 1 | 1000): number {
  const amount = parseShortInteger(ttl) ?? 0;
  return amount > 0 ? expiryAtMs(amount, unitMs, keys.dataset.shared.nowMs) : OUT_OF_RANGE;
}
