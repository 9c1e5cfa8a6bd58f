import { describe, expect, it } from 'vitest';
import { storedKeyspace } from '../../src/sim/checkers/stored-keyspace.ts';
import { MIRROR, QUORUM, TestNetwork } from '../dynamo/test-network.ts';
import { LinkedNodes } from '../node/linked-nodes.ts';
import { SLOW } from '../support/long.ts';

/** A little less than the time after which a node considers its disk failed. */
const FLUSH_MS = 4_200;

/** Nodes whose every flush takes `FLUSH_MS`, and a function that lets time pass until a condition holds. */
function withSlowDisks(nodes: number) {
  const keyspaces = [{ ...QUORUM, durability: 'batched' }] as const;
  const network = new TestNetwork({ nodes, keyspaces, hints: { maxAgeMs: 3_600_000 } });
  const flushes: { readonly endMs: number; readonly done: (isDurable: boolean) => void }[] = [];
  for (const { disk } of network.nodes.values())
    disk.flush = done => void flushes.push({ endMs: network.nowMs + FLUSH_MS, done });
  const advanceUntil = (holds: () => boolean): void => {
    while (!holds()) {
      expect(network.nowMs).toBeLessThan(120_000);
      network.advance(100);
      while (flushes.length > 0 && flushes[0]!.endMs <= network.nowMs) flushes.shift()!.done(true);
    }
  };
  return { network, advanceUntil };
}

describe('On slow disks', () => {
  it('hints are acknowledged', () => {
    const { network, advanceUntil } = withSlowDisks(3);
    network.cut('n1', 'n3');
    network.set('n1', 'k', 'v');
    network.advance(1_000);
    network.heal('n1', 'n3');
    const { engine, counters } = network.node('n1');
    advanceUntil(() => !engine.hintReplay.hasDeliverable);
    expect(counters.hintsReplayed).toBe(1);
  });

  it('a former owner hands off its records', () => {
    const { network, advanceUntil } = withSlowDisks(4);
    const [outsider] = network.othersThan('k') as [string];
    network.plant(outsider, 'k', 'v');
    const { handoff } = network.node(outsider).engine;
    handoff.ringChanged();
    advanceUntil(() => !handoff.any);
    expect(network.replicasOf('k').map(name => network.valueAt(name, 'k'))).toContain('v');
  });

  it.each([QUORUM, MIRROR])('a $name keyspace that is written collects its tombstones', SLOW, policy => {
    const nodes = new LinkedNodes({ keyspaces: [{ ...policy, db: 0, durability: 'batched' }] });
    for (const drive of nodes.drives.values()) drive.flushMs = () => FLUSH_MS;
    const client = nodes.client('n1', 'SET k v', 'DEL k');
    const { accounts } = storedKeyspace(nodes.node('n1'), 0)!.store;
    expect(accounts.tombstoneCount).toBe(1);
    nodes.advanceUntil(() => client.call('SET other v') === '+OK' && accounts.tombstoneCount === 0, 200);
  });
});
