import { describe, expect, it } from 'vitest';
import { CrdtNodes } from '../keyspaces/crdt/crdt-nodes.ts';

/** Lets n1 hand off its writes as a graceful shutdown does, and kills it. */
function stop(nodes: CrdtNodes, wait = () => nodes.advance(20)): void {
  const node = nodes.nodes.get('n1')!;
  for (let round = 0; round < 500 && node.handOffWrites(); round++) wait();
  expect(node.handOffWrites()).toBe(false);
  nodes.kill('n1');
}

const repliesOfOthers = (nodes: CrdtNodes, db: number) => ['n2', 'n3'].map(name => nodes.at(name, db).call('GET k'));

describe('a node without a disk that shuts down', () => {
  it('hands off its last mirror writes to every member, without waiting for a gossip round', () => {
    const nodes = new CrdtNodes();
    nodes.at('n1', 2).call('SET k v');
    stop(nodes, () => nodes.settle());
    expect(repliesOfOthers(nodes, 2)).toEqual(['$1 v', '$1 v']);
  });

  it.each([0, 2])('waits for links that have lost a write to database %i', db => {
    const nodes = new CrdtNodes();
    nodes.lost = ({ from }) => from === 'n1';
    expect(nodes.at('n1', db).call('SET k v')).toBe('+OK');
    nodes.settle();
    nodes.disconnect('n1');
    expect(nodes.nodes.get('n1')!.handOffWrites()).toBe(true);
    nodes.connect('n1');
    stop(nodes);
    expect(repliesOfOthers(nodes, db)).toEqual(['$1 v', '$1 v']);
  });

  it('does not wait for dead members', () => {
    const nodes = new CrdtNodes();
    nodes.disconnect('n1');
    for (const db of [0, 2]) nodes.at('n1', db).call('SET k v');
    nodes.advance(31_000);
    expect(nodes.nodes.get('n1')!.handOffWrites()).toBe(false);
  });
});
