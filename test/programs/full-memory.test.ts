import { expect, it, onTestFailed, onTestFinished } from 'vitest';
import { ON_DISK, startCluster } from '../e2e/test-cluster.ts';
import { until } from '../support/until.ts';
import { RunningApplication } from './application.ts';

const FLAGS = ['--preset', 'redis', '--maxmemory', '8mb', '--maxmemory-policy', 'noeviction'];
/** As with Redis, a worker cannot begin a job while the memory is full. Deleting this key ends that. */
const BALLAST = 'x'.repeat(3 << 20);

it('BullMQ completes every accepted job, although maxmemory is reached and the leader is killed meanwhile', async () => {
  const cluster = await startCluster(3, [FLAGS, ON_DISK]);
  await cluster.client(0).set('ballast', BALLAST);
  const sentinels = cluster.nodes.map(({ port }) => `127.0.0.1:${port}`);
  const bullmq = new RunningApplication(
    { folder: 'node', main: [process.execPath, 'full-memory.ts'] },
    { sentinels },
    0,
  );
  onTestFinished(() => bullmq.stop());
  onTestFailed(() => console.error(bullmq.log.slice(-10_000)));
  await bullmq.untilReady();
  await bullmq.doHalf();

  const [leader, follower] = await cluster.leaderFirst();
  await leader.end('SIGKILL');
  const survivor = cluster.client(follower);
  await until('the new leader is full too', async () => /OOM/.test(await survivor.set('probe', 1).catch(String)));
  await until('the ballast is deleted', async () => (await survivor.del('ballast')) === 0);

  const result = await bullmq.finish();
  console.info(result);
  expect(result).toMatchObject({ lost: [], failed: 0 });
  // A script that had stopped half-way would leave the hash of a job that is in no list.
  expect(await survivor.keys('bull:full:job-*')).toEqual([]);
});
