import { describe, expect, it } from 'vitest';
import { CollectingReplica } from '../../../src/dynamo/tombstones/collecting-replica.ts';
import type { DeliveryBarrier } from '../../../src/dynamo/tombstones/delivery-barrier.ts';
import type { CollectStep } from '../../../src/dynamo/wire/tombstone-messages.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { storedVersionOf } from '../../../src/storage/records/versions.ts';
import { TestNetwork } from '../test-network.ts';

/** n1 holds the tombstone of `k`, and n2 asks it about tombstones. */
function holder() {
  const network = new TestNetwork({ nodes: 2 });
  network.plant('n1', 'k', undefined);
  const { cluster, engine, counters } = network.node('n1');
  const { store } = network.keyspace('n1');
  const key = Buffer.from('k');
  const slot = slotOf(key);
  const hash = store.hashOf(key);
  const version = storedVersionOf(store, store.find(slot, hash, key))!;
  const sent: unknown[] = [];
  const context = Object.assign(Object.create(engine.context), {
    codec: { encode: (_: unknown, reply: object) => reply },
    send: (_: unknown, reply: unknown) => sent.push(reply),
  });
  const replica = new CollectingReplica(context, {} as DeliveryBarrier);
  const ask = (step: CollectStep, changes: object = {}) => {
    const request = {
      id: 7,
      epoch: 1,
      db: 1,
      step,
      lowWatermark: version.dot.stamp + 1,
      entries: [{ slot, hash, ...version }],
    };
    replica.onRequest(cluster.peerOf('n2')!, { ...request, ...changes });
  };
  return { network, replica, ask, sent, counters, version };
}

describe('A replica that is asked about tombstones', () => {
  it('removes a tombstone below the low watermark, not one at it', () => {
    const { network, ask, counters, version } = holder();
    ask('remove', { lowWatermark: version.dot.stamp });
    expect(network.valueAt('n1', 'k')).toBe(null);
    ask('remove');
    expect([network.valueAt('n1', 'k'), counters.tombstonesCollected]).toEqual([undefined, 1]);
  });

  it('does not respond at another epoch, nor for a keyspace that it does not have', () => {
    const { network, ask, sent } = holder();
    for (const changes of [{ epoch: 0 }, { epoch: 2 }, { db: 9 }]) ask('remove', changes);
    expect([sent, network.valueAt('n1', 'k')]).toEqual([[], null]);
    ask('propose');
    expect(sent).toMatchObject([{ id: 7, step: 'propose', held: Uint8Array.of(1) }]);
  });
});
