import { describe, expect, it, onTestFinished } from 'vitest';
import { type NodeSettings, startNode } from '../../src/index.ts';
import { run, serverSites, temporaryDir } from '../cli/server-process.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';

async function start(settings: NodeSettings) {
  const errors: string[] = [];
  const log = { info: () => {}, warn: () => {}, error: (...args: unknown[]) => void errors.push(JSON.stringify(args)) };
  const node = await startNode({ port: 0, name: 'n1', ...settings }, log);
  onTestFinished(() => node.stop());
  return { ...node, errors };
}

describe.each([
  ['none', 'redis'],
  ['redis', 'none'],
] as const)('Data of preset %s, and a node with preset %s:', (own, other) => {
  it('the cluster and the data directory refuse the node, and keep the data', SLOW, async () => {
    const dataDir = temporaryDir();
    const first = await start({ preset: own, 'data-dir': dataDir });
    await until('it serves clients', async () => (await run(first.client.port, 'SET k v'))[0] === 'OK');
    const joiner = await start({ preset: other, name: 'n2', join: `127.0.0.1:${first.bus.port}` });
    await until('it is refused', () =>
      joiner.errors.join().includes(`it has preset: ${other}, and needs preset: ${own}`),
    );
    await first.stop();
    await expect(start({ preset: other, 'data-dir': dataDir })).rejects.toThrow(`written with preset: ${own}`);
    const again = await start({ preset: own, 'data-dir': dataDir });
    expect(await run(again.client.port, 'GET k')).toEqual(['v']);
  });
});

it('With preset redis, clients of the other nodes get no error when the leader is killed', async () => {
  const sites = await serverSites();
  const ports = sites.map(({ port }) => port);
  const nodes = await Promise.all(sites.map(site => site.start().ready()));
  await run(ports[0]!, 'SET n 0');
  const [[group]] = (await run(ports[0]!, 'COTERIE GROUPS')) as [[string[]]];
  const leader = Number(group[group.indexOf('leader') + 1]!.slice(1)) - 1;
  const replies: unknown[] = [];
  let total = Number.POSITIVE_INFINITY;
  const work = async (port: number): Promise<void> => {
    while (replies.length < total) replies.push(...(await run(port, 'INCR n', 'STRLEN n', 'INCR n')));
  };
  const others = ports.filter((_, i) => i !== leader);
  const workers = Promise.all([...others, ...others, ...others].map(work));
  await until('the clients are busy', () => replies.length > 100);
  await nodes[leader]!.kill();
  total = replies.length + 100;
  await workers;
  expect(replies.filter(reply => typeof reply !== 'number')).toEqual([]);
  expect(await run(others[0]!, 'GET n')).toEqual([String((replies.length * 2) / 3)]);
});
