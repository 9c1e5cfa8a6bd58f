import { describe, expect, it } from 'vitest';
import { Placement } from '../../../src/cluster/replica-placement/placement.ts';
import type { Rings } from '../../../src/cluster/replica-placement/rings.ts';
import type { Keyspace } from '../../../src/dynamo/keyspace/keyspace.ts';
import type { SlotMerges } from '../../../src/dynamo/keyspace/slot-merges.ts';
import type { ReplicaCount } from '../../../src/lib/replica-count.ts';
import { runAllSteps } from '../../../src/lib/steps.ts';
import { SIMULATED_KEYSPACES } from '../../../src/sim/options.ts';
import { TestRings } from '../rings.ts';
import { bareKeyspace } from './bare-keyspace.ts';

const SLOT = 0;
const A = ['a1', 'a2', 'a3'];
const B = ['b1', 'b2', 'b3'];

/** A member's region is the first letter of its name. */
function ringsOf(self: string): TestRings {
  return new TestRings(self, name => name[0]!);
}

function keyspaceAt(level: ReplicaCount, rings: Rings): Keyspace {
  const quorum = SIMULATED_KEYSPACES.find(({ policy }) => policy === 'quorum')!;
  const placement = runAllSteps(Placement.make(rings, quorum.replicas));
  return bareKeyspace({ ...quorum, read: level, write: level }, placement);
}

/** Merges the slot from these members, which are complete. @returns whether it is done. */
function merge(merges: SlotMerges, rings: TestRings, names: readonly string[]): boolean {
  for (const name of names) merges.merged(SLOT, rings.peer(name), true);
  return !merges.isPending(SLOT);
}

function stop(rings: TestRings, names: readonly string[]): void {
  for (const name of names) rings.peer(name).alive = false;
}

describe('the rebuild of a slot in one of two regions', () => {
  function rebuilding(level: ReplicaCount, down: readonly string[]): (names: readonly string[]) => boolean {
    const rings = ringsOf('a1');
    const keyspace = keyspaceAt(level, rings.settled([...A, ...B]));
    stop(rings, down);
    keyspace.rebuild.begin(SLOT);
    return names => merge(keyspace.rebuild, rings, names);
  }

  it.each(['quorum', 'local-quorum'] as const)('waits for a local owner that may have the only copy (%s)', level => {
    const mergeFrom = rebuilding(level, ['a3']);
    expect(mergeFrom(['a2', ...B])).toBe(false);
    expect(mergeFrom(['a3'])).toBe(true);
  });

  it('ends without the other region only if the keyspace writes locally', () => {
    expect(rebuilding('local-quorum', B)(['a2', 'a3'])).toBe(true);
    expect(rebuilding('quorum', B)(['a2', 'a3'])).toBe(false);
  });

  it('does not end with nothing because the whole region has lost its data', () => {
    const rings = ringsOf('a1');
    const { rebuild } = keyspaceAt('local-quorum', rings.settled([...A, ...B]));
    stop(rings, B);
    rebuild.begin(SLOT);
    for (const name of ['a2', 'a3']) rebuild.merged(SLOT, rings.peer(name), false);
    expect(rebuild.isPending(SLOT)).toBe(true);
  });
});

describe('a ring change in one of two regions', () => {
  const before = [...A, ...B];
  const after = ['a1', 'a2', 'a4', ...B];

  it('transfers a slot only from enough owners of that region', () => {
    const rings = ringsOf('a4');
    const { pendingSlots } = keyspaceAt('quorum', rings.changing('merge', before, after, 2));
    stop(rings, ['a2', 'a3']);
    expect(merge(pendingSlots, rings, ['a1', ...B])).toBe(false);
    expect(merge(pendingSlots, rings, ['a2'])).toBe(true);
  });

  it('ends the cutover once no old local quorum is left, with or without the other region', () => {
    const keyspace = keyspaceAt('local-quorum', ringsOf('b1').changing('pass', before, after, 3));
    expect(keyspace.mayEnd(new Set(['a1', 'a4', ...B]))).toBe(false);
    expect(keyspace.mayEnd(new Set(['a1', 'a2']))).toBe(true);
  });

  it('needs a write in both sets of this region, and in none of the other', () => {
    const keyspace = keyspaceAt('local-quorum', ringsOf('a1').changing('merge', before, after, 2));
    const suffices = (names: readonly string[]): boolean => {
      const quorum = keyspace.writeQuorum(SLOT, 'local-quorum');
      for (const [i, { name }] of keyspace.placement.writersOf(SLOT).entries())
        if (names.includes(name)) quorum.add(i, false);
      return quorum.reached;
    };
    expect(
      [
        ['a1', 'a3', ...B],
        ['a1', 'a3', 'a4'],
        ['a1', 'a2'],
      ].map(suffices),
    ).toEqual([false, true, true]);
  });

  it('makes the remaining owners of a shrinking region merge, even if another region grows', () => {
    const mustMerge = (self: string): boolean => {
      const rings = ringsOf(self).changing('merge', [...A, 'b1'], ['a1', 'b1', 'b2', 'b3'], 2);
      return keyspaceAt('local-quorum', rings).pendingSlots.isPending(SLOT);
    };
    expect(['a1', 'b1', 'b2'].map(mustMerge)).toEqual([true, false, true]);
  });
});
