import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ClusterMember } from '../../../src/cluster/topology/cluster.ts';
import {
  advanced,
  allMembers,
  bootstrapTopology,
  isMember,
  isSameRing,
  ringMembers,
  type Topology,
  TopologyError,
  targetOf,
  withMember,
  withoutDeparting,
  withoutMember,
  withReplacement,
} from '../../../src/cluster/topology/topology.ts';
import { parseTopology } from '../../../src/cluster/topology/topology-wire.ts';
import { SLOW } from '../../support/long.ts';

function member(name: string, changes: Partial<ClusterMember> = {}): ClusterMember {
  const at = { host: name, port: 1 };
  return { name, place: name, joinedAt: 1, zone: 'z', weight: 1, bus: at, client: at, ...changes };
}

const THREE = bootstrapTopology(['c', 'a', 'b'].map(name => member(name)));
const names = (list: readonly ClusterMember[]) => list.map(({ name }) => name).join('');

/** As `a.b.c merge abcd` during a change; departing members follow a minus. */
function summaryOf({ epoch, members, change, departing }: Topology): string {
  const way = change === undefined ? '' : ` ${change.phase} ${names(change.members)}`;
  const lost = change === undefined || change.lost.length === 0 ? '' : ` lost ${change.lost.join('')}`;
  return `${epoch} ${names(members)}${way}${lost}${departing.length === 0 ? '' : ` -${names(departing)}`}`;
}

describe('A topology', () => {
  it('starts with the bootstrap members, sorted by name', () => {
    expect(summaryOf(THREE)).toBe('1 abc');
  });

  it('adds a member in three steps', () => {
    const merge = withMember(THREE, member('d'));
    const pass = advanced(merge);
    expect([merge, pass, advanced(pass)].map(summaryOf)).toEqual(['2 abc merge abcd', '3 abc pass abcd', '4 abcd']);
    expect(merge.change?.members[3]).toMatchObject({ name: 'd', joinedAt: 2 });
    expect(() => advanced(advanced(pass))).toThrow('no change is in progress');
  });

  it('removes a member in four steps, the last one when it has handed off its records', () => {
    const merge = withoutMember(THREE, 'b', false);
    const left = advanced(advanced(merge));
    expect([merge, left, withoutDeparting(left, 'b')].map(summaryOf)).toEqual(['2 abc merge ac', '4 ac -b', '5 ac']);
    expect([isMember(left, 'b'), isMember(withoutDeparting(left, 'b'), 'b')]).toEqual([true, false]);
    expect(withoutDeparting(THREE, 'b')).toBe(THREE);
  });

  it('does not wait for a lost member', () => {
    const merge = withoutMember(THREE, 'b', true);
    expect([merge, advanced(advanced(merge))].map(summaryOf)).toEqual(['2 abc merge ac lost b', '4 ac']);
  });

  it('can lose a member that was about to leave, or that is departing', () => {
    const leaving = withoutMember(THREE, 'b', false);
    expect(summaryOf(withoutMember(leaving, 'b', true))).toBe('3 abc merge ac lost b');
    const departing = advanced(advanced(leaving));
    expect(summaryOf(withoutMember(departing, 'b', true))).toBe('5 ac');
    expect(withoutMember(departing, 'b', false)).toBe(departing);
  });

  it('combines several changes during the transfer, and ends the change if the old members are wanted again', () => {
    const one = withMember(THREE, member('d'));
    const two = withMember(one, member('e'));
    const three = withoutMember(two, 'a', false);
    expect([two, three].map(summaryOf)).toEqual(['3 abc merge abcde', '4 abc merge bcde']);
    expect(summaryOf(withoutMember(one, 'd', false))).toBe('3 abc');
    expect(summaryOf(withMember(withoutMember(THREE, 'b', false), member('b')))).toBe('3 abc');
  });

  it('accepts no new change during the cutover', () => {
    const pass = advanced(withMember(THREE, member('d')));
    for (const step of [() => withMember(pass, member('e')), () => withoutMember(pass, 'a', false)])
      expect(step).toThrow(TopologyError);
  });

  it('accepts the loss of a member during the cutover, and continues without it', () => {
    const pass = advanced(withMember(THREE, member('d')));
    const lost = withoutMember(pass, 'b', true);
    expect([summaryOf(lost), summaryOf(advanced(lost))]).toEqual(['4 abc pass abcd lost b', '5 abcd merge acd lost b']);
    expect([lost.removedAt, targetOf(lost).map(({ name }) => name)]).toEqual([4, ['a', 'c', 'd']]);
    expect(withoutMember(lost, 'b', true)).toBe(lost);
    expect(summaryOf(advanced(withoutMember(pass, 'd', true)))).toBe('5 abcd merge abc lost d');
    const leaves = advanced(withoutMember(THREE, 'b', false));
    expect(summaryOf(advanced(withoutMember(leaves, 'b', true)))).toBe('5 ac');
  });

  it('keeps a new member that has the name of a lost one', () => {
    const gone = withoutMember(withMember(THREE, member('d')), 'b', true);
    const back = withMember(gone, member('b'));
    expect(summaryOf(advanced(advanced(back)))).toBe('6 abcd');
  });

  it('gives a replacement the ring position of the lost member, and changes no other position', () => {
    const merge = withReplacement(THREE, member('d'), 'b');
    expect(summaryOf(merge)).toBe('2 abc merge acd lost b');
    expect(ringMembers(targetOf(merge)).map(({ name }) => name)).toEqual(['a', 'c', 'b']);
    const done = advanced(advanced(merge));
    // A later node with the replaced name gets another ring position.
    const again = targetOf(withMember(done, member('b'))).find(({ name }) => name === 'b');
    expect(again?.place).toBe('b#2');
    expect(() => withReplacement(THREE, member('d'), 'x')).toThrow('x is no member');
    expect(() => withReplacement(THREE, member('c'), 'b')).toThrow('c is a member already');
  });

  it('can be decoded while two members depart that had the same ring position one after the other', () => {
    const replaced = advanced(advanced(withReplacement(THREE, member('d'), 'c')));
    const leaving = advanced(advanced(withoutMember(replaced, 'd', false)));
    const back = advanced(advanced(withMember(leaving, member('c'))));
    const left = advanced(advanced(withoutMember(back, 'c', false)));
    expect(summaryOf(left)).toBe('13 ab -cd');
    expect(left.departing.map(({ place }) => place)).toEqual(['c', 'c']);
    expect(parseTopology(left)).toEqual(left);
  });

  it('names the reason for an impossible step', () => {
    for (const isLost of [false, true]) expect(() => withoutMember(THREE, 'x', isLost)).toThrow('x is no member');
    const alone = bootstrapTopology([member('a')]);
    expect(() => withoutMember(alone, 'a', false)).toThrow('a is the last member');
    const departing = advanced(advanced(withoutMember(THREE, 'b', false)));
    expect(() => withMember(departing, member('b'))).toThrow('b is leaving the cluster');
  });

  it('changes an address without moving slots', () => {
    const moved = withMember(THREE, member('b', { bus: { host: 'other', port: 2 } }));
    expect(summaryOf(moved)).toBe('2 abc');
    expect([isSameRing(THREE, moved), moved.members[1]?.bus.host]).toEqual([true, 'other']);
    expect(withMember(THREE, member('b'))).toBe(THREE);
    expect(summaryOf(withMember(THREE, member('b', { weight: 2 })))).toBe('2 abc merge abc');
  });

  it('refuses a step that was requested before the last removal, or before the member in question joined', () => {
    const gone = withoutDeparting(advanced(advanced(withoutMember(THREE, 'b', false))), 'b');
    expect(() => withMember(gone, member('b'), 1)).toThrow('ask again');
    const back = withMember(gone, member('b'), gone.epoch);
    expect(() => withoutMember(back, 'b', false, gone.epoch)).toThrow('ask again');
    expect(summaryOf(withoutMember(back, 'b', false, back.epoch))).toBe('7 ac');
  });

  it('is decoded as it was encoded, and malformed values are rejected', () => {
    const topologies = [THREE, withoutMember(withMember(THREE, member('d')), 'b', true)];
    for (const topology of topologies) expect(parseTopology(structuredClone(topology))).toEqual(topology);
    const twice = { ...THREE, members: [member('a'), member('b', { place: 'a' })] };
    const noPhase = { ...THREE, change: { phase: 'x', members: [member('a')], lost: [] } };
    for (const value of [undefined, 7, {}, { ...THREE, epoch: 0 }, { ...THREE, removedAt: -1 }, twice, noPhase])
      expect(parseTopology(value)).toBeUndefined();
  });
});

