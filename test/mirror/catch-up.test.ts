import { beforeEach, describe, expect, it } from 'vitest';
import { NO_STAMP } from '../../src/cluster/clocks/hybrid-clock.ts';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { RecordCodec } from '../../src/engine-host/wire/record-codec.ts';
import { DiskTable } from '../../src/lib/ports/disk-tables.ts';
import { runAllSteps } from '../../src/lib/steps.ts';
import { deltaLimits } from '../../src/mirror/delta-limits.ts';
import { IncomingDelta } from '../../src/mirror/incoming-delta.ts';
import { type DeltaPart, MirrorMessages } from '../../src/mirror/messages.ts';
import type { MirrorKeyspace } from '../../src/mirror/mirror-keyspace.ts';
import { OutgoingDelta } from '../../src/mirror/outgoing-delta.ts';
import { SummaryVector } from '../../src/mirror/summary-vector.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { EVENTUAL, MIRROR } from '../dynamo/test-network.ts';
import { Client, LinkedNodes } from '../node/linked-nodes.ts';
import { type Envelope, STORE } from '../node/test-nodes.ts';
import { SLOW } from '../support/long.ts';
import { asker, DELTA, databaseOf, keyspaceOf, PULL, without } from './mirror-nodes.ts';

/** Parts have 1 kB. */
const STAGING_BYTES = 64_000;
const VALUE = 'x'.repeat(1_000);
/** Three times what is staged. */
const KEYS = 150;

let nodes: LinkedNodes;

function startEmpty(durability: 'none' | 'sync' = 'none'): void {
  nodes = new LinkedNodes({ keyspaces: [EVENTUAL, { ...MIRROR, durability }], mirrorStagingBytes: STAGING_BYTES });
}

function start(durability?: 'none' | 'sync'): void {
  startEmpty(durability);
  call('n3', 'SET old v');
  call('n3', 'INCRBY hits 500');
  nodes.advance(1_000);
}

const call = (name: string, line: string): string => nodes.client(name, 'SELECT 2').call(line);

function write(name: string, count: number, prefix = 'k'): void {
  for (let i = 0; i < count; i++) asker(nodes, name)(`SET ${prefix}${i} ${VALUE}`);
}

const advanceUntil = (isReached: () => boolean): void => nodes.advanceUntil(isReached, 20, 100_000);
const messagesOf = ({ store }: MirrorKeyspace): MirrorMessages => new MirrorMessages(new RecordCodec(store.actors));
const isComplete = (name: string): boolean => keyspaceOf(nodes, name).isComplete;
const keysOn = (name: string): number => keyspaceOf(nodes, name).store.accounts.keyCount;

/** n3 misses a large backlog, and has merged a part of it. A part takes 40 ms from then on. */
function beginCatchUp(...stillCut: string[]): void {
  nodes.lost = without('n1n3', 'n2n3', ...stillCut);
  write('n1', KEYS);
  nodes.advance(3_000);
  nodes.areSlow = true;
  nodes.lost = without(...stillCut);
  advanceUntil(() => !isComplete('n3'));
}

/** n1 has sent n3 the first part of a backlog that n2 has too. n2 is cut off from then on. */
function beginTransfer(backlog: number): void {
  nodes.lost = without('n1n3', 'n2n3');
  write('n1', backlog);
  nodes.advance(3_000);
  nodes.areSlow = true;
  let hasBegun = false;
  nodes.lost = envelope => {
    hasBegun ||= isDelta(envelope, 'n1', 'n3');
    return without('n1n2', 'n2n3')(envelope);
  };
  advanceUntil(() => hasBegun);
}

function isDelta({ from, to, bytes }: Envelope, sender: string, receiver: string): boolean {
  return from === sender && to === receiver && bytes[0] === MessageType.mirror && bytes[2] === DELTA;
}

function partOf({ from, bytes }: Envelope): DeltaPart {
  return messagesOf(keyspaceOf(nodes, from)).decode(Buffer.from(bytes)).message as DeltaPart;
}

function restart(name: string): void {
  nodes.crash(name);
  nodes.start(name);
  nodes.connect(name);
  advanceUntil(() => nodes.nodes.get(name)!.cluster !== undefined);
}

/** Restarts a node that is catching up, once its pages are durable. */
function restartWithPages(name: string): void {
  keyspaceOf(nodes, name).durability.whenDurable(() => {});
  nodes.advance(100);
  restart(name);
  expect(isComplete(name)).toBe(false);
}

