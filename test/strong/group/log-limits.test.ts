// @module-tag slow
import { expect, it } from 'vitest';
import type { EngineFactory } from '../../../src/node/member/make-engines.ts';
import { StrongEngine } from '../../../src/strong/keyspace/strong-engine.ts';
import { DEFAULT_LOG_LIMITS } from '../../../src/strong/member/log-limits.ts';
import { linkAll, Nodes } from '../../node/test-nodes.ts';
import { groupSeenBy, STRONG, StrongClient, threeStrong } from '../strong-nodes.ts';

it('A log of short entries is compacted by their number, long before it has many bytes', () => {
  const limits = { ...DEFAULT_LOG_LIMITS, compactAfterEntries: 10 };
  const engines: EngineFactory = (options, host) => [
    new StrongEngine([STRONG], host, options.replication.requestTimeoutMs, limits),
  ];
  const nodes = new Nodes();
  for (const name of ['n1', 'n2', 'n3']) nodes.add(name, { keyspaces: [STRONG] }, {}, engines);
  linkAll(nodes);
  nodes.advance(5_000);
  const client = new StrongClient(nodes, 'n1');
  const logBytes = Array.from({ length: 60 }, () => {
    expect(client.call('SET k v')).toBe('+OK\r\n');
    return groupSeenBy(nodes, 'n1').logBytes;
  });
  const entryBytes = logBytes[1]! - logBytes[0]!;
  expect(Math.max(...logBytes)).toBeLessThanOrEqual(20 * entryBytes);
});

it('Many short entries do not keep large ones in the log', () => {
  const nodes = threeStrong();
  const client = new StrongClient(nodes, 'n1');
  for (let i = 0; i < 128; i++) client.call('INCR n');
  const value = 'x'.repeat(DEFAULT_LOG_LIMITS.compactAfter);
  for (let i = 0; i < 5; i++) expect(client.call(['SET', 'k', value])).toBe('+OK\r\n');
  expect(groupSeenBy(nodes, 'n1').logBytes).toBeLessThan(3 * value.length);
});

it('A group of one keeps only a short log', () => {
  const nodes = new Nodes();
  nodes.add('n1', { keyspaces: [STRONG], alone: true, expectNodes: 1 });
  nodes.advance(5_000);
  const client = new StrongClient(nodes, 'n1');
  for (let i = 0; i < 60; i++) expect(client.call(['SET', 'k', 'x'.repeat(50_000)])).toBe('+OK\r\n');
  expect(groupSeenBy(nodes, 'n1').logBytes).toBeLessThan(1 << 20);
});
