import type { ServerKeyspace } from '../commands/ports/keyspaces.ts';
import type { Durability } from '../engine-host/durability.ts';
import type { Eviction } from '../engine-host/eviction.ts';
import type { KeyspacePolicy } from '../engine-host/policy.ts';
import { keysInSlot, sizesOf } from '../records/crdt/all-keys.ts';
import type { CrdtCollections } from '../records/crdt/crdt-collections.ts';
import type { RecordReplica } from '../records/record-replica.ts';
import type { Transactions } from '../records/transactions/transactions.ts';
import type { KeyWatcher } from '../storage/observers.ts';
import { describeEmpty, type KeyedDatabase } from './database.ts';

/** The part of a `KeyedDatabase` that this node's records answer alone. */
export abstract class RecordDatabase<Replica extends RecordReplica> {
  readonly keyspace: Replica;
  readonly policy: KeyspacePolicy;
  readonly durability: Durability;
  readonly collections: CrdtCollections;

  constructor(keyspace: Replica) {
    this.keyspace = keyspace;
    this.policy = keyspace.policy;
    this.durability = keyspace.durability;
    this.collections = keyspace.collections;
  }

  get transactions(): Transactions {
    return this.keyspace.transactions;
  }

  get isCatchingUp(): boolean {
    return this.keyspace.freshness.isCatchingUp;
  }

  get eviction(): Eviction {
    return this.keyspace.evictor;
  }

  prefetch(keys: readonly (Buffer | undefined)[], areWritten = false, isNeeded?: (slot: number) => boolean): void {
    this.keyspace.store.prefetcher.lookAhead(keys, areWritten, isNeeded);
    this.collections.prefetch();
  }

  slotOf(key: Buffer): number {
    return this.keyspace.store.prefetcher.slotOf(key);
  }

  watch(watcher: KeyWatcher | undefined): void {
    this.keyspace.store.watcher = watcher;
  }

  keysInSlot(slot: number): number {
    return keysInSlot(this.keyspace, slot);
  }

  get size(): KeyedDatabase['size'] {
    return sizesOf(this.keyspace);
  }

  /** A subclass adds the figures of its replication. */
  describe(): ServerKeyspace {
    const { policy, durability, keyspace, eviction } = this;
    return {
      ...describeEmpty(policy),
      ...sizesOf(keyspace),
      durability: durability.mode,
      evictedKeys: eviction.evictedKeys,
    };
  }
}
