// @module-tag heavy
import { availableParallelism } from 'node:os';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { NODES_PER_CPU } from '../../src/cli/local-cluster/cluster-plan.ts';
import { isLong, SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { nodesSeenBy, sharedCluster, startCluster, type TestCluster, type TestNode } from './test-cluster.ts';

const MANY = isLong ? Math.min(30, (NODES_PER_CPU / 2) * availableParallelism()) : 6;
const LOGGED = 'another running node is named n2';

/** Three nodes for all tests, which know each other by host name. */
const cluster = sharedCluster(3, [], { host: 'localhost' });
let another: TestNode | undefined;

beforeEach(async () => void (await cluster.start(cluster.nodes.filter(node => !node.isRunning))));
afterEach(() => another?.end('SIGKILL'));

/** A second node with the same name, which joins `of` while the first is running. */
async function second(name: string, of: TestCluster): Promise<TestNode> {
  another = await of.addOutsider(name, ['--expect-nodes', String(Math.min(3, of.nodes.length + 1))]);
  return another;
}

describe('A second node under the name of a running one', () => {
  it(
    'is rejected with a reason while the first keeps running, and replaces the first once that is gone',
    SLOW,
    async () => {
      const observer = cluster.client(0);
      const actorOf = async () => (await nodesSeenBy(observer)).get('n2')!.get('actor');
      const first = await actorOf();
      const newcomer = await second('n2', cluster);
      await until('two nodes have rejected it', () => newcomer.output.split(LOGGED).length > 2);
      expect(await actorOf()).toBe(first);
      expect(await cluster.client(1).set('k', 'v')).toBe('OK');
      for (const node of cluster.nodes) expect(node.output).not.toContain('link down');
      await cluster.nodes[1]!.end('SIGKILL');
      await until('it has replaced the first', async () => {
        const seen = (await nodesSeenBy(observer)).get('n2')!;
        return seen.get('status') === 'alive' && seen.get('actor') !== first && seen.get('refilling') === 'no';
      });
    },
  );

  it('does not take the place of a first one that is only suspected', SLOW, async () => {
    const [n1, n2, n3] = cluster.nodes as [TestNode, TestNode, TestNode];
    const newcomer = await second('n2', cluster);
    await until('it is rejected', () => newcomer.output.includes(LOGGED));
    const loggedBefore = new Map([n1, n3].map(node => [node, node.output.length]));
    const logs = (): string => Array.from(loggedBefore, ([node, from]) => node.output.slice(from)).join();
    n2.signal('SIGSTOP');
    await until('it has replaced the first', () => logs().includes('node has restarted'));
    const logged = logs();
    await n2.end('SIGKILL');
    expect(logged).toContain('"node":"n2","status":"dead"');
  });

  it('that stays up exits with 1 and a reason, and the first keeps running', SLOW, async () => {
    const newcomer = await second('n2', cluster);
    await until('it exits', () => newcomer.exitCode !== null);
    expect(newcomer.exitCode).toBe(1);
    const { busPort } = cluster.nodes[1]!;
    expect(newcomer.output.trimEnd().split('\n').at(-1)).toBe(
      `coterie: ${LOGGED}, at 127.0.0.1:${busPort}: start this one with another --name`,
    );
    await cluster.untilWhole();
    expect(await cluster.client(1).set('k', 'v')).toBe('OK');
  });
});

it(
  'A second node under the name of the only member exits with 1 and a reason, and the member keeps running',
  SLOW,
  async () => {
    const lone = await startCluster(1);
    const newcomer = await second('n1', lone);
    await until('it exits', () => newcomer.exitCode !== null);
    expect(newcomer.exitCode).toBe(1);
    expect(newcomer.output.trimEnd().split('\n').at(-1)).toMatch(/^coterie: another running node is named n1, at /);
    expect(await lone.client(0).set('k', 'v')).toBe('OK');
  },
);

describe('A node that was partitioned', () => {
  it('while another replaced it exits with 1, and the other keeps running', SLOW, async () => {
    const [n1, n2, n3] = cluster.nodes as [TestNode, TestNode, TestNode];
    const loggedBefore = new Map([n1, n2].map(node => [node, node.output.length]));
    const bothSay = (what: string) =>
      until(`both say "${what}"`, () => [...loggedBefore].every(([node, from]) => node.output.includes(what, from)));
    n3.signal('SIGSTOP');
    // No message that could reveal the other node is still in flight.
    await bothSay('link down');
    await second('n3', cluster);
    await bothSay('node has restarted');
    n3.signal('SIGCONT');
    await until('one of them exits', () => n3.exitCode !== null || another!.exitCode !== null);
    expect(n3.exitCode, another!.output).toBe(1);
    const observer = cluster.client(0);
    await until('the other is there', async () => (await nodesSeenBy(observer)).get('n3')!.get('status') === 'alive');
  });
});

describe('A node that is killed', () => {
  it('and restarted at once under its name replaces its previous process', SLOW, async () => {
    const observer = cluster.client(0);
    const actorOf = async () => (await nodesSeenBy(observer)).get('n2')!.get('actor');
    const first = await actorOf();
    await cluster.nodes[1]!.end('SIGKILL');
    cluster.nodes[1]!.start();
    await until('another process is n2', async () => (await actorOf()) !== first);
    await cluster.untilWhole();
    expect(cluster.nodes[1]!.output).not.toContain(LOGGED);
  });
});

describe('Nodes given by name', () => {
  it('find each other', SLOW, async () => {
    expect(await cluster.client(0, 1).set('k', 'v')).toBe('OK');
    expect(await cluster.client(2, 1).get('k')).toBe('v');
  });
});

describe(`${MANY} nodes`, () => {
  it('form one ring, and all notice a kill', SLOW, async () => {
    const many = await startCluster(MANY);
    const clients = many.clients();
    // CLUSTER SLOTS leaves out a node that is considered dead, as on a busy machine one may be for a moment.
    await until('there is one ring', async () => {
      const rings = await Promise.all(clients.map(client => client.call('CLUSTER', 'SLOTS')));
      return new Set(rings.map(ring => JSON.stringify(ring))).size === 1;
    });
    await many.nodes[4]!.end('SIGKILL');
    for (const [index, client] of clients.entries()) {
      if (index === 4) continue;
      await until(
        `n${index + 1} holds n5 dead`,
        async () => (await nodesSeenBy(client)).get('n5')?.get('status') === 'dead',
      );
    }
    const writer = many.client(3, 1);
    await until('a write is accepted', async () => (await writer.set('k', 'v')) === 'OK');
    expect(await many.client(MANY - 1, 1).get('k')).toBe('v');
  });
});
