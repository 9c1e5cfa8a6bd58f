import { chmodSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { createClient } from 'redis';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { SystemAclFile } from '../../src/io/config/system-acl-file.ts';
import { CoterieProcess } from '../cli/coterie-process.ts';
import { clientOf } from '../support/clients.ts';
import { SLOW } from '../support/long.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { until } from '../support/until.ts';
import { ON_DISK, sharedCluster } from './test-cluster.ts';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true, force: true }));

function fileWith(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

describe('Three nodes with disks and an aclfile', () => {
  const FILE = 'user ann on >Zoë ~ann:* +@all -migrate -module +psync\n';
  const cluster = sharedCluster(3, ({ name }) => [ON_DISK, '--aclfile', fileWith(`${name}.acl`, FILE)]);

  function as(username: string, password: string, node: number): Redis {
    return clientOf(cluster.nodes[node]!.port, { username, password, retryStrategy: () => null }).on('error', () => {});
  }

  it('keep the cache of node-redis fresh, whichever node is written to', SLOW, async () => {
    const url = `redis://127.0.0.1:${cluster.port}/1`;
    const client = await createClient({ url, RESP: 3, clientSideCache: {} }).connect();
    onTestFinished(() => client.destroy());
    await cluster.client(1, 1).set('price', '1');
    await until(
      'it is read from the cache',
      async () => (await client.get('price')) === '1' && client.clientSideCache!.stats().hitCount > 0,
    );
    await cluster.client(2, 1).set('price', '2');
    await until('the cache has the new value', async () => (await client.get('price')) === '2');
  });

  it('show the monitor of ioredis the commands of all nodes', SLOW, async () => {
    const monitor = await cluster.client(0).monitor();
    onTestFinished(() => monitor.disconnect());
    const seen: string[] = [];
    monitor.on('monitor', (_time: string, args: string[], _source: string, db: string) => seen.push(`${db} ${args}`));
    await cluster.client(2, 3).set('seen', 'a b');
    await until('it is shown', () => seen.includes('3 set,seen,a b'));
  });

  it('have the users that they have acknowledged after all were killed', SLOW, async () => {
    await cluster.client(0).call('ACL', 'SETUSER', 'bob', 'on', '>b', '+ping', '+info');
    await cluster.client(0).call('ACL', 'SETUSER', 'ann', '-get');
    await cluster.restart('SIGKILL');
    expect(await as('bob', 'b', 2).ping()).toBe('PONG');
    await expect(as('ann', 'Zoë', 1).get('ann:1')).rejects.toThrow(/^NOPERM/);
  });

  it('write their files at ACL SAVE, and read them at ACL LOAD', SLOW, async () => {
    const path = join(directory, 'n3.acl');
    chmodSync(path, 0o660);
    expect(await cluster.client(0).call('ACL', 'SAVE')).toBe('OK');
    expect(readFileSync(path, 'utf8')).toMatch(/^user ann on sanitize-payload #.*\nuser bob .*\nuser default .*\n$/);
    expect(statSync(path).mode & 0o777).toBe(0o660);
    for (const { name } of cluster.nodes) fileWith(`${name}.acl`, FILE);
    expect(await cluster.client(1).call('ACL', 'LOAD')).toBe('OK');
    expect(await cluster.client(2).call('ACL', 'USERS')).toEqual(['ann', 'default']);
  });
});

describe('An aclfile', () => {
  const TEXT = 'user ann on >Zoë\r\n';

  it.each([
    ['with a byte-order mark', Buffer.from(`\uFEFF${TEXT}`)],
    ['in UTF-16', Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
  ])('%s reads like a clean one', (_, bytes) => {
    expect(new SystemAclFile(fileWith('saved.acl', bytes)).read()).toEqual(Buffer.from(TEXT));
  });

  it.each([
    [Buffer.from(TEXT, 'latin1'), 'line 1: not UTF-8, perhaps a legacy code page; save the file as UTF-8'],
    ['\nuser ann +gett', 'line 2: +gett: Unknown command or category name in ACL'],
    [undefined, 'cannot be read (ENOENT); expected a file with users'],
  ])('that is invalid aborts the start with one line', SLOW, async (content, reason) => {
    const path = content === undefined ? join(directory, 'missing') : fileWith('wrong.acl', content);
    const node = new CoterieProcess(['start', '--port', '0', '--aclfile', path]);
    expect((await node.ended).status).toBe(2);
    expect(node.stderr).toBe(`coterie: aclfile ${path}: ${reason}\n`);
  });
});
