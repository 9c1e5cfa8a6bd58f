// @module-tag slow
import { setTimeout as pause } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { expect, it } from 'vitest';
import { isLong } from '../support/long.ts';
import { until } from '../support/until.ts';
import { nodesSeenBy, sharedCluster, type TestNode } from './test-cluster.ts';

const DB = 1;
const KEYS = 4_000;
const VALUE_BYTES = 1_000;
const WRITERS = 4;
/** A writer's pause between commands. Without it, writers and nodes would saturate all CPUs for half a minute. */
const PAUSE_MS = 5;
/** The first attempt may hit the killed node, the second a node that still forwards to it. */
const TRIES = 3;
/** So slow that a node can be killed while slots move. */
const RATE = ['--transfer-rate', '2mb'];

const cluster = sharedCluster(3, RATE);

/**
 * A client that writes its own keys sequentially through all running nodes, and rewrites a key only after a reply. A
 * failed write is retried at another node, and reported after {@link TRIES} failures.
 */
class Writer {
  /** The last acknowledged value of each key. */
  readonly acknowledged = new Map<string, string>();
  readonly failures: string[] = [];
  readonly #id: number;
  readonly #clients = new Map<TestNode, Redis>();
  #stopped = false;
  #turn = 0;

  constructor(id: number) {
    this.#id = id;
  }

  async run(running: () => readonly TestNode[]): Promise<void> {
    for (let n = 0; !this.#stopped; n++) {
      await pause(PAUSE_MS);
      const key = `writer ${this.#id} key ${n % 500}`;
      const value = `${n}`.padEnd(200, '.');
      const errors: string[] = [];
      while (errors.length < TRIES) {
        const error = await this.#set(running, key, value);
        if (error === undefined) break;
        errors.push(error);
      }
      if (errors.length < TRIES) this.acknowledged.set(key, value);
      else this.failures.push(`${key}: ${errors.join(', then ')}`);
    }
  }

  stop(): void {
    this.#stopped = true;
  }

  close(): void {
    for (const client of this.#clients.values()) client.disconnect();
  }

  async #set(running: () => readonly TestNode[], key: string, value: string): Promise<string | undefined> {
    const nodes = running();
    const node = nodes[this.#turn++ % nodes.length]!;
    try {
      await this.#clients.getOrInsertComputed(node, () => node.connect(DB)).set(key, value);
      return undefined;
    } catch (error) {
      return `${node.name}: ${(error as Error).message}`;
    }
  }
}

const named = (name: string) => cluster.nodes.find(node => node.name === name)!;

/** One connection per node: a new one for every poll would add up to hundreds, and take CPU from the nodes. */
const observers = new Map<TestNode, Redis>();

function observerOf(node: TestNode): Redis {
  return observers.getOrInsertComputed(node, () => cluster.client(node));
}

/** The ring as `at` sees it: each member's status. */
async function ringSeenBy(at: TestNode): Promise<Record<string, string>> {
  const seen = await nodesSeenBy(observerOf(at));
  return Object.fromEntries([...seen].map(([name, entry]) => [name, `${entry.get('ring')}`]));
}

const isSettled = (ring: Record<string, string>, names: readonly string[]) =>
  Object.keys(ring).sort().join() === [...names].sort().join() && Object.values(ring).every(part => part === 'member');

it('grows and shrinks under load, with a node killed during each move, and loses nothing', {
  timeout: 600_000,
}, async () => {
  const preload = cluster.client(0, DB);
  for (let i = 0; i < KEYS; i += 500) {
    const pipeline = preload.pipeline();
    for (let j = i; j < i + 500; j++) pipeline.set(`key:${j}`, `${j}`.padEnd(VALUE_BYTES, '-'));
    expect((await pipeline.exec())!.flatMap(([error]) => error ?? [])).toEqual([]);
  }
  const down = new Set<string>();
  const gone = new Set<string>();
  const joined = new Set(['n1', 'n2', 'n3']);
  const running = () => cluster.nodes.filter(({ name }) => joined.has(name) && !down.has(name) && !gone.has(name));
  const writers = Array.from({ length: WRITERS }, (_, i) => new Writer(i));
  const runs = writers.map(writer => writer.run(running));

  /** Kills a node while the ring moves, and brings it back. */
  const killMeanwhile = async (name: string, isMoving: (ring: Record<string, string>) => boolean) => {
    const watcher = running().find(node => node.name !== name)!;
    await until('slots move', async () => isMoving(await ringSeenBy(watcher)));
    down.add(name);
    await named(name).end('SIGKILL');
    named(name).start();
    await until(`${name} is back`, async () => {
      const seen = await nodesSeenBy(observerOf(watcher));
      return seen.get(name)?.get('status') === 'alive' && seen.get(name)?.get('linked') === 'yes';
    });
    down.delete(name);
  };
  const settled = (names: readonly string[]) =>
    until(
      `the ring is ${names.join(' ')}`,
      async () => {
        for (const node of running()) if (!isSettled(await ringSeenBy(node), names)) return false;
        return true;
      },
      180_000,
    );

  await cluster.add('n4', RATE);
  await killMeanwhile('n2', ring => ring['n4'] === 'joining');
  await settled(['n1', 'n2', 'n3', 'n4']);
  joined.add('n4');

  // Two at once, one of which is killed.
  if (isLong) {
    await cluster.add('n5', RATE);
    await cluster.add('n6', RATE);
    await killMeanwhile('n5', ring => ring['n5'] === 'joining');
    await settled(['n1', 'n2', 'n3', 'n4', 'n5', 'n6']);
    for (const name of ['n5', 'n6']) joined.add(name);
  }

  await observerOf(named('n3')).call('COTERIE', 'NODE', 'LEAVE', 'n1');
  await killMeanwhile('n3', ring => ring['n1'] === 'leaving');
  await until('n1 is off the ring', async () => (await ringSeenBy(named('n4')))['n1'] === undefined, 180_000);
  gone.add('n1');
  if (isLong) {
    await observerOf(named('n4')).call('COTERIE', 'NODE', 'LEAVE', 'n2');
    await killMeanwhile('n6', ring => ring['n2'] === 'leaving');
    await until('n2 is off the ring', async () => (await ringSeenBy(named('n4')))['n2'] === undefined, 180_000);
    gone.add('n2');
  }
  await settled(isLong ? ['n3', 'n4', 'n5', 'n6'] : ['n2', 'n3', 'n4']);
  for (const name of gone) expect(named(name).exitCode, `${name} goes on until it is stopped`).toBeNull();

  for (const writer of writers) writer.stop();
  await Promise.all(runs);
  for (const writer of writers) writer.close();
  expect(writers.flatMap(({ failures }) => failures)).toEqual([]);
  const reader = cluster.client(named('n4'), DB);
  for (const { acknowledged } of writers) {
    expect(acknowledged.size).toBe(500);
    for (const [key, value] of acknowledged) expect(await reader.get(key), key).toBe(value);
  }
  for (let i = 0; i < KEYS; i++) expect(await reader.get(`key:${i}`)).toBe(`${i}`.padEnd(VALUE_BYTES, '-'));
});
