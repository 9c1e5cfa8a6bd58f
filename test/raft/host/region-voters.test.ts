import { describe, expect, it } from 'vitest';
import { Configuration } from '../../../src/raft/configuration.ts';
import { regionQuotas } from '../../../src/raft/host/region-quotas.ts';
import { chooseVoters, nextStep, type VoterCandidate } from '../../../src/raft/host/voters.ts';

/** Parses `a1@z`: a node in region a, and in a zone. */
function candidates(text: string): VoterCandidate[] {
  return text.split(' ').map(each => {
    const [name = '', zone = 'z'] = each.split('@');
    return { name, id: name, region: name[0], zone };
  });
}

interface Situation {
  readonly dead?: string;
  readonly gone?: string;
  readonly preferred?: string;
  readonly areFinal?: boolean;
}

/** Applies steps until there are none. */
function settle(members: string, voters: string, situation: Situation = {}): string {
  const { dead = '', gone = '', preferred, areFinal = true } = situation;
  const all = candidates(members);
  const { wanted, byRegion } = regionQuotas(all, 3, preferred);
  const pool = {
    wanted,
    living: all.filter(({ name }) => !dead.includes(name) && !gone.includes(name)),
    isGone: (id: string) => gone.includes(id),
    regions: { quotas: byRegion!, areFinal, regionOf: (id: string) => id[0]! },
  };
  let configuration = new Configuration(voters.split(' '));
  for (let steps = 0; steps < 20; steps++) {
    const step = nextStep(configuration, pool);
    if (step === undefined) return configuration.voters.toSorted().join(' ');
    configuration = configuration.changed(step) as Configuration;
  }
  throw new Error('the voters never settle');
}

describe('The first voters', () => {
  it.each([
    ['a1@x a2@y a3@z b1@x c1@x', 3, 'a1 b1 c1'],
    ['a1@x a2@x a3@y b1@y b2@z', 3, 'a1 a3 b1'],
    ['a1 a2 b1 b2 c1 c2', 5, 'a1 a2 b1 b2 c1'],
    ['a1 a2 a3 a4 b1 c1', 5, 'a1 b1 c1'],
    ['a1 b1 b2 b3 b4', 5, 'a1 b1 b2 b3 b4'],
  ])('of %s spread over regions, then zones', (members, count, voters) => {
    expect(chooseVoters(candidates(members), count).toSorted().join(' ')).toBe(voters);
  });
});

describe('The majority of two regions', () => {
  it('is in the preferred one, and otherwise in the older one', () => {
    const members = ['a', 'a', 'b', 'b'].map(region => ({ region, joinedAt: region === 'a' ? 5 : 1 }));
    expect([undefined, 'a'].map(preferred => regionQuotas(members, 3, preferred).byRegion!.get('a'))).toEqual([1, 2]);
  });
});

describe('Voters in regions', () => {
  const SIX = 'a1 a2 b1 b2 c1 c2';

  it.each<[string, string, string, Situation, string]>([
    ['spread to new regions', 'a1 a2 a3 b1 c1', 'a1 a2 a3', {}, 'a1 b1 c1'],
    ['spread over zones within a region', 'a1@x a2@x a3@y b1@y', 'a1 a2 b1', {}, 'a1 a3 b1'],
    ['move to the preferred region', 'a1 a2 b1 b2', 'a1 a2 b1', { preferred: 'b' }, 'a1 b1 b2'],
    ['are replaced within their region', SIX, 'a1 b1 c1', { dead: 'c1' }, 'a1 b1 c2'],
    ['stay in a region that is away', SIX, 'a1 b1 c1', { dead: 'c1 c2' }, 'a1 b1 c1'],
    ['are replaced elsewhere if they cannot return', SIX, 'a1 b1 c1', { gone: 'c1 c2' }, 'a1 a2 b1'],
    ['leave a region that leaves', 'a1 a2 b1 b2', 'a1 b1 c1', { dead: 'a2' }, 'a1 b1 b2'],
    ['are kept until all members have reported', 'a1 a2 b1 b2', 'a1 a2 b1 b2', { areFinal: false }, 'a1 a2 b1 b2'],
  ])('%s', (_, members, before, situation, after) => {
    expect(settle(members, before, situation)).toBe(after);
  });
});
