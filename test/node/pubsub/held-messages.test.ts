import { describe, expect, it } from 'vitest';
import { SlotJournal } from '../../../src/dynamo/sessions/slot-journal.ts';
import { VectorQueries } from '../../../src/dynamo/sessions/vector-queries.ts';
import { NO_CAUSES } from '../../../src/engine-host/causes.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { readerOf } from '../../../src/lib/byte-reader.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { PubSubMessages } from '../../../src/node/messages/pubsub-messages.ts';
import { HeldMessages } from '../../../src/node/pubsub/held-messages.ts';
import { storedKeyspace } from '../../../src/sim/checkers/stored-keyspace.ts';
import { EVERY_SLOT } from '../../../src/storage/records/slot-vector.ts';
import { keysUpTo, tokenOf, whileLosing } from '../../dynamo/sessions/session-nodes.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../../dynamo/test-network.ts';
import { CrdtNodes, plain } from '../../records/crdt/crdt-nodes.ts';
import { STRONG } from '../../strong/strong-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { Client } from '../linked-nodes.ts';
import { RegionNodes } from '../region-nodes.ts';
import { asRelease080, type Nodes } from '../test-nodes.ts';

const { replicate, batchedWrites, relay, hint, syncRoot, mirror, countedPublish } = MessageType;
const CARRY_WRITES: readonly number[] = [replicate, batchedWrites, relay, hint, syncRoot, mirror];
const WARNING = 'delivered a message before the writes that it announces';

/** Nodes with their roles for the key `k` of database 0, which is `old` in all databases. */
function withRoles(nodes = new CrdtNodes(3, { keyspaces: [EVENTUAL, QUORUM, MIRROR, STRONG] })) {
  const owners = nodes.ownersOf('k');
  const [first, second, third] = owners as [string, string, string];
  nodes.defersSoon = true;
  for (const db of [0, 2]) nodes.at(first, db).call('SET k old');
  nodes.advance(1_000);
  return { nodes, first, second, third, others: [...nodes.nodes.keys()].filter(name => !owners.includes(name)) };
}

/** Keeps writes from reaching these nodes, until `release`. */
function delayWritesTo(nodes: Nodes, ...names: readonly string[]): void {
  nodes.hold(({ to, bytes }) => names.includes(to) && CARRY_WRITES.includes(bytes[0]!));
}

function clientOf(nodes: Nodes, name: string, ...lines: readonly string[]): Client {
  const client = new Client(nodes, name);
  for (const line of lines) client.call(line);
  return client;
}

/**
 * Sends the lines, and releases the delayed writes after 300 ms. As soon as the subscriber has something, another
 * connection to its node reads `k`.
 */
function readAfterMessage(
  nodes: Nodes,
  [publisher, lines]: readonly [Client, readonly string[]],
  [subscriber, reader]: readonly [Client, Client],
): string {
  for (let ms = 0, begun = 0; ms < 900; ms += 20) {
    if (ms === 300) nodes.release();
    begun += publisher.sendTogether(lines.slice(begun));
    nodes.settle();
    publisher.session.resume();
    if (subscriber.received() !== '') return plain(reader.call('GET k'));
    nodes.advance(20);
  }
  return 'no message';
}

