import { PER_TASK } from '../../lib/time-slices.ts';
import { NEVER } from '../../storage/records/record.ts';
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
  #readsInFlight = 0;
  #isScanning = false;
  /** The latest expiry, in Unix ms, of the values found missing in the current or last scan, or dropped since. */
  #latestExpiryMs = NEVER;
  /** The scan cursor. */
  #slot = 0;
  #hash = 0;
  #dueMs = 0;

  constructor(context: ReplicationContext, keyspace: Keyspace, reads: ReadCoordinator) {
    this.#context = context;
    this.#keyspace = keyspace;
    this.#reads = reads;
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
      const slot = store.accounts.tombstoneSlots.firstFrom(this.#slot);
      if (slot < 0) {
        this.#slot = 0;
        this.#isScanning = false;
        this.#dueMs = clock.monotonicMs() + INTERVAL_MS;
        return;
      }
      if (slot !== this.#slot) this.#hash = 0;
      this.#slot = slot;
      left -= this.#scanSome(wallMs);
    }
  }

  /** @returns the number of records examined. */
  #scanSome(wallMs: number): number {
    const { store } = this.#keyspace;
    const slot = this.#slot;
    const lost: Buffer[] = [];
    let visited = 0;
    const next = store.scan(slot, this.#hash, MAX_READS_IN_FLIGHT, ref => {
      visited++;
      if (store.records.isTombstone(ref))
        this.#latestExpiryMs = Math.max(this.#latestExpiryMs, store.records.expiryAtMs(ref));
      if (store.records.isPrematurelyExpired(ref, wallMs)) lost.push(store.records.keyOf(ref));
    });
    this.#hash = Math.max(0, next);
    if (next < 0) this.#slot++;
    if (this.#keyspace.placement.ownsSlot(slot)) for (const key of lost) this.#read(slot, key);
    return visited;
  }

  #read(slot: number, key: Buffer): void {
    this.#readsInFlight++;
    this.#reads.read(this.#keyspace, { slot, key, need: 'one' }, 'value', () => {
      this.#readsInFlight--;
    });
  }
}
