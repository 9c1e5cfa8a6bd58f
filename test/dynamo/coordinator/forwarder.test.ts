import { describe, expect, it } from 'vitest';
import { Actors } from '../../../src/cluster/clocks/actors.ts';
import { ANY_LENGTH } from '../../../src/commands/core/key-operation.ts';
import { ForwardMessages } from '../../../src/dynamo/wire/forward-messages.ts';
import type { DurabilityMode } from '../../../src/engine-host/policy.ts';
import { LONG_MESSAGE_BYTES } from '../../../src/engine-host/wire/message-type.ts';
import { RecordCodec } from '../../../src/engine-host/wire/record-codec.ts';
import { MAX_PAYLOAD_BYTES } from '../../../src/io/bus/frame.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { SLOW } from '../../support/long.ts';
import { between, EVENTUAL, ofType, only, QUORUM, read, setTo, TestNetwork, WRITTEN } from '../test-network.ts';
import { LINK, onTheWire } from '../wire.ts';

const KEY = 'k';

function fiveNodes(durability: DurabilityMode = 'none') {
  const network = new TestNetwork({ nodes: 5, keyspaces: [EVENTUAL, { ...QUORUM, durability }] });
  const replicas = network.replicasOf(KEY) as [string, string, string];
  const [stranger, other] = network.othersThan(KEY) as [string, string];
  return { network, replicas, stranger, other };
}

