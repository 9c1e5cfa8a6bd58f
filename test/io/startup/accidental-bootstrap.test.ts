import { describe, expect, it } from 'vitest';
import { AccidentalBootstrap } from '../../../src/io/startup/accidental-bootstrap.ts';

describe('A node that bootstrapped a cluster alone', () => {
  it('must exit when another cluster claims it as a member within 15 s', () => {
    const start = new AccidentalBootstrap();
    for (const nowMs of [1_000, 9_000]) start.alone(nowMs);
    expect(start.exitReason).toBe(undefined);
    start.expectedElsewhere('first', 15_999);
    start.expectedElsewhere('second', 15_999);
    expect(start.exitReason).toBe('first');
  });

  it('keeps running when another cluster claims it later', () => {
    const start = new AccidentalBootstrap();
    for (const nowMs of [1_000, 9_000]) start.alone(nowMs);
    start.expectedElsewhere('late', 16_000);
    expect(start.exitReason).toBe(undefined);
  });
});
