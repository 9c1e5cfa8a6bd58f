import { describe, expect, test } from 'vitest';
import { Latency } from '../../../src/cluster/peers/latency.ts';
import { plant } from '../../support/plant.ts';
import { only, read, TestNetwork } from '../test-network.ts';

const KEY = 'k';
const TICK_MS = 20;
const SLOW_MS = 200;

/** The reader and the kind of read: batched, single, or forwarded. */
const READS = [
  { of: 'a key that the node has', value: 'v', isOwner: true },
  { of: 'a key that no replica has', value: undefined, isOwner: true },
  { of: 'a key that other nodes own', value: 'v', isOwner: false },
] as const;

/** The replica that would be queried first responds up to `SLOW_MS` late, until `recover`. */
function withSlowReplica({ value, isOwner }: (typeof READS)[number]) {
  const network = new TestNetwork({ nodes: 5 });
  const owners = network.replicasOf(KEY);
  const slow = owners[0]!;
  const reader = isOwner ? owners[2]! : network.othersThan(KEY)[0]!;
  if (value !== undefined) network.set(slow, KEY, value);
  network.settle();
  network.hold(({ from }) => from === slow);
  const tick = (): void => {
    network.advance(TICK_MS);
    if (network.nowMs % SLOW_MS === 0) network.releaseSome();
  };
  /** One read in each tick. @returns the milliseconds that each has taken. */
  const readFor = (ms: number): number[] => {
    const untilMs = network.nowMs + ms;
    const tookMs: number[] = [];
    while (network.nowMs < untilMs) {
      const sinceMs = network.nowMs;
      const outcomes = network.get(reader, KEY);
      network.settle();
      while (outcomes.length === 0) tick();
      expect(only(outcomes)).toEqual(read(value));
      tookMs.push(network.nowMs - sinceMs);
      tick();
    }
    return tookMs;
  };
  const askedNext = (): string => {
    network.sent.length = 0;
    network.get(reader, KEY);
    return network.sent[0]!.to;
  };
  return { network, slow, reader, readFor, askedNext };
}

describe.each(READS)('With a slow replica, reads of $of', kind => {
  test("are not slow: each node's first read queries another replica within two ticks, and later reads skip the slow one", () => {
    const { network, reader, readFor } = withSlowReplica(kind);
    const tookMs = readFor(4_000);
    expect(Math.max(...tookMs)).toBeLessThanOrEqual(2 * TICK_MS);
    // The coordinator of forwarded reads must detect the slow replica itself.
    expect(tookMs.filter(ms => ms > 0).length).toBeLessThanOrEqual(kind.isOwner ? 1 : 2);
    expect(network.node(reader).counters.resends).toBeGreaterThan(0);
  });

  test('go to it again when it has recovered', () => {
    const { network, slow, readFor, askedNext } = withSlowReplica(kind);
    readFor(1_000);
    expect(askedNext()).not.toBe(slow);
    network.release();
    readFor(5_000);
    expect(askedNext()).toBe(slow);
  });

  test('stay slow with the planted bug that no replica is skipped', () => {
    plant(Latency.prototype, 'isFarAbove', { value: () => false });
    expect(
      withSlowReplica(kind)
        .readFor(4_000)
        .filter(ms => ms > 0).length,
    ).toBeGreaterThan(10);
  });
});

describe('A latency estimate', () => {
  function measured(samplesMs: readonly number[]): Latency {
    const latency = new Latency();
    for (const [id, ms] of samplesMs.entries()) {
      latency.requestSent(1, id, 0);
      latency.responseReceived(1, id, ms);
    }
    return latency;
  }

  test('lets a read wait as long as a distant peer usually takes, and longer if that varies', () => {
    expect(measured(Array(40).fill(50)).hedgeDelayMs).toBeCloseTo(50, 1);
    expect(measured(Array.from({ length: 40 }, (_, i) => (i % 2 === 0 ? 30 : 70))).hedgeDelayMs).toBeGreaterThan(70);
  });

  test('does not count as much worse than one of the same magnitude, so that reads stay spread', () => {
    const isFarAbove = (aMs: number, bMs: number): boolean => measured([aMs]).isFarAbove(measured([bMs]), 200);
    expect([isFarAbove(1.5, 0.1), isFarAbove(80, 50), isFarAbove(190, 1)]).toEqual([false, false, true]);
  });

  test('does not mistake the response to another request for the one that it is timing', () => {
    const latency = measured([]);
    latency.requestSent(1, 7, 0);
    latency.responseReceived(1, 6, 1);
    latency.responseReceived(2, 7, 1);
    expect(latency.isFarAbove(measured([1]), 100)).toBe(true);
  });
});
