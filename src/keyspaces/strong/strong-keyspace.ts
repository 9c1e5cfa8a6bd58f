import type { ServerKeyspace } from '../../commands/server-ports/keyspaces.ts';
import { DATABASES_VERSION } from '../../data/command-version.ts';
import type { Peer } from '../../peers/peer.ts';
import type { NodeName } from '../../ports/outbox.ts';
import { lastDbOf } from '../../redis/databases.ts';
import type { KeyWatcher } from '../../store/observers.ts';
import type { OutcomeSink } from '../../store/operations/outcome.ts';
import { describeEmpty, type StrongDatabase } from '../database.ts';
import type { Durability } from '../durability.ts';
import type { EngineHost, ScriptingHost } from '../engine-host.ts';
import type { KeyspacePolicy } from '../policy.ts';
import type { StrongCommands, StrongRequest } from '../strong-request.ts';
import type { Evictor } from './group/evictor.ts';
import type { Group } from './group/group.ts';
import type { LogLimits } from './group/log-limits.ts';
import { COUNT_ALL } from './requests/internal-request.ts';
import { Shard } from './shard.ts';
import type { ReplicaCopy } from './snapshot/replica-copy.ts';
import { type CountDone, countRequest, flushRequest, StrongDatabaseKeys } from './strong-database.ts';

/**
 * One strong keyspace on this node: its databases, and what concerns all of their keys. Its `Shard` replicates them and
 * runs the commands.
 */
export class StrongKeyspace implements StrongDatabase {
  readonly policy: KeyspacePolicy;
  readonly durability: Durability;
  readonly shard: Shard;
  readonly commands: StrongCommands;
  readonly eviction: Evictor;
  readonly #node: NodeName;
  #watcher: KeyWatcher | undefined;

  constructor(
    policy: KeyspacePolicy,
    host: EngineHost & ScriptingHost,
    requestTimeoutMs: number,
    logLimits: LogLimits,
  ) {
    this.policy = policy;
    this.durability = host.durabilityOf(policy.durability);
    this.shard = new Shard(policy, host, requestTimeoutMs, logLimits);
    this.commands = this.shard;
    this.eviction = this.shard.eviction;
    this.#node = host.self.name;
  }

  get group(): Group {
    return this.shard.group;
  }

  watch(watcher: KeyWatcher | undefined): void {
    this.#watcher = watcher;
    this.group.machine.effects.watcher = watcher;
  }

  /** Invalidates all keys if the state machine has been replaced, by a snapshot or an empty one. */
  watchNewKeys(): void {
    if (this.#watcher === undefined || this.group.machine.effects.watcher !== undefined) return;
    this.watch(this.#watcher);
    this.#watcher.changedAll();
  }

  get replicaCount(): number {
    return Math.max(1, this.shard.view.voterCount);
  }

  replicasOf(): readonly Peer[] {
    return this.shard.view.voters();
  }

  describe(): ServerKeyspace {
    const { databases, replica } = this.group.machine;
    const majority = Math.floor(this.replicaCount / 2) + 1;
    return {
      ...describeEmpty(this.policy),
      replicas: this.replicaCount,
      readNeed: majority,
      writeNeed: majority,
      keys: databases.keyCount,
      expiring: databases.sum(({ store }) => store.expiringCount),
      usedBytes: databases.usedBytes,
      evictedKeys: this.eviction.evictedKeys,
      reservedBytes: databases.sum(({ reservedBytes }) => reservedBytes),
      databases: databases.filled.map(({ dbIndex, store }) => ({
        db: this.policy.db + dbIndex,
        keys: store.keyCount,
        expiring: store.expiringCount,
      })),
      lua: {
        scripts: replica.scripts.count,
        functions: replica.libraries.functionCount,
        libraries: replica.libraries.count,
      },
    };
  }

  keysOf(db: number): StrongDatabaseKeys {
    return new StrongDatabaseKeys(db - this.policy.db, this.shard, this.#node);
  }

  copy(done: (copy: ReplicaCopy | undefined) => void): void {
    this.shard.copy(done);
  }

  countKeys(done: CountDone): void {
    this.#submitForAll(hasSeveral => countRequest(hasSeveral ? COUNT_ALL : 'dbsize', 0, done));
  }

  flush(sink: OutcomeSink): void {
    this.#submitForAll(hasSeveral => flushRequest(hasSeveral ? 'flushall' : 'flushdb', 0, sink));
  }

  /** Submits a request on all databases. In earlier log versions only the first one can have keys. */
  #submitForAll(requestFor: (hasSeveral: boolean) => StrongRequest): void {
    if (lastDbOf(this.policy) === this.policy.db) return this.shard.submit(requestFor(false));
    const isSupported = (): boolean => this.group.commandVersion >= DATABASES_VERSION;
    if (isSupported()) this.shard.submit(requestFor(true));
    else this.shard.admission.submitWhenSettled(() => requestFor(isSupported()));
  }

  whenReadable(action: () => void): void {
    this.group.whenIdle(action);
  }
}
