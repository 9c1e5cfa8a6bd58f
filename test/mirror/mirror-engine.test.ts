import { beforeEach, describe, expect, it } from 'vitest';
import { stampAt } from '../../src/cluster/clocks/hybrid-clock.ts';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { runAllSteps } from '../../src/lib/steps.ts';
import type { MirrorKeyspace } from '../../src/mirror/mirror-keyspace.ts';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import { END_OF_KEYS } from '../../src/storage/operations/key-page.ts';
import { EVENTUAL, MIRROR } from '../dynamo/test-network.ts';
import { LinkedNodes } from '../node/linked-nodes.ts';
import { client, type Envelope, type Nodes, three } from '../node/test-nodes.ts';
import { SLOW } from '../support/long.ts';
import { asker, DELTA, databaseOf, keyspaceOf, PULL, without } from './mirror-nodes.ts';

const WITH_MIRROR: Partial<NodeOptions> = { keyspaces: [EVENTUAL, MIRROR] };

/** Two keys with the same slot and hash. Any slot with 80,000 keys probably has such a pair. */
function collidingKeys({ store }: MirrorKeyspace): readonly [string, string] {
  const byHash = new Map<number, string>();
  for (let i = 0; ; i++) {
    const key = `{tag}${i}`;
    const hash = store.hashOf(Buffer.from(key));
    if (byHash.has(hash)) return [byHash.get(hash)!, key];
    byHash.set(hash, key);
  }
}

