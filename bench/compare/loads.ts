import type { Contestant } from '../harness/contestant.ts';
import type { Side } from '../harness/duel.ts';
import type { CommandSet } from '../harness/paired.ts';
import { PipelineClients, sendCommands } from '../harness/pipeline-clients.ts';
import { runRedisBenchmark } from '../harness/redis-benchmark.ts';
import { COMMAND_SETS } from './command-sets.ts';

export const COMMANDS = ['SET', 'GET', 'MIX', 'INCR', 'HSET', 'HGET', 'LPUSH', 'RPOP', 'ZADD'] as const;
export type Command = (typeof COMMANDS)[number];

const FIRST_REQUESTS = 2_400;
/** At least one pipeline for each connection. */
const MIN_REQUESTS = 800;
/** For unpipelined writes and job queues: code that runs once per batch is slow to reach the JIT. */
export const LONG_WARM_UP_ROUNDS = 13;
export const DURABLE_KEYS = 100_000;

/** The options of `fill` and `runRedisBenchmark` that the parts have in common. */
export function loadOn({ servers }: Contestant) {
  const { port, password } = servers[0]!;
  return { port, password, db: 0, keys: 200_000, valueBytes: 64, connections: 50, pipeline: 16 };
}

/** A command at pipeline 16, on keys that exist. */
export async function pipelinedSide(contestant: Contestant, name: Command, seconds: number): Promise<Side> {
  const load = loadOn(contestant);
  const { fill, commands }: CommandSet = COMMAND_SETS[name];
  if (fill !== undefined) await sendCommands(load, fill);
  const run = async (requests: number) => {
    const clients = await PipelineClients.connect(load, commands);
    const startMs = performance.now();
    await clients.run(requests).finally(() => clients.close());
    return { requestsPerSecond: (1_000 * requests) / (performance.now() - startMs) };
  };
  return timedSide(contestant, { run, seconds });
}

/** `SET` without pipelining. */
export function unpipelinedSide(contestant: Contestant, seconds: number): Side {
  const load = { ...loadOn(contestant), keys: DURABLE_KEYS, pipeline: 1, command: 'SET' } as const;
  const run = (requests: number) => runRedisBenchmark({ ...load, requests });
  return timedSide(contestant, { run, seconds });
}

interface Load {
  readonly run: (requests: number) => Promise<{ readonly requestsPerSecond: number }>;
  readonly seconds: number;
}

/** Sizes each turn of a load to `seconds`, from the rate of the previous one. */
export function timedSide(contestant: Contestant, { run, seconds }: Load): Side {
  let requests = FIRST_REQUESTS;
  return {
    contestant,
    run: async () => {
      const result = { ...(await run(requests)), requests };
      requests = Math.max(MIN_REQUESTS, Math.ceil(result.requestsPerSecond * seconds));
      return result;
    },
  };
}
