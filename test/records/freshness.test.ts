import { describe, expect, it } from 'vitest';
import { Freshness } from '../../src/records/freshness.ts';
import { TestRings } from '../dynamo/rings.ts';

class BareFreshness extends Freshness {
  readonly isCatchingUp = false;

  protected stalled(): void {
    for (const peer of this.ports.peers()) this.fellBehind(peer);
  }
}

/** The replica of `a1`, started at time 0. A member's region is the first letter of its name. */
function replicaAmong(...names: string[]) {
  const rings = new TestRings('a1', name => name[0]!);
  const peers = names.map(name => rings.peer(name));
  for (const peer of peers) peer.linked = true;
  const world = { nowMs: 0, caughtUpMs: 1, canStore: true };
  const freshness = new BareFreshness(
    { monotonicMs: () => world.nowMs, wallMs: () => world.nowMs },
    { peers: () => peers, canStore: () => world.canStore, caughtUpMs: () => world.caughtUpMs, catchUp: () => {} },
  );
  /** Ticks at this time. @returns whether the replica has yet to recover from isolation. */
  const tickAt = (nowMs: number): boolean => {
    world.nowMs = nowMs;
    freshness.tick();
    return freshness.wasIsolated;
  };
  return { rings, world, freshness, tickAt };
}

describe('A lag behind a peer', () => {
  it('ends only with a complete merge that began afterwards', () => {
    const { rings, freshness } = replicaAmong('a1', 'a2');
    const peer = rings.peer('a2');
    freshness.mergeBegan(peer);
    freshness.fellBehind(peer);
    freshness.mergeEnded(peer, true);
    freshness.mergeBegan(peer);
    freshness.mergeEnded(peer, false);
    expect(freshness.isBehind(peer)).toBe(true);
    freshness.mergeBegan(peer);
    freshness.mergeEnded(peer, true);
    expect(freshness.isBehind(peer)).toBe(false);
  });

  it('begins with a stall of over a second, which is no isolation yet', () => {
    const { rings, freshness, tickAt } = replicaAmong('a1', 'a2');
    tickAt(2);
    expect([tickAt(1_002), freshness.isBehind(rings.peer('a2'))]).toEqual([false, false]);
    expect([tickAt(2_003), freshness.isBehind(rings.peer('a2'))]).toEqual([false, true]);
  });
});

describe('A replica is isolated', () => {
  it('while another region is away, though not while a part of that is down', () => {
    const { rings, tickAt } = replicaAmong('a1', 'a2', 'a3', 'b1', 'b2');
    rings.peer('b1').linked = false;
    expect(tickAt(2)).toBe(false);
    rings.peer('b2').linked = false;
    expect(tickAt(3)).toBe(true);
  });

  it('for an unlimited time while the only other member is down', () => {
    const { rings, world, freshness, tickAt } = replicaAmong('a1', 'a2');
    world.caughtUpMs = Number.NEGATIVE_INFINITY;
    rings.peer('a2').linked = false;
    tickAt(2);
    expect(freshness.recoveryMs).toBe(Number.POSITIVE_INFINITY);
  });

  it('after its disk queue was full, until it has caught up', () => {
    const { world, tickAt } = replicaAmong('a1', 'a2');
    world.canStore = false;
    tickAt(2);
    world.canStore = true;
    expect(tickAt(3)).toBe(true);
    world.caughtUpMs = 3;
    expect(tickAt(4)).toBe(false);
  });

  it('after a stall of over two seconds, until the buffers of its sockets have drained', () => {
    const { world, tickAt } = replicaAmong('a1', 'a2');
    tickAt(2);
    world.caughtUpMs = Number.POSITIVE_INFINITY;
    expect([2_003, 3_002, 3_003].map(tickAt)).toEqual([true, true, false]);
  });
});
