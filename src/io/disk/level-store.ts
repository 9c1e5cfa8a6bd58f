import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { type DiskFailure, type KeyRange, RESERVED_FIRST_BYTE } from '../../ports/disk.ts';
import { NEWEST_SCHEMA, RANGE_TOMBSTONES_SCHEMA } from '../../store/disk-tables.ts';
import { isSmallContainer } from '../small-container.ts';
import { readBackupMarker, syncDirectory, writeBackup } from './backup-files.ts';
import { BlockReader, CHECKSUM_BYTES, type FilledBlock, lastChangesIn } from './batch-block.ts';
import { DamageMarkers } from './damage-markers.ts';
import { type DeletedRange, DeletedRanges } from './deleted-ranges.ts';
import { entryCrc } from './entry-crc.ts';
import { crashesOnOpen } from './level-abort-check.ts';
import { ArrayBatch, type LevelBatch, ReusedBatch } from './level-batch.ts';
import { failureOf } from './level-failure.ts';
import { RangeSweep } from './range-sweep.ts';
import { RangeTombstones } from './range-tombstones.ts';
import { type Findings, findingsIn, type OnChecked } from './store-check.ts';
import { type Cursor, chunksOf, type Entry, type StoreScan, scanTables, scanThroughLevel } from './store-scan.ts';
import { decodeValue, withChecksum, withEpoch } from './stored-value.ts';
import { CHUNK_BYTES, runsOf, TableScan } from './table-scan.ts';

/**
 * Schema versions cover the layout of entries and of the node's keys. A new store gets the first, which has a WAL
 * (`LoggedStore`), and is upgraded on demand (`requireSchema`). A store newer than `NEWEST_SCHEMA` is rejected.
 */
const FIRST_SCHEMA = 2;

const SCHEMA_KEY = Buffer.from([RESERVED_FIRST_BYTE, ...Buffer.from('schema')]);
const SEGMENT_KEY = Buffer.from([RESERVED_FIRST_BYTE, ...Buffer.from('segment')]);
const TOMBSTONES_KEY = Buffer.from([RESERVED_FIRST_BYTE, ...Buffer.from('tombstones')]);
const SEGMENT_NUMBER_BYTES = 6;
const AFTER_RESERVED = Buffer.of(RESERVED_FIRST_BYTE + 1);
/**
 * One write deletes at most this much of its ranges key by key, and leaves the rest to tombstones. The compaction of a
 * Raft log stays below that, so that ordinary use keeps a downgrade possible.
 */
const DIRECT_DELETION_LIMITS = { keys: 40_000, keyBytes: 8 << 20, tableBytes: 256 << 20 };
/** Larger blocks bypass the reused batch, which would retain that much memory. */
export const MAX_REUSED_BYTES = 16 << 20;
/**
 * LevelDB lists its tables in one string, with two keys per table, each up to four times as long as in the manifest.
 */
const MAX_LISTED_MANIFEST_BYTES = 4 << 20;

/**
 * A large write buffer (memtable) means fewer rewrites of the same record, but takes six times its size: two are in
 * memory, and a compaction maps the tables of four. Compression is off because most values are small, and large ones
 * are usually compressed or random. Blocks are large because there are no point reads.
 *
 * LevelDB maps open tables into memory, so a range deletion or a backup would make all that it reads resident. Small
 * tables, and the fewest open ones that LevelDB allows (64, plus 10 other files), limit that to about 128 MiB.
 */
const OPTIONS = {
  keyEncoding: 'view',
  valueEncoding: 'view',
  compression: false,
  writeBufferSize: isSmallContainer() ? 4 << 20 : 8 << 20,
  maxFileSize: 2 << 20,
  maxOpenFiles: 74,
  blockSize: 64 << 10,
  cacheSize: 1 << 20,
} as const;

type Bytes = Uint8Array;

/**
 * A LevelDB, used by the disk thread. A batch is one record of LevelDB's log, which is written and fsynced before
 * `write` resolves. An incomplete record is ignored at open.
 *
 * This class works around five gaps in LevelDB 1.20:
 * - It does not verify table checksums on reads, so a flipped bit in a key or deletion uncovers an older version.
 *   `findingsIn` checks all tables before they are opened, and each value has its own checksum, over key and value, for
 *   later damage.
 * - After a partial write it appends after the torn record, and may lose what it then acknowledges. So the store is
 *   reopened after a failure.
 * - It skips damage in the middle of a log, and treats a torn log as complete (`findingsIn`).
 * - It fsyncs the directory entry of a new log only at the next manifest change; `write` does so before resolving.
 * - Some damaged tables make it abort, so a child process tries a damaged store first (`crashesOnOpen`).
 */
