import { keyName } from '../../../lib/key-name.ts';
import { slotOf } from '../../../lib/slots.ts';
import { WRITTEN } from '../../../store/outcome.ts';
import { SWEEP_AFTER_MS } from '../../fields/expired-collections.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { Coordinator } from './coordinator.ts';

/** The most keys that are swept at a time. */
const MAX_UNDER_WAY = 1_000;

/**
 * Deletes the fields of expired collections, for the slots whose first owner is this node. It reads the key from all
 * owners first, so it knows of any later `EXPIRE`. The record of the expiry goes last, when all owners have the deletions:
 * until then it hides the fields. While an owner is away, expired fields wait as tombstones do.
 */
export class CollectionSweeper {
  readonly #context: ReplicationContext;
  readonly #keyspace: Keyspace;
  readonly #coordinator: Coordinator;
  /** By `keyName`. */
  readonly #underWay = new Set<string>();

  constructor(context: ReplicationContext, keyspace: Keyspace, coordinator: Coordinator) {
    this.#context = context;
    this.#keyspace = keyspace;
    this.#coordinator = coordinator;
  }

  sweep(key: Buffer): void {
    const slot = slotOf(key);
    const name = keyName(key);
    if (!this.#maySweep(slot) || this.#underWay.size >= MAX_UNDER_WAY || this.#underWay.has(name)) return;
    const keyspace = this.#keyspace;
    const { reads, writes } = this.#coordinator;
    // The clock of another node may be behind.
    const knownUpToMs = this.#context.clock.wallMs() - SWEEP_AFTER_MS / 2;
    this.#underWay.add(name);
    reads.read(keyspace, { slot, key, need: 'all', fields: 'all' }, 'value', ({ status, didFieldsDiffer }) => {
      this.#underWay.delete(name);
      if (status !== 'found' || !this.#maySweep(slot)) return;
      const { changes, isLast } = keyspace.collections.sweep(key, knownUpToMs);
      if (changes.length === 0 || (isLast && didFieldsDiffer)) return;
      writes.writeAll(keyspace, slot, changes, isLast ? 1 : 'all', WRITTEN, {
        complete: outcome => {
          if (outcome === WRITTEN && !isLast) this.sweep(key);
        },
      });
    });
  }

  #maySweep(slot: number): boolean {
    const { isSettled, guard } = this.#context;
    const owners = this.#keyspace.placement.replicasOf(slot);
    const areInReach = owners.every(peer => peer.isSelf || peer.reachable);
    return isSettled && owners[0]!.isSelf && areInReach && guard.cannotTimestampReason === undefined;
  }
}
