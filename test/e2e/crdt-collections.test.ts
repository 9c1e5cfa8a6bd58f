// @module-tag slow

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { until } from '../support/until.ts';
import { flagsOf, startCluster, TestCluster, untilConverged, withConfig } from './test-cluster.ts';

/** The databases that stay writable on both sides of a partition. */
const DBS = [0, 2];
const EXPIRES_AT_MS = Date.now() + 3_600_000;
/** Each side adds this many members, so that their union is a large collection. */
const HALF = 5_001;

/** A proxy in front of a node's bus port that can be partitioned. */
class Relay {
  readonly #server = createServer(socket => this.#pass(socket));
  readonly #sockets = new Set<Socket>();
  readonly busPort: number;
  #isCut = false;

  constructor(busPort: number) {
    this.busPort = busPort;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
  }

  cut(): void {
    this.#isCut = true;
    for (const socket of this.#sockets) socket.destroy();
    this.#sockets.clear();
  }

  heal(): void {
    this.#isCut = false;
  }

  close(): void {
    this.cut();
    this.#server.close();
  }

  #pass(from: Socket): void {
    if (this.#isCut) return void from.destroy();
    const to = connect(this.busPort, '127.0.0.1');
    for (const [one, other] of [
      [from, to],
      [to, from],
    ] as const) {
      this.#sockets.add(one);
      one.on('error', () => other.destroy()).pipe(other);
    }
  }
}

/** The small collections as a client reads them. */
async function contentOf(client: Redis): Promise<unknown> {
  return {
    cart: await client.hgetall('cart'),
    expiresAtMs: await client.pexpiretime('cart'),
    tags: (await client.smembers('tags')).sort(),
    points: await client.zscore('points', 'ann'),
    visitors: await client.pfcount('visitors'),
  };
}

const MERGED = {
  cart: { apples: '1', pears: '2' },
  expiresAtMs: EXPIRES_AT_MS,
  tags: ['both', 'left', 'right'],
  points: '11.5',
  visitors: 3,
};

describe('two nodes that accepted writes during a partition', () => {
  let relays: readonly Relay[];
  const cluster = new TestCluster();
  /** Both nodes' backups, taken during the partition. */
  const backups: string[] = [];

  const untilEqual = (db: number) => untilConverged(cluster.client(0), db);

  beforeAll(async () => {
    await cluster.create(2, ({ dir, busPort }) =>
      flagsOf({
        'data-dir': dir,
        'announce-bus-port': relays.find(relay => relay.busPort === busPort)!.port,
        join: relays.map(({ port }) => `127.0.0.1:${port}`).join(','),
      }),
    );
    relays = cluster.nodes.map(({ busPort }) => new Relay(busPort));
    for (const relay of relays) await relay.listen();
    await cluster.start();
    await cluster.client(0, 2).hset('flushed', 'field', 1);
    for (const db of DBS) {
      await cluster.client(0, db).hset('cart', 'plums', 3);
      await untilEqual(db);
    }

    for (const relay of relays) relay.cut();
    await cluster.client(0, 2).flushdb();
    for (const db of DBS) await writeOnBothSides(cluster.client(0, db), cluster.client(1, db));
    for (const index of [0, 1]) {
      const members = Array.from({ length: HALF }, (_, i) => index * HALF + i);
      await cluster.client(index).sadd('many', members);
      backups.push((await cluster.client(index).call('COTERIE', 'BACKUP', 'cut')) as string);
    }
  });

  afterAll(async () => {
    await cluster.close();
    for (const relay of relays) relay.close();
  });

  async function writeOnBothSides(left: Redis, right: Redis): Promise<void> {
    await left.hset('cart', 'apples', 1);
    await left.pexpireat('cart', EXPIRES_AT_MS);
    await left.sadd('tags', 'left', 'both');
    await left.zincrby('points', 10, 'ann');
    await left.pfadd('visitors', 'left', 'both');
    await right.pfadd('visitors', 'right', 'both');
    await right.hset('cart', 'pears', 2);
    await right.hdel('cart', 'plums');
    await right.sadd('tags', 'right', 'both');
    await right.zincrby('points', 1.5, 'ann');
    expect([await left.hget('cart', 'pears'), await right.hget('cart', 'apples')]).toEqual([null, null]);
  }

  it('both have all fields and members when the partition heals', async () => {
    for (const relay of relays) relay.heal();
    for (const db of DBS) {
      await untilEqual(db);
      for (const index of [0, 1]) expect(await contentOf(cluster.client(index, db))).toEqual(MERGED);
    }
    for (const index of [0, 1]) expect(await cluster.client(index).scard('many')).toBe(2 * HALF);
  });

  it('drop the fields that were concurrent with a string, even after it has expired', async () => {
    for (const relay of relays) relay.cut();
    for (const db of DBS) {
      await cluster.client(1, db).hset('replaced', 'field', 1);
      await cluster.client(0, db).set('replaced', 'text', 'PX', 200);
    }
    for (const relay of relays) relay.heal();
    for (const db of DBS)
      await until(
        'the string has expired on both nodes',
        async () => (await cluster.client(1, db).exists('replaced')) === 0,
      );
  });

  it('lack a field that only a killed node has on its disk, until that node returns', async () => {
    const [survivor, killed] = [cluster.client(0), cluster.client(1)];
    for (const relay of relays) relay.cut();
    await killed.hset('late', 'before', 1);
    await killed.save();
    await cluster.nodes[1]!.end('SIGKILL');
    for (const relay of relays) relay.heal();
    await survivor.hset('late', 'after', 2);
    expect(await survivor.hgetall('late')).toEqual({ after: '2' });

    await cluster.start([cluster.nodes[1]!]);
    await untilEqual(0);
    for (const index of [0, 1])
      expect(await cluster.client(index).hgetall('late')).toEqual({ before: '1', after: '2' });
  });

  /** Restores the backups into a new node, whose databases 0 and 2 have this policy. */
  async function restoreInto(policy: string) {
    const keyspaces = [0, 1, 2, 3].map(db => ({ db, name: `k${db}`, policy: DBS.includes(db) ? policy : 'eventual' }));
    const target = await startCluster(1, withConfig(JSON.stringify({ keyspaces })));
    const outcome = await target.cli('restore', '--from', ...backups);
    for (const db of DBS) expect(await contentOf(target.client(0, db))).toEqual(MERGED);
    expect(await target.client(0, 2).exists('flushed')).toBe(0);
    return { ...outcome, many: await target.client(0).scard('many') };
  }

  it('have backups that merge in the same way', async () => {
    expect(await restoreInto('eventual')).toEqual({
      status: 0,
      stdout: 'keyspace 0 (k0): 5 keys\nkeyspace 2 (k2): 4 keys\nleft out: 1 deleted, 0 expired\n',
      stderr: '',
      many: 2 * HALF,
    });
  });

  it('have backups that strong keyspaces restore in full', async () => {
    expect(await restoreInto('strong')).toMatchObject({ status: 0, stderr: '', many: 2 * HALF });
  });
});
