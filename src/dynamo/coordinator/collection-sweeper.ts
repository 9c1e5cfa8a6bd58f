import { keyName } from '../../protocol/redis/key-limits.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { FIELDS_PER_SWEEP } from '../../records/crdt/crdt-collections.ts';
import { SWEEP_AFTER_MS, type Sweep } from '../../records/crdt/expired-collections.ts';
import { WRITTEN } from '../../storage/operations/outcome.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { Coordinator } from './coordinator.ts';

/** The approximate limit on records in sweeps in flight. All their responses may arrive in one event-loop iteration. */
const MAX_RECORDS_IN_FLIGHT = 4_000;

/**
 * Deletes the fields of expired collections, for the slots whose first owner is this node. It reads the key from all
 * owners first, so it sees any later `EXPIRE`. The expiry record is deleted last, once all owners have the field
 * deletions: until then it hides the fields. While an owner is down, expired fields are retained, like tombstones.
 *
 * It also writes the tombstones that this node owes for a deletion register, in any slot.
 */
export class CollectionSweeper {
  readonly #context: ReplicationContext;
  readonly #keyspace: Keyspace;
  readonly #coordinator: Coordinator;
  /** By `keyName`. */
  readonly #inFlight = new Set<string>();
  #recordsInFlight = 0;

  constructor(context: ReplicationContext, keyspace: Keyspace, coordinator: Coordinator) {
    this.#context = context;
    this.#keyspace = keyspace;
    this.#coordinator = coordinator;
  }

  readonly sweep: Sweep = (key, work) => {
    const slot = slotOf(key);
    const name = keyName(key);
    if ((work === 'due' && !this.#maySweep(slot)) || this.#inFlight.has(name)) return 'skipped';
    if (this.#recordsInFlight >= MAX_RECORDS_IN_FLIGHT) return 'busy';
    const records = 1 + Math.min(this.#keyspace.collections.fieldCount(slot, key), FIELDS_PER_SWEEP);
    this.#inFlight.add(name);
    this.#recordsInFlight += records;
    const done = (): void => {
      this.#inFlight.delete(name);
      this.#recordsInFlight -= records;
    };
    if (work === 'owed') this.#writeOwed(slot, key, done);
    else this.#step(slot, key, false, done);
    return 'begun';
  };

  /** Waits for the owners that are reachable, so that it does not outrun them. The others get hints. */
  #writeOwed(slot: number, key: Buffer, done: () => void): void {
    const keyspace = this.#keyspace;
    const { placement, collections } = keyspace;
    if (keyspace.writeRefusal !== undefined) return done();
    const changes = collections.deleter.owedChangesOf(key);
    if (!placement.ownsSlot(slot)) return done();
    const need = placement.replicasOf(slot).filter(peer => peer.isSelf || peer.reachable).length;
    this.#coordinator.writes.writeAll(keyspace, slot, changes, need, WRITTEN, { complete: done });
  }

  /** @param isSecond whether it follows the deletion of the last expired fields, so that only the expiry is left. */
  #step(slot: number, key: Buffer, isSecond: boolean, done: () => void): void {
    const keyspace = this.#keyspace;
    const { reads, writes } = this.#coordinator;
    // Another node's clock may lag.
    const knownUpToMs = this.#context.clock.wallMs() - SWEEP_AFTER_MS / 2;
    reads.read(keyspace, { slot, key, need: 'all', fields: 'all' }, 'value', ({ status, didFieldsDiffer }) => {
      if (status !== 'found' || !this.#maySweep(slot)) return done();
      const { changes, deletes } = keyspace.collections.sweep(key, knownUpToMs);
      if (changes.length === 0 || (deletes === 'registers' && didFieldsDiffer)) return done();
      writes.writeAll(keyspace, slot, changes, deletes === 'registers' ? 1 : 'all', WRITTEN, {
        complete: outcome => {
          if (outcome === WRITTEN && deletes === 'some') keyspace.collections.sweepAgain(key);
          if (outcome !== WRITTEN || deletes !== 'all' || isSecond || !this.#maySweep(slot)) return done();
          this.#step(slot, key, true, done);
        },
      });
    });
  }

  #maySweep(slot: number): boolean {
    const { isSettled, clock } = this.#context;
    const owners = this.#keyspace.placement.replicasOf(slot);
    const areReachable = owners.every(peer => peer.isSelf || peer.reachable);
    return isSettled && owners[0]!.isSelf && areReachable && clock.cannotTimestampReason === undefined;
  }
}