describe('A mirror keyspace of three nodes', () => {
  let nodes: Nodes;
  let asks: ReturnType<typeof asker>[];

  beforeEach(() => {
    nodes = three(WITH_MIRROR);
    asks = ['n1', 'n2', 'n3'].map(name => asker(nodes, name));
  });

  it('acknowledges a write where it arrives, and every node serves it after a moment', () => {
    nodes.lost = () => true;
    expect(asks[0]!('SET k v', 'GET k')).toBe('+OK\r\n$1\r\nv\r\n');
    expect(asks[1]!('GET k')).toBe('$-1\r\n');
    nodes.lost = () => false;
    nodes.advance(1_000);
    expect(asks.map(ask => ask('GET k'))).toEqual(Array(3).fill('$1\r\nv\r\n'));
  });

  it('keeps the later of two concurrent writes on all nodes, and keeps the other one for COTERIE CONFLICTS', () => {
    asks[0]!('SET k first');
    nodes.nowMs += 5;
    asks[1]!('SET k second');
    nodes.advance(1_000);
    expect(asks.map(ask => ask('GET k'))).toEqual(Array(3).fill('$6\r\nsecond\r\n'));
    asks[1]!('COTERIE CONFLICTS k');
    nodes.advance(100);
    expect(asks[1]!()).toContain('first');
  });

  it.each([
    ['SET k v', 'DEL k'],
    ['SET k v', 'UNLINK k'],
    ['SET k v', 'GETDEL k'],
    ['HSET k f v', 'HDEL k f'],
    ['SADD k m', 'SREM k m'],
    ['ZADD k 1 m', 'ZREM k m'],
  ])('deletes what %s has written, although that reaches the node only after its %s', (write, deletion) => {
    asks[0]!(write);
    nodes.nowMs += 5;
    expect(asks[1]!(deletion)).toMatch(/^(:0|\$-1)\r\n$/);
    nodes.advance(1_000);
    expect(asks.map(ask => ask('EXISTS k'))).toEqual(Array(3).fill(':0\r\n'));
    asks[2]!(write);
    nodes.advance(1_000);
    expect(asks.map(ask => ask('EXISTS k'))).toEqual(Array(3).fill(':1\r\n'));
  });

  it.each([
    ['deleted', 'HDEL k f'],
    ['deleted with its key', 'DEL k'],
    ['expired', 'PEXPIRE k 100'],
  ])('deletes a field that was %s and is written again, before that write arrives', (_, removal) => {
    asks[0]!('HSET k f old', removal);
    nodes.advance(1_000);
    asks[0]!('HSET k f new');
    nodes.nowMs += 5;
    expect(asks[1]!('HDEL k f')).toBe(':0\r\n');
    nodes.advance(1_000);
    expect(asks.map(ask => ask('EXISTS k'))).toEqual(Array(3).fill(':0\r\n'));
  });

  it('deletes a new field of a collection that it has, and nothing after WRONGTYPE', () => {
    asks[0]!('HSET k g kept');
    nodes.advance(1_000);
    asks[0]!('HSET k f new');
    nodes.nowMs += 5;
    expect(asks[1]!('HDEL k f', 'SREM k g')).toMatch(/^:0\r\n-WRONGTYPE/);
    nodes.advance(1_000);
    expect(asks.map(ask => ask('HKEYS k'))).toEqual(Array(3).fill('*1\r\n$1\r\ng\r\n'));
    expect(keyspaceOf(nodes, 'n1').store.accounts.tombstoneCount).toBe(1);
  });

  it('replicates options, expiries and deletions to all nodes', () => {
    expect(asks[0]!('SET a 1 NX', 'SET a 2 NX', 'SET b 1 PX 5000', 'SET c 1')).toBe('+OK\r\n$-1\r\n+OK\r\n+OK\r\n');
    nodes.advance(500);
    expect(asks[1]!('EXPIRE a 100', 'DEL c', 'DEL c')).toBe(':1\r\n:1\r\n:0\r\n');
    nodes.advance(500);
    expect(asks[2]!('TTL a', 'TTL b', 'EXISTS a b c')).toBe(':100\r\n:4\r\n:2\r\n');
    nodes.advance(5_000);
    expect(asks.map(ask => ask('EXISTS a b c'))).toEqual(Array(3).fill(':1\r\n'));
  });

  it.each([
    ['two counters', 'INCR $', 'INCR $'],
    ['a counter and a string', 'INCR $', 'SET $ 1'],
    ['a string and a counter', 'SET $ 1', 'INCR $'],
  ])('replicates %s whose keys collide, also by a scan', (_, ...writes) => {
    const keys = collidingKeys(keyspaceOf(nodes, 'n1'));
    // n2 then has a write, and gets the next ones from the change log. n3 has none, and gets them from a scan.
    nodes.lost = without('n1n3', 'n2n3');
    asks[0]!('SET first v');
    nodes.advance(1_000);
    asks[0]!(...keys.map((key, i) => writes[i]!.replace('$', key)));
    nodes.advance(1_000);
    nodes.lost = () => false;
    nodes.advance(1_000);
    for (const ask of asks.slice(1)) expect(ask(`MGET ${keys.join(' ')}`)).toBe('*2\r\n$1\r\n1\r\n$1\r\n1\r\n');
  });

  it.each(['INCR k', 'SET k 5'])(
    'keeps the TTL of a counter after a flush between %s and a concurrent increment',
    first => {
      nodes.lost = without('n1n2', 'n1n3', 'n2n3');
      for (const [name, ...lines] of [
        ['n1', first],
        ['n3', 'FLUSHDB'],
        ['n2', 'INCR k', 'EXPIRE k 100'],
      ] as const) {
        asker(nodes, name)(...lines);
        nodes.advance(20);
      }
      // n1 merges both counters before it learns of the flush. n2 never holds the earlier one.
      nodes.lost = envelope =>
        without('n1n3', 'n2n3')(envelope) || (envelope.to === 'n2' && envelope.bytes[2] === DELTA);
      nodes.advance(1_000);
      nodes.lost = without('n1n2', 'n2n3');
      nodes.advance(1_000);
      nodes.lost = () => false;
      nodes.advance(2_000);
      nodes.lost = () => true;
      expect(asks.map(ask => ask('GET k', 'PERSIST k'))).toEqual(Array(3).fill('$1\r\n1\r\n:1\r\n'));
    },
  );

  it('completes a pull with slow later pages, while quick pulls from another peer succeed', SLOW, () => {
    nodes.lost = without('n1n2', 'n1n3');
    for (let i = 0; i < 600; i++) asks[0]!(`SET k${i} ${'v'.repeat(5_000)}`);
    const delayed: { envelope: Envelope; dueMs: number }[] = [];
    let isFirstPage = true;
    nodes.lost = envelope => {
      const { from, to, bytes } = envelope;
      if (!without('n1n3')(envelope)) return without('n1n2')(envelope);
      if (from === 'n3' && bytes[2] === PULL) isFirstPage = true;
      if (to !== 'n3' || bytes[2] !== DELTA) return false;
      const isSlow = !isFirstPage;
      isFirstPage = false;
      // The timeout must double three times.
      if (isSlow) delayed.push({ envelope, dueMs: nodes.nowMs + 1_500 });
      return isSlow;
    };
    for (let ms = 0; ms < 20_000; ms += 20) {
      asks[1]!(`SET quick ${ms}`);
      nodes.advance(20);
      if (delayed.length === 0 || delayed[0]!.dueMs > nodes.nowMs) continue;
      const { from, bytes } = delayed.shift()!.envelope;
      nodes.nodes.get('n3')!.receive(from, bytes);
    }
    expect(asks[2]!('DBSIZE')).toBe(':601\r\n');
  });

  it('sends values of some megabytes, and thousands of keys, to a node that was partitioned', SLOW, () => {
    nodes.lost = ({ from, to }) => from === 'n3' || to === 'n3';
    const large = 'x'.repeat(3 << 20);
    asks[0]!(`SET large ${large}`);
    for (let i = 0; i < 5_000; i++) asks[1]!(`SET k${i} ${'v'.repeat(500)}`);
    nodes.advance(300);
    nodes.lost = () => false;
    nodes.advance(5_000);
    expect(asks[2]!('STRLEN large', 'DBSIZE', 'STRLEN k4999')).toBe(`:${large.length}\r\n:5001\r\n:500\r\n`);
    expect(asks[2]!('COTERIE CONVERGED')).toBe('');
    nodes.advance(100);
    expect(asks[2]!()).toBe(':0\r\n');
  });

  it('removes tombstones when every member has them, and not while one is down', SLOW, () => {
    asks[0]!('SET k v');
    nodes.advance(500);
    asks[0]!('DEL k');
    nodes.lost = ({ from, to }) => from === 'n3' || to === 'n3';
    nodes.advance(40_000);
    expect(asks[0]!('INFO')).toMatch(/name=mirror,.*tombstones=1,/);
    nodes.lost = () => false;
    nodes.advance(40_000);
    for (const ask of asks) expect(ask('INFO')).toMatch(/name=mirror,.*tombstones=0,/);
  });

  it('does not acknowledge a FLUSHDB that a reachable member has not fetched', () => {
    nodes.lost = without('n1n3', 'n2n3');
    asks[0]!('FLUSHDB');
    nodes.advance(6_000);
    expect(asks[0]!()).toMatch(/^-UNAVAILABLE .*n3/);
  });

  it('keeps the increments after FLUSHDB when a node that has missed the flush restarts the counter', () => {
    asks[2]!('INCR k');
    nodes.advance(1_000);
    nodes.lost = without('n1n3', 'n2n3');
    keyspaceOf(nodes, 'n1').flush();
    nodes.advance(100);
    asks[2]!('DEL k', 'INCR k', 'EXPIRE k 900');
    asks[0]!('INCRBY k 100', 'EXPIRE k 86400');
    nodes.lost = () => false;
    nodes.advance(2_000);
    for (const ask of asks) expect(ask('GET k', 'TTL k')).toMatch(/^\$3\r\n101\r\n:863\d\d/);
  });

  it('collects tombstones as fast as clients create them', SLOW, () => {
    const keyspace = keyspaceOf(nodes, 'n1');
    nodes.lost = () => true;
    for (let tick = 0; tick < 10; tick++) {
      for (let i = 0; i < 4_000; i++) asks[0]!(`DEL ${tick}:${i}`);
      keyspace.markStable(keyspace.summary.greatest);
      nodes.advance(20);
    }
    expect(keyspace.store.accounts.tombstoneCount).toBeLessThanOrEqual(4_000);
  });

  it('uses a survey whose writes arrive only after the next survey', SLOW, () => {
    nodes.lost = ({ to, bytes }) => to === 'n1' && bytes[0] === MessageType.mirror && bytes[2] === DELTA;
    asks[0]!('SET a v');
    asks[1]!('SET b v');
    nodes.advance(6_000);
    const blocked = nodes.lost;
    nodes.lost = envelope => blocked(envelope) || without('n2n3')(envelope);
    asks[2]!('SET c v');
    nodes.advance(6_000);
    const { base } = keyspaceOf(nodes, 'n1').summary;
    nodes.lost = without('n1n3', 'n2n3');
    nodes.advance(20_000);
    expect(asks[0]!('EXISTS b', 'EXISTS c')).toBe(':1\r\n:0\r\n');
    expect(keyspaceOf(nodes, 'n1').summary.base).toBeGreaterThan(base);
  });

  it('removes tombstones while the first member cannot reach another', SLOW, () => {
    nodes.lost = without('n1n3');
    asks[1]!('SET k v', 'DEL k');
    nodes.advance(90_000);
    for (const ask of asks) expect(ask('INFO')).toMatch(/name=mirror,.*tombstones=0,/);
  });

  it('gives its keys to a node that comes back without memory, which returns LOADING until then', () => {
    asks[0]!('SET k v');
    nodes.advance(500);
    nodes.kill('n3');
    nodes.advance(1_000);
    nodes.add('n3', WITH_MIRROR);
    nodes.linkAll();
    const isOfMirror = ({ bytes }: { bytes: Buffer }) => bytes[0] === MessageType.mirror;
    nodes.lost = isOfMirror;
    nodes.advance(1_000);
    const ask = asker(nodes, 'n3');
    expect(ask('GET k')).toBe('');
    nodes.advance(2_000);
    expect(ask()).toBe('-LOADING this node is copying the keys of database 2 from another node\r\n');
    expect(ask('GET k')).toBe('');
    nodes.lost = () => false;
    nodes.advance(1_000);
    expect(ask()).toBe('$1\r\nv\r\n');
  });

  it('lets a session that has moved to another node wait for what it has seen, and reports what is missing', () => {
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.mirror;
    asks[0]!('SET k v');
    asks[0]!('COTERIE SESSION');
    // No other node has the write, so the token is issued only after session-timeout.
    nodes.advance(1_100);
    const token = asks[0]!().split('\r\n')[1]!;
    expect(asks[1]!(`COTERIE SESSION ${token}`, 'GET k')).toBe('+OK\r\n');
    nodes.advance(2_000);
    expect(asks[1]!()).toBe('-STALE n2 lacks writes of n1 that this session has seen\r\n');
    asks[1]!('GET k');
    nodes.lost = () => false;
    nodes.advance(500);
    expect(asks[1]!()).toBe('$1\r\nv\r\n');
  });

  it('issues a token once another node has the writes that it covers, so that the session survives its node', () => {
    expect(asks[0]!('SET k v', 'COTERIE SESSION')).toBe('+OK\r\n');
    nodes.advance(300);
    const token = asks[0]!().split('\r\n')[1]!;
    nodes.kill('n1');
    const first = asks[1]!(`COTERIE SESSION ${token}`, 'GET k');
    nodes.advance(900);
    expect(first + asks[1]!()).toBe('+OK\r\n$1\r\nv\r\n');
  });

  it.each([
    ['KEYS *', '*1\r\n$1\r\nk\r\n'],
    ['DBSIZE', ':1\r\n'],
  ])('runs %s only once it has the writes of the session token', (command, reply) => {
    nodes.lost = without('n1n3', 'n2n3');
    asks[0]!('SET k v', 'COTERIE SESSION');
    nodes.advance(1_200);
    expect(asks[2]!(`COTERIE SESSION ${asks[0]!().split('\r\n')[1]}`, command)).toBe('+OK\r\n');
    nodes.advance(1_100);
    expect(asks[2]!(command)).toMatch(/^-UNAVAILABLE n3 lacks writes of n1/);
    nodes.lost = () => false;
    nodes.advance(1_000);
    expect(asks[2]!()).toBe(reply);
  });

  it('keeps pulling from other members while one cannot respond', SLOW, () => {
    nodes.lost = ({ from, to, bytes }) => from === 'n3' && to === 'n1' && bytes[0] === MessageType.mirror;
    for (let i = 10; i < 50; i++) {
      databaseOf(nodes, 'n1').gossip.pullFromAny();
      asks[1]!(`SET k ${i}`);
      nodes.advance(1_000);
      expect(asks[0]!('GET k')).toBe(`$2\r\n${i}\r\n`);
    }
  });

  it('has one copy on each node in CLUSTER SLOTS, INFO and COTERIE EXPLAIN', () => {
    asks[0]!('SET k v');
    nodes.advance(500);
    expect(asks[0]!('INFO')).toMatch(/name=mirror,policy=mirror,n=3,r=1,w=1/);
    asks[1]!('COTERIE EXPLAIN k');
    nodes.advance(100);
    expect(asks[1]!().match(/\r\nvalue\r\n/g)).toHaveLength(3);
  });
});

