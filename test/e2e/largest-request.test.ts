import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { CoterieProcess, coterie } from '../cli/coterie-process.ts';
import { temporaryDir } from '../cli/server-process.ts';
import { freePorts } from '../support/free-ports.ts';
import { SLOW } from '../support/long.ts';
import { TestCluster, TestNode } from './test-cluster.ts';

/** Leaves a node 64 MiB of working memory. */
const SMALL_CONTAINER = { NODE_OPTIONS: '--import=data:text/javascript,process.constrainedMemory=()=>192*2**20' };

it('a node restores its own JSON document that has outgrown the largest request', SLOW, async () => {
  const port = String((await freePorts(1))[0]);
  const flags = ['--bind', '127.0.0.1', '--dir', temporaryDir(), '--port', port, '--appendonly', 'yes'];
  const server = new CoterieProcess(['server', ...flags], SMALL_CONTAINER);
  onTestFinished(async () => void (await server.end('SIGKILL')));
  await server.printed(/Ready to accept connections/);
  const client = new Redis(Number(port), '127.0.0.1');
  onTestFinished(() => client.disconnect());
  await client.call('JSON.SET', 'k', '$', '[]');
  for (let i = 0; i < 12; i++) await client.call('JSON.ARRAPPEND', 'k', '$', `"${'x'.repeat(1 << 20)}"`);
  const backup = String(await client.call('COTERIE', 'BACKUP', 'b'));
  await client.del('k');
  expect(await coterie(['restore', '--port', port, '--from', backup])).toMatchObject({ status: 0 });
  expect([await client.call('JSON.ARRLEN', 'k'), await client.ttl('k'), await client.dbsize()]).toEqual([12, -1, 1]);
});

it('a cluster leaves room for the requests of other nodes, and restores a string that is larger', SLOW, async () => {
  const [port, otherPort, ...busPorts] = await freePorts(4);
  const flags = ['--preset', 'redis', '--join', busPorts.map(each => `127.0.0.1:${each}`).join()];
  const cluster = new TestCluster(
    [port!, otherPort!].map(
      (each, i) =>
        new TestNode(`n${i}`, each, busPorts[i]!, [...flags, '--data-dir', `${temporaryDir()}/data`], SMALL_CONTAINER),
    ),
  );
  onTestFinished(() => cluster.stop());
  for (const node of cluster.nodes) node.start();
  await cluster.untilWhole();
  const client = new Redis(port!, '127.0.0.1');
  onTestFinished(() => client.disconnect());
  const value = Buffer.alloc(8 << 20, 'seven b');
  for (const half of [value.subarray(0, 4 << 20), value.subarray(4 << 20)]) await client.append('k', half);
  await expect(client.set('k', value)).rejects.toThrow('needs at least 97 MiB of working memory');
  const backup = String(await client.call('COTERIE', 'BACKUP', 'b'));
  await client.del('k');
  expect(await coterie(['restore', '--port', String(port), '--from', backup])).toMatchObject({ status: 0 });
  expect((await client.getBuffer('k'))?.equals(value)).toBe(true);
});
