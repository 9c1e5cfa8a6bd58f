/**
 * The latency of quorum reads at one of three nodes, while the messages to one of the others arrive late.
 *
 *     npm run bench -- slow-replica [--late-ms 190 --rate 1000 --seconds 20]
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { isReady, listNodes } from '../src/tools/redis-client/node-list.ts';
import { freePorts } from '../test/support/free-ports.ts';
import { Contestant } from './harness/contestant.ts';
import { fill } from './harness/fill.ts';
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { smallKey } from './harness/load-plan.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { grouped, markdownTable } from './harness/report.ts';
import { startNode } from './harness/start-coterie.ts';
import { startLoad } from './harness/start-load.ts';

const NAMES = ['n1', 'n2', 'n3'];
const DB = 1;
const KEYS = 10_000;
const VALUE_BYTES = 64;
const WARM_SECONDS = 5;
/** The slow node in each phase. */
const PHASES = ['none', 'n2', 'n3'];

const flags = readFlags({
  'late-ms': { type: 'string', default: '190' },
  rate: { type: 'string', default: '1000' },
  seconds: { type: 'string', default: '20' },
});
const lateMs = orRefuse(() => numberFlag('late-ms', flags['late-ms'], 1, 500));
const rate = orRefuse(() => numberFlag('rate', flags.rate, 1, 1e6));
const seconds = orRefuse(() => numberFlag('seconds', flags.seconds, 1, 3_600));

let slow = 'none';
const ports = await freePorts(2 * NAMES.length);
const busPorts = ports.slice(NAMES.length);
const relayPorts = await Promise.all(NAMES.map((name, i) => relayTo(busPorts[i]!, () => (slow === name ? lateMs : 0))));
const seeds = relayPorts.map(port => `127.0.0.1:${port}`).join(',');
const servers = NAMES.map((name, i) =>
  startNode(ports[i]!, busPorts[i]!, ['--name', name, '--join', seeds, '--announce-bus-port', `${relayPorts[i]}`]),
);
for (const server of servers)
  await server.untilReady(async () => {
    const nodes = await listNodes({ host: '127.0.0.1', port: server.port }, 2_000);
    return nodes.length === NAMES.length && nodes.every(isReady);
  });
const cluster = new Contestant('coterie', servers);
await fill({ port: cluster.port, db: DB, keys: KEYS, valueBytes: VALUE_BYTES, keyOf: smallKey });
await cluster.rest();

const load = await startLoad({
  ports: [cluster.port],
  db: DB,
  connections: 200,
  rate,
  seconds: WARM_SECONDS + PHASES.length * seconds,
  smallKeys: KEYS,
  smallBytes: VALUE_BYTES,
  largeKeys: 0,
  largeBytes: 0,
  largeShare: 0,
  writeShare: 0,
});
await sleep(WARM_SECONDS * 1000);
for (slow of PHASES) {
  process.stderr.write(`${slow} is slow for ${seconds} s …\n`);
  load.order('next phase');
  await sleep(seconds * 1000 - 2 * lateMs);
  // Lets delayed messages drain; otherwise two replicas would briefly be slow at once.
  slow = 'none';
  await sleep(2 * lateMs);
}
const { phases, errors } = await load.result;
await cluster.stop();

const rows = phases
  .slice(1)
  .map(({ count, p50Ms, p99Ms, p999Ms, maxMs }, i) => [
    PHASES[i]!,
    grouped(count),
    ...[p50Ms, p99Ms, p999Ms, maxMs].map(ms => ms.toFixed(1)),
  ]);
const table = markdownTable([`${lateMs} ms late`, 'reads', 'p50 ms', 'p99 ms', 'p99.9 ms', 'max ms'], rows);
const footnote = `\`${commandLine('bench -- slow-replica')}\`. ${machineLine(describeMachine())}`;
process.stdout.write(`\n${table}\n\nErrors: ${JSON.stringify(errors)}. ${footnote}\n`);
process.exit(0);

/** Starts a TCP proxy to a bus port that delays incoming data. @returns the proxy's port. */
async function relayTo(port: number, delayMs: () => number): Promise<number> {
  const server = createServer({ noDelay: true }, incoming => {
    const outgoing = connect({ host: '127.0.0.1', port, noDelay: true });
    // Preserves chunk order, even after the delay is lifted.
    let passed: Promise<unknown> = Promise.resolve();
    incoming.on('data', chunk => {
      const due = delayMs() > 0 ? sleep(delayMs()) : undefined;
      passed = Promise.all([passed, due]).then(() => outgoing.write(chunk));
    });
    outgoing.pipe(incoming);
    incoming.on('error', () => {}).on('close', () => outgoing.destroy());
    outgoing.on('error', () => {}).on('close', () => incoming.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}
