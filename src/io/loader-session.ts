import { UserRules } from '../commands/permissions/user-rules.ts';
import type { Node } from '../node/node.ts';
import type { Session } from '../node/sessions/session.ts';

/** A session of the node's own process, which loads data while clients are kept out. */
export interface LoaderSession {
  readonly session: Session;
  close(): void;
}

/** @param onProgress see `Session`. */
export function openLoaderSession(node: Node, id: number, onProgress: () => void): LoaderSession {
  const socket = { id, address: 'loader:0', localAddress: 'loader:0', queuedBytes: 0, unreadBytes: 0 };
  const session = node.openSession(socket, onProgress);
  // The configured users may all lack a permission or have an unknown password.
  const user = { name: '(loader)', rules: UserRules.read('on nopass ~* &* +@all', node.users.table) };
  session.connection.logIn({ user, hashes: [], atMs: node.server.monotonicMs() });
  session.connection.isLoader = true;
  session.connection.isStandalone = true;
  return { session, close: () => node.clients.close(id) };
}
