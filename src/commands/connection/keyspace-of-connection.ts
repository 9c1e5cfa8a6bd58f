import type { Connection } from '../core/connection.ts';
import type { KeyspaceAccess, Unavailable } from '../core/context.ts';
import type { ServerBase } from '../core/server.ts';
import type { KeyspacesPort } from '../server-ports/keyspaces.ts';

/** As `SessionState`. */
interface CausalSession {
  catchUp?(done: (missing: string | undefined) => void): void;
}

/** Binds the node's whole-keyspace operations to the keyspace that a connection has selected. */
export function keyspaceOf(
  server: ServerBase & KeyspacesPort,
  connection: Connection,
  session?: CausalSession,
): KeyspaceAccess {
  const { db } = connection;
  const afterCatchUp = (fail: (reason: Unavailable) => void, read: () => void): void => {
    if (session?.catchUp === undefined) read();
    else session.catchUp(missing => (missing === undefined ? read() : fail({ unavailable: missing })));
  };
  return {
    deferReply: () => server.deferReply(connection),
    list: (from, limit, done, type) => afterCatchUp(done, () => server.listKeys(db, from, limit, done, type)),
    count: done => afterCatchUp(done, () => server.countKeys(db, done)),
    flush: done => server.flush(db, done),
    runLater: slice => server.runLater(connection, slice),
    random: bound => server.random(bound),
    countSteps: () => {},
    maxReplyBytes: server.maxReplyBytes,
  };
}
