import type { Login, User } from '../../commands/permissions/users.ts';
import type { Connection, TrackingState, WaitReason } from '../../commands/ports/connection.ts';
import type { QueuedTransaction } from '../../commands/transactions/multi-exec.ts';
import type { BlockedRequest } from '../../engine-host/strong-request.ts';
import type { KeyspaceDirectory } from './observed-versions.ts';
import type { ReplyQueue } from './reply-queue.ts';
import { SelectedKeyspace } from './selected-keyspace.ts';
import type { SessionSubscriptions } from './session-subscriptions.ts';

/** A client's socket, as the I/O layer exposes it. */
export interface ClientSocket {
  readonly id: number;
  /** `host:port`. */
  readonly address: string;
  readonly localAddress: string;
  /** Whether the client has connected to `sentinel-port`. */
  readonly isSentinel?: boolean;
  /** As in `Connection`. */
  readonly replicaPort?: number | undefined;
  /** Bytes received but not yet executed, plus bytes written but not yet accepted by the kernel. */
  readonly queuedBytes: number;
  /** Bytes written but not yet accepted by the kernel. */
  readonly unreadBytes: number;
}

/** The state of a new connection. */
export interface InitialState {
  readonly db: number;
  /** The default user. */
  readonly user: User;
}

/** The state of a connection that outlives its commands, like `client` in Redis. */
export class ClientConnection implements Connection {
  readonly id: number;
  readonly address: string;
  readonly localAddress: string;
  readonly replicaPort: number | undefined;
  readonly selected: SelectedKeyspace;
  readonly isSentinel: boolean;
  readonly openedMs: number;
  name = '';
  libName = '';
  libVersion = '';
  authenticated: boolean;
  user: User;
  /** Undefined unless the client has sent a password. */
  login: Login | undefined;
  noEvict = false;
  noTouch = false;
  isReadOnly = false;
  transaction: QueuedTransaction | undefined;
  subscriptions: SessionSubscriptions | undefined;
  blocked: BlockedRequest | undefined;
  waitReason: WaitReason | undefined;
  tracking: TrackingState | undefined;
  isMonitor = false;
  isLoader = false;
  isStandalone = false;
  lastCommand = 'NULL';
  lastHeardMs: number;
  /** The connection closes after the pending replies. */
  isClosing = false;
  /** The client has disconnected or been killed. The socket can then close even with replies pending. */
  isClosed = false;
  /** The client has half-closed the connection. It may still read replies, but is most likely gone. */
  hasEndedInput = false;
  readonly #socket: ClientSocket;
  readonly #replies: ReplyQueue;
  readonly #initial: InitialState;

  constructor(
    socket: ClientSocket,
    replies: ReplyQueue,
    keyspaces: KeyspaceDirectory,
    initial: InitialState,
    nowMs: number,
  ) {
    this.#socket = socket;
    this.#replies = replies;
    this.#initial = initial;
    this.id = socket.id;
    this.address = socket.address;
    this.localAddress = socket.localAddress;
    this.replicaPort = socket.replicaPort;
    this.selected = new SelectedKeyspace(keyspaces, initial.db, socket.id);
    this.user = initial.user;
    this.authenticated = initial.user.rules.admits([]);
    this.isSentinel = socket.isSentinel === true;
    this.openedMs = nowMs;
    this.lastHeardMs = nowMs;
  }

  get queuedBytes(): number {
    return this.#socket.queuedBytes + (this.subscriptions?.unsentBytes ?? 0);
  }

  get protocol(): 2 | 3 {
    return this.#replies.protocol;
  }

  set protocol(version: 2 | 3) {
    this.#replies.protocol = version;
  }

  get suppressedReplies(): number {
    return this.#replies.suppressed;
  }

  set suppressedReplies(commands: number) {
    this.#replies.suppressed = commands;
  }

  get db(): number {
    return this.selected.db;
  }

  logIn(login: Login): void {
    this.login = login;
    this.user = login.user;
    this.authenticated = true;
  }

  closeAfterReply(): void {
    this.isClosing = true;
  }

  /**
   * Called on the client's FIN. Its commands still run, up to a blocking one. As in Redis, that closes the connection,
   * because an element delivered to a vanished client would be lost.
   */
  endInput(): void {
    this.hasEndedInput = true;
    if (this.blocked === undefined) return;
    this.closeAfterReply();
    this.blocked.abandon();
  }

  /** For a graceful shutdown: pending commands still reply, a blocked one is cancelled, and no new ones run. */
  drain(): void {
    this.closeAfterReply();
    this.blocked?.cancel();
  }

  reset(): void {
    this.name = '';
    this.noEvict = false;
    this.noTouch = false;
    this.isReadOnly = false;
    this.isStandalone = false;
    this.transaction = undefined;
    this.user = this.#initial.user;
    this.login = undefined;
    this.authenticated = this.user.rules.admits([]);
    this.protocol = 2;
    this.suppressedReplies = 0;
    this.selected.reset();
  }
}
