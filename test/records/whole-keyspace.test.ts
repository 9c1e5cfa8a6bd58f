import { beforeAll, describe, expect, it } from 'vitest';
import type { SimulatedClient } from '../../src/sim/simulated-client.ts';
import { SimulatedCluster } from '../../src/sim/simulated-cluster.ts';
import { SLOW } from '../support/long.ts';

const KEYS = Array.from({ length: 100 }, (_, i) => `key:${i}`).sort();

/** All keys that a scan returns, those that it returns twice included. */
function scan(client: SimulatedClient, ...options: readonly (string | number)[]): string[] {
  const keys: string[] = [];
  let cursor = '0';
  do {
    const [next, page] = client.call('SCAN', cursor, ...options) as [string, string[]];
    keys.push(...page);
    cursor = next;
  } while (cursor !== '0');
  return keys.sort();
}

let cluster: SimulatedCluster;

beforeAll(() => {
  cluster = new SimulatedCluster({ nodes: 5 });
});

describe.each([
  ['eventual', 0],
  ['quorum', 1],
  ['mirror', 2],
  ['strong', 3],
])('In the %s keyspace of five nodes', (_, db) => {
  let clients: SimulatedClient[];

  beforeAll(() => {
    clients = cluster.nodes.map(node => cluster.client(node, db));
    for (const [i, key] of KEYS.entries()) clients[i % 5]!.call('SET', key, i);
    // In a mirror keyspace a node reads from its own copy.
    cluster.advance(2_000);
  });

  it('SCAN returns every key once, through any node', () => {
    for (const client of clients) expect(scan(client)).toEqual(KEYS);
    expect(scan(clients[1]!, 'COUNT', 1)).toEqual(KEYS);
    expect(scan(clients[2]!, 'MATCH', '*:1?', 'COUNT', 1000)).toHaveLength(10);
  });

  it('KEYS, DBSIZE and RANDOMKEY count each key once', () => {
    for (const client of clients) {
      expect((client.call('KEYS', '*') as string[]).sort()).toEqual(KEYS);
      expect(client.call('DBSIZE')).toBe(KEYS.length);
      expect(KEYS).toContain(client.call('RANDOMKEY'));
    }
  });

  it('deleted keys are gone from all of them, and new ones are there', () => {
    const [one, other] = [clients[0]!, clients[3]!];
    one.call('DEL', ...KEYS.slice(10));
    one.call('SET', 'new', 'v');
    const left = [...KEYS.slice(0, 10), 'new'].sort();
    expect(scan(one)).toEqual(left);
    expect(one.call('DBSIZE')).toBe(11);
    cluster.advance(2_000);
    expect(scan(other)).toEqual(left);
    expect(other.call('DBSIZE')).toBe(11);
  });

  it('FLUSHDB deletes all keys on all nodes, and a SET after it stays', SLOW, () => {
    for (const [i, client] of [clients[0]!, clients[3]!].entries()) {
      client.call('SET', 'k', 'old');
      cluster.advance(1_000);
      expect(client.call('FLUSHDB')).toBe('OK');
      for (const each of clients)
        expect([each.call('DBSIZE'), each.call('GET', 'k'), scan(each)]).toEqual([0, null, []]);
      clients[i + 1]!.call('SET', 'k', 'new');
    }
    // Replicas compare what they have every 10 s.
    cluster.advance(12_000);
    for (const each of clients) expect([each.call('GET', 'k'), each.call('DBSIZE')]).toEqual(['new', 1]);
  });

  it('FLUSHDB also applies to a node that was down or partitioned', SLOW, () => {
    const [n1, n2, n3, n4, n5] = clients as [
      SimulatedClient,
      SimulatedClient,
      SimulatedClient,
      SimulatedClient,
      SimulatedClient,
    ];
    for (const key of KEYS) n1.call('SET', key, 'old');
    cluster.advance(2_000);
    for (const other of ['n1', 'n2', 'n3', 'n4']) cluster.cut('n5', other);
    cluster.advance(3_000);
    expect(n2.call('FLUSHDB')).toBe('OK');
    n3.call('SET', 'new', 'v');
    for (const other of ['n1', 'n2', 'n3', 'n4']) cluster.mend('n5', other);
    cluster.settle();
    cluster.advance(12_000);
    for (const client of [n1, n4, n5]) expect([client.call('DBSIZE'), scan(client)]).toEqual([1, ['new']]);
  });
});

describe('With disks', () => {
  const DBS = [6, 7, 8, 9];

  it('FLUSHALL also applies to a node that was down, and survives a restart of all nodes', SLOW, () => {
    const disks = new SimulatedCluster({ nodes: 3, disks: true });
    const clientsOf = (node: string) => DBS.map(db => disks.client(node, db));
    for (const client of clientsOf('n1')) client.call('MSET', 'a', 1, 'b', 2);
    disks.advance(2_000);
    disks.down('n3');
    disks.advance(5_000);
    expect(disks.client('n1').call('FLUSHALL')).toBe('OK');
    for (const client of clientsOf('n2')) client.call('SET', 'new', 'v');
    disks.advance(2_000);
    disks.up('n3');
    expect(disks.settle()).toBe(true);
    const held = () => ['n1', 'n2', 'n3'].flatMap(node => clientsOf(node).map(client => client.call('KEYS', '*')));
    expect(held()).toEqual(new Array(12).fill(['new']));
    for (const node of ['n1', 'n2', 'n3']) disks.down(node);
    for (const node of ['n1', 'n2', 'n3']) disks.up(node);
    expect(disks.settle()).toBe(true);
    expect(held()).toEqual(new Array(12).fill(['new']));
  });
});

describe('A node without a quorum', () => {
  it('names the missing replicas, and returns no partial result', SLOW, () => {
    const parted = new SimulatedCluster({ nodes: 3 });
    const [quorum, eventual] = [parted.client('n1', 1), parted.client('n1', 0)];
    quorum.call('SET', 'k', 'v');
    eventual.call('SET', 'k', 'v');
    parted.cut('n1', 'n2');
    parted.cut('n1', 'n3');
    for (const command of [['SCAN', 0], ['KEYS', '*'], ['RANDOMKEY'], ['DBSIZE'], ['FLUSHDB']])
      expect(() => quorum.call(...command)).toThrow(
        /^UNAVAILABLE 1 of 2 replicas of slot \d+ have answered: missing n2, n3$/,
      );
    expect(eventual.call('KEYS', '*')).toEqual(['k']);
    parted.advance(15_000);
    expect(() => quorum.call('DBSIZE')).toThrow('UNAVAILABLE');
    expect([eventual.call('DBSIZE'), eventual.call('FLUSHDB'), eventual.call('DBSIZE')]).toEqual([1, 'OK', 0]);
  });
});
