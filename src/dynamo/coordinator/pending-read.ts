import type { Peer } from '../../cluster/peers/peer.ts';
import type { ReadOperation } from '../../commands/core/key-operation.ts';
import type { Digest } from '../../storage/merkle/contribution.ts';
import type { LiveValue } from '../../storage/operations/outcome.ts';
import { NO_RECORD, type RecordRef } from '../../storage/record-store.ts';
import { type KnownVersion, storedVersionOf } from '../../storage/records/versions.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { FieldsToRead, OtherFields } from './field-comparisons.ts';
import { type Merged, type ReadPurpose, ReadQuorum } from './read-quorum.ts';

/** What to read, and with which R. */
export type KeyRead = Pick<ReadOperation, 'slot' | 'key' | 'need' | 'witnesses' | 'unconfirmedSinceMs'> & {
  readonly fields?: FieldsToRead;
  /** An owner that is not queried, because it differs in too many fields of the key. */
  readonly avoided?: Peer;
};

/**
 * The result of a read. `found`: the newest version, if any, is in the local store. `moved`: this node no longer owns
 * the slot, so the read must be forwarded. `stale`: the client's session has seen a newer version.
 */
export interface ReadResult {
  readonly status: 'found' | 'moved' | 'unavailable' | 'stale';
  readonly reason: string;
  /** Whether every replica of the key has responded, including this node. */
  readonly everyReplicaResponded: boolean;
  /** Whether a replica has reported fields that differ from the local ones. */
  readonly didFieldsDiffer?: boolean;
  /** After blocking read repair: the version that R replicas hold. The local store may have a newer one by now. */
  readonly repaired?: { readonly found: LiveValue | undefined };
}

export type ReadContinuation = (result: ReadResult) => void;

export const MOVED: ReadResult = { status: 'moved', reason: 'the slot has moved', everyReplicaResponded: false };

/** The reason why a read fails that another owner may be able to coordinate. */
export const NO_DISK_SPACE = 'this node has no disk space for the version of another replica';

export interface PendingRead {
  readonly request: KeyRead;
  readonly purpose: ReadPurpose;
  readonly done: ReadContinuation;
  readonly startedMs: number;
  readonly here: LocalRecordView;
  /** What this node held when the read began: the version of the record, and the digest of the fields. */
  readonly known: KnownVersion | undefined;
  readonly knownFields: Digest | undefined;
  quorum: ReadQuorum;
  /** The owners that have reported different fields. */
  otherFields: readonly OtherFields[];
  lastSentMs: number;
  /** When to hedge by querying the remaining owners. */
  lateAtMs: number;
  /** Extra timeout for a large value in flight. */
  transferMs: number;
  /** The longest round-trip time to an owner that has been queried; 0 within a region. */
  roundTripMs: number;
  /** What this node lacks for a record that a replica has sent. */
  lacks: 'memory' | 'disk' | undefined;
}

/** Creates the quorum of a read on the current ring, with this node's own response counted. */
export function beginQuorum(keyspace: Keyspace, { slot, need }: KeyRead): ReadQuorum {
  const owners = keyspace.placement.replicasOf(slot);
  const r = keyspace.placement.needOf(need);
  if (!keyspace.rebuild.isPending(slot)) return new ReadQuorum(owners, r, 'complete', need);
  return new ReadQuorum(owners, r, keyspace.countsForRead(slot, r) ? 'missing-tail' : 'rebuilding', need);
}

/** A live view of one key in the local store. */
export class LocalRecordView implements Merged {
  readonly keyspace: Keyspace;
  readonly slot: number;
  readonly key: Uint8Array;
  readonly #context: ReplicationContext;

  constructor(context: ReplicationContext, keyspace: Keyspace, { slot, key }: KeyRead) {
    this.keyspace = keyspace;
    this.slot = slot;
    this.key = key;
    this.#context = context;
  }

  get ref(): RecordRef {
    return this.keyspace.store.seek(this.key).ref;
  }

  get version(): KnownVersion | undefined {
    return storedVersionOf(this.keyspace.store, this.ref);
  }

  get hasString(): boolean {
    const { ref } = this;
    return ref !== NO_RECORD && this.keyspace.store.records.isLive(ref, this.#context.clock.wallMs());
  }

  get hasValue(): boolean {
    return this.hasString || this.keyspace.findCollection(this.key) !== undefined;
  }

  get isUnknown(): boolean {
    return this.ref === NO_RECORD && !this.keyspace.collections.has(this.slot, this.key);
  }

  get isPrematurelyExpired(): boolean {
    const { ref } = this;
    return ref !== NO_RECORD && this.keyspace.store.records.isPrematurelyExpired(ref, this.#context.clock.wallMs());
  }
}
