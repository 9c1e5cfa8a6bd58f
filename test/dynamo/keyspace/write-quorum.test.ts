import { describe, expect, it } from 'vitest';
import { WriteQuorum } from '../../../src/dynamo/keyspace/write-quorum.ts';
import { resolveCount } from '../../../src/lib/replica-count.ts';

describe('A number of replicas', () => {
  it.each([
    ['one', 1, 1],
    ['one', 5, 1],
    ['quorum', 1, 1],
    ['quorum', 2, 2],
    ['quorum', 3, 2],
    ['quorum', 4, 3],
    ['quorum', 5, 3],
    ['all', 4, 4],
    [2, 3, 2],
    [3, 2, 2],
  ] as const)('%s of %i replicas is %i', (count, replicas, expected) => {
    expect(resolveCount(count, replicas)).toBe(expected);
  });

  it('makes any two quorums overlap', () => {
    for (let replicas = 1; replicas < 50; replicas++) {
      expect(resolveCount('quorum', replicas) * 2).toBeGreaterThan(replicas);
    }
  });
});

describe('A write quorum', () => {
  it('is reached when W replicas have stored the write', () => {
    const quorum = new WriteQuorum(2);
    quorum.add(0, false);
    expect([quorum.reached, quorum.missing]).toEqual([false, 1]);
    quorum.add(2, false);
    expect([quorum.reached, quorum.missing]).toEqual([true, 0]);
  });

  it('counts no replica twice', () => {
    const quorum = new WriteQuorum(2);
    quorum.add(1, false);
    quorum.add(1, false);
    expect(quorum.missing).toBe(1);
  });

  // Writers a, b, c and d: a, b and c own the slot; a, b and d will own it.
  const MOVING = { need: 2, onlyOwners: 0b0100, onlyOthers: 0b1000 };

  it.each([
    ['a and b', [0, 1], 0],
    ['a and c', [0, 2], 1],
    ['a and d', [0, 3], 1],
    ['c and d', [2, 3], 1],
    ['a, c and d', [0, 2, 3], 0],
    ['a and a fallback replica', [0, 4], 0],
    ['c, d and a fallback replica', [2, 3, 4], 0],
  ] as const)('for a moving slot must be reached in both replica sets: %s', (_, indexes, missing) => {
    const quorum = new WriteQuorum(2, MOVING);
    for (const index of indexes) quorum.add(index, false);
    expect([quorum.missing, quorum.reached]).toEqual([missing, missing === 0]);
  });

  it('can need more in the other set than among the owners', () => {
    const quorum = new WriteQuorum(1, { need: 2, onlyOwners: 0, onlyOthers: 0b110 });
    quorum.add(0, false);
    expect(quorum.missing).toBe(1);
    quorum.add(2, false);
    expect(quorum.reached).toBe(true);
  });

  it('counts a rebuilding replica only if one acknowledgement suffices', () => {
    const [one, two] = [new WriteQuorum(1), new WriteQuorum(2)];
    for (const quorum of [one, two]) quorum.add(0, true);
    expect([one.reached, two.missing]).toEqual([true, 2]);
  });

  it('does not count it if one suffices among the owners but not in the other set', () => {
    const quorum = new WriteQuorum(1, { need: 2, onlyOwners: 0, onlyOthers: 0b110 });
    for (const index of [0, 1]) quorum.add(index, true);
    expect([quorum.missing, quorum.countsRebuilding]).toEqual([2, false]);
  });

  it('reports its progress in the set that lacks more', () => {
    // Writers a, b, c and d: a owns the slot, and the others will own it.
    const quorum = new WriteQuorum(1, { need: 2, onlyOwners: 0b0001, onlyOthers: 0b1110 });
    expect(quorum.tally).toEqual({ have: 0, need: 2 });
    quorum.add(0, false);
    expect(quorum.tally).toEqual({ have: 0, need: 2 });
    quorum.add(1, false);
    expect(quorum.tally).toEqual({ have: 1, need: 2 });
    expect(new WriteQuorum(2, { need: 1, onlyOwners: 0b110, onlyOthers: 0b1000 }).tally).toEqual({ have: 0, need: 2 });
    expect(new WriteQuorum(3).tally).toEqual({ have: 0, need: 3 });
    const more = new WriteQuorum(1);
    for (const index of [0, 1]) more.add(index, false);
    expect(more.tally).toEqual({ have: 1, need: 1 });
  });

  it('starts over with a new timestamp', () => {
    const quorum = new WriteQuorum(2);
    quorum.add(0, false);
    quorum.restart();
    quorum.add(1, false);
    expect([quorum.missing, quorum.reached]).toEqual([1, false]);
  });
});
