import { expect, it } from 'vitest';
import { SLOT_COUNT } from '../../../src/protocol/redis/slots.ts';
import { STRONG, votersSeenBy } from '../../strong/strong-nodes.ts';
import { LinkedNodes } from '../linked-nodes.ts';

it('The counts of slots follow a strong keyspace that gains voters, however often they are read', () => {
  const nodes = new LinkedNodes({}, undefined, 1);
  const counts = () => nodes.node('n1').server.membership.nodes(STRONG.db);
  for (const name of ['n2', 'n3']) {
    nodes.add(name, { alone: false, expectNodes: 3 });
    nodes.connect(name);
  }
  nodes.advanceUntil(() => counts().every(({ ring }) => ring === 'member') && votersSeenBy(nodes, 'n1').length === 3);
  expect(counts().map(({ replicaSlots }) => replicaSlots)).toEqual(Array(3).fill(SLOT_COUNT));
});
