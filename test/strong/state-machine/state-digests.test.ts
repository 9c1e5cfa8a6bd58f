// @module-tag slow
import { expect, it } from 'vitest';
import type { StrongKeyspace } from '../../../src/strong/keyspace/strong-keyspace.ts';
import { REPLICAS_DIFFER } from '../../../src/strong/member/state-digests.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import type { Nodes } from '../../node/test-nodes.ts';
import { STRONG, StrongClient, threeStrong } from '../strong-nodes.ts';

const ON_DISK = { ...STRONG, durability: 'sync' } as const;

function alarms(nodes: Nodes): number {
  return nodes.logged.filter(line => line.includes(REPLICAS_DIFFER)).length;
}

function write(nodes: Nodes, count: number): void {
  const client = new StrongClient(nodes, 'n1');
  for (let i = 0; i < count; i++) client.call(`SET k${i % 7} ${i} PX ${300 + (i % 3) * 1_000}`);
}

it('Replicas that have run the same commands agree, also after a restart and after installing a snapshot', () => {
  const nodes = threeStrong(ON_DISK);
  write(nodes, 100);
  nodes.kill('n2');
  nodes.add('n2', { keyspaces: [EVENTUAL, ON_DISK] });
  nodes.kill('n3');
  nodes.drives.delete('n3');
  nodes.add('n3', { keyspaces: [EVENTUAL, ON_DISK] });
  nodes.linkAll();
  nodes.advance(10_000);
  write(nodes, 200);
  expect(alarms(nodes)).toBe(0);
});

it.each([1, 200])("A leader logs it when a replica's keys differ from its own, and %i writes follow", count => {
  const nodes = threeStrong();
  write(nodes, 10);
  const [strong] = [...nodes.nodes.get('n2')!.cluster!.databases.values()].filter(({ policy }) => policy.db === 3);
  (strong as unknown as StrongKeyspace).group.machine.databases
    .at(0)
    .put(Buffer.from('flipped'), Buffer.from('bit'), 0);
  write(nodes, count);
  nodes.advance(4_000);
  expect(alarms(nodes)).toBeGreaterThan(0);
});
