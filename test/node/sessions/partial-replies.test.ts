import { expect, it } from 'vitest';
import { hashTagOf } from '../../../src/protocol/redis/slots.ts';
import { CrdtNodes } from '../../records/crdt/crdt-nodes.ts';
import { ShardedNodes } from '../../strong/shards/sharded-nodes.ts';
import { SLOW } from '../../support/long.ts';

const KEYS = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(1_000, 'k'));

it.each([
  ['MGET', `MGET ${`${KEYS[0]} `.repeat(20).trim()}`],
  ['KEYS', 'KEYS *'],
])('%s fails while other work holds the memory for its reply, and keeps none', (_, line) => {
  const nodes = new CrdtNodes(1);
  const client = nodes.at('n1', 0);
  const { workingMemory } = nodes.nodes.get('n1')!;
  for (const key of KEYS) client.call(`SET ${key} ${'v'.repeat(5_000)}`);
  workingMemory.limits = { totalBytes: 10_150_000, heapBytes: 5e6 };
  workingMemory.count('external', 1e7);
  expect(client.call(line)).toMatch(/^-OOM this node has no working memory left for the reply/);
  workingMemory.count('external', -1e7);
  expect(client.call(line).length).toBeGreaterThan(100_000);
  nodes.advance(100);
  expect(workingMemory.usedBytes).toBe(0);
});

it('MGET fails if the replies of its shards fit only one by one, and keeps no memory', SLOW, () => {
  const nodes = new ShardedNodes();
  nodes.reshard(4);
  const keys = [0, 5_000, 10_000, 15_000].map(hashTagOf);
  const client = nodes.client('n1');
  const { workingMemory } = nodes.nodes.get('n1')!;
  for (const key of keys) client.call(`SETRANGE ${key} 99999 x`);
  workingMemory.limits = { totalBytes: 1e6, heapBytes: 5e5 };
  expect(client.call(`MGET ${keys.join(' ')}`).slice(0, 100)).toMatch(/^-OOM this node has no working memory left/);
  expect(client.call(`MGET ${keys.slice(1).join(' ')}`).length).toBeGreaterThan(300_000);
  nodes.advance(100);
  expect(workingMemory.usedBytes).toBe(0);
});
