import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import type { Disk } from '../../src/lib/ports/disk.ts';
import type { SpaceAccount } from '../../src/lib/ports/space-account.ts';
import type { SimulatedDisk } from '../../src/sim/disk/simulated-disk.ts';
import type { StrongKeyspace } from '../../src/strong/keyspace/strong-keyspace.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../dynamo/test-network.ts';
import { groupSeenBy, STRONG } from '../strong/strong-nodes.ts';
import { SLOW } from '../support/long.ts';
import { type Client, LinkedNodes } from './linked-nodes.ts';

const PLENTY = 2 ** 40;
const NAMES = ['n1', 'n2', 'n3'];
const VALUE = 'v'.repeat(10_000);
const IN_MEMORY: KeyspacePolicy = { ...STRONG, db: 4, name: 'memory' };
const KEYSPACES: readonly KeyspacePolicy[] = [
  ...[EVENTUAL, QUORUM, MIRROR, STRONG].map(
    policy => ({ ...policy, durability: 'sync', ...(policy.db < 2 && { coordinator: 'first' as const }) }) as const,
  ),
  IN_MEMORY,
];

const noSpaceOn = (names: string): string =>
  `-MISCONF No disk space for this write on ${names}: delete keys or enlarge the volume of data-dir`;

/** The replicas of a strong keyspace do not know which nodes are full. */
const OVER_QUOTA = '-MISCONF No disk space for this write: delete keys or enlarge the volume of data-dir';

class TestSpace implements SpaceAccount {
  roomBytes = PLENTY;
  rewriteBytes = PLENTY;
  spareBytes = PLENTY;
  isReclaiming = false;
  fittingBytes = PLENTY;
  owedBytes = 0;

  fits(bytes: number): boolean {
    return bytes <= this.fittingBytes;
  }

  owe(bytes: number): void {
    this.owedBytes = bytes;
  }

  earmark(): void {}

  setLiveBytes(): void {}

  set(roomBytes: number, fittingBytes = PLENTY): void {
    this.roomBytes = roomBytes;
    this.rewriteBytes = 3 * roomBytes;
    this.spareBytes = roomBytes;
    this.fittingBytes = fittingBytes;
  }
}

const spaces = new WeakMap<object, TestSpace>();

class SmallNodes extends LinkedNodes {
  constructor(count: number, ...dbs: readonly number[]) {
    super({ keyspaces: KEYSPACES.filter(({ db }) => db === 0 || dbs.includes(db)) }, undefined, count);
  }

  override diskOf(name: string): Disk {
    const disk = super.diskOf(name) as SimulatedDisk;
    disk.space = this.space(name);
    return disk;
  }

  /** It belongs to the drive, and so outlives a process. */
  space(name: string): TestSpace {
    const drive = this.drives.get(name)!;
    if (!spaces.has(drive)) spaces.set(drive, new TestSpace());
    return spaces.get(drive)!;
  }

  /** Sets the room of these nodes, and lets them report it. */
  limit(names: readonly string[], roomBytes: number, fittingBytes = PLENTY): void {
    for (const name of names) this.space(name).set(roomBytes, fittingBytes);
    this.advance(200);
  }

  get leader(): string {
    return groupSeenBy(this, [...this.nodes.keys()][0]!).leader!;
  }

  get followers(): readonly string[] {
    return NAMES.filter(name => name !== this.leader);
  }

  lastIndexOn(name: string): number {
    return groupSeenBy(this, name).lastEntry.index;
  }

  untilCaughtUp(name: string): void {
    this.advanceUntil(() => this.lastIndexOn(name) === this.lastIndexOn(this.leader), 20, 20_000);
  }

  /** @param loaded is called before the node has links. */
  restart(name: string, loaded?: () => void): void {
    this.crash(name);
    this.start(name);
    this.advanceUntil(() => !this.node(name).member.isLoading);
    loaded?.();
    this.connect(name);
    this.advance(2_000);
  }
}

function setKeys(client: Client, count: number, prefix = 'k'): void {
  for (let i = 0; i < count; i++) expect(client.call(`SET ${prefix}${i} ${VALUE}`)).toBe('+OK');
}

