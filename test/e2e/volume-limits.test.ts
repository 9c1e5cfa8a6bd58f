// @module-tag slow
// @module-tag heavy

import { randomBytes } from 'node:crypto';
import { statfsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { preallocatedSegmentsIn } from '../../src/io/disk/space/preallocated-segments.ts';
import { temporaryDir } from '../cli/server-process.ts';
import { mayFormat, mayMount, SmallFileSystem } from '../support/small-file-system.ts';
import { until } from '../support/until.ts';
import { startCluster, type TestCluster } from './test-cluster.ts';

const MIB = 1 << 20;
const VALUE = randomBytes(20_000);

function mount(bytes: number, format?: 'ext4' | 'btrfs'): SmallFileSystem {
  const volume = new SmallFileSystem(join(temporaryDir(), 'volume'), bytes, format);
  onTestFinished(() => volume.unmount());
  return volume;
}

async function startIn(path: string): Promise<TestCluster> {
  const cluster = await startCluster(1, ['--data-dir', join(path, 'data')]);
  await until('it has its reserve', () => preallocatedSegmentsIn(join(path, 'data/store')).length > 1);
  return cluster;
}

/**
 * Writes until that is refused. Then the node must delete, restart, and take writes again after a flush.
 *
 * @param setLimit is called after the first write, because the node may refuse the very next one.
 */
async function expectFullDisk(
  cluster: TestCluster,
  setLimit = (): void => {},
  liftLimit = (): void => {},
): Promise<void> {
  const [node, client] = [cluster.nodes[0]!, cluster.client(0, 3)];
  let [count, reply]: [number, string] = [1, await client.set('k0', VALUE)];
  setLimit();
  while (reply === 'OK') reply = await client.set(`k${count++}`, VALUE).catch(String);
  expect(reply).toContain('MISCONF No disk space');
  expect(await client.del('k0')).toBe(1);
  // Each start needs a new file.
  for (let restarts = 0; restarts < 4; restarts++) {
    await cluster.restart('SIGKILL', [node]);
  }
  const restarted = cluster.client(0, 3);
  expect(await restarted.dbsize()).toBe(count - 2);
  expect(await restarted.flushall()).toBe('OK');
  liftLimit();
  await until('writes resume', async () => (await restarted.set('k', VALUE).catch(String)) === 'OK');
}

it.runIf(mayFormat('btrfs'))('a quota is a full disk', async () => {
  const volume = mount(512 * MIB, 'btrfs');
  volume.addQuota(join(volume.path, 'limited'), 48 * MIB);
  await expectFullDisk(await startIn(join(volume.path, 'limited')));
});

it.runIf(mayMount)('a volume without free inodes is a full disk', async () => {
  const volume = mount(256 * MIB);
  const cluster = await startIn(volume.path);
  const leaveOneInode = (): void => {
    const { files, ffree } = statfsSync(volume.path);
    volume.limitInodes(files - ffree + 1);
  };
  await expectFullDisk(cluster, leaveOneInode, () => volume.limitInodes(1_000));
});

it.runIf(mayFormat('ext4'))('a frozen volume stops writes to a batched keyspace, and no reads', async () => {
  const volume = mount(128 * MIB, 'ext4');
  const client = (await startIn(volume.path)).client(0, 0);
  expect(await client.set('k', 'before')).toBe('OK');
  expect(await client.save()).toBe('OK');
  const thaw = volume.freeze();
  onTestFinished(thaw);
  await until('writes fail', async () => (await client.set('other', 'v').catch(String)).includes('MISCONF'));
  expect(await client.get('k')).toBe('before');
  thaw();
  await until('writes resume', async () => (await client.set('k', 'after').catch(String)) === 'OK');
});