describe('A mirror replica that lags a little', () => {
  it('shows a delta of many parts at once, and serves clients meanwhile', () => {
    start();
    nodes.areSlow = true;
    write('n1', 20);
    const counts = new Set<number>();
    advanceUntil(() => {
      expect(isComplete('n2')).toBe(true);
      return counts.add(keysOn('n2')).has(22);
    });
    expect([...counts]).toEqual([2, 22]);
  });

  it('keeps serving clients if a scan brings many reset counters that it has', SLOW, () => {
    start();
    nodes.lost = without('n1n3', 'n2n3');
    for (let i = 0; i < 1_000; i++) asker(nodes, 'n1')(`INCR c${i}`, `SET c${i} 0`);
    advanceUntil(() => keysOn('n2') === 1_002 && isComplete('n2'));
    nodes.areSlow = true;
    for (let i = 0; i < 100; i++) asker(nodes, 'n1')(`SET k${i} v`);
    const { log, summary } = keyspaceOf(nodes, 'n1');
    log.discard(summary.greatest);
    advanceUntil(() => {
      expect(isComplete('n2')).toBe(true);
      return keysOn('n2') === 1_102;
    });
  });

  it('misses no write if its pulls arrive again and out of order', () => {
    start();
    const pulls: Buffer[] = [];
    const fetched: string[] = [];
    nodes.areSlow = true;
    nodes.lost = envelope => {
      const { from, to, bytes } = envelope;
      if (from + to === 'n3n1' && bytes[0] === MessageType.mirror && bytes[2] === PULL) pulls.push(bytes);
      if (isDelta(envelope, 'n1', 'n3')) fetched.push(...partOf(envelope).changes.map(({ key }) => String(key)));
      return without('n1n2', 'n2n3')(envelope);
    };
    write('n1', 1);
    advanceUntil(() => keysOn('n3') === 3);
    fetched.length = 0;
    for (let i = 0; i < 20; i++) asker(nodes, 'n1')(`SET k${i} ${'a'.repeat(500)}`);
    advanceUntil(() => fetched.length > 0);
    asker(nodes, 'n1')(`SET ${fetched[0]} ${'b'.repeat(500)}`);
    for (const pull of pulls) nodes.nodes.get('n1')!.receive('n3', pull);
    advanceUntil(() => keysOn('n3') === 22);
    nodes.advance(200);
    expect(call('n3', `GET ${fetched[0]}`)).toContain('bbb');
  });

  it('keeps a tombstone that becomes stable while an older record of its key is staged', SLOW, () => {
    const key = '{3560}session';
    expect(slotOf(Buffer.from(key))).toBe(0);
    start();
    call('n1', `SET ${key} alice EX 3600`);
    nodes.advance(1_000);
    nodes.lost = without('n1n3', 'n2n3');
    call('n3', `DEL ${key}`);
    call('n1', `EXPIRE ${key} 7200`);
    beginTransfer(30);
    advanceUntil(() => keyspaceOf(nodes, 'n1').store.accounts.tombstoneCount === 1);
    const { greatest } = keyspaceOf(nodes, 'n1').summary;
    for (const name of ['n1', 'n3']) keyspaceOf(nodes, name).markStable(greatest);
    advanceUntil(() => keysOn('n3') >= 32);
    expect(call('n3', `GET ${key}`)).toBe('$-1');
    advanceUntil(() => keyspaceOf(nodes, 'n3').store.accounts.tombstoneCount === 0);
  });

  it('gets what its sender has written meanwhile and no longer lists', SLOW, () => {
    start();
    nodes.areSlow = true;
    nodes.lost = without('n2n3', 'n1n2');
    write('n1', 20);
    nodes.advance(400);
    asker(nodes, 'n1')('SET meanwhile v');
    const { log, summary } = keyspaceOf(nodes, 'n1');
    log.discard(summary.greatest);
    nodes.advance(2_000);
    expect(asker(nodes, 'n3')('DBSIZE', 'GET meanwhile')).toBe(':23\r\n$1\r\nv\r\n');
  });

  it('applies a flush before the counter that follows it in the same delta', () => {
    start();
    nodes.areSlow = true;
    asker(nodes, 'n1')('FLUSHDB');
    asker(nodes, 'n1')('INCR hits', 'EXPIRE hits 100');
    nodes.advance(1_000);
    expect(asker(nodes, 'n2')('GET hits', 'TTL hits')).toBe('$1\r\n1\r\n:99\r\n');
  });

  it('judges a counter by the base that its sender had when it read it', () => {
    start();
    asker(nodes, 'n2')('INCRBY c 5', 'EXPIRE c 1000');
    nodes.nowMs += 5;
    asker(nodes, 'n1')('INCR c');
    const [sender, receiver] = [keyspaceOf(nodes, 'n1'), keyspaceOf(nodes, 'n2')];
    const limits = deltaLimits(STAGING_BYTES);
    const sent = new OutgoingDelta(1, sender, limits, new SummaryVector(), []).makePart();
    const { head } = messagesOf(sender).encode(MIRROR.db, { kind: 'delta', ...sent });
    const whole = messagesOf(receiver).decode(Buffer.from(head)).message as DeltaPart;
    const status = whole.status!;
    const incoming = new IncomingDelta(receiver, nodes.node('n2').workingMemory, limits.stagedBytes, false);
    runAllSteps(
      incoming.add(
        { ...whole, isLast: false, status: { ...status, progress: { ...status.progress, position: 0 } } },
        0,
      ),
    );
    // Before the last part, the sender gets the receiver's increment, and a survey raises its base.
    const summary = new SummaryVector(status.sender.summary.greatest);
    runAllSteps(
      incoming.add({ ...whole, changes: [], status: { ...status, sender: { summary, isComplete: true } } }, 0),
    );
    expect(asker(nodes, 'n2')('GET c')).toBe('$1\r\n6\r\n');
  });

  it.each(['new keys', 'a hot key'])('slows a faster writer of %s, and sees its writes all the time', SLOW, kind => {
    start();
    nodes.areSlow = true;
    const writers = Array.from({ length: 4 }, () => new Client(nodes, 'n1'));
    for (const writer of writers) writer.call('SELECT 2');
    let [sent, seen, updates] = [0, 0, 0];
    for (let turn = 0; turn < 500; turn++) {
      // Without backpressure, this would be four times what a peer fetches.
      for (const [i, writer] of writers.entries()) {
        expect(writer.received()).toMatch(/^(\+OK)?$/);
        if (!writer.session.isWaiting)
          writer.send(`SET ${kind === 'a hot key' && i === 0 ? 'hot' : `k${sent++}`} ${VALUE}`);
      }
      nodes.advance(20);
      expect(isComplete('n2')).toBe(true);
      if (keysOn('n2') > seen) updates++;
      seen = keysOn('n2');
    }
    expect(sent).toBeLessThan(1_000);
    expect(updates).toBeGreaterThan(10);
    expect(keysOn('n1') - seen).toBeLessThan(60);
  });

  it.each(['n1 n2', 'n1 n2 n3'])('slows bursts on %s at once, and no node has to catch up', SLOW, writing => {
    start();
    nodes.areSlow = true;
    const writers = writing.split(' ').flatMap(name => [new Client(nodes, name), new Client(nodes, name)]);
    for (const writer of writers) writer.call('SELECT 2');
    let sent = 0;
    for (let turn = 0; turn < 1_000; turn++) {
      for (const writer of writers) {
        expect(writer.received()).toMatch(/^(\+OK)?$/);
        if (!writer.session.isWaiting) writer.send(`SET k${sent++} ${VALUE}`);
      }
      nodes.advance(20);
      expect(['n1', 'n2', 'n3'].filter(name => !isComplete(name))).toEqual([]);
    }
    expect(sent).toBeGreaterThan(500);
  });

  it('slows the renewal of TTLs, which sends the values again', SLOW, () => {
    start();
    write('n1', KEYS);
    nodes.advance(3_000);
    nodes.areSlow = true;
    const writers = [1, 2].map(() => nodes.client('n1', 'SELECT 2'));
    let sent = 0;
    for (let turn = 0; turn < 1_000; turn++) {
      for (const writer of writers) {
        expect(writer.received()).toMatch(/^(:1)?$/);
        if (!writer.session.isWaiting) writer.send(`EXPIRE k${sent++ % KEYS} 1000`);
      }
      nodes.advance(20);
      expect(['n2', 'n3'].filter(name => !isComplete(name))).toEqual([]);
    }
    expect(sent).toBeGreaterThan(300);
  });

  it('gets parts of the usual size if many processes have incremented its counters', SLOW, () => {
    start();
    const sender = keyspaceOf(nodes, 'n1');
    const { store } = sender;
    for (let process = 1; process <= 20; process++) {
      const dot = { actor: store.actors.intern(`n1.${process}`), stamp: process };
      for (let i = 0; i < 100; i++) {
        const key = Buffer.from(`c${i}`);
        store.addUnits(slotOf(key), store.hashOf(key), key, 1n, dot, 0);
      }
    }
    const limits = deltaLimits(16 * STAGING_BYTES);
    const part = new OutgoingDelta(1, sender, limits, new SummaryVector(), []).makePart();
    const { head } = messagesOf(sender).encode(MIRROR.db, { kind: 'delta', ...part });
    expect(head.length).toBeLessThan(1.2 * limits.partBytes);
  });

  it('gives the writer no new allowance when its pull times out', () => {
    start();
    let parts = 0;
    nodes.lost = envelope => {
      if (isDelta(envelope, 'n1', 'n3')) parts++;
      return isDelta(envelope, 'n1', 'n3') || without('n1n2', 'n2n3')(envelope);
    };
    write('n1', 20);
    advanceUntil(() => parts === 1);
    write('n1', 20, 'late');
    const written = keysOn('n1');
    advanceUntil(() => parts === 2);
    expect(keysOn('n1')).toBeLessThanOrEqual(written + 1);
  });

  it('slows the writer after the last part of a large delta, until it has caught up', () => {
    start();
    let isMerging = false;
    nodes.lost = envelope => {
      if (isDelta(envelope, 'n1', 'n3')) isMerging ||= partOf(envelope).isLast;
      return without('n1n2', 'n2n3')(envelope) || (isMerging && envelope.from === 'n3');
    };
    write('n1', 4);
    advanceUntil(() => isMerging);
    asker(nodes, 'n1')(`SET large ${VALUE.repeat(30)}`);
    const writer = asker(nodes, 'n1');
    expect(writer('SET next v')).toBe('');
    nodes.lost = without('n1n2', 'n2n3');
    nodes.advance(800);
    expect(writer()).toBe('+OK\r\n');
  });

  it('does not slow the writer once it stops fetching', () => {
    start();
    nodes.areSlow = true;
    write('n1', 20);
    nodes.advance(400);
    nodes.lost = without('n1n2', 'n1n3');
    const writers = Array.from({ length: 30 }, () => asker(nodes, 'n1'));
    const early = writers.map((writer, i) => writer(`SET late${i} ${VALUE}`)).join('');
    expect(early.length).toBeLessThan(30 * 5);
    nodes.advance(2_000);
    expect(early + writers.map(writer => writer()).join('')).toBe('+OK\r\n'.repeat(30));
  });
});

