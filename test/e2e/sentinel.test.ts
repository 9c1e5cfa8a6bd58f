import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { sendRequests } from '../../src/tools/redis-client/resp-client.ts';
import { freePorts } from '../support/free-ports.ts';
import { SLOW } from '../support/long.ts';
import { DEADLINE_MS, until } from '../support/until.ts';
import { flagsOf, TestCluster } from './test-cluster.ts';

const host = '127.0.0.1';

describe('Three nodes with the preset and a sentinel-port', () => {
  let cluster: TestCluster;
  let sentinelPorts: number[];
  let httpPorts: number[];

  beforeAll(async () => {
    const ports = await freePorts(6);
    [sentinelPorts, httpPorts] = [ports.slice(0, 3), ports.slice(3)];
    cluster = await TestCluster.start(3, name => {
      const i = Number(name.slice(1)) - 1;
      const own = { 'sentinel-port': sentinelPorts[i]!, 'http-port': httpPorts[i]! };
      const shared = { 'sentinel-master-name': 'main', 'cut-off-timeout': '500ms', 'fault-commands': 'yes' };
      return flagsOf({ preset: 'redis', ...own, ...shared });
    });
    await cluster.client(0).set('started', 'yes');
  });
  afterAll(() => cluster.stop());

  const call = async (port: number, line: string): Promise<unknown> =>
    (await sendRequests({ host, port }, [line.split(' ')], DEADLINE_MS))[0];

  it('are sentinels on that port, and only there', async () => {
    const [sentinel, data] = [sentinelPorts[0]!, cluster.nodes[0]!.port];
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
      const [, port] = (await call(sentinelPorts[0]!, 'SENTINEL GET-MASTER-ADDR-BY-NAME main')) as string[];
      const index = cluster.nodes.findIndex(node => node.port === Number(port));
      const other = (index + 1) % 3;
      const statusOf = async (i: number) => (await fetch(`http://${host}:${httpPorts[i]}/readyz`)).status;
      const sentinels = [index, other].map(i => ({ host, port: sentinelPorts[i]! }));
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
