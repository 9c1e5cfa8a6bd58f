import { describe, expect, it } from 'vitest';
import { Pace, STEPS_PER_SLICE } from '../../src/lib/time-slices.ts';

describe('A pace', () => {
  it('yields once per interval, and carries the excess into the next', () => {
    const pace = new Pace(100);
    expect([60, 60, 60, 20].map(ns => pace.spend(ns))).toEqual([false, true, false, true]);
    expect(pace.totalNs).toBe(200);
  });

  it('makes up for a large item during one time slice at most', () => {
    const pace = new Pace();
    pace.spend(1e9);
    let steps = 0;
    while (pace.spend(0)) steps++;
    expect([steps, pace.totalNs]).toEqual([STEPS_PER_SLICE, 1e9]);
  });

  it('is spent until it is renewed', () => {
    const pace = new Pace(100);
    pace.add(250);
    expect(pace.isSpent).toBe(true);
    pace.renew();
    expect([pace.isSpent, pace.totalNs]).toEqual([false, 250]);
  });
});
