/**
 * Database 0 on three nodes with data directories goes through a restart, hinted handoff, anti-entropy, a join and a
 * flush, while a client writes to n1.
 */

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isReady, listNodes } from '../../src/tools/redis-client/node-list.ts';
import { type Reply, type Request, sendRequests, throwOnError } from '../../src/tools/redis-client/resp-client.ts';
import { command } from '../harness/contestant.ts';
import { benchmarkKey, digitsOf, fill } from '../harness/fill.ts';
import { type PauseReport, probe } from '../harness/probe-report.ts';
import { grouped, markdownTable } from '../harness/report.ts';
import type { ServerProcess } from '../harness/server-process.ts';
import { MeteredCluster } from './metered-cluster.ts';
import { TIMEOUT_MS, until } from './servers.ts';

const [N1, N2, N3, N4] = [0, 1, 2, 3];
const VALUE_BYTES = 64;
const RECORD_BYTES = benchmarkKey(0).length + VALUE_BYTES;
/** The share of the keys that are overwritten while n3 is away. */
const MISSED_SHARE = 1 / 200;
const LOAD = { writes: 20, intervalMs: 100 };
/** The limits on bus bytes per differing byte. A repair must find its keys first, and a join takes whole slots. */
const MAX_RATIO = { repair: 20, join: 2 };
/** One anti-entropy interval. */
const BASELINE_MS = 10_000;
const BATCH_KEYS = 1_000;
const HEADINGS = ['', 'seconds', 'MB that differ', 'MB on the bus', 'without the load', 'longest pause, ms'];

type Write = readonly [key: string, value: string];

/**
 * @param image where the filled data directories are kept. If it exists, the run starts from it.
 * @returns a table. @throws if a write is lost, the replicas do not converge, or a transfer is out of proportion.
 */
export async function leaderlessTable(program: string, keys: number, image?: string): Promise<string> {
  const cluster = new MeteredCluster(program);
  try {
    const scenario = new Scenario(cluster, keys);
    await scenario.prepare(image);
    return markdownTable(HEADINGS, await scenario.run());
  } catch (error) {
    for (const { name, tail } of cluster.servers) process.stderr.write(`${name}:\n${tail}\n`);
    throw error;
  } finally {
    await Promise.all(cluster.servers.map(server => server.kill()));
  }
}

class Scenario {
  readonly #cluster: MeteredCluster;
  readonly #keys: number;
  readonly #rows: string[][] = [];
  readonly #excesses: string[] = [];
  /** No key appears twice. */
  readonly #acknowledged: Write[] = [];
  /** The bus traffic of the load and of idle nodes. */
  #baselineBytesPerSecond: number | undefined;
  #isDone = false;

  constructor(cluster: MeteredCluster, keys: number) {
    this.#cluster = cluster;
    this.#keys = keys;
  }

