import { describe, expect, it } from 'vitest';
import { CrdtNodes } from '../crdt/crdt-nodes.ts';

describe('a mirror that shuts down', () => {
  it('hands off its last writes to every member, without waiting for a gossip round', () => {
    const nodes = new CrdtNodes();
    const node = nodes.nodes.get('n1')!;
    expect(nodes.at('n1', 2).call('SET last write')).toBe('+OK');
    for (let round = 0; round < 20 && node.handOffWrites(); round++) nodes.settle();
    expect(node.handOffWrites()).toBe(false);
    expect(['n2', 'n3'].map(name => nodes.at(name, 2).call('GET last'))).toEqual(['$5 write', '$5 write']);
  });

  it('does not wait if no other node is reachable', () => {
    const nodes = new CrdtNodes();
    nodes.disconnect('n1');
    nodes.at('n1', 2).call('SET last write');
    expect(nodes.nodes.get('n1')!.handOffWrites()).toBe(false);
  });
});
