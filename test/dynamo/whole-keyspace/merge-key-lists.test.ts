import { describe, expect, it } from 'vitest';
import { Peer } from '../../../src/cluster/peers/peer.ts';
import { mergeKeyLists } from '../../../src/dynamo/whole-keyspace/merge-key-lists.ts';

const OWNERS = ['n1', 'n2', 'n3'].map(name => new Peer(name, name === 'n1'));

/**
 * @param lists of n1, n2 and n3: a letter for each key, whose scan position is its alphabet index. `?`: does not count.
 */
function compare(readNeed: number, quorumsOverlap: boolean, ...lists: readonly string[]) {
  const members = lists.map((text, i) => {
    const letters = [...text.replace('?', '')];
    const positions = letters.map(letter => letter.charCodeAt(0));
    return [
      OWNERS[i]!,
      { keys: letters.map(letter => Buffer.from(letter)), positions, counts: !text.includes('?') },
    ] as const;
  });
  const rules = { readNeed, quorumsOverlap, placement: { replicasOf: () => OWNERS } };
  const { certain, uncertain } = mergeKeyLists(rules, new Map(members), 'z'.charCodeAt(0));
  return `${certain.join('')} ${uncertain.join('')}`;
}

describe('The lists of three owners', () => {
  it('with R = 2: two that agree are right', () => {
    expect(compare(2, true, 'abc', 'abc', 'abc')).toBe('abc ');
    // n3 was down: it lacks a new key, and has a deleted one.
    expect(compare(2, true, 'ab', 'ab', 'bd')).toBe('ab ');
  });

  it('with R = 2 and two responses: a key that only one has is read', () => {
    expect(compare(2, true, 'ab', 'bc')).toBe('b ac');
    expect(compare(2, true, 'ab', 'bc', '?')).toBe('b ac');
  });

  it('with R = 1: a key that not all have is read', () => {
    expect(compare(1, false, 'abc', 'bc', 'c')).toBe('c ab');
    expect(compare(1, false, 'a')).toBe('a ');
  });

  it('end at the scan position up to which all are complete', () => {
    expect(compare(2, true, 'yz', 'yz', 'yz')).toBe('y ');
  });
});
