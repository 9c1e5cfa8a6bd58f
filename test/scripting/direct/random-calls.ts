import type { Request } from '../../../src/engine-host/strong-request.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { requestOf } from '../../strong/test-machine.ts';
import { BothTiers } from '../compiled/both-tiers.ts';

const SCRIPTS_PER_SEED = 1_200;

/** Makes the calls in `ARGV`, each of which ends with a semicolon. Half of the short integers become numbers. */
const SCRIPT = `local replies, call = {}, {}
  for i, word in ipairs(ARGV) do
    if word == ';' then replies[#replies + 1], call = redis.pcall(unpack(call)), {}
    else call[#call + 1] = i % 2 == 0 and #word < 3 and tonumber(word) or word end
  end
  return replies`;

const KEYS = { K: ['k', 'k2'], H: ['h', 'h+'], L: ['l', 'l2', 'l+'], S: ['s', 's+'], Z: ['z', 'z+'], X: ['x', 'x+'] };
const ALL_KEYS = Object.values(KEYS).flat();

/** What the capital letters in a call stand for. */
const WORDS: Readonly<Record<string, readonly string[]>> = {
  ...KEYS,
  A: ALL_KEYS,
  F: ['1', '2', '30', 'f', ''],
  V: ['1', '2', '30', '-7', 'é', '', '999999999999999', 'v'.repeat(70), 'w'.repeat(300)],
  N: ['0', '1', '-1', '2', '10', '300', '1100'],
};
const UNUSUAL = [
  ...ALL_KEYS,
  ...'-0 01 1.5 (1 -inf +inf 9007199254740993 999999999999999 nx xx get * 5-* acked nomkstream withscores'.split(' '),
  ...[3_000, 9_000, 17_000].map(length => 'u'.repeat(length)),
];

const CALLS = `exists A; del A; del K H K; del L S Z; expire A N; pexpire A N; pttl A; get K; set K V; set K V px N;
  set K V EX N; incr K; incrby K V; hget H F; hexists H F; hmget H F F F; hgetall H; hset H F V; hmset H F V F V;
  hincrby H F N; hdel H F; llen L; lpush L V V V; rpush L V; lpop L; rpop L; rpoplpush L L; lrem L N V; lrem L -1 V;
  lrem L 1 V; scard S; sismember S F; sadd S V; srem S F; zcard Z; zrem Z F; zadd Z N F; zrangebyscore Z N N;
  zrangebyscore Z -inf N limit N N; xadd X * F V; xadd X * F V F V; xadd X maxlen ~ N * F V; xadd X maxlen N * F V;
  xtrim X maxlen ~ N; xtrim X maxlen N; xtrim X maxlen ~ N limit N; xtrim X minid N; xadd X nomkstream * F V;
  hpexpire H N fields 1 F; xgroup create X F $; rename X X; persist A; dump X; select 1`
  .split(/;\s+/)
  .map(call => call.split(' '));

/** Makes trees of the keys that end in a plus. */
const FILL = `redis.call('del', 'h+', 'l+', 's+', 'z+', 'x+')
  for i = 1, ARGV[1] do
    redis.call('hset', 'h+', i, i) redis.call('rpush', 'l+', i % 50 == 0 and 30 or 1e5 + i) redis.call('sadd', 's+', 1e5 + i)
    redis.call('zadd', 'z+', i, i) redis.call('xadd', 'x+', '*', 'f', i)
  end`;

const RESTRICTED = { clientId: 1, db: 0, user: 'u', permissions: '~? +@all -del' };

/** Compares the direct handlers with the commands' own. @throws at the first difference, with the calls. */
export function fuzzCalls(seed: number): BothTiers {
  const tiers = new BothTiers();
  const random = new SeededRandom(seed);
  const oneIn = (count: number): boolean => random.uint32() % count === 0;
  const pick = <T>(choices: readonly T[]): T => choices[random.uint32() % choices.length]!;
  const randomCall = (): string[] => {
    const args = pick(CALLS).map(word => pick(WORDS[word] ?? [word]));
    if (oneIn(4)) args.splice(1 + (random.uint32() % args.length), pick([0, 1, 1, 2]), pick(UNUSUAL));
    return [...args, ';'];
  };
  for (let i = 0, nowMs = 1_000; i < SCRIPTS_PER_SEED; i++, nowMs += pick([0, 0, 1, 20])) {
    if (i % 300 === 0) tiers.apply([requestOf(['eval', FILL, '0', pick(['700', '1300'])])], { nowMs });
    const calls = Array.from({ length: pick([1, 3, 5]) }, randomCall).flat();
    const request: Request = {
      ...requestOf([oneIn(30) ? 'eval_ro' : 'eval', SCRIPT, '1', 'k', ...calls]),
      selection: { dbIndex: 0, count: 2 },
      caller: oneIn(20) ? RESTRICTED : undefined,
      ttlMs: oneIn(10) ? 100 : undefined,
    };
    const totalBytes = i > 0 && oneIn(8) ? 2 ** (6 + (random.uint32() % 15)) : 2 ** 30;
    tiers.hasEvents = oneIn(10);
    tiers.maxCalls = oneIn(4) ? pick([1, 2, 3]) : Number.POSITIVE_INFINITY;
    try {
      tiers.apply([request], {
        nowMs,
        limitBytes: oneIn(20) ? 1 : 0,
        workingLimits: { totalBytes, heapBytes: totalBytes },
      });
    } catch (cause) {
      const shown = calls.map(word => word.slice(0, 20)).join(' ');
      throw new Error(`The handlers differ in script ${i} of seed ${seed}: ${shown}`, { cause });
    }
  }
  return tiers;
}
