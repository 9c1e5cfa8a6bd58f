import { expect, it } from 'vitest';
import { cgroupLimitBytes } from '../../../src/io/process/memory-limit.ts';
import { configuredServer } from '../../cli/configured-servers.ts';
import { run } from '../../cli/server-process.ts';
import { SLOW } from '../../support/long.ts';

const MACHINE_BYTES = 9_000;
const UNLIMITED = '9223372036854771712';
const V1 = '5:cpu,cpuacct:/other\n4:memory:/ecs/task/app\n0::/\n';

it.each<[string, number, string | undefined, Record<string, string>]>([
  ['a system without cgroups', 0, undefined, {}],
  ['a container', 512, '0::/\n', { 'memory.max': '512', 'memory.high': 'max' }],
  ['a service in a slice', 512, '0::/a.slice/b\n', { 'a.slice/memory.max': '512', 'a.slice/b/memory.max': 'max' }],
  ['the lower of two limits', 256, '0::/a/b/c\n', { 'a/memory.max': '512', 'a/b/c/memory.max': '256' }],
  ['a throttled service', 300, '0::/a\n', { 'a/memory.max': '512', 'a/memory.high': '300' }],
  ['a reservation', 0, '0::/a\n', { 'a/memory.max': 'max', 'a/memory.low': '256', 'b/memory.max': '1' }],
  ["a limit above the machine's memory", 0, '0::/\n', { 'memory.max': '10000' }],
  [
    'a task of version 1, whose cgroup the container cannot see',
    512,
    V1,
    { 'memory/memory.limit_in_bytes': UNLIMITED, 'memory/memory.stat': 'rss 1\nhierarchical_memory_limit 512' },
  ],
  [
    'a limit and a reservation of version 1',
    512,
    V1,
    {
      'memory/memory.limit_in_bytes': UNLIMITED,
      'memory/ecs/task/app/memory.limit_in_bytes': '512',
      'memory/ecs/task/app/memory.soft_limit_in_bytes': '256',
    },
  ],
  [
    'only a reservation',
    0,
    V1,
    { 'memory/memory.limit_in_bytes': UNLIMITED, 'memory/memory.soft_limit_in_bytes': '256' },
  ],
])('the memory limit of %s is %i', (_, expected, membership, files) => {
  const read = (path: string): string | undefined =>
    path === '/proc/self/cgroup' ? membership : files[path.replace('/sys/fs/cgroup/', '')]?.concat('\n');
  expect(cgroupLimitBytes(MACHINE_BYTES, read)).toBe(expected);
});

it('memory-limit in a file sizes the working memory, and is compared with maxmemory', SLOW, async () => {
  const server = await configuredServer('memory-limit 512mb', 'maxmemory 1gb');
  await server.start().ready();
  const [info] = await run(server.port, 'INFO memory');
  expect(Math.round(Number(/working_memory_limit:(\d+)/.exec(String(info))![1]) / 2 ** 20)).toBe(256);
  expect(server.output).toContain('memory limit is too low');
});
