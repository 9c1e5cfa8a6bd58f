import { beforeEach, describe, expect, it } from 'vitest';
import { MergeLock } from '../../../src/keyspaces/mirror/merge-lock.ts';
import { type Client, LinkedNodes } from '../../node/linked-nodes.ts';
import { plant } from '../../support/plant.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../leaderless/test-network.ts';
import { asker, keyspaceOf, without } from './mirror-nodes.ts';

/** Each takes an event-loop iteration of 20 ms, so the merge outlasts `session-timeout`. */
const KEYS = Array.from({ length: 150 }, (_, i) => `k${i}`);

let nodes: LinkedNodes;

const clientOf = (name: string): Client => nodes.client(name, 'SELECT 2');
const merged = (): number => keyspaceOf(nodes, 'n3').store.keyCount;

describe('A mirror replica that is merging a delta', () => {
  beforeEach(() => {
    nodes = new LinkedNodes({
      keyspaces: [EVENTUAL, QUORUM, { ...MIRROR, durability: 'batched' }],
      mirrorSliceUnits: 1,
    });
    nodes.lost = without('n1n3', 'n2n3');
    asker(nodes, 'n1')(...KEYS.map(key => `INCR ${key}`));
    nodes.advance(1_000);
    nodes.areSlow = true;
    nodes.lost = without();
    for (let turn = 0; turn < 500 && merged() === 0; turn++) nodes.advance(20);
    expect(merged()).toBe(1);
  });

  it('serves other keyspaces meanwhile', () => {
    expect(nodes.client('n3', 'SELECT 1').call('SET k v')).toBe('+OK');
    expect(merged()).toBeLessThan(KEYS.length);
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

  it('runs the commands that have waited in order', () => {
    const commands = ['SET before v', 'FLUSHDB', 'SET after v'].map(line => ({ line, client: clientOf('n3') }));
    for (const { line, client } of commands) client.send(line);
    nodes.advance(6_000);
    expect(clientOf('n1').call('KEYS *')).toBe('*1 $5 after');
  });

  it('finishes although it loses its links', () => {
    nodes.disconnect('n3');
    expect(clientOf('n3').call('DBSIZE')).toBe(`:${KEYS.length}`);
  });

  it('delays a graceful shutdown', () => {
    const node = nodes.nodes.get('n3')!;
    for (let turn = 0; turn < 500 && node.handOffWrites(); turn++) nodes.advance(20);
    expect([node.handOffWrites(), merged()]).toEqual([false, KEYS.length]);
  });

  it('shows no part of it after a crash, and fetches the rest', () => {
    nodes.advance(2_000);
    nodes.disconnect('n3');
    nodes.kill('n3');
    nodes.start('n3');
    nodes.advance(1_000);
    expect(merged()).toBeGreaterThan(0);
    expect(clientOf('n3').call('GET k7')).toMatch(/^-LOADING/);
    nodes.connect('n3');
    nodes.advance(10_000);
    expect(clientOf('n3').call(`MGET ${KEYS.join(' ')}`)).toBe(`*${KEYS.length}${' $1 1'.repeat(KEYS.length)}`);
  });
});
