import type { Command, ModelKeys, Reply } from './command.ts';
import { allKeys, firstKey, firstTwo, type ModelCommand, pairsOf } from './command.ts';

/** Redis promises no order of fields and members. Here, and in a history, they are sorted. */
export const HASHES_AND_SETS: Readonly<Record<string, ModelCommand>> = {
  HSET: {
    keys: firstKey,
    run(redis, [key, ...pairs]) {
      const hash = new Map(redis.find('hash', key!));
      const { size } = hash;
      for (const [field, value] of pairsOf(pairs)) hash.set(field, value);
      redis.put('hash', key!, hash);
      return hash.size - size;
    },
  },
  /** Only for fields that hold small integers. */
  HINCRBY: {
    keys: firstKey,
    run(redis, [key, field, amount]) {
      const sum = Number(redis.find('hash', key!)?.get(field!) ?? 0) + Number(amount);
      redis.call(['HSET', key!, field!, String(sum)]);
      return sum;
    },
  },
  HGET: { keys: firstKey, isRead: true, run: (redis, [key, field]) => redis.find('hash', key!)?.get(field!) ?? null },
  HGETALL: { keys: firstKey, isRead: true, run: (redis, [key]) => [...(redis.find('hash', key!) ?? [])].sort().flat() },
  HDEL: {
    keys: firstKey,
    run(redis, [key, ...fields]) {
      const hash = new Map(redis.find('hash', key!));
      const removed = fields.filter(field => hash.delete(field)).length;
      if (removed > 0) redis.put('hash', key!, hash);
      return removed;
    },
  },
  SADD: { keys: firstKey, run: (redis, [key, ...members]) => changeSet(redis, key!, members, 'add') },
  SREM: { keys: firstKey, run: (redis, [key, ...members]) => changeSet(redis, key!, members, 'delete') },
  SMEMBERS: { keys: firstKey, isRead: true, run: (redis, [key]) => [...setAt(redis, key!)].sort() },
  SMOVE: {
    keys: firstTwo,
    run(redis, [from, to, member]) {
      if (setAt(redis, from!).size === 0) return 0;
      const isThere = setAt(redis, from!).has(member!);
      setAt(redis, to!);
      if (from === to || !isThere) return Number(isThere);
      changeSet(redis, from!, [member!], 'delete');
      changeSet(redis, to!, [member!], 'add');
      return 1;
    },
  },
  SUNIONSTORE: { keys: allKeys, run: (redis, keys) => store(redis, keys, (a, b) => [...a, ...b]) },
  SDIFFSTORE: {
    keys: allKeys,
    run: (redis, keys) => store(redis, keys, (a, b) => [...a].filter(each => !b.has(each))),
  },
};

function setAt(redis: ModelKeys, key: string): ReadonlySet<string> {
  return redis.find('set', key) ?? new Set();
}

function changeSet(redis: ModelKeys, key: string, members: readonly string[], change: 'add' | 'delete'): number {
  const old = setAt(redis, key);
  const set = new Set(old);
  for (const member of members) set[change](member);
  if (set.size !== old.size) redis.put('set', key, set);
  return Math.abs(set.size - old.size);
}

function store(
  redis: ModelKeys,
  [to, a, b]: Command,
  combine: (a: ReadonlySet<string>, b: ReadonlySet<string>) => readonly string[],
): Reply {
  const set = new Set(combine(setAt(redis, a!), setAt(redis, b!)));
  redis.mayHaveChanged();
  redis.replace('set', to!, set);
  return set.size;
}
