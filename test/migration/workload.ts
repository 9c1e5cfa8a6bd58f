import type { Redis } from 'ioredis';
import { SeededRandom } from '../../src/lib/seeded-random.ts';

export const LIBRARY =
  "#!lua name=lib\nredis.register_function('bump', function(keys) return redis.call('INCR', keys[1]) end)";

/** Keys of all types from ARGV[1] to ARGV[2]. Every tenth has an expiry, and some go to other databases. */
const FILL = `
for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do
  local key, kind = 'key:' .. i, i % 11
  redis.call('SELECT', i % 97 == 0 and 1 + i % 15 or 0)
  local size = i % 10007 < 11 and 600 or 3
  if kind == 0 then for j = 1, size do redis.call('HSET', key, 'field ' .. j, i + j) end
  elseif kind == 1 then for j = 1, size do redis.call('RPUSH', key, 'item ' .. j) end
  elseif kind == 2 then for j = 1, size do redis.call('SADD', key, i % 2 == 0 and j or 'member ' .. j) end
  elseif kind == 3 then for j = 1, size do redis.call('ZADD', key, j / 3, 'member ' .. j) end
  elseif kind == 4 then
    for j = 1, size do redis.call('XADD', key, j .. '-1', 'number', j) end
    redis.call('XGROUP', 'CREATE', key, 'readers', '0')
    redis.call('XREADGROUP', 'GROUP', 'readers', 'ann', 'COUNT', 2, 'STREAMS', key, '>')
  elseif kind == 5 then redis.call('SET', key, i)
  else redis.call('SET', key, string.rep('value ' .. i, size)) end
  if i % 10 == 0 then redis.call('EXPIRE', key, 86400) end
end`;

const KEYS_PER_CALL = 5_000;
/** The number of keys of each kind that the writer changes. */
const HOT_KEYS = 20;

type Command = (string | number)[];

export async function fill(redis: Redis, keys: number): Promise<void> {
  for (let first = 1; first <= keys; first += KEYS_PER_CALL)
    await redis.eval(FILL, 0, first, Math.min(keys, first + KEYS_PER_CALL - 1));
  await redis.function('LOAD', LIBRARY);
  await redis.xgroup('CREATE', 'events', 'workers', '$', 'MKSTREAM');
}

/** Writes to a Redis without pause. Hardly any command is idempotent, so one that is repeated or lost shows. */
export class Writer {
  readonly #redis: Redis;
  readonly #keys: number;
  readonly #hasFieldExpiry: boolean;
  readonly #random = new SeededRandom(1);
  readonly #done: Promise<void>;
  #isStopping = false;
  commands = 0;

  /** @param keys as given to `fill`. */
  constructor(redis: Redis, keys: number, hasFieldExpiry: boolean) {
    this.#redis = redis;
    this.#keys = keys;
    this.#hasFieldExpiry = hasFieldExpiry;
    this.#done = this.#run();
  }

  /** Afterwards nothing is about to expire, so the data stays comparable. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#done;
    for (let i = 0; i < HOT_KEYS; i++) {
      await this.#redis.persist(`lease:${i}`);
      if (this.#hasFieldExpiry) await this.#redis.call('HEXPIRE', `session:${i}`, 86_400, 'FIELDS', 1, 'token');
    }
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      const commands = this.#round();
      // Separate commands, not a pipeline of the client library, which would track the transactions.
      await Promise.all(commands.map(([name, ...args]) => this.#redis.call(String(name), ...args)));
      this.commands += commands.length;
      // A pause that paces the writes: Redis checks the timeout at its next tick.
      await this.#redis.blpop('never', 0.02);
    }
  }

  #round(): Command[] {
    const below = (bound: number): number => this.#random.uint32() % bound;
    const [i, n] = [below(HOT_KEYS), this.commands];
    const fieldExpiry = [
      ['HINCRBY', `session:${i}`, 'token', 1],
      ['HPEXPIRE', `session:${i}`, 20 + below(400), 'FIELDS', 1, 'token'],
    ];
    return [
      ['INCR', 'counter'],
      ['LPUSH', `queue:${i}`, n, `job ${n}`],
      ['LMOVE', `queue:${i}`, `taken:${i}`, 'RIGHT', 'LEFT'],
      ['XADD', 'events', 'MAXLEN', '~', 100_000, '*', 'n', n],
      ['XADD', `log:${i}`, 'MAXLEN', '~', 150, '*', 'n', n],
      ['XREADGROUP', 'GROUP', 'workers', `worker ${i}`, 'COUNT', 1, 'STREAMS', 'events', '>'],
      ['HINCRBY', `hash:${i}`, `field ${below(200)}`, 3],
      ['HINCRBYFLOAT', `hash:${i}`, 'sum', 0.1],
      ['ZINCRBY', `scores:${i}`, 0.1, `player ${below(200)}`],
      ['SADD', `set:${i}`, n, n + 1],
      ['SPOP', `set:${i}`],
      ['APPEND', `text:${i}`, `${n},`],
      ['BITFIELD', `bits:${i}`, 'INCRBY', 'u8', below(1_000), 1],
      ['PFADD', `visitors:${i}`, n],
      ['PFCOUNT', `visitors:${below(HOT_KEYS)}`],
      ['GEOADD', `places:${i}`, below(180), below(80), `place ${below(50)}`],
      ['FCALL', 'bump', 1, 'bumped'],
      ['DEL', `key:${1 + below(this.#keys)}`],
      // The lease is renewed just in time, or just too late. A replica that is behind must not expire it on its own.
      ['INCR', `lease:${i}`],
      ['PEXPIRE', `lease:${i}`, 20 + below(400)],
      ...(this.#hasFieldExpiry ? fieldExpiry : []),
      ['MULTI'],
      ['DECR', 'account:from'],
      ['SELECT', 1],
      ['INCR', 'account:to'],
      ['SET', `moved:${n}`, n],
      ['MOVE', `moved:${n}`, 2],
      ['SELECT', 0],
      ['EXEC'],
      ['SWAPDB', 1, 3],
    ];
  }
}
