import { expect, it } from 'vitest';
import { hashTagOf } from '../../../src/protocol/redis/slots.ts';
import { SLOW } from '../../support/long.ts';
import { groupSeenBy, StrongClient } from '../strong-nodes.ts';
import { ShardedNodes } from './sharded-nodes.ts';

const SLOTS = Array.from({ length: 16 }, (_, i) => i * 1024);

it.for([1, 3])('with %i shards, READONLY has no effect for the slots that CLUSTER NODES gives a node', SLOW, shards => {
  const nodes = new ShardedNodes(shards > 1 ? { shards } : {});
  nodes.advance(5_000);
  const leader = groupSeenBy(nodes, 'n1').leader!;
  const name = shards > 1 ? leader : ['n1', 'n2'].find(each => each !== leader)!;
  const ranges = /myself.* connected (.*)/.exec(new StrongClient(nodes, name).call('CLUSTER NODES'))![1]!.split(' ');
  const isMaster = (slot: number): boolean =>
    ranges.some(range => Number(range.split('-')[0]) <= slot && slot <= Number(range.split('-').at(-1)));
  expect(new Set(SLOTS.map(isMaster)).size).toBe(2);

  const readers = SLOTS.map(() => new StrongClient(nodes, name));
  for (const reader of readers) reader.call('READONLY');
  nodes.lost = ({ to }) => to === name;
  const isStale = readers.map((reader, i) => {
    reader.send(`GET ${hashTagOf(SLOTS[i]!)}`);
    nodes.settle();
    return reader.replies() !== '';
  });
  expect(isStale).toEqual(SLOTS.map(slot => !isMaster(slot)));
});