export class LevelStore {
  readonly #path: string;
  readonly #db: ClassicLevel<Bytes, Bytes>;
  readonly #reusedBatch: ReusedBatch;
  readonly #directory: number;
  #directoryChangedMs = 0;
  #isInTables = true;
  #schema = FIRST_SCHEMA;
  #tombstones = new RangeTombstones();
  #sweep: RangeSweep | undefined;
  directDeletionLimits = DIRECT_DELETION_LIMITS;
  /** See `Disk.lost`: damage found in LevelDB's files, and damage recorded earlier. */
  readonly lost: string | undefined;
  /** Where LevelDB's own log is torn. This is not persisted, because the WAL still has the missing data. */
  readonly torn: string | undefined;
  readonly isCopy: boolean;
  readonly markers: DamageMarkers;

  private constructor(path: string, db: ClassicLevel<Bytes, Bytes>, markers: DamageMarkers, torn: string | undefined) {
    this.#path = path;
    this.#db = db;
    this.#reusedBatch = new ReusedBatch(db);
    this.#directory = openSync(path, 'r');
    this.lost = markers.unacknowledged.lost;
    this.torn = torn;
    this.markers = markers;
    this.isCopy = readBackupMarker(path) !== undefined;
  }

  /**
   * Opens the store, or creates it.
   *
   * @param isChecked skips the table check and the crash probe, which have already run.
   */
  static async open(path: string, isChecked = false, onChecked?: OnChecked): Promise<LevelStore | DiskFailure> {
    const opened = await LevelStore.#open(path, isChecked, onChecked);
    return opened instanceof LevelStore ? opened : confirmCorruption(path, opened);
  }

