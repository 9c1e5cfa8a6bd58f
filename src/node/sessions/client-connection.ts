import type { Login, User } from '../../commands/acl/users.ts';
import type { Connection, Consistency, TrackingState, Transaction } from '../../commands/core/connection.ts';
import type { Database, KeyedDatabase, StrongDatabase } from '../../keyspaces/database.ts';
import type { DurabilityMode } from '../../keyspaces/policy.ts';
import type { SessionState } from '../../keyspaces/session-state.ts';
import { type BlockedRequest, type Selection, selectionOf } from '../../keyspaces/strong-request.ts';
import { assert } from '../../lib/assert.ts';
import { globalLevelOf, resolveCount } from '../../lib/replica-count.ts';
import { type KeyspaceDirectory, ObservedVersions } from './observed-versions.ts';
import type { ReplyQueue } from './reply-queue.ts';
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

/** Per-connection state, such as the selected keyspace and overrides of R and W. */
export class ClientConnection implements Connection {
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
  transaction: Transaction | undefined;
  subscriptions: SessionSubscriptions | undefined;
  blocked: BlockedRequest | undefined;
  tracking: TrackingState | undefined;
  isMonitor = false;
  /** The first database of the selected keyspace, which identifies that. */
  firstDb: number;
  isLoader = false;
  isStandalone = false;
  lastCommand = 'NULL';
  lastHeardMs: number;
  /** The connection closes after the pending replies. */
  isClosing = false;
  /** The client has half-closed the connection. It may still read replies, but is most likely gone. */
  hasEndedInput = false;
  readonly #socket: ClientSocket;
  readonly #replies: ReplyQueue;
  readonly #keyspaces: KeyspaceDirectory;
  readonly #initial: InitialState;
  readonly #observed: ObservedVersions;
  #db: number;
  #read: Consistency | undefined;
  #write: Consistency | undefined;
  #database: Database | undefined;
  #selection: Selection | undefined;
  #keyed: KeyedDatabase | undefined;
  #sessionState: SessionState | undefined;
  /** The N for which R and W were resolved. */
  #replicaCount = 0;
  #readNeed = 1;
  #writeNeed = 1;
  /** The nodes that acknowledge a write in the selected keyspace. */
  #copies = 1;
  #minCopies: number | undefined;
  #minDurability: DurabilityMode | undefined;

  constructor(
    socket: ClientSocket,
    replies: ReplyQueue,
    keyspaces: KeyspaceDirectory,
    initial: InitialState,
    nowMs: number,
  ) {
    this.#socket = socket;
    this.#replies = replies;
    this.#keyspaces = keyspaces;
    this.#initial = initial;
    this.#observed = new ObservedVersions(keyspaces);
    this.#db = initial.db;
    this.firstDb = keyspaces.firstOf(initial.db)!;
    this.user = initial.user;
    this.authenticated = initial.user.rules.admits([]);
    this.isSentinel = socket.isSentinel === true;
    this.openedMs = nowMs;
    this.lastHeardMs = nowMs;
  }

  get id(): number {
    return this.#socket.id;
  }

  get address(): string {
    return this.#socket.address;
  }

  get localAddress(): string {
    return this.#socket.localAddress;
  }

  get replicaPort(): number | undefined {
    return this.#socket.replicaPort;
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
    return this.#db;
  }

  get initialDb(): number {
    return this.#initial.db;
  }

  logIn(login: Login): void {
    this.login = login;
    this.user = login.user;
    this.authenticated = true;
  }

  select(db: number): boolean {
    const firstDb = this.#keyspaces.firstOf(db);
    if (firstDb === undefined) return false;
    this.firstDb = firstDb;
    this.#db = db;
    this.#read = undefined;
    this.#write = undefined;
    this.#database = undefined;
    return true;
  }

