import { describe, expect, it, onTestFinished } from 'vitest';
import { sharedFence } from '../../src/tools/fenced-writer.ts';
import { CheckpointStore } from '../../src/tools/follow/checkpoint-store.ts';
import { ClusterConnection } from '../../src/tools/follow/cluster-connection.ts';
import { type Connection, type Reply, type Request, RespConnection } from '../../src/tools/redis-client/resp-client.ts';
import { RestoreTarget } from '../../src/tools/restore/restore-target.ts';
import { collectionPart } from '../../src/tools/value-parts.ts';
import { ValueRestorer } from '../../src/tools/value-restorer.ts';
import { SLOW } from '../support/long.ts';
import { deliverLate, proxyTo } from './request-proxy.ts';
import { PRESET, sharedCluster } from './test-cluster.ts';

const TIMEOUT_MS = 60_000;
const CHECKPOINT = { format: 1, source: 's', phase: 'snapshot', hasExpiries: false } as const;
const UNIQUE_KEYS = /coterie-restore:[\w-]{36}/g;
const LIST = { type: 'list', parts: [collectionPart('list', [['a']]), collectionPart('list', [['b']])] } as const;

const cluster = sharedCluster(1, PRESET);

function connect(): RespConnection {
  const connection = new RespConnection({ host: '127.0.0.1', port: cluster.port });
  onTestFinished(() => connection.close());
  return connection;
}

type Moment = 'at once' | 'just before its retry' | 'after the restore';

/** Replies `INDETERMINATE` to the first copy of each transaction, and runs that copy at the given moment. */
class UncertainConnection implements Connection {
  readonly #connection = connect();
  readonly #db: number;
  readonly #moment: Moment;
  #watch: readonly Request[] = [];
  readonly #seen = new Set<string>();
  /** Each has a transaction that lacks only its `EXEC`. */
  readonly #delayed: RespConnection[] = [];

  constructor(db: number, moment: Moment) {
    this.#db = db;
    this.#moment = moment;
  }