describe('A pipeline in a mirror keyspace', () => {
  const mset = (tag: string, count: number): string =>
    `MSET ${Array.from({ length: count }, (_, i) => `{${tag}}${i} v`).join(' ')}`;

  /** Pipelines commands on distinct keys, and checks the order of their writes. */
  function expectInOrder(lines: readonly string[]): void {
    const client = nodes.client('n1', 'SELECT 2');
    const written: string[] = [];
    keyspaceOf(nodes, 'n1').store.watcher = { changed: (_, key) => void written.push(`${key}`), changedAll() {} };
    let sent = 0;
    advanceUntil(() => {
      client.session.resume();
      while (sent < lines.length && client.send(lines[sent]!)) sent++;
      return sent === lines.length && !client.session.isWaiting;
    });
    const commandOf = new Map(lines.flatMap((line, i) => line.split(' ').map(word => [word, i] as const)));
    const order = written.flatMap(key => commandOf.get(key) ?? []);
    expect(order.filter((command, i) => command !== order[i - 1])).toEqual([...lines.keys()]);
  }

  it('is applied in order while writes are slowed', SLOW, () => {
    start();
    nodes.areSlow = true;
    write('n1', 20);
    advanceUntil(() => {
      write('n1', 1, 'burst');
      return databaseOf(nodes, 'n1').gossip.isOutrunningPeer;
    });
    nodes.lost = without('n1n2', 'n1n3');
    // More than the connection may have in flight, so that one of them starts only in part.
    expectInOrder(Array.from({ length: 30 }, (_, i) => mset(`tag${i}`, 100)));
  });

  it('is applied in order while writes wait for the disk', SLOW, () => {
    start('sync');
    expectInOrder([mset('tag', 1_100), 'SET version 2']);
  });

  it.each(['SMOVE from to member', 'RENAME from to'])('does not overtake the second write of %s', line => {
    start('sync');
    call('n1', 'SADD from member');
    expectInOrder([line, 'SET version 2']);
  });
});