describe('A node that holds no copy of the key', () => {
  it('forwards the operation to the first replica and returns its reply', () => {
    const { network, replicas, stranger, other } = fiveNodes();
    const written = network.set(stranger, KEY, 'v');
    network.settle();
    expect(only(written)).toEqual(WRITTEN);
    expect(network.sent[0]).toMatchObject({ from: stranger, to: replicas[0], type: 'forward' });
    expect(network.heldAt(stranger, KEY)).toBeUndefined();
    const found = network.get(other, KEY);
    network.settle();
    expect(only(found)).toEqual(read('v'));
    const before = network.write(other, KEY, setTo('w', { returnBefore: true }));
    network.settle();
    expect(only(before)).toEqual({ status: 'written', applied: true, before: 'v' });
    const nothingBefore = network.write(other, `{${KEY}}2`, setTo('w', { returnBefore: true }));
    network.settle();
    expect(only(nothingBefore)).toEqual(WRITTEN);
  });

  it('prefers a replica that is alive, linked and has all its data', () => {
    const { network, replicas, stranger } = fiveNodes();
    const peer = (name: string) => network.node(stranger).cluster.peerOf(name)!;
    peer(replicas[0]).rebuilding = true;
    peer(replicas[1]).alive = false;
    network.get(stranger, KEY);
    expect(network.sent.map(message => message.to)).toEqual([replicas[2]]);
    network.sent.length = 0;
    peer(replicas[2]).linked = false;
    network.get(stranger, KEY);
    expect(network.sent.map(message => message.to)).toEqual([replicas[0]]);
  });

  it('gives a write to a second coordinator if the first provably never got it', () => {
    const { network, replicas, stranger } = fiveNodes();
    network.isRefused = between(stranger, replicas[0]);
    const outcomes = network.set(stranger, KEY, 'v');
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.sent[0]).toMatchObject({ to: replicas[1], type: 'forward' });
  });

  it('returns UNAVAILABLE at once if every link refuses the operation: no node has it', () => {
    const { network, stranger } = fiveNodes();
    network.isRefused = ofType('forward');
    const unavailable = { status: 'unavailable', reason: '0 of 3 replicas are reachable' };
    expect(network.set(stranger, KEY, 'v')).toEqual([unavailable]);
    expect(network.get(stranger, KEY)).toEqual([unavailable]);
  });

  it('gives a write to a replica whose clock is reported skewed only if all are, since that may be outdated', () => {
    const { network, replicas, stranger } = fiveNodes();
    const peer = (name: string) => network.node(stranger).cluster.peerOf(name)!;
    peer(replicas[0]).clockOff = true;
    network.set(stranger, KEY, 'v');
    network.get(stranger, KEY);
    expect(network.sent.map(({ to }) => to)).toEqual([replicas[1], replicas[0]]);
    for (const name of replicas) peer(name).clockOff = true;
    const outcomes = network.set(stranger, KEY, 'w');
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
  });

  it('gives a write to a second coordinator if the first declines because its clock is skewed, and reports that if all do', () => {
    const { network, replicas, stranger } = fiveNodes();
    const off = (name: string) =>
      network.node(name).engine.context.clock.judged({ state: 'off', offsetMs: 5_000, latestMs: 0 }, 0);
    off(replicas[0]);
    const outcomes = network.set(stranger, KEY, 'v');
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.heldAt(replicas[1], KEY)!.dot.actor).toBe(network.node(replicas[1]).engine.context.self);
    for (const name of replicas) off(name);
    const refused = network.set(stranger, KEY, 'w');
    network.settle();
    expect(only(refused)).toEqual({ status: 'unavailable', reason: `the clock of ${replicas[2]} is off by 5000 ms` });
  });

  it("gives a write to a second coordinator if the first one's disk refuses writes, and reports that if all do", () => {
    const { network, replicas, stranger } = fiveNodes('batched');
    network.node(replicas[0]).disk.refusal = 'MISCONF full';
    const outcomes = network.set(stranger, KEY, 'v');
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    for (const name of replicas) network.node(name).disk.refusal = 'MISCONF full';
    const refused = network.set(stranger, KEY, 'w');
    network.settle();
    expect(only(refused)).toEqual({ status: 'unavailable', reason: `the disk of ${replicas[2]} refuses writes` });
  });

  it('gives a write that may have arrived to no second coordinator, and reports an unknown outcome', () => {
    const { network, replicas, stranger } = fiveNodes();
    network.lost = ofType('forwardReply');
    const outcomes = network.set(stranger, KEY, 'v');
    network.advance(580);
    expect(outcomes).toEqual([]);
    network.advance(20);
    expect(only(outcomes)).toEqual({
      status: 'unavailable',
      reason: `coordinator ${replicas[0]} did not answer in 600 ms; the write may yet appear`,
    });
    expect(network.sent.filter(ofType('forward'))).toHaveLength(1);
    expect(network.valueAt(replicas[0], KEY)).toBe('v');
  });

  it("reports an unknown outcome at once when the link to a write's coordinator breaks", () => {
    const { network, replicas, stranger } = fiveNodes();
    network.hold(ofType('forwardReply'));
    const outcomes = network.set(stranger, KEY, 'v');
    network.settle();
    network.cut(stranger, replicas[0]);
    expect(only(outcomes)).toEqual({
      status: 'unavailable',
      reason: `coordinator ${replicas[0]} was lost; the write may yet appear`,
    });
    expect(network.node(stranger).engine.forwarder.pendingCount).toBe(0);
  });

  it('gets a reply that the coordinator could not send before as soon as there is a link', () => {
    const { network, replicas, stranger } = fiveNodes();
    network.cutOneWay(replicas[0], stranger);
    const outcomes = network.set(stranger, KEY, 'v');
    network.advance(400);
    expect([network.valueAt(replicas[0], KEY), outcomes]).toEqual(['v', []]);
    network.heal(replicas[0], stranger);
    network.advance(20);
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.sent.filter(ofType('forwardReply'))).toHaveLength(1);
  });

  it('waits longer for a large value once the coordinator has announced it', () => {
    const { network, replicas, stranger } = fiveNodes();
    for (const name of replicas) network.plant(name, KEY, 'x'.repeat(2_000_000));
    network.lost = ofType('forwardReply');
    const outcomes = network.write(stranger, KEY, setTo('w', { returnBefore: true }));
    network.advance(680);
    expect(outcomes).toEqual([]);
    network.advance(20);
    expect(JSON.stringify(only(outcomes))).toContain(`coordinator ${replicas[0]} did not answer in 700 ms`);
  });

  it('waits longer while a large value is in flight to the coordinator', () => {
    const { network, replicas, stranger } = fiveNodes();
    network.lost = ofType('forwardReply');
    const outcomes = network.set(stranger, KEY, 'x'.repeat(2_000_000));
    network.advance(880);
    expect(outcomes).toEqual([]);
    network.advance(20);
    expect(JSON.stringify(only(outcomes))).toContain(`coordinator ${replicas[0]} did not answer in 900 ms`);
  });

  it('queries no other replica for a large value that is in flight', () => {
    const { network, replicas, stranger } = fiveNodes();
    network.plant(replicas[0], KEY, 'x'.repeat(2_000_000), EVENTUAL.db);
    network.hold(ofType('forwardReply'));
    network.get(stranger, KEY, EVENTUAL.db);
    const asked = [180, 20].map(ms => {
      network.advance(ms);
      return network.sent.filter(ofType('forward')).length;
    });
    expect(asked).toEqual([1, 2]);
  });

  it('gives a read to another replica if the first is slow or lost', () => {
    const { network, replicas, stranger } = fiveNodes();
    network.store(replicas[0], KEY, 'v');
    network.lost = message => message.to === replicas[0] && message.type === 'forward';
    const slow = network.get(stranger, KEY);
    network.advance(20);
    expect(only(slow)).toEqual(read('v'));
    network.lost = () => false;
    network.hold(ofType('forward'));
    const lost = network.get(stranger, KEY);
    network.settle();
    network.hold(() => false);
    network.cut(stranger, network.sent.findLast(ofType('forward'))!.to);
    network.settle();
    expect(only(lost)).toEqual(read('v'));
  });

  it('keeps waiting for the replicas that were asked for a read when no other is left, even if one link breaks', () => {
    const { network, replicas, stranger } = fiveNodes();
    for (const name of replicas) network.plant(name, KEY, 'v');
    network.hold(ofType('forwardReply'));
    const outcomes = network.get(stranger, KEY);
    network.advance(400);
    expect(network.sent.filter(ofType('forward')).map(({ to }) => to)).toEqual(replicas);
    network.cut(stranger, replicas[2]);
    expect(outcomes).toEqual([]);
    network.release();
    expect(only(outcomes)).toEqual(read('v'));
  });

  it('accepts the first response to a read with two coordinators, and a response to a write from its own coordinator only', () => {
    const { network, replicas, stranger } = fiveNodes();
    network.hold(ofType('forwardReply'));
    const found = network.get(stranger, KEY);
    network.advance(100);
    network.release();
    expect(found).toEqual([read(undefined)]);
    network.hold(ofType('forwardReply'));
    const outcomes = network.set(stranger, KEY, 'v');
    network.settle();
    const answer = network.sent.findLast(ofType('forwardReply'))!;
    network.deliverAgain({ ...answer, from: replicas[1] });
    expect(outcomes).toEqual([]);
    network.release();
    expect(outcomes).toEqual([WRITTEN]);
  });

  it('returns UNAVAILABLE at once if no replica can be reached', () => {
    const { network, replicas, stranger } = fiveNodes();
    for (const name of replicas) network.kill(name);
    const reason = '0 of 3 replicas are reachable';
    expect(network.set(stranger, KEY, 'v')).toEqual([{ status: 'unavailable', reason }]);
    expect(network.get(stranger, KEY)).toEqual([{ status: 'unavailable', reason }]);
  });

  it('refuses further operations at its limit', () => {
    const network = new TestNetwork({ nodes: 5, limits: { maxPendingOperations: 1 } });
    const [stranger] = network.othersThan(KEY);
    network.lost = () => true;
    network.get(stranger!, KEY);
    expect(network.get(stranger!, KEY)).toEqual([
      { status: 'unavailable', reason: '1 operations are being forwarded' },
    ]);
  });

  it('ignores a late response to an operation from before its restart', () => {
    const { network, replicas, stranger } = fiveNodes();
    network.hold(ofType('replicated'));
    network.store(stranger, KEY, 'of before');
    network.kill(stranger);
    network.restartEmpty(stranger);
    network.settle();
    network.lost = between(stranger, replicas[0], 'forward');
    const outcomes = network.set(stranger, KEY, 'never arrives');
    network.release();
    expect(network.sent.filter(ofType('forwardReply'))).toHaveLength(1);
    expect(outcomes).toEqual([]);
  });
});

