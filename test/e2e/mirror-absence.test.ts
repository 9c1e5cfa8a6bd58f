import { expect, it } from 'vitest';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { nodesSeenBy, SMALL_NODE, startCluster } from './test-cluster.ts';

it('A mirror node that was frozen deletes a hash that it has missed', SLOW, async () => {
  const cluster = await startCluster(3, SMALL_NODE);
  const [writer, frozen] = [cluster.client(0, 2), cluster.client(2, 2)];
  // A new node takes no write until its clock has been compared with another's.
  await until('n3 takes writes', async () => (await frozen.set('ready', 1)) === 'OK');
  cluster.nodes[2]!.signal('SIGSTOP');
  await writer.hset('session', 'user', 'ada');
  await until('n3 is dead', async () => (await nodesSeenBy(writer)).get('n3')!.get('status') === 'dead');
  const deleted = frozen.del('session');
  cluster.nodes[2]!.signal('SIGCONT');
  expect(await deleted).toBe(1);
  await until('n1 has the deletion', async () => (await writer.exists('session')) === 0);
});
