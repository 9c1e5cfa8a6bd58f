import { describe, expect, it } from 'vitest';
import { LocalHealth } from '../../../src/cluster/failure-detector/local-health.ts';
import { ProbeOrder } from '../../../src/cluster/failure-detector/probe-order.ts';
import { Prober } from '../../../src/cluster/failure-detector/prober.ts';
import { LAN_TIMINGS } from '../../../src/cluster/failure-detector/swim-options.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';

const PERIOD_MS = LAN_TIMINGS.probeIntervalMs;
const TIMEOUT_MS = LAN_TIMINGS.probeTimeoutMs;

/**
 * A prober among n2 to n6, and what it has done: `ping n2`, `ping-req n3 for n2` and so on. No message is delivered.
 */
class Bench {
  readonly done: string[] = [];
  readonly pings = new Map<string, number>();
  readonly health = new LocalHealth(8);
  readonly order = new ProbeOrder(new SeededRandom(1));
  /** Members to which nothing can be sent. */
  readonly unlinked = new Set<string>();
  readonly unhelpful = new Set<string>();
  readonly improbable = new Set<string>();
  readonly prober: Prober;
  nowMs = 0;

  constructor(probesPerInterval = 1, names = ['n2', 'n3', 'n4', 'n5', 'n6']) {
    this.order.setNames(names);
    const timings = { ...LAN_TIMINGS, probesPerInterval };
    this.prober = new Prober(timings, this.health, this.order, {
      mayBeAlive: name => !this.improbable.has(name),
      isAlive: name => !this.unhelpful.has(name),
      ping: (to, seq) => {
        this.done.push(`ping ${to}`);
        this.pings.set(to, seq);
        return !this.unlinked.has(to);
      },
      pingRequest: (to, _seq, target) => {
        this.done.push(`ping-req ${to} for ${target}`);
        return !this.unlinked.has(to);
      },
      ack: (to, seq) => void this.done.push(`ack ${to} ${seq}`),
      nack: (to, seq) => void this.done.push(`nack ${to} ${seq}`),
      unreachable: target => void this.done.push(`unreachable ${target}`),
    });
    this.prober.start(0);
  }

  tick(atMs: number): string[] {
    this.nowMs = atMs;
    this.prober.tick(atMs);
    return this.done.splice(0);
  }

  /** Begins the probe of a member. @returns its sequence number. */
  probe(name: string, atMs: number): number {
    this.order.putFirst(name);
    expect(this.tick(atMs)).toContain(`ping ${name}`);
    return this.pings.get(name)!;
  }
}

describe('A probe', () => {
  it('begins in each interval, of a member that may be alive and is not being probed', () => {
    const bench = new Bench(1, ['n2', 'n3']);
    bench.improbable.add('n3');
    expect(bench.tick(0)).toEqual(['ping n2']);
    expect(bench.tick(PERIOD_MS - 1)).not.toContain('ping n2');
    bench.prober.onAck('n2', bench.pings.get('n2')!);
    expect(bench.tick(PERIOD_MS)).toEqual(['ping n2']);
  });

  it('may be one of several in flight, which begin at even intervals', () => {
    const bench = new Bench(4);
    const begun = [];
    for (let nowMs = 0; nowMs < TIMEOUT_MS; nowMs += 50)
      for (const done of bench.tick(nowMs)) begun.push([done, nowMs]);
    expect(begun.map(([, atMs]) => atMs)).toEqual([0, 250]);
    for (let nowMs = TIMEOUT_MS; nowMs < PERIOD_MS; nowMs += 50) bench.tick(nowMs);
    expect(new Set(bench.pings.keys()).size).toBe(4);
  });

  it('that its target acks completes, improves the health score, and reports when the ping was sent', () => {
    const bench = new Bench();
    bench.health.add(3);
    const seq = bench.probe('n2', 0);
    expect(bench.prober.onAck('n2', seq + 1)).toBeUndefined();
    expect(bench.prober.onAck('n3', seq)).toBeUndefined();
    expect(bench.health.score).toBe(3);
    expect(bench.prober.onAck('n2', seq)).toBe(0);
    expect(bench.health.score).toBe(2);
    expect(bench.prober.onAck('n2', seq)).toBeUndefined();
    expect(bench.tick(TIMEOUT_MS)).toEqual([]);
  });

  it('sends ping-reqs to live helpers after the timeout, never the target itself, and fails at the end of the interval', () => {
    const bench = new Bench();
    bench.unhelpful.add('n6');
    bench.probe('n2', 0);
    expect(bench.tick(TIMEOUT_MS - 1)).toEqual([]);
    expect(bench.tick(TIMEOUT_MS).sort()).toEqual(['ping-req n3 for n2', 'ping-req n4 for n2', 'ping-req n5 for n2']);
    expect(bench.tick(PERIOD_MS - 1)).toEqual([]);
    expect(bench.tick(PERIOD_MS)).toContain('unreachable n2');
    // Three helpers did not even send a nack, so the fault may be on this side.
    expect(bench.health.score).toBe(3);
  });

  it('may be answered through a helper, which says nothing about the round trip', () => {
    const bench = new Bench();
    bench.unhelpful.add('n6');
    const seq = bench.probe('n2', 0);
    bench.tick(TIMEOUT_MS);
    expect(bench.prober.onAck('n6', seq)).toBeUndefined();
    expect(bench.prober.onAck('n4', seq)).toBeUndefined();
    expect(bench.tick(PERIOD_MS)).not.toContain('unreachable n2');
  });

  it('does not worsen the health score if all helpers send a nack', () => {
    const bench = new Bench();
    bench.unhelpful.add('n6');
    const seq = bench.probe('n2', 0);
    bench.tick(TIMEOUT_MS);
    for (const helper of ['n3', 'n4', 'n5']) bench.prober.onNack(helper, seq);
    expect(bench.tick(PERIOD_MS - 1)).toEqual([]);
    expect(bench.tick(PERIOD_MS)).toContain('unreachable n2');
    expect(bench.health.score).toBe(0);
  });

  it('worsens the health score by one if there is no helper', () => {
    const bench = new Bench(1, ['n2']);
    bench.probe('n2', 0);
    bench.tick(TIMEOUT_MS);
    expect(bench.tick(PERIOD_MS)).toContain('unreachable n2');
    expect(bench.health.score).toBe(1);
  });

  it('sends ping-reqs at once if the ping cannot be sent, and fails when there is none or all have sent a nack', () => {
    const bench = new Bench();
    bench.unhelpful.add('n6');
    bench.unlinked.add('n2');
    bench.order.putFirst('n2');
    expect(bench.tick(0)).toHaveLength(4);
    const seq = bench.pings.get('n2')!;
    for (const helper of ['n3', 'n4']) bench.prober.onNack(helper, seq);
    expect(bench.done).toEqual([]);
    bench.prober.onNack('n5', seq);
    expect(bench.done.splice(0)).toEqual(['unreachable n2']);
    const alone = new Bench(1, ['n2']);
    alone.unlinked.add('n2');
    expect(alone.tick(0)).toEqual(['ping n2', 'unreachable n2']);
  });

  it('takes longer the worse the health score is', () => {
    const bench = new Bench(1, ['n2', 'n3']);
    bench.health.add(2);
    bench.probe('n2', 0);
    expect(bench.tick(3 * TIMEOUT_MS - 1)).toEqual([]);
    expect(bench.tick(3 * TIMEOUT_MS)).toEqual(['ping-req n3 for n2']);
    expect(bench.tick(3 * PERIOD_MS - 1)).toEqual([]);
    expect(bench.tick(3 * PERIOD_MS)).toContain('unreachable n2');
  });

  it('is extended by the time for which this node stalled', () => {
    const bench = new Bench();
    bench.probe('n2', 0);
    bench.prober.postpone(5_000);
    expect(bench.tick(TIMEOUT_MS + 4_999)).toEqual([]);
    expect(bench.tick(TIMEOUT_MS + 5_000)).toHaveLength(3);
    expect(bench.tick(PERIOD_MS + 4_999)).toEqual([]);
    expect(bench.tick(PERIOD_MS + 5_000)).toContain('unreachable n2');
  });
});