describe('A mirror replica that lags far behind', () => {
  it('replies LOADING while it catches up, and keeps its keys', SLOW, () => {
    start();
    beginCatchUp();
    expect(keyspaceOf(nodes, 'n3').store.accounts.keyCount).toBeGreaterThan(2);
    expect(call('n3', 'GET old')).toMatch(/^-LOADING/);
    advanceUntil(() => isComplete('n3'));
    expect([call('n3', 'DBSIZE'), call('n3', 'INCR hits')]).toEqual([`:${KEYS + 2}`, ':501']);
  });

  it('stays LOADING while it is cut off, and loses no increment', SLOW, () => {
    start();
    beginCatchUp();
    nodes.disconnect('n3');
    nodes.advance(60_000);
    expect(call('n3', 'INCR hits')).toMatch(/^-LOADING/);
    nodes.connect('n3');
    advanceUntil(() => isComplete('n3'));
    expect(call('n3', 'INCR hits')).toBe(':501');
  });

  it.each([
    ['is killed', (): void => restart('n3')],
    ['loses its link', (): void => ['n1', 'n2'].forEach(name => void nodes.nodes.get('n3')!.linkDown(name))],
  ])('resumes where it was if it %s again and again', SLOW, (kind, interrupt) => {
    start('sync');
    beginCatchUp();
    let interruptions = 0;
    for (; keysOn('n3') < KEYS - 20; interruptions++) {
      expect(interruptions).toBeLessThan(30);
      interrupt();
      if (kind === 'loses its link') nodes.connect('n3');
      // Less than a sixth of the whole transfer, and enough for a flush.
      const before = keysOn('n3');
      advanceUntil(() => keysOn('n3') >= before + 15);
      keyspaceOf(nodes, 'n3').durability.whenDurable(() => {});
      nodes.advance(100);
      expect(isComplete('n3')).toBe(false);
      expect(keyspaceOf(nodes, 'n3').redundantCopies).toBeLessThan(3 * (interruptions + 1));
    }
    expect(interruptions).toBeGreaterThan(3);
    advanceUntil(() => isComplete('n3'));
    expect(call('n3', 'COTERIE CONVERGED 2')).toBe(':0');
  });

  it('deletes keys that it has already fetched, if they are deleted while it is down', SLOW, () => {
    start('sync');
    beginCatchUp();
    keyspaceOf(nodes, 'n3').durability.whenDurable(() => {});
    nodes.advance(100);
    nodes.kill('n3');
    nodes.areSlow = false;
    call('n1', `DEL ${Array.from({ length: KEYS }, (_, i) => `k${i}`).join(' ')}`);
    nodes.advance(60_000);
    restart('n3');
    advanceUntil(() => isComplete('n3'));
    expect(call('n3', 'DBSIZE')).toBe(':2');
  });

  it('applies a flush before the counter that follows it', SLOW, () => {
    start();
    beginCatchUp();
    asker(nodes, 'n1')('FLUSHDB');
    asker(nodes, 'n1')('INCR hits', 'EXPIRE hits 100');
    advanceUntil(() => isComplete('n3') && keysOn('n3') === 1);
    expect([call('n3', 'GET hits'), call('n3', 'PERSIST hits')]).toEqual(['$1 1', ':1']);
  });

  it('catches up in turn with a node that lags as far behind it', SLOW, () => {
    start();
    nodes.lost = without('n1n2', 'n1n3', 'n2n3');
    write('n1', KEYS, 'first');
    write('n3', KEYS, 'third');
    nodes.areSlow = true;
    nodes.lost = without('n1n2', 'n2n3');
    advanceUntil(() => {
      expect(isComplete('n1') || isComplete('n3')).toBe(true);
      return ['n1', 'n3'].every(name => isComplete(name) && keysOn(name) === 2 * KEYS + 2);
    });
  });

  it('asks a member again once another has relayed pages of its later writes', SLOW, () => {
    start();
    beginCatchUp('n1n2');
    nodes.lost = without('n1n2', 'n1n3');
    nodes.advance(3_000);
    // n3 has now asked n2 in vain. Only n1 hears of the next writes of n2, and only in part.
    nodes.lost = without('n1n2', 'n1n3', 'n2n3');
    write('n2', KEYS, 'later');
    nodes.lost = without('n1n3', 'n2n3');
    advanceUntil(() => !isComplete('n1'));
    nodes.lost = without('n1n2', 'n2n3');
    nodes.advance(30_000);
    expect(call('n3', 'GET old')).toMatch(/^-LOADING/);
    nodes.lost = () => false;
    advanceUntil(() => isComplete('n3'));
    expect(call('n3', 'DBSIZE')).toBe(`:${2 * KEYS + 2}`);
  });

  it.each([
    ['is forgotten', (): void => advanceUntil(() => call('n3', 'COTERIE NODE FORGET n1') === '+OK')],
    ['returns empty', (): void => restart('n1')],
  ])('asks a member again when a source that it could not reach %s', SLOW, (_, giveUp) => {
    start();
    beginCatchUp('n1n2');
    nodes.broken.add('n1>n3').add('n3>n1');
    nodes.nodes.get('n3')!.linkDown('n1');
    nodes.lost = without('n1n2', 'n1n3');
    nodes.advance(3_000);
    // n3 has now asked n2 in vain, which then fetches more pages than n3 has.
    nodes.lost = without('n1n3');
    advanceUntil(() => keysOn('n2') > keysOn('n3') + 20);
    nodes.kill('n1');
    nodes.nodes.get('n2')!.linkDown('n1');
    nodes.areSlow = false;
    nodes.advance(30_000);
    const fetched = keysOn('n2');
    // The pages must not reach n3 through n1.
    nodes.lost = without('n1n2');
    giveUp();
    advanceUntil(() => isComplete('n3'));
    expect(keysOn('n3')).toBe(fetched);
  });

  it('keeps its progress while it fetches the writes of another member', SLOW, () => {
    start();
    beginCatchUp('n1n2');
    nodes.lost = without('n1n2', 'n1n3');
    nodes.advance(200);
    const { slotsLeft } = keyspaceOf(nodes, 'n3');
    const before = keysOn('n3');
    write('n2', 20, 'other');
    advanceUntil(() => keysOn('n3') === before + 20);
    nodes.advance(200);
    expect(keyspaceOf(nodes, 'n3').slotsLeft).toBe(slotsLeft);
  });

  it('keeps the TTL of a counter that a flush has removed in part, across a restart', SLOW, () => {
    start('sync');
    nodes.lost = without('n1n2', 'n1n3', 'n2n3');
    for (const [name, line] of [
      ['n3', 'INCR c'],
      ['n1', 'FLUSHDB'],
      ['n2', 'INCR c'],
      ['n2', 'EXPIRE c 1000'],
    ] as const) {
      call(name, line);
      nodes.advance(20);
    }
    // Only n3 merges both counters before it learns of the flush.
    nodes.lost = envelope => without('n1n2', 'n1n3')(envelope) || (envelope.to === 'n2' && envelope.bytes[2] === DELTA);
    advanceUntil(() => call('n3', 'GET c') === '$1 2');
    beginCatchUp('n1n2', 'n2n3');
    restartWithPages('n3');
    advanceUntil(() => isComplete('n3'));
    expect([call('n3', 'GET c'), call('n3', 'PERSIST c')]).toEqual(['$1 1', ':1']);
  });

  it('gets the rest from a source that has restarted with a corrupt entry', SLOW, () => {
    start('sync');
    beginCatchUp('n1n2');
    nodes.kill('n1');
    const store = nodes.drives.get('n1')!.store(STORE);
    store.damage([...store.entries.keys()].findLast(key => key.endsWith('old'))!);
    restart('n1');
    advanceUntil(() => isComplete('n3'));
    expect(call('n3', 'DBSIZE')).toBe(`:${KEYS + 2}`);
  });

  it('waits for a dead source without stopping the others, and keeps what it has once that is back empty', SLOW, () => {
    start();
    beginCatchUp('n1n2');
    nodes.kill('n1');
    nodes.advance(40_000);
    expect([call('n2', 'DBSIZE'), call('n3', 'GET old')]).toEqual([':2', expect.stringMatching(/^-LOADING/)]);
    expect(nodes.logged).toContainEqual(expect.stringMatching(/^n3: .*restart them, or remove them/));
    const kept = keysOn('n3');
    nodes.lost = () => false;
    restart('n1');
    nodes.advance(30_000);
    expect(['n1', 'n2', 'n3'].map(name => call(name, 'DBSIZE'))).toEqual(Array(3).fill(`:${kept}`));
  });

  it.each([
    ['that has earlier writes', start],
    ['that has no write yet', startEmpty],
  ])('passes its own writes to a node %s while it waits for a dead source', SLOW, (_, begin) => {
    begin();
    nodes.lost = without('n1n2', 'n1n3', 'n2n3');
    call('n3', 'SET own v');
    // More than n2 would stage.
    beginCatchUp('n1n2', 'n2n3');
    advanceUntil(() => keysOn('n3') > KEYS - 20);
    nodes.kill('n1');
    nodes.lost = () => false;
    nodes.advance(3_000);
    expect([call('n2', 'GET own'), call('n2', 'EXISTS k0 k1 k2'), isComplete('n3')]).toEqual(['$1 v', ':0', false]);
  });
});

