import { describe, expect, it, vi } from 'vitest';
import { Placement } from '../../src/cluster/replica-placement/placement.ts';
import { advanced, withMember } from '../../src/cluster/topology/topology.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { SLOW } from '../support/long.ts';
import { DB, joining, movingKey, stillKey } from './joining.ts';
import { between, type CopiedOutcome, ofType, only, QUORUM, read, TestNetwork, WRITTEN } from './test-network.ts';

/** Takes a member through the epochs. @returns, for each, the epochs from which it accepts writes and reads. */
function atEachEpoch(keyOf: (network: TestNetwork) => string, isOwner: 'stays' | 'leaves' = 'stays') {
  const { network, merge, pass, done } = joining();
  const probe = joining();
  probe.network.adopt(probe.merge);
  const { leaves, stays } = movingKey(probe.network);
  const name = isOwner === 'stays' ? stays[0] : leaves;
  const slot = slotOf(Buffer.from(keyOf(probe.network)));
  return [merge, pass, done].map(topology => {
    network.adopt(topology);
    const { placement } = network.keyspace(name, DB);
    const epochs = Array.from({ length: topology.epoch }, (_, i) => i + 1);
    return {
      writes: epochs.filter(epoch => placement.acceptsWrites(slot, epoch)),
      reads: epochs.filter(epoch => placement.acceptsReads(slot, epoch)),
    };
  });
}

describe('An owner that keeps a moving slot accepts', () => {
  const [transfer, cutover, settled] = atEachEpoch(network => movingKey(network).key);

  it('during the transfer: no earlier writes, which went to the old owners only, but earlier reads, which went to the same owners', () => {
    expect(transfer).toEqual({ writes: [2], reads: [1, 2] });
  });

  it('during the cutover: the writes of the transfer, which went to both sets, but no earlier reads', () => {
    expect(cutover).toEqual({ writes: [2, 3], reads: [3] });
  });

  it('afterwards: the writes since the transfer, and the reads since the cutover', () => {
    expect(settled).toEqual({ writes: [2, 3, 4], reads: [3, 4] });
  });

  it('for a slot that does not move, requests of any epoch', () => {
    expect(atEachEpoch(stillKey).at(-1)).toEqual({ writes: [1, 2, 3, 4], reads: [1, 2, 3, 4] });
  });

  it('the same after an epoch that did not change the ring', () => {
    const { network } = joining();
    const same = { ...network.topology, epoch: 2 };
    network.adopt(same);
    network.adopt(withMember(same, network.member('n4')));
    const { placement } = network.keyspace('n1', DB);
    const slot = slotOf(Buffer.from(stillKey(network)));
    expect([1, 2, 3].filter(epoch => placement.acceptsWrites(slot, epoch))).toEqual([1, 2, 3]);
  });

  it('after a missed epoch, only requests of the current one', () => {
    const { network, pass } = joining();
    const probe = joining();
    probe.network.adopt(probe.merge);
    const { key, stays } = movingKey(probe.network);
    network.adopt(pass, [stays[0]]);
    const { placement } = network.keyspace(stays[0], DB);
    const slot = slotOf(Buffer.from(key));
    expect([2, 3].map(epoch => placement.acceptsWrites(slot, epoch))).toEqual([false, true]);
    expect([2, 3].map(epoch => placement.acceptsReads(slot, epoch))).toEqual([false, true]);
  });
});

describe('An owner that loses a slot', () => {
  it('accepts writes until the change is over, and reads until the cutover', () => {
    expect(atEachEpoch(network => movingKey(network).key, 'leaves')).toEqual([
      { writes: [2], reads: [1, 2] },
      { writes: [2, 3], reads: [] },
      { writes: [], reads: [] },
    ]);
  });
});

