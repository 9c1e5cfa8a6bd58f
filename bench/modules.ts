/**
 * JSON and Bloom filters on one node, through its socket: see docs/operating/benchmarks.md.
 *
 *     npm run bench -- modules
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { sendRequests } from '../src/tools/redis-client/resp-client.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { cpuSeconds } from './harness/proc.ts';
import { markdownTable } from './harness/report.ts';
import { leaderOf, startCoterie } from './harness/start-coterie.ts';
import { median } from './harness/statistics.ts';

const STRONG_DB = '3';
const BATCH = 10_000;

const coterie = await startCoterie(1);
const { port, pid } = await leaderOf(coterie);

const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));
const record = (id: number) => ({
  id,
  name: `user ${id}`,
  tags: ['a', 'b'],
  position: { x: 1.5, y: 2 },
  isActive: true,
});

/** @returns the last reply. */
async function send(...requests: readonly string[][]): Promise<unknown> {
  const replies = await sendRequests({ host: '127.0.0.1', port }, [['SELECT', STRONG_DB], ...requests], 60_000);
  for (const reply of replies) if (reply instanceof Error) throw reply;
  return replies.at(-1);
}

/** The server's CPU time for each request, as the median of three runs. */
async function cpuTimeOf(line: string, requests: number, pipeline: number): Promise<string> {
  const micros: number[] = [];
  for (let run = 0; run < 3; run++) {
    const before = cpuSeconds(pid);
    await promisify(execFile)(
      'redis-benchmark',
      `-p ${port} --dbnum ${STRONG_DB} -q -c 10 -r 1000000000 -n ${requests} -P ${pipeline} ${line}`.split(' '),
    );
    micros.push((1e6 * (cpuSeconds(pid) - before)) / requests);
  }
  return `${median(micros).toFixed(1)} µs`;
}

async function memoryRow(records: number): Promise<string[]> {
  const usedBytes = async () => Number(/used_memory_dataset:(\d+)/.exec(String(await send(['INFO', 'memory'])))![1]);
  const text = JSON.stringify(times(records, record));
  const count = Math.ceil(20_000 / records);
  const before = await usedBytes();
  await send(...times(count, i => ['JSON.SET', `${records}:${i}`, '$', text]));
  return [`${text.length}`, (((await usedBytes()) - before) / count / text.length).toFixed(2)];
}

async function falsePositiveRow(settings: string): Promise<string[]> {
  await send(['BF.RESERVE', settings, ...settings.split(' ')]);
  for (let batch = 0; batch < 10; batch++) await send(['BF.MADD', settings, ...times(BATCH, i => `in:${batch}:${i}`)]);
  let found = 0;
  for (let batch = 0; batch < 30; batch++)
    found += ((await send(['BF.MEXISTS', settings, ...times(BATCH, i => `out:${batch}:${i}`)])) as number[]).filter(
      Boolean,
    ).length;
  return [settings, `${((100 * found) / (30 * BATCH)).toFixed(3)} %`];
}

async function printTable<T>(headings: string[], cases: readonly T[], rowOf: (each: T) => Promise<string[]>) {
  const rows: string[][] = [];
  for (const each of cases) rows.push(await rowOf(each));
  console.log(`\n${markdownTable(headings, rows)}`);
}

console.log(machineLine(describeMachine()));
await printTable(['Bytes of text', 'Memory per byte, with the key'], [1, 12, 50, 120_000], memoryRow);
const small = JSON.stringify(record(1));
await send(['SET', 'string', small], ['JSON.SET', 'small', '$', small], ['RENAME', '120000:0', 'large']);
await send(['BF.RESERVE', 'filter', '0.01', '73000000']);
await printTable(
  ['Command', 'CPU time', 'In pipelines of 16'],
  [
    ['GET string', 30_000],
    ['JSON.GET small', 30_000],
    ['JSON.GET small $', 30_000],
    ['JSON.GET small $.position.x', 30_000],
    ['JSON.NUMINCRBY small $.id 1', 8_000],
    ['JSON.NUMINCRBY large $[100000].id 1', 320],
    ['BF.ADD filter __rand_int__', 4_000],
  ] as const,
  async ([line, requests]) => [line, await cpuTimeOf(line, requests, 1), await cpuTimeOf(line, 5 * requests, 16)],
);
await printTable(
  ['BF.RESERVE', 'False positives with 100,000 items'],
  ['0.01 100000 NONSCALING', '0.001 100000 NONSCALING', '0.01 100000', '0.01 1000'],
  falsePositiveRow,
);
await coterie.stop();
