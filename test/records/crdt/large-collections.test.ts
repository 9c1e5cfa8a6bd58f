// @module-tag slow
// @module-tag heavy

import { describe, expect, it, vi } from 'vitest';
import { transactionOf } from '../../../src/commands/core/key-operation.ts';
import { knownCommand } from '../../../src/commands/execution/command-lookup.ts';
import { AntiEntropy } from '../../../src/dynamo/anti-entropy/anti-entropy.ts';
import { RangeComparisons } from '../../../src/dynamo/coordinator/range-comparisons.ts';
import { ReadCoordinator } from '../../../src/dynamo/coordinator/read-coordinator.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { PER_SLICE, workMeter } from '../../../src/lib/time-slices.ts';
import { MirrorKeyspace } from '../../../src/mirror/mirror-keyspace.ts';
import { Node } from '../../../src/node/node.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { CollectionCache } from '../../../src/records/crdt/collection-cache.ts';
import { CollectionLoads } from '../../../src/records/crdt/collection-loads.ts';
import { CollectionSnapshot } from '../../../src/records/crdt/collection-snapshot.ts';
import { FieldRecords } from '../../../src/records/crdt/field-records.ts';
import { MAX_FIELDS } from '../../../src/records/crdt/limits.ts';
import { AccessedKey } from '../../../src/records/transactions/accessed-key.ts';
import { storedKeyspace } from '../../../src/sim/checkers/stored-keyspace.ts';
import { RecordStore } from '../../../src/storage/record-store.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import type { Client } from '../../node/linked-nodes.ts';
import { plant } from '../../support/plant.ts';
import { defaultNodes } from '../transactions/transaction-nodes.ts';
import { CrdtNodes, plain } from './crdt-nodes.ts';

const SIZE = MAX_FIELDS + 500;
const KEY = Buffer.from('z');

/** Gives the sorted set `z` the members m0, m1, … with their numbers as scores. */
function fill(nodes: CrdtNodes, db: number, name = 'n1', size = SIZE): Client {
  const client = nodes.at(name, db);
  for (let first = 0; first < size; first += 3_500) {
    const members = Array.from({ length: Math.min(3_500, size - first) }, (_, i) => `${first + i} m${first + i}`);
    client.call(`ZADD z ${members.join(' ')}`);
  }
  return client;
}

const collectionsOf = (nodes: CrdtNodes, db: number) => storedKeyspace(nodes.node('n1'), db)!.collections;

/** Counts the field records that are read. */
function countVisits(): { readonly mock: { readonly calls: readonly unknown[] } } {
  return vi.spyOn(FieldRecords.prototype, 'liveAt');
}

/** Calls the action after the first slice of the next load. */
function duringLoad(action: () => void): void {
  const { makeRoomForLoad } = CollectionCache.prototype;
  const actions = [action];
  plant(CollectionCache.prototype, 'makeRoomForLoad', {
    value(this: CollectionCache) {
      actions.pop()?.();
      return makeRoomForLoad.call(this);
    },
  });
}

describe.each([0, 2])('a sorted set of more than 10,000 members in database %i', db => {
  it('is loaded in slices, once', () => {
    const nodes = defaultNodes(1);
    const client = fill(nodes, db);
    collectionsOf(nodes, db).uncache(KEY);
    const put = vi.spyOn(CollectionCache.prototype, 'put');
    expect(client.pipeline(['ZREVRANK z m0', 'ZINCRBY z 1000000 m5', 'ZRANGE z 0 1 REV'])).toBe(
      `:${SIZE - 1} $7 1000005 *2 $2 m5 $6 m${SIZE - 1}`,
    );
    const sizes = put.mock.calls.map(([, fields]) => fields.length);
    expect([Math.max(...sizes) < SIZE / 5, sizes.reduce((a, b) => a + b)]).toEqual([true, SIZE + 1]);
  });

  it.each([
    { isPlanted: false, isCurrent: true },
    { isPlanted: true, isCurrent: false },
  ])('follows the writes during its load; with a planted bug: $isPlanted', ({ isPlanted, isCurrent }) => {
    const nodes = defaultNodes(1);
    const [client, writer] = [fill(nodes, db), nodes.at('n1', db)];
    collectionsOf(nodes, db).uncache(KEY);
    if (isPlanted) plant(CollectionLoads.prototype, 'fieldsChanged', { value: () => {} });
    duringLoad(() => Array.from({ length: 100 }, (_, i) => writer.send(`ZADD z -1 m${i}`)));
    expect(client.call('ZCOUNT z -1 -1') === ':100').toBe(isCurrent);
  });

  it('is missing for a command that waits for its load, if it is deleted meanwhile', () => {
    const nodes = defaultNodes(1);
    const [client, writer] = [fill(nodes, db), nodes.at('n1', db)];
    collectionsOf(nodes, db).uncache(KEY);
    // Large writes take turns by the tick.
    nodes.advance(20);
    duringLoad(() => writer.send('DEL z'));
    expect(client.call('ZCOUNT z -inf +inf')).toBe(':0');
  });

  it('is refused with OOM where it does not fit, and still serves its members by name', () => {
    const nodes = defaultNodes(1);
    const client = fill(nodes, db);
    nodes.node('n1').workingMemory.limits = { totalBytes: 1.5 * 2 ** 20, heapBytes: 2 ** 20 };
    nodes.advance(100);
    expect(client.call('ZREVRANK z m0')).toMatch(/^-OOM .* working memory/);
    expect(client.pipeline(['ZSCORE z m7', 'ZCARD z', 'DEL z'])).toBe(`$1 7 :${SIZE} :1`);
  });
});

