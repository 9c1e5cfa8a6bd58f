import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { RespConnection, throwOnError } from '../../src/tools/redis-client/resp-client.ts';
import { login } from '../harness/contestant.ts';
import { benchmarkKey } from '../harness/fill.ts';
import { grouped, markdownTable } from '../harness/report.ts';
import type { ServerProcess } from '../harness/server-process.ts';
import { groupField } from '../harness/start-coterie.ts';
import { median } from '../harness/statistics.ts';
import { type Build, startServers } from './builds.ts';
import { type Comparison, repeat } from './comparison.ts';

const KEYS = 250_000;
const COPIES = 60;
const COPY_BYTES = 3_000_000;
const TIMEOUT_MS = 60_000;
const PROBE_INTERVAL_MS = 20;

type Pipeline = readonly (readonly string[])[];

/** What one pipeline of heavy commands did to the cluster. */
interface Impact {
  /** The longest wait for a write. */
  readonly writeMs: number;
  /** The longest wait for a `PING`, which needs only the event loop. */
  readonly pingMs: number;
  readonly cpuMs: number;
  readonly elections: number;
  readonly errors: number;
}

/** How long other clients wait while one sends heavy commands to the leader, on a new cluster in each round. */
export async function compareHeavyCommands({ builds, rounds }: Comparison): Promise<string> {
  const keys = Array.from({ length: KEYS }, (_, i) => benchmarkKey(i));
  const pipelines: Pipeline[] = [
    [['MSET', ...keys.flatMap(key => [key, 'value'])]],
    [['DEL', ...keys]],
    Array.from({ length: COPIES }, (_, i) => ['COPY', 'large', `copy:${i}`]),
  ];
  const rows: string[][] = [];
  for (const build of builds) {
    const impacts = await repeat(rounds, () => measureRound(build, pipelines));
    for (const [i, pipeline] of pipelines.entries()) {
      const all = (figure: keyof Impact) => impacts.map(round => round[i]![figure]);
      const times = [median(all('writeMs')), Math.max(...all('writeMs')), median(all('pingMs')), median(all('cpuMs'))];
      const totals = [all('elections'), all('errors')].map(counts => String(counts.reduce((a, b) => a + b)));
      rows.push([`${pipeline[0]![0]}, ${build.name}`, ...times.map(ms => `${grouped(ms)} ms`), ...totals]);
    }
  }
  return markdownTable(
    ['', 'longest INCR', 'worst round', 'longest PING', 'CPU per node', 'elections', 'errors'],
    rows,
  );
}

async function measureRound(build: Build, pipelines: readonly Pipeline[]): Promise<Impact[]> {
  const cluster = await startServers(build, 3, 'disk');
  const leader = cluster.servers[0]!;
  const term = async () => Number(await groupField(leader, 'term'));
  const client = await connect(leader);
  throwOnError(await client.send([['SET', 'large', randomBytes(COPY_BYTES / 2).toString('hex')]], TIMEOUT_MS));
  await cluster.rest();
  const impacts: Impact[] = [];
  for (const pipeline of pipelines) {
    const [termBefore, cpuBefore] = [await term(), cluster.cpuSeconds()];
    const probes = await Promise.all([leader, ...cluster.servers].map(connect));
    let errors = 0;
    let isDone = false;
    const send = async (connection: RespConnection, commands: Pipeline): Promise<void> => {
      for (const reply of await connection.send(commands, TIMEOUT_MS)) if (reply instanceof Error) errors++;
    };
    const longestWaitMs = async (probe: RespConnection, command: string[]): Promise<number> => {
      let longestMs = 0;
      while (!isDone) {
        await sleep(PROBE_INTERVAL_MS);
        const startMs = performance.now();
        await send(probe, [command]);
        longestMs = Math.max(longestMs, performance.now() - startMs);
      }
      probe.close();
      return longestMs;
    };
    const replied = send(client, pipeline);
    const waits = Promise.all(probes.map((probe, i) => longestWaitMs(probe, i === 0 ? ['INCR', 'probe'] : ['PING'])));
    await replied;
    // The disks write the changes after the reply.
    await sleep(2_000);
    isDone = true;
    const [writeMs, ...pingsMs] = await waits;
    await cluster.rest();
    const cpuMs = (1_000 * (cluster.cpuSeconds() - cpuBefore)) / cluster.servers.length;
    impacts.push({
      writeMs: writeMs!,
      pingMs: Math.max(...pingsMs),
      cpuMs,
      elections: (await term()) - termBefore,
      errors,
    });
  }
  client.close();
  await cluster.stop();
  return impacts;
}

async function connect({ port, password }: ServerProcess): Promise<RespConnection> {
  const connection = new RespConnection({ host: '127.0.0.1', port });
  throwOnError(await connection.send(login(password), TIMEOUT_MS));
  return connection;
}
