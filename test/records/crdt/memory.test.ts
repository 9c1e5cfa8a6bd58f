import { describe, expect, it, vi } from 'vitest';
import { CollectionCache } from '../../../src/records/crdt/collection-cache.ts';
import { EVENTUAL, MIRROR } from '../../dynamo/test-network.ts';
import { keyspaceOf } from '../../mirror/mirror-nodes.ts';
import { liveMemory } from '../../support/live-memory.ts';
import { SLOW } from '../../support/long.ts';
import { CrdtNodes, pairs } from './crdt-nodes.ts';

const MIB = 2 ** 20;
const OOM = /^-OOM .* working memory/;

function start(db: number, count = 1) {
  const nodes = new CrdtNodes(count);
  const memory = nodes.node('n1').workingMemory;
  const client = nodes.at('n1', db);
  for (const node of nodes.nodes.values()) node.workingMemory.limits = { totalBytes: 4 * MIB, heapBytes: 4 * MIB };
  /** Adds members of 10 kB. */
  const fill = (key: string, count: number): void => {
    for (let i = 0; i < count; i++) client.call(`SADD ${key} ${String(i).padStart(10_000, 'x')}`);
  };
  return { nodes, memory, client, fill };
}

describe.for([EVENTUAL, MIRROR])('With little working memory, the keyspace $name', ({ db }) => {
  it('loads no large collection, but reads its fields and deletes it', () => {
    const { client, fill } = start(db);
    fill('s', 250);
    expect(client.call('SPOP s')).toMatch(OOM);
    expect(client.pipeline(['SADD s a', 'SISMEMBER s a', 'SCARD s', 'DEL s'])).toBe(':1 :1 :251 :1');
  });

  it('counts its cache, and keeps it small', () => {
    const { nodes, memory, client, fill } = start(db);
    for (const [i, count] of [100, 10, 10, 10, 10, 10, 10, 10].entries()) {
      fill(`s${i}`, count);
      expect(client.ask(`SRANDMEMBER s${i}`)).toHaveLength(10_000);
    }
    nodes.advance(6_000);
    expect(memory.usedBytes).toBeGreaterThan(100_000);
    expect(memory.usedBytes).toBeLessThan(MIB / 2);
    client.call('FLUSHDB');
    nodes.advanceUntil(() => memory.usedBytes === 0);
  });

  it('loads a large collection once for a whole scan', () => {
    const { nodes, client, fill } = start(db);
    fill('s', 100);
    const load = vi.spyOn(CollectionCache.prototype, 'keep');
    for (let i = 0; i < 10; i++) {
      client.call('SSCAN s 0 COUNT 1');
      nodes.advance(200);
    }
    expect(load).toHaveBeenCalledOnce();
  });

  it('keeps a scanned collection while the cache is full of others that are in use', () => {
    const { nodes, client, fill } = start(db);
    for (const [key, count] of Object.entries({ c: 39, a: 40, b: 20 })) fill(key, count);
    nodes.advance(200);
    for (const key of ['a', 'b']) client.call(`SRANDMEMBER ${key}`);
    const load = vi.spyOn(CollectionCache.prototype, 'keep');
    for (let i = 0; i < 10; i++) client.pipeline(['SISMEMBER a x', 'SISMEMBER b x', 'SSCAN c 0 COUNT 1']);
    // The first eviction takes the largest collection, and with it the room for one.
    expect(load).toHaveBeenCalledTimes(2);
  });

  it('removes more with a short command than a request could name', () => {
    const { client, fill } = start(db, 3);
    fill('s', 30);
    expect(client.ask('SPOP s 29')).toHaveLength(29);
  });

  it('counts what a command has loaded once', () => {
    const { client, fill } = start(db);
    fill('s', 90);
    client.session.connection.selected.keyed!.collections.uncache(Buffer.from('s'));
    expect(client.ask('SMEMBERS s')).toHaveLength(90);
  });

  it('refuses large commands whole', SLOW, () => {
    const { client, fill } = start(db);
    for (const key of ['a', 'b']) fill(key, 60);
    expect(client.call('SUNIONSTORE c a b')).toMatch(OOM);
    expect(client.call(`SREM a ${pairs(16_000)}`)).toMatch(OOM);
    expect(client.call('SRANDMEMBER a -1000')).toMatch(OOM);
    expect(client.pipeline(['SCARD a', 'EXISTS c'])).toBe(':60 :0');
  });
});

it('the buckets of long fields take little heap, and are not cached', SLOW, () => {
  const { nodes, fill } = start(MIRROR.db);
  const { records } = keyspaceOf(nodes, 'n1').collections;
  fill('s', 2_000);
  const before = liveMemory().heapBytes;
  const buckets = records.bucketsOf(Buffer.from('s'), 256);
  expect(liveMemory().heapBytes - before).toBeLessThan(4 * MIB);
  expect(records.bucketsOf(Buffer.from('s'), 256) === buckets).toBe(false);
});

it.for([
  [4 * MIB, true],
  [MIB / 8, false],
] as const)('hints draw on a working memory of %i bytes: %s', ([totalBytes, areKept]) => {
  const nodes = new CrdtNodes();
  const memory = nodes.node('n1').workingMemory;
  memory.limits = { totalBytes, heapBytes: totalBytes };
  nodes.whileCut(EVENTUAL.db, client => {
    client.call('SET k v');
    nodes.advance(1_000);
    expect(memory.usedBytes > 0).toBe(areKept);
  });
  expect([nodes.replies(EVENTUAL.db, 'GET k'), memory.usedBytes]).toEqual([['v'], 0]);
});
