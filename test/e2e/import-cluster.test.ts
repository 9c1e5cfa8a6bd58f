// @module-tag slow

import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { hashTagOf, slotOf } from '../../src/protocol/redis/slots.ts';
import { type CoterieProcess, coterie, failure, startCoterie } from '../cli/coterie-process.ts';
import { run, send } from '../cli/server-process.ts';
import { hasRedis, RedisProcess } from '../commands/redis-process.ts';
import { freePorts } from '../support/free-ports.ts';
import { DEADLINE_MS, until } from '../support/until.ts';
import { deliverLate, proxyTo } from './request-proxy.ts';
import { PRESET, sharedCluster } from './test-cluster.ts';

const KEYS = Array.from({ length: 200 }, (_, i) => `key${i}`);
const HALF = 8_192;

describe.runIf(hasRedis())('coterie import from a Redis Cluster', () => {
  const servers: RedisProcess[] = [];
  const target = sharedCluster(1, [PRESET, '--shards', '3']);
  let port: number;
  let [first, second, replica] = [0, 0, 0];

  const asAdmin = async (at: number, ...lines: readonly string[]) => (await run(at, 'AUTH secret', ...lines)).at(-1);
  const importFrom = (from: number, user = '', flags = ['--cluster']) =>
    coterie(['import', '-p', `${port}`, ...flags, `redis://${user}:secret@127.0.0.1:${from}`]);

  beforeAll(async () => {
    const ports = await freePorts(6);
    [first, second, replica] = ports as [number, number, number];
    for (let i = 0; i < 3; i++) {
      const options = `--bind 127.0.0.1 --port ${ports[i]} --cluster-port ${ports[3 + i]} --cluster-enabled yes --requirepass secret --masterauth secret --repl-diskless-sync-delay 0 --enable-debug-command yes`;
      servers.push(await RedisProcess.start(...options.split(' ')));
      await asAdmin(
        ports[i]!,
        `CLUSTER SET-CONFIG-EPOCH ${i + 1}`,
        'ACL SETUSER scanner on >secret ~* +@all -sync -psync -info',
        'ACL SETUSER blind on >secret ~* +@all -cluster',
      );
      for (let other = 0; other < i; other++)
        await asAdmin(ports[i]!, `CLUSTER MEET 127.0.0.1 ${ports[other]} ${ports[3 + other]}`);
    }
    await asAdmin(first, `CLUSTER ADDSLOTSRANGE 0 ${HALF - 1}`);
    await asAdmin(second, `CLUSTER ADDSLOTSRANGE ${HALF} ${2 * HALF - 1}`);
    port = target.port;
    for (const each of [first, second, replica])
      await until('the Redis Cluster is up', async () =>
        /cluster_state:ok/.test(String(await asAdmin(each, 'CLUSTER INFO'))),
      );
    await asAdmin(replica, `CLUSTER REPLICATE ${await asAdmin(first, 'CLUSTER MYID')}`);
    // Each master redirects the keys of the other.
    for (const each of [first, second]) await asAdmin(each, ...KEYS.map(key => `SET ${key} ${key}`));
  });
  afterAll(() => Promise.all(servers.map(server => server.stop())));
  beforeEach(() => run(port, 'FLUSHALL'));

  it.each(['default', 'scanner'])('reads all masters, given any node and the user %s', async user => {
    expect(await importFrom(replica, user)).toMatchObject({ status: 0, stdout: expect.stringContaining(': 200 keys') });
    expect(await run(port, `MGET ${KEYS.join(' ')}`, 'DBSIZE')).toEqual([KEYS, KEYS.length]);
  });

  it('reads one master without --cluster, and says so', async () => {
    expect(await importFrom(first, 'blind')).toMatchObject(failure('without --cluster'));
    expect(await importFrom(first, 'blind', [])).toMatchObject({
      status: 0,
      stderr: expect.stringContaining('--cluster reads all'),
    });
    expect(await run(port, 'DBSIZE')).toEqual([KEYS.filter(key => slotOf(Buffer.from(key)) < HALF).length]);
  });

  it('refuses while a slot migrates, and reports a key that an aborted migration has left', async () => {
    const importing = `CLUSTER SETSLOT 0 IMPORTING ${await asAdmin(first, 'CLUSTER MYID')}`;
    onTestFinished(
      async () => void (await asAdmin(second, importing, 'ASKING', `DEL ${hashTagOf(0)}`, 'CLUSTER SETSLOT 0 STABLE')),
    );
    await asAdmin(second, importing, 'ASKING', `SET ${hashTagOf(0)} stray`);
    expect(await importFrom(first)).toMatchObject(failure(`${second} is migrating a slot`));
    await asAdmin(second, 'CLUSTER SETSLOT 0 STABLE');
    expect(await importFrom(first)).toMatchObject(failure('does not own their slot'));
    expect(await run(port, 'DBSIZE')).toEqual([KEYS.length]);
  });

  describe('with --follow', () => {
    const [low, high] = [hashTagOf(5), hashTagOf(HALF + 5)];
    const follow = (to = port, ...flags: readonly string[]): CoterieProcess =>
      startCoterie(['import', '-p', `${to}`, '--follow', '--cluster', ...flags, `redis://:secret@127.0.0.1:${first}`]);
    const loadLibrary = (at: number, name: string) =>
      send(
        at,
        ['AUTH', 'secret'],
        ['FUNCTION', 'LOAD', `#!lua name=${name}\nredis.register_function('${name}', function() return 7 end)`],
      );
    const inSync = (process: CoterieProcess) =>
      Promise.all([first, second].map(each => process.printed(new RegExp(`${each} in sync`))));

    it('applies each write once through a crash within a batch, and flushes only the slots of one master', async () => {
      const crashed = Promise.withResolvers<void>();
      const proxy = await proxyTo(port, 'INCRBY', (batch, node) => {
        interrupted.child.kill('SIGKILL');
        crashed.resolve(deliverLate(batch, node));
      });
      const interrupted = follow(proxy);
      await inSync(interrupted);
      await asAdmin(first, `INCRBY ${low} 1`);
      await crashed.promise;
      await asAdmin(first, `INCRBY ${low} 10`, `EXPIRE ${low} 1000`);
      await asAdmin(second, 'FLUSHALL', `RPUSH ${high} a b`);
      const resumed = follow();
      await inSync(resumed);
      resumed.child.kill('SIGINT');
      expect(await resumed.ended, resumed.stderr).toMatchObject({ status: 0 });
      expect(resumed.stderr).not.toContain('loading a snapshot');
      const [ttl, ...rest] = await run(port, `TTL ${low}`, `GET ${low}`, `LRANGE ${high} 0 -1`, 'DBSIZE');
      expect(ttl).toSatisfy((seconds: number) => seconds > 0 && seconds <= 1000);
      expect(rest).toEqual(['11', ['a', 'b'], Number(await asAdmin(first, 'DBSIZE')) + 1]);
    });

    it('keeps the functions of one master when another sends a new snapshot', async () => {
      await loadLibrary(first, 'g');
      const process = follow();
      await inSync(process);
      await asAdmin(second, 'DEBUG CHANGE-REPL-ID', 'CLIENT KILL TYPE replica', `SET ${high}resynced 1`);
      await until('the snapshot is loaded', async () => (await run(port, `EXISTS ${high}resynced`))[0] === 1);
      expect(process.stderr).toContain('which replaces the data');
      expect(await run(port, 'FCALL g 0')).toEqual([7]);
    });

    describe('--finish', () => {
      const finish = (...args: readonly string[]) =>
        coterie(['import', '-p', `${port}`, '--finish', '--cluster', ...args]);
      const finishChecked = () => finish(`redis://:secret@127.0.0.1:${first}`);
      const moveEmptySlot = async (from: number, to: number): Promise<void> => {
        const move = `CLUSTER SETSLOT 2 NODE ${await asAdmin(to, 'CLUSTER MYID')}`;
        await asAdmin(to, `CLUSTER SETSLOT 2 IMPORTING ${await asAdmin(from, 'CLUSTER MYID')}`, move);
        await until('the former master has heard of the move', async () =>
          String(await asAdmin(from, `GET ${hashTagOf(2)}`)).startsWith('-MOVED'),
        );
      };

      beforeEach(async () => {
        const process = follow();
        await inSync(process);
        process.child.kill('SIGTERM');
        await process.ended;
      });

      it('needs the source, and ends the import if no slot has moved', async () => {
        expect(await finish()).toMatchObject(failure('give the redis:// URL', 2));
        expect(await finishChecked()).toMatchObject({ status: 0 });
        expect(await finishChecked()).toMatchObject(failure('holds no import'));
      });

      it('refuses after a move that the import has not seen, even there and back, unless forced', async () => {
        await moveEmptySlot(first, second);
        expect(await finishChecked()).toMatchObject(failure('have moved'));
        await moveEmptySlot(second, first);
        expect(await finishChecked()).toMatchObject(failure('cut over with --follow'));
        expect(await finish('--force')).toMatchObject({ status: 0, stderr: expect.stringContaining('may be missing') });
      });
    });

    it('replaces old keys, loads functions, and stops for good when a slot migrates', async () => {
      await run(port, 'SET old 1');
      await asAdmin(first, `SET ${low} moves`);
      for (const each of [first, second]) await loadLibrary(each, 'f');
      const process = follow(port, '--replace');
      await inSync(process);
      expect(await run(port, 'EXISTS old', 'FCALL f 0')).toEqual([0, 7]);
      const importing = `CLUSTER SETSLOT 5 IMPORTING ${await asAdmin(first, 'CLUSTER MYID')}`;
      await asAdmin(second, importing);
      onTestFinished(async () => void (await asAdmin(second, 'ASKING', `DEL ${low}`, 'CLUSTER SETSLOT 5 STABLE')));
      expect(await asAdmin(first, `MIGRATE 127.0.0.1 ${second} ${low} 0 ${DEADLINE_MS} AUTH secret`)).toBe('OK');
      expect(await process.ended).toMatchObject({ status: 1 });
      expect(await coterie(['import', '-p', `${port}`, '--finish', '--cluster'])).toMatchObject(failure('have moved'));
    });
  });

  it('fails if a slot has moved meanwhile', async () => {
    const move = `CLUSTER SETSLOT 1 NODE ${await asAdmin(second, 'CLUSTER MYID')}`;
    const proxy = await proxyTo(first, 'SYNC', async (batch, node) => {
      for (const each of [second, first]) await asAdmin(each, move);
      node.write(batch);
    });
    expect(await importFrom(proxy)).toMatchObject(failure('have moved meanwhile'));
  });

  it('refuses a slot without a master', async () => {
    await asAdmin(second, `CLUSTER DELSLOTS ${HALF}`);
    onTestFinished(async () => void (await asAdmin(second, `CLUSTER ADDSLOTS ${HALF}`)));
    expect(await importFrom(first)).toMatchObject(failure(`slot ${HALF} of the Redis Cluster has 0 masters`));
  });
});
