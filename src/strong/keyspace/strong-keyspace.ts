import type { Peer } from '../../cluster/peers/peer.ts';
import type { DatabaseSize, ServerKeyspace } from '../../commands/ports/keyspaces.ts';
import { describeEmpty, type StrongDatabase } from '../../engine/database.ts';
import type { Durability } from '../../engine-host/durability.ts';
import type { EngineHost, ScriptingHost } from '../../engine-host/engine-host.ts';
import type { KeyspaceCopy } from '../../engine-host/keyspace-copy.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { sum } from '../../lib/sum.ts';
import { lastDbOf } from '../../protocol/redis/databases.ts';
import type { SlotRange } from '../../protocol/redis/slots.ts';
import type { KeyWatcher } from '../../storage/observers.ts';
import type { OutcomeSink } from '../../storage/operations/outcome.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import { COUNT_ALL } from '../machine/requests/internal-request.ts';
import { splitByServer } from '../machine/shards/shard-map.ts';
import type { Group } from '../member/group.ts';
import type { LogLimits } from '../member/log-limits.ts';
import { decodeStrong, shardOf } from '../member/messages.ts';
import { Shard, type ShardPorts } from '../shard/shard.ts';
import { type CountDone, countRequest, flushRequest, StrongDatabaseKeys } from './database-keys.ts';
import { KeyspaceCommands } from './keyspace-commands.ts';
import { SearchScheduler } from './search/search-scheduler.ts';
import { IdleShards } from './shards/idle-shards.ts';
import { ShardMemory } from './shards/shard-memory.ts';
import { ShardSet } from './shards/shard-set.ts';
import { KeyspaceCopies } from './snapshot/keyspace-copies.ts';

/** A request's timeout, as a multiple of `request-timeout`. It outlasts an election. */
const TIMEOUT_FACTOR = 5;

/**
 * One strong keyspace on this node: its databases, and what concerns all of their keys. Its shards replicate them and
 * run the commands.
 */
