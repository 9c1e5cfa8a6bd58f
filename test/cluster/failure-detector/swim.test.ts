import { describe, expect, it } from 'vitest';
import { randomBelow } from '../../../src/lib/random.ts';
import {
  measureDetection,
  measureIdleBytes,
  quantile,
  watchHealth,
} from '../../../src/sim/measurements/failure-detection.ts';
import { SLOW } from '../../support/long.ts';
import { ObservedNetwork } from './observed-network.ts';

/** A network whose nodes have all heard of each other and have no news left. */
function settled(nodes: number, seed: number, loss = 0): ObservedNetwork {
  const network = new ObservedNetwork({ nodes, seed, loss });
  expect(network.time.passUntil(() => network.allAlive(), 20_000)).toBeDefined();
  network.time.pass(3_000);
  return network;
}

const median = (values: number[]): number => values.sort((a, b) => a - b)[values.length >> 1]!;

describe('A cluster at its start', () => {
  it('has unknown members until it learns of them', () => {
    const network = new ObservedNetwork({ nodes: 5, seed: 1 });
    expect([...network.node('n1').swim.members()].map(({ status }) => status)).toEqual([
      'alive',
      'unknown',
      'unknown',
      'unknown',
      'unknown',
    ]);
    expect(network.node('n1').swim.statusOf('stranger')).toBe('unknown');
    expect(network.time.passUntil(() => network.allAlive(), 300)).toBeDefined();
    const n1 = network.events.filter(({ by }) => by === 'n1');
    expect(n1.map(({ type, member }) => `${member.name} ${type}`).sort()).toEqual([
      'n2 alive',
      'n3 alive',
      'n4 alive',
      'n5 alive',
    ]);
    expect(network.node('n1').swim.memberOf('n3')?.identity.bus.port).toBe(16_379);
  });
});

describe('A killed node', () => {
  it.each([2, 3, 4, 5])('is dead for all others of %i within 5 s', nodes => {
    for (let seed = 1; seed <= 10; seed++) {
      const network = settled(nodes, seed);
      network.crash('n2', 'reset');
      expect(
        network.time.passUntil(() => network.allBelieve('n2', 'dead'), 5_000),
        `seed ${seed}`,
      ).toBeDefined();
    }
  });

  it('is dead for all others of 100 within 6 s, and no other node is suspected', SLOW, () => {
    const network = settled(100, 1);
    const beforeMs = network.time.nowMs;
    network.crash('n2', 'reset');
    expect(network.time.passUntil(() => network.allBelieve('n2', 'dead'), 6_000)).toBeDefined();
    const since = network.events.filter(({ nowMs }) => nowMs >= beforeMs);
    expect(new Set(since.map(({ member }) => member.name))).toEqual(new Set(['n2']));
    expect(since.find(({ type }) => type === 'suspect')!.nowMs - beforeMs).toBeLessThan(2_500);
  });
});

describe('A node that falls silent', () => {
  it.each([
    [3, 5_000],
    [5, 5_500],
    [20, 6_000],
  ])(
    'among %i is suspected within 2.5 s and dead for all others within %i ms, at the median',
    SLOW,
    (nodes, deadMs) => {
      const [suspected, dead]: [number[], number[]] = [[], []];
      for (let seed = 1; seed <= 11; seed++) {
        const network = settled(nodes, seed);
        const beforeMs = network.time.nowMs;
        network.crash('n2', 'silent');
        dead.push(network.time.passUntil(() => network.allBelieve('n2', 'dead'), 30_000)!);
        suspected.push(network.events.find(({ type }) => type === 'suspect')!.nowMs - beforeMs);
      }
      expect(median(suspected)).toBeLessThan(2_500);
      expect(median(dead)).toBeLessThan(deadMs);
    },
  );

  it('is not suspected if only one other node cannot reach it', () => {
    const network = settled(4, 1);
    network.cut('n1', 'n2');
    network.cut('n2', 'n1');
    network.time.pass(20_000);
    expect(network.events.filter(({ type }) => type !== 'alive')).toEqual([]);
  });
});

