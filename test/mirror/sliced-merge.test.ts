// @module-tag slow
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { MergeLock } from '../../src/mirror/merge-lock.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../dynamo/test-network.ts';
import { type Client, LinkedNodes } from '../node/linked-nodes.ts';
import { plant } from '../support/plant.ts';
import { asker, databaseOf, keyspaceOf, PULL, without } from './mirror-nodes.ts';

/** Each takes an event-loop iteration of 20 ms, so the merge outlasts `session-timeout`. */
const KEYS = Array.from({ length: 150 }, (_, i) => `k${i}`);

let nodes: LinkedNodes;

const clientOf = (name: string): Client => nodes.client(name, 'SELECT 2');
const merged = (): number => keyspaceOf(nodes, 'n3').store.accounts.keyCount;

/** Returns when n3 has merged the first of the keys that it has missed. */
function beginMerge(lost = without()): void {
  const before = merged();
  nodes.areSlow = true;
  nodes.lost = lost;
  for (let turn = 0; turn < 500 && merged() === before; turn++) nodes.advance(20);
  expect(merged()).toBe(before + 1);
}

beforeEach(() => {
  nodes = new LinkedNodes({
    keyspaces: [EVENTUAL, QUORUM, { ...MIRROR, durability: 'batched' }],
    mirrorSliceUnits: 1,
  });
  nodes.lost = without('n1n3', 'n2n3');
  asker(nodes, 'n1')(...KEYS.map(key => `INCR ${key}`));
  nodes.advance(1_000);
});

it.each(['before', 'during'])('A session token that is requested %s a merge does not time out because of it', when => {
  const client = nodes.client('n3', 'SELECT 2', 'SET own v');
  if (when === 'before') client.send('COTERIE SESSION');
  beginMerge(({ to, bytes }) => to === 'n3' && bytes[0] === MessageType.mirror && bytes[2] === PULL);
  if (when === 'during') client.send('COTERIE SESSION');
  while (databaseOf(nodes, 'n3').isMerging) nodes.advance(20);
  client.session.resume();
  expect(client.received()).toBe('');
  nodes.lost = without();
  expect(client.call('PING')).toMatch(/^\$.* \+PONG$/);
  expect(['n1', 'n2'].map(name => asker(nodes, name)('EXISTS own'))).toContain(':1\r\n');
});

it('A survey whose disk write completes during a merge concludes after it', () => {
  nodes.lost = without();
  const keyspace = keyspaceOf(nodes, 'n1');
  const whenDurable = vi.spyOn(keyspace.durability, 'whenDurable').mockImplementation(() => {});
  for (let turn = 0; turn < 500 && whenDurable.mock.calls.length === 0; turn++) nodes.advance(20);
  nodes.advance(100);
  nodes.areSlow = true;
  asker(nodes, 'n2')(...KEYS.map(key => `INCR ${key}`));
  for (let turn = 0; turn < 500 && !databaseOf(nodes, 'n1').isMerging; turn++) nodes.advance(20);
  const { base } = keyspace.summary;
  for (const [done] of whenDurable.mock.calls) done();
  expect(keyspace.summary.base).toBe(base);
  while (databaseOf(nodes, 'n1').isMerging) nodes.advance(20);
  expect(keyspace.summary.base).toBeGreaterThan(base);
});

it('A merge frees the keys that its delta has flushed as fast as it stores new ones', () => {
  const load = (): string => asker(nodes, 'n1')(...KEYS.map(key => `SET ${key} ${'v'.repeat(8_000)}`));
  nodes.lost = without();
  load();
  nodes.advance(5_000);
  nodes.lost = without('n1n3', 'n2n3');
  asker(nodes, 'n1')('FLUSHDB');
  nodes.advance(100);
  load();
  // A key that survives the flush keeps n3 from discarding its whole store.
  asker(nodes, 'n3')('SET own v');
  const { store } = keyspaceOf(nodes, 'n3');
  const { usedBytes } = store.memory;
  nodes.areSlow = true;
  nodes.lost = without();
  for (let turn = 0; turn < 500; turn++) {
    nodes.advance(20);
    expect(store.memory.usedBytes).toBeLessThan(1.1 * usedBytes);
  }
  expect([store.flushedUpTo > 0, merged()]).toEqual([true, KEYS.length + 1]);
});

describe('A mirror replica that is merging a delta', () => {
  beforeEach(() => beginMerge());

  it('serves other keyspaces meanwhile', () => {
    expect(nodes.client('n3', 'SELECT 1').call('SET k v')).toBe('+OK');
    expect(merged()).toBeLessThan(KEYS.length);
  });

  it('merges more after a long event-loop iteration, but not everything', () => {
    nodes.advance(20);
    expect(merged()).toBe(2);
    nodes.nowMs += 60_000;
    nodes.settle();
    expect(merged()).toBeGreaterThan(3);
    expect(merged()).toBeLessThan(10);
  });

  it.each([
    ['GET k7', '$1 1'],
    ['INCR k7', ':2'],
    ['SET k7 v', '+OK'],
    ['EXISTS k1 k2 k3', ':3'],
    ['KEYS k7', '*1 $2 k7'],
    ['DBSIZE', `:${KEYS.length}`],
    ['COTERIE CONVERGED 2', ':0'],
  ])('runs %s after the whole delta, without a timeout', (line, reply) => {
    expect(clientOf('n3').call(line)).toBe(reply);
    expect(merged()).toBe(KEYS.length);
  });

  it('would show a part of it without the lock (planted bug)', () => {
    plant(MergeLock.prototype, 'isHeld', { get: () => false });
    expect(asker(nodes, 'n3')(`EXISTS ${KEYS.join(' ')}`)).toBe(':1\r\n');
  });

  it('does not interleave the transactions that have waited', () => {
    const clients = [1, 2].map(() => nodes.client('n3', 'SELECT 2', 'MULTI', 'GET k7', 'DEL k7'));
    for (const client of clients) client.send('EXEC');
    nodes.advance(6_000);
    for (const { session } of clients) session.resume();
    expect(clients.map(client => client.received())).toEqual(['*2 $1 1 :1', '*2 $-1 :0']);
  });

  it('finishes although it loses its links', () => {
    nodes.disconnect('n3');
    expect(clientOf('n3').call('DBSIZE')).toBe(`:${KEYS.length}`);
  });

  it('does not rely on peers that may have restarted without their keys', () => {
    nodes.disconnect('n3');
    nodes.connect('n3');
    const { gossip, departure, keyspace } = databaseOf(nodes, 'n3');
    expect([gossip.isHeld(keyspace.summary), departure.handOff()]).toEqual([false, true]);
  });

  it('finishes at once when the node begins to shut down', () => {
    nodes.nodes.get('n3')!.beginShutdown();
    expect(asker(nodes, 'n3')('DBSIZE')).toBe(`:${KEYS.length}\r\n`);
  });

  it('restarts with its former state after a crash, and fetches the delta again', () => {
    nodes.advance(2_000);
    nodes.stop('n3');
    nodes.start('n3');
    nodes.advance(1_000);
    expect(clientOf('n3').call('DBSIZE')).toBe(':0');
    nodes.connect('n3');
    nodes.advance(10_000);
    expect(clientOf('n3').call(`MGET ${KEYS.join(' ')}`)).toBe(`*${KEYS.length}${' $1 1'.repeat(KEYS.length)}`);
  });
});
