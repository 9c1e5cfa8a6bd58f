import { type Command, firstKey, type ModelCommand, type ModelKeys, pairsOf, type Reply } from './command.ts';

export const SORTED_SETS: Readonly<Record<string, ModelCommand>> = {
  ZADD: {
    keys: firstKey,
    run(redis, [key, ...args]) {
      const condition = ['NX', 'GT'].find(each => each === args[0]);
      const scores = scoresAt(redis, key!);
      const { size } = scores;
      redis.mayHaveChanged();
      const changes = pairsOf(args.slice(condition ? 1 : 0)).filter(([score, member]) => {
        const old = scores.get(member);
        if (old === undefined) return true;
        return condition === 'GT' ? Number(score) > old : condition !== 'NX' && Number(score) !== old;
      });
      for (const [score, member] of changes) scores.set(member, Number(score));
      if (changes.length > 0) redis.put('zset', key!, scores);
      return scores.size - size;
    },
  },
  ZINCRBY: {
    keys: firstKey,
    run(redis, [key, amount, member]) {
      const scores = scoresAt(redis, key!);
      const score = (scores.get(member!) ?? 0) + Number(amount);
      redis.put('zset', key!, scores.set(member!, score));
      return String(score);
    },
  },
  ZREM: {
    keys: firstKey,
    run(redis, [key, ...members]) {
      const scores = scoresAt(redis, key!);
      const removed = members.filter(member => scores.delete(member)).length;
      if (removed > 0) redis.put('zset', key!, scores);
      return removed;
    },
  },
  /** `ZRANGE key 0 -1 WITHSCORES` */
  ZRANGE: {
    keys: firstKey,
    isRead: true,
    run: (redis, [key]) => inOrder(scoresAt(redis, key!)).flatMap(([member, score]) => [member, String(score)]),
  },
  ZPOPMIN: { keys: firstKey, run: (redis, [key]) => popLowest(redis, key!) },
  /** `BZPOPMIN key key timeout` */
  BZPOPMIN: {
    keys: args => args.slice(0, -1),
    run(redis, args) {
      const key = args.slice(0, -1).find(each => scoresAt(redis, each).size > 0);
      return key === undefined ? null : [key, ...popLowest(redis, key)];
    },
  },
  /** `ZUNIONSTORE to 2 key key`: adds the scores. */
  ZUNIONSTORE: { keys: ([to, , a, b]) => [to!, a!, b!], run: storeUnion },
};

/** A copy. */
function scoresAt(redis: ModelKeys, key: string): Map<string, number> {
  return new Map(redis.find('zset', key));
}

/** Ties are ordered by member bytes, which are ASCII here. */
function inOrder(scores: ReadonlyMap<string, number>): readonly (readonly [string, number])[] {
  return [...scores].sort(([a, scoreOfA], [b, scoreOfB]) => scoreOfA - scoreOfB || (a < b ? -1 : 1));
}

function popLowest(redis: ModelKeys, key: string): readonly string[] {
  const scores = scoresAt(redis, key);
  const [lowest] = inOrder(scores);
  if (lowest === undefined) return [];
  const [member, score] = lowest;
  scores.delete(member);
  redis.put('zset', key, scores);
  return [member, String(score)];
}

function storeUnion(redis: ModelKeys, [to, , a, b]: Command): Reply {
  const sum = new Map<string, number>();
  for (const key of [a!, b!]) {
    const scores =
      redis.typeOf(key) === 'set' ? [...redis.find('set', key)!].map(each => [each, 1] as const) : scoresAt(redis, key);
    for (const [member, score] of scores) sum.set(member, (sum.get(member) ?? 0) + score);
  }
  redis.mayHaveChanged();
  redis.replace('zset', to!, sum);
  return sum.size;
}
