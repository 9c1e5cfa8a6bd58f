import type { KeyspaceEvents } from '../../keyspaces/keyspace-events.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { errorReply } from '../../protocol/resp/encoded-reply.ts';
import type { NodeStatus } from '../node-status.ts';
import type { OperationRunner } from './session-keys.ts';
import type { StrongRunner } from './strong-session.ts';

/** Passes clients' requests to the keyspaces, unless this node is no longer a member. Adds keyspace notifications. */
export function requestGate(node: NodeStatus, events: KeyspaceEvents, clock: Clock): OperationRunner & StrongRunner {
  return {
    isServing: () => node.member.unavailableReason === undefined,
    run(database, operation, sink, session) {
      const reason = node.member.unavailableReason;
      if (reason !== undefined) sink.complete({ status: 'unavailable', reason });
      else database.run(operation, events.publishingAfterWrite(operation, sink, clock), session);
    },
    submit(database, request) {
      const reason = node.member.unavailableReason;
      if (reason !== undefined) request.complete(errorReply(`UNAVAILABLE ${reason}`));
      else database.commands.submit(request);
    },
    tryReadTentatively: (database, slot, key, need, reader) =>
      node.member.unavailableReason === undefined && database.tryReadTentatively?.(slot, key, need, reader) === true,
    trySetLocally(database, slot, key, value, need, session) {
      const mayWrite = node.member.unavailableReason === undefined && !events.hasCommandEvents;
      return mayWrite && database.trySetLocally?.(slot, key, value, need, session) === true;
    },
  };
}
