import { firstKey, type ModelCommand, type ModelKeys, RedisError } from './command.ts';

/** Every document is an array, and every path is `.`. Filters hold too few items for false positives. */
export const MODULES: Readonly<Record<string, ModelCommand>> = {
  'JSON.SET': {
    keys: firstKey,
    run(redis, [key, , text, condition]) {
      if (documentIn(redis, key!) !== undefined && condition === 'NX') return null;
      redis.put('ReJSON-RL', key!, text!);
      return 'OK';
    },
  },
  'JSON.GET': { keys: firstKey, isRead: true, run: (redis, [key]) => documentIn(redis, key!) ?? null },
  'JSON.ARRAPPEND': {
    keys: firstKey,
    run(redis, [key, , text]) {
      const elements = [...elementsIn(redis, key!), JSON.parse(text!)];
      redis.put('ReJSON-RL', key!, JSON.stringify(elements));
      return elements.length;
    },
  },
  /** `JSON.ARRPOP key . 0` */
  'JSON.ARRPOP': {
    keys: firstKey,
    run(redis, [key]) {
      const [first, ...rest] = elementsIn(redis, key!);
      if (first === undefined) return null;
      redis.put('ReJSON-RL', key!, JSON.stringify(rest));
      return JSON.stringify(first);
    },
  },
  'BF.ADD': {
    keys: firstKey,
    run(redis, [key, item]) {
      const items = new Set(redis.find('MBbloom--', key!));
      if (items.has(item!)) return 0;
      redis.put('MBbloom--', key!, items.add(item!));
      return 1;
    },
  },
  'BF.CARD': { keys: firstKey, isRead: true, run: (redis, [key]) => redis.find('MBbloom--', key!)?.size ?? 0 },
};

function documentIn(redis: ModelKeys, key: string): string | undefined {
  if (redis.has(key) && redis.typeOf(key) !== 'ReJSON-RL') throw new RedisError('Existing key has wrong Redis type');
  return redis.find('ReJSON-RL', key);
}

function elementsIn(redis: ModelKeys, key: string): readonly unknown[] {
  const text = documentIn(redis, key);
  if (text === undefined) throw new RedisError("ERR could not perform this operation on a key that doesn't exist");
  return JSON.parse(text) as unknown[];
}
