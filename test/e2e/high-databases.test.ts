import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { coterie } from '../cli/coterie-process.ts';
import { SLOW } from '../support/long.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { TestCluster } from './test-cluster.ts';

it('the keys of 64 databases are backed up and restored', SLOW, async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const flags = ['--preset', 'redis', '--databases', '64'];
  const source = await TestCluster.start(1, [...flags, '--data-dir', join(directory, 'n1')]);
  onTestFinished(() => source.stop());
  const fill = `for db = 0, 63 do redis.call('SELECT', db) redis.call('SET', 'k', db) end
    for i = 1, 3000 do redis.call('RPUSH', 'list', i) end`;
  await source.client(0).eval(fill, 0);
  const path = String(await source.client(0).call('COTERIE', 'BACKUP', 'all'));
  const target = await TestCluster.start(1, flags);
  onTestFinished(() => target.stop());
  expect(await coterie(['restore', '-p', String(target.nodes[0]!.port), '--from', path])).toMatchObject({ status: 0 });
  for (const db of [15, 16, 17, 63]) expect(await target.client(0, db).get('k')).toBe(String(db));
  expect(await target.client(0, 63).lindex('list', -1)).toBe('3000');
  await expect(target.client(0).select(64)).rejects.toThrow('DB index is out of range');
});
