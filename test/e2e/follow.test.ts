import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { parseRedisUrl } from '../../src/cli/transfer/redis-url.ts';
import { CHECKPOINT_KEY } from '../../src/protocol/redis/key-limits.ts';
import { postponed } from '../../src/tools/aof/postponed-expiry.ts';
import { CheckpointStore } from '../../src/tools/follow/checkpoint-store.ts';
import { ClusterConnection } from '../../src/tools/follow/cluster-connection.ts';
import { ReplicaLink } from '../../src/tools/follow/replica-link.ts';
import { RespConnection } from '../../src/tools/redis-client/resp-client.ts';
import { type CoterieProcess, coterie, failure, startCoterie } from '../cli/coterie-process.ts';
import { temporaryDir } from '../cli/server-process.ts';
import { hasRedis, REDIS_CLI } from '../commands/redis-process.ts';
import { RedisServer, startRedis } from '../migration/redis-server.ts';
import { roundTrip } from '../migration/round-trip.ts';
import { LIBRARY } from '../migration/workload.ts';
import { freePorts } from '../support/free-ports.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { deliverLate, proxyTo } from './request-proxy.ts';
import { PRESET, sharedCluster, startCluster, withConfig } from './test-cluster.ts';

const cluster = sharedCluster(1, PRESET);
let target: Redis;
let port: number;

beforeAll(() => {
  target = cluster.client(0);
  port = cluster.port;
});
beforeEach(() => target.flushall());

describe('A batch of an import', () => {
  const CHECKPOINT = { format: 1, source: 's', databases: [], phase: 'snapshot', hasExpiries: false } as const;
  const increment = (writer: CheckpointStore) => writer.commit([['INCR', 'n']], { ...CHECKPOINT, databases: [] });

  async function writerAt(port: number): Promise<CheckpointStore> {
    const connection = new ClusterConnection({ host: '127.0.0.1', port }, 0, () => {});
    onTestFinished(() => connection.close());
    const writer = new CheckpointStore(connection, 0);
    await writer.open();
    return writer;
  }

  it.each(['is lost', 'has run, but its reply is lost', 'is delayed until just before its retry'])(
    'runs once if it %s',
    async fault => {
      let delayed: (() => Promise<unknown>) | undefined;
      let batches = 0;
      const writer = await writerAt(
        await proxyTo(port, 'EXEC', async (batch, node, client) => {
          const deliver = async (): Promise<void> => {
            const before = await target.get('n');
            node.write(batch);
            await until('the batch runs', async () => (await target.get('n')) !== before);
          };
          if (++batches !== 2) {
            if (batches === 3) await delayed?.();
            return void node.write(batch);
          }
          node.removeAllListeners('data');
          if (fault.startsWith('has run')) await deliver();
          else if (fault.startsWith('is delayed')) delayed = deliver;
          client.destroy();
        }),
      );
      for (let i = 0; i < 3; i++) await increment(writer);
      expect(await target.get('n')).toBe('3');
    },
  );

  it.each([
    [['RPUSH', 'n', 'x']],
    [['EVAL', 'error(string.rep("x", 40000))', '0']],
    [['FUNCTION', 'DELETE', 'absent']],
  ])('leaves no checkpoint if %j fails in it and the reply is lost', async failing => {
    const writer = await writerAt(
      await proxyTo(port, 'EXEC', async (batch, node, client) => {
        if (!batch.includes(failing[0]!)) return void node.write(batch);
        node.removeAllListeners('data').write(batch);
        await until('the batch runs', async () => (await target.get('n')) === '2');
        client.destroy();
      }),
    );
    await increment(writer);
    const lost = writer.commit([failing, ['INCR', 'n']], { ...CHECKPOINT, databases: [] });
    await expect(lost).rejects.toThrow('a write has failed');
    expect(await target.keys('*')).toEqual(['n']);
  });

  it('does not run after another importer has taken over', async () => {
    const first = await writerAt(port);
    await increment(first);
    await increment(await writerAt(port));
    await expect(increment(first)).rejects.toThrow('belongs to another import now');
    expect(await target.get('n')).toBe('2');
  });

  it('does not run after another importer has taken over, although a read has replaced the connection', async () => {
    let reads = 0;
    const proxy = await proxyTo(port, 'DBSIZE', (read, node, client) =>
      ++reads === 1 ? client.destroy() : node.write(read),
    );
    const connection = new ClusterConnection({ host: '127.0.0.1', port: proxy }, 0, () => {});
    onTestFinished(() => connection.close());
    const first = new CheckpointStore(connection, 0);
    await increment(first);
    await connection.repeat([['DBSIZE']]);
    await increment(await writerAt(port));
    await expect(increment(first)).rejects.toThrow('belongs to another import now');
    expect(await target.get('n')).toBe('2');
  });

  it('that deletes the checkpoint does not count as run because another client has ended the import', async () => {
    await increment(await writerAt(port));
    const writer = await writerAt(port);
    await target.del(CHECKPOINT_KEY);
    await expect(writer.commit([['FLUSHDB']], undefined)).rejects.toThrow('is gone');
    expect(await target.get('n')).toBe('1');
  });
});

