// @module-tag slow

import { describe, expect, it } from 'vitest';
import { GRACE_MS } from '../../../src/strong/shard/blocked-clients/redelivery.ts';
import type { Databases } from '../../../src/types/dataset/databases.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { Nodes } from '../../node/test-nodes.ts';
import { groupOf, groupSeenBy, STRONG, StrongClient, threeStrong } from '../strong-nodes.ts';

function databasesOn(nodes: Nodes, name: string): Databases {
  return groupOf(nodes, name).machine.databases;
}

function range(length: number): number[] {
  return Array.from({ length }, (_, i) => i);
}

describe('While long entries follow each other without a gap, the leader', () => {
  /** Takes ten time slices, and changes nothing. */
  const LONG_COMMAND = ['TOUCH', ...range(10_000).map(() => 'x')];

  /** A client of each node keeps one long transaction in flight. They start at different times. */
  function saturate(nodes: Nodes, ms: number, nextWrite: () => string): void {
    const clients = [...nodes.nodes.keys()].map(name => new StrongClient(nodes, name));
    nodes.areSlow = true;
    nodes.defersSoon = true;
    for (let iteration = 0; iteration < ms / 20; iteration++) {
      for (const client of clients.slice(0, 1 + iteration / 8)) {
        if (client.session.isWaiting) continue;
        expect(client.replies()).not.toMatch(/^-/m);
        for (const command of ['MULTI', nextWrite(), LONG_COMMAND, 'EXEC']) client.send(command);
      }
      nodes.advance(20);
    }
  }

  it('evicts keys', () => {
    const nodes = threeStrong({ ...STRONG, maxMemoryBytes: 60_000, evictionPolicy: 'allkeys-lru' });
    let written = 0;
    saturate(nodes, 6_000, () => `SET key${written++} ${'v'.repeat(10_000)}`);
    expect(written).toBeGreaterThan(20);
    expect(databasesOn(nodes, groupSeenBy(nodes, 'n1').leader!).keyCount).toBeLessThan(12);
  });

  it('removes expired keys', () => {
    const nodes = threeStrong();
    let written = 0;
    saturate(nodes, 6_000, () => `SET key${written++} v PX 1`);
    expect(written).toBeGreaterThan(20);
    expect(databasesOn(nodes, groupSeenBy(nodes, 'n1').leader!).keyCount).toBeLessThan(8);
  });

  it('redelivers elements', () => {
    const nodes = threeStrong({ ...STRONG, redeliveryWindowMs: 100 });
    const { leader } = groupSeenBy(nodes, 'n1');
    const follower = leader === 'n1' ? 'n2' : 'n1';
    const worker = new StrongClient(nodes, follower);
    worker.call('RPUSH jobs job');
    worker.send('BLPOP jobs 0');
    nodes.settle();
    expect(worker.replies()).toContain('job');
    nodes.kill(follower);
    saturate(nodes, GRACE_MS + 3_000, () => 'INCR n');
    expect(databasesOn(nodes, leader!).at(0).has(Buffer.from('jobs'))).toBe(true);
  });
});

describe('Active expiry', () => {
  /** A single node on which every database has a key and a field that expire much later. */
  function nodeWithTtlsEverywhere(): { nodes: Nodes; client: StrongClient } {
    const nodes = new Nodes({ keyspaces: [EVENTUAL, { ...STRONG, lastDb: 15 }] }).bootstrap(1, 3_000);
    const client = new StrongClient(nodes, 'n1');
    for (let db = 15; db >= STRONG.db; db--)
      for (const command of [`SELECT ${db}`, 'SET key v EX 1000', 'HSETEX hash EX 1000 FIELDS 1 f v'])
        expect(client.call(command)).not.toMatch(/^-/);
    return { nodes, client };
  }

  const setFields = (key: string, fields: readonly string[]): string =>
    `HSETEX ${key} PX 1 FIELDS ${fields.length} ${fields.join(' v ')} v`;

  it.each<[string, number, (names: readonly string[]) => readonly string[]]>([
    ['keys', 6_000, names => names.map(name => `SET ${name} v PX 1`)],
    ['hashes', 2_500, names => names.map(name => setFields(name, ['f']))],
    ['fields of one hash', 12_000, names => [setFields('large', names)]],
  ])('keeps up with a client that writes %s faster than one entry normally removes them', (_, perTick, commandsFor) => {
    const { nodes, client } = nodeWithTtlsEverywhere();
    const sizes = range(8).map(tick => {
      for (const command of ['MULTI', ...commandsFor(range(perTick).map(i => `${tick}:${i}`)), 'EXEC'])
        client.send(command);
      nodes.settle();
      expect(client.replies()).not.toMatch(/^-/m);
      const bytes = databasesOn(nodes, 'n1').sum(each => each.bytes);
      nodes.advance(20);
      return bytes;
    });
    expect(sizes.at(-1)).toBeLessThan(1.5 * sizes[0]!);
  });

  it('gives a database with many expired keys most of each entry, but no more than usual', () => {
    const { nodes, client } = nodeWithTtlsEverywhere();
    const databases = databasesOn(nodes, 'n1');
    const before = databases.keyCount;
    for (const command of ['MULTI', ...range(16_000).map(i => `SET ${i} v PX 1`), 'EXEC']) client.send(command);
    nodes.settle();
    nodes.advance(60);
    expect(databases.keyCount - before).toBeGreaterThan(500);
    expect(databases.keyCount - before).toBeLessThan(1_500);
  });
});
