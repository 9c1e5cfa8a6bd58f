// @module-tag slow

import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { coterie } from '../cli/coterie-process.ts';
import { freePorts } from '../support/free-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { until } from '../support/until.ts';
import { flagsOf, TestCluster } from './test-cluster.ts';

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
  let directory: string;
  let relays: readonly Relay[];
  let cluster: TestCluster;
  /** Both nodes' backups, taken during the partition. */
  const backups: string[] = [];

  const untilEqual = (db: number) => {
    const client = cluster.client(0);
    return until('the replicas are equal', async () => (await client.call('COTERIE', 'CONVERGED', db)) === 0);
  };

  beforeAll(async () => {
    directory = temporaryDirectory();
    relays = (await freePorts(2)).map(port => new Relay(port));
    for (const relay of relays) await relay.listen();
    cluster = await TestCluster.start(2, name => {
      const relay = relays[name === 'n1' ? 0 : 1]!;
      return flagsOf({
        'data-dir': join(directory, name),
        'bus-port': relay.busPort,
        'announce-bus-port': relay.port,
        join: relays.map(({ port }) => `127.0.0.1:${port}`).join(','),
      });
    });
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
    await cluster?.stop();
    for (const relay of relays) relay.close();
    rmSync(directory, { recursive: true, force: true });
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

    cluster.nodes[1]!.start();
    await cluster.untilWhole();
    await untilEqual(0);
    for (const index of [0, 1])
      expect(await cluster.client(index).hgetall('late')).toEqual({ before: '1', after: '2' });
  });

  /** Restores the backups into a new node, whose databases 0 and 2 have this policy. */
  async function restoreInto(policy: string) {
    const config = join(directory, `${policy}.yaml`);
    const keyspaces = [0, 1, 2, 3].map(db => ({ db, name: `k${db}`, policy: DBS.includes(db) ? policy : 'eventual' }));
    writeFileSync(config, JSON.stringify({ keyspaces }));
    const target = await TestCluster.start(1, ['--config', config]);
    onTestFinished(() => target.stop());
    const outcome = await coterie(['restore', '-p', String(target.nodes[0]!.port), '--from', ...backups]);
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
