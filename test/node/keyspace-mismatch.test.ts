import { describe, expect, it } from 'vitest';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import { EVENTUAL, QUORUM } from '../dynamo/test-network.ts';
import { SLOW } from '../support/long.ts';
import { client, Nodes, three } from './test-nodes.ts';

const OTHERS = [
  ['lacks a keyspace of the others', [EVENTUAL]],
  ['has another number of replicas', [EVENTUAL, { ...QUORUM, replicas: 2 }]],
  ['has a keyspace that the others lack', [EVENTUAL, QUORUM, { ...QUORUM, db: 2, name: 'more' }]],
] as const;

/** Starts a node and links it to n1, n2 and n3, except itself. */
function start(nodes: Nodes, name: string, keyspaces: NodeOptions['keyspaces']): void {
  nodes.add(name, { keyspaces });
  for (const other of ['n1', 'n2', 'n3']) if (other !== name) nodes.link(name, other);
}

describe('A node that', () => {
  it.each(OTHERS)('%s may not join their cluster, until it restarts with the same keyspaces', SLOW, (_, keyspaces) => {
    const nodes = three();
    start(nodes, 'n4', keyspaces);
    nodes.advance(15_000);
    const { agent } = nodes.nodes.get('n1')!.member.ringChanges!;
    expect(agent.topology.epoch).toBe(1);
    expect(nodes.logged.filter(logged => logged.startsWith('n4'))).toEqual(['n4: rejected by the cluster']);
    nodes.kill('n4');
    start(nodes, 'n4', [EVENTUAL, QUORUM]);
    nodes.advance(15_000);
    expect(agent.topology.members.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3', 'n4']);
  });

  it.each(OTHERS)('%s may return if it is a member, and the difference is logged', (_, keyspaces) => {
    const nodes = three();
    nodes.kill('n3');
    start(nodes, 'n3', keyspaces);
    nodes.advance(15_000);
    expect(nodes.nodes.get('n3')!.cluster?.id).toBe(nodes.nodes.get('n1')!.cluster!.id);
    expect(nodes.logged.filter(logged => /different replica count|is missing here/.test(logged))).not.toEqual([]);
  });

  it(
    'has a keyspace that the others lack still becomes complete, so that all can be restarted with it one after the other',
    SLOW,
    () => {
      const nodes = three();
      const more = [EVENTUAL, QUORUM, { ...QUORUM, db: 2, name: 'more' }];
      for (const name of ['n1', 'n2', 'n3']) {
        for (const other of nodes.nodes.values()) other.linkDown(name);
        nodes.kill(name);
        nodes.advance(500);
        start(nodes, name, more);
        nodes.advance(15_000);
        expect(nodes.nodes.get(name)!.cluster!.rebuildingSlots, name).toBe(0);
      }
      const answers = ['SET k v', 'GET k'].map(line => {
        const { execute, output } = client(nodes.nodes.get('n1')!);
        execute('SELECT 2');
        execute(line);
        nodes.advance(100);
        return output();
      });
      expect(answers).toEqual(['+OK\r\n+OK\r\n', '+OK\r\n$1\r\nv\r\n']);
    },
  );

  it(
    'lacks a keyspace, but has records of it on its disk, keeps the others from serving that keyspace without them',
    SLOW,
    () => {
      const keyspaces = [EVENTUAL, { ...QUORUM, durability: 'sync' as const }];
      const nodes = three({ keyspaces });
      const { execute } = client(nodes.nodes.get('n1')!);
      execute('SELECT 1');
      execute('SET k v');
      nodes.advance(1_000);
      for (const name of nodes.nodes.keys()) nodes.kill(name);
      for (const name of ['n1', 'n2']) nodes.drives.delete(name);
      nodes.add('n3', { keyspaces: [EVENTUAL] }, { disk: nodes.diskOf('n3') });
      for (const name of ['n1', 'n2']) nodes.add(name, { keyspaces });
      nodes.advance(20);
      nodes.linkAll();
      nodes.advance(30_000);
      const rebuilding = () => ['n1', 'n2'].map(name => nodes.nodes.get(name)!.cluster!.rebuildingSlots);
      expect(rebuilding()).toEqual([16_384, 16_384]);
    },
  );

  it('restarts with other keyspaces while it joins may not join, and its join is cancelled', SLOW, () => {
    const nodes = three();
    start(nodes, 'n4', [EVENTUAL, QUORUM]);
    const { agent } = nodes.nodes.get('n1')!.member.ringChanges!;
    for (let turn = 0; turn < 500 && agent.topology.change === undefined; turn++) nodes.advance(20);
    nodes.kill('n4');
    start(nodes, 'n4', [EVENTUAL]);
    nodes.advance(60_000);
    expect(agent.topology.members.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3']);
    expect(agent.topology.change).toBeUndefined();
  });

  it.each(OTHERS)('%s bootstraps no cluster with them', (_, keyspaces) => {
    const nodes = new Nodes();
    nodes.add('n1');
    nodes.add('n2');
    nodes.add('n3', { keyspaces });
    nodes.linkAll();
    nodes.advance(15_000);
    expect([...nodes.nodes.values()].map(({ cluster }) => cluster)).toEqual([undefined, undefined, undefined]);
    const logged = 'cannot bootstrap a cluster with a node that has other keyspaces: give all nodes the same ones';
    expect(nodes.logged.sort()).toEqual([`n1: ${logged}`, `n2: ${logged}`, `n3: ${logged}`, `n3: ${logged}`]);
    nodes.kill('n3');
    start(nodes, 'n3', [EVENTUAL, QUORUM]);
    nodes.advance(5_000);
    expect(nodes.nodes.get('n3')!.cluster?.topology.members).toHaveLength(3);
  });

  it('has other keyspaces and the smallest name does not keep the others from bootstrapping a cluster', () => {
    const nodes = new Nodes();
    nodes.add('n1', { expectNodes: 2, keyspaces: [EVENTUAL] });
    for (const name of ['n2', 'n3']) nodes.add(name, { expectNodes: 2 });
    nodes.linkAll();
    nodes.advance(5_000);
    expect(nodes.nodes.get('n2')!.cluster?.topology.members.map(({ name }) => name)).toEqual(['n2', 'n3']);
    expect(nodes.logged).toContain('n1: rejected by the cluster');
  });
});