const SCRIPT = `EVAL "redis.call('PUBLISH', 'c', 'm')"`;
const ANNOUNCEMENTS: Readonly<Record<string, readonly [subscription: string, ...lines: string[]]>> = {
  PUBLISH: ['SUBSCRIBE c', 'SET k new', 'PUBLISH c m'],
  SPUBLISH: ['SSUBSCRIBE c', 'SET k new', 'SPUBLISH c m'],
  'PUBLISH in MULTI': ['PSUBSCRIBE c*', 'MULTI', 'SET k new', 'PUBLISH c m', 'EXEC'],
  'PUBLISH in another database': ['SUBSCRIBE c', 'SET k new', 'SELECT 1', 'PUBLISH c m'],
  'PUBLISH after one on another channel': ['SUBSCRIBE c', 'SET k new', 'PUBLISH d m', 'PUBLISH c m'],
  'PUBLISH after one on the same slot': ['SUBSCRIBE c', 'SET k new', 'PUBLISH {c}d m', 'PUBLISH c m'],
  'PUBLISH after a script that has published': [
    'SUBSCRIBE c',
    `EVAL "redis.call('SET', KEYS[1], 'new') redis.call('PUBLISH', 'd', 'm')" 1 k`,
    'PUBLISH c m',
  ],
  'the script that writes': [
    'SUBSCRIBE c',
    `EVAL "redis.call('SET', KEYS[1], 'new') redis.call('PUBLISH', 'c', 'm')" 1 k`,
  ],
  'a script on another slot': ['SUBSCRIBE c', 'SET k new', `${SCRIPT} 1 other`],
  'a script without keys': ['SUBSCRIBE c', 'SET k new', `${SCRIPT} 0`],
  'a script in a strong keyspace': ['SUBSCRIBE c', 'SET k new', 'SELECT 3', `${SCRIPT} 0`],
  'MULTI in a strong keyspace': ['SUBSCRIBE c', 'SET k new', 'SELECT 3', 'MULTI', 'PUBLISH c m', 'EXEC'],
  'the event of a command': ['PSUBSCRIBE __key*:k', 'CONFIG SET notify-keyspace-events KA', 'SET k new'],
  'the event of a script': [
    'PSUBSCRIBE __key*:k',
    'CONFIG SET notify-keyspace-events KA',
    `EVAL "redis.call('SET', KEYS[1], 'new')" 1 k`,
  ],
};

function readAtOwner(db: number, announcement: string, hasPublished = false): string {
  const { nodes, second, third } = withRoles();
  const [subscription, ...lines] = ANNOUNCEMENTS[announcement]!;
  const clients = [nodes.client(third, subscription), nodes.at(third, db)] as const;
  const publisher = nodes.at(second, db);
  if (hasPublished) publisher.pipeline(['SET k old', 'PUBLISH c earlier']);
  clients[0].received();
  delayWritesTo(nodes, third);
  return readAfterMessage(nodes, [publisher, lines], clients);
}

/** The subscriber's node forwards reads. The publisher's owns the key neither, and may be the same. */
function readAtOtherNode(subscription: readonly string[], lines: readonly string[], isPublisherHere = false): string {
  const { nodes, first, second, third, others } = withRoles(new CrdtNodes(5));
  const [here, there] = others as [string, string];
  const clients = [nodes.client(here, ...subscription), nodes.client(here)] as const;
  const { lost } = nodes;
  // A read that the first owner does not get is hedged to the others.
  nodes.lost = envelope => {
    const isRead = envelope.bytes.length < 200 && !envelope.bytes.includes('new');
    const isForward = [MessageType.forward, MessageType.sessionForward].includes(envelope.bytes[0] as 5);
    return (isForward && isRead && envelope.to === first) || lost(envelope);
  };
  delayWritesTo(nodes, second, third);
  return readAfterMessage(nodes, [nodes.client(isPublisherHere ? here : there), lines], clients);
}

const TRACKING = ['HELLO 3', 'CLIENT TRACKING ON BCAST'];
const [, ...SET_AND_PUBLISH] = ANNOUNCEMENTS['PUBLISH']!;

/** The relay of region b passes nothing on, so the other node there must fetch the write. */
function readInOtherRegion(db: number): string {
  const nodes = new RegionNodes('a1 b1 b2').form();
  const levels = db === 1 ? ['SELECT 1', 'COTERIE CONSISTENCY READ local-one WRITE local-quorum'] : [];
  const [relayName, other] = nodes.ownersOf('k', 0, 'a1').filter(name => name !== 'a1') as [string, string];
  const publisher = clientOf(nodes, 'a1', ...levels, 'SET k old');
  const clients = [clientOf(nodes, other, 'SUBSCRIBE c'), clientOf(nodes, other, ...levels)] as const;
  nodes.roundTripMs = 40;
  const { lost } = nodes;
  nodes.lost = envelope => (envelope.from === relayName && envelope.bytes[0] !== 0) || lost(envelope);
  return readAfterMessage(nodes, [publisher, SET_AND_PUBLISH], clients);
}

