import type { CommandKeys } from '../../commands/execution/command-keys.ts';
import { addShortToField } from '../../commands/hashes/hincrby.ts';
import { isExpiring } from '../../types/collections/interfaces.ts';
import {
  type Bulk,
  bulkOf,
  DECLINED,
  type DirectHandlers,
  MAX_BULK_BYTES,
  MAX_ELEMENTS,
  OK,
} from './direct-handler.ts';

export const HASH_HANDLERS: DirectHandlers = {
  hget: (keys, args) => bulkOf(keys.open(args[1]!, 'hash').get(args[2]!)),
  hexists: (keys, args) => Number(keys.open(args[1]!, 'hash').get(args[2]!) !== undefined),

  hmget(keys, args) {
    const hash = keys.open(args[1]!, 'hash');
    const values: Bulk[] = [];
    let bytes = 0;
    for (let i = 2; i < args.length; i++) {
      const value = hash.get(args[i]!);
      bytes += value?.length ?? 0;
      if (bytes > MAX_BULK_BYTES) return DECLINED;
      values.push(bulkOf(value)!);
    }
    return values;
  },

  hgetall(keys, args) {
    const hash = keys.open(args[1]!, 'hash');
    // A packed hash is smaller than `MAX_BULK_BYTES`.
    if (hash.collection.tree !== undefined || hash.size > MAX_ELEMENTS || isExpiring(hash)) return DECLINED;
    const parts: Bulk[] = [];
    hash.visit(0, hash.size, (field, value) => parts.push(bulkOf(field)!, bulkOf(value)!));
    return parts;
  },

  hset: setFields,
  hmset: (keys, args) => (setFields(keys, args) === DECLINED ? DECLINED : OK),
  hincrby: addShortToField,
  hdel: (keys, args) => (args.length > 3 ? DECLINED : Number(keys.open(args[1]!, 'hash').delete(args[2]!))),
};

function setFields(keys: CommandKeys, args: readonly Buffer[]): number | typeof DECLINED {
  if (args.length % 2 !== 0) return DECLINED;
  const hash = keys.open(args[1]!, 'hash');
  let added = 0;
  for (let i = 2; i < args.length; i += 2) if (hash.set(args[i]!, args[i + 1]!)) added++;
  return added;
}
