import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import { ApplyBatching } from '../../../src/strong/member/apply-batching.ts';
import { plant } from '../../support/plant.ts';
import { groupSeenBy, STRONG, StrongClient, threeStrong } from '../strong-nodes.ts';

/** A client of the leader, and one of a follower that has sent these commands. */
function cluster(commands: readonly string[] = [], policy: KeyspacePolicy = STRONG) {
  const nodes = threeStrong(policy, { clusterEnabled: false });
  const leader = groupSeenBy(nodes, 'n1').leader!;
  const follower = leader === 'n1' ? 'n2' : 'n1';
  const [writer, reader] = [new StrongClient(nodes, leader), new StrongClient(nodes, follower)];
  for (const command of commands) reader.call(command);
  const appliedBy = (name: string): number =>
    groupSeenBy(nodes, name).members.find(({ node }) => node === name)!.applied;
  return {
    nodes,
    reader,
    /** How many entries the follower has yet to apply. */
    lag: (): number => appliedBy(leader) - appliedBy(follower),
    /** Writes one entry after another, and no time passes. */
    write(count: number, value = 'v'): void {
      for (let i = 0; i < count; i++) {
        writer.send(['SET', 'k', `${value}${i}`]);
        nodes.settle();
        expect(writer.replies()).toBe('+OK\r\n');
      }
    },
  };
}

describe('A follower', () => {
  it('acknowledges entries without applying them, until the next tick', () => {
    const { nodes, write, lag } = cluster();
    write(10);
    expect(lag()).toBe(10);
    nodes.advance(60);
    expect(lag()).toBe(0);
  });

  it('collects at most 256 KiB', () => {
    const { write, lag } = cluster();
    write(100, 'x'.repeat(32 << 10));
    expect(lag()).toBeLessThanOrEqual(9);
  });

  it.each(['GET k', 'SET k new GET'])('catches up at once for %s', command => {
    const { nodes, write, reader } = cluster();
    write(10);
    reader.send(command);
    nodes.settle();
    expect(reader.replies()).toBe('$2\r\nv9\r\n');
  });

  // It learns of a commit with the next entry.
  it.each([
    ['READONLY clients', ['READONLY', 'GET k'], STRONG],
    ['a lease', ['GET k'], { ...STRONG, reads: 'local' }],
    ['tracking clients', ['HELLO 3', 'CLIENT TRACKING on', 'GET k'], STRONG],
  ] as const)('with %s applies each commit as it learns of it', (_, commands, policy) => {
    const { write, lag } = cluster(commands, policy);
    write(10);
    expect(lag()).toBeLessThanOrEqual(1);
  });

  it('lags behind its READONLY clients with a planted bug: their reads are not noticed', () => {
    plant(ApplyBatching.prototype, 'readStale', { value: () => {} });
    const { write, lag } = cluster(['READONLY', 'GET k']);
    write(10);
    expect(lag()).toBe(10);
  });
});
