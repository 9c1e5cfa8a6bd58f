/**
 * One sorted set on three in-memory nodes: the CPU time of commands at 10,000 members and at a million, the bytes per
 * member, and the longest pause of any node (`harness/pause-probe.ts`) while the set is loaded for ranks, repaired on an
 * empty node, deleted or expired, each until the last record. A client on each node increments and reads it during the
 * repair. Exits with 1 if a command costs over twice as much at the larger size, or a pause takes 100 ms.
 *
 *     npm run bench -- leaderboard
 *     npm run bench -- leaderboard --dbs 1,3 --only costs,del --members 200000
 *     npm run bench -- leaderboard --dbs 0 --regions
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { firstErrorIn, type Reply, sendRequests } from '../src/tools/redis-client/resp-client.ts';
import { temporaryDirectory } from '../test/support/temporary-directory.ts';
import { buildCheckout } from './compare/builds.ts';
import { Contestant } from './harness/contestant.ts';
import { numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { grouped, markdownTable } from './harness/report.ts';
import { ServerProcess } from './harness/server-process.ts';
import { startCoterie, untilFormed } from './harness/start-coterie.ts';
import { median } from './harness/statistics.ts';

const [KEY, QUORUM_DB, STRONG_DB, SMALL] = ['board', 1, 3, 10_000];
const [MAX_RATIO, MAX_PAUSE_MS] = [2, 100];
const [MEMBERS_PER_ZADD, ROUNDS, REQUESTS, PIPELINE] = [500, 3, 1_500, 50];
const TIMEOUT_MS = 600_000;
/** With `--regions`, by node. */
const REGIONS = ['east', 'east', 'west'] as const;
/** A quorum read would load the set only at its first owner, which has it from the writes. */
const READ_LOCALLY = ['COTERIE', 'CONSISTENCY', 'READ', '1'];
const PHASES = ['costs', 'repair', 'del', 'expiry'] as const;
type Phase = (typeof PHASES)[number];

const flags = readFlags({
  dbs: { type: 'string', default: '0,1,2,3' },
  members: { type: 'string', default: '1000000' },
  only: { type: 'string', default: PHASES.join(',') },
  regions: { type: 'boolean', default: false },
});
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

/** Phases in one database, on a cluster of their own. */
class Run {
  readonly #db: number;
  #cluster: Contestant;
  #isFull = false;
  /** By the name of the action. */
  readonly #longestMs = new Map<string, number>();

  constructor(db: number, cluster: Contestant) {
    this.#db = db;
    this.#cluster = cluster;
  }

  async measure(wanted: readonly Phase[]): Promise<void> {
    for (const phase of wanted) await (phase === 'costs' ? this.#measureCosts() : this.#measurePauses(phase));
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
    if (!this.#isFull) {
      await this.#fill(0, members);
      await this.#pause('load', () => this.#rankOnAll(READ_LOCALLY));
    }
    this.#isFull = phase === 'repair';
    if (phase === 'repair') await this.#replaceNode();
    await this.#pause(phase, async () => {
      if (phase === 'repair') return this.#useUntilRepaired();
      await this.#send(0, [phase === 'del' ? ['DEL', KEY] : ['PEXPIRE', KEY, '100']]);
      await this.#untilAll(async node => (await this.#figureOf(node, 'used_bytes')) < members);
    });
  }

  async #useUntilRepaired(): Promise<void> {
    let [sent, failed] = [0, 0];
    const isRepaired = async (): Promise<boolean> =>
      (await this.#figureOf(2, 'refilling_slots')) === 0 && (await this.#figureOf(2, 'used_bytes')) > members;
    for (; !(await isRepaired()); await sleep(20))
      for (const { port } of this.#cluster.servers) {
        const commands = Object.values(COMMANDS).map(commandOf => commandOf(members));
        const requests = [['SELECT', `${this.#db}`], ...commands];
        const replies = await sendRequests({ host: '127.0.0.1', port }, requests, TIMEOUT_MS);
        const errors = replies.filter(reply => reply instanceof Error);
        for (const { message } of errors) process.stderr.write(`during the repair: ${message}\n`);
        sent += commands.length;
        failed += errors.length;
      }
    await this.#rankOnAll();
    this.#report('Commands that fail during the repair', `${grouped(failed)} of ${grouped(sent)}`);
  }

  /** A number in the node's `INFO` line of the keyspace. */
  async #figureOf(node: number, name: 'used_bytes' | 'refilling_slots'): Promise<number> {
    const info = String(await this.#send(node, [['INFO', 'everything']]));
    return Number([...info.matchAll(new RegExp(`policy=.*,${name}=(\\d+)`, 'g'))][this.#db]![1]);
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

  async #rankOnAll(...setup: readonly string[][]): Promise<void> {
    const commands = [...(this.#db === QUORUM_DB ? setup : []), ['ZREVRANK', KEY, memberOf(0)]];
    // A node that waited for its turn would become idle, and run a full garbage collection.
    await Promise.all(this.#cluster.servers.map((_, node) => this.#send(node, commands)));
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
    const longestMs = pauses.reduce(
      (longest, line) => Math.max(longest, Number(line.split(' ')[1] ?? 0)),
      this.#longestMs.get(name) ?? 0,
    );
    this.#longestMs.set(name, longestMs);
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
const start = (): Promise<Contestant> => {
  const regions = [...REGIONS];
  return startCoterie(3, probe, 'none', {
    program,
    flags: () => (flags.regions ? ['--region', regions.shift()!] : []),
  });
};
const pausePhases = PHASES.filter(phase => phase !== 'costs' && phases.includes(phase));
for (const db of dbs) {
  if (phases.includes('costs')) await new Run(db, await start()).measure(['costs']);
  if (pausePhases.length > 0 && db !== STRONG_DB) await new Run(db, await start()).measure(pausePhases);
}

const rows = [...figures].map(([name, byDb]) => [name, ...dbs.map(db => byDb.get(db) ?? '')]);
const table = markdownTable(['', ...dbs.map(db => `database ${db}`)], rows);
process.stdout.write(`${table}\n${machineLine(describeMachine())}\n`);
if (hasFailed) process.exitCode = 1;
