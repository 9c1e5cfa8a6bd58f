// @module-tag slow

import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run } from '../cli/server-process.ts';
import { until } from '../support/until.ts';
import { untilShards } from './shards-of.ts';
import { ON_DISK, PRESET, startCluster, type TestNode } from './test-cluster.ts';

const KEYS = Array.from({ length: 200 }, (_, i) => `key${i}`);

it('writes that a forced recovery gives up can be restored from what a returning node sets aside', async () => {
  const cluster = await startCluster(3, [PRESET, '--shards', '2', ON_DISK]);
  const [n1, n2, n3] = cluster.nodes as [TestNode, TestNode, TestNode];
  const replies = (node: TestNode, command: string, expected: unknown): Promise<void> =>
    until(`${command.slice(0, 40)} on ${node.name}`, async () => (await run(node.port, command))[0] === expected);
  for (const { port } of cluster.nodes) await untilShards(port, 2);
  await n3.end('SIGTERM');
  await replies(n1, `MSET ${KEYS.join(' v ')} v`, 'OK');
  await replies(n1, 'SETRANGE large 3000000 x', 3_000_001);
  await Promise.all([n1.end('SIGKILL'), n2.end('SIGKILL')]);

  n3.start();
  await until('the refusal', async () =>
    String((await run(n3.port, 'COTERIE GROUPS BOOTSTRAP 0/1'))[0]).includes('n1 and n2 may come back'),
  );
  for (const group of ['0/1', '0/0']) await replies(n3, `COTERIE GROUPS BOOTSTRAP ${group} FORCE`, 'OK');
  await replies(n3, 'DBSIZE', 0);

  const leftByCrash = join(n1.dir, '.set-aside-replica-1.unfinished');
  mkdirSync(leftByCrash);
  n1.start();
  await until('n1 votes in both shards', async () => {
    const [groups] = await run(n3.port, 'COTERIE GROUPS');
    return String(groups).match(/n1,voter,yes/g)?.length === 2;
  });
  expect(existsSync(leftByCrash)).toBe(false);
  const copies = readdirSync(n1.dir).filter(name => name.startsWith('set-aside-replica-'));
  const from = copies.map(name => join(n1.dir, name));
  const restore = await n3.cli('restore', '--partial', '--from', ...from);
  expect(restore).toMatchObject({ status: 0 });
  expect(await run(n1.port, `EXISTS ${KEYS.join(' ')}`, 'STRLEN large')).toEqual([KEYS.length, 3_000_001]);
});