describe.for([1, 3])('%d full nodes', count => {
  const names = NAMES.slice(0, count);
  const options = count === 1 ? {} : SLOW;

  it.for([0, 1, 2, 3])('refuse growth in database %d, do all else, and resume', options, db => {
    const nodes = new SmallNodes(count, db, 4);
    const client = nodes.client('n1', `SELECT ${db}`, 'MSET a 1 b 2 c 3', 'SADD s x', 'HSET h f 1');
    nodes.limit(names, 0);
    const refused = noSpaceOn(db === 2 ? 'n1' : names.join(', '));
    for (const write of ['SET a 2', 'MSET x 1 y 2', 'INCR a', 'APPEND a 1', 'HSET h g 1', 'SADD s y'])
      expect(client.call(write), write).toBe(refused);
    expect(client.pipeline(['MULTI', 'DEL {a}x', 'SET a 2', 'EXEC'])).toContain(refused);
    expect(client.call(`EVAL "return redis.call('set', KEYS[1], 2)" 1 a`)).toContain(db === 3 ? OVER_QUOTA : refused);
    expect(client.pipeline(['SET a 2', 'DEL b', 'GET a'])).toBe(`${refused} :1 $1 1`);
    expect(client.call(`EVAL "return redis.call('del', KEYS[1])" 1 c`)).toBe(':1');
    expect(client.pipeline(['SPOP s', 'HDEL h f', 'EXPIRE a 100', 'FLUSHDB'])).toBe('$1 x :1 :1 +OK');
    expect(nodes.client('n1', 'SELECT 4').call('SET a 1')).toBe('+OK');

    nodes.limit(names, PLENTY);
    expect(client.call('SET a 3')).toBe('+OK');
  });

  it.for([0, 1, 2, 3])('let a write to database %d wait for reclaimed space, and judge it again', options, db => {
    const nodes = new SmallNodes(count, db);
    const client = nodes.client('n1', `SELECT ${db}`);
    for (const [roomBytes, reply] of [
      [PLENTY, /^\+OK$/],
      [5_000, /^-MISCONF No disk space/],
    ] as const) {
      for (const name of names) nodes.space(name).isReclaiming = true;
      nodes.limit(names, PLENTY, 5_000);
      client.send(`SET k ${VALUE}`);
      nodes.advance(1_500);
      expect(client.received()).toBe('');
      nodes.limit(names, roomBytes, 5_000);
      for (const name of names) nodes.space(name).isReclaiming = false;
      nodes.limit(names, roomBytes, roomBytes);
      expect(client.received()).toMatch(reply);
    }
  });
});

it('reports its room, and logs once when it is full and once when it has room', () => {
  const nodes = new SmallNodes(1);
  const client = nodes.client('n1');
  for (const roomBytes of [0, 100, 0]) nodes.limit(['n1'], roomBytes);
  expect(client.call('INFO persistence')).toContain('aof_last_write_status:ok disk_room_bytes:0 disk_full:1');
  nodes.limit(['n1'], 2_000_000);
  expect(client.call('INFO persistence')).toContain('disk_room_bytes:2000000 disk_full:0');
  expect(nodes.logged.filter(line => line.includes('the data directory'))).toEqual([
    expect.stringContaining('is full'),
    expect.stringContaining('has room again'),
  ]);
});

it.for([0, 2, 3])('refuses a deletion in database %d at once if nothing more can be logged', db => {
  const nodes = new SmallNodes(1, db);
  const client = nodes.client('n1', `SELECT ${db}`, 'SET k 1');
  nodes.limit(['n1'], 0, 0);
  expect(client.pipeline(['DEL k', 'GET k'])).toBe(`${noSpaceOn('n1')} $1 1`);
});

it.for([0, 2])('pauses active expiry in database %d while the disk reclaims space', db => {
  const nodes = new SmallNodes(1, db);
  nodes.client('n1', `SELECT ${db}`, 'SET k 1 PX 500');
  const storedKeys = (): number => nodes.node('n1').cluster!.databaseOf(db)!.describe().keys;
  nodes.space('n1').isReclaiming = true;
  nodes.limit(['n1'], 0, 0);
  nodes.advance(2_000);
  expect(storedKeys()).toBe(1);
  nodes.limit(['n1'], 0, 1_000);
  nodes.advanceUntil(() => storedKeys() === 0);
});

it.for([0, 2, 3])('counts what a short command writes in database %d', db => {
  const nodes = new SmallNodes(1, db);
  const client = nodes.client('n1', `SELECT ${db}`);
  expect(client.call('SETRANGE k 8000000 x')).toBe(':8000001');
  // A strong keyspace writes a changed value once, and the room is a third of the space.
  nodes.limit(['n1'], db === 3 ? 2_000_000 : 6_000_000);
  for (const write of ['APPEND k x', 'SETBIT {k}2 80000000 1', 'COPY k {k}2'])
    expect(client.call(write), write).toBe(db === 3 ? OVER_QUOTA : noSpaceOn('n1'));
  expect(client.call('APPEND small x')).toBe(':1');
});

