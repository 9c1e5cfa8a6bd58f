import { describe, expect, it } from 'vitest';
import {
  applyCommand,
  decodeTopology,
  encodeTopology,
  type TopologyCommand,
} from '../../../src/cluster/ring-changes/commands.ts';
import { MAX_MEMBERS } from '../../../src/cluster/topology/cluster.ts';
import { bootstrapTopology, STALE, type Topology, targetOf } from '../../../src/cluster/topology/topology.ts';
import { member } from './group-network.ts';

/** A cluster with the most members that it may have. */
const full = bootstrapTopology(Array.from({ length: MAX_MEMBERS }, (_, i) => member(`n${i}`)));
const join = (name: string, replaces?: string) => ({ type: 'join', member: member(name), replaces, epoch: 1 }) as const;

describe('A cluster that is full', () => {
  it('refuses another member, because no node would accept the longer member list', () => {
    const { topology, error } = applyCommand(full, join('late'));
    expect(error).toBe('the cluster has 1024 members, which is the limit: let one leave first');
    expect(topology).toBe(full);
  });

  it('counts leaving members until they have left', () => {
    const leaving = applyCommand(full, { type: 'leave', name: 'n1', epoch: 1 }).topology;
    expect(applyCommand(leaving, { ...join('late'), epoch: leaving.epoch }).error).toContain('which is the limit');
  });

  it("still accepts changes of a member's entry, and replacements", () => {
    for (const command of [{ ...join('n1'), member: { ...member('n1'), zone: 'other' } }, join('late', 'n1')]) {
      const { topology, error } = applyCommand(full, command);
      expect(error).toBe(undefined);
      expect(topology.epoch).toBe(2);
      expect(decodeTopology(encodeTopology(topology))).toEqual(topology);
    }
  });
});

describe('A node that replaces another', () => {
  const bootstrapped = bootstrapTopology(['n1', 'n2', 'n3', 'n4'].map(member));
  const places = (topology: Topology) => targetOf(topology).map(({ name, place }) => `${name}@${place}`);

  function after(topology: Topology, ...types: ('join' | 'leave' | 'advance')[]): Topology {
    let last = topology;
    for (const type of types) {
      const { epoch } = last;
      const command: TopologyCommand = type === 'join' ? { ...join('n5', 'n4'), epoch } : { type, name: 'n5', epoch };
      const applied = applyCommand(last, command);
      expect(applied.error).toBe(undefined);
      last = applied.topology;
    }
    return last;
  }

  it('replaces it once, however often it asks', () => {
    const replaced = after(bootstrapped, 'join');
    expect(places(replaced)).toEqual(['n1@n1', 'n2@n2', 'n3@n3', 'n5@n4']);
    expect(after(replaced, 'join')).toBe(replaced);
  });

  it('joins like any other node if the other one is no member any more', () => {
    const calledOff = after(bootstrapped, 'join', 'leave');
    for (const topology of [calledOff, after(calledOff, 'advance', 'advance')])
      expect(places(after(topology, 'join'))).toEqual(['n1@n1', 'n2@n2', 'n3@n3', 'n5@n5']);
  });

  it('needs a free member slot in that case', () => {
    expect(applyCommand(full, join('late', 'nobody')).error).toContain('which is the limit');
  });
});

describe('A join with regions', () => {
  const regionLimit = { regions: 2, reason: 'of the replicas' };
  const joinIn = (region: string | undefined, name: string, replaces?: string) => ({
    ...join(name, replaces),
    member: { ...member(name), region },
    regionLimit,
  });
  const one = bootstrapTopology(['n1', 'n2'].map(member));
  const two = applyCommand(one, joinIn('b', 'n3')).topology;

  it.each([
    [joinIn('b', 'n1'), 'n1 is a member in region default, and cannot move to b'],
    [joinIn(undefined, 'n3'), 'n3 is a member in region b, and cannot move to default'],
    [joinIn('b', 'n4', 'n2'), 'n4 cannot replace n2 from another region: start it with --region default'],
    [joinIn('c', 'n4'), 'cannot have 3 regions, because of the replicas'],
    [join('n4'), 'n4 runs a version of Coterie without regions'],
  ])('is rejected by the placement group: %#', (command, reason) => {
    expect(applyCommand(two, command)).toEqual({ topology: two, error: expect.stringContaining(reason) });
  });

  it('is stale for the first region if a member has joined since, whose version is unknown', () => {
    expect(applyCommand(applyCommand(one, join('old')).topology, joinIn('b', 'n3')).error).toBe(STALE);
    expect(applyCommand(two, joinIn('b', 'n4')).error).toBeUndefined();
  });
});