describe('the work does not grow with the size', () => {
  const visitsOf = (orderedFields: number | undefined, lines: readonly string[]): number => {
    const nodes = new CrdtNodes(1, { orderedFields });
    const client = fill(nodes, 2);
    const visits = countVisits();
    for (const line of lines) client.call(line);
    return visits.mock.calls.length;
  };
  const RECREATE = ['DEL z', 'HSET z f v', 'HGETALL z', 'SET z v', 'DEL z', 'ZADD z 1 a', 'ZRANGE z 0 -1'];

  it('for a deletion, and for the values that take its name', () => {
    expect(visitsOf(undefined, RECREATE)).toBeLessThan(100);
  });

  it('but does with a planted bug that leaves the index unordered', () => {
    expect(visitsOf(Number.POSITIVE_INFINITY, RECREATE)).toBeGreaterThan(SIZE);
  });

  it('for a key that is created again after its expiry', () => {
    const nodes = new CrdtNodes(1);
    const client = fill(nodes, 0);
    client.call('PEXPIRE z 100');
    const visits = countVisits();
    nodes.advance(200);
    expect(plain(client.pipeline(['ZADD z 1 a', 'EXPIRE z 100', 'ZADD z 2 b', 'ZRANGE z 0 -1']))).toBe(':1 :1 :1 a b');
    // The index is read in pages.
    expect(visits.mock.calls.length).toBeLessThan(SIZE / 10);
  });
});

it('one record deletes more than 10,000 counters', () => {
  const nodes = new CrdtNodes(1);
  const client = nodes.at('n1', 2);
  client.call(`EVAL "for i = 1, ${SIZE} do redis.call('ZINCRBY', KEYS[1], 5, i) end" 1 z`);
  expect(client.pipeline(['DEL z', 'ZINCRBY z 1 7', 'ZCARD z'])).toBe(':1 $1 1 :1');
  expect(nodes.fieldCounts(2, 'z')).toEqual([SIZE]);
  nodes.advance(1_000);
  expect([nodes.fieldCounts(2, 'z'), client.call('ZSCORE z 7')]).toEqual([[1], '$1 1']);
});

it.each([
  { isPlanted: false, rank: ':0' },
  { isPlanted: true, rank: ':1' },
])('a refused write leaves the loaded copy as it was; with a planted bug: $isPlanted', ({ isPlanted, rank }) => {
  const nodes = new CrdtNodes(1);
  const client = fill(nodes, 0);
  client.call('ZRANK z m0');
  if (isPlanted) plant(AccessedKey.prototype, 'undo', { value: () => {} });
  const load = vi.spyOn(CollectionLoads.prototype, 'load');
  const script = "redis.call('ZADD', KEYS[1], -1, 'm9') redis.call('RPUSH', KEYS[1], 1)";
  expect(client.call(`EVAL "${script}" 1 z`)).toMatch(/^-ERR RPUSH/);
  expect([client.call('ZRANK z m0'), load.mock.calls.length]).toEqual([rank, 0]);
});

it('a large hash stays loaded while its fields expire', () => {
  const nodes = new CrdtNodes(1);
  const client = nodes.client('n1', `HSET h ${Array.from({ length: SIZE }, (_, i) => `f${i} v`).join(' ')}`);
  const load = vi.spyOn(CollectionLoads.prototype, 'load');
  for (let i = 0; i < 3; i++) {
    client.pipeline([`HPEXPIRE h 10 FIELDS 1 f${i}`, 'HRANDFIELD h']);
    nodes.advance(20);
    expect(client.ask('HKEYS h')).toHaveLength(SIZE - i - 1);
  }
  expect(load).not.toHaveBeenCalled();
});