it('blames the disk for a script that it has restricted, although it has room again by the reply', () => {
  const nodes = new SmallNodes(1, 3);
  const client = nodes.client('n1', 'SELECT 3');
  nodes.limit(['n1'], 0);
  client.send(`EVAL "return redis.call('set', KEYS[1], 'v')" 1 k`);
  nodes.limit(['n1'], PLENTY);
  expect(client.received()).toMatch(/^-MISCONF/);
});

it.for([0, 2])('lets an expiry in database %d wait until its value can be logged again', db => {
  const nodes = new SmallNodes(1, db);
  const client = nodes.client('n1', `SELECT ${db}`, `SET k ${VALUE}`, 'SET small 1');
  nodes.limit(['n1'], 0, 1_000);
  expect(client.pipeline(['EXPIRE k 100', 'EXPIRE small 100'])).toBe(`${noSpaceOn('n1')} :1`);
  expect(client.pipeline(['MULTI', 'EXPIRE k 100', 'EXEC'])).toContain(noSpaceOn('n1'));
  nodes.space('n1').isReclaiming = true;
  client.send('EXPIRE k 100');
  nodes.advance(500);
  expect(client.received()).toBe('');
  nodes.limit(['n1'], 0, 5_000);
  expect(client.received()).toBe(':1');
});

it('refuses an expiry that would turn a small hash into a record per field', () => {
  const nodes = new SmallNodes(1);
  const client = nodes.client('n1', 'HSET h a 1 b 2');
  nodes.limit(['n1'], 0);
  expect(client.pipeline(['HEXPIRE h 100 FIELDS 1 a', 'EXPIRE h 100'])).toBe(`${noSpaceOn('n1')} :1`);
});

it.for([0, 2])('refuses the expiry of a collection in database %d if nothing more can be logged', db => {
  const nodes = new SmallNodes(1, db);
  const client = nodes.client('n1', `SELECT ${db}`, 'HSET h a 1');
  nodes.limit(['n1'], 0, 0);
  expect(client.pipeline(['EXPIRE h 100', 'TTL h'])).toBe(`${noSpaceOn('n1')} :-1`);
});

it.for([0, 2])('lets the deletion of a collection in database %d wait until its fields can be logged', db => {
  const nodes = new SmallNodes(1, db);
  const members = Array.from({ length: 100 }, (_, i) => `m${i}`).join(' ');
  const client = nodes.client('n1', `SELECT ${db}`, `SADD s ${members}`);
  nodes.limit(['n1'], 0, 1_000);
  expect(client.pipeline(['DEL s', 'SREM s m0', 'SCARD s'])).toBe(`${noSpaceOn('n1')} :1 :99`);
  nodes.space('n1').isReclaiming = true;
  client.send('DEL s');
  nodes.advance(500);
  expect(client.received()).toBe('');
  nodes.limit(['n1'], 0, 10_000);
  expect(client.received()).toBe(':1');
});