export class StrongKeyspace implements StrongDatabase {
  readonly policy: KeyspacePolicy;
  readonly durability: Durability;
  readonly shards: ShardSet;
  readonly commands: KeyspaceCommands;
  readonly eviction: ShardMemory;
  readonly copies: KeyspaceCopies;
  readonly #idle: IdleShards;
  readonly #searchScheduler: SearchScheduler;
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
    const ports: ShardPorts = {
      timeoutMs: TIMEOUT_FACTOR * requestTimeoutMs,
      logLimits,
      map: () => this.shards.map,
      isMapConfirmed: () => this.shards.root.view.confirms(this.shards.map),
      memory: () => this.eviction,
      applied: shard => {
        this.shards.learn(shard.group.machine.shard.map);
        this.eviction.changed(shard);
        this.#searchScheduler.check(shard);
      },
      searchQueued: shard => this.#searchScheduler.check(shard),
      wake: ids => this.commands.blocked.wake(ids),
      evicted: () => this.eviction.evictedKeys++,
      wouldRefuse: command => this.shards.countRefusal(command),
    };
    this.shards = new ShardSet(policy.db, host, {
      makeShard: id => new Shard(id, policy, host, ports),
      mapChanged: () => this.#mapChanged(),
    });
    this.eviction = new ShardMemory(this.shards, policy, host.clock);
    this.commands = new KeyspaceCommands(this.shards, this.eviction, policy, host, ports.timeoutMs);
    this.copies = new KeyspaceCopies(this.shards, policy.db, host);
    this.#idle = new IdleShards(this.shards, policy.db, host);
    this.#searchScheduler = new SearchScheduler(this.eviction, host);
    this.#node = host.self.name;
  }

  #mapChanged(): void {
    this.eviction.measureAll();
    for (const shard of this.shards.all) shard.mapChanged();
    this.commands.blocked.followSlots();
    this.commands.retryStalled();
  }

  /** The group of the root shard. */
  get group(): Group {
    return this.shards.root.group;
  }

  /** @throws MalformedMessageError */
  receive(from: Peer, bytes: Buffer): void {
    const message = decodeStrong(bytes);
    if (message.type === 'map') this.shards.receive(from, message);
    else if (message.type === 'copy') this.copies.receive(from, message.message);
    else if (message.type === 'recovery') this.commands.recovery.receive(from, message.message);
    else if (message.type === 'map-version') this.shards.receiveVersion(from, message.version);
    else if (message.type === 'idle') this.#idle.receive(from, message.shards);
    else if (message.type === 'scripts-flushed') this.commands.scripts.forgetShared();
    // Otherwise the shard is retired, or so new that the map has yet to arrive.
    else this.shards.get(shardOf(bytes))?.receive(from, message);
  }

  tick(): void {
    this.eviction.tick();
    for (const shard of this.shards.all) {
      shard.tick();
      this.#searchScheduler.check(shard);
    }
    this.#idle.tick();
    this.shards.tick();
    this.commands.tick();
    this.copies.tick();
    this.#watchNewKeys();
  }

  watch(watcher: KeyWatcher | undefined): void {
    this.#watcher = watcher;
    for (const { group } of this.shards.all) group.machine.effects.watcher = watcher;
  }

  /** Invalidates all keys if a state machine has been replaced, by a snapshot or an empty one. */
  #watchNewKeys(): void {
    if (
      this.#watcher === undefined ||
      this.shards.all.every(({ group }) => group.machine.effects.watcher !== undefined)
    )
      return;
    this.watch(this.#watcher);
    this.#watcher.changedAll();
  }

  /** The voters of the shard that has the fewest. */
  get replicaCount(): number {
    const { all, map } = this.shards;
    const owners = all.filter(({ id }) => map.runs.some(({ shard }) => shard === id));
    return Math.max(1, Math.min(...owners.map(({ view }) => view.voterCount)));
  }

  replicasOf(slot: number): readonly Peer[] {
    return this.shards.ownerOf(slot).view.voters();
  }

  get size(): StrongDatabase['size'] {
    const size = { keys: 0, usedBytes: 0 };
    for (const { group } of this.shards.all) {
      const { databases } = group.machine;
      size.keys += databases.sum(({ store }) => store.accounts.keyCount);
      size.usedBytes += databases.sum(({ usedBytes }) => usedBytes);
    }
    return size;
  }

  describe(): ServerKeyspace {
    const replicas = this.shards.all.map(({ group }) => group.machine.replica);
    const total = (of: (dataset: Dataset) => number): number => sum(replicas.map(({ databases }) => databases.sum(of)));
    const filled = replicas.flatMap(({ databases }) => databases.filled).sort((a, b) => a.dbIndex - b.dbIndex);
    const { scripts, libraries } = (this.shards.all.find(({ hasMember }) => hasMember) ?? this.shards.root).group
      .machine.replica;
    const { replicaCount } = this;
    const majority = Math.floor(replicaCount / 2) + 1;
    return {
      ...describeEmpty(this.policy),
      replicas: replicaCount,
      ...(replicas.length > 1 && { shards: replicas.length }),
      readNeed: majority,
      writeNeed: majority,
      ...this.size,
      expiring: total(({ store }) => store.accounts.expiringCount),
      evictedKeys: this.eviction.evictedKeys,
      reservedBytes: total(({ reservedBytes }) => reservedBytes),
      filledPages: Math.max(0, ...filled.map(({ filledPages }) => filledPages)),
      databases: [...Map.groupBy(filled, ({ dbIndex }) => dbIndex)].map(([dbIndex, datasets]) => ({
        db: this.policy.db + dbIndex,
        keys: sum(datasets.map(({ store }) => store.accounts.keyCount)),
        expiring: sum(datasets.map(({ store }) => store.accounts.expiringCount)),
      })),
      lua: { scripts: scripts.count, functions: libraries.functionCount, libraries: libraries.count },
    };
  }

  sizesIn(slots: readonly SlotRange[]): readonly DatabaseSize[] {
    const sizes = new Map<number, { db: number; keys: number; expiring: number }>();
    for (const { first, last } of slots.flatMap(range => [...splitByServer(this.shards.map, range)]))
      for (const { dbIndex, store } of this.shards.ownerOf(first).group.machine.databases.filled) {
        const size = sizes.getOrInsertComputed(dbIndex, () => ({ db: this.policy.db + dbIndex, keys: 0, expiring: 0 }));
        for (let slot = first; slot <= last; slot++) {
          size.keys += store.accounts.keysIn(slot);
          size.expiring += store.accounts.expiringIn(slot);
        }
      }
    return [...sizes.values()].sort((a, b) => a.db - b.db);
  }

  keysOf(db: number): StrongDatabaseKeys {
    return new StrongDatabaseKeys(db - this.policy.db, this.shards, this.commands, this.#node);
  }

  copy(done: (copy: KeyspaceCopy | undefined) => void): void {
    this.copies.start(done);
  }

  countKeys(done: CountDone): void {
    this.commands.submit(countRequest(this.#hasSeveralDatabases ? COUNT_ALL : 'dbsize', 0, done));
  }

  flush(sink: OutcomeSink, slots?: readonly SlotRange[]): void {
    this.commands.submit(flushRequest(this.#hasSeveralDatabases ? 'flushall' : 'flushdb', 0, sink, slots));
  }

  get #hasSeveralDatabases(): boolean {
    return lastDbOf(this.policy) > this.policy.db;
  }

  whenReadable(slot: number, action: () => void): void {
    this.shards.ownerOf(slot).group.gaps.whenIdle(action);
  }
}
