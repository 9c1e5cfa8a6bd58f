import { describe, expect, test } from 'vitest';
import { Peer } from '../../../src/cluster/peers/peer.ts';
import type { ReplicationContext } from '../../../src/dynamo/keyspace/replication-context.ts';
import { DeliveryBarrier } from '../../../src/dynamo/tombstones/delivery-barrier.ts';
import { BarrierReply } from '../../../src/dynamo/wire/tombstone-messages.ts';

/**
 * A barrier on node n1 with one peer, n2. Its disk has flushed when `follow` is called, and it may still send records
 * from the timestamp `minStamp` on.
 */
function barrierOnDisk(minStamp = 9) {
  const here = new Peer('n1', true);
  const peer = new Peer('n2', false);
  const sent: unknown[] = [];
  const waiting: (() => void)[] = [];
  const confirmed: number[] = [];
  let nowMs = 0;
  const context = {
    epoch: 1,
    here,
    firstId: 1,
    peers: [here, peer],
    stamps: { last: 7, observe: () => {} },
    counters: { fences: 0 },
    clock: { monotonicMs: () => nowMs, isTooFarAhead: () => false },
    send: (_: Peer, message: unknown) => sent.push(message),
    sendOrdered: (_: Peer, message: unknown) => sent.push(message),
    sawEpoch: () => {},
    codec: {
      encode: (layout: object, fields: object) => ({ [layout === BarrierReply ? 'answer' : 'query']: fields }),
    },
  };
  const barrier = new DeliveryBarrier(context as unknown as ReplicationContext, {
    minStamp: () => minStamp,
    confirm: upTo => void confirmed.push(upTo),
    whenDurable: done => void waiting.push(done),
  });
  /** Sets the lowest timestamp that the node may still send. */
  const holdFrom = (stamp: number): void => {
    minStamp = stamp;
  };
  const follow = (): void => {
    for (const done of waiting.splice(0)) done();
  };
  const tick = (ms: number): void => {
    nowMs += ms;
    barrier.tick();
  };
  /** Begins a barrier, and collects the watermarks that it reports. */
  const begin = () => {
    const watermarks: (number | undefined)[] = [];
    barrier.raise(lowWatermark => watermarks.push(lowWatermark));
    tick(100);
    const { query } = sent.at(-1) as { query: { id: number } };
    return { watermarks, id: query.id };
  };
  return { context, barrier, peer, sent, confirmed, holdFrom, follow, tick, begin };
}

describe('A delivery barrier between nodes with disks', () => {
  test('is answered when everything removed before is gone from the disk, too', () => {
    const { barrier, peer, sent, follow } = barrierOnDisk();
    barrier.onBarrier(peer, { id: 3, epoch: 1, upTo: 5 });
    expect(sent).toEqual([]);
    follow();
    expect(sent).toEqual([{ answer: { id: 3, lowWatermark: 9 } }]);
  });

  test('is answered with the watermark from before the flush: what is removed later may still be on disk', () => {
    const { barrier, peer, sent, confirmed, follow, holdFrom } = barrierOnDisk(3);
    barrier.onBarrier(peer, { id: 3, epoch: 1, upTo: 5 });
    const confirmedAtOnce = [...confirmed];
    holdFrom(Number.POSITIVE_INFINITY);
    follow();
    expect(sent).toEqual([{ answer: { id: 3, lowWatermark: 3 } }]);
    expect(confirmedAtOnce).toEqual([5]);
  });

  test('is not answered when the ring changes during the flush: there may be older records than before', () => {
    const { barrier, peer, sent, follow, context } = barrierOnDisk();
    barrier.onBarrier(peer, { id: 3, epoch: 1, upTo: 5 });
    context.epoch = 2;
    follow();
    expect(sent).toEqual([]);
  });

  test('is complete when everything that its own node had removed is gone from the disk, too', () => {
    const { barrier, peer, follow, begin } = barrierOnDisk();
    const { watermarks, id } = begin();
    barrier.onBarrierReply(peer, { id, lowWatermark: 8 });
    expect(watermarks).toEqual([]);
    follow();
    expect(watermarks).toEqual([8]);
  });

  test('is abandoned when the disk does not flush for 10 s', () => {
    const { barrier, peer, tick, follow, begin } = barrierOnDisk();
    const { watermarks, id } = begin();
    barrier.onBarrierReply(peer, { id, lowWatermark: 8 });
    tick(9_999);
    expect(watermarks).toEqual([]);
    tick(1);
    expect(watermarks).toEqual([undefined]);
    follow();
    expect(watermarks).toEqual([undefined]);
  });
});

describe('A delivery barrier', () => {
  test('covers its own node, too, which confirms the timestamp and reports a watermark', () => {
    const { barrier, peer, confirmed, follow, begin } = barrierOnDisk(3);
    const { watermarks, id } = begin();
    expect(confirmed).toEqual([7]);
    follow();
    barrier.onBarrierReply(peer, { id, lowWatermark: 8 });
    expect(watermarks).toEqual([3]);
  });

  test('retries every 500 ms with members that have not responded', () => {
    const { sent, tick, begin } = barrierOnDisk();
    begin();
    const sentAfter = [499, 1, 499, 1].map(ms => {
      tick(ms);
      return sent.length;
    });
    expect(sentAfter).toEqual([1, 2, 2, 3]);
  });

  test('reports once that it was abandoned, and late responses do not count for the next', () => {
    const { barrier, peer, follow, begin } = barrierOnDisk();
    barrier.abort();
    const first = begin();
    barrier.abort();
    barrier.abort();
    expect(first.watermarks).toEqual([undefined]);
    const second = begin();
    follow();
    barrier.onBarrierReply(peer, { id: first.id, lowWatermark: 8 });
    expect(second.watermarks).toEqual([]);
    barrier.onBarrierReply(peer, { id: second.id, lowWatermark: 8 });
    expect([first.watermarks, second.watermarks]).toEqual([[undefined], [8]]);
  });
});