it('a command that would change more than 30,000 members changes none', () => {
  const client = fill(new CrdtNodes(1), 0, 'n1', 31_000);
  for (const line of ['ZREMRANGEBYRANK z 0 30500', 'RENAME z {z}2', 'COPY z {z}2'])
    expect(client.call(line)).toMatch(/^-ERR a command or transaction that changes more than 30000 elements/);
  expect(client.pipeline(['ZCOUNT z -inf +inf', 'EXISTS {z}2'])).toBe(':31000 :0');
});

describe('a quorum read of a large sorted set', () => {
  /** The first owner misses a write and a deletion, which the second one coordinates. */
  function afterMissedWrites(): string {
    const nodes = new CrdtNodes(3);
    const [first, second] = nodes.ownersOf('z', 1) as [string, string];
    const client = fill(nodes, 1, first);
    nodes.advance(15_000);
    const writes: readonly number[] = [MessageType.replicate, MessageType.batchedWrites];
    nodes.lost = ({ to, bytes }) => to === first && writes.includes(bytes[0]!);
    nodes.client(second, 'SELECT 1', 'ZADD z -1 new', 'ZREM z m0');
    nodes.lost = () => false;
    const buckets = vi.spyOn(FieldRecords.prototype, 'bucketsOf');
    const reply = plain(client.call('ZRANGE z 0 1'));
    expect(buckets).not.toHaveBeenCalled();
    return reply;
  }

  it('finds what its coordinator has missed', () => expect(afterMissedWrites()).toBe('new m1'));

  it('does not with a planted bug that finds no difference', () => {
    const blind: RangeComparisons['find'] = (_keyspace, _key, _peers, done) => done([]);
    plant(RangeComparisons.prototype, 'find', { value: blind });
    expect(afterMissedWrites()).toBe('m0 m1');
  });

  it('compares nothing while the other replicas only lag behind the first owner', () => {
    const nodes = defaultNodes(3);
    const [first, second] = nodes.ownersOf('z', 1) as [string, string];
    const client = fill(nodes, 1, first);
    nodes.advance(30_000);
    const writes: readonly number[] = [MessageType.replicate, MessageType.batchedWrites];
    nodes.lost = ({ from, bytes }) => from === first && writes.includes(bytes[0]!);
    client.pipeline(['COTERIE CONSISTENCY WRITE 1', 'ZADD z -1 new']);
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.compareRanges;
    expect(plain(nodes.at(first, 1).call('ZRANGE z 0 0'))).toBe('new');
    expect(nodes.at(second, 1).call('ZCARD z')).toMatch(/^:\d+$/);
  });
});

it.each([0, 1, 2])('a large sorted set is read at a quorum while owner %i lacks thousands of increments', position => {
  const nodes = CrdtNodes.onDisks({ coordinator: 'first' });
  const owners = nodes.ownersOf('z', 1);
  const [away, other] = [owners[position]!, owners.at(position - 1)!];
  fill(nodes, 1, other);
  nodes.advance(15_000);
  nodes.crash(away);
  nodes.advance(1_000);
  const script = "for i = 0, 2999 do redis.call('ZINCRBY', KEYS[1], 100000, 'm' .. i) end";
  expect(nodes.at(other, 1).call(`EVAL "${script}" 1 z`)).toBe('$-1');
  const repairs: readonly number[] = [MessageType.syncPage, MessageType.hint];
  nodes.lost = ({ bytes }) => repairs.includes(bytes[0]!);
  nodes.bringBack(away);
  nodes.advance(1_000);
  const reads = vi.spyOn(ReadCoordinator.prototype, 'read');
  for (const [i, name] of owners.entries()) {
    const client = nodes.at(name, 1);
    expect(client.call(`ZINCRBY z 100000 m${i}`)).toBe(`$6 ${200_000 + i}`);
    expect(plain(client.call(`ZRANGE z ${i} ${i + 1} REV`))).toBe('m0 m2999');
  }
  // It would take one for each field.
  expect(reads.mock.calls.length).toBeLessThan(100);
});