  /** The selected keyspace. Undefined until the cluster is known. */
  get database(): Database | undefined {
    if (this.#database === undefined) this.#resolve();
    return this.#database;
  }

  /** The selected keyspace, for operations on single keys. */
  get keyed(): KeyedDatabase | undefined {
    if (this.#database === undefined) this.#resolve();
    return this.#keyed;
  }

  /** The selected keyspace, if it is strong and so executes whole commands in log order. */
  get strong(): StrongDatabase | undefined {
    const { database } = this;
    return database?.commands === undefined ? undefined : database;
  }

  /** The selected database of a keyspace that has several. */
  get selection(): Selection | undefined {
    if (this.#database === undefined) this.#resolve();
    return this.#selection;
  }

  /** The versions that the client has observed in the selected keyspace. */
  get sessionState(): SessionState | undefined {
    if (this.#database === undefined) this.#resolve();
    return this.#sessionState;
  }

  saveSession(done: (token: string) => void): void {
    this.#observed.save(token => {
      assert(token !== undefined, 'Cannot save a session: there is no cluster yet');
      done(token);
    });
  }

  restoreSession(token: string): string | undefined {
    return this.#observed.restore(token);
  }

  /** This connection's R as a number of replicas; for `local-quorum`, an upper bound. */
  get readNeed(): number {
    if (this.#replicaCount !== this.database?.replicaCount) this.#resolve();
    return this.#readNeed;
  }

  get writeNeed(): number {
    if (this.#replicaCount !== this.database?.replicaCount) this.#resolve();
    return this.#writeNeed;
  }

  get consistency(): { readonly read: Consistency; readonly write: Consistency } {
    const { replicaCount, localReplicaCount = replicaCount } = this.database ?? {};
    // With one region, a keyspace's levels are reported as releases without regions did.
    const shown = (level: Consistency): Consistency =>
      localReplicaCount === replicaCount ? globalLevelOf(level) : level;
    return { read: this.#read ?? shown(this.readCount), write: this.#write ?? shown(this.writeCount) };
  }

  /** R as set by the client or the keyspace's policy. */
  get readCount(): Consistency {
    return this.#read ?? this.database?.policy.read ?? 'one';
  }

  get writeCount(): Consistency {
    return this.#write ?? this.database?.policy.write ?? 'one';
  }

  setConsistency(which: 'read' | 'write', count: Consistency | undefined): void {
    if (which === 'read') this.#read = count;
    else this.#write = count;
    this.#database = undefined;
  }

  /** Call this before each write, for `WAIT` and `WAITAOF`. */
  willWrite(): void {
    const durability = this.database?.policy.durability;
    this.#minCopies = Math.min(this.#copies, this.#minCopies ?? this.#copies);
    if (durability === 'none' || (this.#minDurability ?? 'sync') === 'sync') this.#minDurability = durability;
  }

  get minCopies(): number {
    return this.#minCopies ?? (this.database === undefined ? 1 : this.#copies);
  }

  get minDurability(): DurabilityMode {
    return this.#minDurability ?? this.database?.policy.durability ?? 'none';
  }

  closeAfterReply(): void {
    this.isClosing = true;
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
    this.#observed.clear();
    this.select(this.#initial.db);
  }

  #resolve(): void {
    this.#database = this.#keyspaces.get(this.#db);
    if (this.#database === undefined) return;
    this.#keyed = this.#database.commands === undefined ? this.#database : undefined;
    this.#sessionState = this.#observed.of(this.#database);
    const { policy, replicaCount, localReplicaCount } = this.#database;
    this.#selection = selectionOf(policy, this.#db);
    this.#replicaCount = replicaCount;
    this.#readNeed = resolveCount(this.#read ?? policy.read, replicaCount);
    this.#writeNeed = resolveCount(this.#write ?? policy.write, replicaCount);
    // Mirror and strong keyspaces ignore the connection's W.
    const usesWriteQuorum = policy.policy === 'eventual' || policy.policy === 'quorum';
    this.#copies = usesWriteQuorum
      ? resolveCount(this.writeCount, replicaCount, localReplicaCount)
      : this.#database.describe().writeNeed;
  }
}
