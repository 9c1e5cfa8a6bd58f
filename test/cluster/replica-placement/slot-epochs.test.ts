// @module-tag slow
import { describe, expect, it } from 'vitest';
import { Peer } from '../../../src/cluster/peers/peer.ts';
import { Members } from '../../../src/cluster/replica-placement/members.ts';
import { Placement } from '../../../src/cluster/replica-placement/placement.ts';
import { RingCache } from '../../../src/cluster/ring/ring-cache.ts';
import {
  advanced,
  bootstrapTopology,
  type Topology,
  TopologyError,
  targetOf,
  withMember,
  withoutMember,
  withReplacement,
} from '../../../src/cluster/topology/topology.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { runAllSteps } from '../../../src/lib/steps.ts';
import { SLOT_COUNT } from '../../../src/protocol/redis/slots.ts';
import { namesTo } from '../../dynamo/rings.ts';

const RINGS = new RingCache();
const SLOTS = Array.from({ length: SLOT_COUNT / 128 }, (_, i) => i * 128);

function member(name: string) {
  const at = { host: name, port: 1 };
  return { name, place: name, joinedAt: 1, zone: '', weight: 1, bus: at, client: at };
}

/** Random steps of every kind: changes that complete, get another target, are cancelled, or lose owners. */
function stepsFrom(random: SeededRandom, first: Topology, count: number): Topology[] {
  const topologies = [first];
  for (let joined = first.members.length; topologies.length < count;) {
    const topology = topologies.at(-1)!;
    try {
      topologies.push(step(topology));
    } catch (error) {
      if (!(error instanceof TopologyError)) throw error;
    }
    if (topologies.at(-1)!.epoch === topology.epoch) topologies.length = topologies.indexOf(topology) + 1;

    function step(from: Topology): Topology {
      const others = targetOf(from).filter(({ name }) => name !== 'n1');
      const one = others[randomBelow(random, others.length)]?.name ?? 'n1';
      switch (randomBelow(random, from.change === undefined ? 4 : 8)) {
        case 0:
          return withMember(from, member(`n${++joined}`));
        case 1:
          return withoutMember(from, one, false);
        case 2:
          return withoutMember(from, one, true);
        case 3:
          return withReplacement(from, member(`n${++joined}`), one);
        case 4:
        case 5:
          return withoutMember(from, `n${joined}`, false);
        default:
          return advanced(from);
      }
    }
  }
  return topologies;
}

/** Both replica sets of a slot, the owners first, as sorted names. */
function replicaSetsOf(placement: Placement, slot: number): [string, string] {
  const namesOf = (peers: readonly Peer[]) => String(peers.map(({ name }) => name).sort());
  const onlyOwners = placement.onlyOwners(slot);
  const others = placement.writersOf(slot).filter((_, i) => (onlyOwners & (1 << i)) === 0);
  return [namesOf(placement.replicasOf(slot)), namesOf(others)];
}

/** The placements that a node computes which misses some epochs (`own`), and those of every epoch (`all`). */
function walk(seed: number, replicas: number | 'all', misses: number) {
  const random = new SeededRandom(seed);
  const first = bootstrapTopology(namesTo(2 + randomBelow(random, 4)).map(member));
  const members = new Members(new Peer('n1', true), { topology: first, tokens: 4096 }, RINGS);
  const own = new Map([[1, runAllSteps(Placement.make(members.rings, replicas))]]);
  const all = new Map(own);
  let last = own.get(1)!;
  for (const topology of stepsFrom(random, first, 12).slice(1)) {
    members.adopt(members.next(topology));
    all.set(topology.epoch, runAllSteps(Placement.make(members.rings, replicas)));
    if (randomBelow(random, 10) < misses) continue;
    last = runAllSteps(Placement.make(members.rings, replicas, last));
    own.set(topology.epoch, last);
  }
  return { own, all };
}

/**
 * Every request of an earlier epoch that the node accepts, with the slot's replica sets at all epochs from then to now.
 */
function* accepted(seed: number, replicas: number | 'all', misses: number) {
  const { own, all } = walk(seed, replicas, misses);
  for (const slot of SLOTS) {
    const replicaSets = new Map([...all].map(([epoch, placement]) => [epoch, replicaSetsOf(placement, slot)]));
    for (const [now, placement] of own) {
      for (let epoch = 1; epoch < now; epoch++) {
        const since = Array.from({ length: now - epoch + 1 }, (_, i) => replicaSets.get(epoch + i)!);
        const writes = placement.acceptsWrites(slot, epoch);
        const reads = placement.acceptsReads(slot, epoch);
        if (writes || reads) yield { writes, reads, since };
      }
    }
  }
}

describe.each([
  [3, 0],
  [3, 5],
  ['all', 0],
] as const)('With %s replicas and %i of 10 epochs missed, a node accepts from earlier epochs', (replicas, misses) => {
  it('only writes that needed W of every replica set since, and reads that went to all owners since', () => {
    const seen = { writes: 0, reads: 0, ofMoving: 0 };
    const wrong: unknown[] = [];
    for (let seed = 1; seed <= 6; seed++) {
      for (const { writes, reads, since } of accepted(seed, replicas, misses)) {
        const first = since[0]!;
        if (writes) seen.writes++;
        if (reads) seen.reads++;
        if (since.some(replicaSets => String(replicaSets) !== String(first))) seen.ofMoving++;
        const suffices = since.every(replicaSets => replicaSets.every(list => first.includes(list)));
        const asksOwners = since.every(([owners]) => owners === first[0]);
        if ((writes && !suffices) || (reads && !asksOwners)) wrong.push({ seed, writes, reads, since });
      }
    }
    expect(wrong).toEqual([]);
    for (const count of Object.values(seen)) expect(count).toBeGreaterThan(100);
  });
});
