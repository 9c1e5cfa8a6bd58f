import { describe, expect, it } from 'vitest';
import { Actors } from '../../../src/cluster/clocks/actors.ts';
import { Peer } from '../../../src/cluster/peers/peer.ts';
import { advanced, withoutMember } from '../../../src/cluster/topology/topology.ts';
import { FutureEpochQueue } from '../../../src/dynamo/replica/future-epoch-queue.ts';
import { LayoutCodec } from '../../../src/dynamo/wire/layout.ts';
import { BarrierReply, BarrierRequest } from '../../../src/dynamo/wire/tombstone-messages.ts';
import { RecordCodec } from '../../../src/engine-host/wire/record-codec.ts';
import { ByteReader } from '../../../src/lib/byte-reader.ts';
import { movingKey } from '../joining.ts';
import { between, only, read, TestNetwork, WRITTEN } from '../test-network.ts';

/** n4 has left. The node that owns the key's slot instead is one epoch behind the others. */
function oneBehind() {
  const network = new TestNetwork({ nodes: 4 });
  const merge = withoutMember(network.topology, 'n4', true);
  const probe = new TestNetwork({ nodes: 4 });
  probe.adopt(merge);
  const { key, owners, stays } = movingKey(probe);
  const behind = ['n1', 'n2', 'n3', 'n4'].find(name => !owners.includes(name))!;
  const ahead = ['n1', 'n2', 'n3', 'n4'].filter(name => name !== behind);
  network.adopt(merge, ahead);
  const catchUp = (topology = merge) => network.adopt(topology, [behind]);
  return { network, merge, key, stays, behind, ahead, catchUp };
}

describe('A request of a later epoch', () => {
  it('to write is acknowledged as soon as this node adopts that epoch, and is not sent again', () => {
    const { network, key, stays, behind, catchUp } = oneBehind();
    // Of the new owners, only the one that is behind can acknowledge.
    network.lost = between(stays[0], stays[1]);
    const outcomes = network.set(stays[0], key, 'v');
    network.settle();
    expect([outcomes, network.valueAt(behind, key)]).toEqual([[], undefined]);
    catchUp();
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.sent.filter(between(stays[0], behind, 'replicate'))).toHaveLength(1);
    expect(network.node(behind).counters.misdirected).toBe(0);
  });

  it('to read is answered as soon as this node adopts that epoch', () => {
    const { network, merge, key, stays, behind, ahead, catchUp } = oneBehind();
    catchUp();
    network.advance(5_000);
    network.store(stays[0], key, 'v');
    network.adopt(advanced(merge), ahead);
    network.lost = between(stays[0], stays[1]);
    network.node(stays[0]).cluster.peerOf(stays[1])!.suspect = true;
    const outcomes = network.get(stays[0], key);
    network.settle();
    expect(outcomes).toEqual([]);
    catchUp(advanced(merge));
    network.settle();
    expect(only(outcomes)).toEqual(read('v'));
    expect(network.sent.filter(between(stays[0], behind, 'read'))).toHaveLength(1);
  });

  it('is processed before any message that arrives at that epoch, so that barriers can rely on it', () => {
    const { network, merge, key, stays, behind } = oneBehind();
    network.store(stays[0], key, 'v');
    network.node(behind).cluster.adopt(merge);
    expect(network.valueAt(behind, key)).toBe('v');
  });

  it('counts in the response to a barrier, and is refused if it is older than a watermark already reported', () => {
    const { network, key, stays, behind, ahead, catchUp } = oneBehind();
    const barriers = new LayoutCodec(new RecordCodec(new Actors()));
    const watermarkOf = (upTo: number) => {
      const { cluster } = network.node(behind);
      const { head } = barriers.encode(BarrierRequest, { id: 1, upTo, epoch: 1 });
      cluster.receive(cluster.peerOf(ahead[0]!)!, Buffer.from(head));
      const reader = new ByteReader();
      reader.open(network.sent.findLast(({ type }) => type === 'barrierReply')!.bytes, 1);
      return barriers.decode(BarrierReply, reader).lowWatermark;
    };
    network.store(stays[0], key, 'v');
    const { stamp } = network.heldAt(stays[0], key)!.dot;
    expect(watermarkOf(stamp)).toBe(stamp);
    network.node(behind).cluster.linkDown(stays[0]);
    network.node(behind).cluster.linkUp(stays[0]);
    expect(watermarkOf(stamp)).toBe(Number.POSITIVE_INFINITY);
    network.deliverAgain(network.sent.find(between(stays[0], behind, 'replicate'))!);
    expect(watermarkOf(stamp)).toBe(Number.POSITIVE_INFINITY);
    catchUp();
    expect(network.valueAt(behind, key)).toBeUndefined();
  });

  it('is dropped when the link to its sender breaks', () => {
    const { network, merge, key, stays, behind } = oneBehind();
    network.store(stays[0], key, 'v');
    network.node(behind).cluster.linkDown(stays[0]);
    network.node(behind).cluster.adopt(merge);
    expect(network.valueAt(behind, key)).toBeUndefined();
  });
});

describe('FutureEpochQueue', () => {
  const [a, b] = [new Peer('a', false), new Peer('b', false)];

  it('keeps copies in their order until they are taken', () => {
    const futureEpoch = new FutureEpochQueue();
    const scratch = Buffer.from('one');
    futureEpoch.keep(a, scratch);
    scratch.fill('x');
    futureEpoch.keep(b, Buffer.from('two'));
    expect(futureEpoch.take().map(({ from, message }) => `${from.name} ${message}`)).toEqual(['a one', 'b two']);
    expect(futureEpoch.take()).toEqual([]);
  });

  it('keeps no more than 4 MiB', () => {
    const futureEpoch = new FutureEpochQueue();
    const half = Buffer.alloc(2 << 20);
    for (const from of [a, b, a]) futureEpoch.keep(from, half);
    futureEpoch.discardFrom(a);
    futureEpoch.keep(a, half);
    futureEpoch.keep(a, Buffer.from('more'));
    expect(futureEpoch.take().map(({ from }) => from.name)).toEqual(['b', 'a']);
    futureEpoch.keep(a, half);
    expect(futureEpoch.take()).toHaveLength(1);
  });
});