describe('A node on disk', () => {
  it('has its mirrored keys again after a restart, and sends what only it had', SLOW, () => {
    const onDisk = { keyspaces: [EVENTUAL, { ...MIRROR, durability: 'sync' as const }] };
    const nodes = three(onDisk);
    const ask = asker(nodes, 'n1');
    ask('SET old v');
    nodes.advance(500);
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.mirror;
    ask('SET new v', 'DEL old');
    nodes.advance(500);
    expect(ask()).toBe('+OK\r\n:1\r\n');
    nodes.kill('n1');
    nodes.lost = () => false;
    nodes.advance(1_000);
    nodes.add('n1', onDisk);
    nodes.linkAll();
    nodes.advance(3_000);
    expect(asker(nodes, 'n1')('GET new', 'GET old')).toBe('$1\r\nv\r\n$-1\r\n');
    expect(asker(nodes, 'n3')('GET new', 'GET old')).toBe('$1\r\nv\r\n$-1\r\n');
  });
});

describe('A node of a mirror keyspace', () => {
  it('ignores responses to requests of its previous process', SLOW, () => {
    const nodes = three(WITH_MIRROR);
    const late: Envelope[] = [];
    nodes.lost = envelope =>
      envelope.to === 'n3' &&
      envelope.bytes[0] === MessageType.mirror &&
      envelope.bytes[2] === DELTA &&
      late.push(envelope) > 0;
    asker(nodes, 'n1')('SET k v');
    nodes.advance(2_000);
    nodes.crash('n3');
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.mirror;
    const n3 = nodes.add('n3', WITH_MIRROR);
    nodes.linkAll();
    for (let turns = 0; turns < 400; turns++) {
      nodes.advance(20);
      if (n3.cluster !== undefined) for (const { from, bytes } of late) n3.receive(from, bytes);
    }
    expect(keyspaceOf(nodes, 'n3').isComplete).toBe(false);
  });

  it('accepts nothing from peers while its disk backlog is too large, and all of it later', SLOW, () => {
    const disk = { flushIntervalMs: 1_000, maxPendingBytes: 1 << 20 };
    const nodes = three({ disk, keyspaces: [EVENTUAL, { ...MIRROR, durability: 'batched' }] });
    const [first, third] = [asker(nodes, 'n1'), asker(nodes, 'n3')];
    nodes.drives.get('n3')!.isFull = true;
    for (let i = 0; i < 10; i++) {
      first(`SET k${i} ${'x'.repeat(600_000)}`);
      nodes.advance(1_000);
    }
    expect(third('DBSIZE')).toBe(':2\r\n');
    nodes.drives.get('n3')!.isFull = false;
    nodes.advance(5_000);
    expect(third('DBSIZE')).toBe(':10\r\n');
  });

  it('does not repeatedly request a write with a future timestamp', SLOW, () => {
    const nodes = three(WITH_MIRROR);
    const { store, summary } = keyspaceOf(nodes, 'n1');
    const stamp = stampAt(1_800_000_000_000 + 3_600_000);
    const record = { dot: { actor: 0, stamp }, value: Buffer.from('v'), vector: new Map(), expiry: undefined };
    const later = summary.copy();
    later.raise(0, stamp);
    const status = {
      sender: { summary: later, isComplete: true },
      progress: { position: END_OF_KEYS, summary: later },
    };
    runAllSteps(keyspaceOf(nodes, 'n1').mergeDelta([{ key: Buffer.from('k'), record }], status, false));
    expect(store.accounts.keyCount).toBe(1);
    nodes.advance(20_000);
    const warnings = nodes.logged.filter(event => event.includes('a timestamp from the future'));
    expect(warnings.length).toBeGreaterThan(0);
    expect(warnings.length).toBeLessThan(10);
  });

  it('acknowledges its writes within a few event-loop iterations while it leaves the cluster', SLOW, () => {
    const nodes = three(WITH_MIRROR);
    const ask = asker(nodes, 'n3');
    client(nodes.nodes.get('n3')!).execute('COTERIE NODE LEAVE');
    while (nodes.nodes.get('n3')!.member.ringChanges!.ringStatusOf('n3') !== 'leaving') nodes.advance(20);
    nodes.lost = ({ bytes }) => bytes[0] !== MessageType.mirror;
    for (let i = 0; i < 10; i++) {
      ask(`SET k${i} v`);
      nodes.advance(100);
      expect(ask()).toBe('+OK\r\n');
    }
  });
});

