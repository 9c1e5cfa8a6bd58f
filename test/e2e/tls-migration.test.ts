// @module-tag slow
// @module-tag heavy
import { connect } from 'node:net';
import { Cluster, type Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { MAGIC } from '../../src/io/bus/handshake-wire.ts';
import { sendRequests } from '../../src/tools/redis-client/resp-client.ts';
import { Authority } from '../io/tls/authority.ts';
import { DEADLINE_MS, until } from '../support/until.ts';
import { flagsOf, ON_DISK, startCluster, type TestCluster } from './test-cluster.ts';

const authority = new Authority();
const QUORUM = 1;
const STRONG = 3;

/** Sets new keys through all nodes in turn, and keeps those that were acknowledged. */
class Writer {
  readonly acknowledged: string[] = [];
  readonly db: number;
  readonly #cluster: TestCluster;
  readonly #done: Promise<void>;
  #clients: Redis[] = [];
  #isStopped = false;

  constructor(cluster: TestCluster, db: number) {
    this.#cluster = cluster;
    this.db = db;
    this.connect();
    this.#done = this.#write();
  }

  /** Uses new connections from now on. */
  connect(): void {
    this.#clients = this.#cluster.clients(this.db);
  }

  untilMore(): Promise<void> {
    const enough = this.acknowledged.length + 5;
    return until(`database ${this.db} takes writes`, () => this.acknowledged.length >= enough);
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#done;
  }

  async #write(): Promise<void> {
    for (let i = 0; !this.#isStopped; i++) {
      const reply = await this.#clients[i % this.#clients.length]!.set(`k${i}`, `k${i}`).catch(() => undefined);
      if (reply === 'OK') this.acknowledged.push(`k${i}`);
    }
  }
}

it('a cluster moves to TLS node by node, accepts writes throughout, and loses none', async () => {
  const cluster = await startCluster(3, ON_DISK);
  const writers = [QUORUM, STRONG].map(db => new Writer(cluster, db));
  onTestFinished(async () => void (await Promise.all(writers.map(writer => writer.stop()))));
  const restartEach = async (settings: Readonly<Record<string, string>>): Promise<void> => {
    for (const node of cluster.nodes) {
      await node.end('SIGTERM');
      for (const writer of writers) await writer.untilMore();
      node.start(flagsOf({ ...authority.settingsFor(node.name), 'tls-port': node.port, ...settings }));
      await cluster.untilWhole();
    }
  };
  for (const writer of writers) await writer.untilMore();

  await restartEach({ 'tls-cluster': 'optional' });
  const tls = authority.clientOptions();
  cluster.tls = tls;
  for (const writer of writers) writer.connect();
  await restartEach({ 'tls-cluster': 'yes', port: 'none' });

  for (const writer of writers) {
    await writer.untilMore();
    await writer.stop();
    expect(await cluster.client(0, writer.db).mget(writer.acknowledged)).toEqual(writer.acknowledged);
  }
  const first = { host: '127.0.0.1', port: cluster.port };
  expect(String(await sendRequests(first, [['PING']], DEADLINE_MS))).toContain('this port takes only TLS');
  const plainLink = connect(cluster.nodes[0]!.busPort, first.host).end(MAGIC);
  expect(String(await plainLink.toArray())).toContain('this port takes only TLS');
  const client = new Cluster([first], { redisOptions: { tls } });
  onTestFinished(() => client.disconnect());
  expect(await client.set('after', 'the move')).toBe('OK');
});