describe.each([
  ['a small delta', 10],
  ['a catch-up', KEYS],
])('A mirror cache that gets an eviction by age in %s', SLOW, (_, backlog) => {
  /** Writes the hash `user`. @returns a function that makes n1 flush between its two fields. */
  function writeHash(): () => void {
    const cache = { ...MIRROR, maxMemoryBytes: 10_000_000, evictionPolicy: 'allkeys-lru' } as const;
    nodes = new LinkedNodes({ keyspaces: [EVENTUAL, cache], mirrorStagingBytes: STAGING_BYTES });
    call('n1', 'HSET user seen 1');
    const upTo = keyspaceOf(nodes, 'n1').summary.greatest;
    nodes.advance(20);
    call('n1', 'HSET user name ann');
    nodes.advance(1_000);
    return () => keyspaceOf(nodes, 'n1').flush(upTo);
  }

  /** n3 misses `meanwhile`. @returns the number of the hash's fields on each node. */
  function fieldsAfter(meanwhile: (flush: () => void) => void): readonly string[] {
    const flush = writeHash();
    nodes.lost = without('n1n3', 'n2n3');
    meanwhile(flush);
    write('n1', backlog);
    nodes.advance(1_000);
    nodes.lost = () => false;
    nodes.advance(3_000);
    return ['n1', 'n2', 'n3'].map(name => call(name, 'HLEN user'));
  }

  it('leaves no part of a hash whose oldest field was updated in time', () => {
    const lengths = fieldsAfter(flush => {
      call('n1', 'HSET user seen 2');
      flush();
    });
    expect(lengths).toEqual([':0', ':0', ':0']);
  });

  it('leaves no part of a hash that is updated and cut during the transfer', () => {
    const flush = writeHash();
    beginTransfer(backlog);
    asker(nodes, 'n1')('HSET user seen 2');
    flush();
    nodes.advance(10_000);
    nodes.lost = () => false;
    nodes.advance(3_000);
    expect(['n1', 'n2', 'n3'].map(name => call(name, 'HLEN user'))).toEqual([':0', ':0', ':0']);
  });

  it('spares a hash that was evicted and refilled', () => {
    const lengths = fieldsAfter(flush => {
      flush();
      call('n1', 'HSET user seen 2 name bob');
    });
    expect(lengths).toEqual([':2', ':2', ':2']);
  });
});