  async prepare(image: string | undefined): Promise<void> {
    const isFilled = image !== undefined && existsSync(image);
    await this.#cluster.start(isFilled ? image : undefined);
    await this.#untilConverged();
    if (isFilled) return;
    await fill({ port: this.#node(N1).port, db: 0, keys: this.#keys, valueBytes: VALUE_BYTES, keyOf: benchmarkKey });
    await this.#untilConverged();
    if (image !== undefined) this.#cluster.saveImage(image);
    await this.#untilConverged();
  }

  async run(): Promise<string[][]> {
    await Promise.all([this.#writeSteadily(), this.#runSteps()]);
    if (this.#excesses.length > 0) throw new Error(`Too many bytes on the bus: ${this.#excesses.join(', ')}`);
    return this.#rows;
  }

  async #runSteps(): Promise<void> {
    await this.#longestPauseMs();
    await this.#measure('The load alone', undefined, () => sleep(BASELINE_MS, 0));
    await this.#restart();
    await this.#handOffHints();
    await this.#repairWithoutHints();
    await this.#join();
    await this.#verify();
    await this.#measure('`FLUSHDB`', undefined, () => send(this.#node(N2), [['FLUSHDB']]).then(() => 0));
    this.#isDone = true;
  }

  async #restart(): Promise<void> {
    const before = this.#acknowledged.length;
    await this.#node(N3).kill();
    await this.#overwrite();
    await this.#measure('Restart after `kill -9`', MAX_RATIO.repair, async () => {
      this.#cluster.startNode(N3);
      await this.#until('n3 has loaded', async () => (await command(this.#node(N3), 'PING')) === 'PONG');
      const missed = this.#acknowledged.length - before;
      await this.#untilSettled();
      return missed;
    });
    await this.#untilConverged();
  }

  /** Anti-entropy also starts when the links come up, and its bytes count. */
  async #handOffHints(): Promise<void> {
    const missed = await this.#isolateAndOverwrite();
    await this.#measure('Hinted handoff', MAX_RATIO.repair, async () => {
      for (const other of [N1, N2]) await this.#cluster.setLink('UP', other, N3);
      await this.#untilSettled();
      return missed.length;
    });
    await this.#untilConverged();
  }

  /** Only n1 has hints, and its link to n3 stays down. */
  async #repairWithoutHints(): Promise<void> {
    const missed = await this.#isolateAndOverwrite();
    await this.#measure('Anti-entropy', MAX_RATIO.repair, async () => {
      await this.#cluster.setLink('UP', N2, N3);
      for (const batch of batchesOf(missed)) await this.#until('n3 is repaired', () => hasAll(this.#node(N3), batch));
      return missed.length;
    });
    await this.#cluster.setLink('UP', N1, N3);
    await this.#untilConverged();
  }

  /** Ends when the former owners have dropped the slots. */
  async #join(): Promise<void> {
    await this.#measure('Join of a fourth node', MAX_RATIO.join, async () => {
      this.#cluster.startNode(N4);
      await this.#untilSettled();
      await this.#until('each key has three replicas', async () => {
        const counts = await Promise.all(this.#cluster.servers.map(keysAt));
        return counts.reduce((a, b) => a + b) <= 3 * (this.#keys + this.#acknowledged.length);
      });
      return await keysAt(this.#node(N4));
    });
    await this.#untilConverged();
  }

  /** The replicas have converged, so reading one of them suffices. */
  async #verify(): Promise<void> {
    const writes = [...this.#acknowledged];
    await this.#untilConverged();
    for (const batch of batchesOf(writes))
      if (!(await hasAll(this.#node(N4), batch))) throw new Error(`A write at or after ${batch[0]![0]} is lost`);
    const expected = this.#keys + writes.filter(([key]) => key.startsWith('new:')).length;
    const [size] = await send(this.#node(N4), [['DBSIZE']]);
    if (Number(size) < expected) throw new Error(`Only ${size} of ${expected} keys are left`);
  }

  /** The first call measures the baseline. @param step returns the number of keys that differed. */
  async #measure(name: string, maxRatio: number | undefined, step: () => Promise<number>): Promise<void> {
    const [startedMs, bytesBefore] = [performance.now(), this.#cluster.busBytes];
    const differingBytes = RECORD_BYTES * (await step());
    const [seconds, busBytes] = [(performance.now() - startedMs) / 1000, this.#cluster.busBytes - bytesBefore];
    this.#baselineBytesPerSecond ??= busBytes / seconds;
    const netBytes = Math.max(0, busBytes - this.#baselineBytesPerSecond * seconds);
    if (maxRatio !== undefined && netBytes > maxRatio * differingBytes) this.#excesses.push(name);
    const megabytes = [differingBytes, busBytes, netBytes].map(bytes => (bytes / 1e6).toFixed(2));
    const row = [name, seconds.toFixed(1), ...megabytes, grouped(await this.#longestPauseMs())];
    process.stderr.write(`${row.join(' | ')}\n`);
    this.#rows.push(row);
  }

  /** Of any node, since the last call. */
  async #longestPauseMs(): Promise<number> {
    const reports = await Promise.all(
      this.#cluster.servers.map(({ pid, lines }) => probe<PauseReport>(pid, () => lines)),
    );
    return Math.max(...reports.map(report => report.longestPauseMs));
  }

  async #writeSteadily(): Promise<void> {
    for (let next = 0; !this.#isDone; await sleep(LOAD.intervalMs))
      await this.#write(Array.from({ length: LOAD.writes }, () => `new:${digitsOf(next++)}`));
  }

  /** @returns the writes that n3 has missed. */
  async #isolateAndOverwrite(): Promise<readonly Write[]> {
    for (const other of [N1, N2]) await this.#cluster.setLink('DOWN', other, N3);
    const before = this.#acknowledged.length;
    await this.#overwrite();
    return this.#acknowledged.slice(before);
  }

  /** Each step overwrites different keys. */
  async #overwrite(): Promise<void> {
    const length = Math.ceil(this.#keys * MISSED_SHARE);
    const keys = Array.from({ length }, (_, i) => benchmarkKey(this.#rows.length * length + i));
    for (const batch of batchesOf(keys)) await this.#write(batch);
  }

  async #write(keys: readonly string[]): Promise<void> {
    const writes = keys.map((key): Write => [key, randomBytes(VALUE_BYTES / 2).toString('hex')]);
    const requests = writes.map(write => ['SET', ...write]);
    await send(this.#node(N1), requests);
    this.#acknowledged.push(...writes);
  }

  /** Waits until all nodes are members with all their data, and have no hints. This sends nothing over the bus. */
  async #untilSettled(): Promise<void> {
    const { servers } = this.#cluster;
    for (const server of servers)
      await this.#until(`${server.name} is settled`, async () => {
        const nodes = await listNodes({ host: '127.0.0.1', port: server.port }, TIMEOUT_MS);
        if (nodes.length < servers.length || !nodes.every(isReady)) return false;
        const info = String(await command(server, 'INFO', 'all'));
        return /^hints_pending:0/m.test(info) && /^nodes_refilling:0/m.test(info);
      });
  }

  async #untilConverged(): Promise<void> {
    await this.#untilSettled();
    await this.#until('replicas converge', async () => (await command(this.#node(N1), 'COTERIE', 'CONVERGED')) === 0);
  }

  #until(condition: string, holds: () => Promise<boolean>): Promise<void> {
    return until(condition, this.#cluster.servers, holds);
  }

  #node(index: number): ServerProcess {
    return this.#cluster.servers[index]!;
  }
}

async function send({ port }: ServerProcess, requests: readonly Request[]): Promise<readonly Reply[]> {
  return throwOnError(await sendRequests({ host: '127.0.0.1', port }, requests, TIMEOUT_MS));
}

/** An owner reads only its own store, so this repairs nothing. */
async function hasAll(server: ServerProcess, writes: readonly Write[]): Promise<boolean> {
  const requests = writes.map(([key]) => ['GET', key]);
  return (await send(server, requests)).every((value, i) => value === writes[i]![1]);
}

async function keysAt(server: ServerProcess): Promise<number> {
  return Number(/^db0:keys=(\d+)/m.exec(String(await command(server, 'INFO', 'keyspace')))?.[1] ?? 0);
}

function* batchesOf<T>(all: readonly T[]): Generator<readonly T[]> {
  for (let from = 0; from < all.length; from += BATCH_KEYS) yield all.slice(from, from + BATCH_KEYS);
}
