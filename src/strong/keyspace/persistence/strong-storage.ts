import type { EngineHost } from '../../../engine-host/engine-host.ts';
import type { Completeness, EngineStorage, Recovered, StoragePorts } from '../../../engine-host/engine-storage.ts';
import type { DiskFailure, KeyRange, TableDisk } from '../../../lib/ports/disk.ts';
import { DiskTable } from '../../../lib/ports/disk-tables.ts';
import type { Rewrite, RewriteBudget } from '../../../lib/rewrite.ts';
import { decodeMap, encodeMap, FIRST_MAP, ROOT_SHARD, type ShardId } from '../../machine/shards/shard-map.ts';
import { ReplicaDisk } from '../../member/persistence/replica-disk.ts';
import type { Shard } from '../../shard/shard.ts';
import { resultOf, runTask, type Task } from '../shards/shard-tasks.ts';
import type { StrongKeyspace } from '../strong-keyspace.ts';
import { PrefixedDisk } from './prefixed-disk.ts';
import { MemberSalvage } from './salvage.ts';

/** The disk key of the latest shard map that the node has heard of. */
export function shardMapKey(db: number): Buffer {
  return Buffer.of(DiskTable.shard, db);
}

/** A shard other than the root has the same disk keys as that, after this prefix. */
export function shardPrefix(db: number, id: ShardId): Buffer {
  const prefix = Buffer.concat([shardMapKey(db)], 6);
  prefix.writeUInt32BE(id, 2);
  return prefix;
}

/** Where a shard's key ranges are on the node's disk. */
function inShard(db: number, id: ShardId, ranges: readonly KeyRange[]): readonly KeyRange[] {
  const prefix = id === ROOT_SHARD ? Buffer.alloc(0) : shardPrefix(db, id);
  return ranges.map(([from, to]) => [Buffer.concat([prefix, from]), Buffer.concat([prefix, to])]);
}

/** Loads the strong keyspaces from disk. They need no `Completeness`: Raft detects missing entries. */
export class StrongStorage implements EngineStorage {
  readonly #keyspaces: readonly StrongKeyspace[];
  readonly #ports: StoragePorts;
  readonly #host: EngineHost;
  readonly #recovered = { records: 0, damaged: 0 };
  #failure: DiskFailure | undefined;

  constructor(keyspaces: readonly StrongKeyspace[], ports: StoragePorts, host: EngineHost) {
    this.#keyspaces = keyspaces.filter(({ durability }) => durability.isOnDisk);
    this.#ports = ports;
    this.#host = host;
  }

  get isUnsaved(): boolean {
    return this.#keyspaces.some(({ shards }) => shards.all.some(({ group }) => group.keys.isUnsaved));
  }

  begin(): void {
    for (const keyspace of this.#keyspaces) {
      keyspace.shards.root.group.setDisk(this.#diskOf(keyspace.policy.db, ROOT_SHARD));
      this.#setJournal(keyspace);
    }
  }

  restore(
    _completeness: ReadonlyMap<number, Completeness>,
    _isDamaged: boolean,
    done: (failure: DiskFailure | undefined, recovered: Recovered) => void,
  ): void {
    runTask(this.#restoreAll(), () => done(this.#failure, this.#recovered));
  }

  *rewrite(budget: RewriteBudget): Rewrite {
    const ranges: KeyRange[] = [];
    for (const { shards, policy } of this.#keyspaces) {
      const { db } = policy;
      if (shards.map !== FIRST_MAP) shards.journal!.mapChanged(shards.map);
      ranges.push([shardMapKey(db), shardPrefix(db, ROOT_SHARD)]);
      for (const { id, group } of shards.all) ranges.push(...inShard(db, id, yield* group.rewrite(budget)));
    }
    return ranges;
  }

  *#restoreAll(): Task<void> {
    for (const keyspace of this.#keyspaces) {
      const { shards, policy } = keyspace;
      this.#failure ??= yield* this.#restoreMap(keyspace);
      this.#failure ??= yield* this.#restoreShard(policy.db, shards.root);
      // The node's own copy of the map may be damaged.
      shards.learn(shards.root.group.machine.shard.map);
      for (const shard of shards.all.slice(1)) this.#failure ??= yield* this.#restoreShard(policy.db, shard);
      this.#setJournal(keyspace);
    }
  }

  #restoreMap({ shards, policy: { db } }: StrongKeyspace): Task<DiskFailure | undefined> {
    return resultOf(end =>
      this.#ports.disk.scan(shardMapKey(db), shardPrefix(db, ROOT_SHARD), {
        entry: ({ value }) => shards.learn(decodeMap(value)),
        damaged: () => {},
        end,
      }),
    );
  }

  *#restoreShard(db: number, shard: Shard): Task<DiskFailure | undefined> {
    const { isOnlyCopy, disk, clock } = this.#ports;
    // The operator has accepted the loss, or the node would not have come this far.
    if (!isOnlyCopy || disk.lost === undefined) return yield* this.#loadShard(db, shard);
    const salvage = new MemberSalvage(this.#tablesOf(db, shard.id), db);
    yield* salvage.run(shard.group.id, clock.wallMs());
    const reason = salvage.finding;
    if (reason !== undefined)
      this.#host.log.error('salvaged a strong keyspace', {
        db,
        ...(shard.id !== ROOT_SHARD && { shard: shard.id }),
        reason,
      });
    return salvage.failure ?? (yield* this.#loadShard(db, shard));
  }

  #loadShard(db: number, { id, group }: Shard): Task<DiskFailure | undefined> {
    const disk = this.#diskOf(db, id);
    const later = (action: () => void): void => this.#host.later(action);
    return resultOf(done =>
      disk.restore(
        group.machine.replica,
        later,
        (failure, restored) => {
          if (failure !== undefined) return done(failure);
          group.setDisk(disk);
          if (typeof restored === 'string') {
            group.lifeCycle.setStoredMemberAside();
            this.#host.log.error('a strong keyspace on disk cannot be used: this node gets it again from the others', {
              db,
              ...(id !== ROOT_SHARD && { shard: id }),
              reason: restored,
            });
          } else if (restored !== undefined) {
            group.restore(restored);
            this.#recovered.damaged += restored.damaged;
          }
          this.#recovered.records += group.machine.databases.keyCount;
          done(undefined);
        },
        this.#ports.isOnlyCopy,
      ),
    );
  }

  /** The map precedes the first log entry of a new shard on the disk, so a restart finds every member. */
  #setJournal({ shards, policy: { db } }: StrongKeyspace): void {
    const { disk } = this.#ports;
    shards.journal = {
      mapChanged: map => {
        disk.put(shardMapKey(db), encodeMap(map));
      },
      added: shard => {
        // If the map was damaged, a former member is still there.
        disk.deleteRange(shardPrefix(db, shard.id), shardPrefix(db, shard.id + 1));
        shard.group.setDisk(this.#diskOf(db, shard.id));
      },
    };
  }

  #diskOf(db: number, id: ShardId): ReplicaDisk {
    const setAside: StoragePorts['setAside'] = (ranges, done) => this.#ports.setAside(inShard(db, id, ranges), done);
    return new ReplicaDisk(this.#tablesOf(db, id), db, this.#host.actors, setAside);
  }

  #tablesOf(db: number, id: ShardId): TableDisk {
    return id === ROOT_SHARD ? this.#ports.disk : new PrefixedDisk(this.#ports.disk, shardPrefix(db, id));
  }
}
