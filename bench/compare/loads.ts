import { type Contestant, command } from '../harness/contestant.ts';
import type { Side } from '../harness/duel.ts';
import { benchmarkKey, digitsOf, fill } from '../harness/fill.ts';
import { runRedisBenchmark } from '../harness/redis-benchmark.ts';
import { mixedPipelines } from './mixed-pipelines.ts';

export const COMMANDS = ['SET', 'GET', 'MIX', 'INCR', 'HSET', 'HGET', 'LPUSH', 'RPOP', 'ZADD'] as const;
export type Command = (typeof COMMANDS)[number];

const FIRST_REQUESTS = 2_400;
/** At least one pipeline for each connection. */
const MIN_REQUESTS = 800;
/** For unpipelined writes and job queues: code that runs once per batch is slow to reach the JIT. */
export const LONG_WARM_UP_ROUNDS = 13;
export const DURABLE_KEYS = 100_000;

/** The options of `fill` and `runRedisBenchmark` that the parts have in common. */
export function loadOn({ servers }: Contestant, db = 0) {
  const { port, password } = servers[0]!;
  return { port, password, db, keys: 200_000, valueBytes: 64, connections: 50, pipeline: 16 };
}

/** Creates the keys, fields and members that the commands use. */
export async function preload(contestant: Contestant, commands: readonly Command[], db = 0): Promise<void> {
  const load = loadOn(contestant, db);
  const needs = (...some: Command[]) => some.some(name => commands.includes(name));
  if (needs('SET', 'GET', 'MIX')) await fill({ ...load, keyOf: benchmarkKey });
  if (needs('INCR')) await runRedisBenchmark({ ...load, command: 'INCR', requests: 2 * load.keys });
  if (needs('HSET', 'HGET')) await fill({ ...load, collection: 'hash', keyOf: i => `field:${digitsOf(i)}` });
  if (needs('ZADD')) await fill({ ...load, collection: 'zset', keyOf: i => `member:${digitsOf(i)}` });
}

/** A command at pipeline 16. */
export function pipelinedSide(contestant: Contestant, name: Command, seconds: number, db = 0): Side {
  const load = loadOn(contestant, db);
  const run =
    name === 'MIX'
      ? mixedPipelines(load)
      : (requests: number) => runRedisBenchmark({ ...load, command: name, requests });
  const refillList = async (pops: number): Promise<void> => {
    const missing = pops + load.keys - Number(await command(contestant.servers[0]!, 'LLEN', 'bench:list'));
    if (missing <= 0) return;
    await runRedisBenchmark({ ...load, command: 'LPUSH', requests: missing });
    await contestant.rest();
  };
  return timedSide(contestant, { run, seconds, prepare: name === 'RPOP' ? refillList : undefined });
}

/** `SET` without pipelining. */
export function unpipelinedSide(contestant: Contestant, seconds: number): Side {
  const load = { ...loadOn(contestant), keys: DURABLE_KEYS, pipeline: 1, command: 'SET' } as const;
  const run = (requests: number) => runRedisBenchmark({ ...load, requests });
  return timedSide(contestant, { run, seconds });
}

interface Load {
  readonly run: (requests: number) => Promise<{ readonly requestsPerSecond: number }>;
  readonly prepare?: ((requests: number) => Promise<void>) | undefined;
  readonly seconds: number;
}

/** Sizes each turn of a load to `seconds`, from the rate of the previous one. */
export function timedSide(contestant: Contestant, { run, prepare, seconds }: Load): Side {
  let requests = FIRST_REQUESTS;
  return {
    contestant,
    prepare: async () => prepare?.(requests),
    run: async () => {
      const result = { ...(await run(requests)), requests };
      requests = Math.max(MIN_REQUESTS, Math.ceil(result.requestsPerSecond * seconds));
      return result;
    },
  };
}
