// @module-tag slow

import type { Redis } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { isLong } from '../support/long.ts';
import { retried, until } from '../support/until.ts';
import { nodesSeenBy, ON_DISK, startCluster, type TestCluster, type TestNode, withConfig } from './test-cluster.ts';

/** The full test has 50 rounds; CI runs fewer. */
const ROUNDS = Number(process.env['DURABILITY_ROUNDS'] ?? (isLong ? 3 : 2));
const WRITERS = 4;
const KEYS_OF_A_WRITER = 8;
const WRITES_OF_A_ROUND = 400;
const EVENTUAL_DB = 0;
const SYNC_DBS = [EVENTUAL_DB, 1];
const BATCHED_DB = 2;

const CONFIG = `
flush-interval: 200ms
keyspaces:
  - { db: ${EVENTUAL_DB}, name: eventual, policy: eventual, durability: sync }
  - { db: 1, name: quorum, policy: quorum, durability: sync }
  - { db: ${BATCHED_DB}, name: batched, policy: quorum, durability: batched }
`;

/** One write as its client saw it; `null` deletes. */
interface Write {
  readonly value: string | null;
  /** When the acknowledgement came; undefined where none did. */
  ackedMs: number | undefined;
}

/** A client that writes its own keys, one command at a time, each through one node for as long as that lives. */
class Writer {
  readonly db: number;
  readonly writes = new Map<string, Write[]>();
  acknowledged = 0;
  readonly #id: string;
  #count = 0;

  constructor(id: string, db: number) {
    this.#id = id;
    this.db = db;
    for (let i = 0; i < KEYS_OF_A_WRITER; i++) this.writes.set(`${id} ${i}`, [{ value: null, ackedMs: 0 }]);
  }

  /** Writes until the node is gone. */
  async run(node: TestNode, onWrite: () => void): Promise<void> {
    const client = clientOf(node, this.db);
    const keys = [...this.writes.keys()];
    for (let isUp = true; isUp;) {
      const n = this.#count++;
      const key = keys[n % keys.length]!;
      const write: Write = { value: n % 7 === 3 ? null : `${this.#id} ${n}`, ackedMs: undefined };
      this.writes.get(key)!.push(write);
      try {
        await (write.value === null ? client.del(key) : client.set(key, write.value));
        write.ackedMs = performance.now();
        this.acknowledged++;
        onWrite();
      } catch {
        isUp = client.status === 'ready';
      }
    }
    client.disconnect();
  }

  /** The writes acknowledged before that moment that are missing. */
  async lost(client: Redis, beforeMs: number): Promise<readonly string[]> {
    const lost: string[] = [];
    // One replica has acknowledged it, and the queried one may not have it yet.
    if (this.db === EVENTUAL_DB) await client.call('COTERIE', 'CONSISTENCY', 'READ', 'ALL');
    for (const [key, writes] of this.writes) {
      // On a busy machine too few replicas may respond in time, which is not data loss.
      const found = await retried(() => client.get(key));
      const at = writes.findLastIndex(({ value }) => value === found);
      const least = writes.findLastIndex(({ ackedMs }) => ackedMs !== undefined && ackedMs < beforeMs);
      if (at < least) lost.push(`${key} in db ${this.db} is ${found} and was ${writes[least]!.value}`);
      // Continue from the stored value.
      this.writes.set(key, [{ value: found, ackedMs: 0 }]);
    }
    return lost;
  }
}

const clientOf = (node: TestNode, db: number): Redis => node.connect(db, { retryStrategy: () => null });

/** Waits until each node has flushed twice, so that one flush has begun and ended meanwhile. */
async function untilFlushed({ nodes }: TestCluster): Promise<void> {
  const watch = async (node: TestNode): Promise<void> => {
    const client = clientOf(node, BATCHED_DB);
    const times = new Set<number>();
    await until(`${node.name} has flushed twice`, async () => times.add(await client.lastsave()).size > 2);
    client.disconnect();
  };
  await Promise.all(nodes.map(watch));
}

/** The placement group has outlived the power cuts, too. */
async function theRingCanChange(cluster: TestCluster): Promise<void> {
  const client = cluster.client(0);
  await until('n3 is let go', async () => (await client.call('COTERIE', 'NODE', 'LEAVE', 'n3')) === 'OK');
  await until('n3 is off the ring', async () => (await nodesSeenBy(client)).size === 2);
}

describe('a power cut', () => {
  it.each(isLong ? [3, 1] : [3])(
    `of %i nodes keeps every write acknowledged under sync, and under batched those before the last flush, ${ROUNDS} times`,
    async count => {
      const cluster = await startCluster(count, [withConfig(CONFIG), ON_DISK]);
      const { nodes } = cluster;
      const dbs = [...SYNC_DBS, BATCHED_DB];
      const writers = dbs.flatMap(db => Array.from({ length: WRITERS }, (_, i) => new Writer(`writer ${db}.${i}`, db)));
      for (let round = 1; round <= ROUNDS; round++) {
        let left = WRITES_OF_A_ROUND;
        const { promise: enough, resolve } = Promise.withResolvers<void>();
        const running = writers.map((writer, i) => writer.run(nodes[i % count]!, () => --left === 0 && resolve()));
        await enough;
        const flushedMs = performance.now();
        await untilFlushed(cluster);
        await Promise.all(nodes.map(node => node.end('SIGKILL')));
        await Promise.all(running);
        await cluster.start();
        for (const writer of writers) {
          const client = clientOf(nodes[round % count]!, writer.db);
          const beforeMs = writer.db === BATCHED_DB ? flushedMs : Number.POSITIVE_INFINITY;
          expect(await writer.lost(client, beforeMs), `round ${round}`).toEqual([]);
          client.disconnect();
        }
      }
      for (const { acknowledged } of writers) expect(acknowledged).toBeGreaterThan(ROUNDS);
      if (count > 1) await theRingCanChange(cluster);
    },
    600_000 + ROUNDS * 20_000,
  );
});