describe('A flush whose node dies in the middle of a delta', SLOW, () => {
  it.each([
    ['a small delta', 10],
    ['a catch-up', KEYS],
  ])('applies on all idle replicas or on none, after %s', (_, backlog) => {
    start();
    beginTransfer(backlog);
    if (backlog === KEYS) advanceUntil(() => !isComplete('n3'));
    const source = keyspaceOf(nodes, 'n1');
    let isCut = false;
    // Only the first part after the flush arrives.
    nodes.lost = envelope => {
      if (isCut || !isDelta(envelope, 'n1', 'n3')) return without('n1n2', 'n2n3', isCut ? 'n1n3' : '')(envelope);
      isCut = partOf(envelope).status!.sender.summary.flushedUpTo > NO_STAMP;
      return false;
    };
    source.flush();
    advanceUntil(() => isCut);
    nodes.kill('n1');
    nodes.areSlow = false;
    nodes.lost = () => false;
    nodes.advance(10_000);
    expect(call('n2', 'DBSIZE')).toMatch(/^:/);
    expect(call('n3', 'DBSIZE')).toBe(call('n2', 'DBSIZE'));
  });
});

describe('A mirror cache that is catching up', SLOW, () => {
  /** Only n3 has the hash `user`. @returns a function that makes n1 flush between its two fields. */
  function writeHash(): () => void {
    const cache = { ...MIRROR, durability: 'sync', maxMemoryBytes: 10_000_000, evictionPolicy: 'allkeys-lru' } as const;
    nodes = new LinkedNodes({ keyspaces: [EVENTUAL, cache], mirrorStagingBytes: STAGING_BYTES });
    nodes.lost = without('n1n3', 'n2n3');
    call('n3', 'HSET user id 1');
    const upTo = keyspaceOf(nodes, 'n3').summary.greatest;
    nodes.advance(20);
    call('n3', 'HSET user name ann');
    return () => keyspaceOf(nodes, 'n1').flush(upTo);
  }

  function expectEvictedWhole(): void {
    nodes.lost = () => false;
    advanceUntil(() => isComplete('n3'));
    nodes.advance(3_000);
    expect(['n1', 'n2', 'n3'].map(name => call(name, 'HLEN user'))).toEqual([':0', ':0', ':0']);
  }

  it('evicts the rest of a partly flushed hash after a restart', () => {
    writeHash()();
    beginCatchUp();
    restartWithPages('n3');
    expectEvictedWhole();
    nodes.kill('n3');
    const stored = [...nodes.drives.get('n3')!.store(STORE).entries.keys()];
    expect(stored.filter(key => key.charCodeAt(0) === DiskTable.mirrorFlushRepair)).toEqual([]);
  });

  it('evicts the rest of a hash that is partly flushed meanwhile', () => {
    const flush = writeHash();
    write('n1', KEYS);
    nodes.areSlow = true;
    nodes.lost = ({ from, bytes }) => from === 'n3' && bytes[0] === MessageType.mirror && bytes[2] === DELTA;
    advanceUntil(() => !isComplete('n3'));
    flush();
    nodes.advance(1_000);
    expectEvictedWhole();
  });
});