describe('A read by an owner that has not adopted the cutover', () => {
  /**
   * A, B and C own the slot, and n4 is to own it instead of C. A and B have adopted the cutover, which is enough, and
   * for B and n4 the change is over: n4 acknowledges a write by B. C has not adopted the cutover, and reads from A.
   */
  function staleRead() {
    const { network, merge, pass, done } = joining();
    network.adopt(merge);
    network.advance(5_000);
    const { key, stays, leaves } = movingKey(network);
    network.adopt(pass, [...stays, 'n4']);
    expect(network.node(stays[0]).cluster.mayEnd(new Set(stays))).toBe(true);
    network.adopt(done, [stays[1], 'n4']);
    network.lost = between(stays[1], stays[0]);
    const written = network.set(stays[1], key, 'v');
    network.settle();
    network.lost = between(stays[1], leaves);
    const found = network.get(leaves, key);
    network.settle();
    const early = [...found];
    network.adopt(pass, [leaves]);
    network.settle();
    return { written: only(written), early, found: only(found) };
  }

  it('is not served by an owner that has adopted it', () => {
    expect(staleRead()).toEqual({ written: WRITTEN, early: [], found: read('v') });
  });

  it('would otherwise miss an acknowledged write', SLOW, () => {
    const acceptsReads = vi.spyOn(Placement.prototype, 'acceptsReads').mockReturnValue(true);
    const { written, early } = staleRead();
    acceptsReads.mockRestore();
    expect({ written, early }).toEqual({ written: WRITTEN, early: [read(undefined)] });
  });
});

describe('An operation that every owner of its slot declines', () => {
  /** One node is at an epoch at which n4 owns the key's slot alone. n4 is not yet at that epoch. */
  function declining(run: (network: TestNetwork, ahead: string, key: string) => readonly CopiedOutcome[]) {
    const alone = { ...QUORUM, replicas: 1, read: 'one', write: 'one' } as const;
    const network = new TestNetwork({ nodes: 3, keyspaces: [alone] });
    const { merge } = joining();
    network.adopt(merge);
    const { key, leaves } = movingKey(network);
    network.set(leaves, key, 'old');
    network.advance(5_000);
    const ahead = ['n1', 'n2', 'n3'].find(name => name !== leaves)!;
    network.adopt(advanced(merge), [ahead]);
    return { network, merge, key, outcomes: run(network, ahead, key) };
  }

  function declined(run: Parameters<typeof declining>[0]) {
    const { network, merge, key, outcomes } = declining(run);
    network.advance(250);
    expect(outcomes).toEqual([]);
    network.adopt(advanced(merge), ['n4']);
    network.advance(120);
    return { outcome: only(outcomes), held: network.valueAt('n4', key) };
  }

  it('is offered again until an owner has caught up with the forwarding node', () => {
    const write = declined((network, ahead, key) => network.set(ahead, key, 'v'));
    expect(write).toEqual({ outcome: WRITTEN, held: 'v' });
  });

  it("is offered every 100 ms, and fails with the owners' reason when none of them catches up", () => {
    const { network, key, outcomes } = declining((network, ahead, key) => network.set(ahead, key, 'v'));
    network.advance(580);
    expect(outcomes).toEqual([]);
    expect(network.sent.filter(ofType('forward'))).toHaveLength(6);
    network.advance(20);
    const reason = `slot ${slotOf(Buffer.from(key))} has other owners at ring epoch 2`;
    expect(only(outcomes)).toEqual({ status: 'unavailable', reason });
  });

  it('is still offered after the link to one of them breaks, since that one has done nothing', () => {
    const broken = declined((network, ahead, key) => {
      const outcomes = network.set(ahead, key, 'v');
      network.settle();
      network.cut(ahead, 'n4');
      network.heal(ahead, 'n4');
      return outcomes;
    });
    expect(broken).toEqual({ outcome: WRITTEN, held: 'v' });
  });

  it('is offered again if it is a read, instead of waiting for a response', () => {
    expect(declined((network, ahead, key) => network.get(ahead, key)).outcome).toEqual(read('old'));
  });
});