describe('An extra probe', () => {
  it('begins at once, unless the member is being probed, is known to be dead, or the ping cannot be sent', () => {
    const bench = new Bench();
    bench.unlinked.add('n4');
    bench.improbable.add('n5');
    for (const name of ['n3', 'n3', 'n4', 'n5']) bench.prober.probe(name, 10);
    expect(bench.done.splice(0)).toEqual(['ping n3', 'ping n4']);
    expect(bench.prober.onAck('n3', bench.pings.get('n3')!)).toBe(10);
    // No ping was sent, so no probe can fail.
    bench.improbable.add('n4');
    for (let nowMs = 20; nowMs < 3 * PERIOD_MS; nowMs += 20) expect(bench.tick(nowMs)).not.toContain('unreachable n4');
  });

  it('is refused while eight probes are in flight', () => {
    const names = Array.from({ length: 12 }, (_, i) => `m${i}`);
    const bench = new Bench(1, names);
    for (const name of names) bench.prober.probe(name, 0);
    expect(bench.done).toHaveLength(8);
  });
});

describe('A ping for another member', () => {
  it('is answered to that member once, with an ack, or with a nack after the timeout', () => {
    const bench = new Bench();
    bench.prober.onPingRequest('n3', 77, 'n2', 0);
    expect(bench.done.splice(0)).toEqual(['ping n2']);
    const seq = bench.pings.get('n2')!;
    expect(bench.prober.onAck('n4', seq)).toBeUndefined();
    expect(bench.prober.onAck('n2', seq)).toBeUndefined();
    expect(bench.done.splice(0)).toEqual(['ack n3 77']);
    bench.prober.onAck('n2', seq);
    expect(bench.done).toEqual([]);
    bench.prober.onPingRequest('n3', 78, 'n2', 0);
    bench.done.length = 0;
    expect(bench.tick(TIMEOUT_MS - 1)).not.toContain('nack n3 78');
    expect(bench.tick(TIMEOUT_MS)).toContain('nack n3 78');
    expect(bench.tick(TIMEOUT_MS + 1)).not.toContain('nack n3 78');
  });

  it('is answered with a nack at once if it cannot be sent', () => {
    const bench = new Bench();
    bench.unlinked.add('n2');
    bench.prober.onPingRequest('n3', 77, 'n2', 0);
    expect(bench.done).toEqual(['ping n2', 'nack n3 77']);
  });

  it('is extended by a stall of this node, and refused beyond a thousand', () => {
    const bench = new Bench();
    bench.prober.onPingRequest('n3', 77, 'n2', 0);
    bench.prober.postpone(1_000);
    expect(bench.tick(TIMEOUT_MS + 999)).not.toContain('nack n3 77');
    expect(bench.tick(TIMEOUT_MS + 1_000)).toContain('nack n3 77');
    for (let i = 0; i < 1_100; i++) bench.prober.onPingRequest('n3', i, 'n2', 5_000);
    expect(bench.done).toHaveLength(1_024);
  });
});