describe('a large sorted set whose owner has lost its data', () => {
  const restart = (nodes: CrdtNodes, name: string): void => {
    nodes.crash(name);
    nodes.bringBack(name);
  };

  it.each([0, 1, 2])('is incremented and read at a quorum on all nodes, without a copy for owner %i', position => {
    const nodes = defaultNodes(3);
    const owners = nodes.ownersOf('z', 1);
    fill(nodes, 1);
    nodes.advance(30_000);
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.syncPageReply;
    restart(nodes, owners[position]!);
    nodes.advance(3_000);
    // So that the third owner is asked too.
    const comparisons = vi.spyOn(RangeComparisons.prototype, 'find');
    for (const [i, name] of owners.entries()) {
      const client = nodes.at(name, 1);
      for (const [line, reply] of [
        [`ZINCRBY z ${2 * SIZE} m${i}`, String(2 * SIZE + i)],
        ['ZRANGE z 0 0 REV', `m${i}`],
      ] as const) {
        nodes.hold(({ from, bytes }) => bytes[0] === MessageType.readReply && from !== owners[position]);
        client.send(line);
        nodes.advance(120);
        nodes.release();
        nodes.advance(120);
        expect(plain(client.received())).toBe(reply);
      }
    }
    const peers = comparisons.mock.calls.flatMap(([, , compared]) => compared.map(({ name }) => name));
    expect(peers).not.toContain(owners[position]);
    expect(nodes.fieldCounts(1, 'z').filter(count => count < 100)).toHaveLength(1);
  });

  it('is read by a session at R = 1, which compares it only with the owner that has its write', () => {
    const nodes = defaultNodes(3);
    const [first, second, third] = nodes.ownersOf('z') as [string, string, string];
    const client = fill(nodes, 0, second);
    nodes.advance(30_000);
    const lost: readonly number[] = [MessageType.syncPageReply, MessageType.replicate, MessageType.batchedWrites];
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.syncPageReply;
    restart(nodes, third);
    nodes.advance(3_000);
    const comparisons = vi.spyOn(RangeComparisons.prototype, 'find');
    nodes.lost = ({ bytes }) => lost.includes(bytes[0]!);
    client.call('ZADD z -1 new');
    nodes.hold(({ from, bytes }) => bytes[0] === MessageType.readReply && from === first);
    client.send('ZRANGE z 0 0');
    nodes.advance(60);
    nodes.release();
    nodes.advance(100);
    expect(plain(client.received())).toBe('new');
    expect(comparisons.mock.calls.flatMap(([, , compared]) => compared.map(({ name }) => name))).toEqual([first]);
  });

  it('is repaired in pages of little work', () => {
    const nodes = new CrdtNodes(3);
    fill(nodes, 0, 'n1', 2 * SIZE);
    nodes.advance(1_000);
    const { onPageReply } = AntiEntropy.prototype;
    let mostUnits = 0;
    plant(AntiEntropy.prototype, 'onPageReply', {
      value(this: AntiEntropy, ...args: Parameters<typeof onPageReply>) {
        const { units } = workMeter;
        onPageReply.apply(this, args);
        mostUnits = Math.max(mostUnits, workMeter.units - units);
      },
    });
    restart(nodes, 'n3');
    nodes.advance(10_000);
    expect(nodes.fieldCounts(0, 'z')).toEqual([2 * SIZE, 2 * SIZE, 2 * SIZE]);
    expect(mostUnits).toBeLessThan(2 * PER_SLICE.lookups);
  });
});