describe('A subscriber reads the announced write through its node', SLOW, () => {
  it.each(Object.keys(ANNOUNCEMENTS).flatMap(name => [[name, 0] as const, [name, 2] as const]))(
    'after %s, in database %d',
    (announcement, db) => expect(readAtOwner(db, announcement)).toBe('new'),
  );

  it.each(['PUBLISH', 'PUBLISH after a script that has published'])(
    'after %s, if it is not the first',
    announcement => {
      expect([0, 2].map(db => readAtOwner(db, announcement, true))).toEqual(['new', 'new']);
    },
  );

  it.each([
    ['a message', ['SUBSCRIBE c'], SET_AND_PUBLISH, false],
    ['a message from that node', ['SUBSCRIBE c'], SET_AND_PUBLISH, true],
    ['an event', ['CONFIG SET notify-keyspace-events KA', 'PSUBSCRIBE __key*'], ['SET k new'], false],
    ['an invalidation', TRACKING, ['SET k new'], false],
  ])('that does not own the key, after %s', (_, subscription, lines, isPublisherHere) => {
    expect(readAtOtherNode(subscription, lines, isPublisherHere)).toBe('new');
  });

  it('that does not own the key, if the owners that it reads from must fetch the write', () => {
    const { nodes, first, third, others } = withRoles(new CrdtNodes(4));
    const subscriber = nodes.client(others[0]!, 'SUBSCRIBE c');
    const publisher = whileLosing(
      nodes,
      ({ to }) => to === third,
      () => nodes.client(first, 'SET k new'),
    );
    publisher.send('PUBLISH c m');
    nodes.advanceUntil(() => subscriber.received() !== '', 20, 300);
    expect(plain(nodes.client(third).call('GET k'))).toBe('new');
  });

  it.each([0, 1])('in another region whose relay has stalled, in database %d', db => {
    expect(readInOtherRegion(db)).toBe('new');
  });

  it.each([0, 2])('if the publisher has only the token of the write, in database %d', db => {
    const { nodes, first, second, third } = withRoles();
    const clients = [nodes.client(third, 'SUBSCRIBE c'), nodes.at(third, db)] as const;
    delayWritesTo(nodes, third);
    const token = tokenOf(nodes.client(first, `SELECT ${db}`, 'SET k new'));
    const lines = [`COTERIE SESSION ${token}`, 'PUBLISH c m'];
    expect(readAfterMessage(nodes, [nodes.client(second), lines], clients)).toBe('new');
  });

  it('if thousands of other writes have followed it since the last message', () => {
    const { nodes, first, third } = withRoles();
    const clients = [nodes.client(third, 'SUBSCRIBE c'), nodes.client(third)] as const;
    const publisher = nodes.client(first, 'SET k old', 'PUBLISH c m');
    clients[0].received();
    delayWritesTo(nodes, third);
    publisher.call('SET k new');
    for (let i = 0; i < 3_000; i++) publisher.call('GET {unwritten}');
    publisher.send('PUBLISH c m');
    nodes.advance(60);
    expect(clients[0].received()).toBe('');
    nodes.release();
    expect(plain(clients[0].received())).toBe('message c m');
  });
});

describe('That read finds the old value with a planted bug', SLOW, () => {
  const holdNothing = (): void => plant(HeldMessages.prototype, 'isInUse', { get: () => false });

  it.each(Object.keys(ANNOUNCEMENTS))('nothing is held, after %s', announcement => {
    holdNothing();
    expect([0, 2].map(db => readAtOwner(db, announcement))).toEqual(['old', 'old']);
  });

  it.each([0, 1])('nothing is held in another region, in database %d', db => {
    holdNothing();
    expect(readInOtherRegion(db)).toBe('old');
  });

  it('a node does not query the owners', () => {
    const value: VectorQueries['poll'] = (_, requests, _purpose, _isAsked, done) => done(requests.map(() => new Map()));
    plant(VectorQueries.prototype, 'poll', { value });
    expect(readAtOtherNode(['SUBSCRIBE c'], SET_AND_PUBLISH)).toBe('old');
    expect(readAtOtherNode(TRACKING, ['SET k new'])).toBe('old');
  });

  it('a journal omits what is new', () => {
    plant(SlotJournal.prototype, 'add', { value: () => {} });
    expect(readAtOwner(0, 'PUBLISH', true)).toBe('old');
  });

  it('a node only waits, so the message is late', () => {
    plant(VectorQueries.prototype, 'mergeAwaited', { value: () => {} });
    expect(readInOtherRegion(0)).toBe('no message');
  });
});