describe('A node whose join can still be cancelled', SLOW, () => {
  it.each(['SET k v', 'FLUSHDB'])('acknowledges %s only once an established member has it', command => {
    const nodes = new LinkedNodes(WITH_MIRROR);
    // The slots of database 0 never arrive.
    const isTransfer = ({ bytes }: Envelope): boolean =>
      ![MessageType.control, MessageType.mirror].some(type => type === bytes[0]);
    nodes.lost = isTransfer;
    const joiner = nodes.start('n4');
    nodes.connect('n4');
    nodes.advance(5_000);
    expect(joiner.cluster!.topology.change?.phase).toBe('merge');
    const writer = nodes.client('n4', 'SELECT 2');
    expect(writer.call(command)).toBe('+OK');
    nodes.disconnect('n4');
    expect(writer.call(command)).toMatch(/^-UNAVAILABLE/);
    // The retry changes nothing, but its reply would confirm the first attempt.
    for (let i = 0; i < 2; i++) expect(writer.call('HSETNX h f v')).toMatch(/^-UNAVAILABLE/);
  });
});

describe('A node that leaves with a mirror keyspace', SLOW, () => {
  const hasLeft = (nodes: Nodes, name: string): boolean => nodes.nodes.get(name)!.member.ringChanges!.hasLeft;

  /** The numbers of keys that n1 and n2 load from their disks. */
  function keysAfterPowerCut(nodes: Nodes, options: Partial<NodeOptions>): readonly number[] {
    for (const name of ['n1', 'n2', 'n3']) nodes.kill(name);
    for (const name of ['n1', 'n2']) nodes.add(name, options);
    nodes.advance(1_000);
    return ['n1', 'n2'].map(name => keyspaceOf(nodes, name).store.accounts.keyCount);
  }

  it('acknowledges a write only once it is on the disk of a member that stays', () => {
    const options = { keyspaces: [EVENTUAL, { ...MIRROR, durability: 'sync' } as const] };
    const nodes = three(options);
    const ask = asker(nodes, 'n3');
    client(nodes.nodes.get('n3')!).execute('COTERIE NODE LEAVE');
    while (!databaseOf(nodes, 'n3').departure.isLeaving) nodes.advance(20);
    nodes.lost = ({ bytes }) => bytes[0] !== MessageType.mirror;
    let reply = ask('SET k v');
    for (; reply === ''; reply = ask()) nodes.advance(20);
    expect(reply).toBe('+OK\r\n');
    expect(keysAfterPowerCut(nodes, options)).toContain(1);
  });

  it('counts its writes as handed off only once they are on the disk of a member that stays', () => {
    const options = { keyspaces: [EVENTUAL, { ...MIRROR, durability: 'batched' } as const] };
    const nodes = three(options);
    nodes.lost = without('n1n3', 'n2n3');
    asker(nodes, 'n3')('SET k v');
    client(nodes.nodes.get('n3')!).execute('COTERIE NODE LEAVE');
    nodes.advance(3_000);
    nodes.lost = ({ bytes }) => bytes[0] !== MessageType.mirror;
    for (let i = 0; i < 100 && !databaseOf(nodes, 'n3').departure.isHandedOff; i++) nodes.advance(20);
    expect(databaseOf(nodes, 'n3').departure.isHandedOff).toBe(true);
    expect(keysAfterPowerCut(nodes, options)).toContain(1);
  });

  it('serves no reads from its frozen copy once it has left', () => {
    const nodes = three(WITH_MIRROR);
    const ask = asker(nodes, 'n3');
    ask('SET k v');
    client(nodes.nodes.get('n3')!).execute('COTERIE NODE LEAVE');
    while (!hasLeft(nodes, 'n3')) nodes.advance(100);
    for (const read of ['GET k', 'EXISTS k', 'TTL k'])
      expect(ask(read)).toBe('-UNAVAILABLE this node has left the cluster\r\n');
  });

  it('departs while clients keep writing to it and to the others', () => {
    const nodes = three(WITH_MIRROR);
    const asks = ['n1', 'n2', 'n3'].map(name => asker(nodes, name));
    nodes.areSlow = true;
    client(nodes.nodes.get('n1')!).execute('COTERIE NODE LEAVE n3');
    for (let i = 0; i < 1_000 && !hasLeft(nodes, 'n3'); i++) {
      asks[0]!(`SET a${i} v`);
      asks[1]!(`SET b${i} v`);
      asker(nodes, 'n3')(`SET c${i} v`);
      nodes.advance(20);
    }
    expect(hasLeft(nodes, 'n3')).toBe(true);
  });

  it('does not count another leaving node as a copy of its writes', () => {
    const nodes = three(WITH_MIRROR);
    const [first, third] = [asker(nodes, 'n1'), asker(nodes, 'n3')];
    nodes.lost = without('n1n2', 'n1n3');
    expect(third('SET before v')).toBe('+OK\r\n');
    for (const name of ['n2', 'n3']) client(nodes.nodes.get('n1')!).execute(`COTERIE NODE LEAVE ${name}`);
    while (nodes.nodes.get('n3')!.member.ringChanges!.ringStatusOf('n3') === 'member') nodes.advance(20);
    third('SET during v');
    nodes.advance(10_000);
    expect(third()).toMatch(/^-UNAVAILABLE/);
    nodes.lost = () => false;
    nodes.advance(5_000);
    expect([hasLeft(nodes, 'n2'), hasLeft(nodes, 'n3'), first('EXISTS before')]).toEqual([true, true, ':1\r\n']);
  });
});

