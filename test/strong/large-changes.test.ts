import { expect, it } from 'vitest';
import type { StrongKeyspace } from '../../src/strong/keyspace/strong-keyspace.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import type { Nodes } from '../node/test-nodes.ts';
import { SLOW } from '../support/long.ts';
import { ON_DISK, StrongClient, threeStrong } from './strong-nodes.ts';

function digestsOf(nodes: Nodes): ReadonlySet<number> {
  const keyspaces = [...nodes.nodes.values()].map(({ cluster }) => cluster!.databases.get(3) as StrongKeyspace);
  return new Set(keyspaces.map(({ group }) => group.machine.replica.header.digest));
}

it(
  'A node that is killed while it runs and writes a large change has the same keys as the others afterwards',
  SLOW,
  () => {
    const nodes = threeStrong(ON_DISK);
    const client = new StrongClient(nodes, 'n1');
    const members = Array.from({ length: 50_000 }, (_, i) => `a member with the number ${i}`);
    for (let i = 0; i < members.length; i += 10_000) client.call(['SADD', 's', ...members.slice(i, i + 10_000)]);
    nodes.advance(1_000);
    client.replies();
    for (const [round, turns] of [10, 51, 53, 60].entries()) {
      nodes.areSlow = true;
      client.send(`SUNIONSTORE t${round % 2} s`);
      client.send(`SPOP t${round % 2}`);
      nodes.advance(20 * turns);
      nodes.kill('n3');
      nodes.areSlow = false;
      nodes.advance(1_000);
      nodes.add('n3', { keyspaces: [EVENTUAL, ON_DISK] });
      nodes.linkAll();
      nodes.advance(5_000);
      expect(digestsOf(nodes).size).toBe(1);
      expect(client.call(`SCARD t${round % 2}`)).toContain(':49999\r\n');
    }
    expect(nodes.logged.filter(line => line.includes('cannot be used'))).toEqual([]);
  },
);

it('A change larger than the disk accepts at once waits for the disk', SLOW, () => {
  const nodes = threeStrong(ON_DISK);
  const client = new StrongClient(nodes, 'n1');
  const pairs = Array.from({ length: 5_000 }, (_, i) => [`${i}`, `${i % 10}`.repeat(3_000)]);
  for (let i = 0; i < pairs.length; i += 500) client.call(['HSET', 'h', ...pairs.slice(i, i + 500).flat()]);
  nodes.advance(1_000);
  client.replies();
  expect(client.call('COPY h copy')).toBe(':1\r\n');
  expect(client.call('HGET copy 4321')).toContain('1'.repeat(3_000));
});