/** A subscriber on a node that gets no writes, and a publisher whose message `1` is held there. */
function withHeldMessage() {
  const { nodes, first, third } = withRoles();
  const { usedBytes } = nodes.node(third).workingMemory;
  const subscriber = nodes.client(third, 'SUBSCRIBE c');
  delayWritesTo(nodes, third);
  const publisher = nodes.client(first, 'SET k new');
  publisher.send('PUBLISH c 1');
  nodes.settle();
  const payloads = (): string => plain(subscriber.received()).replaceAll('message c ', '');
  return { nodes, first, third, subscriber, publisher, payloads, usedBytes };
}

describe('A held message', SLOW, () => {
  it('keeps the later ones of its publisher behind it, and is delivered and counted as soon as the write arrives', () => {
    const { nodes, publisher, payloads } = withHeldMessage();
    publisher.sendTogether(['PUBLISH c 2', 'PUBLISH c 3']);
    nodes.advance(800);
    expect([payloads(), publisher.received()]).toEqual(['', '']);
    nodes.release();
    expect([payloads(), publisher.received()]).toEqual(['1 2 3', ':1 :1 :1']);
  });

  it('does not delay other publishers', () => {
    const { nodes, first, payloads } = withHeldMessage();
    nodes.client(first, 'PUBLISH c reader');
    nodes.client(first, 'SELECT 1', 'SET k 1', 'PUBLISH c quorum');
    expect(payloads()).toBe('reader quorum');
  });

  it('is delivered after session-timeout, with a warning', () => {
    const { nodes, third, publisher, payloads } = withHeldMessage();
    nodes.advance(980);
    expect(payloads()).toBe('');
    nodes.advance(20);
    expect([payloads(), publisher.received()]).toEqual(['1', ':1']);
    expect(nodes.logged).toContain(`${third}: ${WARNING}: session-timeout has passed`);
  });

  it('is delivered early and in order if too much is held, without a loss', () => {
    const { nodes, first, third, subscriber, publisher } = withHeldMessage();
    const { workingMemory } = nodes.node(third);
    const received: string[] = [];
    let mostBytes = 0;
    for (let n = 2; n <= 40; n++) {
      const payload = Buffer.alloc(4 << 20, '.').fill(`${n} `, 0, `${n} `.length);
      // Like a script's messages. `PUBLISH` would wait for its replies.
      nodes
        .node(first)
        .pubsub.publish('channel', Buffer.from('c'), payload, publisher.session.connection.selected.origin);
      nodes.settle();
      received.push(...(plain(subscriber.received()).match(/\d+/g) ?? []));
      mostBytes = Math.max(mostBytes, workingMemory.usedBytes);
    }
    expect(mostBytes).toBeGreaterThan(56 << 20);
    expect(mostBytes).toBeLessThan(65 << 20);
    expect(received).toEqual(Array.from({ length: 40 }, (_, i) => `${i + 1}`));
    expect(nodes.logged).toContain(`${third}: ${WARNING}: too many are held`);
  });

  it('outlives its publisher, and leaves nothing behind if its subscriber goes', () => {
    const { nodes, first, third, subscriber, publisher, usedBytes } = withHeldMessage();
    const staying = nodes.client(third, 'SUBSCRIBE c');
    nodes.node(first).clients.close(publisher.id);
    nodes.node(third).clients.close(subscriber.id);
    nodes.release();
    expect(plain(staying.received())).toBe('message c 1');
    nodes.node(third).clients.close(staying.id);
    expect(nodes.node(third).workingMemory.usedBytes).toBe(usedBytes);
  });

  it('is delivered before its node closes its clients, which later messages do not put off', () => {
    const { nodes, first, third, publisher, payloads } = withHeldMessage();
    expect(nodes.node(third).stopDelivering()).toBe(true);
    nodes.advance(20);
    nodes.release();
    expect([payloads(), publisher.received()]).toEqual(['1', ':1']);

    delayWritesTo(nodes, third);
    const later = nodes.client(first, 'SET k later');
    later.send('PUBLISH c 2');
    nodes.settle();
    expect([nodes.node(third).stopDelivering(), payloads()]).toEqual([false, '']);
    nodes.node(third).member.leave();
    nodes.settle();
    nodes.crash(third);
    nodes.advance(20);
    expect(later.received()).toBe(':0');
  });

  it('is delivered and counted while its sender stops', () => {
    const { nodes, first, third } = withRoles();
    const subscriber = nodes.client(third, 'SUBSCRIBE c');
    const publisher = whileLosing(
      nodes,
      ({ to }) => to === third,
      () => nodes.client(first, 'SET k new'),
    );
    publisher.send('PUBLISH c 1');
    const sender = nodes.node(first);
    sender.beginShutdown();
    nodes.advanceUntil(() => !sender.stopDelivering() && !publisher.session.isWaiting && !sender.handOffWrites());
    expect([plain(subscriber.received()), publisher.received()]).toEqual(['message c 1', ':1']);
    expect(nodes.logged.join()).not.toContain(WARNING);
  });

  it('does not wait for the writes of a crashed node once the others have been merged', () => {
    const { nodes, first, second, third } = withRoles();
    const subscriber = nodes.client(third, 'SUBSCRIBE c');
    nodes.lost = ({ from, to }) => from === first && to === third;
    nodes.client(first, 'SET k lost');
    nodes.crash(first);
    nodes.advance(15_000);
    const publisher = nodes.client(second, 'SET k 1', 'PUBLISH c 1', 'SET k 2');
    subscriber.received();
    publisher.send('PUBLISH c 2');
    nodes.settle();
    expect(plain(subscriber.received())).toBe('message c 2');
    expect(nodes.logged.join()).not.toContain(WARNING);
  });
});

