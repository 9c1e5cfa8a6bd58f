import { expect, it } from 'vitest';
import { CrdtNodes } from '../../keyspaces/crdt/crdt-nodes.ts';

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
