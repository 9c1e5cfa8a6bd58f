// @module-tag slow
import { describe, expect, it } from 'vitest';
import { slotOf } from '../../../../src/redis/slots.ts';
import { NEVER } from '../../../../src/store/records/record.ts';
import { ANTI_ENTROPY, EVENTUAL, TestNetwork } from '../test-network.ts';

const KEYS = 1_000_000;
const DIFFERING = 10;

/** Two replicas with the same million records. */
function equalReplicas(tag: string): TestNetwork {
  const network = new TestNetwork({ nodes: 2, keyspaces: [{ ...EVENTUAL, replicas: 2 }] });
  const value = Buffer.alloc(64, 'v');
  const stores = ['n1', 'n2'].map(name => ({
    store: network.keyspace(name, 0).store,
    actor: network.node(name).engine.context.actors.intern('n1.00000000000000ff'),
  }));
  for (let i = 0; i < KEYS; i++) {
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
