import { benchmarkKey, fill } from '../harness/fill.ts';
import { memoryOf } from '../harness/proc.ts';
import { runRedisBenchmark } from '../harness/redis-benchmark.ts';
import { markdownTable, mib } from '../harness/report.ts';
import { median } from '../harness/statistics.ts';
import { type Build, startServers } from './builds.ts';
import { type Comparison, repeat } from './comparison.ts';
import { loadOn } from './loads.ts';

const KEYS = 300_000;
const SAMPLE_INTERVAL_MS = 50;

/** The load of `bench/footprint.ts`, on a new node in each round. */
export async function comparePeakMemory({ builds, rounds }: Comparison): Promise<string> {
  const rows: string[][] = [];
  for (const build of builds) {
    const peaks = await repeat(rounds, () => measurePeak(build));
    const resident = peaks.map(peak => peak.residentBytes);
    const anonymous = peaks.map(peak => peak.anonymousBytes);
    rows.push([build.name, ...[median(resident), Math.max(...resident), median(anonymous)].map(mib)]);
  }
  return markdownTable(['', 'resident', 'highest round', 'anonymous'], rows);
}

async function measurePeak(build: Build): Promise<{ residentBytes: number; anonymousBytes: number }> {
  const contestant = await startServers(build, 1, 'disk');
  const server = contestant.servers[0]!;
  let anonymousBytes = 0;
  const sampler = setInterval(() => {
    anonymousBytes = Math.max(anonymousBytes, memoryOf(server.pid).anonymousBytes);
  }, SAMPLE_INTERVAL_MS);
  const load = { ...loadOn(contestant), keys: KEYS };
  await fill({ ...load, keyOf: benchmarkKey });
  for (const command of ['SET', 'GET'] as const) await runRedisBenchmark({ ...load, command, requests: KEYS });
  clearInterval(sampler);
  const residentBytes = memoryOf(server.pid).peakBytes;
  await server.kill();
  return { residentBytes, anonymousBytes };
}
