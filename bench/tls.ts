/**
 * The cost of TLS: `SET` on a cluster with TLS on every connection, against the same cluster without. The two alternate.
 * Needs `openssl`. See docs/operating/benchmarks.md.
 *
 *     npm run bench -- tls [--rounds 5 --requests 50000]
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { temporaryDirectory } from '../test/support/temporary-directory.ts';
import type { Contestant } from './harness/contestant.ts';
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { runRedisBenchmark } from './harness/redis-benchmark.ts';
import { markdownTable } from './harness/report.ts';
import { startCoterie } from './harness/start-coterie.ts';
import { pairwiseRatio } from './harness/statistics.ts';

const LOAD = { command: 'SET', connections: 50, keys: 100_000, valueBytes: 64 } as const;
const SETUPS = [
  { nodes: 1, db: 0, pipeline: 1 },
  { nodes: 1, db: 0, pipeline: 16 },
  { nodes: 3, db: 1, pipeline: 16 },
] as const;
/** Pipelined runs are faster, and need more requests to last as long. */
const PIPELINED_FACTOR = 4;

type Setup = (typeof SETUPS)[number];

interface Sample {
  readonly perSecond: number;
  readonly cpuSeconds: number;
}

const flags = readFlags({ rounds: { type: 'string', default: '5' }, requests: { type: 'string', default: '50000' } });
const rounds = orRefuse(() => numberFlag('rounds', flags.rounds, 1, 1_000));
const requests = orRefuse(() => numberFlag('requests', flags.requests, 1_000, 1e8));

const pem = join(temporaryDirectory(), 'node.pem');
const request = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-subj', '/CN=node', '-keyout', pem, '-out', pem];
execFileSync('openssl', request, { stdio: 'pipe' });
const TLS_FLAGS = [
  ...['--tls-cert-file', '--tls-key-file', '--tls-ca-cert-file'].flatMap(flag => [flag, pem]),
  ...['--tls-cluster', 'yes', '--tls-auth-clients', 'no'],
];

const rows: string[][] = [];
for (const setup of SETUPS) rows.push(await compare(setup));
const table = markdownTable(['TLS ÷ plaintext', 'throughput', 'CPU per request'], rows);
process.stdout.write(
  `\n${table}\n\n\`${commandLine('bench -- tls')}\`: ${rounds} rounds. ${machineLine(describeMachine())}\n`,
);
process.exit(0);

async function compare(setup: Setup): Promise<string[]> {
  const title = `${setup.nodes} nodes, database ${setup.db}, pipeline ${setup.pipeline}`;
  process.stderr.write(`${title} …\n`);
  const plain = await startCoterie(setup.nodes);
  const secure = await startCoterie(setup.nodes, [], 'none', {
    flags: port => ['--tls-port', `${port}`, ...TLS_FLAGS],
  });
  const pairs: (readonly [secure: Sample, plain: Sample])[] = [];
  for (let round = 0; round <= rounds; round++)
    pairs.push([await measure(secure, setup, true), await measure(plain, setup, false)]);
  await Promise.all([plain.stop(), secure.stop()]);
  // The first round is a warm-up.
  const ratio = (figure: keyof Sample): string => {
    const figures = (side: 0 | 1): number[] => pairs.slice(1).map(pair => pair[side][figure]);
    return pairwiseRatio(figures(0), figures(1)).median.toFixed(2);
  };
  return [title, ratio('perSecond'), ratio('cpuSeconds')];
}

async function measure(cluster: Contestant, { db, pipeline }: Setup, usesTls: boolean): Promise<Sample> {
  const before = cluster.cpuSeconds();
  const run = { ...LOAD, port: cluster.port, db, pipeline, usesTls };
  const result = await runRedisBenchmark({ ...run, requests: requests * (pipeline > 1 ? PIPELINED_FACTOR : 1) });
  await cluster.rest();
  return { perSecond: result.requestsPerSecond, cpuSeconds: cluster.cpuSeconds() - before };
}
