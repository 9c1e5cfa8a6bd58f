/**
 * A rolling restart of three nodes with a vector index, under queries and writes. It exits with 1 if the recall is below
 * 0.95 in any phase. It then times the restart of one node without load, with and without the index.
 *
 *     npm run bench -- vector-restart
 *     npm run bench -- vector-restart --vectors 5000
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { fieldOf, type Reply } from '../src/tools/redis-client/resp-client.ts';
import { command } from './harness/contestant.ts';
import { numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { threadSeconds } from './harness/proc.ts';
import { markdownTable } from './harness/report.ts';
import { installCoterie } from './harness/start-server.ts';
import { SCHEMA, VectorLoad } from './search/vector-load.ts';
import { NODES, ServerCluster } from './size/server-cluster.ts';
import { TIMEOUT_MS, until } from './size/servers.ts';

const MIN_RECALL = 0.95;
const STEADY_MS = 10_000;
/** For the requests that are on their way to a node before it stops. */
const DRAIN_MS = 1_000;
const ROUNDS = 3;

const flags = readFlags({ vectors: { type: 'string', default: '100000' } });
const count = orRefuse(() => numberFlag('vectors', flags.vectors, 2_000, 1_000_000));
const cluster = await ServerCluster.create(await installCoterie());
const { servers } = cluster;
const load = new VectorLoad(
  count,
  NODES.map(node => cluster.start(node).port),
);

async function isAtFullSpeed(node: number, hasIndex: boolean): Promise<boolean> {
  const [group] = (await command(servers[node]!, 'COTERIE', 'GROUPS')) as Reply[];
  if (group === undefined || ['lagging', 'indexing'].some(field => fieldOf(group, field) === 'yes')) return false;
  if (!hasIndex) return (await command(servers[node]!, 'EXISTS', '0')) === 1;
  const info = await command(servers[node]!, 'FT.INFO', 'index');
  return ['indexing', 'vector_backlog'].every(field => Number(fieldOf(info, field)) === 0);
}

async function phase(name: string, action: () => Promise<void>): Promise<void> {
  const startMs = performance.now();
  const { queries, writes, errors, recall, medianMs, maxMs } = await load.during(action);
  const cells = [(performance.now() - startMs) / 1000, queries, writes, errors, medianMs, maxMs].map(Math.round);
  console.log(`| ${[name, ...cells, recall.toFixed(3)].join(' | ')} |`);
  if (!(recall >= MIN_RECALL)) process.exitCode = 1;
}

async function timeRestart(hasIndex: boolean): Promise<void> {
  await servers[0]!.stop(TIMEOUT_MS);
  const startMs = performance.now();
  const { pid } = cluster.start(0);
  await until('the node is at full speed', servers, () => isAtFullSpeed(0, hasIndex));
  const seconds = [(performance.now() - startMs) / 1000, Object.values(threadSeconds(pid)).reduce((a, b) => a + b)];
  console.log(`| ${hasIndex ? 'With' : 'Without'} the index | ${seconds.map(each => each.toFixed(1)).join(' | ')} |`);
}

await cluster.untilReady(0);
await load.fill();
await command(servers[0]!, ...`FT.CREATE index SCHEMA ${SCHEMA}`.split(' '));
for (const node of NODES) await until('the graph is built', servers, () => isAtFullSpeed(node, true));

const headings = ['Phase', 'Seconds', 'Queries', 'Writes', 'Errors', 'Median query, ms', 'Slowest, ms', 'Recall'];
console.log(`${machineLine(describeMachine())}\n\n${markdownTable(headings, [])}`);
await phase('Before', () => sleep(STEADY_MS));
for (const node of NODES)
  await phase(`Restart of n${node}`, async () => {
    load.avoidedPort = servers[node]!.port;
    await sleep(DRAIN_MS);
    await servers[node]!.stop(TIMEOUT_MS);
    cluster.start(node);
    await cluster.untilReady(node);
    load.avoidedPort = undefined;
  });
await phase('After', () => sleep(STEADY_MS));

console.log(`\n${markdownTable(['Restart', 'Seconds', 'CPU seconds'], [])}`);
for (let round = 0; round < ROUNDS; round++) await timeRestart(true);
await command(servers[0]!, 'FT.DROPINDEX', 'index');
for (let round = 0; round < ROUNDS; round++) await timeRestart(false);
await cluster.remove();
