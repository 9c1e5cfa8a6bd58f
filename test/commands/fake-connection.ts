import type { Login, User } from '../../src/commands/permissions/users.ts';
import type { Connection, Consistency, Transaction } from '../../src/commands/ports/connection.ts';
import type { Subscriptions } from '../../src/commands/ports/subscriptions.ts';
import { usersOfOneNode } from './users-of-one-node.ts';

/** A connection without a session or a socket. There are 16 keyspaces. */
export class FakeConnection implements Connection {
  readonly isSentinel = false;
  readonly selected = this;
  id = 7;
  address = '127.0.0.1:50000';
  localAddress = '127.0.0.1:6379';
  openedMs = 0;
  name = '';
  libName = '';
  libVersion = '';
  authenticated = true;
  user: User;
  noEvict = false;
  noTouch = false;
  isReadOnly = false;
  blocked = undefined;
  tracking = undefined;
  isMonitor = false;
  transaction: Transaction | undefined;
  subscriptions: Subscriptions | undefined;
  suppressedReplies = 0;
  db = 0;
  initialDb = 0;
  consistency: { read: Consistency; write: Consistency } = { read: 'one', write: 'one' };
  minCopies = 1;
  minDurability: Connection['selected']['minDurability'] = 'none';
  lastCommand = 'NULL';
  lastHeardMs = 0;
  queuedBytes = 0;
  isClosing = false;
  onProtocol: (protocol: 2 | 3) => void = () => {};
  #protocol: 2 | 3 = 2;

  constructor(user: User = usersOfOneNode().default) {
    this.user = user;
  }

  logIn({ user }: Login): void {
    this.user = user;
    this.authenticated = true;
  }

  get protocol(): 2 | 3 {
    return this.#protocol;
  }

  set protocol(protocol: 2 | 3) {
    this.#protocol = protocol;
    this.onProtocol(protocol);
  }

  select(db: number): boolean {
    if (db < 0 || db > 15) return false;
    this.db = db;
    return true;
  }

  saveSession(done: (token: string) => void): void {
    done(`session-of-${this.id}`);
  }

  restoreSession(token: string): string | undefined {
    return token.startsWith('session-of-') ? undefined : 'ERR the session token is invalid or from another cluster';
  }

  setConsistency(which: 'read' | 'write', count: Consistency | undefined): void {
    this.consistency = { ...this.consistency, [which]: count ?? 'one' };
  }

  closeAfterReply(): void {
    this.isClosing = true;
  }

  reset(): void {
    this.name = '';
    this.transaction = undefined;
    this.protocol = 2;
    this.db = 0;
  }
}
