// @module-tag slow
import { describe, expect, it } from 'vitest';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { NEVER } from '../../../src/storage/records/record.ts';
import { ANTI_ENTROPY, EVENTUAL, ofType, TestNetwork } from '../test-network.ts';

const KEYS = 1_000_000;
const DIFFERING = 10;

/** Replicas with the same records. */
function equalReplicas(tag: string, keys = KEYS, nodes = 2): TestNetwork {
  const network = new TestNetwork({ nodes, keyspaces: [{ ...EVENTUAL, replicas: nodes, durability: 'batched' }] });
  const value = Buffer.alloc(64, 'v');
  const stores = [...network.nodes.keys()].map(name => ({
    store: network.keyspace(name, 0).store,
    actor: network.node(name).engine.context.actors.intern('n1.00000000000000ff'),
  }));
  for (let i = 0; i < keys; i++) {
    const key = Buffer.from(`${tag}${i}`);
    const slot = slotOf(key);
    for (const { store, actor } of stores) store.putValue(slot, store.hashOf(key), key, value, i + 1, actor, NEVER);
  }
  return network;
}

function costOfRound(network: TestNetwork): number {
  network.sent.length = 0;
  network.advance(ANTI_ENTROPY.intervalMs + 20);
  return network.sent.reduce((sum, { bytes }) => sum + bytes.length, 0);
}

describe('With a million keys', () => {
  it.each([
    ['in all slots', 'key:'],
    ['with one hash tag', '{tag}:'],
  ])(
    '%s ten differing keys are repaired with less than 64 KB, and equal replicas exchange less than 1 KB',
    (_, tag) => {
      const network = equalReplicas(tag);
      const equal = costOfRound(network);
      for (let i = 0; i < DIFFERING; i++) network.plant(`n${1 + (i % 2)}`, `${tag}${i * 99_991}`, `healed ${i}`, 0);
      const repairing = costOfRound(network);
      console.log(`1,000,000 keys ${tag}: equal ${equal} bytes, ${DIFFERING} differing ${repairing} bytes`);
      for (let i = 0; i < DIFFERING; i++) {
        for (const name of ['n1', 'n2']) expect(network.valueAt(name, `${tag}${i * 99_991}`, 0)).toBe(`healed ${i}`);
      }
      expect(equal).toBeLessThan(1024);
      expect(repairing).toBeLessThan(64 * 1024);
      expect(costOfRound(network)).toBe(equal);
    },
  );
});

describe('Anti-entropy', () => {
  const keysAt = (network: TestNetwork, name: string): number => network.keyspace(name, 0).store.accounts.keyCount;

  it('does not list all records when one in 500 differs', () => {
    const network = equalReplicas('{tag}:', 100_000);
    for (let i = 0; i < 200; i++) network.plant('n1', `{tag}:new${i}`, 'v', 0);
    expect(costOfRound(network) / 200).toBeLessThan(600);
    expect(keysAt(network, 'n2')).toBe(100_200);
  });

  it('lists neighbouring leaves on one page when all records differ', () => {
    const network = equalReplicas('{tag}:', 1_000);
    for (let i = 0; i < 1_000; i++) network.plant('n1', `{tag}:${i}`, 'new', 0);
    costOfRound(network);
    expect(network.sent.filter(ofType('syncPage'))).toHaveLength(16);
    for (let i = 0; i < 1_000; i++) expect(network.valueAt('n2', `{tag}:${i}`, 0)).toBe('new');
  });

  it('fetches most records only once when it rebuilds from two peers', () => {
    const network = equalReplicas('key:', 10_000, 3);
    network.kill('n3');
    network.restartEmpty('n3');
    network.advance(1_000);
    expect(keysAt(network, 'n3')).toBe(10_000);
    const recordBytes = 64 + 'key:1234'.length + 64;
    expect(network.node('n3').counters.syncBytes / recordBytes).toBeLessThan(13_000);
  });

  it('slows down while the disk is behind, but does not stop', () => {
    const network = equalReplicas('', 0);
    for (let i = 0; i < 1_000; i++) network.plant('n1', `key:${i}`, Buffer.alloc(10_000), 0);
    network.kill('n2');
    network.restartEmpty('n2');
    network.node('n2').disk.hasBacklog = true;
    network.advance(1_000);
    expect(keysAt(network, 'n2')).toBeGreaterThan(50);
    expect(keysAt(network, 'n2')).toBeLessThan(150);
    network.node('n2').disk.hasBacklog = false;
    network.advance(1_000);
    expect(keysAt(network, 'n2')).toBe(1_000);
  });
});
