import { rmSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { expect, inject, it, onTestFinished } from 'vitest';
import { NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { createCluster, ON_DISK, type TestNode, untilConverged } from '../e2e/test-cluster.ts';
import { until } from '../support/until.ts';
import { extractRelease } from './old-program.ts';
import { exec, HOLDER_IS_DOWN, TEMPORARY } from './writers.ts';

const DATABASES = [0, 1];
const INCREMENT = "return redis.call('INCR', KEYS[1])";
/** The bitmap is large enough for a change to be replicated as a range. */
const FIRST_BIT = 100_000;
const PAUSE_MS = 50;

/** A kind of write. `n` is unique in its database. */
interface Kind {
  write(client: Redis, n: number): Promise<unknown>;
  isStored(client: Redis, n: number): Promise<boolean>;
}

const KINDS: Readonly<Record<string, Kind>> = {
  SET: {
    write: (client, n) => client.set(`string:${n}`, n, 'EX', 3_600),
    isStored: async (client, n) => (await client.ttl(`string:${n}`)) > 3_000,
  },
  // Consecutive numbers belong to different nodes, so that both releases write each of these keys at once.
  HSET: {
    write: (client, n) => client.hset(`hash:${n >> 3}`, n, n),
    isStored: async (client, n) => (await client.hget(`hash:${n >> 3}`, `${n}`)) === `${n}`,
  },
  SETBIT: {
    write: (client, n) => client.setbit(`bitmap:${n >> 3}`, FIRST_BIT + n, 1),
    isStored: async (client, n) => (await client.getbit(`bitmap:${n >> 3}`, FIRST_BIT + n)) === 1,
  },
  MULTI: {
    write: (client, n) =>
      exec(
        client
          .multi()
          .sadd(`{${n >> 3}}set`, n)
          .set(`{${n >> 3}}${n}`, n),
      ),
    isStored: async (client, n) =>
      (await client.sismember(`{${n >> 3}}set`, n)) + (await client.exists(`{${n >> 3}}${n}`)) === 2,
  },
};

/** Writes to one database through every node, until it is stopped. */
class Load {
  readonly unexpectedErrors = new Set<string>();
  readonly acknowledged: { readonly kind: string; readonly n: number }[] = [];
  readonly increments = { sent: 0, acknowledged: 0 };
  /** Whether commands may get `HOLDER_IS_DOWN`. */
  mayBeStale: boolean;
  /** For each node, the rounds in which all writes have succeeded. */
  readonly #rounds: number[];
  readonly #running: readonly Promise<void>[];
  #next = 0;
  #isStopped = false;

  constructor(clients: readonly Redis[], mayBeStale: boolean) {
    this.mayBeStale = mayBeStale;
    this.#rounds = clients.map(() => 0);
    this.#running = clients.map((client, index) => this.#run(client, index));
  }

  async untilProgress(): Promise<void> {
    const goals = this.#rounds.map(rounds => rounds + 5);
    await until('all nodes take writes', () => this.#rounds.every((rounds, index) => rounds >= goals[index]!));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }

  async #run(client: Redis, index: number): Promise<void> {
    while (!this.#isStopped) {
      const n = this.#next++;
      const increments = [client.incr('counter'), client.eval(INCREMENT, 1, 'counter')];
      this.increments.sent += increments.length;
      const results = await Promise.all([
        ...increments.map(reply => this.#record(reply, () => this.increments.acknowledged++)),
        ...Object.entries(KINDS).map(([kind, { write }]) =>
          this.#record(write(client, n), () => this.acknowledged.push({ kind, n })),
        ),
      ]);
      if (results.every(Boolean)) this.#rounds[index]!++;
      await pause(PAUSE_MS);
    }
  }

  async #record(reply: Promise<unknown>, acknowledge: () => void): Promise<boolean> {
    const { mayBeStale } = this;
    try {
      await reply;
      acknowledge();
      return true;
    } catch (error) {
      const { message } = error as Error;
      if (!TEMPORARY.test(message) && !(mayBeStale && HOLDER_IS_DOWN.test(message))) this.unexpectedErrors.add(message);
      return false;
    }
  }
}

it('With default settings, an upgrade under load loses nothing in databases 0 and 1, and then 0.8.0 is refused', async () => {
  // On a busy machine, a node that has just started can stay silent for longer than the default `session-timeout`. A
  // `STALE` for a node that is down does not wait for that timeout.
  const cluster = await createCluster(3, [ON_DISK, '--session-timeout', '20s']);
  let loads: readonly Load[] = [];
  onTestFinished(async () => void (await Promise.all(loads.map(load => load.stop()))));
  const { nodes } = cluster;
  const oldProgram = extractRelease('0.8.0');
  const start = (node: TestNode, program: string): void => void Object.assign(node, { program }).start();
  const observer = cluster.client(0);
  const hasLogVersion = async (version: number): Promise<boolean> =>
    String(await observer.call('COTERIE', 'GROUPS')).includes(`log-version,${version},`);

  for (const node of nodes) start(node, oldProgram);
  await cluster.untilWhole();
  loads = DATABASES.map(db => new Load(cluster.clients(db), db === 0));
  for (const node of nodes) {
    for (const load of loads) await load.untilProgress();
    expect(await hasLogVersion(NEWEST_VERSION)).toBe(false);
    expect(await node.end('SIGTERM'), node.output).toBe(0);
    start(node, inject('program'));
    await cluster.untilWhole();
  }
  await until("the cluster's version rises", () => hasLogVersion(NEWEST_VERSION));
  for (const load of loads) load.mayBeStale = false;
  // The same sessions go through a rolling restart of this release.
  for (const node of nodes) {
    for (const load of loads) await load.untilProgress();
    expect(await node.end('SIGTERM'), node.output).toBe(0);
    start(node, inject('program'));
    await cluster.untilWhole();
  }
  for (const load of loads) await load.untilProgress();
  await Promise.all(loads.map(load => load.stop()));

  for (const [db, { acknowledged, increments, unexpectedErrors }] of loads.entries()) {
    expect([...unexpectedErrors]).toEqual([]);
    await untilConverged(observer, db);
    const client = cluster.client(0, db);
    const lost: typeof acknowledged = [];
    for (const write of acknowledged) if (!(await KINDS[write.kind]!.isStored(client, write.n))) lost.push(write);
    expect(lost, `database ${db}`).toEqual([]);
    const counter = Number(await client.get('counter'));
    expect(counter).toBeGreaterThanOrEqual(increments.acknowledged);
    expect(counter).toBeLessThanOrEqual(increments.sent);
  }
  for (const { output } of nodes) expect(output).not.toMatch(/malformed|cannot be read/i);

  // The version is stored: a node that has restarted needs no other to tell it.
  const [upgraded, , downgraded] = nodes as [TestNode, TestNode, TestNode];
  await Promise.all(nodes.map(node => node.end('SIGTERM')));
  start(upgraded, inject('program'));
  await until('the node has loaded its data', async () => (await observer.dbsize()) > 0);
  rmSync(downgraded.dir, { recursive: true });
  start(downgraded, oldProgram);
  for (const node of [upgraded, downgraded])
    await until(`${node.name} logs the refusal`, () => node.output.includes('admits no node of 0.8.0 any more'));
});
