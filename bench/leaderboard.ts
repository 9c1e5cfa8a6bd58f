/**
 * One sorted set on three in-memory nodes: the CPU time of commands at 10,000 members and at a million, the bytes per
 * member, and the longest pause of any node (`harness/pause-probe.ts`) while the set is loaded for ranks, and in the
 * `--seconds` after a `DEL`, an expiry, or the start of an empty node's repair. Exits with 1 if a command costs over twice as
 * much at the larger size, or a pause takes 100 ms.
 *
 *     npm run bench -- leaderboard
 *     npm run bench -- leaderboard --dbs 1,3 --only costs,del --members 200000 --seconds 30
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { firstErrorIn, type Reply, sendRequests } from '../src/io/redis-client/resp-client.ts';
import { temporaryDirectory } from '../test/support/temporary-directory.ts';
import { buildCheckout } from './compare/builds.ts';
import { Contestant } from './harness/contestant.ts';
import { numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { grouped, markdownTable } from './harness/report.ts';
import { ServerProcess } from './harness/server-process.ts';
import { startCoterie, untilFormed } from './harness/start-coterie.ts';
import { median } from './harness/statistics.ts';

const [KEY, STRONG_DB, SMALL] = ['board', 3, 10_000];
const [MAX_RATIO, MAX_PAUSE_MS] = [2, 100];
const [MEMBERS_PER_ZADD, ROUNDS, REQUESTS, PIPELINE] = [500, 3, 1_500, 50];
const TIMEOUT_MS = 600_000;
const PHASES = ['costs', 'del', 'expiry', 'repair'] as const;
type Phase = (typeof PHASES)[number];

const flags = readFlags({
  dbs: { type: 'string', default: '0,1,2,3' },
  members: { type: 'string', default: '1000000' },
  only: { type: 'string', default: PHASES.join(',') },
  seconds: { type: 'string', default: '120' },
});
const seconds = orRefuse(() => numberFlag('seconds', flags.seconds, 1, 3_600));
const phases = flags.only.split(',').map(name =>
  orRefuse(() => {
    const phase = PHASES.find(each => each === name);
    if (phase === undefined) throw new Error(`--only: expected some of ${PHASES.join(', ')}`);
    return phase;
  }),
);
const members = orRefuse(() => numberFlag('members', flags.members, SMALL, 1e8));
const dbs = flags.dbs.split(',').map(db => orRefuse(() => numberFlag('dbs', db, 0, STRONG_DB)));
const pauseLog = join(temporaryDirectory(), 'pauses');
process.env['PAUSE_LOG'] = pauseLog;

const below = (bound: number): number => Math.floor(Math.random() * bound);
const memberOf = (index: number): string => `player:${String(index).padStart(7, '0')}`;
const COMMANDS: Readonly<Record<string, (size: number) => string[]>> = {
  ZADD: size => ['ZADD', KEY, `${below(1e6)}`, memberOf(below(size))],
  ZINCRBY: size => ['ZINCRBY', KEY, '1', memberOf(below(size))],
  ZREVRANK: size => ['ZREVRANK', KEY, memberOf(below(size))],
  'ZRANGE … REV': () => ['ZRANGE', KEY, '0', '9', 'REV'],
};

/** By figure and database. */
const figures = new Map<string, Map<number, string>>();
let hasFailed = false;

/** One phase in one database, on a cluster of its own. */
class Run {
  readonly #db: number;
  #cluster: Contestant;

  constructor(db: number, cluster: Contestant) {
    this.#db = db;
    this.#cluster = cluster;
  }

