import { type SlotRange, slotOf } from '../../protocol/redis/slots.ts';
import { END_OF_KEYS, type ScanPosition, scanPositionOf, slotAt } from '../../storage/operations/key-page.ts';
import type { KeyspaceAccess, Unavailable } from '../core/context.ts';
import type { ClusterViewPort } from '../ports/cluster.ts';
import type { Connection } from '../ports/connection.ts';
import type { KeyspacesPort } from '../ports/keyspaces.ts';
import type { ServerBase } from '../ports/server.ts';

/** As `SessionState`. */
interface CausalSession {
  catchUp?(done: (missing: string | undefined) => void): void;
}

/** Binds the node's whole-keyspace operations to the keyspace that a connection has selected, and to its slots. */
export function keyspaceOf(
  server: ServerBase & KeyspacesPort & ClusterViewPort,
  connection: Connection,
  session?: CausalSession,
): KeyspaceAccess {
  const { db } = connection;
  const slots = server.clusterView.endpointOf(connection)?.slots;
  const afterCatchUp = (fail: (reason: Unavailable) => void, read: () => void): void => {
    server.clusterView.sawScan(connection);
    if (session?.catchUp === undefined) read();
    else session.catchUp(missing => (missing === undefined ? read() : fail({ unavailable: missing })));
  };
  const list: KeyspaceAccess['list'] = (from, limit, done, type) =>
    afterCatchUp(done, () => server.listKeys(db, from, limit, done, type));
  return {
    deferReply: () => server.deferReply(connection),
    list: slots === undefined ? list : confined(list, slots),
    count: done => afterCatchUp(done, () => server.countKeys(db, done, slots)),
    flush: done => server.flush(db, done, slots),
    runLater: slice => server.runLater(connection, slice),
    random: bound => server.random(bound),
    countSteps: () => {},
    resizeReply: (fromBytes, toBytes) => server.resizeReply?.(connection, fromBytes, toBytes) ?? true,
    maxReplyBytes: server.maxReplyBytes,
  };
}

/** Skips the positions outside of the slots. @param slots in ascending order. */
function confined(list: KeyspaceAccess['list'], slots: readonly SlotRange[]): KeyspaceAccess['list'] {
  const rangeFrom = (position: ScanPosition) => slots.find(({ last }) => last >= slotAt(position));
  return (from, limit, done, type) => {
    const range = rangeFrom(from);
    if (range === undefined) return done({ keys: [], next: END_OF_KEYS });
    const clipToRange: typeof done = page => {
      if ('unavailable' in page) return done(page);
      const next = Math.min(page.next, scanPositionOf(range.last + 1, 0));
      done({ keys: page.keys.filter(key => slotOf(key) <= range.last), next: rangeFrom(next) ? next : END_OF_KEYS });
    };
    list(Math.max(from, scanPositionOf(range.first, 0)), limit, clipToRange, type);
  };
}