describe('Healthy nodes', () => {
  it(
    'are never declared dead, though each stalls for up to 3 s now and then and 1 % of messages are lost',
    SLOW,
    () => {
      let suspicions = 0;
      for (const [nodes, seed] of [
        [3, 1],
        [5, 2],
        [20, 3],
      ] as const) {
        const network = new ObservedNetwork({ nodes, seed, loss: 0.01 });
        const random = network.random.fork();
        for (const { name } of network.nodes) {
          const stall = () => {
            network.stall(name, randomBelow(random, 3_001));
            network.time.in(3_000 + randomBelow(random, 20_000), stall);
          };
          network.time.in(1_000 + randomBelow(random, 20_000), stall);
        }
        network.time.pass(300_000);
        expect(network.events.filter(({ type }) => type === 'dead')).toEqual([]);
        suspicions += network.events.filter(({ type }) => type === 'suspect').length;
      }
      expect(suspicions).toBeGreaterThan(100);
    },
  );

  it('send less than 1 KB/s each while nothing happens, whatever their number', SLOW, () => {
    const perNode = [10, 30, 100].map(nodes => measureIdleBytes(nodes, 1));
    for (const bytes of perNode) expect(bytes).toBeLessThan(1_000);
    expect(Math.max(...perNode) / Math.min(...perNode)).toBeLessThan(1.1);
  });
});

describe('A hundred nodes', () => {
  it('suspect a silent one within 2.5 s at the median, and all declare it dead within 6 s', SLOW, () => {
    const { suspectedMs, deadEverywhereMs } = measureDetection({ nodes: 100, seed: 7, crashes: 20 });
    expect(quantile(suspectedMs, 0.5)).toBeLessThan(2_500);
    expect(quantile(deadEverywhereMs, 1)).toBeLessThanOrEqual(6_000);
  });

  it('declare no healthy one dead in six minutes with lost messages and five nodes that stall', SLOW, () => {
    const figures = watchHealth({ nodes: 100, seed: 7, hours: 0.1, loss: 0.01, stalling: 5, maxStallMs: 3_000 });
    expect(figures).toMatchObject({ deaths: 0 });
    expect(figures.stalls).toBeGreaterThan(100);
  });
});

describe('A node that stalls', () => {
  it('blames itself, not the others, for acks that it missed', () => {
    const network = settled(3, 1);
    for (let i = 0; i < 10; i++) {
      network.stall('n1', 6_000);
      network.time.pass(6_100);
      expect(network.node('n1').swim.healthScore).toBeGreaterThan(0);
      network.time.pass(4_000);
    }
    expect(network.events.filter(({ by, type }) => by === 'n1' && type !== 'alive')).toEqual([]);
  });

  it('also lowers its health for stalls that its caller measured', () => {
    const network = settled(2, 1);
    const { swim } = network.node('n1');
    swim.observeLag(10);
    expect(swim.healthScore).toBe(0);
    swim.observeLag(500);
    swim.observeLag(500);
    expect(swim.healthScore).toBe(1);
    network.time.pass(5_000);
    expect(swim.healthScore).toBe(0);
  });

  it('is declared dead in the end, and is alive for all others as soon as it refutes that', () => {
    const network = settled(5, 1);
    network.stall('n3', 15_000);
    expect(network.time.passUntil(() => network.allBelieve('n3', 'dead'), 9_000)).toBeDefined();
    network.time.pass(15_000 - 9_000);
    expect(network.time.passUntil(() => network.allBelieve('n3', 'alive'), 12_000)).toBeDefined();
    expect(network.node('n1').swim.memberOf('n3')!.incarnation).toBeGreaterThan(0);
    expect(network.events.some(({ type }) => type === 'restarted')).toBe(false);
  });
});