describe('A mirror replica that starts empty', () => {
  it('does not wait for members on which the keyspace is not configured yet', () => {
    nodes = new LinkedNodes({ keyspaces: [EVENTUAL] });
    nodes.crash('n3');
    nodes.add('n3', { keyspaces: [EVENTUAL, MIRROR] });
    nodes.connect('n3');
    nodes.advance(3_000);
    expect(call('n3', 'SET k v')).toBe('+OK');
    expect(nodes.logged.filter(line => line.includes('malformed'))).toEqual([]);
  });

  it('asks a member again once that is complete, even if nothing was ever written', SLOW, () => {
    startEmpty();
    nodes.lost = without('n1n2', 'n1n3');
    for (const name of ['n2', 'n3']) restart(name);
    nodes.advance(3_000);
    expect(['n2', 'n3'].map(isComplete)).toEqual([false, false]);
    nodes.lost = without('n1n3');
    advanceUntil(() => isComplete('n3'));
  });

  it('does not call itself complete when it is cut off before its first page', SLOW, () => {
    start();
    nodes.lost = without('n1n3', 'n2n3');
    restart('n3');
    nodes.disconnect('n3');
    nodes.advance(60_000);
    expect(call('n3', 'GET old')).toMatch(/^-LOADING/);
  });
});

describe('A mirror replica beside one that waits for a dead source', SLOW, () => {
  const ALL = ['n1n2', 'n1n3', 'n1n4', 'n2n3', 'n2n4', 'n3n4'];
  const only = (...pairs: string[]): void => {
    nodes.lost = without(...ALL.filter(pair => !pairs.includes(pair)));
  };

  /** n3 has merged a part of a backlog that only n1 has. */
  beforeEach(() => {
    nodes = new LinkedNodes({ keyspaces: [EVENTUAL, MIRROR], mirrorStagingBytes: STAGING_BYTES }, undefined, 4);
    call('n2', 'SET old v');
    // The change log no longer lists a stable write, so an empty node gets a scan, which includes the pages.
    const written = keyspaceOf(nodes, 'n2').summary.greatest;
    advanceUntil(() => keyspaceOf(nodes, 'n3').stableUpTo >= written);
    only();
    write('n1', KEYS);
    nodes.areSlow = true;
    only('n1n3');
    advanceUntil(() => !isComplete('n3'));
    only();
  });

  it('copies a complete member after it has started empty, although it asks the waiting one first', SLOW, () => {
    nodes.kill('n1');
    restart('n4');
    nodes.areSlow = false;
    only('n3n4');
    nodes.advance(3_000);
    only(...ALL);
    nodes.advance(10_000);
    expect(call('n4', 'DBSIZE')).toBe(':1');
  });

  it('resumes its own catch-up from a complete member, although it asks the waiting one first', SLOW, () => {
    nodes.kill('n1');
    write('n2', KEYS, 'other');
    only('n2n4');
    advanceUntil(() => !isComplete('n4'));
    only('n3n4');
    nodes.areSlow = false;
    nodes.advance(3_000);
    only(...ALL);
    nodes.advance(10_000);
    expect(call('n4', 'DBSIZE')).toBe(`:${KEYS + 1}`);
  });

  it('gets further pages after it has copied the first ones', SLOW, () => {
    only('n1n2');
    advanceUntil(() => !isComplete('n2') && keysOn('n2') > keysOn('n3') + 20);
    nodes.kill('n1');
    only();
    restart('n4');
    nodes.areSlow = false;
    // n4 learns that n2 is catching up too, but gets no pages from it.
    nodes.lost = envelope =>
      without('n2n3')(envelope) || (isDelta(envelope, 'n2', 'n4') && partOf(envelope).index !== 0);
    advanceUntil(() => keysOn('n4') >= keysOn('n3') && keyspaceOf(nodes, 'n4').state.progress === undefined);
    const fetched = keysOn('n2');
    only(...ALL);
    advanceUntil(() => call('n3', 'COTERIE NODE FORGET n1') === '+OK');
    advanceUntil(() => isComplete('n4'));
    expect(keysOn('n4')).toBe(fetched);
  });
});

