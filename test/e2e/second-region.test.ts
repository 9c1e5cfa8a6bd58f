// @module-tag slow
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../src/index.ts';
import { Authority } from '../io/tls/authority.ts';
import { freePort } from '../support/free-ports.ts';
import { until } from '../support/until.ts';
import { WideAreaNetwork } from './regions/wide-area-network.ts';
import { nodesSeenBy } from './test-cluster.ts';

it('a second region joins over TLS at a distance of 200 ms, gets all keys, and can be forgotten', async () => {
  const authority = new Authority();
  const network = new WideAreaNetwork(200);
  onTestFinished(() => network.close());
  const errors: string[] = [];
  const log = { info: () => {}, warn: () => {}, error: (event: string) => void errors.push(event) };

  async function start(name: string, region: string, join: readonly string[]) {
    const busPort = await freePort();
    const route = await network.routeTo(busPort);
    const ports = { port: 0, 'bus-port': busPort, 'announce-bus-port': route };
    const tls = { ...authority.settingsFor(name), 'tls-cluster': 'yes' } as const;
    // With the default timeout, a node on a busy machine answers UNAVAILABLE.
    const node = await startNode({ name, region, join, 'request-timeout': '10s', ...ports, ...tls }, log);
    const client = new Redis(node.client.port, '127.0.0.1', { retryStrategy: () => null });
    onTestFinished(async () => {
      client.disconnect();
      await node.stop();
    });
    return { node, client, address: `127.0.0.1:${route}` };
  }

  const first = await start('n1', 'default', []);
  await until('n1 serves', async () => (await first.client.set('k', 'v')) === 'OK');
  const large = 'x'.repeat(1 << 20);
  for (const db of [3, 2, 1, 0]) await first.client.pipeline().select(db).set('large', large).exec();

  const second = await start('n2', 'eu', [first.address]);
  await until('n2 owns its slots', async () => (await nodesSeenBy(second.client)).get('n2')?.get('ring') === 'member');
  for (const db of [3, 2, 1, 0]) {
    await second.client.select(db);
    expect((await second.client.get('large')) === large).toBe(true);
  }
  await expect(first.client.call('COTERIE', 'REGION', 'FORGET', 'eu')).rejects.toThrow('n2 in region eu is alive');
  expect(errors).toEqual([]);

  await second.node.stop();
  await until('n2 is gone', async () =>
    /left|dead/.test(`${(await nodesSeenBy(first.client)).get('n2')!.get('status')}`),
  );
  expect(await first.client.call('COTERIE', 'REGION', 'FORGET', 'eu')).toMatch(/^OK removed n2: writes .* are lost/);
  await until('n1 is alone', async () => (await nodesSeenBy(first.client)).size === 1);
  expect(await first.client.get('k')).toBe('v');
});
