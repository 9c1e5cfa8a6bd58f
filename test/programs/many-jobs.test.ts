import { describe, expect, it, onTestFailed } from 'vitest';
import { ON_DISK, PRESET, sharedCluster } from '../e2e/test-cluster.ts';
import { isLong } from '../support/long.ts';
import { until } from '../support/until.ts';
import { RunningApplication } from './application.ts';
import { MANY_JOBS } from './applications.ts';

const JOBS = isLong ? 10_000 : 1_000;
/** The number of jobs done between two events. */
const SOME = JOBS / 20;
const LIMIT_MS = 600_000;
/** Each poll is a linearizable read on every node, which competes with the jobs for the CPU. */
const POLL_MS = 100;

describe('Queues on three nodes with disks, each of which is killed once', () => {
  const cluster = sharedCluster(3, [PRESET, ON_DISK]);

  it(
    'do all jobs',
    async () => {
      const sentinels = cluster.nodes.map(({ port }) => `127.0.0.1:${port}`);
      const [bullmq, celery] = MANY_JOBS.map(
        application => new RunningApplication(application(JOBS), { sentinels }, 0),
      );
      onTestFailed(() => console.error(bullmq!.log, celery!.log));
      const clients = cluster.clients();
      /** How many jobs of each queue are done, according to the first node that responds. */
      const done = (): Promise<number[]> =>
        Promise.any(clients.map(client => Promise.all([client.scard('done:bullmq'), client.scard('done:celery')])));
      const untilMore = async (): Promise<void> => {
        const before = await done();
        const isMore = async () => (await done()).every((now, i) => now >= Math.min(before[i]! + SOME, JOBS));
        await until('both do more', isMore, LIMIT_MS, POLL_MS);
      };

      for (const node of cluster.nodes) {
        await untilMore();
        await node.end('SIGKILL');
        await untilMore();
        await cluster.start([node]);
      }
      await until('all jobs are done', async () => (await done()).every(count => count === JOBS), LIMIT_MS, POLL_MS);
      expect(await done()).toEqual([JOBS, JOBS]);
      await Promise.all([bullmq!.stop(), celery!.stop()]);
    },
    2 * LIMIT_MS,
  );
});
