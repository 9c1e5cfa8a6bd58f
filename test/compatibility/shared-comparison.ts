import { afterAll, beforeAll } from 'vitest';
import { REDIS_SERVER, RedisProcess } from '../commands/redis-process.ts';
import { Comparison } from './comparison.ts';

/** Runs a Redis during the current suite. The result has its fields once the suite's hooks have run. */
export function sharedComparison(program = REDIS_SERVER): { redis: RedisProcess; comparison: Comparison } {
  const shared = {} as ReturnType<typeof sharedComparison>;
  beforeAll(async () => {
    shared.redis = await RedisProcess.startProgram(program);
    shared.comparison = await Comparison.with(shared.redis);
  });
  afterAll(() => shared.redis.stop());
  return shared;
}
