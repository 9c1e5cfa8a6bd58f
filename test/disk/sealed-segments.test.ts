import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { LogPart } from '../../src/io/disk/logged-store.ts';
import { SealedSegments } from '../../src/io/disk/sealed-segments.ts';

const MIB = 1 << 20;

describe('SealedSegments', () => {
  let handedOver: number[];
  let isIdle: boolean;
  let sealed: SealedSegments;

  beforeEach(() => {
    vi.useFakeTimers();
    handedOver = [];
    isIdle = true;
    sealed = new SealedSegments(
      ({ segment }: LogPart) => handedOver.push(segment.number),
      () => isIdle,
    );
  });

  afterEach(() => {
    vi.useRealTimers();
  });

  function seal(number: number, bytes = 4 * MIB): void {
    sealed.written(bytes);
    sealed.add({ segment: { number, mark: 0 }, end: bytes, isSealed: true });
  }

  it('leaves LevelDB idle during a burst of writes, and applies the segments one by one afterwards', () => {
    for (const number of [1, 2, 3]) seal(number);
    vi.advanceTimersByTime(100);
    expect(handedOver).toEqual([]);
    vi.advanceTimersByTime(100);
    expect(handedOver).toEqual([1]);
    isIdle = false;
    vi.advanceTimersByTime(1000);
    expect(handedOver).toEqual([1]);
    isIdle = true;
    vi.advanceTimersByTime(200);
    expect(handedOver).toEqual([1, 2, 3]);
    expect(vi.getTimerCount()).toBe(0);
  });

  it('tells a segment the ranges that later ones delete, except in the last batch, which recovery may drop', () => {
    const parts: LogPart[] = [];
    sealed = new SealedSegments(
      part => parts.push(part),
      () => true,
    );
    const range = (first: number) => [Buffer.of(first), Buffer.of(first + 1)] as const;
    for (const number of [1, 2, 3]) {
      sealed.written(MIB, [range(number)]);
      sealed.add({ segment: { number, mark: 0 }, end: MIB, isSealed: true });
    }
    sealed.handOverAll();
    expect(parts.map(({ deletedLater }) => deletedLater)).toEqual([[range(2)], [], []]);
  });

  it('keeps waiting while the WAL is being written', () => {
    seal(1);
    for (let tick = 0; tick < 10; tick++) {
      sealed.written(100_000);
      vi.advanceTimersByTime(100);
    }
    expect(handedOver).toEqual([]);
  });

  it('applies the oldest segment for each new one under sustained writes, and large ones at once', () => {
    for (const number of [1, 2, 3, 4, 5]) seal(number);
    expect(handedOver).toEqual([1, 2]);
    seal(6, 64 * MIB);
    expect(handedOver).toEqual([1, 2, 3, 4, 5, 6]);
  });

  it('applies all segments in order before LevelDB is read', () => {
    for (const number of [1, 2, 3]) seal(number);
    sealed.handOverAll();
    expect(handedOver).toEqual([1, 2, 3]);
    expect(vi.getTimerCount()).toBe(0);
  });

  it('applies nothing after it has been stopped', () => {
    seal(1);
    sealed.stop();
    vi.advanceTimersByTime(1000);
    expect(handedOver).toEqual([]);
  });
});
