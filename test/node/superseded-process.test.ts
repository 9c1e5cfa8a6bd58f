// @module-tag slow

import { describe, expect, it } from 'vitest';
import type { Node } from '../../src/node/node.ts';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { leaderlessOf } from '../../src/sim/checkers/stored-keyspace.ts';
import { EVENTUAL, QUORUM } from '../dynamo/test-network.ts';
import { run } from './nodes-with-disks.ts';
import { client, type Nodes, three } from './test-nodes.ts';

const KEY = Buffer.from('k');
const ON_DISK: Partial<NodeOptions> = { keyspaces: [EVENTUAL, { ...QUORUM, durability: 'sync' }] };

/** Whether the node has a record of the key in keyspace 1; a tombstone counts. */
function holds(node: Node): boolean {
  const { store } = leaderlessOf(node)!.keyspaces.get(1)!;
  return store.find(slotOf(KEY), store.hashOf(KEY), KEY) !== 0;
}

function unlink(nodes: Nodes): void {
  for (const name of ['n1', 'n2']) nodes.nodes.get(name)!.linkDown('n3');
}

/**
 * n3 has `k`, in memory or on disk, and loses its links. Another n3 replaces it and starts empty. `k` is deleted, and
 * its tombstone is collected on all nodes. Then the second n3 is killed.
 */
function forgottenKey(options: Partial<NodeOptions> = {}) {
  const nodes = three(options);
  const former = nodes.nodes.get('n3')!;
  expect(run(nodes, nodes.node('n1'), 'SET k v', 1, 200)).toBe('+OK\r\n');
  for (const name of ['n1', 'n2']) former.linkDown(name);
  unlink(nodes);
  nodes.kill('n3');
  const formerDrive = nodes.drives.get('n3');
  nodes.drives.delete('n3');
  nodes.advance(20_000);
  const later = nodes.add('n3', options);
  nodes.linkAll();
  nodes.advance(20_000);
  expect([later.cluster?.rebuildingSlots, holds(later)]).toEqual([0, true]);
  expect(run(nodes, nodes.node('n1'), 'DEL k', 1, 200)).toBe(':1\r\n');
  nodes.advance(30_000);
  expect([...nodes.nodes.values()].map(holds)).toEqual([false, false, false]);
  unlink(nodes);
  nodes.kill('n3');
  nodes.advance(20_000);
  return { nodes, former, formerDrive };
}

/** Restores the links of the first n3. */
function heal(nodes: Nodes, former: Node): void {
  nodes.nodes.set('n3', former);
  for (const name of ['n1', 'n2']) {
    nodes.nodes.get(name)!.heard(former.member.identity());
    former.heard(nodes.nodes.get(name)!.member.identity());
  }
  nodes.linkAll();
}

describe('A process that comes back after another has taken its name', () => {
  it('does not resurrect a deleted key, and must exit', () => {
    const { nodes, former } = forgottenKey();
    heal(nodes, former);
    nodes.advance(15_000);
    expect(former.member.supersededBecause).toContain('another node has been started as n3, at ');
    expect(['n1', 'n2'].map(name => holds(nodes.nodes.get(name)!))).toEqual([false, false]);
    expect(run(nodes, nodes.node('n1'), 'GET k', 1, 200)).toBe('$-1\r\n');
    const session = client(former);
    session.execute('SET k again');
    expect(session.output()).toContain('-UNAVAILABLE another node has been started as n3');
  });

  it('is ignored by the other nodes, even before it learns of the later process', () => {
    const { nodes, former } = forgottenKey();
    nodes.lost = ({ to }) => to === 'n3';
    heal(nodes, former);
    const { keyspaces, context } = leaderlessOf(former)!;
    const { store } = keyspaces.get(1)!;
    const record = store.records.read(store.find(slotOf(KEY), store.hashOf(KEY), KEY));
    for (const peer of former.cluster!.peers)
      context.send(peer, context.messages.encodeReplicate(0, context.epoch, 1, KEY, record));
    nodes.settle();
    expect(former.member.supersededBecause).toBeUndefined();
    expect(['n1', 'n2'].map(name => holds(nodes.nodes.get(name)!))).toEqual([false, false]);
  });

  it.each([
    ['', 0],
    [', even if the others have restarted twice', 2],
  ])('does not resurrect a deleted key from its disk either, which is set aside%s', (_, starts) => {
    const { nodes, formerDrive } = forgottenKey(ON_DISK);
    for (let i = 0; i < starts; i++) {
      for (const name of ['n1', 'n2']) nodes.kill(name);
      for (const name of ['n1', 'n2']) nodes.add(name, ON_DISK);
      nodes.advance(20);
    }
    nodes.link('n1', 'n2');
    nodes.advance(1_000);
    nodes.drives.set('n3', formerDrive!);
    const former = nodes.add('n3', ON_DISK);
    nodes.advance(20);
    expect(holds(former)).toBe(true);
    heal(nodes, former);
    nodes.advance(15_000);
    expect(['n1', 'n2'].map(name => holds(nodes.nodes.get(name)!))).toEqual([false, false]);
    expect(former.member.supersededBecause).toContain('another node has been started as n3');
    nodes.kill('n3');
    const next = nodes.add('n3', ON_DISK);
    nodes.advance(20);
    expect(next.storage!.problem).toMatchObject({ found: 'obsolete' });
  });
});
