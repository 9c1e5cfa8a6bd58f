/** Three nodes with one strong keyspace go through an operator's procedures, while a client writes. */

import { randomBytes } from 'node:crypto';
import { mkdir, rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { SLOT_COUNT, slotOf } from '../../src/protocol/redis/slots.ts';
import { type Reply, type Request, sendRequests, throwOnError } from '../../src/tools/redis-client/resp-client.ts';
import { memoryOf } from '../harness/proc.ts';
import { markdownTable, mib } from '../harness/report.ts';
import { NODES, ServerCluster } from './server-cluster.ts';
import { until } from './servers.ts';

const VALUE_BYTES = 2_500;
const TEXT = randomBytes(1 << 20).toString('base64');
/** Every fifth item is a field of a hash. */
const FIELD_INTERVAL = 5;
const BATCH_ITEMS = 200;
/** Up to 1 MB/s. During the upgrade it is a twentieth of that, because a leader of 0.6.0 keeps only about 7 MB of log. */
const LOAD = { items: 40, upgradeItems: 2, intervalMs: 100 };
const TIMEOUT_MS = 60_000;
const HEADINGS = ['', 'seconds', 'writes', 'slowest write, seconds', 'snapshots', 'largest node'];

/**
 * @param oldProgram fills the cluster.
 * @returns a table. @throws if a write is lost, or the rolling restart needs a snapshot.
 */
export async function maintenanceTable(program: string, oldProgram: string, bytes: number): Promise<string> {
  const cluster = await ServerCluster.create(program);
  try {
    for (const index of NODES) cluster.start(index, oldProgram);
    return markdownTable(HEADINGS, await new Scenario(cluster, Math.round(bytes / VALUE_BYTES)).run());
  } catch (error) {
    for (const { tail } of cluster.servers) process.stderr.write(`${tail}\n\n`);
    throw error;
  } finally {
    await cluster.remove();
  }
}

class Scenario {
  readonly #cluster: ServerCluster;
  readonly #tags = tagsBySlot();
  /** How often each item has been overwritten. */
  readonly #versions: Uint8Array;
  readonly #rows: string[][] = [];
  #writes = 0;
  /** The node that gets the requests, until one fails. */
  #node = 0;

  constructor(cluster: ServerCluster, items: number) {
    this.#cluster = cluster;
    this.#versions = new Uint8Array(items);
  }

  async run(): Promise<string[][]> {
    const cluster = this.#cluster;
    this.#node = await cluster.untilApplied();
    await this.#measure('Fill', 0, () => this.#forAllItems(items => this.#write(items)));
    await this.#measure('Rolling upgrade', LOAD.upgradeItems, () => this.#restartAll());
    const snapshots = await this.#measure('Rolling restart', LOAD.items, () => this.#restartAll());
    await this.#measure('Replaced disk', LOAD.items, () => this.#replaceDisk());
    await this.#measure('Resharding from 1 to 2', LOAD.items, () =>
      cluster.run(0, 'reshard', '--db', '0', '--shards', '2'),
    );
    await this.#measure('`kill -9` of all nodes, and a read of all data', 0, async () => {
      await Promise.all(cluster.servers.map(server => server.kill()));
      for (const index of NODES) cluster.start(index);
      for (const index of NODES) await cluster.untilReady(index);
      await this.#forAllItems(items => this.#verify(items));
    });
    if (snapshots > 0) throw new Error('The rolling restart has needed a snapshot');
    return this.#rows;
  }

  async #restartAll(): Promise<void> {
    for (const index of NODES) {
      await this.#cluster.servers[index]!.stop(TIMEOUT_MS);
      this.#cluster.start(index);
      await this.#cluster.untilReady(index);
    }
  }

  async #replaceDisk(): Promise<void> {
    const cluster = this.#cluster;
    const leader = await cluster.untilApplied();
    await cluster.servers[leader]!.kill();
    await rm(cluster.directories[leader]!, { recursive: true });
    await mkdir(cluster.directories[leader]!);
    cluster.start(leader);
    await cluster.untilReady(leader);
  }

  /** @returns the number of snapshots. */
  async #measure(name: string, itemsPerInterval: number, step: () => Promise<void>): Promise<number> {
    const { servers } = this.#cluster;
    const linesBefore = new Map(servers.map(server => [server, server.lines.length]));
    const [startedMs, writesBefore] = [performance.now(), this.#writes];
    const done = new AbortController();
    const work = step().then(() => this.#cluster.untilApplied());
    const [slowestMs] = await Promise.all([
      this.#overwriteSteadily(itemsPerInterval, done.signal),
      work.finally(() => done.abort()),
    ]);
    const lines = [...new Set([...linesBefore.keys(), ...servers])].flatMap(each =>
      each.lines.slice(linesBefore.get(each)),
    );
    const snapshots = lines.filter(line => line.includes('receives a snapshot')).length;
    const residentBytes = Math.max(...servers.map(({ pid }) => memoryOf(pid).residentBytes));
    const seconds = Math.round((performance.now() - startedMs) / 1000);
    const row = [
      name,
      seconds,
      this.#writes - writesBefore,
      (slowestMs / 1000).toFixed(1),
      snapshots,
      mib(residentBytes),
    ];
    process.stderr.write(
      `${[...lines.filter(line => line.includes('"level":"error"')), row.join(' | ')].join('\n')}\n`,
    );
    this.#rows.push(row.map(String));
    return snapshots;
  }

  /** @returns the longest wait in milliseconds, including retries. */
  async #overwriteSteadily(length: number, signal: AbortSignal): Promise<number> {
    let slowestMs = 0;
    while (length > 0 && !signal.aborted) {
      const items = Array.from({ length }, () => (this.#writes++ * 7_919) % this.#versions.length);
      for (const item of items) this.#versions[item]!++;
      const [startedMs, interval] = [performance.now(), sleep(LOAD.intervalMs)];
      await this.#write(items);
      slowestMs = Math.max(slowestMs, performance.now() - startedMs);
      await interval;
    }
    return slowestMs;
  }

  async #forAllItems(handle: (items: readonly number[]) => Promise<unknown>): Promise<void> {
    const all = this.#versions.keys();
    const take = (): number[] => all.take(BATCH_ITEMS).toArray();
    const work = async (): Promise<void> => {
      for (let items = take(); items.length > 0; items = take()) await handle(items);
    };
    await Promise.all(NODES.map(work));
  }

  #write(items: readonly number[]): Promise<unknown> {
    return this.#send(items.map(item => [...this.#requestFor('SET', item), this.#valueOf(item)]));
  }

  /** Successive batches go to different nodes. */
  async #verify(items: readonly number[]): Promise<void> {
    this.#node = (this.#node + 1) % NODES.length;
    const values = await this.#send(items.map(item => this.#requestFor('GET', item)));
    const lost = items.find((item, i) => values[i] !== this.#valueOf(item));
    if (lost !== undefined) throw new Error(`${this.#requestFor('GET', lost).join(' ')} has a wrong reply`);
  }

  /** Items are in slot order, in which 0.6.0 stores them several times faster. */
  #requestFor(verb: 'GET' | 'SET', item: number): Request {
    const tag = `{${this.#tags[Math.floor((item * SLOT_COUNT) / this.#versions.length)]}}`;
    return item % FIELD_INTERVAL === 0 ? [`H${verb}`, tag, String(item)] : [verb, `${tag}:${item}`];
  }

  #valueOf(item: number): string {
    const start = (item * 104_729 + this.#versions[item]!) % (TEXT.length - VALUE_BYTES);
    return TEXT.slice(start, start + VALUE_BYTES);
  }

  /** Tries one node after the other until all requests succeed. */
  async #send(requests: readonly Request[]): Promise<readonly Reply[]> {
    let replies: readonly Reply[] = [];
    let attempts = 0;
    await until('a node replies', [], async () => {
      if (attempts++ > 0) this.#node = (this.#node + 1) % NODES.length;
      const { port } = this.#cluster.servers[this.#node]!;
      replies = throwOnError(await sendRequests({ host: '127.0.0.1', port }, requests, TIMEOUT_MS));
      return true;
    });
    return replies;
  }
}

function tagsBySlot(): readonly string[] {
  const tags = new Map<number, string>();
  for (let i = 0; tags.size < SLOT_COUNT; i++) tags.set(slotOf(Buffer.from(String(i))), String(i));
  return Array.from({ length: SLOT_COUNT }, (_, slot) => tags.get(slot)!);
}