describe('a strong keyspace', () => {
  it('moves its leadership away from a full node', () => {
    const nodes = new SmallNodes(3, 3);
    const { leader } = nodes;
    const client = nodes.client(leader, 'SELECT 3');
    nodes.limit([leader], 0, 100);
    setKeys(client, 3);
    expect(nodes.leader).not.toBe(leader);
  });

  it('moves it for a write that only the others have room for', () => {
    const nodes = new SmallNodes(3, 3);
    nodes.limit([nodes.leader], 5_000, 5_000);
    setKeys(nodes.client(nodes.followers[0]!, 'SELECT 3'), 1);
  });

  it('refuses growth before it is logged if the majority is full or down', () => {
    const nodes = new SmallNodes(3, 3);
    const { leader, followers } = nodes;
    const client = nodes.client(leader, 'SELECT 3', 'SET k 1');
    nodes.limit([followers[0]!], 0);
    nodes.crash(followers[1]!);
    nodes.advance(100);
    const last = nodes.lastIndexOn(leader);
    expect(client.call('SET k 2')).toBe(noSpaceOn(followers[0]!));
    expect(nodes.lastIndexOn(leader)).toBe(last);
    expect(client.call('DEL k')).toBe(':1');
  });

  it('drops an entry that only its leader could take, so that deletions go on', () => {
    const nodes = new SmallNodes(3, 3);
    const { leader, followers } = nodes;
    const client = nodes.client(leader, 'SELECT 3', 'SET k 1');
    // The reports have not arrived yet.
    for (const name of followers) nodes.space(name).set(0, 1_000);
    expect(client.call(`SET large ${VALUE}`)).toBe(noSpaceOn(followers.join(', ')));
    expect(client.pipeline(['DEL k', 'EXISTS large'])).toBe(':1 :0');
  });

  it('refuses a queued write once the room is gone, and runs the deletion behind it', () => {
    const nodes = new SmallNodes(1, 3);
    const client = nodes.client('n1', 'SELECT 3', 'SET k 1');
    nodes.defersSoon = true;
    client.sendTogether(['SET k 2', 'DEL k']);
    nodes.limit(['n1'], 0);
    expect(client.received()).toBe(`${noSpaceOn('n1')} :1`);
  });

  it('logs deletions in batches that the reserve can take, and refuses a larger one', () => {
    const nodes = new SmallNodes(1, 3);
    const clients = Array.from({ length: 20 }, () => nodes.client('n1', 'SELECT 3'));
    nodes.limit(['n1'], 0, 100_000);
    nodes.defersSoon = true;
    for (const client of clients) client.send(`DEL ${VALUE}`);
    nodes.advance(1_000);
    expect(clients.map(client => client.received())).toEqual(clients.map(() => ':0'));
    expect(clients[0]!.call(`DEL${` ${VALUE}`.repeat(20)}`)).toBe(noSpaceOn('n1'));
  });

  it('lets later writes wait while the changes of a short command wait for reclaimed space', () => {
    const nodes = new SmallNodes(1, 3);
    const client = nodes.client('n1', 'SELECT 3');
    nodes.space('n1').isReclaiming = true;
    nodes.limit(['n1'], 10_000_000, 1_000);
    expect(client.pipeline(['SETRANGE k 999999 x', 'STRLEN k'])).toBe(':1000000 :1000000');
    client.send('SET other 1');
    nodes.advance(500);
    expect([client.received(), nodes.space('n1').owedBytes]).toEqual(['', 0]);
    nodes.limit(['n1'], 10_000_000);
    expect(client.received()).toBe('+OK');
    nodes.restart('n1');
    expect(nodes.client('n1', 'SELECT 3').call('STRLEN k')).toBe(':1000000');
  });

  it('ends such a wait when the room shrinks, although other writes keep the disk reclaiming', () => {
    const nodes = new SmallNodes(1, 3);
    const client = nodes.client('n1', 'SELECT 3');
    nodes.space('n1').isReclaiming = true;
    nodes.limit(['n1'], 8 << 20, 1_000);
    client.send(`SET k ${VALUE}`);
    nodes.advance(1_000);
    expect(client.received()).toBe('');
    nodes.limit(['n1'], 1_000, 1_000);
    expect(client.received()).toBe(noSpaceOn('n1'));
  });

  it('counts the value that a new expiry logs again', () => {
    const nodes = new SmallNodes(1, 3);
    const client = nodes.client('n1', 'SELECT 3', `SET large ${VALUE.repeat(60)}`, 'SET small 1');
    nodes.limit(['n1'], 0, 100_000);
    expect(client.pipeline(['EXPIRE large 100', 'EXPIRE small 100', 'TTL large'])).toBe(`${OVER_QUOTA} :1 :-1`);
    nodes.limit(['n1'], 0, 300_000);
    nodes.space('n1').rewriteBytes = 700_000;
    expect(client.call('EXPIRE large 100')).toBe(':1');
  });

  it('removes expired keys in entries that the reserve can take', () => {
    const nodes = new SmallNodes(1, 3);
    const client = nodes.client('n1', 'SELECT 3');
    client.pipeline(Array.from({ length: 300 }, (_, i) => `SET ${'k'.repeat(1_000)}${i} 1 PX 1000`));
    nodes.space('n1').set(0, 100_000);
    nodes.space('n1').spareBytes = -1;
    nodes.advanceUntil(() => client.call('DBSIZE') === ':0', 100, 10_000);
  });

  it('compacts its log early when the disk is short', () => {
    const nodes = new SmallNodes(3, 3);
    const storedLog = (): number => {
      const { last, snapshot } = raftOf(nodes, 'n1').log;
      return last - snapshot.index;
    };
    setKeys(nodes.client('n1', 'SELECT 3'), 30);
    nodes.advance(200);
    expect(storedLog()).toBeGreaterThanOrEqual(30);
    nodes.space('n1').spareBytes = -1;
    nodes.advance(200);
    expect(storedLog()).toBe(0);
  });
});

