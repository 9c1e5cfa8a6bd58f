import type { Args } from '../resp.ts';

/** How a job queue is built from one type of collection. */
export interface QueueType {
  create?(key: string): Args;
  push(key: string, job: string): Args;
  /** Commands that block until they can take one job from each key at most. A timeout of 0 is unlimited. */
  takes(keys: readonly string[], timeoutMs: number): readonly Take[];
  /** Replies with the jobs that wait in a queue. */
  waiting(key: string): Args;
  /** Replies with jobs that were taken and are still stored. */
  taken?(key: string): Args;
}

export interface Take {
  readonly args: Args;
  /** The queues that it takes from. */
  readonly keys: readonly string[];
}

const UNDELIVERED = `
local group = redis.call('XINFO', 'GROUPS', KEYS[1])[1]
return redis.call('XRANGE', KEYS[1], '(' .. group[8], '+')`;

const PENDING = `
local entries = {}
for i, pending in ipairs(redis.call('XPENDING', KEYS[1], 'workers', '-', '+', 1000)) do
  entries[i] = redis.call('XRANGE', KEYS[1], pending[1], pending[1])
end
return entries`;

const LIST: QueueType = {
  push: (key, job) => ['LPUSH', key, job],
  takes: (keys, timeoutMs) => {
    const [first, seconds] = [keys[0]!, `${timeoutMs / 1000}`];
    return [
      { keys, args: ['BRPOP', ...keys, seconds] },
      { keys, args: ['BLPOP', ...keys, seconds] },
      { keys, args: ['BLMPOP', seconds, `${keys.length}`, ...keys, 'RIGHT'] },
      { keys: [first], args: ['BLMOVE', first, `${first}:taken`, 'RIGHT', 'LEFT', seconds] },
    ];
  },
  waiting: key => ['LRANGE', key, '0', '-1'],
  taken: key => ['LRANGE', `${key}:taken`, '0', '-1'],
};

const SORTED_SET: QueueType = {
  push: (key, job) => ['ZADD', key, '1', job],
  takes: (keys, timeoutMs) => [
    { keys, args: ['BZPOPMIN', ...keys, `${timeoutMs / 1000}`] },
    { keys, args: ['BZPOPMAX', ...keys, `${timeoutMs / 1000}`] },
    { keys, args: ['BZMPOP', `${timeoutMs / 1000}`, `${keys.length}`, ...keys, 'MIN'] },
  ],
  waiting: key => ['ZRANGE', key, '0', '-1'],
};

const STREAM: QueueType = {
  create: key => ['XGROUP', 'CREATE', key, 'workers', '0', 'MKSTREAM'],
  push: (key, job) => ['XADD', key, '*', 'job', job],
  takes: (keys, timeoutMs) => {
    const options = ['GROUP', 'workers', 'worker', 'COUNT', '1', 'BLOCK', `${timeoutMs}`];
    return [{ keys, args: ['XREADGROUP', ...options, 'STREAMS', ...keys, ...keys.map(() => '>')] }];
  },
  waiting: key => ['EVAL_RO', UNDELIVERED, '1', key],
  taken: key => ['EVAL_RO', PENDING, '1', key],
};

/** The options of Redis 8.8. No job is pending for long enough to be claimed, or acknowledged and so trimmed. */
const IDEMPOTENT_STREAM: QueueType = {
  ...STREAM,
  push: (key, job) => ['XADD', key, 'IDMPAUTO', 'producer', 'ACKED', 'MAXLEN', '0', '*', 'job', job],
  takes: (keys, timeoutMs) =>
    STREAM.takes(keys, timeoutMs).map(({ args }) => ({ keys, args: args.toSpliced(4, 0, 'CLAIM', '86400000') })),
};

export const QUEUE_TYPES: readonly QueueType[] = [LIST, LIST, SORTED_SET, STREAM, IDEMPOTENT_STREAM];
