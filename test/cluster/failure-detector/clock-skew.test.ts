import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ClockSkewDetector } from '../../../src/cluster/failure-detector/clock-skew.ts';

const LIMIT_MS = 2_000;
const HOUR_MS = 3_600_000;
const FRESH_MS = 5_000;
const OPTIONS = { maxDriftMs: LIMIT_MS, freshMs: () => FRESH_MS };

/**
 * The skew detector of n1 after it has sampled clocks that are ahead by these amounts, at monotonic 0 and wall
 * 1,000,000.
 */
function detectorOf(othersAheadMs: readonly number[], members = othersAheadMs.length + 1): ClockSkewDetector {
  const judge = new ClockSkewDetector(OPTIONS);
  judge.setMembers(new Set(Array.from({ length: members }, (_, i) => `n${i + 1}`)));
  for (const [i, aheadMs] of othersAheadMs.entries())
    judge.addSample(`n${i + 2}`, 1_000_000 + aheadMs, 1_000_000 + aheadMs, -2, 2);
  return judge;
}

describe('A node', () => {
  it('checks its clock against the median, whatever a minority shows', () => {
    for (const lie of [HOUR_MS, -HOUR_MS]) {
      expect(detectorOf([0, lie]).judge(1_000_000, 0)).toEqual({ state: 'ok', offsetMs: 0 });
      expect(detectorOf([0, 1, lie, lie]).judge(1_000_000, 0).state).toBe('ok');
      expect(detectorOf([0, 0]).judge(1_000_000 + lie, 0)).toEqual({ state: 'off', offsetMs: lie });
    }
  });

  it('never reports a correct clock as skewed while at least half of the other clocks are correct, however wrong the rest are', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.integer({ min: -500, max: 500 }), { minLength: 2, maxLength: 20 }),
        fc.array(fc.integer({ min: -HOUR_MS, max: HOUR_MS }), { maxLength: 20 }),
        fc.integer({ min: -500, max: 500 }),
        (right, wrong, own) => {
          const liars = wrong.slice(0, right.length);
          const { state, offsetMs } = detectorOf([...right, ...liars]).judge(1_000_000 + own, 0);
          expect(state).toBe('ok');
          expect(Math.abs(offsetMs)).toBeLessThanOrEqual(1_001);
        },
      ),
    );
  });

  it('gives no verdict with two clocks, nor with less than a majority of a small cluster or seven clocks of a large one', () => {
    expect(detectorOf([HOUR_MS]).judge(1_000_000, 0).state).toBe('unknown');
    expect(detectorOf([0, 0], 7).judge(1_000_000, 0).state).toBe('unknown');
    expect(detectorOf([0, 0, 0], 7).judge(1_000_000, 0).state).toBe('ok');
    expect(detectorOf([0, 0, 0, 0, 0], 100).judge(1_000_000, 0).state).toBe('unknown');
    expect(detectorOf([0, 0, 0, 0, 0, 0], 100).judge(1_000_000, 0).state).toBe('ok');
    expect(detectorOf([HOUR_MS]).offsetOf('n2')).toBeUndefined();
  });

  it('knows at once that its own clock was set, without another probe', () => {
    const judge = detectorOf([0, 0, 0]);
    expect(judge.judge(1_001_000, 1_000).state).toBe('ok');
    expect(judge.judge(1_060_001 + HOUR_MS, 60_001)).toEqual({ state: 'off', offsetMs: HOUR_MS });
    expect(judge.judge(1_060_002, 60_002)).toEqual({ state: 'ok', offsetMs: 0 });
  });

  it('keeps its median when it cannot see other clocks any more', () => {
    const judge = detectorOf([0, 0, 0, 0]);
    expect(judge.judge(1_000_000, 0).state).toBe('ok');
    const laterMs = 10 * FRESH_MS;
    expect(judge.judge(1_000_000 + laterMs, laterMs)).toEqual({ state: 'ok', offsetMs: 0 });
    expect(judge.judge(1_000_000 + laterMs + HOUR_MS, laterMs)).toEqual({ state: 'off', offsetMs: HOUR_MS });
  });

  it('ignores clocks that it has not seen for long, because they may have been set', () => {
    const judge = detectorOf([0, 0, HOUR_MS, HOUR_MS], 9);
    const nowMs = FRESH_MS + 1_000;
    for (const name of ['n6', 'n7']) judge.addSample(name, 1_000_000 + nowMs, 1_000_000, nowMs, nowMs);
    // Three of nine clocks were seen lately and agree, but a majority is five.
    expect(judge.judge(1_000_000 + nowMs, nowMs).state).toBe('unknown');
    for (const name of ['n8', 'n9']) judge.addSample(name, 1_000_000 + nowMs, 1_000_000, nowMs, nowMs);
    expect(judge.judge(1_000_000 + nowMs, nowMs)).toEqual({ state: 'ok', offsetMs: 0 });
  });

  it('keeps counting an unchanged clock from when it was last seen', () => {
    const judge = detectorOf([0, 0]);
    for (let nowMs = 1_000; nowMs <= FRESH_MS + 1_000; nowMs += 1_000) {
      judge.addSample('n2', 1_000_000 + nowMs, 1_000_000, nowMs, nowMs);
      judge.addSample('n3', 1_000_000 + nowMs, 1_000_000, nowMs, nowMs);
    }
    expect(judge.judge(1_000_000 + FRESH_MS + 2_000, FRESH_MS + 2_000).state).toBe('ok');
  });

  it('keeps a median that only half of the clocks still show, but does not adopt such a one', () => {
    const halfAndHalf = (firstMs: number) => {
      const judge = detectorOf([firstMs, firstMs, firstMs], 4);
      judge.judge(1_000_000, 0);
      for (const [name, aheadMs] of [
        ['n2', HOUR_MS],
        ['n3', HOUR_MS],
        ['n4', 0],
      ] as const)
        judge.addSample(name, 1_001_000 + aheadMs, 1_000_000, 1_000, 1_000);
      return judge.judge(1_001_000, 1_000);
    };
    expect(halfAndHalf(0)).toEqual({ state: 'ok', offsetMs: 0 });
    expect(halfAndHalf(HOUR_MS)).toEqual({ state: 'off', offsetMs: -HOUR_MS });
  });

  it('adopts another median when a majority of the members shows it, and never one that a minority shows', () => {
    const judge = detectorOf([0, 0, 0, 0]);
    judge.judge(1_000_000, 0);
    const nowMs = FRESH_MS + 1_000;
    const shows = (name: string) => judge.addSample(name, 1_000_000 + nowMs + HOUR_MS, 1_000_000, nowMs, nowMs);
    for (const name of ['n2', 'n3']) shows(name);
    expect(judge.judge(1_000_000 + nowMs, nowMs)).toEqual({ state: 'ok', offsetMs: 0 });
    shows('n4');
    expect(judge.judge(1_000_000 + nowMs, nowMs)).toEqual({ state: 'off', offsetMs: -HOUR_MS });
  });

  it('in a cluster of three that still sees one clock adopts another median if both agree, and not if they differ', () => {
    const judge = detectorOf([0, 0]);
    judge.judge(1_000_000, 0);
    const nowMs = FRESH_MS + 1_000;
    const detectorWith = (otherAheadMs: number, ownAheadMs: number, atMs: number) => {
      judge.judge(1_000_000 + atMs + ownAheadMs, atMs);
      judge.addSample('n2', 1_000_000 + atMs + otherAheadMs, 1_000_000, atMs, atMs);
      return judge.judge(1_000_000 + atMs + ownAheadMs, atMs);
    };
    expect(detectorWith(0, LIMIT_MS + 1_000, nowMs)).toEqual({ state: 'off', offsetMs: LIMIT_MS + 1_000 });
    expect(detectorWith(0, HOUR_MS, nowMs + 1_000)).toEqual({ state: 'off', offsetMs: HOUR_MS });
    expect(detectorWith(HOUR_MS, HOUR_MS, nowMs + 2_000)).toEqual({ state: 'ok', offsetMs: 0 });
  });

  it('gives no verdict when only two members are left, but a clock that was skewed by then stays skewed until it is right', () => {
    const leftWithOne = (ownAheadMs: number) => {
      const judge = detectorOf([0, 0]);
      judge.judge(1_000_000 + ownAheadMs, 0);
      judge.setMembers(new Set(['n1', 'n2']));
      return judge;
    };
    const right = leftWithOne(0);
    expect(right.judge(1_000_000, 0).state).toBe('unknown');
    expect(right.judge(1_000_100 + HOUR_MS, 100).state).toBe('unknown');
    const wrong = leftWithOne(HOUR_MS);
    expect(wrong.judge(1_000_100 + HOUR_MS, 100).state).toBe('off');
    expect(wrong.judge(1_000_200, 200).state).toBe('ok');
    expect(wrong.judge(1_000_300 + HOUR_MS, 300).state).toBe('unknown');
  });

  it('doubts its clock until another one has agreed with it, if the cluster has at least three members', () => {
    const alone = detectorOf([], 3);
    expect(alone.judge(1_000_000, 0)).toEqual({ state: 'doubtful', offsetMs: 0 });
    alone.addSample('n2', 1_000_000 - HOUR_MS, 1_000_000, -2, 2);
    expect(alone.judge(1_000_000, 0)).toEqual({ state: 'doubtful', offsetMs: HOUR_MS });
    alone.addSample('n3', 1_001_000, 1_000_000, -2, 2);
    expect(alone.judge(1_000_000, 0).state).toBe('ok');
    expect(detectorOf([], 2).judge(1_000_000, 0).state).toBe('unknown');
    expect(detectorOf([HOUR_MS], 2).judge(1_000_000, 0).state).toBe('unknown');
    expect(detectorOf([LIMIT_MS], 3).judge(1_000_000, 0).state).toBe('unknown');
    expect(detectorOf([LIMIT_MS + 1], 3).judge(1_000_000, 0).state).toBe('doubtful');
  });

  it('doubts its clock again if it is set and the only other one seen does not agree any more', () => {
    const judge = detectorOf([0], 3);
    expect(judge.judge(1_000_000, 0).state).toBe('unknown');
    expect(judge.judge(1_000_100 + HOUR_MS, 100)).toEqual({ state: 'doubtful', offsetMs: HOUR_MS });
    expect(judge.judge(1_000_150, 150).state).toBe('doubtful');
    judge.addSample('n2', 1_000_200, 1_000_000, 200, 200);
    expect(judge.judge(1_000_300, 300).state).toBe('unknown');
  });

  it('ignores samples from before its clock was last set', () => {
    const judge = detectorOf([HOUR_MS], 5);
    expect(judge.judge(1_000_000, 0).state).toBe('doubtful');
    // The clock of n2 was corrected in the meantime, and this node's clock is now as wrong as that one was.
    expect(judge.judge(1_000_100 + HOUR_MS, 100).state).toBe('doubtful');
    judge.addSample('n2', 1_000_200 + HOUR_MS, 1_000_000, 200, 200);
    expect(judge.judge(1_000_300 + HOUR_MS, 300).state).toBe('unknown');
  });

  it('needs more samples until it has a median, except in a cluster of two', () => {
    const judge = detectorOf([0], 3);
    expect(judge.needsMore).toBe(true);
    judge.addSample('n3', 1_000_000, 1_000_000, -2, 2);
    judge.judge(1_000_000, 0);
    expect(judge.needsMore).toBe(false);
    expect(detectorOf([], 2).needsMore).toBe(false);
  });

  it('trusts a skewed clock again once it is within half the limit', () => {
    const judge = detectorOf([0, 0, 0]);
    const stateAt = (offsetMs: number) => judge.judge(1_000_000 + offsetMs, 0).state;
    expect([1_990, 2_010, 1_990, 1_010, 990, 1_990].map(stateAt)).toEqual(['ok', 'off', 'off', 'off', 'ok', 'ok']);
  });

  it("notices that a member's clock moves, and forgets removed members", () => {
    const judge = detectorOf([0, 0, 0]);
    judge.judge(1_000_000, 0);
    judge.addSample('n2', 1_005_000 + HOUR_MS, 1_005_000 + HOUR_MS, 4_998, 5_002);
    expect(judge.judge(1_005_000, 5_000).state).toBe('ok');
    expect(judge.offsetOf('n2')).toBe(HOUR_MS);
    judge.setMembers(new Set(['n1', 'n3', 'n4']));
    expect(judge.judge(1_005_000, 5_000).state).toBe('ok');
    expect(judge.offsetOf('n2')).toBeUndefined();
  });

  it('knows the time that the timestamps of most members have reached, whatever half of them show', () => {
    const judge = new ClockSkewDetector(OPTIONS);
    judge.setMembers(new Set(['n1', 'n2', 'n3', 'n4', 'n5']));
    for (const [name, latestMs] of [
      ['n2', 5_000],
      ['n3', 5_001],
      ['n4', HOUR_MS],
      ['n5', 4_000],
    ] as const)
      judge.addSample(name, 1_000, latestMs, 0, 0);
    expect(judge.latestMs(1_000)).toBe(5_000);
    expect(judge.latestMs(6_000)).toBe(5_001);
    judge.addSample('n3', 1_000, 7_000, 10, 10);
    expect(judge.latestMs(6_000)).toBe(6_000);
    judge.setMembers(new Set(['n1', 'n2', 'n5']));
    expect(judge.latestMs(1_000)).toBe(4_000);
    judge.setMembers(new Set(['n1', 'n2']));
    expect(judge.latestMs(6_000)).toBe(5_000);
  });
});