function raftOf(nodes: SmallNodes, name: string) {
  return (nodes.node(name).cluster!.databaseOf(3) as StrongKeyspace).shards.root.group.raft!;
}

describe('a follower that cannot take the next entry', () => {
  function stuckFollower(): { nodes: SmallNodes; stuck: string; client: Client; lastIndex: number } {
    const nodes = new SmallNodes(3, 3);
    const stuck = nodes.followers[0]!;
    const client = nodes.client(nodes.leader, 'SELECT 3');
    setKeys(client, 100);
    nodes.limit([stuck], 0, 1_000);
    const lastIndex = nodes.lastIndexOn(stuck);
    setKeys(client, 5, 'later');
    nodes.advance(500);
    return { nodes, stuck, client, lastIndex };
  }

  it('logs nothing, is sent nothing, serves its clients, and catches up when it has space', () => {
    const { nodes, stuck, lastIndex } = stuckFollower();
    let largest = 0;
    nodes.lost = ({ to, bytes }) => {
      if (to === stuck) largest = Math.max(largest, bytes.length);
      return false;
    };
    nodes.advance(1_000);
    expect(largest).toBeLessThan(VALUE.length);
    const own = nodes.client(stuck, 'SELECT 3');
    expect(own.call('STRLEN later4')).toBe(':10000');
    expect(own.call('SET own 1')).toBe('+OK');
    expect(nodes.lastIndexOn(stuck)).toBe(lastIndex);
    nodes.limit([stuck], PLENTY);
    nodes.untilCaughtUp(stuck);
  });

  it('leaves the writes of its clients to other voters while its room may end before their entry', () => {
    const nodes = new SmallNodes(3, 3);
    const small = nodes.followers[0]!;
    // The room is enough for the write, but gone when its entry arrives.
    nodes.limit([small], 10 * VALUE.length, 0);
    expect(nodes.client(small, 'SELECT 3').call(`SET k ${VALUE}`)).toBe('+OK');
  });

  it('still votes', () => {
    const { nodes, stuck } = stuckFollower();
    const other = nodes.followers.find(name => name !== stuck)!;
    nodes.crash(nodes.leader);
    nodes.advanceUntil(() => groupSeenBy(nodes, other).leader === other, 20, 10_000);
  });

  it('returns by a snapshot after a flush', () => {
    const { nodes, stuck, client } = stuckFollower();
    client.pipeline(['FLUSHDB', 'SET k 1']);
    nodes.untilCaughtUp(stuck);
    expect(nodes.client(stuck, 'SELECT 3', 'READONLY').call('MGET k k0')).toBe('*2 $1 1 $-1');
  });

  it.for([false, true])(
    'deletes its keys for the snapshot of less data; with a restart meanwhile: %s',
    SLOW,
    restarts => {
      const { nodes, stuck, client } = stuckFollower();
      const { id } = raftOf(nodes, stuck);
      for (let i = 40; i < 100; i++) client.call(`DEL k${i}`);
      nodes.advanceUntil(() => raftOf(nodes, stuck).log.isDiscarded, 20, 10_000);
      nodes.advance(200);
      if (restarts) nodes.restart(stuck, () => expect(raftOf(nodes, stuck).log.isDiscarded).toBe(true));
      expect(raftOf(nodes, stuck).log.last).toBe(0);
      expect(raftOf(nodes, stuck).log.floor).toBeDefined();
      nodes.limit([stuck], PLENTY);
      nodes.untilCaughtUp(stuck);
      nodes.restart(stuck);
      expect(raftOf(nodes, stuck).id).toBe(id);
      expect(nodes.client(stuck, 'SELECT 3', 'READONLY').call('EXISTS k39 k40 later4')).toBe(':2');
    },
  );
});

