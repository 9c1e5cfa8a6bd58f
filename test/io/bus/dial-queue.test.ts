import type { Socket } from 'node:net';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { backoffMs, backoffStretch } from '../../../src/io/bus/backoff.ts';
import { type Dialler, DialQueue } from '../../../src/io/bus/dial-queue.ts';
import { DEFAULT_BUS_LIMITS } from '../../../src/io/bus/limits.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { VirtualTime } from '../../../src/sim/world/virtual-clock.ts';
import { SLOW } from '../../support/long.ts';
import { closeAll, impostor, join, startBus, until } from './support.ts';

afterEach(closeAll);

describe('Dial permits', () => {
  function line(max: number, seed = 1) {
    const due: (() => void)[] = [];
    const turns = new DialQueue(max, new SeededRandom(seed), action => due.push(action));
    const connected: string[] = [];
    const dialler = (name: string): Dialler => ({ connect: () => connected.push(name) });
    const settle = (): void => {
      while (due.length > 0) due.shift()!();
    };
    return { turns, connected, dialler, settle };
  }

  it('are granted to a limited number of links at once, and to the next as soon as one is released', () => {
    const { turns, connected, dialler, settle } = line(2);
    const links = new Map(['a', 'b', 'c', 'd'].map(name => [name, dialler(name)]));
    for (const link of links.values()) turns.join(link, false);
    settle();
    expect(connected).toHaveLength(2);
    for (let ended = 0; ended < 3; ended++) {
      const link = links.get(connected[ended]!)!;
      turns.leave(link);
      turns.leave(link);
      settle();
      expect(connected).toHaveLength(Math.min(4, ended + 3));
    }
    expect([...connected].sort()).toEqual(['a', 'b', 'c', 'd']);
  });

  it('are not granted to links that have left the queue', () => {
    const { turns, connected, dialler, settle } = line(1);
    const [a, b] = [dialler('a'), dialler('b')];
    turns.join(a, false);
    turns.join(b, true);
    turns.leave(a);
    turns.leave(b);
    settle();
    expect(connected).toEqual([]);
  });

  it('are granted in random order, so that nodes with the same member list do not all dial the first one together', () => {
    const firsts = Array.from({ length: 100 }, (_, seed) => {
      const { turns, connected, dialler, settle } = line(1, seed);
      for (let i = 0; i < 10; i++) turns.join(dialler(`n${i}`), false);
      settle();
      return connected[0];
    });
    expect(new Set(firsts).size).toBe(10);
  });

  it('are granted first to links whose peer has connected to this node, even if they were already queued', () => {
    const { turns, connected, dialler, settle } = line(1);
    const links = ['a', 'b', 'c', 'd', 'e'].map(dialler);
    for (const link of links) turns.join(link, false);
    turns.join(links[3]!, true);
    settle();
    expect(connected).toEqual(['d']);
  });
});

describe('A node that waits for others to start', () => {
  /** How often a node dials in the minute after the first one, while this many addresses refuse it. */
  function dialsInMinute(addresses: number): number {
    const { backoffMinMs, backoffMaxMs, fewUnlinked } = DEFAULT_BUS_LIMITS;
    const time = new VirtualTime();
    const random = new SeededRandom(1);
    let dials = 0;
    const dial = (attempt: number): void => {
      dials++;
      const waitMs = backoffMs(random, attempt, backoffMinMs, backoffMaxMs) * backoffStretch(addresses, fewUnlinked);
      time.in(waitMs, () => dial(attempt + 1));
    };
    for (let i = 0; i < addresses; i++) dial(0);
    time.pass(60_000);
    dials = 0;
    time.pass(60_000);
    return dials;
  }

  it('dials each of a few every second, and a hundred no more often in total than ten', () => {
    for (const few of [2, 5, 10]) expect(dialsInMinute(few) / few).toBeCloseTo(60, -1);
    for (const many of [50, 100]) expect(dialsInMinute(many)).toBeLessThan(1.1 * 10 * 60);
    expect(dialsInMinute(1_000) / 1_000).toBeGreaterThan(60 / 20);
  });
});

describe('A bus', () => {
  it('has no more handshakes in progress than maxDialling, and dials the next address when one has finished', async () => {
    const a = await startBus({ name: 'a', limits: { maxDialling: 2, backoffMinMs: 1e6, backoffMaxMs: 1e6 } });
    const open: Socket[] = [];
    let dialled = 0;
    for (let i = 0; i < 5; i++) {
      const address = await impostor(socket => {
        dialled++;
        open.push(socket);
      });
      a.bus.dial(address);
    }
    for (let ended = 0; ended < 5; ended++) {
      await until(() => open.length === Math.min(2, 5 - ended));
      expect(dialled).toBe(Math.min(5, ended + 2));
      open.shift()!.destroy();
    }
  });

  it('does not let peers that never answer keep it from the others', async () => {
    const limits = { maxDialling: 2, handshakeTimeoutMs: 40, backoffMinMs: 1, backoffMaxMs: 1 };
    const a = await startBus({ name: 'a', limits });
    for (let i = 0; i < 6; i++) a.bus.dial(await impostor(() => {}));
    await join(a, await startBus({ name: 'b' }));
  });

  it('doubles the timeout for a busy peer after each handshake that timed out', SLOW, async () => {
    // Time passes only while `until` polls, a millisecond each time.
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] });
    onTestFinished(() => void vi.useRealTimers());
    const limits = { handshakeTimeoutMs: 20, maxHandshakeTimeoutMs: 100, backoffMinMs: 1, backoffMaxMs: 1 };
    const a = await startBus({ name: 'a', limits });
    const lastedMs: number[] = [];
    const address = await impostor(socket => {
      const fromMs = performance.now();
      socket.resume().on('close', () => lastedMs.push(performance.now() - fromMs));
    });
    a.bus.dial(address);
    await until(() => lastedMs.length === 5);
    // A tick of 20 ms may come right after the connection.
    for (const [i, leastMs] of [0, 20, 60, 80, 80].entries()) expect(lastedMs[i]).toBeGreaterThan(leastMs * 0.9);
  });
});