it.each(['PEXPIREAT k TIME', 'HPEXPIREAT k TIME FIELDS 1 f'])(
  'a stalled copy of %s from the cut-over does not affect later writes',
  SLOW,
  async line => {
    const checkpoint = {
      format: 1,
      source: 's',
      databases: [[0, 0]],
      phase: 'stream',
      position: { replicationId: 'r', offset: 0, db: 0, applied: 0 },
      hasExpiries: true,
      hasFieldExpiries: true,
    };
    await target.set(CHECKPOINT_KEY, JSON.stringify(checkpoint));
    await target.hset('k', 'f', 'old');
    await target.call(...(line.replace('TIME', `${postponed(1)}`).split(' ') as [string]));
    let resume: (() => Promise<void>) | undefined;
    const proxy = await proxyTo(port, 'PEXPIREAT', (batch, node, client) => {
      if (resume !== undefined) return void node.write(batch);
      resume = () => deliverLate(batch, node);
      client.destroy();
    });
    expect(await coterie(['import', '--finish', '-p', `${proxy}`, '--map', '0=0'])).toMatchObject({ status: 0 });
    expect(await target.hset('k', 'f', 'new')).toBe(1);
    await resume!();
    expect(await target.hget('k', 'f')).toBe('new');
  },
);

describe.runIf(hasRedis())('coterie import --follow', () => {
  let source: RedisServer;

  beforeAll(async () => {
    source = await RedisServer.start(['--repl-backlog-size', '32mb']);
  });
  afterAll(() => source?.stop());
  beforeEach(async () => {
    await source.client.flushall();
    await source.client.function('FLUSH');
  });

  function follow(...args: readonly string[]): CoterieProcess {
    return startCoterie(['import', '--follow', '-p', `${port}`, ...args, source.replicaUrl]);
  }

  async function write(...lines: readonly string[]): Promise<void> {
    for (const line of lines) await source.client.call(...(line.split(' ') as [string]));
  }

  /** `WAIT` on the source returns once the cluster has the writes. */
  async function caughtUp(importer: CoterieProcess): Promise<void> {
    await until('the writes are applied', async () => {
      // Without a replica the offset stands still, so there may be nothing to wait for yet.
      await write('PUBLISH a b');
      const isAttached = (await source.acknowledged()) > 0;
      return importer.child.exitCode !== null || (isAttached && (await source.client.wait(1, 100)) === 1);
    });
    expect(importer.child.exitCode, importer.stderr).toBeNull();
  }

  it(
    'applies every write once across a crash of its own, and lets no key expire before the cut-over',
    SLOW,
    async () => {
      await write('RPUSH list a', 'SET lease 1 EX 3600', 'SET brief 1');
      const first = follow();
      await caughtUp(first);
      await write('SELECT 5', 'SET moved 1', 'SWAPDB 0 5', 'RPUSH list b');
      await caughtUp(first);
      await first.kill();

      // These arrive late, and without a SELECT. The lease is renewed in time only at the source.
      await source.client.function('LOAD', LIBRARY);
      const [seconds, micros] = (await source.client.time()).map(Number);
      const soonMs = seconds! * 1_000 + Math.floor(micros! / 1_000) + 100;
      await source.client.multi().pexpireat('lease', soonMs).incr('lease').expire('lease', 3_600).exec();
      await source.client.set('large', Buffer.alloc(17 << 20, 'x'));
      await write('RPUSH list c', 'PEXPIRE brief 1', 'SELECT 0');
      await until('the first expiry has passed', () => Date.now() > soonMs);
      const fullSyncs = await source.info('sync_full');
      const second = follow();
      await caughtUp(second);
      second.child.kill('SIGINT');
      expect(await second.ended, second.stderr).toMatchObject({ status: 0 });
      expect(second.stdout).toMatch(/^safe to switch: /m);
      expect(await source.info('sync_full')).toBe(fullSyncs);

      const other = cluster.client(0, 5);
      expect([await target.keys('*'), (await other.keys('*')).sort()]).toEqual([['moved'], ['large', 'lease', 'list']]);
      expect([await other.lrange('list', 0, -1), await other.strlen('large')]).toEqual([['a', 'b', 'c'], 17 << 20]);
      expect(await other.fcall('bump', 1, 'lease')).toBe(3);
      expect(Math.ceil((await other.ttl('lease')) / 600)).toBe(6);

      // A supervisor that starts it again must not overwrite what clients have written since.
      const again = await coterie(['import', '--follow', '-p', `${port}`, source.replicaUrl]);
      expect(again).toMatchObject(failure('database 0 of the cluster has 1 keys'));
    },
  );

  it('replaces its data after a full resynchronization, and can be finished without the source', SLOW, async () => {
    await source.client.config('SET', 'repl-diskless-sync', 'no');
    await write('SET flushed 1');
    await target.set('old', 1);
    const importer = follow('--replace');
    await caughtUp(importer);
    await write('FLUSHALL', 'SET deleted 1', 'RPUSH list a');
    await source.client.function('LOAD', LIBRARY);
    await caughtUp(importer);
    expect((await target.keys('*')).sort()).toEqual([`${CHECKPOINT_KEY}`, 'deleted', 'list']);

    const breaking = [
      'DEBUG CHANGE-REPL-ID',
      'CLIENT KILL TYPE replica',
      'DEL deleted',
      'FUNCTION FLUSH',
      'RPUSH list b',
    ];
    await source.client.pipeline([...breaking, 'EXPIRE list 3600'].map(line => ['call', ...line.split(' ')])).exec();
    await caughtUp(importer);
    importer.child.kill('SIGTERM');
    expect(await importer.ended).toMatchObject({ status: 1 });
    expect(importer.stderr).toContain('coterie: paused');
    expect(await coterie(['import', '--finish', '-p', `${port}`])).toMatchObject({ status: 0 });
    expect([await target.keys('*'), await target.lrange('list', 0, -1)]).toEqual([['list'], ['a', 'b']]);
    expect([await target.function('LIST'), await target.ttl('list')]).toEqual([[], expect.closeTo(3_600, -3)]);
  });

  it('keeps its keys if the source comes back without its data', SLOW, async () => {
    await write('MSET a 1 b 2 c 3', 'SET lease 1 EX 3600');
    const importer = follow();
    await caughtUp(importer);
    const restart = ['DEBUG CHANGE-REPL-ID', 'CLIENT KILL TYPE replica', 'FLUSHALL', 'SET since 1'];
    await source.client.pipeline(restart.map(line => ['call', ...line.split(' ')])).exec();
    expect(await importer.ended).toMatchObject({ status: 1 });
    expect(importer.stderr).toContain('may have lost its data in a restart: it has 1 keys, and the cluster 4');
    expect(await coterie(['import', '--finish', '-p', `${port}`])).toMatchObject({ status: 0 });
    expect([await target.dbsize(), await target.ttl('lease')]).toEqual([4, expect.closeTo(3_600, -3)]);
  });

  it.each([
    ['comes back empty', 'FLUSHALL', 'it has 0 keys, and the cluster 1201'],
    ['no longer accepts its user', 'ACL SETUSER replica off', 'WRONGPASS'],
  ])('applies all that it has received if the source %s during the load', SLOW, async (_, change, error) => {
    // Without a disk, the source would hold back its writes until the next acknowledgement.
    await write('CONFIG SET repl-diskless-sync no', 'ACL LOG RESET');
    onTestFinished(() => write('CONFIG SET repl-diskless-sync yes', 'ACL SETUSER replica on'));
    await source.client.mset(Array.from({ length: 1_200 }, (_, i) => [`key:${i}`, i]).flat());
    let resume: (() => void) | undefined;
    const proxy = await proxyTo(port, 'key:', (batch, node) => {
      if (resume === undefined) resume = () => node.write(batch);
      else node.write(batch);
    });
    const importer = follow('-p', `${proxy}`);
    await until('the load has begun', () => resume !== undefined);
    await until('the source sends writes', async () => /state=online/.test(await source.client.info('replication')));
    await write('SET later 1', 'PING');
    const restart = ['DEBUG CHANGE-REPL-ID', 'CLIENT KILL TYPE replica', change];
    await source.client.pipeline(restart.map(line => ['call', ...line.split(' ')])).exec();
    await until('the importer has reconnected', async () =>
      change === 'FLUSHALL'
        ? /cmd=replconf/.test(`${await source.client.client('LIST', 'TYPE', 'REPLICA')}`)
        : ((await source.client.acl('LOG')) as unknown[]).length > 0,
    );
    resume!();
    await until('it stops or loads again', () => importer.child.exitCode !== null || /replaces/.test(importer.stderr));
    expect(await target.get('later')).toBe('1');
    expect([(await importer.ended).status, importer.stderr]).toEqual([1, expect.stringContaining(error)]);
    expect(await coterie(['import', '--finish', '-p', `${port}`])).toMatchObject({ status: 0 });
    expect(await target.dbsize()).toBe(1_201);
  });

  it('keeps the keys of an interrupted load if the source is empty when it resumes', SLOW, async () => {
    const checkpoint = { format: 1, source: new URL(source.url).host, databases: [[0, 0]], phase: 'snapshot' };
    await target.mset('a', 1, CHECKPOINT_KEY, JSON.stringify({ ...checkpoint, hasExpiries: false }));
    const importer = follow('--map', '0=0');
    await until('it stops or loads', () => importer.child.exitCode !== null || /replaces/.test(importer.stderr));
    expect([importer.stderr, await target.get('a')]).toEqual([expect.stringContaining('it has 0 keys'), '1']);
  });

  it('replaces the data of a keyspace at maxmemory, and waits for memory without losing its place', SLOW, async () => {
    await target.set('old', Buffer.alloc(2 << 20));
    await target.config('SET', 'maxmemory', '1mb');
    onTestFinished(async () => void (await target.config('SET', 'maxmemory', '0')));
    const importer = follow('--replace');
    await caughtUp(importer);
    await source.client
      .multi()
      .incr('n')
      .set('large', Buffer.alloc(2 << 20))
      .exec();
    await until('it reports the limit', () => importer.stderr.includes('OOM'));
    await target.config('SET', 'maxmemory', '0');
    await caughtUp(importer);
    expect([await target.exists('old'), await target.get('n'), await target.strlen('large')]).toEqual([
      0,
      '1',
      2 << 20,
    ]);
  });

  it('refuses a keyspace with a default TTL', SLOW, async () => {
    const cache = await startCluster(1, withConfig('keyspaces: [{ db: 0, name: cache, policy: strong, ttl: 1h }]'));
    const importer = follow('-p', `${cache.port}`);
    expect(await importer.ended).toMatchObject({ status: 1 });
    expect(importer.stderr).toContain('keyspace cache has a ttl');
  });

  it('stops at a write that fails in the cluster, and does not resume after it', SLOW, async () => {
    const importer = follow();
    await caughtUp(importer);
    await target.set('k', 'text');
    await write('RPUSH k a');
    expect(await importer.ended).toMatchObject({ status: 1 });
    expect(importer.stderr).toContain('the cluster cannot run RPUSH "k": WRONGTYPE');
    expect(await follow().ended).toMatchObject({ status: 1 });
    await caughtUp(follow('--replace'));
    expect(await target.lrange('k', 0, -1)).toEqual(['a']);
  });

  it('cuts over although its output is closed, as by the Ctrl-C that ends a tee', SLOW, async () => {
    await write('SET k 1 EX 3600');
    const importer = follow();
    await caughtUp(importer);
    for (const pipe of [importer.child.stdout!, importer.child.stderr!]) pipe.destroy();
    importer.child.kill('SIGINT');
    expect(await importer.ended).toMatchObject({ status: 0 });
    expect([await target.keys('*'), await target.ttl('k')]).toEqual([['k'], expect.closeTo(3_600, -3)]);
  });

  it('does not claim the writes to other databases or evicted keys, and is not exported meanwhile', SLOW, async () => {
    await target.config('SET', 'maxmemory-policy', 'allkeys-lru');
    onTestFinished(async () => void (await target.config('SET', 'maxmemory-policy', 'noeviction')));
    await write('SELECT 6', 'SET early 1', 'SELECT 0');
    const importer = follow('--map', '0=2,1=4');
    await caughtUp(importer);
    await write('SELECT 7', 'SET late 1', 'SELECT 8', 'PUBLISH a b', 'SELECT 0');
    await caughtUp(importer);

    const exporting = (map: string) => coterie(['export', '-p', `${port}`, '--map', map, join(temporaryDir(), 'f')]);
    expect(await exporting('4=0')).toMatchObject(failure('has not ended'));
    expect(await exporting('3=0')).toMatchObject({ status: 0 });
    const saving = promisify(execFile)(REDIS_CLI, ['-p', `${port}`, '--rdb', join(temporaryDir(), 'f')]);
    await expect(saving).rejects.toMatchObject({ code: 1 });

    importer.child.kill('SIGTERM');
    await importer.ended;
    expect(importer.stderr).toMatch(/the keyspace evicts.*not imported: the writes to database 7/s);
    expect((await coterie(['import', '--finish', '-p', `${port}`, '--map', '0=2,1=4'])).stdout).toMatch(
      /offset \d+, except to database 6 [^,]+, except to database 7 [^,]+, except what it has evicted/,
    );
  });

  it('works for a user of the cluster with one database and the documented permissions', SLOW, async () => {
    const keys = ['~app:*', '~coterie:import-checkpoint', '~coterie-restore:*'];
    const commands = [
      '+@read',
      '+@write',
      '+publish',
      '&*',
      '+select',
      '+@transaction',
      '+coterie|keyspaces',
      '+coterie|deliffailed',
    ];
    await target.call('ACL', 'SETUSER', 'tenant', 'on', '>secret', 'db=4', ...keys, ...commands);
    await write('SET app:early 1 EX 3600');
    const importer = follow('--map', '0=4', '--user', 'tenant', '-a', 'secret');
    await caughtUp(importer);
    await write('SET app:late 1');
    await caughtUp(importer);
    importer.child.kill('SIGINT');
    await importer.ended;
    expect(importer.stdout, importer.stderr).toContain('safe to switch');
  });

  it('is not picked by a FAILOVER, which would block the writes of the source for good', SLOW, async () => {
    const importer = follow();
    await caughtUp(importer);
    onTestFinished(() => write('FAILOVER ABORT').catch(() => {}));
    await write('SET k 1');
    const offset = await source.info('master_repl_offset');
    await until('the write is acknowledged', async () => (await source.acknowledged()) >= offset - 1);
    await write('FAILOVER TIMEOUT 100');
    const state = async () => /master_failover_state:(\S+)/.exec(await source.client.info('replication'))![1];
    await until('the source has decided', async () => (await state()) !== 'waiting-for-sync');
    expect(await state()).toBe('no-failover');
  });

  it('lets a source shut down, which waits for the exact offset', SLOW, async () => {
    const options = ['--shutdown-timeout', '3600', '--repl-ping-replica-period', '3600'];
    const servers = await Promise.all([startRedis(options), startRedis(options)]);
    const urls = [servers[0].url, servers[1].replicaUrl];
    await Promise.all(
      servers.map(async (server, i) => {
        startCoterie(['import', '--follow', '-p', `${port}`, '--map', `0=${i}`, urls[i]!]);
        await until('it follows', async () => (await server.client.incr('n')) > 0 && (await server.acknowledged()) > 0);
        const admin = new RespConnection({ host: '127.0.0.1', port: server.port });
        server.client.disconnect();
        await expect(admin.send([['SHUTDOWN', 'NOSAVE']], 60_000)).rejects.toThrow(/closed|ECONNRESET/);
      }),
    );
  });

  it('does not take a replica that has lost its master for idle', async () => {
    const link = new ReplicaLink(parseRedisUrl(source.url, {}, {}), undefined, '', { began() {}, log() {} });
    expect(await link.probe()).toBeDefined();
    const [unused] = await freePorts(1);
    await write(`REPLICAOF 127.0.0.1 ${unused}`);
    onTestFinished(() => write('REPLICAOF NO ONE'));
    expect(await link.probe()).toBeUndefined();
  });

  it('cuts over from a source that cannot save, and so replies MISCONF to PING', async () => {
    const dir = temporaryDir();
    const failing = await RedisServer.start(['--dir', dir, '--save', '3600 1']);
    onTestFinished(async () => {
      await failing.client.config('SET', 'save', '');
      await failing.stop();
    });
    mkdirSync(join(dir, 'dump.rdb'));
    await failing.client.bgsave();
    await until('it refuses PING', async () => /MISCONF/.test(await failing.client.ping().catch(String)));
    const link = new ReplicaLink(parseRedisUrl(failing.url, {}, {}), undefined, '', { began() {}, log() {} });
    expect(await link.probe()).toBeDefined();
  });

  it('names the permissions if the source refuses replication', SLOW, async () => {
    await source.client.acl('SETUSER', 'replica', '-psync');
    onTestFinished(async () => void (await source.client.acl('SETUSER', 'replica', '+psync')));
    const importer = follow();
    expect(await importer.ended).toMatchObject({ status: 1 });
    expect(importer.stderr).toMatch(/^coterie: \S+ refuses replication \(NOPERM .*\+psync \+replconf \+ping.*\n$/);
  });

  it('is not needed for a replica user, or one that may only scan, to import once', SLOW, async () => {
    await write('SET k 1 EX 3600', 'ACL SETUSER scanner on >secret ~* +scan +dump +pttl');
    for (const user of ['replica', 'scanner']) {
      await target.flushall();
      const { status } = await cluster.cli('import', `redis://${user}:secret@127.0.0.1:${source.port}/0`);
      expect([status, await target.ttl('k')]).toEqual([0, expect.closeTo(3_600, -3)]);
    }
  });

  it('and coterie export reproduce a Redis through a lost connection and a crash of the leader', SLOW, async () => {
    await roundTrip({ keys: 300, log: () => {} });
  });
});
