import type { Command, ModelKeys, Reply } from './command.ts';
import { allKeys, firstKey, type ModelCommand, pairsOf, RedisError } from './command.ts';

const NOT_AN_INTEGER = new RedisError('ERR value is not an integer or out of range');
const OVERFLOW = new RedisError('ERR increment or decrement would overflow');
const INTEGER = /^(?:0|-?[1-9]\d{0,18})$/;

const namesIn = (pairs: Command): readonly string[] => pairsOf(pairs).map(([key]) => key);

export const STRINGS: Readonly<Record<string, ModelCommand>> = {
  GET: { keys: firstKey, isRead: true, run: (redis, [key]) => redis.find('string', key!) ?? null },
  MGET: {
    keys: allKeys,
    isRead: true,
    run: (redis, keys) => keys.map(key => (redis.typeOf(key) === 'string' ? redis.find('string', key)! : null)),
  },
  SET: { keys: firstKey, run: set },
  GETDEL: {
    keys: firstKey,
    run(redis, [key]) {
      const value = redis.find('string', key!) ?? null;
      redis.delete(key!);
      return value;
    },
  },
  INCR: { keys: firstKey, run: (redis, [key]) => add(redis, key!, 1n) },
  INCREX: { keys: firstKey, run: (redis, [key]) => [add(redis, key!, 1n), 1] },
  DECRBY: { keys: firstKey, run: (redis, [key, amount]) => add(redis, key!, -BigInt(amount!)) },
  APPEND: {
    keys: firstKey,
    run(redis, [key, tail]) {
      const value = (redis.find('string', key!) ?? '') + tail!;
      redis.put('string', key!, value);
      return value.length;
    },
  },
  MSET: { keys: namesIn, run: setAll },
  MSETNX: {
    keys: namesIn,
    run(redis, pairs) {
      if (namesIn(pairs).some(key => redis.has(key))) return 0;
      setAll(redis, pairs);
      return 1;
    },
  },
  /** `MSETEX count key value… NX` */
  MSETEX: {
    keys: args => namesIn(args.slice(1, -1)),
    run: (redis, args) => redis.call(['MSETNX', ...args.slice(1, -1)]),
  },
  /** `DELEX key IFEQ value` */
  DELEX: {
    keys: firstKey,
    run(redis, [key, , value]) {
      if ((redis.typeOf(key!) ?? 'string') !== 'string')
        throw new RedisError('ERR Key should be of string type if conditions are specified');
      return Number(redis.find('string', key!) === value && redis.delete(key!));
    },
  },
};

function set(redis: ModelKeys, [key, value, ...options]: Command): Reply {
  const old = options.includes('GET') ? (redis.find('string', key!) ?? null) : null;
  const isRefused = options.includes(redis.has(key!) ? 'NX' : 'XX');
  if (!isRefused) redis.replace('string', key!, value!);
  if (options.includes('GET')) return old;
  return isRefused ? null : 'OK';
}

function setAll(redis: ModelKeys, pairs: Command): Reply {
  for (const [key, value] of pairsOf(pairs)) redis.replace('string', key, value);
  return 'OK';
}

function add(redis: ModelKeys, key: string, amount: bigint): Reply {
  const old = redis.find('string', key) ?? '0';
  if (!INTEGER.test(old) || BigInt.asIntN(64, BigInt(old)) !== BigInt(old)) throw NOT_AN_INTEGER;
  const sum = BigInt(old) + amount;
  if (BigInt.asIntN(64, sum) !== sum) throw OVERFLOW;
  redis.put('string', key, sum.toString());
  return Number(sum);
}
