import { existsSync } from 'node:fs';
import { Actors } from '../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Topology } from '../../cluster/topology/topology.ts';
import { readFlush } from '../../dynamo/persistence/flush-table.ts';
import type { RecordKey } from '../../engine-host/record-table.ts';
import { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import { readBackupMarker } from '../../io/disk/backup-files.ts';
import { failureOf } from '../../io/disk/disk-failure.ts';
import { DiskTable } from '../../lib/ports/disk-tables.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { readStoredSummary, summaryKey } from '../../mirror/mirror-storage.ts';
import {
  CACHES_KEY,
  completenessKey,
  IDENTITY_KEY,
  KEYSPACES_KEY,
  parseIdentity,
  parseKeyspaces,
  type StoredKeyspace,
  type StoredNode,
} from '../../node/persistence/node-table.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { shardMapKey, shardPrefix } from '../../strong/keyspace/persistence/strong-storage.ts';
import { decodeMap, ROOT_SHARD, type ShardId, type ShardMap } from '../../strong/machine/shards/shard-map.ts';
import { datasetPrefix } from '../../strong/member/persistence/dataset-ids.ts';
import { decodeState, librariesKey, type StoredState } from '../../strong/member/persistence/replica-disk.ts';
import { keysOfPage, pageAfter } from '../../strong/member/persistence/stored-pages.ts';
import { INTERNAL_INDEX } from '../../types/dataset/databases.ts';
import { type BackupEntry, BackupStore } from './backup-store.ts';

/** A backup cannot be read. The message is one sentence for the operator. */
export class BackupError extends Error {
  override readonly name = 'BackupError';
}

/** The tables that `MergedRecords` reads. */
export const RECORD_TABLES = [DiskTable.record, DiskTable.fallbackRecord, DiskTable.mirrorRecord] as const;
export type RecordTableNumber = (typeof RECORD_TABLES)[number];

/** A node's replica of one shard of a strong keyspace. */
export interface StoredReplica {
  /** The first database of the keyspace. */
  readonly db: number;
  readonly shard: ShardId;
  readonly state: StoredState;
}

type ShardName = Pick<StoredReplica, 'db' | 'shard'>;

type Identity = Pick<StoredNode, 'name' | 'cluster'>;

/** A database number takes one byte of a disk key. */
const MAX_DB = 255;
/** Sorts after every disk key. */
const END = Uint8Array.of(0xff);

/** A backup opened for reading. */
export class Backup {
  readonly path: string;
  /** The node that made it. */
  readonly node: NodeName;
  readonly clusterId: string;
  /** The cluster's members, as that node knew them. */
  readonly topology: Topology;
  readonly tokens: number;
  readonly #store: BackupStore;
  /** The entry count when the backup was made; undefined if its marker file is unreadable. */
  readonly #entries: number | undefined;
  /** Entries read so far from the record tables. */
  #read = 0;
  /** One line for each damaged entry found so far that affects a whole keyspace. */
  readonly keyspaceDamage = new Set<string>();

  private constructor(path: string, { name, cluster }: Identity, store: BackupStore, entries: number | undefined) {
    this.path = path;
    this.node = name;
    this.clusterId = cluster.id;
    this.topology = cluster.topology;
    this.tokens = cluster.tokens;
    this.#store = store;
    this.#entries = entries;
  }

  /** @throws BackupError */
  static async open(path: string): Promise<Backup> {
    if (!existsSync(path)) throw new BackupError(`${path} is not a backup: no such directory`);
    const marker = readBackupMarker(path);
    if (marker === undefined) throw new BackupError(`${path} is not a backup: it was not created by COTERIE BACKUP`);
    const store = await BackupStore.open(path).catch((error: unknown) => {
      throw new BackupError(failureOf(error, `open ${path}`).message);
    });
    const identity = identityIn(store);
    if (identity !== undefined) return new Backup(path, identity, store, marker.entries);
    store.close();
    throw new BackupError(`${path} cannot be used: its cluster identity is damaged`);
  }

  /** The database numbers of all keyspaces with records or functions in the backup. @throws BackupError */
  async dbs(): Promise<ReadonlySet<number>> {
    const dbs = new Set<number>();
    for (const table of RECORD_TABLES) {
      for (let db = 0; db <= MAX_DB; db++) {
        const first = await this.#firstFrom(Uint8Array.of(table, db), Uint8Array.of(table + 1));
        if (first === undefined) break;
        db = first[1]!;
        dbs.add(db);
      }
    }
    for (const replica of await this.strongReplicas()) {
      const { db, state } = replica;
      for await (const _ of this.strongLibraries(replica)) dbs.add(db);
      for (const [position, { dbIndex }] of state.placements.entries()) {
        if (dbIndex === INTERNAL_INDEX) continue;
        const [table, id] = datasetPrefix('records', state.side, db, position);
        if (await this.#firstFrom(keyIn(replica, [table, id]), keyIn(replica, [table, id + 1]))) dbs.add(db + dbIndex);
      }
    }
    return dbs;
  }

  /** The latest map that the node had heard of, for each keyspace that has ever been resharded. @throws BackupError */
  shardMaps(): ReadonlyMap<number, ShardMap> {
    const maps = new Map<number, ShardMap>();
    for (let db = 0; db <= MAX_DB; db++) {
      const value = this.#get(shardMapKey(db));
      if (value === 'damaged') this.keyspaceDamage.add(`its shard map of keyspace ${db} cannot be read`);
      else if (value !== undefined) maps.set(db, decodeMap(value));
    }
    return maps;
  }

  /** @throws BackupError */
  async strongReplicas(): Promise<readonly StoredReplica[]> {
    const roots = Array.from({ length: MAX_DB + 1 }, (_, db) => ({ db, shard: ROOT_SHARD }));
    return [...roots, ...(await this.#otherShards())].flatMap(name => {
      const value = this.#get(stateKeyOf(name));
      if (value === 'damaged') this.reportUnreadable(name);
      return value instanceof Uint8Array ? { ...name, state: decodeState(Buffer.from(value)) } : [];
    });
  }

  /** Finds the shards by their entries, because the node's map may be damaged. */
  async #otherShards(): Promise<readonly ShardName[]> {
    const names: ShardName[] = [];
    for (let from = shardMapKey(0); ;) {
      const key = await this.#firstFrom(from, Uint8Array.of(DiskTable.shard + 1));
      if (key === undefined) return names;
      const db = key[1]!;
      const shard = shardMapKey(db).equals(key) ? ROOT_SHARD : Buffer.from(key).readUInt32BE(2);
      if (shard !== ROOT_SHARD) names.push({ db, shard });
      from = shardPrefix(db, shard + 1);
    }
  }

  reportUnreadable({ db, shard }: ShardName): void {
    const part = shard === ROOT_SHARD ? '' : `shard ${shard} of `;
    this.keyspaceDamage.add(`its copy of ${part}keyspace ${db} cannot be read, and was not restored`);
  }

  /** The timestamp of each keyspace's last `FLUSHDB`, by database number. @throws BackupError */
  async flushes(): Promise<ReadonlyMap<number, Stamp>> {
    const codec = new RecordCodec(new Actors());
    const flushes = new Map<number, Stamp>();
    for await (const [key, value] of this.#intactFlushEntries(DiskTable.flush)) {
      const { db, flush } = readFlush(codec, key, value);
      flushes.set(db, flush.stamp);
    }
    for await (const [key, value] of this.#intactFlushEntries(DiskTable.mirrorSummary)) {
      const { flushedUpTo } = readStoredSummary(codec, value).summary;
      if (flushedUpTo > (flushes.get(key[1]!) ?? NO_STAMP)) flushes.set(key[1]!, flushedUpTo);
    }
    return flushes;
  }

  async *#intactFlushEntries(table: number): AsyncGenerator<readonly [key: Uint8Array, value: Buffer]> {
    for await (const entries of this.#readTable(table))
      for (const [key, value] of entries)
        if (value !== undefined) yield [key, Buffer.from(value)];
        else this.keyspaceDamage.add(`the last FLUSHDB of keyspace ${key[1]} is unknown, so flushed keys may be back`);
  }

  /** The database numbers of the keyspaces whose last flush may have been an eviction. @throws BackupError */
  async caches(): Promise<readonly number[]> {
    for await (const [entry] of this.#readTable(...CACHES_KEY)) {
      if (entry !== undefined && entry[1] === undefined) this.keyspaceDamage.add('its list of caches cannot be read');
      return [...(entry?.[1] ?? [])];
    }
    return [];
  }

  /** The keyspaces that the node kept on disk; undefined up to 0.8.0, or if the entry is damaged. @throws BackupError */
  keyspaces(): readonly StoredKeyspace[] | undefined {
    const value = this.#get(KEYSPACES_KEY);
    return value instanceof Uint8Array ? parseKeyspaces(value) : undefined;
  }

  /** Whether the node had all of its slots of an eventual, quorum or mirror keyspace. @throws BackupError */
  isComplete(db: number): boolean {
    if (this.#get(completenessKey(db)) instanceof Uint8Array) return true;
    const summary = this.#get(summaryKey(db));
    if (!(summary instanceof Uint8Array)) return false;
    return readStoredSummary(new RecordCodec(new Actors()), Buffer.from(summary)).coverage === 'complete';
  }

  /** The intact versions of one key in the record tables. @throws BackupError */
  versionsAt({ db, slot, key }: RecordKey): readonly Uint8Array[] {
    return RECORD_TABLES.map(table =>
      this.#get(Buffer.concat([Uint8Array.of(table, db, slot >> 8, slot & 0xff), key])),
    ).filter(value => value instanceof Uint8Array);
  }

  /** The records of a replica's dataset, in chunks. Their keys lack the prefix of the shard. @throws BackupError */
  async *strongEntries(replica: StoredReplica, position: number): AsyncGenerator<readonly BackupEntry[]> {
    const { length } = keyIn(replica, []);
    const dataset = datasetPrefix('records', replica.state.side, replica.db, position);
    for await (const entries of this.#readTable(...keyIn(replica, dataset)))
      yield entries.map(([key, value]) => [key.subarray(length), value]);
  }

  /** @throws BackupError */
  strongRecord(replica: StoredReplica, position: number, key: Buffer): Uint8Array | 'damaged' | undefined {
    const slot = slotOf(key);
    const dataset = datasetPrefix('records', replica.state.side, replica.db, position);
    return this.#get(keyIn(replica, [...dataset, slot >> 8, slot & 0xff, ...key]));
  }

  /** The function libraries of a replica, in chunks. @throws BackupError */
  strongLibraries(replica: StoredReplica): AsyncGenerator<readonly BackupEntry[]> {
    return this.#readTable(...keyIn(replica, librariesKey(replica.db, replica.state.side)));
  }

  /** A page of a large collection; undefined if it is damaged or missing. @throws BackupError */
  strongPage(replica: StoredReplica, position: number, page: number): Uint8Array | undefined {
    const { side, applied } = replica.state;
    const values: (Uint8Array | undefined)[] = [];
    for (const key of keysOfPage(datasetPrefix('pages', side, replica.db, position), page)) {
      const value = this.#get(keyIn(replica, key));
      // The damaged version may have been the newer one.
      if (value === 'damaged') return undefined;
      values.push(value);
    }
    return pageAfter(applied, values);
  }

  #get(key: Uint8Array): Uint8Array | 'damaged' | undefined {
    try {
      return this.#store.get(key);
    } catch (error) {
      throw new BackupError(failureOf(error, `read ${this.path}`).message);
    }
  }

  async *#readTable(...prefix: readonly number[]): AsyncGenerator<readonly BackupEntry[]> {
    const to = [...prefix.slice(0, -1), prefix.at(-1)! + 1];
    try {
      yield* this.#store.read(Uint8Array.from(prefix), Uint8Array.from(to));
    } catch (error) {
      throw new BackupError(failureOf(error, `read ${this.path}`).message);
    }
  }

  /** The entries of a table in key order, a few hundred at a time. @throws BackupError */
  async *entries(table: RecordTableNumber): AsyncGenerator<readonly BackupEntry[]> {
    for await (const entries of this.#readTable(table)) {
      this.#read += entries.length;
      yield entries;
    }
  }

  /**
   * Counts the entries lost since the backup was made, which damage has made unreadable.
   * Call this after reading all record tables to the end.
   *
   * @returns undefined if the original count is unknown.
   * @throws BackupError
   */
  async countMissing(): Promise<number | undefined> {
    if (this.#entries === undefined) return undefined;
    let count = this.#read;
    const others: (readonly [from: Uint8Array, to: Uint8Array])[] = [];
    let from = Uint8Array.of(DiskTable.node);
    for (const table of RECORD_TABLES) {
      others.push([from, Uint8Array.of(table)]);
      from = Uint8Array.of(table + 1);
    }
    others.push([from, END]);
    try {
      for (const [from, to] of others) for await (const entries of this.#store.read(from, to)) count += entries.length;
    } catch (error) {
      throw new BackupError(failureOf(error, `read ${this.path}`).message);
    }
    return Math.max(0, this.#entries - count);
  }

  async close(): Promise<void> {
    this.#store.close();
  }

  async #firstFrom(from: Uint8Array, to: Uint8Array): Promise<Uint8Array | undefined> {
    for await (const [first] of this.#store.read(from, to)) return first![0];
    return undefined;
  }
}

/** The disk key of a replica's state. */
export function stateKeyOf(name: ShardName): Uint8Array {
  return keyIn(name, [DiskTable.strongState, name.db]);
}

/** Converts a disk key of the root shard to the same key of any shard. */
function keyIn({ db, shard }: ShardName, key: Iterable<number>): Uint8Array {
  return Uint8Array.of(...(shard === ROOT_SHARD ? [] : shardPrefix(db, shard)), ...key);
}

function identityIn(store: BackupStore): Identity | undefined {
  const value = store.get(IDENTITY_KEY);
  return value instanceof Uint8Array ? parseIdentity(value) : undefined;
}