describe('A mirror replica keeps recreated counters, although its source still has their tombstones,', SLOW, () => {
  const keys = Array.from({ length: 100 }, (_, i) => `c${i}`);
  const tombstonesOn = (name: string): number => keyspaceOf(nodes, name).store.accounts.tombstoneCount;

  function recreateWithoutN2(durability: 'none' | 'sync'): void {
    start(durability);
    for (const key of keys) asker(nodes, 'n2')(`INCRBY ${key} 7`);
    nodes.advance(200);
    for (const key of keys) asker(nodes, 'n2')(`PEXPIRE ${key} 15000`);
    advanceUntil(() => tombstonesOn('n1') === keys.length);
    advanceUntil(() => tombstonesOn('n1') === 0);
    nodes.lost = without('n1n2', 'n2n3');
    for (const key of keys) asker(nodes, 'n1')(`INCRBY ${key} 100`);
    nodes.advance(3_000);
    expect(tombstonesOn('n2')).toBe(keys.length);
  }

  function expectAllKept(): void {
    nodes.lost = without('n1n2', 'n1n3');
    nodes.advance(3_000);
    nodes.lost = () => false;
    nodes.advance(10_000);
    expect(keys.filter(key => call('n3', `GET ${key}`) !== '$3 100')).toEqual([]);
  }

  it('when it resumes a catch-up', () => {
    recreateWithoutN2('none');
    nodes.areSlow = true;
    restart('n3');
    advanceUntil(() => keysOn('n3') > 20);
    expectAllKept();
  });

  it('when it starts over after pages that have left no progress', () => {
    recreateWithoutN2('none');
    nodes.lost = without('n1n2', 'n1n3', 'n2n3');
    restart('n3');
    const source = keyspaceOf(nodes, 'n1');
    const part = new OutgoingDelta(1, source, deltaLimits(64 << 20), new SummaryVector(), []).makePart();
    const { head } = messagesOf(source).encode(2, { kind: 'delta', ...part });
    const empty = keyspaceOf(nodes, 'n3');
    const summary = new SummaryVector();
    const status = { sender: { summary, isComplete: false }, progress: { position: 0, summary } };
    runAllSteps(
      empty.mergePage((messagesOf(empty).decode(Buffer.from(head)).message as DeltaPart).changes, status, false),
    );
    expect(keysOn('n3')).toBeGreaterThan(20);
    expectAllKept();
  });

  it('after an unrelated entry is corrupted', () => {
    recreateWithoutN2('sync');
    nodes.kill('n3');
    const store = nodes.drives.get('n3')!.store(STORE);
    store.damage([...store.entries.keys()].findLast(key => key.endsWith('old'))!);
    nodes.lost = without('n1n2', 'n1n3');
    restart('n3');
    expectAllKept();
  });
});

it('A join ends only when the new member has copied the mirror keyspace', SLOW, () => {
  start();
  const members = (): number => nodes.nodes.get('n1')!.cluster!.topology.members.length;
  nodes.lost = without('n1n4', 'n2n4', 'n3n4');
  nodes.start('n4');
  nodes.connect('n4');
  nodes.advance(10_000);
  expect(members()).toBe(3);
  nodes.lost = () => false;
  advanceUntil(() => members() === 4);
  expect(isComplete('n4')).toBe(true);
});

it('A mirror replica pulls from a peer as soon as that has caught up', SLOW, () => {
  start();
  nodes.lost = without('n1n2', 'n1n3', 'n2n3');
  write('n1', 2 * KEYS);
  write('n2', KEYS, 'other');
  nodes.advance(3_000);
  nodes.areSlow = true;
  nodes.disconnect('n3');
  nodes.lost = envelope => without('n1n3', 'n2n3')(envelope) || isDelta(envelope, 'n2', 'n1');
  advanceUntil(() => !isComplete('n2'));
  nodes.areSlow = false;
  let isOffered = false;
  nodes.lost = envelope => {
    isOffered ||= isDelta(envelope, 'n2', 'n1');
    return without('n1n3', 'n2n3')(envelope) || isDelta(envelope, 'n1', 'n2');
  };
  advanceUntil(() => isOffered);
  nodes.lost = without('n1n3', 'n2n3');
  advanceUntil(() => isComplete('n2'));
  nodes.advance(500);
  expect(keysOn('n1')).toBe(keysOn('n2'));
});

describe('A mirror replica that must catch up before it evicts', SLOW, () => {
  it('does not wait for a member that is stuck in its own catch-up', () => {
    start();
    beginCatchUp();
    nodes.areSlow = false;
    nodes.lost = envelope => isDelta(envelope, 'n1', 'n3') || isDelta(envelope, 'n2', 'n3');
    const { gossip } = databaseOf(nodes, 'n1');
    const missedMs = gossip.caughtUpMs;
    advanceUntil(() => {
      gossip.catchUp(missedMs);
      return gossip.caughtUpMs > missedMs;
    });
    expect(isComplete('n3')).toBe(false);
  });
});

it('a node stages what its working memory allows, and releases that when the link breaks', SLOW, () => {
  nodes = new LinkedNodes({ keyspaces: [EVENTUAL, MIRROR] });
  const heapBytes = 2 * STAGING_BYTES;
  for (const node of nodes.nodes.values()) node.workingMemory.limits = { totalBytes: 1 << 30, heapBytes };
  const stagedBytes = (): number => heapBytes - nodes.node('n3').workingMemory.freeBytesOf('heap');
  nodes.advance(1_000);
  beginTransfer(KEYS);
  advanceUntil(() => stagedBytes() > STAGING_BYTES / 2);
  nodes.breakLink('n1', 'n3');
  expect(stagedBytes()).toBe(0);
  nodes.restoreLink('n1', 'n3');
  advanceUntil(() => !isComplete('n3'));
  advanceUntil(() => isComplete('n3'));
  expect([keysOn('n3'), stagedBytes()]).toEqual([KEYS, 0]);
});
