import { describe, expect, it } from 'vitest';
import { SlowLearners } from '../../../src/cluster/ring-changes/slow-learners.ts';
import { Configuration } from '../../../src/raft/configuration.ts';
import { chooseVoters, nextStep, type VoterCandidate, votersWanted } from '../../../src/raft/host/voters.ts';

/** Parses `n1@z`: a node in a zone, with the id of its first process. */
function candidates(...texts: string[]): VoterCandidate[] {
  return texts.map(text => {
    const [name = '', zone = 'z'] = text.split('@');
    return { name, zone, id: `${name}.1` };
  });
}

function living(...texts: string[]) {
  return { wanted: votersWanted(texts.length), living: candidates(...texts), isGone: () => false };
}
const voters = (...names: string[]) => names.map(name => `${name}.1`);

describe('Voters', () => {
  it('are an odd number, and five at most', () => {
    expect([1, 2, 3, 4, 5, 6, 100].map(votersWanted)).toEqual([1, 1, 3, 3, 5, 5, 5]);
  });

  it('are chosen from as many zones as possible, then by name', () => {
    expect(chooseVoters(candidates('n1@a', 'n2@a', 'n3@a', 'n4@b', 'n5@c'), 3)).toEqual(voters('n1', 'n4', 'n5'));
    expect(chooseVoters(candidates('n3', 'n1', 'n2'), 3)).toEqual(voters('n1', 'n2', 'n3'));
    expect(chooseVoters(candidates('n1'), 3)).toEqual(voters('n1'));
  });
});

describe('The next step of the placement group', () => {
  it('is undefined while as many voters as wanted are alive', () => {
    expect(nextStep(new Configuration(voters('n1', 'n2', 'n3')), living('n1', 'n2', 'n3', 'n4'))).toBeUndefined();
    expect(nextStep(new Configuration(voters('n1')), living('n1', 'n2'))).toBeUndefined();
  });

  it('adds a member as a learner first, then makes it a voter, in the zone with the fewest voters', () => {
    const few = new Configuration(voters('n1'));
    const three = living('n1@a', 'n2@a', 'n3@b');
    expect(nextStep(few, three)).toEqual({ type: 'add-learner', member: 'n3.1' });
    expect(nextStep(new Configuration(voters('n1'), voters('n3')), three)).toEqual({ type: 'promote', member: 'n3.1' });
  });

  it('removes a voter at once if it is permanently gone, unless it is the last one', () => {
    const isGone = (actor: string) => actor === 'n2.1';
    const three = new Configuration(voters('n1', 'n2', 'n3'));
    const back = [...candidates('n1', 'n3'), { name: 'n2', zone: 'z', id: 'n2.2' }];
    expect(nextStep(three, { wanted: 3, living: back, isGone })).toEqual({ type: 'remove', member: 'n2.1' });
    expect(nextStep(new Configuration(['n2.1']), { wanted: 3, living: back, isGone })).toMatchObject({
      type: 'add-learner',
    });
  });

  it('removes a dead or leaving voter only when another has replaced it', () => {
    const three = new Configuration(voters('n1', 'n2', 'n3'));
    expect(nextStep(three, { ...living('n1', 'n3'), wanted: 3 })).toBeUndefined();
    expect(nextStep(three, { ...living('n1', 'n3', 'n4'), wanted: 3 })).toEqual({
      type: 'add-learner',
      member: 'n4.1',
    });
    const four = new Configuration(voters('n1', 'n2', 'n3', 'n4'));
    expect(nextStep(four, { ...living('n1', 'n3', 'n4'), wanted: 3 })).toEqual({ type: 'remove', member: 'n2.1' });
  });

  it('removes learners that are dead or not needed any more', () => {
    const three = voters('n1', 'n2', 'n3');
    const isRemoved = { type: 'remove', member: 'n4.1' };
    const gone = { ...living('n1', 'n2', 'n3'), wanted: 3 };
    expect(nextStep(new Configuration(three, voters('n4')), gone)).toEqual(isRemoved);
    expect(nextStep(new Configuration(three, voters('n4')), living('n1', 'n2', 'n3', 'n4'))).toEqual(isRemoved);
  });

  it('removes voters when the cluster shrinks, from the zone with the most voters first', () => {
    const five = new Configuration(voters('n1', 'n2', 'n3', 'n4', 'n5'));
    expect(nextStep(five, living('n1@a', 'n2@b', 'n3@b', 'n4@c'))).toEqual({ type: 'remove', member: 'n5.1' });
    const four = new Configuration(voters('n1', 'n2', 'n3', 'n4'));
    expect(nextStep(four, living('n1@a', 'n2@b', 'n3@b', 'n4@c'))).toEqual({ type: 'remove', member: 'n3.1' });
  });
});

describe('Voters concentrated in one zone', () => {
  /** Applies steps until there are none. */
  function settle(first: readonly string[], electorate: ReturnType<typeof living>) {
    let configuration = new Configuration(first);
    for (let steps = 0; steps < 20; steps++) {
      const step = nextStep(configuration, electorate);
      if (step === undefined) return { voters: [...configuration.voters].sort(), steps };
      configuration = configuration.changed(step) as Configuration;
      expect(configuration.voters.length).toBeGreaterThanOrEqual(electorate.wanted);
    }
    throw new Error('the voters never settle');
  }

  it.each([
    ['aaabbb', 'n1 n2 n3', 'n1 n2 n4', 3],
    ['aabbcc', 'n1 n2 n3', 'n1 n3 n5', 3],
    ['aaabc', 'n1 n2 n3', 'n1 n4 n5', 6],
    ['aaaabbb', 'n1 n2 n3 n4 n5', 'n1 n2 n3 n5 n6', 3],
    ['aab', 'n1 n2', 'n1 n3', 3],
    ['aaabbb', 'n2 n5 n6', 'n2 n5 n6', 0],
    ['aaaa', 'n2 n3 n4', 'n2 n3 n4', 0],
    ['ab', 'n2', 'n2', 0],
  ])('in zones %s go from %s to %s, and are never too few', (zones, before, after, steps) => {
    const first = voters(...before.split(' '));
    const electorate = { ...living(...[...zones].map((zone, i) => `n${i + 1}@${zone}`)), wanted: first.length };
    expect(settle(first, electorate)).toEqual({ voters: voters(...after.split(' ')), steps });
  });

  it('get another chance to spread when the only candidate of a zone was too slow', () => {
    const all = candidates('n1@a', 'n2@a', 'n3@a', 'n4@a', 'n5@b');
    const three = voters('n1', 'n2', 'n3');
    const slow = new SlowLearners();
    slow.withoutSlow(all, new Configuration(three, voters('n5')), 0);
    expect(slow.withoutSlow(all, new Configuration(three, voters('n5')), 20_000)).toEqual(all.slice(0, 4));
    expect(slow.withoutSlow(all, new Configuration(three), 60_000)).toEqual(all.slice(0, 4));
    expect(slow.withoutSlow(all, new Configuration(three), 320_000)).toEqual(all);
  });
});
