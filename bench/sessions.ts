/**
 * Measures the cost of session guarantees: alternates GET and SET between two keyspaces on the same three nodes, one
 * with and one without them. Prints the median throughput and the coordinator's CPU time per request.
 *
 *     npm run bench -- sessions
 *     npm run bench -- sessions --rounds 21 --requests 400000 --pipeline 16
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isReady, listNodes } from '../src/tools/redis-client/node-list.ts';
import { freePorts } from '../test/support/free-ports.ts';
import { temporaryDirectory } from '../test/support/temporary-directory.ts';
import { Contestant } from './harness/contestant.ts';
import { numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { cpuSeconds } from './harness/proc.ts';
import { runRedisBenchmark } from './harness/redis-benchmark.ts';
import { startNode } from './harness/start-coterie.ts';
import { requireRedis } from './harness/start-redis.ts';

const NODES = 3;
const KEYSPACES = [
  { db: 0, name: 'with', session: 'yes' },
  { db: 4, name: 'without', session: 'no' },
] as const;

const flags = readFlags({
  rounds: { type: 'string', default: '11' },
  requests: { type: 'string', default: '300000' },
  pipeline: { type: 'string', default: '100' },
});
const rounds = orRefuse(() => numberFlag('rounds', flags.rounds, 1, 1000));
const requests = orRefuse(() => numberFlag('requests', flags.requests, 1000, 1e9));
const pipeline = orRefuse(() => numberFlag('pipeline', flags.pipeline, 1, 1000));
requireRedis();

const config = join(temporaryDirectory(), 'coterie.yaml');
const entries = KEYSPACES.map(
  ({ db, name, session }) => `{ db: ${db}, name: ${name}, policy: eventual, session: ${session} }`,
);
writeFileSync(config, `keyspaces: [${entries.join(', ')}]\n`);
const ports = await freePorts(2 * NODES);
const seeds = ports.slice(NODES).map(port => `127.0.0.1:${port}`);
const servers = seeds.map((_, i) =>
  startNode(ports[i]!, ports[NODES + i]!, ['--name', `n${i + 1}`, '--config', config, '--join', seeds.join(',')]),
);
for (const server of servers)
  await server.untilReady(async () => {
    const nodes = await listNodes({ host: '127.0.0.1', port: server.port }, 2_000);
    return nodes.length === NODES && nodes.every(isReady);
  });
const cluster = new Contestant('coterie', servers);

for (const command of ['SET', 'GET'] as const) {
  const samples = KEYSPACES.map(() => ({ perSecond: [] as number[], cpuUs: [] as number[] }));
  // The first round fills the keyspaces and warms up the JIT.
  for (let round = 0; round <= rounds; round++) {
    for (let turn = 0; turn < KEYSPACES.length; turn++) {
      const index = (round + turn) % KEYSPACES.length;
      const before = cpuSeconds(servers[0]!.pid);
      const { requestsPerSecond } = await runRedisBenchmark({
        port: cluster.port,
        db: KEYSPACES[index]!.db,
        command,
        pipeline,
        connections: 50,
        keys: 100_000,
        valueBytes: 64,
        requests,
      });
      const cpuUs = ((cpuSeconds(servers[0]!.pid) - before) / requests) * 1e6;
      await cluster.rest();
      if (round === 0) continue;
      samples[index]!.perSecond.push(requestsPerSecond);
      samples[index]!.cpuUs.push(cpuUs);
    }
  }
  const [withSessions, without] = samples.map(({ perSecond, cpuUs }) => ({
    perSecond: median(perSecond),
    cpuUs: median(cpuUs),
  }));
  const cost = (withSessions!.cpuUs / without!.cpuUs - 1) * 100;
  process.stdout.write(
    `${command}: ${withSessions!.perSecond.toFixed(0)}/s with sessions, ${without!.perSecond.toFixed(0)}/s without; ` +
      `${withSessions!.cpuUs.toFixed(3)} and ${without!.cpuUs.toFixed(3)} µs of CPU time: ${cost.toFixed(1)} %\n`,
  );
}
await cluster.stop();

function median(numbers: readonly number[]): number {
  const sorted = numbers.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}