describe("While another connection's event is held, a subscriber gets in order", SLOW, () => {
  it.each([
    ['the events that leave from different nodes', ['HSET {k}h f v', 'DEL {k}h', 'HSET {k}h f v'], 'hset del hset'],
    ['the events of different databases', ['SET {k}h 1', 'SELECT 1', 'DEL {k}h', 'INCR {k}h'], 'set incrby'],
    ['an event and a message without causes', ['SELECT 3', 'SET {k}h 1', 'PUBLISH __key:{k}h m'], 'set m'],
  ])('%s', (_, lines, expected) => {
    const keyspaces = [{ ...EVENTUAL, coordinator: 'first' as const }, QUORUM, MIRROR, STRONG];
    const { nodes, first, second, third } = withRoles(new CrdtNodes(3, { keyspaces }));
    const subscriber = nodes.client(third, 'CONFIG SET notify-keyspace-events KA', 'PSUBSCRIBE __key*');
    const other = keysUpTo(100).find(key => nodes.ownersOf(key, 0, first)[0] === second)!;
    delayWritesTo(nodes, third);
    nodes.client(second, `SET ${other} 1`);
    nodes.hold(({ from, to, bytes }) => from === second && to === third && CARRY_WRITES.includes(bytes[0]!));
    const client = nodes.client(second, ...lines.slice(0, -1));
    client.send(lines.at(-1)!);
    nodes.advance(60);
    nodes.release();
    const events = plain(subscriber.received()).matchAll(/:\{k\}h (\w+)/g);
    expect(Array.from(events, ([, event]) => event).join(' ')).toBe(expected);
  });
});

