import type { Outcome, OutcomeSink } from '../../storage/operations/outcome.ts';
import type { RecordChange } from '../crdt/record-changes.ts';

/** How a keyspace wants the changes of a transaction. */
export interface Rules {
  /** Whether the changes travel to other nodes, which limits their size like that of a request. */
  readonly hasPeers: boolean;
  /** Whether deleting a key that is missing here writes a tombstone. */
  readonly deletesMissingKeys: boolean;
  /** The same for the fields that `HDEL`, `SREM` and `ZREM` name. */
  readonly deletesMissingFields: boolean;
  /** Whether deleting a key rewrites the tombstones of its fields, which too few replicas may have. */
  readonly repeatsDeletions: boolean;
}

/** A transaction's effect. The caller applies the changes in order within one event-loop iteration, or calls `discard`. */
export interface Effect {
  readonly outcome: Outcome;
  readonly changes: readonly RecordChange[];
  /**
   * Set if the transaction needs a large collection in the cache. Instead of using the effect, the caller then calls
   * this, and runs the operation again when it calls `retry`. Otherwise the sink gets an error.
   */
  readonly awaitLoad?: (sink: OutcomeSink, retry: () => void) => void;
  discard(): void;
  /** Call this as it commits. Wraps the client's sink, so that a success publishes the keyspace events and messages. */
  publishingTo(sink: OutcomeSink): OutcomeSink;
}

/** An effect that has left the cache as the records are, and publishes nothing. */
export function plainEffect(outcome: Outcome, changes: readonly RecordChange[] = []): Effect {
  return { outcome, changes, discard: () => {}, publishingTo: sink => sink };
}
