import { describe, expect, test } from 'vitest';
import { DEFAULT_RATES, SimulatedCluster } from '../../src/sim/index.ts';
import { measureSpread } from '../../src/sim/measurements/gossip-propagation.ts';
import { SLOW } from '../support/long.ts';
import { seedRange } from './seed-range.ts';
import { expectSound } from './seeds.ts';

const MIRROR = 2;

describe('mirror keyspaces', () => {
  test.each(seedRange(200, 1))('keep every guarantee under all faults: seed %i', seed => {
    expectSound(seed, { keyspaces: [MIRROR], faults: DEFAULT_RATES, durationMs: 40_000 });
  });

  test.each(seedRange(100, 1))('keep every guarantee with disks, too: seed %i', SLOW, seed => {
    expectSound(seed, { keyspaces: [10], faults: DEFAULT_RATES, durationMs: 40_000 });
  });

  test(
    'deliver a write to all nodes within 1.2 s, and with hardly any duplicates, with 1 % of the messages lost',
    SLOW,
    () => {
      const { reachedMs, redundantCopies, idleBytes } = measureSpread({
        nodes: 20,
        down: 2,
        loss: 0.01,
        writesPerSecond: 200,
        seconds: 2,
        seed: 1,
      });
      const everywhere = reachedMs.at(-1)!;
      expect(everywhere[Math.floor(everywhere.length * 0.99)]).toBeLessThan(1_200);
      expect(redundantCopies).toBeLessThan(1);
      expect(idleBytes).toBeLessThan(1_000);
    },
  );
});

describe('a simulated cluster', () => {
  test('mirrors keys: written on one node they are read on the others, also on one that was down', SLOW, () => {
    const cluster = new SimulatedCluster({ nodes: 3 });
    const [n1, n2, n3] = ['n1', 'n2', 'n3'].map(name => cluster.client(name, MIRROR));
    n1!.call('SET', 'k', 'v');
    cluster.sync('n1', MIRROR);
    expect([n2!.call('GET', 'k'), n3!.call('GET', 'k'), cluster.agree(MIRROR)]).toEqual(['v', 'v', true]);

    cluster.down('n3');
    n2!.call('SET', 'while', 'away');
    n2!.call('DEL', 'k');
    cluster.up('n3');
    expect(cluster.settle()).toBe(true);
    expect([n3!.call('GET', 'while'), n3!.call('GET', 'k')]).toEqual(['away', null]);
    expect(n1!.call('COTERIE', 'CONVERGED')).toBe(0);
  });

  test(
    'agrees on mirrors soon after a partition with type conflicts, and also while they remove tombstones',
    SLOW,
    () => {
      const cluster = new SimulatedCluster({ nodes: 3 });
      const [n1, n3] = ['n1', 'n3'].map(name => cluster.client(name, MIRROR));
      const tombstones = (): number[] =>
        cluster.nodes.map(name =>
          Number(
            /policy=mirror.*tombstones=(\d+)/.exec(String(cluster.client(name).call('INFO', 'everything')))?.[1] ?? 0,
          ),
        );
      for (const name of ['n1', 'n2']) cluster.cut(name, 'n3');
      n1!.call('HSET', 'k', 'f', 'v');
      cluster.advance(10);
      n3!.call('SADD', 'k', 'x');
      cluster.advance(3_000);
      for (const name of ['n1', 'n2']) cluster.mend(name, 'n3');
      cluster.advance(5_000);
      n1!.call('SADD', 'k', 'y');
      cluster.advance(2_000);
      expect(tombstones()).toEqual([1, 1, 1]);
      let unequalMs = 0;
      for (let ms = 0; ms < 30_000; ms += 250) {
        cluster.advance(250);
        if (new Set(tombstones()).size === 1) continue;
        unequalMs += 250;
        expect(cluster.agree(MIRROR)).toBe(true);
      }
      expect(tombstones()).toEqual([0, 0, 0]);
      expect(unequalMs).toBeLessThan(1_000);
    },
  );
});
