import type { Consistency, KeyspaceSelection } from '../../commands/ports/connection.ts';
import type { Database, KeyedDatabase, StrongDatabase } from '../../engine/database.ts';
import type { DurabilityMode } from '../../engine-host/policy.ts';
import type { SessionState } from '../../engine-host/session-state.ts';
import { type Selection, selectionOf } from '../../engine-host/strong-request.ts';
import { assert } from '../../lib/assert.ts';
import { globalLevelOf, resolveCount } from '../../lib/replica-count.ts';
import { type KeyspaceDirectory, ObservedVersions } from './observed-versions.ts';

/** The keyspace that a connection has selected, its R and W there, and what it has read and written. */
export class SelectedKeyspace implements KeyspaceSelection {
  readonly initialDb: number;
  db: number;
  /** The first database of the selected keyspace, which identifies that. */
  firstDb: number;
  readonly #keyspaces: KeyspaceDirectory;
  readonly #observed: ObservedVersions;
  deadlineMs: number | undefined = undefined;
  #read: Consistency | undefined;
  #write: Consistency | undefined;
  #database: Database | undefined;
  #selection: Selection | undefined;
  #keyed: KeyedDatabase | undefined;
  #strong: StrongDatabase | undefined;
  #sessionState: SessionState | undefined;
  /** The N for which R and W were resolved. */
  #replicaCount = 0;
  #readNeed = 1;
  #writeNeed = 1;
  /** The nodes that acknowledge a write in the selected keyspace. */
  #copies = 1;
  #minCopies: number | undefined;
  #minDurability: DurabilityMode | undefined;

  constructor(keyspaces: KeyspaceDirectory, initialDb: number, clientId?: number) {
    this.#keyspaces = keyspaces;
    this.#observed = new ObservedVersions(keyspaces, clientId);
    this.initialDb = this.db = initialDb;
    this.firstDb = keyspaces.firstOf(initialDb)!;
  }

  select(db: number): boolean {
    const firstDb = this.#keyspaces.firstOf(db);
    if (firstDb === undefined) return false;
    this.firstDb = firstDb;
    this.db = db;
    this.#read = undefined;
    this.#write = undefined;
    this.#database = undefined;
    return true;
  }

  reset(): void {
    this.deadlineMs = undefined;
    this.#observed.clear();
    this.select(this.initialDb);
  }

  /** The selected keyspace. Undefined until the cluster is known. */
  get database(): Database | undefined {
    if (this.#database === undefined) this.#resolve();
    return this.#database;
  }

  /** The selected keyspace, unless it is strong. It runs operations on single keys. */
  get keyed(): KeyedDatabase | undefined {
    if (this.#database === undefined) this.#resolve();
    return this.#keyed;
  }

  /** The selected keyspace, if it is strong and so executes whole commands in log order. */
  get strong(): StrongDatabase | undefined {
    if (this.#database === undefined) this.#resolve();
    return this.#strong;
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

  get origin(): ObservedVersions | undefined {
    return this.#observed.writes > 0 ? this.#observed : undefined;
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
    return { read: this.#read ?? shown(this.readLevel), write: this.#write ?? shown(this.writeLevel) };
  }

  /** R as set by the client or the keyspace's policy. */
  get readLevel(): Consistency {
    return this.#read ?? this.database?.policy.read ?? 'one';
  }

  get writeLevel(): Consistency {
    return this.#write ?? this.database?.policy.write ?? 'one';
  }

  setConsistency(which: 'read' | 'write', count: Consistency | undefined): void {
    if (which === 'read') this.#read = count;
    else this.#write = count;
    this.#database = undefined;
  }

  /** Call this before each write, for `WAIT`, `WAITAOF` and `origin`. */
  willWrite(): void {
    const durability = this.database?.policy.durability;
    if (this.#sessionState !== undefined) this.#observed.writes++;
    this.#minCopies = Math.min(this.#copies, this.#minCopies ?? this.#copies);
    if (durability === 'none' || (this.#minDurability ?? 'sync') === 'sync') this.#minDurability = durability;
  }

  get minCopies(): number {
    return this.#minCopies ?? (this.database === undefined ? 1 : this.#copies);
  }

  get minDurability(): DurabilityMode {
    return this.#minDurability ?? this.database?.policy.durability ?? 'none';
  }

  #resolve(): void {
    this.#database = this.#keyspaces.get(this.db);
    if (this.#database === undefined) return;
    this.#keyed = this.#database.commands === undefined ? this.#database : undefined;
    this.#strong = this.#database.commands === undefined ? undefined : this.#database;
    this.#sessionState = this.#observed.of(this.#database);
    const { policy, replicaCount, localReplicaCount } = this.#database;
    this.#selection = selectionOf(policy, this.db);
    this.#replicaCount = replicaCount;
    this.#readNeed = resolveCount(this.#read ?? policy.read, replicaCount);
    this.#writeNeed = resolveCount(this.#write ?? policy.write, replicaCount);
    // Mirror and strong keyspaces ignore the connection's W.
    const usesWriteQuorum = policy.policy === 'eventual' || policy.policy === 'quorum';
    this.#copies = usesWriteQuorum
      ? resolveCount(this.writeLevel, replicaCount, localReplicaCount)
      : this.#database.describe().writeNeed;
  }
}