describe('A key that two regions write at the same time', SLOW, () => {
  /** @returns the nodes, and the owners of `k` in each region, of which the first is the relay. */
  function inTwoRegions() {
    const nodes = new RegionNodes('a1 a2 b1 b2').form();
    const ownersIn = (region: string) => nodes.ownersOf('k', 0, `${region}1`).filter(name => name[0] === region);
    return { nodes, a: ownersIn('a'), b: ownersIn('b') };
  }

  it.each([
    ['INCR k', 'INCR k'],
    ['SET k 1', 'SET k 2'],
    ['SET k 1', 'DEL k'],
    ['HSET k a 1', 'HSET k b 2'],
  ])('delays no message from either, after %s and %s', (...lines) => {
    const { nodes, a, b } = inTwoRegions();
    const subscribers = [...a, ...b].map(name => clientOf(nodes, name, 'SUBSCRIBE c'));
    const publishers = [clientOf(nodes, a[0]!, lines[0]), clientOf(nodes, b[0]!)];
    nodes.advance(1_000);
    nodes.roundTripMs = 40;
    // Only the writes themselves can release a message.
    const { lost } = nodes;
    nodes.lost = envelope => envelope.bytes[0] === syncRoot || lost(envelope);
    for (let round = 0; round < 3; round++) {
      for (const [i, publisher] of publishers.entries()) publisher.call(lines[i]!);
      for (const publisher of publishers) publisher.call('PUBLISH c m');
    }
    expect(nodes.logged.filter(line => line.includes(WARNING))).toEqual([]);
    expect(subscribers.map(each => each.received().match(/message/g)!.length)).toEqual([6, 6, 6, 6]);
  });

  it('is passed on by its relay in one message with the deletion that has replaced it', () => {
    const { nodes, a, b } = inTwoRegions();
    nodes.call(a[0]!, 'SET k old');
    nodes.roundTripMs = 40;
    const [writer, deleter] = [clientOf(nodes, a[0]!), clientOf(nodes, b[0]!)];
    writer.call('SET k replaced');
    nodes.nowMs++;
    deleter.call('DEL k');
    const passedOn: Buffer[] = [];
    nodes.observe = ({ from, bytes }) => void (from === b[0] && bytes.includes('replaced') && passedOn.push(bytes));
    nodes.advance(40);
    expect(passedOn.map(bytes => bytes[0])).toEqual([batchedWrites]);
    const deletion = storedKeyspace(nodes.node(b[0]!), 0)!.store;
    const stamp = Buffer.alloc(8);
    stamp.writeDoubleBE(deletion.records.stampOf(deletion.seek(Buffer.from('k')).ref));
    expect(passedOn[0]!.includes(stamp)).toBe(true);
  });
});

it.each([0, 1, 2])('Invalidations arrive while owner %d of the key is down', SLOW, index => {
  const { nodes, first, second, third, others } = withRoles(new CrdtNodes(4));
  const owners = [first, second, third];
  const [down] = owners.splice(index, 1);
  const trackers = [...owners, ...others].map(name => nodes.client(name, ...TRACKING));
  nodes.crash(down!);
  for (const downMs of [0, 15_000]) {
    nodes.advance(downMs);
    for (const tracker of trackers) tracker.received();
    expect(nodes.client(others[0]!).call(`SET k ${downMs}`)).toBe('+OK');
    for (const tracker of trackers) nodes.advanceUntil(() => /invalidate.* k\b/.test(tracker.received()));
  }
  expect(nodes.logged.join()).not.toContain(WARNING);
});

it('A message with malformed causes is delivered', () => {
  const { nodes, first, third } = withRoles();
  const subscriber = nodes.client(third, 'SUBSCRIBE c');
  const hold = { lane: 1, causes: Buffer.from('000000000201', 'hex') };
  const [channel, payload] = [Buffer.from('c'), Buffer.from('m')];
  const { head } = new PubSubMessages().encodePublish({
    space: 'channel',
    channel,
    payload,
    stream: 0,
    longBefore: 0,
    hold,
  });
  nodes.node(third).receive(first, Buffer.from(head));
  expect(plain(subscriber.received())).toBe('message c m');
});

