// @module-tag slow

import { expect, it } from 'vitest';
import { DEFAULT_LOG_LIMITS } from '../../../src/strong/member/log-limits.ts';
import { Nodes } from '../../node/test-nodes.ts';
import { groupSeenBy, STRONG, StrongClient, threeStrong, withLogLimits } from '../strong-nodes.ts';

it('A log of short entries is compacted by their number, long before it has many bytes', () => {
  const engines = withLogLimits({ ...DEFAULT_LOG_LIMITS, compactAfterEntries: 10 });
  const nodes = new Nodes({ keyspaces: [STRONG], engines }).bootstrap(3, 5_000);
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
  const nodes = new Nodes({ keyspaces: [STRONG] }).bootstrap(1, 5_000);
  const client = new StrongClient(nodes, 'n1');
  for (let i = 0; i < 60; i++) expect(client.call(['SET', 'k', 'x'.repeat(50_000)])).toBe('+OK\r\n');
  expect(groupSeenBy(nodes, 'n1').logBytes).toBeLessThan(1 << 20);
});
