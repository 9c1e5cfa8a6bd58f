import type { KeyOperation } from '../../commands/core/key-operation.ts';
import type { KeyedDatabase, TentativeReader } from '../../keyspaces/database.ts';
import type { KeyspaceEvents } from '../../keyspaces/keyspace-events.ts';
import type { SessionState } from '../../keyspaces/session-state.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { ReplicaCount } from '../../lib/replica-count.ts';
import type { OutcomeSink } from '../../storage/operations/outcome.ts';

/** Runs operations on keys, on this node or another. */
export interface OperationRunner {
  run(database: KeyedDatabase, operation: KeyOperation, sink: OutcomeSink, state: SessionState | undefined): void;
  /** Whether this node serves keys. If not, `run` replies with the reason. */
  isServing(): boolean;
  /** The fast path for a `GET` at R = 2, as in `KeyedDatabase`. */
  tryReadTentatively(
    database: KeyedDatabase,
    slot: number,
    key: Buffer,
    need: ReplicaCount,
    reader: TentativeReader,
  ): boolean;
  /**
   * The fast path for a plain `SET`: stores the value and returns true if this node may coordinate it and its own
   * acknowledgement is enough. Otherwise does nothing. `Database.trySetLocally` describes how to reply.
   */
  trySetLocally(
    database: KeyedDatabase,
    slot: number,
    key: Buffer,
    value: Buffer,
    need: number,
    sessionState: SessionState | undefined,
  ): boolean;
}

/** Passes clients' operations to the keyspaces that are not strong, unless this node is no longer a member. Adds keyspace notifications. */
export function requestGate(
  member: { readonly unavailableReason: string | undefined },
  events: KeyspaceEvents,
  clock: Clock,
): OperationRunner {
  return {
    isServing: () => member.unavailableReason === undefined,
    run(database, operation, sink, session) {
      const reason = member.unavailableReason;
      if (reason !== undefined) sink.complete({ status: 'unavailable', reason });
      else database.run(operation, events.publishingAfterWrite(operation, sink, clock), session);
    },
    tryReadTentatively: (database, slot, key, need, reader) =>
      member.unavailableReason === undefined && database.tryReadTentatively?.(slot, key, need, reader) === true,
    trySetLocally(database, slot, key, value, need, session) {
      const mayWrite = member.unavailableReason === undefined && !events.hasCommandEvents;
      return mayWrite && database.trySetLocally?.(slot, key, value, need, session) === true;
    },
  };
}
