// @module-tag slow

import { expect, it } from 'vitest';
import { DEFAULT_LOG_LIMITS } from '../../../src/strong/member/log-limits.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { Nodes } from '../../node/test-nodes.ts';
import { groupSeenBy, STRONG, StrongClient, withLogLimits } from '../strong-nodes.ts';

/** Short enough that a snapshot of 40 MiB takes longer than the log lasts. */
const LOG_LIMITS = { ...DEFAULT_LOG_LIMITS, compactAfter: 1 << 20, maxBytes: 2 << 20 };

it('A lost voter is replaced while clients write more than the log holds', () => {
  const nodes = new Nodes({ keyspaces: [EVENTUAL, STRONG], engines: withLogLimits(LOG_LIMITS) }).bootstrap(3, 5_000);
  const client = new StrongClient(nodes, 'n1');
  const value = 'x'.repeat(1 << 20);
  for (let i = 0; i < 40; i++) expect(client.call(`SET k${i} ${value}`)).toBe('+OK\r\n');
  nodes.kill('n3');
  nodes.advance(1_000);
  nodes.add('n3');
  nodes.linkAll();
  nodes.areSlow = true;
  const writers = ['n1', 'n2'].map(name => new StrongClient(nodes, name));
  for (const writer of writers) writer.send(`SET w ${value}`);
  /** n3's role in the group after each change: first that of its lost member, then of its new one. */
  const roles: string[] = [];
  let written = 0;
  for (let ms = 0; ms < 10_000 && roles.length < 4; ms += 20) {
    const members = groupSeenBy(nodes, 'n1').members.filter(({ node }) => node === 'n3');
    const role = members.map(({ isVoter }) => (isVoter ? 'voter' : 'learner')).join();
    if (role !== roles.at(-1)) roles.push(role);
    for (const writer of writers) {
      const reply = writer.replies();
      if (reply === '') continue;
      expect(reply).toBe('+OK\r\n');
      written++;
      writer.send(`SET w ${value}`);
    }
    nodes.advance(20);
  }
  expect(roles).toEqual(['voter', '', 'learner', 'voter']);
  // In MiB. The log holds a quarter of the keys.
  expect(written).toBeGreaterThan(10);
});
