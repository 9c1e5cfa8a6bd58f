import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach } from 'vitest';
import { Actors } from '../../../src/cluster/clocks/actors.ts';
import { bootstrapTopology } from '../../../src/cluster/topology/topology.ts';
import type { CommandKeys } from '../../../src/commands/execution/command-keys.ts';
import { writeFlush } from '../../../src/dynamo/persistence/flush-table.ts';
import { RecordTable } from '../../../src/engine-host/record-table.ts';
import { RecordCodec } from '../../../src/engine-host/wire/record-codec.ts';
import { BlockWriter } from '../../../src/io/disk/batch-block.ts';
import { LoggedStore } from '../../../src/io/disk/logged-store.ts';
import { fieldKeyOf } from '../../../src/lib/field-key.ts';
import type { Disk } from '../../../src/lib/ports/disk.ts';
import { DiskTable } from '../../../src/lib/ports/disk-tables.ts';
import { NodeTable, type StoredKeyspace } from '../../../src/node/persistence/node-table.ts';
import { OLDEST_PROPOSED_VERSION } from '../../../src/protocol/redis/log-version.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { unitsIn } from '../../../src/storage/records/counter-crdt.ts';
import { withExpiry, withIncrement } from '../../../src/storage/records/counter-writes.ts';
import { NEVER, type StoredRecord } from '../../../src/storage/records/record.ts';
import { PrefixedDisk } from '../../../src/strong/keyspace/persistence/prefixed-disk.ts';
import { shardMapKey, shardPrefix } from '../../../src/strong/keyspace/persistence/strong-storage.ts';
import { FIRST_GENERATION } from '../../../src/strong/machine/generation.ts';
import { encodeMap, ROOT_SHARD, type ShardMap } from '../../../src/strong/machine/shards/shard-map.ts';
import { ReplicaDisk } from '../../../src/strong/member/persistence/replica-disk.ts';
import { testMachine } from '../../strong/test-machine.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

/** A version of a key as a node has it on disk. */
export interface Version {
  readonly db: number;
  readonly key: string;
  readonly stamp: number;
  readonly actor?: string;
  /** Undefined for a tombstone. */
  readonly value?: string;
  readonly expiryAtMs?: number;
  /** The increment, if the write adds to the key instead of setting it. */
  readonly adds?: number;
  /** Whether the node holds it as a fallback replica. */
  readonly kept?: boolean;
  /** If it is the record of a field: its name (`records/crdt/field-names.ts`). */
  readonly name?: Buffer;
}

/** A replica of a shard of keyspace 3. */
export interface ShardReplica {
  readonly id: number;
  readonly map: ShardMap;
  readonly nodeMap: ShardMap;
  readonly keys: readonly string[];
}

const NO_BYTES = Buffer.alloc(0);
const A_CLUSTER = 'a'.repeat(32);
const ADDRESS = { host: 'n1', port: 1 };
const MEMBER = { name: 'n1', place: 'n1', joinedAt: 1, zone: 'z', weight: 1, bus: ADDRESS, client: ADDRESS };

const ONLY_NODE = { name: 'n1', members: ['n1'], epoch: 1, applied: 1, generation: FIRST_GENERATION };

/** Makes backups with given content, in a new directory for each test. */
export class BackupMaker {
  root = '';
  /** Of the next backups: the node, the members of its cluster, and the progress of its strong keyspace. */
  origin = ONLY_NODE;
  /** Of the next backups: the keyspaces that evict by age. */
  caches: readonly number[] = [];
  /** Of the next backups: further entries, as they are on disk. */
  rawEntries: readonly (readonly [key: Uint8Array, value: string])[] = [];
  /** Of the next backups; undefined as in 0.8.0. */
  keyspaces: readonly StoredKeyspace[] | undefined;
  /** Of the next backups: whether the node has yet to get its keys from the others. */
  isRebuilding = false;
  /** Of the next backups. */
  shard: ShardReplica | undefined;
  #count = 0;

