import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { LevelStore } from '../../src/io/disk/level-store.ts';
import { coterie } from '../cli/coterie-process.ts';
import { TestCluster } from './test-cluster.ts';

/** Some look like hashes and lists of later versions. */
const STRINGS: Readonly<Record<string, string>> = {
  plain: 'a string and more',
  number: '42',
  expires: 'later',
  empty: '',
  'b\0\xff\r\n': '\0\xfe\x02\x01',
  'like-a-tree': '\x02\x01\0\0\0',
  'like-a-small-list': '\0\x01\0\x01a',
  large: `${'\0'.repeat(5_000)}end`,
  'by-script': 'yes',
};
const EXPIRES_AT_MS = 4_102_444_800_000;

let directory: string;
let cluster: TestCluster | undefined;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'coterie-old-'));
});
afterEach(async () => {
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

/** Unpacks the data directory and a backup of one node, as that version (commit 466073c or e1e7a1d) has left them. */
function unpack(version: '0.1.0' | '0.2.0'): void {
  execFileSync('tar', ['-xzf', join(import.meta.dirname, `version-${version}.tar.gz`), '-C', directory]);
}

async function expectStrings(client: Redis): Promise<void> {
  const keys = await client.keysBuffer('*');
  expect(keys.map(key => key.toString('latin1')).sort()).toEqual(Object.keys(STRINGS).sort());
  for (const [name, value] of Object.entries(STRINGS)) {
    const key = Buffer.from(name, 'latin1');
    expect(await client.type(key), name).toBe('string');
    expect((await client.getBuffer(key))!.toString('latin1'), name).toBe(value);
    expect(await client.pexpiretime(key), name).toBe(name === 'expires' ? EXPIRES_AT_MS : -1);
  }
}

async function schemaOf(path: string): Promise<number> {
  const store = (await LevelStore.open(path)) as LevelStore;
  await store.close();
  return store.schema;
}

it('a node goes on with the data directory of 0.1.0, and gets the keyspaces that came later', async () => {
  unpack('0.1.0');
  cluster = await TestCluster.start(1, ['--data-dir', join(directory, 'data')]);
  for (const db of [0, 1]) await expectStrings(cluster.client(0, db));
  expect(await cluster.client(0).call('COTERIE', 'GROUPS', 'FOUND', '3')).toBe('OK');
  for (const db of [0, 1, 2, 3]) expect(await cluster.client(0, db).hset('hash', 'field', 'value')).toBe(1);
});

it('a node goes on with the data directory of 0.2.0, which keeps its schema version until there is a collection, and a field', async () => {
  unpack('0.2.0');
  const options = ['--data-dir', join(directory, 'data')];
  const store = join(directory, 'data', 'store');
  cluster = await TestCluster.start(1, options);
  await expectStrings(cluster.client(0, 3));
  expect(await cluster.client(0, 1).get('quorum')).toBe('yes');
  expect(await cluster.client(0).get('eventual')).toBe('yes');
  await cluster.client(0, 3).set('plain', STRINGS['plain']!);
  // These write no field.
  expect([await cluster.client(0).hgetall('hash'), await cluster.client(0).hdel('hash', 'field')]).toEqual([{}, 0]);
  await cluster.client(0).del('hash');
  await cluster.client(0).save();
  await cluster.stop();
  expect(await schemaOf(store)).toBe(2);

  cluster = await TestCluster.start(1, options);
  await cluster.client(0, 3).rpush('list', 'a', 'b');
  // Until then only the log has it, which is run again after a start.
  await cluster.client(0).save();
  await cluster.stop();
  expect(await schemaOf(store)).toBe(3);
  cluster = await TestCluster.start(1, options);
  expect(await cluster.client(0, 3).lrange('list', 0, -1)).toEqual(['a', 'b']);
  await cluster.client(0, 3).del('list');
  await expectStrings(cluster.client(0, 3));

  await cluster.client(0).hset('hash', 'field', 'value');
  const backup = (await cluster.client(0).call('COTERIE', 'BACKUP', 'fields')) as string;
  await cluster.stop();
  expect([await schemaOf(store), await schemaOf(backup)]).toEqual([4, 4]);
});

it.each([
  ['0.1.0', 1, 'quorum'],
  ['0.2.0', 3, 'strong'],
] as const)('a backup of %s is restored', async (version, db, name) => {
  unpack(version);
  cluster = await TestCluster.start(1);
  const port = String(cluster.nodes[0]!.port);
  const { status, stdout, stderr } = await coterie(['restore', '-p', port, '--from', join(directory, 'backup')]);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  expect(stdout).toContain(`keyspace ${db} (${name}): ${Object.keys(STRINGS).length} keys\n`);
  await expectStrings(cluster.client(0, db));
});