describe('A restarted node', () => {
  it('replaces its earlier process at once, on all nodes', () => {
    const network = settled(5, 1);
    const former = network.node('n1').swim.memberOf('n2')!;
    network.crash('n2', 'reset');
    network.time.pass(200);
    network.restart('n2');
    expect(network.time.passUntil(() => network.allAlive(), 500)).toBeDefined();
    network.time.pass(10_000);
    for (const { name, swim } of network.nodes) {
      if (name === 'n2') continue;
      expect(swim.memberOf('n2')!.actor).not.toBe(former.actor);
      const types = network.events.filter(event => event.by === name && event.member.name === 'n2').map(e => e.type);
      expect(types.filter(type => type === 'restarted')).toEqual(['restarted']);
      expect(types).not.toContain('dead');
    }
  });

  it('replaces its earlier process even if that was dead, or if the wall clock was set back', () => {
    const network = settled(5, 1);
    network.crash('n2', 'reset');
    network.restart('n2', network.time.nowMs + 3_600_000);
    expect(network.time.passUntil(() => network.allAlive(), 2_000)).toBeDefined();
    network.crash('n2', 'silent');
    expect(network.time.passUntil(() => network.allBelieve('n2', 'dead'), 20_000)).toBeDefined();
    network.restart('n2', network.time.nowMs);
    expect(network.time.passUntil(() => network.allAlive(), 2_000)).toBeDefined();
    expect(network.node('n1').swim.memberOf('n2')!.actor).toBe(network.node('n2').swim.memberOf('n2')!.actor);
  });
});

describe('A node that leaves', () => {
  it('has left at once for all others, and is never suspected', () => {
    const network = settled(5, 1);
    network.node('n2').swim.leave(network.time.nowMs);
    network.time.pass(10);
    expect(network.allBelieve('n2', 'left')).toBe(true);
    network.crash('n2', 'reset');
    network.time.pass(20_000);
    expect(network.allBelieve('n2', 'left')).toBe(true);
    expect(network.events.filter(({ type }) => type === 'suspect' || type === 'dead')).toEqual([]);
    network.restart('n2');
    expect(network.time.passUntil(() => network.allAlive(), 500)).toBeDefined();
  });
});

describe('A partition', () => {
  it('heals by refutation, even if no link ever broke', () => {
    const network = settled(5, 1);
    const [left, right] = [
      ['n1', 'n2', 'n3'],
      ['n4', 'n5'],
    ];
    for (const a of left) for (const b of right) network.cut(a, b);
    for (const a of left) for (const b of right) network.cut(b, a);
    const isSplit = () =>
      left.every(a => right.every(b => network.node(a).swim.statusOf(b) === 'dead')) &&
      left.every(a => right.every(b => network.node(b).swim.statusOf(a) === 'dead'));
    expect(network.time.passUntil(isSplit, 120_000)).toBeDefined();
    network.time.pass(60_000);
    expect(isSplit()).toBe(true);
    network.healAll();
    expect(network.time.passUntil(() => network.allAlive(), 20_000)).toBeDefined();
  });
});

describe("A node's own state", () => {
  it('reaches all others', () => {
    const network = settled(20, 1);
    network.node('n7').swim.setRebuilding(true);
    const isEverywhere = () => network.nodes.every(({ swim }) => swim.memberOf('n7')!.rebuilding);
    expect(network.time.passUntil(isEverywhere, 2_000)).toBeDefined();
    const changes = network.events.filter(({ type }) => type === 'changed');
    expect(changes).toHaveLength(19);
    network.node('n7').swim.setRebuilding(false);
    expect(
      network.time.passUntil(() => network.nodes.every(({ swim }) => !swim.memberOf('n7')!.rebuilding), 2_000),
    ).toBeDefined();
  });

  it('reaches a member that missed every rumor about it, within two seconds in a small cluster', () => {
    const network = settled(3, 1);
    for (const name of ['n2', 'n3']) network.cut('n1', name);
    network.node('n1').swim.setRebuilding(true);
    network.time.pass(1_000);
    network.healAll();
    expect(network.node('n2').swim.memberOf('n1')!.rebuilding).toBe(false);
    const isEverywhere = () => network.nodes.every(({ swim }) => swim.memberOf('n1')!.rebuilding);
    expect(network.time.passUntil(isEverywhere, 2_000)).toBeDefined();
  });
});
