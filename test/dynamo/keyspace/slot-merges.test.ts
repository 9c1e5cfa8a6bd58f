import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Peer } from '../../../src/cluster/peers/peer.ts';
import { SlotMerges } from '../../../src/dynamo/keyspace/slot-merges.ts';

const PEERS = ['a', 'b', 'c', 'd'].map(name => new Peer(name, false));
const [A, B] = PEERS as [Peer, Peer];

/** The rule of these tests: enough complete peers, or all that there are. */
function mergesOf(needed: number, peers: readonly Peer[] = PEERS): SlotMerges {
  return new SlotMerges(
    () => peers,
    (_, __, { all, complete }) => complete >= needed || all >= peers.length,
  );
}

describe('The merges of a slot', () => {
  it('are done when the rule is satisfied', () => {
    const merges = mergesOf(2);
    merges.begin(5);
    expect([merges.isPending(5), merges.isPending(6), merges.slotsLeft]).toEqual([true, false, 1]);
    expect(merges.merged(5, A, true)).toBe(false);
    expect(merges.isPending(5)).toBe(true);
    expect(merges.merged(5, B, true)).toBe(true);
    expect([merges.isPending(5), merges.slotsLeft]).toEqual([false, 0]);
  });

  it('count each peer once', () => {
    const merges = mergesOf(2);
    merges.begin(5);
    merges.merged(5, A, true);
    merges.merged(5, A, true);
    expect(merges.isPending(5)).toBe(true);
  });

  it('do not count a rebuilding peer as complete until it is', () => {
    const merges = mergesOf(2);
    merges.begin(5);
    merges.merged(5, A, true);
    merges.merged(5, B, false);
    expect(merges.isPending(5)).toBe(true);
    merges.merged(5, B, true);
    expect(merges.isPending(5)).toBe(false);
  });

  it('report the number of all merged peers to the rule, too', () => {
    const merges = mergesOf(2, [A, B]);
    merges.begin(5);
    expect([merges.merged(5, A, false), merges.merged(5, B, false)]).toEqual([false, true]);
  });

  it('do not count peers that no longer own the slot', () => {
    const owners = [A, B];
    const merges = new SlotMerges(
      () => owners,
      (_, __, { complete }) => complete >= 2,
    );
    merges.begin(5);
    merges.merged(5, A, true);
    owners[0] = PEERS[2]!;
    expect(merges.merged(5, B, true)).toBe(false);
  });

  it('pass the merged peers to the rule, and end when its verdict changes', () => {
    let isContent = false;
    const asked: boolean[][] = [];
    const merges = new SlotMerges(
      () => PEERS,
      (_, mergedFrom) => {
        asked.push([mergedFrom(A), mergedFrom(B)]);
        return isContent;
      },
    );
    merges.begin(5);
    merges.begin(16_383);
    merges.merged(5, B, false);
    expect(asked).toEqual([
      [false, false],
      [false, false],
      [false, true],
    ]);
    isContent = true;
    merges.completeMerged();
    expect(merges.slotsLeft).toBe(0);
  });

  it('start from scratch when they are restarted', () => {
    const merges = mergesOf(2);
    merges.begin(5);
    merges.merged(5, A, true);
    merges.begin(5);
    expect(merges.slotsLeft).toBe(1);
    merges.merged(5, B, true);
    expect(merges.isPending(5)).toBe(true);
  });

  it('can be ended, and are done at once if no other node holds the slot', () => {
    const merges = mergesOf(2);
    merges.begin(5);
    merges.end(5);
    merges.end(5);
    expect([merges.isPending(5), merges.slotsLeft]).toEqual([false, 0]);
    const alone = mergesOf(1, []);
    alone.begin(5);
    expect(alone.slotsLeft).toBe(0);
  });

  it('agree with a reference that keeps a set of peers for each slot', async () => {
    const merge = fc.tuple(fc.nat(3), fc.constantFrom(...PEERS), fc.boolean());
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 4 }), fc.array(merge, { maxLength: 40 }), (needed, steps) => {
        const merges = mergesOf(needed);
        const slots = [0, 1, 2, 3].map(() => ({ any: new Set<Peer>(), complete: new Set<Peer>() }));
        const isLeft = ({ any, complete }: { any: Set<Peer>; complete: Set<Peer> }): boolean =>
          complete.size < needed && any.size < PEERS.length;
        for (const slot of slots.keys()) merges.begin(slot);
        for (const [slot, peer, peerIsComplete] of steps) {
          merges.merged(slot, peer, peerIsComplete);
          slots[slot]!.any.add(peer);
          if (peerIsComplete) slots[slot]!.complete.add(peer);
          expect(merges.slotsLeft).toBe(slots.filter(isLeft).length);
          expect(merges.isPending(slot)).toBe(isLeft(slots[slot]!));
        }
      }),
    );
  });
});
