import { Redis } from 'ioredis';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { send } from '../cli/server-process.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { flagsOf, PRESET, sharedCluster, WITH_HTTP } from './test-cluster.ts';

const host = '127.0.0.1';

describe('Three nodes with the preset and a sentinel-port', () => {
  const cluster = sharedCluster(3, ({ sentinelPort }) => [
    PRESET,
    WITH_HTTP,
    flagsOf({ 'sentinel-port': sentinelPort, 'sentinel-master-name': 'main' }),
    flagsOf({ 'cut-off-timeout': '500ms', 'fault-commands': 'yes' }),
  ]);
  beforeAll(() => cluster.client(0).set('started', 'yes'));

  const call = async (port: number, line: string): Promise<unknown> => (await send(port, line.split(' ')))[0];

  it('are sentinels on that port, and only there', async () => {
    const [sentinel, data] = [cluster.nodes[0]!.sentinelPort, cluster.port];
    expect(await call(sentinel, 'INFO server')).toContain('redis_mode:sentinel');
    expect(await call(sentinel, 'HELLO')).toContain('sentinel');
    expect(await call(sentinel, 'ROLE')).toEqual(['sentinel', ['main']]);
    expect(await call(sentinel, 'SENTINEL MASTERS')).toEqual([expect.arrayContaining(['name', 'main'])]);
    for (const line of ['GET k', 'CONFIG GET port', 'COTERIE NODES', 'NONSENSE'])
      expect(await call(sentinel, line)).toMatchObject({ message: expect.stringContaining('unknown command') });
    expect(await call(data, 'INFO server')).toContain('redis_mode:standalone');
    expect(await call(data, 'CONFIG GET sentinel-port')).toEqual(['sentinel-port', String(sentinel)]);
  });

  it(
    'move a blocked client away from a master that is cut off, which fails /readyz until the cut heals',
    SLOW,
    async () => {
      const { sentinelPort } = cluster.nodes[0]!;
      const [, port] = (await call(sentinelPort, 'SENTINEL GET-MASTER-ADDR-BY-NAME main')) as string[];
      const index = cluster.nodes.findIndex(node => node.port === Number(port));
      const other = (index + 1) % 3;
      const statusOf = async (i: number) => (await fetch(`http://${host}:${cluster.nodes[i]!.httpPort}/readyz`)).status;
      const sentinels = [index, other].map(i => ({ host, port: cluster.nodes[i]!.sentinelPort }));
      const client = new Redis({ sentinels, name: 'main', maxRetriesPerRequest: null }).on('error', () => {});
      const listener = new Redis(sentinels[1]!);
      onTestFinished(() => void [client, listener].map(each => each.disconnect()));
      const switched = new Promise(resolve => listener.once('message', (_, message) => resolve(message)));
      await Promise.all([client.ping(), listener.subscribe('+switch-master')]);
      const popped = client.blpop('jobs', 0);

      const operator = cluster.client(other);
      await operator.call('COTERIE', 'NODE', 'DOWN', cluster.nodes[index]!.name);
      expect(await switched).toMatch(new RegExp(`^main ${host} ${port} ${host} \\d+$`));
      const job = 'x'.repeat(1 << 20);
      await operator.rpush('jobs', job);
      expect((await popped)?.[1] === job).toBe(true);
      expect([await statusOf(index), await statusOf(other)]).toEqual([503, 200]);

      await operator.call('COTERIE', 'NODE', 'UP', cluster.nodes[index]!.name);
      await until('the node is ready again', async () => (await statusOf(index)) === 200);
      expect(await call(Number(port), 'GET started')).toBe('yes');
    },
  );
});