describe('The causes on the bus', SLOW, () => {
  /** Those of each message that the lines publish to another node; undefined for a plain one. */
  function causesOf(nodes: Nodes, publisher: Client, lines: readonly string[]): readonly (Buffer | undefined)[] {
    const causes: (Buffer | undefined)[] = [];
    nodes.lost = ({ bytes }) => {
      if (bytes[0] === countedPublish)
        causes.push(new PubSubMessages().decodeCountedPublish(readerOf(bytes, 1)).hold?.causes);
      return false;
    };
    for (const line of lines) publisher.call(line);
    return causes;
  }

  /** Only n2 has subscribers of `c`, and only n3 of `d`. */
  function subscribed(nodes = new CrdtNodes()): CrdtNodes {
    nodes.client('n2', 'SUBSCRIBE c');
    nodes.client('n3', 'SUBSCRIBE d');
    nodes.client('n1', 'PUBLISH c m');
    return nodes;
  }

  it('are absent if the publisher has only read, or has written at a quorum', () => {
    const nodes = subscribed();
    nodes.client('n1', 'SET k 1', 'SELECT 2', 'SET k 1');
    const lines = ['GET k', 'SELECT 2', 'GET k', 'SELECT 1', 'SET k 1', 'PUBLISH c m'];
    expect(causesOf(nodes, nodes.client('n1'), lines)).toEqual([undefined]);
  });

  it('are absent while a member runs 0.8.0', () => {
    const nodes = subscribed(asRelease080(() => new CrdtNodes()));
    expect(causesOf(nodes, nodes.client('n1'), ['SET k 1', 'PUBLISH c m'])).toEqual([undefined]);
  });

  it('name thousands of slots once to each node, and then only what is new', () => {
    const nodes = subscribed();
    const publisher = nodes.client('n1', ...keysUpTo(3_000).map(key => `SET ${key} 1`));
    const lines = ['PUBLISH c m', 'PUBLISH d m', 'SET k 1', 'PUBLISH c m', 'PUBLISH d m', 'PUBLISH c m'];
    const [toN2, toN3, ...later] = causesOf(nodes, publisher, lines);
    for (const causes of [toN2, toN3]) expect(causes!.length).toBeGreaterThan(10_000);
    expect(later.map(causes => causes!.length < 64)).toEqual([true, true, true]);
    expect(later.map(causes => causes!.equals(NO_CAUSES))).toEqual([false, false, true]);
  });

  it('name only the slots used since the last message to that node, after thousands of commands', () => {
    const nodes = subscribed();
    const publisher = nodes.client('n1', ...keysUpTo(500).map(key => `SET ${key} 1`), 'PUBLISH c m', 'SET a 1');
    publisher.pipeline(Array.from({ length: 5_000 }, () => 'SET b 1'));
    const lines = ['PUBLISH c m', 'SET a 2', 'SET b 2', 'PUBLISH c m'];
    const [afterThousands, afterTwo] = causesOf(nodes, publisher, lines);
    expect(afterThousands!.length).toBe(afterTwo!.length);
  });

  it('are repeated after a link has broken', () => {
    const nodes = subscribed();
    const publisher = nodes.client('n1', 'SET k 1', 'PUBLISH c m');
    nodes.breakLink('n1', 'n2');
    nodes.restoreLink('n1', 'n2');
    expect(causesOf(nodes, publisher, ['PUBLISH c m'])[0]!.length).toBeGreaterThan(0);
  });
});

it('A slot journal returns exactly the slots added since the last call for each receiver', () => {
  const random = new SeededRandom(1);
  const journal = new SlotJournal();
  const receivers = [new Set<number>(), new Set<number>(), new Set<number>()];
  for (const receiver of receivers) expect(journal.take(receiver)).toBeUndefined();
  for (let round = 0; round < 60; round++) {
    const slots = Array.from({ length: 1 + randomBelow(random, 50) }, () => randomBelow(random, EVERY_SLOT));
    slots.push(EVERY_SLOT);
    for (let left = randomBelow(random, 3_000); left > 0; left--) {
      const slot = slots[left % slots.length]!;
      journal.add(slot);
      for (const receiver of receivers) receiver.add(slot);
    }
    const receiver = receivers[randomBelow(random, receivers.length)]!;
    expect(new Set(journal.take(receiver))).toEqual(receiver);
    receiver.clear();
  }
});
