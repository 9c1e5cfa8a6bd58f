import { describe, expect, it } from 'vitest';
import { TransferEta } from '../../../src/cluster/ring-changes/transfer-eta.ts';

const progress = (left: number) => [{ name: 'n1', left, all: 1_000, leftovers: 0, bytes: 0 }];

describe('The estimated time of a transfer', () => {
  it('follows from the slots at the first report, and is unknown until one is merged', () => {
    const pace = new TransferEta();
    pace.record(2, progress(1_000), 5_000);
    expect(pace.secondsLeft('n1', 1_000, 6_000)).toBeUndefined();
    pace.record(2, progress(750), 10_000);
    expect(pace.secondsLeft('n1', 750, 10_000)).toBe(15);
    expect(pace.secondsLeft('n1', 0, 11_000)).toBe(0);
    expect(pace.secondsLeft('n2', 5, 11_000)).toBeUndefined();
  });

  it('starts over with each epoch', () => {
    const pace = new TransferEta();
    pace.record(2, progress(1_000), 0);
    pace.record(3, progress(500), 10_000);
    expect(pace.secondsLeft('n1', 500, 11_000)).toBeUndefined();
    expect(pace.secondsLeft('n1', 400, 12_000)).toBe(8);
  });
});