describe('Any sequence of steps', () => {
  const anyName = fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f');
  const anyStep = fc.oneof(
    anyName.map(name => (t: Topology) => withMember(t, member(name))),
    fc.tuple(anyName, fc.boolean()).map(
      ([name, isLost]) =>
        (t: Topology) =>
          withoutMember(t, name, isLost),
    ),
    fc.tuple(anyName, anyName).map(
      ([name, old]) =>
        (t: Topology) =>
          withReplacement(t, member(name), old),
    ),
    fc.constant((t: Topology) => advanced(t)),
    anyName.map(name => (t: Topology) => withoutDeparting(t, name)),
  );

  it(
    'raises the epoch by one or changes nothing, keeps lists sorted and names and ring positions unique, changes the owners only at a cutover, and can be decoded',
    SLOW,
    async () => {
      await fc.assert(
        fc.property(fc.array(anyStep, { maxLength: 40 }), steps => {
          let topology = THREE;
          for (const step of steps) {
            const before = topology;
            try {
              topology = step(before);
            } catch (error) {
              expect(error).toBeInstanceOf(TopologyError);
            }
            if (topology !== before) expect(topology.epoch).toBe(before.epoch + 1);
            for (const list of [topology.members, targetOf(topology), topology.departing, allMembers(topology)]) {
              const sorted = list.map(({ name }) => name);
              expect(sorted).toEqual([...new Set(sorted)].sort());
            }
            for (const list of [topology.members, targetOf(topology)])
              expect(new Set(list.map(({ place }) => place)).size).toBe(list.length);
            expect(topology.members.length).toBeGreaterThan(0);
            expect(parseTopology(topology)).toEqual(topology);
            const turned = before.change?.phase === 'pass' && topology !== before && topology.change?.phase !== 'pass';
            if (!turned) expect(names(topology.members)).toBe(names(before.members));
            const owners = new Set(topology.members.map(({ name }) => name));
            expect(topology.departing.filter(({ name }) => owners.has(name))).toEqual([]);
          }
        }),
        { numRuns: 500 },
      );
    },
  );
});
