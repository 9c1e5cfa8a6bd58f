import { expect, it } from 'vitest';
import { defaultNodes } from './transaction-nodes.ts';

it('EXPIRE 0 deletes a key through a node whose clock is ahead of the first owner', () => {
  const nodes = defaultNodes();
  for (const fast of nodes.nodes.keys()) {
    nodes.wallOffsetsMs.clear();
    nodes.wallOffsetsMs.set(fast, 300);
    const client = nodes.at(fast, 1);
    client.call('SET k v');
    expect(client.call('EXPIRE k 0')).toBe(':1');
    expect(client.call('SET k w NX')).toBe('+OK');
  }
});
