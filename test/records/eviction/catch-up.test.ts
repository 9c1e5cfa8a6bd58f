import { describe, expect, it } from 'vitest';
import { CatchUp } from '../../../src/records/eviction/catch-up.ts';
import { TestRings } from '../../dynamo/rings.ts';

describe('a node that evicts by a volatile policy', () => {
  it('is behind while another region is away, though not while a part of that is down', () => {
    const rings = new TestRings('a1', name => name[0]!);
    const peers = ['a1', 'a2', 'a3', 'b1', 'b2'].map(name => rings.peer(name));
    const catchUp = new CatchUp(0, () => 1);
    for (const peer of peers) peer.linked = peer.name !== 'b1';
    catchUp.tick(2, peers, true);
    expect(catchUp.isBehind(2)).toBe(false);
    rings.peer('b2').linked = false;
    catchUp.tick(3, peers, true);
    expect(catchUp.isBehind(3)).toBe(true);
  });

  it('makes no client wait for a catch-up while the only other member is down', () => {
    const rings = new TestRings('a1');
    const peers = ['a1', 'a2'].map(name => rings.peer(name));
    const catchUp = new CatchUp(0, () => Number.NEGATIVE_INFINITY);
    rings.peer('a2').linked = false;
    catchUp.tick(2, peers, true);
    expect(catchUp.durationMs(2)).toBe(Number.POSITIVE_INFINITY);
  });

  it('is behind after its disk queue was full, until it has caught up', () => {
    const peers = [new TestRings('a1').peer('a1')];
    let caughtUpMs = 1;
    const catchUp = new CatchUp(0, () => caughtUpMs);
    catchUp.tick(2, peers, false);
    catchUp.tick(3, peers, true);
    expect(catchUp.isBehind(3)).toBe(true);
    caughtUpMs = 3;
    catchUp.tick(4, peers, true);
    expect(catchUp.isBehind(4)).toBe(false);
  });
});