  async send(requests: readonly Request[]): Promise<readonly Reply[]> {
    const start = requests.findIndex(([name]) => name === 'MULTI');
    if (start < 0) {
      if (requests[0]![0] === 'UNWATCH') this.#watch = requests;
      return this.#connection.send(requests, TIMEOUT_MS);
    }
    const text = String(requests.slice(start)).replace(UNIQUE_KEYS, '');
    if (this.#seen.has(text)) {
      if (this.#moment === 'just before its retry') await this.runDelayed();
      return this.#connection.send(requests, TIMEOUT_MS);
    }
    this.#seen.add(text);
    const other = connect();
    await other.send([['SELECT', `${this.#db}`], ...this.#watch], TIMEOUT_MS);
    const replies = await other.send(requests.slice(0, -1), TIMEOUT_MS);
    this.#delayed.push(other);
    if (this.#moment === 'at once') await this.runDelayed();
    return [...replies, new Error('INDETERMINATE no leader: the command may or may not have run')];
  }

  async runDelayed(): Promise<void> {
    for (const other of this.#delayed.splice(0)) await other.send([['EXEC']], TIMEOUT_MS);
  }

  close(): void {}
}

async function restoreOver(connection: Connection, db: number, withList: boolean): Promise<readonly string[]> {
  const target = await RestoreTarget.over(connection, 'the node');
  await target.select(db);
  const values = new ValueRestorer(target);
  await values.restore(Buffer.from('string'), Buffer.from('restored'), undefined);
  if (withList) expect(await values.restore(Buffer.from('list'), LIST, undefined)).toBeUndefined();
  await target.finish();
  return target.report;
}

it('a restore survives unknown outcomes, adds no element twice, and overwrites no later write', SLOW, async () => {
  const moments: readonly Moment[] = ['at once', 'just before its retry', 'after the restore'];
  await Promise.all(
    moments.map(async (moment, i) => {
      // Database 0 has the marks of the other restores meanwhile.
      const db = i + 1;
      const connection = new UncertainConnection(db, moment);
      expect(await restoreOver(connection, db, true)).toEqual([`keyspace ${db} (redis): 2 keys`]);
      const client = cluster.client(0, db);
      expect(await client.getset('string', 'later')).toBe('restored');
      await connection.runDelayed();
      expect(
        [(await client.keys('*')).sort(), await client.get('string'), await client.lrange('list', 0, -1)],
        moment,
      ).toEqual([['list', 'string'], 'later', ['a', 'b']]);
    }),
  );
  expect(await cluster.client(0, 0).keys('*')).toEqual([]);
});

it.each(['~string +@all', '~* +@all -watch', '~* +@all -@transaction'])(
  'a user with only %s can restore a string',
  async rules => {
    const client = cluster.client(0, 5);
    await client.del('string');
    await client.call('ACL', 'SETUSER', 'limited', 'reset', 'on', 'nopass', ...rules.split(' '));
    const connection = connect();
    await connection.send([['AUTH', 'limited', 'any']], TIMEOUT_MS);
    await restoreOver(connection, 5, false);
    expect(await client.keys('*')).toEqual(['string']);
  },
);

it('a user of one database survives unknown outcomes too', SLOW, async () => {
  const client = cluster.client(0, 6);
  await client.call('ACL', 'SETUSER', 'tenant', 'reset', 'on', 'nopass', '~*', '+@all', 'db=6');
  const connection = new UncertainConnection(6, 'at once');
  await connection.send([['AUTH', 'tenant', 'any']]);
  await restoreOver(connection, 6, true);
  expect(await client.lrange('list', 0, -1)).toEqual(['a', 'b']);
});

describe('a client that keeps writing keys with a TTL in the slots of the fence', () => {
  /** A proxy that writes to the slots of the first keys that are watched, just before each batch. */
  async function busyNode(): Promise<{ readonly host: string; readonly port: number }> {
    const client = cluster.client(0, 0);
    const hot = new Set([sharedFence(0)]);
    let batches = 0;
    const port = await proxyTo(cluster.port, 'coterie-restore:', async (requests, node, importer) => {
      if (hot.size === 1) for (const key of String(requests).match(UNIQUE_KEYS) ?? []) hot.add(key);
      if (requests.includes('MULTI')) for (const key of hot) await client.set(`{${key}}`, '', 'EX', 1_000);
      if (requests.includes('MULTI') && ++batches > 20) importer.destroy();
      else node.write(requests);
    });
    onTestFinished(async () => void (await client.flushall()));
    return { host: '127.0.0.1', port };
  }

  it('does not stop a restore', async () => {
    const connection = new RespConnection(await busyNode());
    onTestFinished(() => connection.close());
    await restoreOver(connection, 9, true);
    expect(await cluster.client(0, 9).lrange('list', 0, -1)).toEqual(['a', 'b']);
  });

  it('does not stop import --follow', async () => {
    const connection = new ClusterConnection(await busyNode(), 9, () => connection.close());
    onTestFinished(() => connection.close());
    const writer = new CheckpointStore(connection, 9);
    for (const n of [1, 2]) expect(await writer.commit([['INCR', 'n']], { ...CHECKPOINT, databases: [] })).toEqual([n]);
  });
});

describe('a batch that a stalled node holds has no effect after a later run in its database', () => {
  const RUNS = {
    restore: async (port: number, db: number, user?: string): Promise<void> => {
      const connection = new RespConnection({ host: '127.0.0.1', port });
      onTestFinished(() => connection.close());
      if (user !== undefined) await connection.send([['AUTH', user, 'any']], TIMEOUT_MS);
      await restoreOver(connection, db, false);
    },
    follow: async (port: number, db: number, user?: string): Promise<void> => {
      const connection = new ClusterConnection({ host: '127.0.0.1', port }, db, () => {});
      onTestFinished(() => connection.close());
      if (user !== undefined) await connection.repeat([['AUTH', user, 'any']]);
      const writer = new CheckpointStore(connection, db);
      await writer.commit([['SET', 'string', 'restored']], { ...CHECKPOINT, databases: [[0, db]] });
    },
  };

  const ORDERS = [
    ['restore', 'restore'],
    ['restore', 'follow'],
    ['follow', 'restore'],
  ] as const;
  type Run = (port: number) => Promise<void>;

  /** The earlier run writes to database 7. */
  async function expectFenced(earlier: Run, later: Run): Promise<void> {
    const client = cluster.client(0, 7);
    await client.flushall();
    const { port } = cluster;
    const held = Promise.withResolvers<() => Promise<void>>();
    const proxy = await proxyTo(port, 'restored', (batch, node) => held.resolve(() => deliverLate(batch, node)));
    earlier(proxy).catch(() => {});
    const resume = await held.promise;
    await later(port);
    await client.set('string', 'later');
    await resume();
    expect(await client.get('string')).toBe('later');
  }

  it.each(ORDERS)('%s, then %s by a user who may select more or fewer databases', async (earlier, later) => {
    await cluster.client(0, 0).call('ACL', 'SETUSER', 'seven', 'reset', 'on', 'nopass', '~*', '+@all', 'db=7');
    await expectFenced(
      port => RUNS[earlier](port, 7, 'seven'),
      port => RUNS[later](port, 7),
    );
    await expectFenced(
      port => RUNS[earlier](port, 7),
      port => RUNS[later](port, 7, 'seven'),
    );
  });
});