  /**
   * @param flushes the timestamp of the last flush, by database number.
   * @param fillStrong writes keys of a strong keyspace, which has the number 3.
   * @returns the path of the backup.
   */
  async make(
    versions: readonly Version[],
    id = A_CLUSTER,
    flushes: Readonly<Record<number, number>> = {},
    fillStrong?: (keys: CommandKeys) => void,
  ): Promise<string> {
    const number = ++this.#count;
    const store = LoggedStore.open(join(this.root, `data${number}`));
    const batch = new BlockWriter();
    // Tests make many stores, so this uses no thread.
    const disk: Disk = {
      put: (key, value, tail = NO_BYTES) => batch.add('put', key, Buffer.concat([value, tail])),
      delete: key => batch.add('delete', key, NO_BYTES),
      deleteRange: (from, to) => batch.add('deleteRange', from, to),
      stage: () => ({ ...disk, commit: () => {} }),
    } as Pick<Disk, 'put' | 'delete' | 'deleteRange' | 'stage'> as Disk;
    const { name, members, epoch } = this.origin;
    const topology = { ...bootstrapTopology(members.map(each => ({ ...MEMBER, name: each, place: each }))), epoch };
    const node = new NodeTable(disk, name);
    node.putCluster({ id, hashKey: [1, 2], tokens: 256, topology });
    node.setCaches(this.caches);
    if (this.keyspaces !== undefined) node.putKeyspaces(this.keyspaces);
    for (const { db } of this.keyspaces ?? []) if (!this.isRebuilding) node.setCompleteness(db, 'missing-tail');
    for (const [key, value] of this.rawEntries) disk.put(key, Buffer.from(value));
    const actors = new Actors();
    for (const version of versions) {
      const table = new RecordTable(
        disk,
        version.kept === true ? DiskTable.fallbackRecord : DiskTable.record,
        version.db,
        actors,
      );
      const own = Buffer.from(version.key, 'latin1');
      const key = version.name === undefined ? own : fieldKeyOf(own, version.name);
      table.recordStored(slotOf(key), key, recordOf(actors, version));
    }
    for (const [db, stamp] of Object.entries(flushes))
      writeFlush(disk, new RecordCodec(actors), Number(db), { actor: actors.intern('n1.00'), stamp });
    if (fillStrong !== undefined) writeStrong(disk, actors, fillStrong, this.origin);
    if (this.shard !== undefined) writeShard(disk, actors, this.shard);
    const path = join(this.root, `backup${number}`, 'n1');
    store.tree.write([batch.take()], store.tree.version.applied);
    await store.backup(path);
    store.close();
    return path;
  }
}

function writeStrong(disk: Disk, actors: Actors, fill: (keys: CommandKeys) => void, origin: typeof ONLY_NODE): void {
  const machine = testMachine({}, actors);
  const { replica, executor } = machine;
  const stored = new ReplicaDisk(disk, 3, actors, () => {});
  stored.persist(replica);
  executor.run(() => fill(machine.keysAt(0)));
  stored.putState(origin.applied, replica, origin.generation);
}

function writeShard(disk: Disk, actors: Actors, { id, map, nodeMap, keys }: ShardReplica): void {
  const { replica, shard } = testMachine({}, actors);
  replica.restore({ ...replica.header, logVersion: OLDEST_PROPOSED_VERSION });
  const stored = new ReplicaDisk(
    id === ROOT_SHARD ? disk : new PrefixedDisk(disk, shardPrefix(3, id)),
    3,
    actors,
    () => {},
  );
  stored.persist(replica);
  shard.adopt(encodeMap(map));
  for (const key of keys) replica.databases.at(0).put(Buffer.from(key), NO_BYTES, NEVER);
  stored.putState(1 + map.version, replica, FIRST_GENERATION);
  disk.put(shardMapKey(3), encodeMap(nodeMap));
}

export function recordOf(actors: Actors, { stamp, actor = 'n1.00', value, expiryAtMs, adds }: Version): StoredRecord {
  const dot = { actor: actors.intern(actor), stamp };
  if (adds !== undefined) {
    const update = { dot, wallMs: 0, isFlat: false, foldsUpTo: 0 };
    const counted = withIncrement(actors, undefined, update, unitsIn(Buffer.from(String(adds)))!);
    if (expiryAtMs === undefined) return counted;
    return withExpiry(actors, counted, { dot: { ...dot, stamp: stamp + 1 }, atMs: expiryAtMs });
  }
  return {
    dot,
    value: value === undefined ? undefined : Buffer.from(value, 'latin1'),
    vector: new Map(),
    expiry: expiryAtMs === undefined ? undefined : { dot, atMs: expiryAtMs },
  };
}

/** A maker for all tests of a file. */
export function backupMaker(): BackupMaker {
  const maker = new BackupMaker();
  beforeEach(() => {
    maker.root = temporaryDirectory();
    maker.origin = ONLY_NODE;
    maker.caches = [];
    maker.keyspaces = undefined;
    maker.isRebuilding = false;
    maker.shard = undefined;
    maker.rawEntries = [];
  });
  afterEach(() => rmSync(maker.root, { recursive: true }));
  return maker;
}

/** Flips one bit of this text in the files of a backup: where it comes first, or last. */
export function flipIn(path: string, text: string, which: 'first' | 'last' = 'first'): void {
  const names = readdirSync(path).sort();
  for (const name of which === 'first' ? names : names.reverse()) {
    const bytes = readFileSync(join(path, name));
    const at = which === 'first' ? bytes.indexOf(text, 0, 'latin1') : bytes.lastIndexOf(text, -1, 'latin1');
    if (at < 0) continue;
    bytes[at]! ^= 1;
    writeFileSync(join(path, name), bytes);
    return;
  }
  throw new Error(`${text} is in no file of ${path}`);
}
