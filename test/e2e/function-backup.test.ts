// @module-tag slow

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { coterie } from '../cli/coterie-process.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { TestCluster } from './test-cluster.ts';

const LIBRARY = `#!lua name=counts
redis.register_function('count', function(keys) return redis.call('INCR', keys[1]) end)`;

it('functions survive a restart, and come back from a backup', async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const options = ['--data-dir', join(directory, 'n1')];
  const before = await TestCluster.start(1, options);
  onTestFinished(() => before.stop());
  expect(await before.client(0, 3).call('FUNCTION', 'LOAD', LIBRARY)).toBe('counts');
  expect(await before.client(0, 3).call('FCALL', 'count', '1', 'n')).toBe(1);
  await before.client(0, 3).save();
  await before.stop();

  const source = await TestCluster.start(1, options);
  onTestFinished(() => source.stop());
  expect(await source.client(0, 3).call('FCALL', 'count', '1', 'n')).toBe(2);
  const backup = (await source.client(0).call('COTERIE', 'BACKUP', 'one')) as string;

  const target = await TestCluster.start(1);
  onTestFinished(() => target.stop());
  const { status, stderr } = await coterie(['restore', '-p', String(target.nodes[0]!.port), '--from', backup]);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  expect(await target.client(0, 3).call('FCALL', 'count', '1', 'n')).toBe(3);
});
