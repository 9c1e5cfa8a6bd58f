import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { PRESET, startCluster } from '../e2e/test-cluster.ts';
import { JAVA } from './applications.ts';

const FOLDER = fileURLToPath(new URL('applications/redisson', import.meta.url));

it("Redisson's locks exclude each other, and its listeners get every event from another node", async () => {
  const cluster = await startCluster(3, PRESET);
  const [java, ...options] = JAVA;
  const ports = cluster.nodes.slice(1).map(({ port }) => `${port}`);
  const { stdout } = await promisify(execFile)(java!, [...options, 'Structures', ...ports], { cwd: FOLDER });
  expect(stdout.trim().split('\n')).toEqual([
    'lock 40',
    'fairLock 40',
    'writeLock 40',
    'synchronousListener 10',
    'created 50',
    'expired 50',
  ]);
});
