import { assert } from '../../../lib/assert.ts';
import type { Command, ModelCommand, ModelKeys, Reply } from './command.ts';

/** Deletes a key if it has this value: the script with which clients release locks. */
export const COMPARE_AND_DELETE =
  "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) else return 0 end";

/** The same, but slow enough to run in time slices. No client may see its intermediate value. */
export const SLOW_COMPARE_AND_DELETE = `
local before = redis.call('GET', KEYS[1])
redis.call('SET', KEYS[1], 'half')
for _ = 1, 2000 do redis.call('EXISTS', KEYS[1]) end
if before == ARGV[1] then return redis.call('DEL', KEYS[1]) end
if before then redis.call('SET', KEYS[1], before) else redis.call('DEL', KEYS[1]) end
return 0`;

/**
 * Pops the first element of a list and stores it in a hash. If that key has another type, the element is lost, as in
 * Redis.
 */
export const POP_AND_STORE = `
local element = redis.call('LPOP', KEYS[1])
if element then redis.call('HSET', KEYS[2], ARGV[1], element) end
return element`;

/** Increments a counter, and copies its new value into a hash. */
export const COUNT_AND_STORE = "local n = redis.call('INCR', KEYS[1]) redis.call('HSET', KEYS[2], ARGV[1], n) return n";

const SCRIPTS: Readonly<Record<string, (redis: ModelKeys, keys: Command, args: Command) => Reply>> = {
  [COMPARE_AND_DELETE]: (redis, [key], [value]) => {
    if (redis.find('string', key!) !== value) return 0;
    redis.delete(key!);
    return 1;
  },
  [SLOW_COMPARE_AND_DELETE]: (redis, [key], [value]) => {
    const before = redis.find('string', key!);
    // This counts as a change for `WATCH`.
    redis.replace('string', key!, before ?? '');
    if (before === value || before === undefined) redis.delete(key!);
    return before === value ? 1 : 0;
  },
  [COUNT_AND_STORE]: (redis, [counter, hash], [field]) => {
    redis.mayHaveChanged();
    const count = redis.call(['INCR', counter!]);
    redis.call(['HSET', hash!, field!, String(count)]);
    return count;
  },
  [POP_AND_STORE]: (redis, [from, to], [field]) => {
    redis.mayHaveChanged();
    const element = redis.call(['LPOP', from!]);
    if (typeof element === 'string') redis.call(['HSET', to!, field!, element]);
    return element;
  },
};

/** `EVAL script numkeys key… argument…` */
export const EVAL: ModelCommand = {
  keys: ([, count, ...args]) => args.slice(0, Number(count)),
  run(redis, [script, count, ...args]) {
    const run = SCRIPTS[script!];
    assert(run !== undefined, `Cannot check a script that the model does not know: ${script}`);
    return run(redis, args.slice(0, Number(count)), args.slice(Number(count)));
  },
};