describe('no tick or message does much work on a large sorted set', () => {
  /** Tracks the most work that a node does at once. */
  function meterNodes(): { units: number } {
    const most = { units: 0 };
    const metered = <A extends unknown[]>(method: (...args: A) => void) => ({
      value(this: unknown, ...args: A): void {
        const { units } = workMeter;
        method.apply(this, args);
        most.units = Math.max(most.units, workMeter.units - units);
      },
    });
    plant(Node.prototype, 'tick', metered(Node.prototype.tick));
    plant(Node.prototype, 'receive', metered(Node.prototype.receive));
    return most;
  }

  it.each([
    [1, 'DEL z'],
    [2, 'PEXPIRE z 1'],
  ])('in database %i, from %s to the collection of its last tombstone', (db, line) => {
    const nodes = defaultNodes(db === 1 ? 3 : 2);
    const client = fill(nodes, db);
    nodes.advance(1_000);
    const most = meterNodes();
    client.call(line);
    nodes.advance(90_000);
    expect(nodes.recordCount(db)).toBe(0);
    expect(most.units).toBeLessThan(10 * PER_SLICE.lookups);
  });

  it('while mirrors check their digests beside a tombstone that they cannot collect', () => {
    const nodes = new CrdtNodes(3);
    nodes.disconnect('n3');
    fill(nodes, 2, 'n1', 3 * SIZE).call('ZREM z m0');
    nodes.advance(2_000);
    const most = meterNodes();
    nodes.advance(20_000);
    expect(most.units).toBeLessThan(SIZE);
  });

  it('right after its DEL, whose further tombstones begin a moment later', () => {
    const nodes = defaultNodes(2);
    const client = fill(nodes, 0);
    nodes.advance(1_000);
    client.call('DEL z');
    nodes.advance(100);
    expect(nodes.fieldCounts(0, 'z')).toEqual([SIZE, SIZE]);
    nodes.advance(2_000);
    expect(nodes.fieldCounts(0, 'z')).toEqual([0, 0]);
  });

  it('after its DEL, whose tombstones do not wait for a pause between further deletions', () => {
    const nodes = defaultNodes(2);
    const client = fill(nodes, 0);
    for (let round = 0; round < 30; round++) {
      client.call(`ZADD z 1 new${round}`);
      client.call('DEL z');
      nodes.advance(100);
    }
    expect(Math.max(...nodes.fieldCounts(0, 'z'))).toBeLessThan(10);
  });

  it('while a mirror merges fields more slowly than their work suggests', () => {
    const nodes = new CrdtNodes(2);
    const { mergeDelta } = MirrorKeyspace.prototype;
    const slicesMs: number[] = [];
    const slow: typeof mergeDelta = function* (this: MirrorKeyspace, ...args) {
      const steps = mergeDelta.apply(this, args);
      for (let isDone = false; !isDone; yield) {
        const sinceMs = nodes.nowMs;
        isDone = steps.next().done === true;
        slicesMs.push(nodes.nowMs - sinceMs);
      }
    };
    nodes.client('n1', 'SELECT 2').send(`SADD z ${Array.from({ length: 200 }, (_, i) => i).join(' ')}`);
    const { merge } = RecordStore.prototype;
    const taking1Ms: typeof merge = function (this: RecordStore, ...args) {
      nodes.nowMs++;
      return merge.apply(this, args);
    };
    plant(MirrorKeyspace.prototype, 'mergeDelta', { value: slow });
    plant(RecordStore.prototype, 'merge', { value: taking1Ms });
    nodes.advance(2_000);
    expect(nodes.fieldCounts(2, 'z')).toEqual([200, 200]);
    expect(Math.max(...slicesMs)).toBe(16);
  });

  it('when its DEL meets thousands of counters', () => {
    const nodes = new CrdtNodes(1);
    const client = fill(nodes, 2);
    client.call(`EVAL "for i = 1, 5000 do redis.call('ZINCRBY', KEYS[1], 5, 'm' .. i) end" 1 z`);
    nodes.advance(100);
    const { units } = workMeter;
    expect([client.call('DEL z'), workMeter.units - units < PER_SLICE.lookups]).toEqual([':1', true]);
  });
});

it.each([
  { isPlanted: false, isExact: true },
  { isPlanted: true, isExact: false },
])('an export has a large collection as it was; with a planted bug: $isPlanted', ({ isPlanted, isExact }) => {
  const nodes = new CrdtNodes(1, { keyspaces: [EVENTUAL] });
  const client = fill(nodes, 0);
  const dump = (...paging: readonly string[]): Buffer => {
    const args = ['DUMP', 'z', ...paging].map(word => Buffer.from(word));
    const target = { db: 0, slot: slotOf(KEY), key: KEY, need: 1, readNeed: 1 };
    const replies: Buffer[] = [];
    client.session.connection.selected.keyed!.run(transactionOf({ command: knownCommand(args), args }, 2, target), {
      complete: outcome => void (outcome.status === 'replied' && replies.push(outcome.reply)),
    });
    return replies[0]!;
  };
  const open = (): string => String(dump('paged')).slice(1, -2);
  const lengthOf = (id: string, page = 0): number => {
    const length = dump(id, String(page)).length - 1;
    return length === 0 ? 0 : length + lengthOf(id, page + 1);
  };
  const before = lengthOf(open());
  if (isPlanted) plant(CollectionSnapshot.prototype, 'changed', { value: () => {} });
  const id = open();
  client.pipeline(['ZADD z 1 new 2 m1', 'ZREM z m2', 'DEL z', 'ZADD z 3 m3']);
  nodes.advance(100);
  expect([before > 10 * SIZE, lengthOf(id) === before]).toEqual([true, isExact]);
});
