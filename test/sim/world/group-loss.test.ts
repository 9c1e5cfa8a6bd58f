import { expect, test } from 'vitest';
import { randomBelow, randomChance, randomFraction } from '../../../src/lib/random.ts';
import { survivesLogLoss } from '../../../src/sim/world/group-loss.ts';
import { GroupNetwork } from '../../cluster/ring-changes/group-network.ts';
import { SLOW } from '../../support/long.ts';

const NAMES = ['n1', 'n2', 'n3'];

function mayLoseOne({ nodes }: GroupNetwork): boolean {
  return survivesLogLoss([...nodes.values()].filter(({ isUp }) => isUp).map(({ agent }) => agent));
}

/** An in-memory group that has lost a voter, whose replacement is only in the leader's log. */
function halfReplaced(): { readonly network: GroupNetwork; readonly leader: string } {
  const network = new GroupNetwork(NAMES);
  network.until(() => network.leader !== undefined);
  const leader = network.leader!;
  const lost = NAMES.find(name => name !== leader)!;
  network.restart(lost);
  const { group } = network.node(leader).agent;
  const isReplaced = () => group.configuration!.isVoter(network.node(lost).actor);
  network.isCut = isReplaced;
  expect(network.until(isReplaced)).toBe(true);
  return { network, leader };
}

test('a group tolerates a loss once the replacement of the last lost voter is committed', () => {
  const { network, leader } = halfReplaced();
  expect(mayLoseOne(network)).toBe(false);
  network.isCut = () => false;
  expect(network.until(() => mayLoseOne(network))).toBe(true);
  network.restart(leader);
  expect(network.until(() => mayLoseOne(network))).toBe(true);
});

test('a group tolerates no loss before that: the other voters have no majority, and never will', () => {
  const { network, leader } = halfReplaced();
  network.restart(leader);
  network.isCut = () => false;
  expect(network.until(() => network.leader !== undefined)).toBe(false);
});

test('a group recovers fully from any loss that it tolerates', SLOW, () => {
  let losses = 0;
  for (let seed = 1; seed <= 30; seed++) {
    const network = new GroupNetwork(NAMES, { seed });
    const { random, time } = network;
    network.transit = (_, deliver) => {
      if (randomChance(random, 0.9))
        time.in(randomFraction(random) * (randomChance(random, 0.1) ? 2_000 : 20), deliver);
    };
    const loseOne = () => {
      if (!mayLoseOne(network)) return;
      losses++;
      network.restart(NAMES[randomBelow(random, NAMES.length)]!);
    };
    while (network.nowMs < 120_000) {
      if (randomChance(random, 0.5)) time.in(randomFraction(random) * 100, loseOne);
      network.pass(100);
    }
    expect(
      network.until(() => mayLoseOne(network), 60_000),
      `seed ${seed}`,
    ).toBe(true);
  }
  expect(losses).toBeGreaterThan(300);
});
