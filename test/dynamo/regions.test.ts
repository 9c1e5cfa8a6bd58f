import { describe, expect, it } from 'vitest';
import type { SimulatedClient } from '../../src/sim/simulated-client.ts';
import { SimulatedCluster } from '../../src/sim/simulated-cluster.ts';
import { SLOW } from '../support/long.ts';

const ROUND_TRIP_MS = 200;
const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`);
const LEVELS = [
  [0, 'local-one'],
  [1, 'local-quorum'],
] as const;

/** Two regions of equal size; n1 is in the first. */
class TwoRegions {
  readonly cluster: SimulatedCluster;
  readonly near: readonly string[];
  readonly far: readonly string[];

  constructor(nodes: number) {
    this.cluster = new SimulatedCluster({ nodes, regions: 2, regionRoundTripMs: ROUND_TRIP_MS });
    this.near = this.cluster.nodes.slice(0, nodes / 2);
    this.far = this.cluster.nodes.slice(nodes / 2);
    this.cluster.advance(4_000);
  }

  client(node: string, db: number, level: string): SimulatedClient {
    const client = this.cluster.client(node, db);
    client.call('COTERIE', 'CONSISTENCY', 'READ', level, 'WRITE', level);
    return client;
  }

  partition(change: 'cut' | 'mend'): void {
    for (const a of this.near) for (const b of this.far) this.cluster[change](a, b);
  }

  /** The virtual time that the action takes. */
  timeOf(action: () => void): number {
    const startMs = this.cluster.nowMs;
    action();
    return this.cluster.nowMs - startMs;
  }
}

describe('a cluster with two regions', () => {
  it.each(LEVELS)('serves database %i at %s without waiting for the other region', (db, level) => {
    const regions = new TwoRegions(8);
    const client = regions.client('n1', db, level);
    const expectLocal = (reply: unknown, ...command: string[]): void => {
      const ms = regions.timeOf(() => expect(client.call(...command), command.join(' ')).toEqual(reply));
      expect(ms, command.join(' ')).toBeLessThan(ROUND_TRIP_MS / 4);
    };
    for (const key of KEYS) {
      expectLocal(null, 'GET', key);
      expectLocal(0, 'DEL', key);
      expectLocal('OK', 'SET', key, 'v', 'NX');
      expectLocal(1, 'INCR', `count:${key}`);
      expectLocal(1, 'HSET', `hash:${key}`, 'f', 'v');
      expectLocal(['f', 'v'], 'HGETALL', `hash:${key}`);
    }
    // Well before the next round of anti-entropy.
    regions.cluster.advance(ROUND_TRIP_MS);
    expect(regions.cluster.agree(db)).toBe(true);
  });

  it('relays all writes of one event-loop iteration, which share a message', SLOW, () => {
    const { cluster } = new TwoRegions(4);
    cluster.client('n1').call('MSET', ...KEYS.flatMap(key => [key, 'v']));
    cluster.advance(ROUND_TRIP_MS);
    expect(cluster.client('n3').call('MGET', ...KEYS)).toEqual(KEYS.map(() => 'v'));
  });

  it(
    'needs no other region for a key that a session has read, and whose tombstone has been collected since',
    SLOW,
    () => {
      const regions = new TwoRegions(4);
      const [reader, writer] = [regions.cluster.client('n1'), regions.cluster.client('n3')];
      writer.call('SET', 'k', 'v');
      regions.cluster.advance(ROUND_TRIP_MS);
      expect(reader.call('GET', 'k')).toBe('v');
      writer.call('DEL', 'k');
      regions.cluster.advance(6_000);
      regions.partition('cut');
      expect(reader.call('GET', 'k')).toBeNull();
    },
  );

  it('waits for the other region at quorum, without an error or a resend', SLOW, () => {
    const regions = new TwoRegions(8);
    const client = regions.client('n1', 1, 'quorum');
    const resends = (): string[] =>
      regions.near.map(node => /resends:\d+/.exec(String(regions.cluster.client(node).call('INFO', 'everything')))![0]);
    const before = resends();
    for (const key of KEYS.slice(0, 6)) {
      expect(regions.timeOf(() => client.call('SET', key, '1'))).toBeGreaterThanOrEqual(ROUND_TRIP_MS);
      expect(client.call('INCR', key)).toBe(2);
      expect(client.call('GET', key)).toBe('2');
      expect(client.call('HSET', `hash:${key}`, 'f', 'v')).toBe(1);
    }
    expect(resends()).toEqual(before);
  });

  it.each(LEVELS)(
    'keeps both sides of a partition writing to database %i at %s, and merges them',
    SLOW,
    (db, level) => {
      const regions = new TwoRegions(6);
      const clients = [regions.client('n1', db, level), regions.client('n4', db, level)];
      clients[0]!.call('SET', 'deleted', 'v');
      regions.cluster.advance(ROUND_TRIP_MS);
      regions.partition('cut');
      for (let second = 0; second < 10; second++) {
        for (const [side, client] of clients.entries()) {
          expect(client.call('INCR', 'count')).toBe(second + 1);
          expect(client.call('SADD', 'set', `${side}:${second}`)).toBe(1);
        }
        regions.cluster.advance(1_000);
      }
      expect(clients[1]!.call('DEL', 'deleted')).toBe(1);
      expect(() => regions.client('n1', db, 'quorum').call('SET', 'k', 'v')).toThrow(/^UNAVAILABLE 3 of 4/);
      regions.partition('mend');
      regions.cluster.advance(8_000);
      for (const client of clients)
        expect([client.call('GET', 'count'), client.call('SCARD', 'set'), client.call('GET', 'deleted')]).toEqual([
          '20',
          20,
          null,
        ]);
    },
  );

  it.each(LEVELS)(
    'gives a session that changes region current data or STALE in database %i at %s',
    SLOW,
    (db, level) => {
      const regions = new TwoRegions(6);
      const writer = regions.client('n1', db, level);
      const moved = (): SimulatedClient => {
        const token = String(writer.call('COTERIE', 'SESSION'));
        const client = regions.client('n4', db, level);
        client.call('COTERIE', 'SESSION', token);
        return client;
      };
      writer.call('SET', 'k', 'first');
      writer.call('HSET', 'hash', 'f', 'first');
      expect(regions.client('n4', db, level).call('GET', 'k')).toBe(null);
      expect(moved().call('GET', 'k')).toBe('first');
      writer.call('HSET', 'hash', 'f', 'second');
      expect(moved().call('HGET', 'hash', 'f')).toBe('second');
      regions.partition('cut');
      writer.call('SET', 'k', 'second');
      writer.call('HSET', 'hash', 'f', 'third');
      expect(() => moved().call('GET', 'k')).toThrow(/^STALE/);
      expect(() => moved().call('HGET', 'hash', 'f')).toThrow(/^STALE/);
    },
  );

  it('lets the other region stand in at local-one, but not at local-quorum', SLOW, () => {
    const regions = new TwoRegions(8);
    const one = regions.client('n1', 0, 'local-one');
    for (const node of regions.near.slice(1)) regions.cluster.down(node);
    regions.cluster.advance(10_000);
    const quorum = regions.client('n1', 1, 'local-quorum');
    const times = KEYS.map(key => regions.timeOf(() => expect(one.call('INCR', key)).toBe(1)));
    expect(Math.max(...times)).toBeGreaterThanOrEqual(ROUND_TRIP_MS);
    for (const key of KEYS) {
      expect(() => quorum.call('SET', key, 'v')).toThrow(/^UNAVAILABLE/);
      expect(() => quorum.call('GET', key)).toThrow(/^UNAVAILABLE/);
    }
  });
});
