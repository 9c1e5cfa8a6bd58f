/**
 * Writes that are on the disks of a majority when they are acknowledged: a strong keyspace on three nodes, against Redis
 * with two replicas, `appendfsync always` and `WAIT 1`, and against `limit-server.ts`. The servers alternate. See
 * docs/operating/benchmarks.md.
 *
 *     npm run bench -- durable [--rounds 5 --seconds 2]
 */
import { type LoopResult, runClosedLoop } from './harness/closed-loop.ts';
import { benchmarkKey } from './harness/fill.ts';
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { grouped, markdownTable } from './harness/report.ts';
import { leaderOf, startCoterie } from './harness/start-coterie.ts';
import { startLimit } from './harness/start-limit.ts';
import { requireRedis, startRedis } from './harness/start-redis.ts';
import { median, pairwiseRatio } from './harness/statistics.ts';

const KEYS = 100_000;
const VALUE = 'x'.repeat(64);
/** Code that runs once per batch is slow to reach the JIT. */
const WARM_UP_SECONDS = 8;

const flags = readFlags({ rounds: { type: 'string', default: '5' }, seconds: { type: 'string', default: '2' } });
const rounds = orRefuse(() => numberFlag('rounds', flags.rounds, 1, 1_000));
const seconds = orRefuse(() => numberFlag('seconds', flags.seconds, 0.1, 600));
requireRedis();

const coterie = await startCoterie(3, [], 'sync');
const redis = await startRedis(2, 'always');
const limit = await startLimit();
const leader = await leaderOf(coterie);
const follower = coterie.servers.find(server => server !== leader)!;
const set = (): string[] => ['SET', benchmarkKey(Math.floor(Math.random() * KEYS)), VALUE];
const SIDES = [
  { name: 'Redis', port: redis.port, db: 0, operation: () => [set(), ['WAIT', '1', '0']] },
  { name: 'coterie, leader', port: leader.port, db: 3, operation: () => [set()] },
  { name: 'coterie, follower', port: follower.port, db: 3, operation: () => [set()] },
  { name: 'the limit of Node.js', port: limit.port, db: 0, operation: () => [set()] },
];

const rows: string[][] = [];
for (const clients of [50, 500, 1]) {
  process.stderr.write(`${clients} clients …\n`);
  for (const side of SIDES) await runClosedLoop({ ...side, clients, seconds: WARM_UP_SECONDS });
  const samples: LoopResult[][] = SIDES.map(() => []);
  for (let round = 0; round < rounds; round++)
    for (let turn = 0; turn < SIDES.length; turn++) {
      const i = (round + turn) % SIDES.length;
      samples[i]!.push(await runClosedLoop({ ...SIDES[i]!, clients, seconds }));
      await Promise.all([coterie.rest(), redis.rest(), limit.rest()]);
    }
  const figures = (i: number, name: keyof LoopResult): number[] => samples[i]!.map(sample => sample[name]);
  for (const [i, { name }] of SIDES.entries())
    rows.push([
      `${name}, ${clients} clients`,
      grouped(median(figures(i, 'perSecond'))),
      pairwiseRatio(figures(i, 'perSecond'), figures(0, 'perSecond')).median.toFixed(2),
      `${median(figures(i, 'p50Ms')).toFixed(2)} ms`,
      `${median(figures(i, 'p99Ms')).toFixed(2)} ms`,
    ]);
}
const table = markdownTable(['', 'writes per second', '÷ Redis', 'p50', 'p99'], rows);
process.stdout.write(
  `\n${table}\n\n\`${commandLine('bench -- durable')}\`: ${rounds} rounds. ${machineLine(describeMachine())}\n`,
);
await Promise.all([coterie.stop(), redis.stop(), limit.stop()]);
process.exit(0);
