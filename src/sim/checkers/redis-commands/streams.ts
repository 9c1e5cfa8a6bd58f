import type { Command, ModelKeys, Reply } from './command.ts';
import { firstKey, type ModelCommand, type ModelStream, RedisError } from './command.ts';

const EMPTY: ModelStream = { added: 0, read: undefined, entries: [] };

export const STREAMS: Readonly<Record<string, ModelCommand>> = {
  /** `XADD key 1-* f value` */
  XADD: {
    keys: firstKey,
    run(redis, [key, , , value]) {
      const { added, read, entries } = redis.find('stream', key!) ?? EMPTY;
      redis.put('stream', key!, { added: added + 1, read, entries: [...entries, [added, value!]] });
      return `1-${added}`;
    },
  },
  /** `XRANGE key - +` */
  XRANGE: {
    keys: firstKey,
    isRead: true,
    run: (redis, [key]) => (redis.find('stream', key!)?.entries ?? []).map(shown),
  },
  /** `XDELEX key IDS 1 1-sequence` */
  XDELEX: {
    keys: firstKey,
    run: (redis, [key, , , id]) => [
      keepOnly(redis, key!, entries => entries.filter(([each]) => `1-${each}` !== id)) || -1,
    ],
  },
  /** `XTRIM key MAXLEN count DELREF` */
  XTRIM: {
    keys: firstKey,
    run: (redis, [key, , count]) =>
      keepOnly(redis, key!, entries => entries.slice(Math.max(0, entries.length - Number(count)))),
  },
  /** `XGROUP CREATE key g 0 MKSTREAM` */
  XGROUP: {
    keys: ([, key]) => [key!],
    run(redis, [, key]) {
      const stream = redis.find('stream', key!) ?? EMPTY;
      if (stream.read !== undefined) throw new RedisError('BUSYGROUP Consumer Group name already exists');
      redis.put('stream', key!, { ...stream, read: -1 });
      return 'OK';
    },
  },
  /** `XREADGROUP GROUP g c COUNT 1 STREAMS key >` */
  XREADGROUP: { keys: args => args.slice(-2, -1), run: readOne },
};

function readOne(redis: ModelKeys, args: Command): Reply {
  const key = args.at(-2)!;
  const stream = redis.find('stream', key);
  const { read } = stream ?? EMPTY;
  if (read === undefined)
    throw new RedisError(`NOGROUP No such key '${key}' or consumer group 'g' in XREADGROUP with GROUP option`);
  const next = stream!.entries.find(([sequence]) => sequence > read);
  // Even an empty read updates its consumer, which counts as a change for WATCH.
  redis.put('stream', key, { ...stream!, read: next?.[0] ?? read });
  return next === undefined ? null : [[key, [shown(next)]]];
}

function keepOnly(
  redis: ModelKeys,
  key: string,
  choose: (entries: ModelStream['entries']) => ModelStream['entries'],
): number {
  const stream = redis.find('stream', key) ?? EMPTY;
  const entries = choose(stream.entries);
  const removed = stream.entries.length - entries.length;
  if (removed > 0) redis.put('stream', key, { ...stream, entries });
  return removed;
}

function shown([sequence, value]: readonly [number, string]): Reply {
  return [`1-${sequence}`, ['f', value]];
}