  static async #open(path: string, isChecked: boolean, onChecked?: OnChecked): Promise<LevelStore | DiskFailure> {
    try {
      let damage = damageOf(path);
      if (damage !== undefined) {
        // A store that another process is creating or opening looks damaged.
        await throwIfLocked(path);
        damage = damageOf(path);
      }
      if (damage !== undefined) return { kind: 'corrupt', message: `Cannot open ${path}: ${damage}` };
      mkdirSync(path, { recursive: true });
      const markers = new DamageMarkers(path);
      const { lost, torn } = await recordFindings(path, markers, !isChecked, onChecked);
      if (!isChecked && lost !== undefined && (await crashesOnOpen(path)))
        return { kind: 'corrupt', message: `Cannot open ${path}: it makes LevelDB abort: ${lost}` };
      const db = new ClassicLevel<Bytes, Bytes>(path, OPTIONS);
      await db.open();
      let store: LevelStore;
      try {
        store = new LevelStore(path, db, markers, torn);
      } catch (error) {
        await db.close();
        throw error;
      }
      const failure = await store.#load().catch(error => failureOf(error, `open ${path}`));
      if (failure === undefined) return store;
      await store.close();
      return failure;
    } catch (error) {
      return failureOf(error, `open ${path}`);
    }
  }

  async #load(): Promise<DiskFailure | undefined> {
    const failure = await this.#checkSchema();
    if (failure !== undefined) return failure;
    const stored = await this.#readReserved(TOMBSTONES_KEY, 'the list of deleted ranges');
    if (stored !== undefined) this.#tombstones = RangeTombstones.decode(stored);
    return undefined;
  }

  /** @throws an Error if the entry is damaged. */
  async #readReserved(key: Bytes, description: string): Promise<Bytes | undefined> {
    const stored = await this.#db.get(key);
    const value = stored && decodeValue(key, stored);
    if (value === 'damaged') throw new Error(`Corruption: ${description} is damaged`);
    return value;
  }

  async #checkSchema(): Promise<DiskFailure | undefined> {
    const found = await this.#db.get(SCHEMA_KEY);
    if (found === undefined) {
      const isEmpty = (await this.#db.keys({ limit: 1 }).all()).length === 0;
      if (!isEmpty) {
        // The version is written before anything else.
        const kind = this.lost === undefined ? 'io' : 'corrupt';
        return { kind, message: `Cannot open ${this.#path}: it has no schema version, so it is not a Coterie store` };
      }
      await this.#writeSchema(FIRST_SCHEMA);
      fsyncSync(this.#directory);
      syncDirectory(dirname(this.#path));
      return undefined;
    }
    if (decodeValue(SCHEMA_KEY, found) === 'damaged') {
      return { kind: 'corrupt', message: `Cannot open ${this.#path}: its schema version is damaged` };
    }
    const version = found[0]!;
    if (version < FIRST_SCHEMA) await this.#writeSchema(FIRST_SCHEMA);
    else this.#schema = version;
    if (version <= NEWEST_SCHEMA) return undefined;
    const message = `Cannot open ${this.#path}: its schema version is ${version}, and this release supports up to ${NEWEST_SCHEMA}; start a newer one`;
    return { kind: 'newer-schema', message };
  }

  get schema(): number {
    return this.#schema;
  }

  /** After a failure the store must be reopened before the next write. @throws an Error */
  async raiseSchema(version: number): Promise<void> {
    if (version <= this.#schema) return;
    await this.#writeSchema(version);
    this.#syncNames();
  }

  async #writeSchema(version: number): Promise<void> {
    await this.#db.put(SCHEMA_KEY, withChecksum(SCHEMA_KEY, Buffer.of(version)), { sync: true });
    this.#schema = version;
  }

  /**
   * The number of the last WAL segment that LevelDB has fully applied; undefined if there is none.
   * @throws an Error if the entry is damaged.
   */
  async lastSegment(): Promise<number | undefined> {
    const found = await this.#readReserved(SEGMENT_KEY, 'the number of the last log segment');
    return found && Buffer.from(found).readUIntLE(0, SEGMENT_NUMBER_BYTES);
  }

  /**
   * Applies a batch atomically and durably. Only one write may be in flight.
   *
   * @param segment the WAL segment that this batch completes, if any.
   * @param deletedLater ranges whose changes may be skipped, because they are deleted before the next read.
   */
  async write(filled: FilledBlock, segment?: number, deletedLater: readonly KeyRange[] = []): Promise<void> {
    if (filled.length > 0) this.#isInTables = false;
    const batch = filled.length > MAX_REUSED_BYTES ? new ArrayBatch(this.#db) : this.#reusedBatch;
    const ranges = rangesIn(filled);
    const remaining = await this.#deleteDirectly([...new DeletedRanges(ranges).union()], batch);
    if (remaining.length > 0) await this.raiseSchema(RANGE_TOMBSTONES_SCHEMA);
    const tombstones = remaining.length > 0 ? this.#tombstones.with(remaining) : this.#tombstones;
    const later = deletedLater.map(([from, to]) => ({ at: filled.length, from, to }));
    addChanges(batch, filled, new DeletedRanges([...ranges, ...later]), tombstones);
    if (segment !== undefined) batch.put(SEGMENT_KEY, withChecksum(SEGMENT_KEY, bytesOf(segment)));
    await this.#commit(batch, tombstones);
  }

  async #commit(batch: LevelBatch, tombstones: RangeTombstones): Promise<void> {
    if (tombstones !== this.#tombstones) batch.put(TOMBSTONES_KEY, withChecksum(TOMBSTONES_KEY, tombstones.encode()));
    if (batch.length === 0) return;
    await batch.write();
    this.#tombstones = tombstones;
    this.#syncNames();
  }

  /** Adds a deletion of each stored key in the ranges, up to the limits. @returns the ranges that it did not finish. */
  async #deleteDirectly(ranges: readonly KeyRange[], batch: LevelBatch): Promise<readonly KeyRange[]> {
    const left = { ...this.directDeletionLimits };
    for (const [i, [gte, lt]] of ranges.entries()) {
      left.tableBytes -= await this.#db.approximateSize(gte, lt);
      if (left.tableBytes < 0) return ranges.slice(i);
      for await (const keys of chunksOf<Bytes>(this.#db.keys({ gte, lt, fillCache: false } as object)))
        for (const key of keys) {
          left.keyBytes -= key.length;
          if (--left.keys < 0 || left.keyBytes < 0) return ranges.slice(i);
          batch.delete(key);
        }
    }
    return [];
  }

  get needsSweep(): boolean {
    return !this.#tombstones.isEmpty;
  }

  /** Deletes some entries under the tombstones, and at last the tombstones. This counts as a write. */
  async sweep(): Promise<void> {
    if (this.#sweep === undefined || this.#sweep.isComplete) this.#sweep = new RangeSweep(this.#db, this.#tombstones);
    this.#isInTables = false;
    await this.#sweep.step(this.#reusedBatch);
    const { isComplete, tombstones: swept } = this.#sweep;
    await this.#commit(this.#reusedBatch, isComplete ? this.#tombstones.after(swept.epoch) : this.#tombstones);
  }

  /** Frees the space of what `sweep` has deleted. Writes may go on meanwhile. */
  async compactSwept(): Promise<void> {
    await this.#sweep?.compact();
  }

  /** Whether nothing has been written since the store was opened, so that all data is in SSTables. */
  get isInTables(): boolean {
    return this.#isInTables;
  }

  /**
   * Scans a snapshot of the range [`from`, `to`). Nothing may be written until the promise resolves. Fast while
   * `isInTables`.
   */
  async scan(from: Bytes, to: Bytes): Promise<StoreScan> {
    const tombstones = this.#tombstones;
    if (!this.#isInTables || this.#hasLongKeys()) return scanThroughLevel(this.#iterator(from, to), tombstones);
    for (;;) {
      const listed = this.#db.getProperty('leveldb.sstables');
      // LevelDB does not delete tables that an open iterator may need.
      const pin = this.#iterator(from, to);
      if (listed === this.#db.getProperty('leveldb.sstables'))
        return scanTables(new TableScan(runsOf(this.#path, listed), from, to, tombstones), pin, tombstones);
      await pin.close();
    }
  }

  /** Whether the list of tables could exceed the maximum length of a string. */
  #hasLongKeys(): boolean {
    return statSync(join(this.#path, currentOf(this.#path).trimEnd())).size > MAX_LISTED_MANIFEST_BYTES;
  }

  /**
   * Reads a snapshot of the range [`from`, `to`) in order, a few hundred entries at a time. A damaged entry has no
   * value.
   */
  async *read(from: Bytes, to?: Bytes): AsyncGenerator<readonly (readonly [Bytes, Bytes | undefined])[]> {
    const tombstones = this.#tombstones;
    for await (const entries of chunksOf<Entry>(this.#iterator(from, to)))
      yield entries.flatMap(([key, stored]) => {
        const value = tombstones.visibleValue(key, stored);
        return value === undefined ? [] : [[key, value === 'damaged' ? undefined : value] as const];
      });
  }

  /**
   * Reads one entry synchronously: about 10 µs, a tenth of the cost of an asynchronous read.
   *
   * @returns undefined if the key does not exist.
   */
  get(key: Bytes): Bytes | 'damaged' | undefined {
    const stored = this.#db.getSync(key);
    return stored && this.#tombstones.visibleValue(key, stored);
  }

  /** Copies a snapshot of the store, including damaged entries. */
  async backup(to: string, ranges?: readonly KeyRange[]): Promise<void> {
    const tombstones = this.#tombstones;
    const iterators = ranges?.map(range => this.#iterator(...range)) ?? [this.#iterator(AFTER_RESERVED)];
    try {
      await writeBackup(to, path => this.#fill(path, iterators, tombstones));
    } finally {
      for (const iterator of iterators) await iterator.close();
    }
  }

  /**
   * Fills a backup and moves all its data into tables, because one wrong byte in a log makes LevelDB drop a whole
   * batch. @returns the number of entries.
   */
  async #fill(path: string, iterators: readonly Cursor[], tombstones: RangeTombstones): Promise<number> {
    const copy = new ClassicLevel<Bytes, Bytes>(path, OPTIONS);
    let count = 0;
    try {
      await copy.open();
      await copy.put(SCHEMA_KEY, (await this.#db.get(SCHEMA_KEY))!);
      const batch = new ReusedBatch(copy);
      for (const iterator of iterators)
        for await (const entries of chunksOf<Entry>(iterator)) {
          for (const [key, stored] of entries) if (!tombstones.hides(key, stored)) batch.put(key, stored);
          count += batch.length;
          if (batch.length > 0) await batch.write();
        }
    } finally {
      await copy.close();
    }
    // On opening LevelDB turns its log into a table.
    await copy.open();
    await copy.close();
    return count;
  }

  /** Iterates over a snapshot of the store. */
  #iterator(from: Bytes, to?: Bytes): Cursor {
    const gte = Buffer.compare(from, AFTER_RESERVED) < 0 ? AFTER_RESERVED : from;
    const range = to === undefined ? { gte } : { gte, lt: to };
    return this.#db.iterator({ ...range, fillCache: false, highWaterMarkBytes: CHUNK_BYTES } as object);
  }

  async close(): Promise<void> {
    try {
      await this.#db.close();
    } finally {
      closeSync(this.#directory);
    }
  }

  /** Fsyncs the directory if its mtime shows new files, before a write counts as durable. */
  #syncNames(): void {
    const { mtimeMs } = statSync(this.#path);
    if (mtimeMs === this.#directoryChangedMs) return;
    fsyncSync(this.#directory);
    this.#directoryChangedMs = mtimeMs;
  }
}

function bytesOf(segment: number): Buffer {
  const bytes = Buffer.alloc(SEGMENT_NUMBER_BYTES);
  bytes.writeUIntLE(segment, 0, SEGMENT_NUMBER_BYTES);
  return bytes;
}

function rangesIn(filled: FilledBlock): DeletedRange[] {
  const ranges: DeletedRange[] = [];
  const reader = new BlockReader(filled);
  while (reader.next())
    if (reader.operation === 'deleteRange') ranges.push({ at: reader.at, from: reader.key, to: reader.value });
  return ranges;
}

/**
 * Adds the changes that no later one of the block overrides. They are sorted, because LevelDB's skip list then finds
 * most of each search path in the CPU cache.
 */
function addChanges(batch: LevelBatch, filled: FilledBlock, ranges: DeletedRanges, tombstones: RangeTombstones): void {
  const reader = new BlockReader(filled);
  const { buffer, byteOffset } = filled.block;
  for (const at of lastChangesIn(filled)) {
    reader.seek(at);
    const { bytes, operation, keyAt, valueAt, end } = reader;
    const key = new Uint8Array(buffer, byteOffset + keyAt, valueAt - keyAt);
    if (ranges.lastCovering(key) > at) continue;
    const epoch = tombstones.epochOver(key);
    if (operation === 'delete') batch.delete(key);
    else if (epoch > 0) batch.put(key, withEpoch(key, reader.value, epoch));
    else {
      bytes.writeUInt32LE(entryCrc(bytes, keyAt, end), end);
      batch.put(key, new Uint8Array(buffer, byteOffset + valueAt, end + CHECKSUM_BYTES - valueAt));
    }
  }
}

/**
 * Checks the files and persists any damage found, because opening the store destroys the evidence. @throws if another
 * process has the store open.
 */
async function recordFindings(
  path: string,
  markers: DamageMarkers,
  withTables: boolean,
  onChecked?: OnChecked,
): Promise<Findings> {
  if (!existsSync(join(path, 'CURRENT'))) return { lost: undefined, torn: undefined };
  try {
    const findings = findingsIn(path, withTables, onChecked);
    if (!markers.areNew(findings)) return findings;
  } catch {
    // Checked again below.
  }
  // Files that another process is writing may look damaged or disappear, so new damage counts only if no process has
  // the store open.
  for (;;) {
    // A process that opens the store creates a new manifest before it changes anything else. So if CURRENT has not
    // changed, no process has.
    const current = currentOf(path);
    await throwIfLocked(path);
    try {
      const { lost, torn } = findingsIn(path, withTables);
      if (currentOf(path) !== current) continue;
      markers.add({ lost, torn: undefined });
      return { lost, torn };
    } catch (error) {
      if (currentOf(path) === current) throw error;
    }
  }
}

/** The content of CURRENT: the name of the manifest. */
function currentOf(path: string): string {
  return readFileSync(join(path, 'CURRENT'), 'latin1');
}

async function throwIfLocked(path: string): Promise<void> {
  const db = new ClassicLevel<Bytes, Bytes>(path, { createIfMissing: false, errorIfExists: true });
  try {
    await db.open();
  } catch (error) {
    // LevelDB locks the store before it checks whether it exists, so these two errors mean that it was not locked.
    if (!/error_if_exists|create_if_missing/.test(((error as Error).cause as Error | undefined)?.message ?? ''))
      throw error;
  }
}

/**
 * Damage in the files that LevelDB starts from. When `CURRENT` is missing, LevelDB would create a new store over the
 * remaining files. When `CURRENT` names a missing manifest, its error is only that a file does not exist.
 */
function damageOf(path: string): string | undefined {
  if (isMissing(join(path, 'LOG'))) return undefined;
  const current = join(path, 'CURRENT');
  if (isMissing(current)) return 'its file CURRENT is missing';
  const text = currentOf(path);
  if (!/^MANIFEST-\d+\n$/.test(text)) return 'its file CURRENT is damaged';
  return isMissing(join(path, text.trimEnd()))
    ? `its file CURRENT names ${text.trimEnd()}, which is missing`
    : undefined;
}

/** Unlike `existsSync`, does not report an inaccessible file as missing. @throws the system error in that case. */
function isMissing(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) === undefined;
}

/**
 * A damaged index gives LevelDB an offset that fails with EINVAL, but some network file systems return the same for
 * `mmap` and `fsync`. So this failure counts as corruption only if the tables are damaged.
 */
function confirmCorruption(path: string, failure: DiskFailure): DiskFailure {
  if (failure.kind !== 'corrupt' || !failure.message.endsWith('Invalid argument')) return failure;
  return findingsIn(path, true).lost === undefined ? { ...failure, kind: 'io' } : failure;
}
