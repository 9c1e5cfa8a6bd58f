import { expect, it } from 'vitest';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { Nodes } from '../node/test-nodes.ts';
import { ON_DISK, StrongClient } from './strong-nodes.ts';

it('The only voter serves after a restart without waiting for an election timeout', () => {
  const nodes = new Nodes();
  const options = { keyspaces: [EVENTUAL, ON_DISK], alone: true, expectNodes: 1 };
  nodes.add('n1', options);
  nodes.advance(1_000);
  expect(new StrongClient(nodes, 'n1').call('INCR n')).toBe(':1\r\n');
  nodes.kill('n1');
  nodes.add('n1', options);
  nodes.advance(100);
  expect(new StrongClient(nodes, 'n1').call('INCR n')).toBe(':2\r\n');
});
