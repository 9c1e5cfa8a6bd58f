import { PER_TASK } from '../../lib/time-slices.ts';
import { NEVER } from '../../storage/records/record.ts';
import { TombstoneCursor } from '../../storage/tombstone-cursor.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { ReadCoordinator } from './read-coordinator.ts';

/** The approximate limit on concurrent reads. */
const MAX_READS_IN_FLIGHT = 64;
/** The interval between scans, in monotonic ms. The replica that has a value may be down during the first. */
const INTERVAL_MS = 10_000;

/**
 * Restores values that were dropped before their expiry because a clock was ahead (`PackedRecords.isPrematurelyExpired`).
 * Once the clock is correct, it reads every such key, which fetches the value from the other replicas.
 *
 * Client reads do the same, but until then the key is under-replicated. Anti-entropy does not notice: digests cover
 * versions, not values, or replicas would differ whenever something expires.
 */
export class PrematurelyExpired {
  readonly #context: ReplicationContext;
  readonly #keyspace: Keyspace;
  readonly #reads: ReadCoordinator;
  readonly #cursor: TombstoneCursor;
  #readsInFlight = 0;
  #isScanning = false;
  /** The latest expiry, in Unix ms, of the values found missing in the current or last scan, or dropped since. */
  #latestExpiryMs = NEVER;
  #dueMs = 0;

  constructor(context: ReplicationContext, keyspace: Keyspace, reads: ReadCoordinator) {
    this.#context = context;
    this.#keyspace = keyspace;
    this.#reads = reads;
    this.#cursor = new TombstoneCursor(keyspace.store);
  }

  tick(): void {
    const { clock } = this.#context;
    const { store } = this.#keyspace;
    const wallMs = clock.wallMs();
    this.#latestExpiryMs = Math.max(this.#latestExpiryMs, store.accounts.takeLatestDroppedExpiryMs());
    if (!this.#isScanning) {
      if (this.#latestExpiryMs <= wallMs || clock.monotonicMs() < this.#dueMs) return;
      this.#isScanning = true;
      this.#latestExpiryMs = NEVER;
    }
    for (let left = PER_TASK.records; left > 0 && this.#readsInFlight < MAX_READS_IN_FLIGHT;) {
      const found = this.#cursor.step(MAX_READS_IN_FLIGHT, ref => {
        this.#latestExpiryMs = Math.max(this.#latestExpiryMs, store.records.expiryAtMs(ref));
        return store.records.isPrematurelyExpired(ref, wallMs);
      });
      if (found === undefined) {
        this.#isScanning = false;
        this.#dueMs = clock.monotonicMs() + INTERVAL_MS;
        return;
      }
      const { slot, keys, examined } = found;
      if (this.#keyspace.placement.ownsSlot(slot)) for (const key of keys) this.#read(slot, key);
      left -= examined;
    }
  }

  #read(slot: number, key: Buffer): void {
    this.#readsInFlight++;
    this.#reads.read(this.#keyspace, { slot, key, need: 'one' }, 'value', () => {
      this.#readsInFlight--;
    });
  }
}