describe('one full replica', () => {
  it.for([0, 1])('leaves database %d to the other owners, takes deletions, and catches up', db => {
    const nodes = new SmallNodes(3, db);
    const client = nodes.client('n1', `SELECT ${db}`);
    const storedKeys = (): number => nodes.node('n1').cluster!.databaseOf(db)!.describe().keys;
    setKeys(client, 10, 'old');
    nodes.limit(['n1'], 0, 100);
    setKeys(client, 20);
    for (let i = 0; i < 20; i++) expect(client.call(`STRLEN k${i}`)).toBe(':10000');
    for (let i = 0; i < 5; i++) expect(client.call(`DEL old${i}`)).toBe(':1');
    nodes.advance(100);
    expect(storedKeys()).toBe(5);
    expect(client.call('COTERIE SYNC')).toContain('was not merged');
    nodes.limit(['n1'], PLENTY);
    nodes.advanceUntil(() => storedKeys() === 25);
  });

  it('does not list or count the keys alone while the other owners are slow', () => {
    const nodes = new SmallNodes(3);
    const client = nodes.client('n1');
    nodes.limit(['n1'], 0, 0);
    setKeys(client, 1);
    for (const [line, reply] of [
      ['DBSIZE', ':1'],
      ['KEYS *', '*1 $2 k0'],
    ] as const) {
      const untilMs = nodes.nowMs + 200;
      nodes.lost = ({ to }) => to === 'n1' && nodes.nowMs < untilMs;
      expect(client.call(line)).toBe(reply);
    }
  });

  it('leaves a quorum read to the other owners if the value does not fit', () => {
    const nodes = new SmallNodes(3, 1);
    nodes.limit(['n1'], 0, 0);
    setKeys(nodes.client('n2', 'SELECT 1'), 5);
    nodes.limit(['n1'], 5_000, 5_000);
    const client = nodes.client('n1', 'SELECT 1');
    for (let i = 0; i < 5; i++) expect(client.call(`STRLEN k${i}`)).toBe(':10000');
    expect(client.call('EXISTS k0 k1 k2')).toBe(':3');
  });

  it('coordinates the write that fills it, if other owners have room', () => {
    const nodes = new SmallNodes(3);
    nodes.limit(['n1'], 100);
    setKeys(nodes.client('n1'), 10);
  });

  it('and another fail a write at W = 2, but not at W = 1', () => {
    const nodes = new SmallNodes(3, 1);
    nodes.limit(['n1', 'n2'], 0, 0);
    nodes.restart('n2');
    expect(nodes.client('n3', 'SELECT 1').call('SET k 1')).toBe(noSpaceOn('n1, n2'));
    setKeys(nodes.client('n1'), 10);
  });

  it('of a mirror takes no values, but deletions and flushes, and catches up', () => {
    const nodes = new SmallNodes(3, 2);
    const [full, other] = [nodes.client('n1', 'SELECT 2'), nodes.client('n2', 'SELECT 2')];
    const receives = (line: string, reply: string): void =>
      nodes.advanceUntil(() => full.call(line) === reply, 20, 10_000);
    other.call('MSET a 1 b 2');
    receives('DBSIZE', ':2');
    nodes.limit(['n1'], 0, 0);
    other.pipeline(['SET c 3', 'DEL a']);
    receives('MGET a b c', '*3 $-1 $1 2 $-1');
    expect(other.pipeline(['FLUSHDB', 'SET d 4'])).toBe('+OK +OK');
    nodes.advance(2_000);
    expect(full.call('DBSIZE')).toBe(':0');
    expect(nodes.logged.filter(line => line.includes('a mirror keyspace is stale'))).toHaveLength(1);
    expect(nodes.space('n1').owedBytes).toBeGreaterThan(0);
    nodes.limit(['n1'], PLENTY);
    receives('MGET a b c d', '*4 $-1 $-1 $-1 $1 4');
    expect(other.call('COTERIE CONVERGED')).toBe(':0');
  });
});

describe('a copy for an export', () => {
  function isCopied(nodes: SmallNodes, name: string): boolean {
    let result: boolean | undefined;
    (nodes.node(name).cluster!.databaseOf(3) as StrongKeyspace).copy(copy => {
      result = copy !== undefined;
      copy?.end();
    });
    nodes.advanceUntil(() => result !== undefined);
    return result!;
  }

  it.for([1, 3])('is made on one of %d voters while its disk is failing', count => {
    const nodes = new SmallNodes(count, 3);
    const client = nodes.client('n1', 'SELECT 3', 'SET k 1');
    nodes.drives.get('n1')!.isFull = true;
    client.call('SET k 2');
    nodes.advance(2_000);
    expect(client.call('INFO persistence')).toContain('aof_last_write_status:err');
    expect(isCopied(nodes, 'n1')).toBe(true);
  });

  it('is made on a follower that is stuck', () => {
    const nodes = new SmallNodes(3, 3);
    const stuck = nodes.followers[0]!;
    nodes.limit([stuck], 0, 0);
    nodes.client(nodes.leader, 'SELECT 3', 'SET k 1');
    expect(isCopied(nodes, stuck)).toBe(true);
  });
});
