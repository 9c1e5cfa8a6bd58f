import { describe, expect, it } from 'vitest';
import { SyncRound } from '../../../src/dynamo/anti-entropy/sync-round.ts';
import { childOf, ROOT_BLOCK } from '../../../src/dynamo/wire/merkle-tree.ts';

const range = (slot: number, fromHash = 0) => ({ slot, fromHash, lastHash: 9 });

function roundWithRoot(): SyncRound {
  const round = new SyncRound(7, 1, 100);
  round.hasRoot = true;
  return round;
}

describe('A round of anti-entropy', () => {
  it('compares the 64 blocks that were found last, and accepts only the response to that comparison', () => {
    const round = roundWithRoot();
    const blocks = Array.from({ length: 70 }, (_, i) => childOf(ROOT_BLOCK, i));
    for (const block of blocks) round.queueBlocks([block]);
    const first = round.beginComparison(100)!;
    expect(first.blocks).toEqual(blocks.slice(6));
    expect(round.beginComparison(100)).toBeUndefined();
    expect([round.takeCompared(first.sequence + 1, 64), round.takeCompared(first.sequence, 63)]).toEqual([
      undefined,
      undefined,
    ]);
    expect(round.takeCompared(first.sequence, 64)).toBe(first.blocks);
    expect(round.takeCompared(first.sequence, 64)).toBeUndefined();
    const second = round.beginComparison(100)!;
    expect([second.blocks, second.sequence === first.sequence]).toEqual([blocks.slice(0, 6), false]);
  });

  it('begins no comparison while 64 ranges wait for their pages', () => {
    const round = roundWithRoot();
    round.queueBlocks([ROOT_BLOCK]);
    for (let slot = 0; slot < 64; slot++) round.queueRange(range(slot));
    expect(round.beginComparison(100)).toBeUndefined();
    expect(round.nextRange()).toEqual(range(63));
    expect(round.beginComparison(100)).toBeDefined();
  });

  it('is idle when nothing is unanswered, and finished when nothing waits either', () => {
    const round = new SyncRound(7, 1, 100);
    const state = () => [round.isIdle, round.isFinished];
    expect(state()).toEqual([false, false]);
    round.hasRoot = true;
    expect(state()).toEqual([true, true]);
    round.queueBlocks([ROOT_BLOCK]);
    expect(state()).toEqual([true, false]);
    const { sequence } = round.beginComparison(100)!;
    expect(state()).toEqual([false, false]);
    round.takeCompared(sequence, 1);
    round.queueRange(range(1));
    expect(state()).toEqual([true, false]);
    round.pageSent(round.nextRange()!, 100);
    expect([...state(), round.pagesInFlight]).toEqual([false, false, 1]);
    round.takePage(1, 0);
    expect(state()).toEqual([true, true]);
  });

  it('accepts the response to each page once, and finds the pages that have been unanswered since a given time', () => {
    const round = roundWithRoot();
    round.pageSent(range(1), 100);
    round.pageSent(range(1, 5), 101);
    round.pageSent(range(2), 102);
    expect(round.takePage(1, 0)).toMatchObject(range(1));
    expect(round.takePage(1, 0)).toBeUndefined();
    expect(round.pagesSentBefore(102)).toMatchObject([range(1, 5)]);
    round.queueBlocks([ROOT_BLOCK]);
    expect(round.comparisonSentBefore(101, 200)).toBeUndefined();
    const comparison = round.beginComparison(100);
    expect(round.comparisonSentBefore(100, 200)).toBeUndefined();
    expect(round.comparisonSentBefore(101, 200)).toBe(comparison);
    expect(round.comparisonSentBefore(200, 300)).toBeUndefined();
  });

  it('is done with a slot when its last block or range is', () => {
    const round = roundWithRoot();
    for (const slot of [1, 1, 2]) round.partStarted(slot);
    expect([1, 2, 1].map(slot => round.partFinished(slot))).toEqual([false, true, true]);
    round.partStarted(1);
    expect(round.partFinished(1)).toBe(true);
  });
});
