import { type Command, firstKey, firstTwo, type ModelCommand, type ModelKeys, type Reply } from './command.ts';

const allButLast = (args: Command): readonly string[] => args.slice(0, -1);

/** A blocking command takes effect atomically: it either finds elements at that point or returns nil. */
export const LISTS: Readonly<Record<string, ModelCommand>> = {
  LPUSH: { keys: firstKey, run: (redis, [key, ...elements]) => push(redis, key!, 'LEFT', elements) },
  RPUSH: { keys: firstKey, run: (redis, [key, ...elements]) => push(redis, key!, 'RIGHT', elements) },
  LPOP: { keys: firstKey, run: (redis, [key]) => pop(redis, key!, 'LEFT', 1)[0] ?? null },
  RPOP: { keys: firstKey, run: (redis, [key]) => pop(redis, key!, 'RIGHT', 1)[0] ?? null },
  LRANGE: {
    keys: firstKey,
    isRead: true,
    run: (redis, [key, start, stop]) => range(redis.find('list', key!) ?? [], Number(start), Number(stop)),
  },
  LTRIM: {
    keys: firstKey,
    run(redis, [key, start, stop]) {
      const list = redis.find('list', key!) ?? [];
      redis.mayHaveChanged();
      const kept = range(list, Number(start), Number(stop));
      if (kept.length < list.length) redis.put('list', key!, kept);
      return 'OK';
    },
  },
  LMOVE: { keys: firstTwo, run: move },
  BLMOVE: { keys: firstTwo, run: move },
  BLPOP: { keys: allButLast, run: (redis, args) => popFromFirst(redis, allButLast(args), 'LEFT') },
  BRPOP: { keys: allButLast, run: (redis, args) => popFromFirst(redis, allButLast(args), 'RIGHT') },
  /** `NOTHING type key…`: synthetic. A blocked client timed out, so at some point no key had elements of this type. */
  NOTHING: {
    keys: ([, ...keys]) => keys,
    isRead: true,
    run: (redis, [type, ...keys]) => (keys.some(key => redis.typeOf(key) === type) ? 'elements' : null),
  },
  /** `BLMPOP timeout 2 key key end COUNT count` */
  BLMPOP: {
    keys: ([, , ...args]) => args.slice(0, 2),
    run: (redis, [, , a, b, end, , count]) => popFromFirst(redis, [a!, b!], end!, Number(count)),
  },
};

function push(redis: ModelKeys, key: string, end: string, elements: readonly string[]): number {
  const longer = withElements(redis.find('list', key) ?? [], end, elements);
  redis.put('list', key, longer);
  return longer.length;
}

function withElements(list: readonly string[], end: string, elements: readonly string[]): readonly string[] {
  return end === 'LEFT' ? [...elements.toReversed(), ...list] : [...list, ...elements];
}

/** @returns the removed elements, the outermost first. */
function pop(redis: ModelKeys, key: string, end: string, count: number): readonly string[] {
  const list = redis.find('list', key);
  if (list === undefined) return [];
  redis.put('list', key, without(list, end, count));
  return end === 'LEFT' ? list.slice(0, count) : list.slice(-count).toReversed();
}

function without(list: readonly string[], end: string, count: number): readonly string[] {
  return end === 'LEFT' ? list.slice(count) : list.slice(0, -count);
}

/** @param count if given, the reply has an array of elements. */
function popFromFirst(redis: ModelKeys, keys: readonly string[], end: string, count?: number): Reply {
  const key = keys.find(each => redis.find('list', each) !== undefined);
  if (key === undefined) return null;
  const popped = pop(redis, key, end, count ?? 1);
  return [key, count === undefined ? popped[0]! : popped];
}

function move(redis: ModelKeys, [from, to, fromEnd, toEnd]: Command): Reply {
  const list = redis.find('list', from!);
  if (list === undefined) return null;
  redis.find('list', to!);
  const element = list.at(fromEnd === 'LEFT' ? 0 : -1)!;
  if (from === to) {
    // The list is never empty in between, so it keeps its expiry.
    redis.put('list', from!, withElements(without(list, fromEnd!, 1), toEnd!, [element]));
  } else {
    pop(redis, from!, fromEnd!, 1);
    push(redis, to!, toEnd!, [element]);
  }
  return element;
}

function range(list: readonly string[], start: number, stop: number): readonly string[] {
  return list.slice(start, stop === -1 ? undefined : stop + 1);
}

/** The command that undoes a blocking pop. @param taken the flattened reply. */
export function undoOf([name, ...args]: Command, [key, ...taken]: readonly string[]): Command {
  if (name === 'BZPOPMIN') return ['ZADD', key!, 'NX', taken[1]!, taken[0]!];
  const isLeft = name === 'BLPOP' || args.includes('LEFT');
  return [isLeft ? 'LPUSH' : 'RPUSH', key!, ...taken.toReversed()];
}
