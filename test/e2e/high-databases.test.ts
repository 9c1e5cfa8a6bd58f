import { expect, it } from 'vitest';
import { SLOW } from '../support/long.ts';
import { ON_DISK, startCluster } from './test-cluster.ts';

it('the keys of 64 databases are backed up and restored', SLOW, async () => {
  const flags = ['--preset', 'redis', '--databases', '64'];
  const source = await startCluster(1, [flags, ON_DISK]);
  const fill = `for db = 0, 63 do redis.call('SELECT', db) redis.call('SET', 'k', db) end
    for i = 1, 3000 do redis.call('RPUSH', 'list', i) end`;
  await source.client(0).eval(fill, 0);
  const path = await source.backUp('all');
  const target = await startCluster(1, flags);
  expect(await target.cli('restore', '--from', path)).toMatchObject({ status: 0 });
  for (const db of [15, 16, 17, 63]) expect(await target.client(0, db).get('k')).toBe(String(db));
  expect(await target.client(0, 63).lindex('list', -1)).toBe('3000');
  await expect(target.client(0).select(64)).rejects.toThrow('DB index is out of range');
});
