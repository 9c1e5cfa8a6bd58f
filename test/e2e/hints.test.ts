import type { Redis } from 'ioredis';
import { beforeAll, describe, expect, it } from 'vitest';
import { infoField } from '../support/clients.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { sharedCluster, withConfig } from './test-cluster.ts';

const KEYSPACES = `keyspaces:
  - { db: 0, name: eventual, policy: eventual }
  - { db: 4, name: sloppy, policy: quorum, sloppy: yes }
`;

/** Sum of a field of `INFO` over the nodes of these clients. */
async function sum(field: string, clients: readonly Redis[]): Promise<number> {
  const values = await Promise.all(clients.map(client => infoField(client, field)));
  return values.reduce((total, value) => total + Number(value), 0);
}

describe('hints between real processes', () => {
  const cluster = sharedCluster(5, withConfig(KEYSPACES));
  let clients: Redis[];

  beforeAll(() => {
    clients = cluster.clients();
  });

  it('a paused node receives the writes that it missed when it resumes', SLOW, async () => {
    cluster.nodes[4]!.signal('SIGSTOP');
    const others = clients.slice(0, 4);
    await until('the node is missed', async () => (await sum('nodes_alive', others)) === 4 * 4);
    const keys = Array.from({ length: 300 }, (_, i) => `away:${i}`);
    await Promise.all(keys.map(key => clients[0]!.set(key, key)));
    await until('there are hints', async () => (await sum('hints_pending', others)) > 0);
    cluster.nodes[4]!.signal('SIGCONT');
    await until('no hint is left', async () => (await sum('hints_pending', clients)) === 0);
    // The last hints are still in flight when the queue is empty.
    await until('hints have been replayed', async () => (await sum('hints_replayed', clients)) > 0);
    expect(await Promise.all(keys.map(key => clients[4]!.get(key)))).toEqual(keys);
  });

  it('a sloppy keyspace accepts writes while two of three replicas are down, and hands them off', SLOW, async () => {
    const place = (await clients[0]!.call('COTERIE', 'RING', 'k')) as unknown[];
    const replicas = place[place.indexOf('replicas') + 1] as unknown[][];
    const names = replicas.map(fields => fields[fields.indexOf('name') + 1]);
    const gone = cluster.nodes.filter(({ name }) => names.indexOf(name) > 0);
    for (const node of gone) await node.end('SIGKILL');
    const running = clients.filter((_, index) => !gone.includes(cluster.nodes[index]!));
    const sloppy = cluster.clients(4);
    const first = sloppy[cluster.nodes.findIndex(({ name }) => name === names[0])]!;
    await until('a write is accepted', async () => (await first.set('k', 'v')) === 'OK');
    expect(await sum('stand_ins_asked', running)).toBeGreaterThan(0);
    for (const node of gone) node.start();
    await cluster.untilWhole();
    await until('no hint is left', async () => (await sum('hints_pending', clients)) === 0);
    expect(await Promise.all(sloppy.map(client => client.get('k')))).toEqual(Array(5).fill('v'));
  });
});