describe('A replica that gets a forwarded operation', () => {
  it('runs it once, however many copies of the message arrive', () => {
    const { network, replicas, stranger } = fiveNodes();
    network.set(stranger, KEY, 'v');
    network.settle({ copies: 3 });
    const { dot } = network.heldAt(replicas[0], KEY)!;
    network.deliverAgain(network.sent.find(ofType('forward'))!);
    expect(network.heldAt(replicas[0], KEY)!.dot).toEqual(dot);
    expect(network.node(replicas[0]).counters.forwardCopiesDropped).toBe(3);
  });

  it('runs a long one even if many short ones overtake it', () => {
    const { network, stranger } = fiveNodes();
    network.hold(ofType('forward'));
    const outcomes = network.set(stranger, KEY, 'v'.repeat(100_000));
    network.store(stranger, KEY, 'w');
    const short = network.sent.findLast(ofType('forward'))!;
    const bytes = Buffer.from(short.bytes);
    bytes.writeDoubleBE(bytes.readDoubleBE(1) + 2 ** 17, 1);
    network.deliverAgain({ ...short, bytes });
    network.release();
    expect(only(outcomes)).toMatchObject({ status: 'written' });
  });

  it('recognises duplicates of an active sender, however many other senders there were since', SLOW, () => {
    const { network, replicas, stranger } = fiveNodes();
    const key = Buffer.from(KEY);
    const fields = { kind: 'write', db: 1, slot: slotOf(key), key, need: 1, readNeed: 1 } as const;
    const actors = new Actors();
    const messages = new ForwardMessages(new RecordCodec(actors));
    const forward = (actor: string, id: number) => {
      const { head } = messages.encodeForward({
        id,
        actor: actors.intern(actor),
        epoch: 1,
        operations: [{ ...fields, mutation: { kind: 'delete' } }],
      });
      network.deliverAgain({ from: stranger, to: replicas[0], type: 'forward', bytes: Buffer.from(head) });
    };
    for (let id = 1; id <= 2_048; id++) {
      forward('n9.1', id);
      forward(`n8.${id}`, 1);
    }
    forward('n9.1', 2_048);
    expect(network.node(replicas[0]).counters.forwardCopiesDropped).toBe(1);
  });

  it('treats exactly those messages as long that others may overtake on the bus', () => {
    expect(LONG_MESSAGE_BYTES).toBe(MAX_PAYLOAD_BYTES);
    const { out, into } = LINK.forward;
    const operation = { kind: 'write', db: 1, slot: 0, key: Buffer.from(KEY), need: 1, readNeed: 1 } as const;
    const forward = (bytes: number) =>
      out.encodeForward({
        id: 1,
        actor: 0,
        epoch: 1,
        operations: [{ ...operation, mutation: setTo('x'.repeat(bytes)) }],
      });
    const besidesValue = forward(LONG_MESSAGE_BYTES).head.length;
    const isLong = (bytes: number) => into.decodeForward(onTheWire(forward(bytes - besidesValue))).isLong;
    expect([isLong(MAX_PAYLOAD_BYTES), isLong(MAX_PAYLOAD_BYTES + 1)]).toEqual([false, true]);
  });

  it('announces no old value that the sender does not want', () => {
    const { network, replicas, stranger } = fiveNodes();
    for (const mutation of [setTo('w', { condition: 'present' }), { kind: 'delete' } as const]) {
      network.plant(replicas[0], KEY, 'x'.repeat(2_000_000));
      const outcomes = network.write(stranger, KEY, mutation);
      network.settle();
      expect(only(outcomes)).toEqual(WRITTEN);
    }
    expect(network.sent.filter(between(replicas[0], stranger)).map(({ type }) => type)).toEqual([
      'forwardReply',
      'forwardReply',
    ]);
  });

  it('distinguishes operations of two nodes with the same numbers', () => {
    const { network, stranger, other } = fiveNodes();
    const outcomes = [network.set(stranger, KEY, 'v'), network.set(other, KEY, 'w')];
    network.settle();
    expect(outcomes.map(only)).toEqual([WRITTEN, WRITTEN]);
  });

  it('runs it whatever its epoch, reports a differing one, and declines keys that it does not hold', () => {
    const { network, replicas, stranger, other } = fiveNodes();
    const key = Buffer.from(KEY);
    const operation = { kind: 'read', slot: slotOf(key), key, need: 2, maxValueBytes: ANY_LENGTH } as const;
    const actors = new Actors();
    const messages = new ForwardMessages(new RecordCodec(actors));
    const n9 = actors.intern('n9.1');
    const forward = (to: string, id: number, epoch: number, db = 1) => {
      const bytes = Buffer.from(
        messages.encodeForward({ id, actor: n9, epoch, operations: [{ ...operation, db }] }).head,
      );
      network.sent.length = 0;
      network.deliverAgain({ from: stranger, to, type: 'forward', bytes });
      return network.sent.map(message => message.type);
    };
    expect(forward(other, 1, 1)).toEqual(['forwardReply']);
    expect(forward(other, 2, 1, 9)).toEqual(['forwardReply']);
    expect(network.node(other).counters.misdirected).toBe(2);
    expect(network.epochsSeen).toEqual([]);
    expect(forward(replicas[0], 1, 2)).toContain('read');
    expect(forward(replicas[0], 2, 0)).toContain('read');
    expect(network.epochsSeen).toEqual([2, 0].map(epoch => ({ node: replicas[0], from: stranger, epoch })));
  });

  it('only counts replica messages of an earlier ring or for another slot', () => {
    const { network, replicas, other } = fiveNodes();
    const { messages } = network.node(replicas[0]).engine.context;
    const key = Buffer.from(KEY);
    network.plant(replicas[0], KEY, 'v');
    const record = network.heldAt(replicas[0], KEY)!;
    const deliver = (to: string, epoch: number) => {
      const head = messages.encodeReplicate(1, epoch, 1, key, record).head;
      const bytes = Buffer.concat([head, record.value!]);
      network.deliverAgain({ from: replicas[0], to, type: 'replicate', bytes });
      const query = Buffer.from(messages.encodeRead(1, epoch, 1, key, undefined).head);
      network.deliverAgain({ from: replicas[0], to, type: 'read', bytes: query });
    };
    deliver(replicas[1], 0);
    deliver(other, 1);
    expect(network.sent).toEqual([]);
    expect([network.heldAt(replicas[1], KEY), network.heldAt(other, KEY)]).toEqual([undefined, undefined]);
    expect(network.node(replicas[1]).counters.misdirected).toBe(2);
    expect(network.node(other).counters.misdirected).toBe(2);
  });
});
