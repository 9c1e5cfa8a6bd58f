import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Flags, nodesSeenBy, ON_DISK, TestCluster, untilConverged, WITH_HTTP } from '../e2e/test-cluster.ts';
import { Subprocess } from '../support/subprocess.ts';
import { until } from '../support/until.ts';

const WEB_SERVER = fileURLToPath(new URL('applications/node/rate-limits.ts', import.meta.url));
const LIMIT = 20;
const NODES = [0, 1, 2];
/** Enough for each node to be the first owner of some. */
const USERS = 3;

/** One user's counter in one limiter. */
interface Counter {
  readonly db: number;
  readonly path: string;
}

interface Hit {
  readonly status: number;
  /** The count, or an error message. */
  readonly body: number | string;
}

function countersOf(name: string, dbs = [0, 1]): readonly Counter[] {
  return dbs.flatMap(db =>
    ['rate-limiter-flexible', 'express-rate-limit'].flatMap(library =>
      Array.from({ length: USERS }, (_, user) => ({ db, path: `/${db}/${library}/${name}-${user}` })),
    ),
  );
}

/** What one Redis would give for the hits from `first` to `last`. */
function hitsFrom(first: number, last: number): readonly Hit[] {
  return Array.from({ length: last - first + 1 }, (_, i) => ({
    status: first + i > LIMIT ? 429 : 200,
    body: first + i,
  }));
}

const sorted = (hits: readonly Hit[]): readonly Hit[] => hits.toSorted((a, b) => Number(a.body) - Number(b.body));

/** Three nodes, each with a web server. */
class Site {
  readonly cluster = new TestCluster();
  readonly #servers: Subprocess[] = [];
  #ports: readonly string[] = [];

  async start(flags: Flags): Promise<void> {
    // With the default timeout, a node on a busy machine answers UNAVAILABLE although nothing is wrong.
    await this.cluster.create(3, ['--request-timeout', '10s', flags]);
    await this.cluster.start();
    for (const { port } of this.cluster.nodes)
      this.#servers.push(new Subprocess([process.execPath, WEB_SERVER, `redis://127.0.0.1:${port}`, `${LIMIT}`]));
    this.#ports = await Promise.all(this.#servers.map(async server => (await server.printed(/^(\d+)\n/))[1]!));
  }

  async stop(): Promise<void> {
    await Promise.all([this.cluster.close(), ...this.#servers.map(server => server.kill())]);
  }

  async hit(node: number, { path }: Counter): Promise<Hit> {
    const response = await fetch(`http://127.0.0.1:${this.#ports[node]}${path}`);
    return { status: response.status, body: (await response.json()) as Hit['body'] };
  }

  /** Sends `each` requests through each of the nodes, all at once. */
  async burst(nodes: readonly number[], counter: Counter, each: number): Promise<readonly Hit[]> {
    const targets = Array.from({ length: each }, () => nodes).flat();
    return sorted(await Promise.all(targets.map(node => this.hit(node, counter))));
  }
}

describe('Rate limiters in databases 0 and 1, with clients on three nodes', () => {
  const site = new Site();
  beforeAll(() => site.start(['--fault-commands', 'yes']));
  afterAll(() => site.stop());

  it('count simultaneous requests exactly', async () => {
    for (const counter of countersOf('burst'))
      expect(await site.burst(NODES, counter, 10), counter.path).toEqual(hitsFrom(1, 30));
  });

  it('count on each side of a partition that has its quorum, and add up the hits when it heals', async () => {
    const { cluster } = site;
    const counters = countersOf('partition');
    for (const counter of counters) await site.burst(NODES, counter, 2);
    await untilConverged(cluster.client(0), 0, 1);

    const clients = NODES.map(node => cluster.client(node));
    await clients[0]!.call('COTERIE', 'NODE', 'DOWN', 'n3');
    await until('each side has noticed the partition', async () => {
      const [n1, n2, n3] = await Promise.all(clients.map(nodesSeenBy));
      return [n1!.get('n3'), n2!.get('n3'), n3!.get('n1'), n3!.get('n2')].every(
        peer => peer!.get('status') !== 'alive',
      );
    });
    const failed = { status: 500, body: expect.stringMatching(/^UNAVAILABLE/) };
    for (const counter of counters) {
      const [majority, minority] = await Promise.all([site.burst([0, 1], counter, 5), site.burst([2], counter, 4)]);
      expect(majority, counter.path).toEqual(hitsFrom(7, 16));
      expect(minority, counter.path).toEqual(counter.db === 0 ? hitsFrom(7, 10) : Array(4).fill(failed));
    }
    const begunApart = countersOf('begun-apart', [0]);
    for (const counter of begunApart) await Promise.all([site.burst([0, 1], counter, 2), site.burst([2], counter, 3)]);

    await clients[0]!.call('COTERIE', 'NODE', 'UP', 'n3');
    await cluster.untilWhole();
    await untilConverged(cluster.client(0), 0, 1);
    // In database 1 the minority's scripts have not run, because they could not read their keys.
    for (const counter of counters)
      expect(await site.burst(NODES, counter, 1), counter.path).toEqual(
        counter.db === 0 ? hitsFrom(21, 23) : hitsFrom(17, 19),
      );
    // rate-limit-redis stores a window's first hit with SET, and only one side's SET wins.
    for (const counter of begunApart)
      expect((await site.hit(0, counter)).body, counter.path).toBe(counter.path.includes('express') ? 7 : 8);
  });
});

it('Rate limiters count exactly and without an error through a rolling restart of nodes with disks', async () => {
  const site = new Site();
  onTestFinished(() => site.stop());
  await site.start([ON_DISK, WITH_HTTP]);
  const counters = countersOf('restart');
  const hits = new Map(counters.map(counter => [counter, [] as Hit[]]));

  /** Like a load balancer, this sends requests only to the given nodes, until the action has finished. */
  const underLoad = async (nodes: readonly number[], action: () => Promise<unknown>): Promise<void> => {
    let isOver = false;
    const send = async (node: number): Promise<void> => {
      do for (const counter of counters) hits.get(counter)!.push(await site.hit(node, counter));
      while (!isOver);
    };
    const end = (): void => {
      isOver = true;
    };
    await Promise.all([action().finally(end), ...[...nodes, ...nodes].map(send)]);
  };

  for (const [index, node] of site.cluster.nodes.entries()) {
    await underLoad(NODES, () => site.cluster.untilWhole());
    await underLoad(NODES.toSpliced(index, 1), async () => {
      expect(await node.end('SIGTERM'), node.output).toBe(0);
      node.start();
      await until(`${node.name} is ready`, async () => (await fetch(`http://127.0.0.1:${node.httpPort}/readyz`)).ok);
    });
  }
  await underLoad(NODES, () => site.cluster.untilWhole());

  expect([...hits.values()].flat().filter(({ status }) => status === 500)).toEqual([]);
  for (const [{ path }, all] of hits) expect(sorted(all), path).toEqual(hitsFrom(1, all.length));
});
