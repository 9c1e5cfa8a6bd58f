import { describe, test } from 'vitest';
import { Durability } from '../../src/engine-host/durability.ts';
import { NodeStorage } from '../../src/node/persistence/node-storage.ts';
import { SimulatedStore } from '../../src/sim/disk/simulated-store.ts';
import { NO_FAULTS } from '../../src/sim/index.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';

const SYNC = [6];
const BATCHED = [7];
const SYNC_ALONE = [8];

describe('the simulator catches within 50 seeds', () => {
  test('a write that is acknowledged before it is flushed', SLOW, () => {
    plant(Durability.prototype, 'mayAcknowledge', { get: () => true });
    const faults = { ...NO_FAULTS, 'power-cut': 20, 'torn-batch': 6, 'slow-flush': 20 };
    expectCaught('stale-read', { seed: 4, keyspaces: SYNC, faults });
  });

  test('a write that is acknowledged before it is flushed, where one acknowledgement is enough', SLOW, () => {
    plant(Durability.prototype, 'mayAcknowledge', { get: () => true });
    const faults = { ...NO_FAULTS, 'power-cut': 20, 'torn-batch': 6, 'slow-flush': 20 };
    expectCaught('lost-write', { seed: 4, keyspaces: SYNC_ALONE, faults }, ['step-back']);
  });

  test('a value whose checksum is not verified', SLOW, () => {
    plant(SimulatedStore.prototype, 'damage', { value: damageUnseen });
    const faults = { ...NO_FAULTS, damage: 20 };
    // A damaged boot number makes the node's gossip malformed.
    expectCaught(['dot-reused', 'invented-value'], { seed: 3, keyspaces: SYNC, faults }, ['exception']);
  });

  test('a store that has lost its tail and is trusted', SLOW, () => {
    const { loseTail } = SimulatedStore.prototype;
    plant(SimulatedStore.prototype, 'loseTail', {
      value: function (this: SimulatedStore, batches: number): number {
        const count = loseTail.call(this, batches);
        this.lost = undefined;
        return count;
      },
    });
    const faults = { ...NO_FAULTS, 'lost-tail': 20, loss: 0.05, partition: 8 };
    // The peers may take the store for an old copy, and its node then has to exit.
    expectCaught(['stale-read', 'step-back'], { seed: 1, keyspaces: SYNC, faults }, ['not-settled']);
  });

  test('a tombstone that is confirmed before it is flushed', SLOW, () => {
    plant(Durability.prototype, 'whenDurable', { value: (confirm: () => void) => confirm() });
    // The delivery barrier before the collection waits for each member's disk, too.
    plant(NodeStorage.prototype, 'whenDurable', { value: (done: () => void) => done() });
    const faults = { ...NO_FAULTS, crash: 20, 'slow-flush': 20 };
    // Caught on the key itself, or by a client that reads it.
    expectCaught(['come-back', 'stale-read'], { seed: 1, keyspaces: BATCHED, workload: 'deletes', faults });
  });
});

/** Silently changes the identifier in a value. */
function damageUnseen(this: SimulatedStore, key: string): void {
  const { value } = this.entries.get(key)!;
  const damaged = Uint8Array.from(value);
  const at = Buffer.from(damaged).lastIndexOf('.');
  damaged[at + 1]! ^= 1;
  this.entries.set(key, { value: damaged, isDamaged: false });
}
