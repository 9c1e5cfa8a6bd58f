import { describe, expect, it } from 'vitest';
import { LeadershipTransfer } from '../../../src/cluster/ring-changes/leadership-transfer.ts';

const VOTERS = ['n1.1', 'n3.1', 'n2.1'];

/**
 * Lets 100 s pass, in which these members respond every second.
 *
 * @returns the targets, and the second at which each was chosen.
 */
function turns(
  handover: LeadershipTransfer,
  living: readonly string[],
  answering: readonly string[],
): [string, number][] {
  const seen: [string, number][] = [];
  for (let second = 0; second < 100; second++) {
    for (const name of answering) handover.responded(name, second * 1_000);
    const next = handover.nextLeader(VOTERS, new Set(living), second * 1_000);
    if (next !== undefined) seen.push([next, second]);
  }
  return seen;
}

describe('A leader of the placement group', () => {
  it('transfers leadership to the next responsive voter when a live member is silent, and to another one if that fails', () => {
    expect(turns(new LeadershipTransfer('n1.1'), ['n2', 'n3', 'n4'], ['n1', 'n2', 'n3'])).toEqual([['n2.1', 75]]);
    expect(turns(new LeadershipTransfer('n2.1'), ['n1', 'n3', 'n4'], ['n1', 'n2', 'n3'])).toEqual([['n3.1', 75]]);
    expect(turns(new LeadershipTransfer('n3.1'), ['n1', 'n2', 'n4'], ['n2', 'n3', 'n4'])).toEqual([['n2.1', 75]]);
    const handover = new LeadershipTransfer('n1.1');
    const turnAt = (nowMs: number) => {
      for (const name of ['n2', 'n3']) handover.responded(name, nowMs);
      return handover.nextLeader(VOTERS, new Set(['n2', 'n3', 'n4']), nowMs);
    };
    expect([0, 74_999, 75_000, 149_999, 150_000, 225_000].map(turnAt)).toEqual([
      ...[undefined, undefined, 'n2.1'],
      ...[undefined, 'n3.1', 'n2.1'],
    ]);
  });

  it('keeps the leadership while all living members respond, and if no other voter does', () => {
    expect(turns(new LeadershipTransfer('n1.1'), ['n2', 'n3', 'n4'], ['n1', 'n2', 'n3', 'n4'])).toEqual([]);
    expect(turns(new LeadershipTransfer('n1.1'), ['n2', 'n3'], ['n1', 'n2', 'n3'])).toEqual([]);
    expect(turns(new LeadershipTransfer('n1.1'), ['n2', 'n3', 'n4'], ['n1', 'n4'])).toEqual([]);
  });

  it('gives a new member ten seconds to respond', () => {
    const handover = new LeadershipTransfer('n1.1');
    const turnAt = (seconds: number, living: readonly string[]) => {
      handover.responded('n2', seconds * 1_000);
      return handover.nextLeader(VOTERS, new Set(living), seconds * 1_000);
    };
    expect([0, 80].map(seconds => turnAt(seconds, ['n2']))).toEqual([undefined, undefined]);
    expect([81, 90, 91].map(seconds => turnAt(seconds, ['n2', 'n4']))).toEqual([undefined, undefined, 'n2.1']);
  });
});