  async measure(phase: Phase): Promise<void> {
    await (phase === 'costs' ? this.#measureCosts() : this.#measurePauses(phase));
    await this.#cluster.stop();
  }

  async #measureCosts(): Promise<void> {
    await this.#fill(0, SMALL);
    const small = await this.#costs(SMALL);
    await this.#fill(SMALL, members);
    const info = String(await this.#send(0, [['INFO', 'memory']]));
    this.#report('Bytes per member and node', grouped(Number(/used_memory_dataset:(\d+)/.exec(info)![1]) / members));
    for (const [name, micros] of await this.#costs(members)) {
      const ratio = micros / small.get(name)!;
      this.#report(`\`${name}\`, µs`, `${grouped(micros)} (${ratio.toFixed(2)}×)`, ratio > MAX_RATIO);
    }
  }

  async #measurePauses(phase: Exclude<Phase, 'costs'>): Promise<void> {
    await this.#fill(0, members);
    await this.#pause('load', () => this.#rankOnAll());
    if (phase === 'repair') await this.#replaceNode();
    await this.#pause(phase, async () => {
      if (phase !== 'repair') await this.#send(0, [phase === 'del' ? ['DEL', KEY] : ['PEXPIRE', KEY, '100']]);
      await sleep(1000 * seconds);
    });
  }

  #report(name: string, figure: string, isMissed = false): void {
    process.stderr.write(`database ${this.#db}: ${name}: ${figure}\n`);
    figures.getOrInsertComputed(name, () => new Map()).set(this.#db, figure);
    hasFailed ||= isMissed && this.#db !== STRONG_DB;
  }

  /** Repeats the commands after an error that a shortage of CPU causes. */
  async #send(node: number, commands: readonly string[][]): Promise<readonly Reply[]> {
    const { port } = this.#cluster.servers[node]!;
    for (; ; await sleep(200)) {
      const replies = await sendRequests(
        { host: '127.0.0.1', port },
        [['SELECT', `${this.#db}`], ...commands],
        TIMEOUT_MS,
      );
      const error = firstErrorIn(replies);
      if (error === undefined) return replies.slice(1);
      if (!/^(UNAVAILABLE|STALE|INDETERMINATE|LOADING)/.test(error.message)) throw error;
      process.stderr.write(`${commands[0]![0]} is repeated: ${error.message}\n`);
    }
  }

  async #untilAll(isDone: (node: number) => Promise<boolean>): Promise<void> {
    for (const node of this.#cluster.servers.keys()) while (!(await isDone(node))) await sleep(500);
  }

  async #fill(from: number, to: number): Promise<void> {
    for (let first = from; first < to; first += MEMBERS_PER_ZADD) {
      const indexes = Array.from({ length: Math.min(MEMBERS_PER_ZADD, to - first) }, (_, i) => first + i);
      await this.#send(0, [['ZADD', KEY, ...indexes.flatMap(i => [`${below(1e6)}`, memberOf(i)])]]);
    }
    await this.#untilAll(async node => (await this.#send(node, [['ZCARD', KEY]]))[0] === to);
  }

  async #rankOnAll(): Promise<void> {
    for (const node of this.#cluster.servers.keys()) await this.#send(node, [['ZREVRANK', KEY, memberOf(0)]]);
  }

  /** The median CPU time of all nodes per command, in µs, with a client on each node. The first round warms up. */
  async #costs(size: number): Promise<ReadonlyMap<string, number>> {
    const costs = new Map<string, number>();
    await this.#rankOnAll();
    for (const [name, commandOf] of Object.entries(COMMANDS)) {
      const rounds: number[] = [];
      for (let round = 0; round <= ROUNDS; round++) {
        await this.#cluster.rest();
        const before = this.#cluster.cpuSeconds();
        const client = async (_: unknown, node: number): Promise<void> => {
          for (let sent = 0; sent < REQUESTS; sent += PIPELINE)
            await this.#send(
              node,
              Array.from({ length: PIPELINE }, () => commandOf(size)),
            );
        };
        await Promise.all(this.#cluster.servers.map(client));
        await this.#cluster.rest();
        rounds.push((1e6 * (this.#cluster.cpuSeconds() - before)) / (REQUESTS * this.#cluster.servers.length));
      }
      costs.set(name, median(rounds.slice(1)));
    }
    return costs;
  }

  async #pause(name: string, action: () => Promise<void>): Promise<void> {
    writeFileSync(pauseLog, '');
    await action();
    const pauses = readFileSync(pauseLog, 'utf8').trim().split('\n');
    const longestMs = pauses.reduce((longest, line) => Math.max(longest, Number(line.split(' ')[1] ?? 0)), 0);
    this.#report(`Longest pause, ms: ${name}`, grouped(longestMs), longestMs >= MAX_PAUSE_MS);
  }

  /** Restarts a node without its data. */
  async #replaceNode(): Promise<void> {
    const [first, second, last] = this.#cluster.servers as [ServerProcess, ServerProcess, ServerProcess];
    const { spawnargs } = last.child;
    await last.stop();
    const args = spawnargs.slice(spawnargs.indexOf(process.execPath) + 1);
    this.#cluster = new Contestant('coterie', [
      first,
      second,
      new ServerProcess(last.name, last.port, process.execPath, args),
    ]);
    await untilFormed(this.#cluster.servers);
  }
}

const { program } = await buildCheckout();
const probe = ['--import', fileURLToPath(new URL('harness/pause-probe.ts', import.meta.url))];
for (const phase of phases)
  for (const db of dbs)
    if (phase === 'costs' || db !== STRONG_DB)
      await new Run(db, await startCoterie(3, probe, 'none', { program })).measure(phase);

const rows = [...figures].map(([name, byDb]) => [name, ...dbs.map(db => byDb.get(db) ?? '')]);
const table = markdownTable(['', ...dbs.map(db => `database ${db}`)], rows);
process.stdout.write(`${table}\n${machineLine(describeMachine())}\n`);
if (hasFailed) process.exitCode = 1;
