// @module-tag slow

import { expect, it } from 'vitest';
import { ON_DISK, startCluster } from './test-cluster.ts';

const LIBRARY = `#!lua name=counts
redis.register_function('count', function(keys) return redis.call('INCR', keys[1]) end)`;

it('functions survive a restart, and come back from a backup', async () => {
  const cluster = await startCluster(1, ON_DISK);
  expect(await cluster.client(0, 3).call('FUNCTION', 'LOAD', LIBRARY)).toBe('counts');
  expect(await cluster.client(0, 3).call('FCALL', 'count', '1', 'n')).toBe(1);
  await cluster.client(0, 3).save();
  await cluster.restart('SIGKILL');
  expect(await cluster.client(0, 3).call('FCALL', 'count', '1', 'n')).toBe(2);
  const backup = await cluster.backUp('one');

  const target = await startCluster(1);
  await target.restore(backup);
  expect(await target.client(0, 3).call('FCALL', 'count', '1', 'n')).toBe(3);
});
