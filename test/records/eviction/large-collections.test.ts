// @module-tag slow
// @module-tag heavy

import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import { workMeter } from '../../../src/lib/time-slices.ts';
import type { EvictionPolicy } from '../../../src/protocol/redis/eviction-policy.ts';
import { CollectionDeleter } from '../../../src/records/crdt/collection-deleter.ts';
import { MAX_FIELDS } from '../../../src/records/crdt/limits.ts';
import { RecordEvictor } from '../../../src/records/eviction/record-evictor.ts';
import { storedKeyspace } from '../../../src/sim/checkers/stored-keyspace.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../../dynamo/test-network.ts';
import { plant } from '../../support/plant.ts';
import { CrdtNodes } from '../crdt/crdt-nodes.ts';

const SIZE = 2.5 * MAX_FIELDS;
const LIMIT = 4 << 20;
const VALUE = 'x'.repeat(10_000);

/** A cache with the sorted set `z`, which takes most of its memory. */
class Cache {
  readonly nodes: CrdtNodes;
  readonly client: ReturnType<CrdtNodes['at']>;
  /** The most memory that a node has used. */
  peakBytes = 0;
  readonly #db: number;

  constructor(kind: KeyspacePolicy, evictionPolicy: EvictionPolicy, count: number) {
    const keyspaces = [{ ...kind, maxMemoryBytes: LIMIT, evictionPolicy }];
    this.nodes = new CrdtNodes(count, { keyspaces, defaultKeyspace: kind.db });
    this.client = this.nodes.at('n1', kind.db);
    this.#db = kind.db;
    this.addMembers(0, SIZE);
    this.nodes.advance(1_000);
  }

  get evictedKeys(): number {
    return this.nodes.node('n1').server.keyspaces()[0]!.evictedKeys;
  }

  /** Sends 50 commands a second. @returns the distinct replies. */
  run(count: number, lineOf: (i: number) => string): readonly string[] {
    const replies = new Set<string>();
    for (let i = 0; i < count; i++) {
      // `call` gives up after 10 s. In a mirror, a command may have to wait longer for tombstones before it begins.
      replies.add(this.client.call(lineOf(i)) || this.client.call(lineOf(i)));
      this.nodes.advance(20);
      for (const node of this.nodes.nodes.values())
        this.peakBytes = Math.max(this.peakBytes, node.server.keyspaces()[0]!.usedBytes);
    }
    return [...replies];
  }

  addMembers(first: number, count: number): readonly string[] {
    const members = (from: number): string => Array.from({ length: 500 }, (_, i) => `${i} m${from + i}`).join(' ');
    return this.run(count / 500, i => `ZADD z ${members(first + 500 * i)}`);
  }

  /** The members of `z` that each node shows. */
  sizes(): readonly number[] {
    return Array.from(this.nodes.nodes.values(), node => {
      const stats = storedKeyspace(node, this.#db)!.collections.records.index?.statsOf(Buffer.from('z'));
      return stats === undefined ? 0 : stats.fields - stats.expired;
    });
  }
}

/** Tracks the most work of an eviction step. */
function meterSteps(): { units: number } {
  const most = { units: 0 };
  const { tick } = RecordEvictor.prototype;
  plant(RecordEvictor.prototype, 'tick', {
    value(this: RecordEvictor) {
      const { units } = workMeter;
      tick.call(this);
      most.units = Math.max(most.units, workMeter.units - units);
    },
  });
  return most;
}

describe.each([
  { kind: EVENTUAL, count: 1 },
  { kind: QUORUM, count: 3 },
  { kind: MIRROR, count: 2 },
])('a large collection in a full $kind.name keyspace of $count nodes', ({ kind, count }) => {
  it('is evicted whole, and its memory goes to new keys', () => {
    const cache = new Cache(kind, 'volatile-ttl', count);
    cache.client.call('EXPIRE z 1000');
    const sizes = new Set<number>();
    for (let i = 0; i < 300; i++) {
      expect(cache.run(1, () => `SET k${i} ${VALUE}`)).toEqual(['+OK']);
      for (const size of cache.sizes()) sizes.add(size);
    }
    expect([[...sizes], cache.client.call('DBSIZE'), cache.evictedKeys]).toEqual([[SIZE, 0], ':300', 1]);
    cache.nodes.advance(60_000);
    expect(new Set(cache.nodes.fieldCounts(kind.db, 'z'))).toEqual(new Set([0]));
  });

  it('stays within the memory limit while it keeps growing', () => {
    const cache = new Cache(kind, 'allkeys-lru', count);
    expect(cache.addMembers(SIZE, 2 * SIZE)).toEqual([':500']);
    expect(cache.peakBytes).toBeLessThan(1.1 * LIMIT);
  });
});

it('writes get their memory from an evicted collection, however slowly its tombstones are written', () => {
  plant(CollectionDeleter.prototype, 'owedChangesOf', { value: () => [] });
  const cache = new Cache(EVENTUAL, 'volatile-ttl', 1);
  cache.client.call('EXPIRE z 1000');
  expect(cache.run(300, i => `SET k${i} ${VALUE}`)).toEqual(['+OK']);
  expect([cache.client.call('DBSIZE'), cache.peakBytes < LIMIT]).toEqual([':300', true]);
});

it('no step deletes all fields of a large collection', () => {
  const cache = new Cache(EVENTUAL, 'allkeys-lru', 1);
  const most = meterSteps();
  plant(cache.nodes.node('n1').cluster!.databaseOf(EVENTUAL.db)!.policy, 'maxMemoryBytes', { get: () => LIMIT / 4 });
  cache.nodes.advance(1_000);
  expect(cache.sizes()).toEqual([0]);
  // Deleting a field is over 40 units.
  expect(most.units).toBeLessThan(4 * SIZE);
});

it('a large collection that is in use outlasts keys that are not, also those of its slot', () => {
  const cache = new Cache(EVENTUAL, 'allkeys-lru', 1);
  const replies = cache.run(1_200, i => (i % 2 === 0 ? `SET ${i < 100 ? '{z}' : 'k'}${i} ${VALUE}` : 'ZSCORE z m7'));
  expect([replies, cache.client.call('EXISTS {z}0 {z}2 {z}4 {z}6')]).toEqual([['+OK', '$1 7'], ':0']);
  expect(cache.peakBytes).toBeLessThan(LIMIT);
});
