import type { KeyspaceEvents } from '../../keyspaces/keyspace-events.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { NodeStatus } from '../node-status.ts';
import type { OperationRunner } from './session-keys.ts';

/** Passes clients' operations to the keyspaces that are not strong, unless this node is no longer a member. Adds keyspace notifications. */
export function requestGate(node: NodeStatus, events: KeyspaceEvents, clock: Clock): OperationRunner {
  return {
    isServing: () => node.member.unavailableReason === undefined,
    run(database, operation, sink, session) {
      const reason = node.member.unavailableReason;
      if (reason !== undefined) sink.complete({ status: 'unavailable', reason });
      else database.run(operation, events.publishingAfterWrite(operation, sink, clock), session);
    },
    tryReadTentatively: (database, slot, key, need, reader) =>
      node.member.unavailableReason === undefined && database.tryReadTentatively?.(slot, key, need, reader) === true,
    trySetLocally(database, slot, key, value, need, session) {
      const mayWrite = node.member.unavailableReason === undefined && !events.hasCommandEvents;
      return mayWrite && database.trySetLocally?.(slot, key, value, need, session) === true;
    },
  };
}
