import { describe, expect, it } from 'vitest';
import { randomBelow, randomChance, randomElement } from '../../../src/lib/random.ts';
import { SLOW } from '../../support/long.ts';
import { BootstrapNetwork } from './bootstrap-network.ts';
import { runSchedule, type ScheduleOptions } from './bootstrap-schedule.ts';

const SCHEDULES = 1_500;
const NETWORKS = 120;

/** Runs many schedules. @returns how many clusters they bootstrapped, because runs without one prove nothing. */
function bootstraps(optionsOf: (seed: number) => Pick<ScheduleOptions, 'size' | 'expectNodes' | 'mayRestart'>): number {
  let count = 0;
  for (let seed = 1; seed <= SCHEDULES; seed++)
    count += runSchedule({ seed, steps: 600, ...optionsOf(seed) }).bootstraps;
  return count;
}

describe('Two clusters never exist at the same time, in any order of events,', () => {
  it('if the whole set is expected, even if processes die at any time', SLOW, () => {
    const count = bootstraps(seed => {
      const size = 2 + (seed % 3);
      return { size, expectNodes: size, mayRestart: () => true };
    });
    expect(count).toBeGreaterThan(SCHEDULES / 2);
  });

  it('if more than half of the set is expected, and no process dies after its promise', SLOW, () => {
    const count = bootstraps(seed => {
      const size = 3 + (seed % 4);
      return { size, expectNodes: Math.floor(size / 2) + 1, mayRestart: ({ committed }) => !committed };
    });
    expect(count).toBeGreaterThan(SCHEDULES / 3);
  });
});

/** Nine seconds of partial views, lost, repeated and late messages, deaths and broken links, and then none of these. */
function troubled(seed: number, size: number, expectNodes: number, mayRestart: (promised: boolean) => boolean) {
  const names = Array.from({ length: size }, (_, i) => `n${i + 1}`);
  const network = new BootstrapNetwork({ names, expectNodes, seed, seeds: [names[seed % size]!, names[0]!] });
  const random = network.random.fork();
  let isTrouble = true;
  const soon = (ms: number, action: () => void) =>
    network.time.in(1 + randomBelow(random, ms), () => {
      if (isTrouble) action();
    });
  const restart = (name: string) => {
    const node = network.running.get(name);
    if (node === undefined || !mayRestart(node.committed)) return;
    network.stop(name);
    network.time.in(1 + randomBelow(random, 150), () => network.start(name));
  };
  const cutForAWhile = (from: string, to: string, ms: number) => {
    network.cut(from, to);
    network.time.in(1 + randomBelow(random, ms), () => network.heal(from, to));
  };

  network.loss = randomBelow(random, 4) / 10;
  network.duplication = randomBelow(random, 4) / 10;
  network.stragglers = randomBelow(random, 3) / 10;
  network.maxDelayMs = randomElement(random, [5, 50, 400])!;
  const cuts = randomBelow(random, 6) / 10;
  for (const from of names)
    for (const to of names) if (from !== to && randomChance(random, cuts)) cutForAWhile(from, to, 6_000);
  for (const name of names) network.time.in(1 + randomBelow(random, 1_500), () => network.start(name));
  const restarts = randomElement(random, [0, 0.05, 0.3])!;
  const breaks = randomElement(random, [0, 0.1, 0.3])!;
  network.onSend = ({ from, to, message: { type } }) => {
    if (type === 'hello') return;
    if (randomChance(random, restarts)) soon(60, () => restart(from));
    if (randomChance(random, restarts)) soon(60, () => restart(to));
    if (randomChance(random, breaks)) soon(20, () => cutForAWhile(from, to, 1_500));
    if (randomChance(random, breaks)) soon(20, () => network.breakLink(to, from));
  };
  network.time.pass(9_000);
  isTrouble = false;
  network.healAll();
  for (const from of names) for (const to of names) if (from !== to) network.breakLink(from, to);
  network.loss = 0;
  network.duplication = 0;
  network.stragglers = 0;
  network.maxDelayMs = 5;
  return network;
}

describe('Once messages flow, exactly one cluster is bootstrapped,', () => {
  it('with all nodes if all are expected, whatever died before', SLOW, () => {
    for (let seed = 1; seed <= NETWORKS; seed++) {
      const size = 2 + (seed % 4);
      const network = troubled(seed, size, size, () => true);
      expect(
        network.time.passUntil(() => network.allBootstrapped(), 20_000),
        `seed ${seed}`,
      ).toBeDefined();
      expect(network.clusters().size, `seed ${seed}`).toBe(1);
    }
  });

  it('with the nodes that had met if more than half are expected, and the others are refused', SLOW, () => {
    for (let seed = 1; seed <= NETWORKS; seed++) {
      const size = 3 + (seed % 4);
      const network = troubled(seed, size, Math.floor(size / 2) + 1, promised => !promised);
      const isSettled = () =>
        network.all(({ core, events }) => core.cluster !== undefined || events.some(({ type }) => type === 'refused'));
      expect(network.time.passUntil(isSettled, 30_000), `seed ${seed}`).toBeDefined();
      expect(network.clusters().size, `seed ${seed}`).toBe(1);
    }
  });
});