describe('What a node of a mirror keyspace knows of others', SLOW, () => {
  let nodes: Nodes;

  beforeEach(() => {
    nodes = three(WITH_MIRROR);
  });

  function restart(name: string, options = WITH_MIRROR): void {
    nodes.crash(name);
    nodes.advance(1_000);
    nodes.add(name, options);
    nodes.linkAll();
  }

  it('does not include what it has written since it got all keys from them', () => {
    asker(nodes, 'n1')('SET k v');
    nodes.advance(1_000);
    restart('n3');
    while (nodes.nodes.get('n3')!.cluster === undefined) nodes.advance(20);
    while (!keyspaceOf(nodes, 'n3').isComplete) nodes.advance(20);
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.mirror;
    expect(asker(nodes, 'n3')('SET k2 v', 'COTERIE SESSION')).toBe('+OK\r\n');
  });

  it('includes the writes of a new process whose clock is behind, but within the allowed skew', SLOW, () => {
    const slow = { ...WITH_MIRROR, maxClockDriftMs: 60_000 };
    nodes = three(slow);
    asker(nodes, 'n1')('SET k v');
    nodes.advance(40_000);
    nodes.wallOffsetsMs.set('n3', -40_000);
    restart('n3', slow);
    nodes.advance(3_000);
    expect(asker(nodes, 'n3')('SET k2 v', 'GET k')).toBe('+OK\r\n$1\r\nv\r\n');
    nodes.advance(3_000);
    expect(asker(nodes, 'n1')('GET k2')).toBe('$1\r\nv\r\n');
  });

  it('is discarded with their processes', () => {
    const ask = asker(nodes, 'n1');
    ask('SET k v');
    nodes.advance(1_000);
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.mirror;
    restart('n2');
    restart('n3');
    nodes.advance(1_000);
    expect(ask()).toBe('');
    expect(ask('COTERIE SESSION')).toBe('');
  });

  it('delivers a later expiry to a node that has dropped the expired value, and its tombstone', () => {
    const [first, second] = [asker(nodes, 'n1'), asker(nodes, 'n2')];
    first('SET k v PX 40000');
    nodes.advance(39_900);
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.mirror;
    expect(second('EXPIRE k 100')).toBe(':1\r\n');
    nodes.advance(10_000);
    // Version 0.3.0 collects the tombstone without waiting for the other members.
    keyspaceOf(nodes, 'n1').store.clear();
    nodes.lost = () => false;
    nodes.advance(1_000);
    expect([first('GET k'), second('GET k')]).toEqual(Array(2).fill('$1\r\nv\r\n'));
  });
});

describe('A mirror keyspace with a member down', SLOW, () => {
  it.each(['DEL missing$', 'HDEL h missing$', 'HDEL missing$ f'])(
    'keeps the tombstones of %s within maxmemory',
    line => {
      const maxMemoryBytes = 40_000;
      const nodes = three({ keyspaces: [EVENTUAL, { ...MIRROR, maxMemoryBytes }] });
      nodes.lost = without('n1n3', 'n2n3');
      const ask = asker(nodes, 'n1');
      for (let i = 0; i < 2_000; i++) ask(line.replace('$', String(i)));
      const { store, collections } = keyspaceOf(nodes, 'n1');
      expect(store.memory.usedBytes + collections.usedBytes).toBeLessThan(maxMemoryBytes / 2);
      expect(ask('SET k v')).toBe('+OK\r\n');
    },
  );
});
