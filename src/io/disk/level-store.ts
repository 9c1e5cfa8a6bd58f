import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ClassicLevel } from 'classic-level';
import { type DiskFailure, RESERVED_FIRST_BYTE } from '../../ports/disk.ts';
import { FIELDS_SCHEMA } from '../../store/disk-tables.ts';
import { BlockReader, CHECKSUM_BYTES, type FilledBlock, readBlock, withChecksumSpace } from './batch-block.ts';
import { type DeletedRange, DeletedRanges } from './deleted-ranges.ts';
import { ArrayBatch, type LevelBatch, ReusedBatch } from './level-batch.ts';
import { failureOf } from './level-failure.ts';
import { crashesOnOpen } from './level-trial.ts';
import { type Findings, findingsIn } from './store-check.ts';
import { makeCopy, noteIn, syncDirectory } from './store-copy.ts';
import { StoreNotes } from './store-notes.ts';
import {
  CHUNK_BYTES,
  type Cursor,
  type Entry,
  isIntact,
  piecesOf,
  type StoreScan,
  scanTables,
  scanThroughLevel,
  verifiedValue,
} from './store-scan.ts';
import { runsOf, TableScan } from './table-scan.ts';

/**
 * Versions of the layout of entries here and of the node's keys. A new store gets the first one, which has a write-ahead
 * log (`LoggedStore`), and a higher one when it needs it (`requireSchema`). A store above the newest one is refused.
 */
const FIRST_SCHEMA = 2;
const NEWEST_SCHEMA = FIELDS_SCHEMA;

const SCHEMA_KEY = Buffer.from([RESERVED_FIRST_BYTE, ...Buffer.from('schema')]);
const SEGMENT_KEY = Buffer.from([RESERVED_FIRST_BYTE, ...Buffer.from('segment')]);
const SEGMENT_NUMBER_BYTES = 6;
const AFTER_RESERVED = Buffer.of(RESERVED_FIRST_BYTE + 1);
/** Maximal number of deletions in one batch when ranges are deleted: a batch is in memory. */
const MAX_DELETED_AT_ONCE = 20_000;
/** A longer block does not go through the reused batch, which would keep that much memory. */
export const MAX_REUSED_BYTES = 16 << 20;
/**
 * LevelDB lists its tables in one string, with two keys of each table in up to four times the length that they have in
 * the manifest.
 */
const MAX_LISTED_MANIFEST_BYTES = 4 << 20;

/**
 * The write buffer holds what LevelDB has logged and not yet put into a table: a larger one means fewer rewrites of the
 * same record. Compression is off because values are small, and large ones are most likely compressed or random. Blocks
 * are large because nobody reads single keys.
 */
const OPTIONS = {
  keyEncoding: 'view',
  valueEncoding: 'view',
  compression: false,
  writeBufferSize: 16 << 20,
  maxFileSize: 8 << 20,
  blockSize: 64 << 10,
  cacheSize: 1 << 20,
} as const;

type Bytes = Uint8Array;

/**
 * A LevelDB, used by the disk's thread. A batch is one record of LevelDB's log, which is written and then synchronised
 * (`fdatasync`) before `write` resolves. An incomplete record is ignored on opening.
 *
 * LevelDB 1.20 leaves five tasks to its user:
 * - It verifies no checksums of tables when it reads. A wrong bit in a key, or in a deletion, uncovers an older
 *   version. So `findingsIn` checks all tables before they are opened. Each value also has its own checksum, over key
 *   and value, for damage that happens later.
 * - After a partly failed write it appends behind the torn record, and may not find again what it then acknowledges. So
 *   after a failure the store is reopened before the next write.
 * - It reads on after damage in the middle of a log, and takes a torn log for a complete one (`findingsIn`).
 * - It synchronises the name of a new log only with the next change of its manifest; `write` does so before it
 *   resolves.
 * - It aborts the process over some damaged tables, so another process tries a damaged store first (`crashesOnOpen`).
 */
export class LevelStore {
  readonly #path: string;
  readonly #db: ClassicLevel<Bytes, Bytes>;
  readonly #reusedBatch: ReusedBatch;
  readonly #directory: number;
  #directoryChangedMs = 0;
  #isInTables = true;
  #schema = FIRST_SCHEMA;
  /** See `Disk.lost`: findings in LevelDB's files, and others that were noted. */
  readonly lost: string | undefined;
  /** Where LevelDB's own log is torn. This is not noted, because the write-ahead log still has what is missing. */
  readonly torn: string | undefined;
  readonly isCopy: boolean;
  readonly notes: StoreNotes;

  private constructor(path: string, db: ClassicLevel<Bytes, Bytes>, notes: StoreNotes, torn: string | undefined) {
    this.#path = path;
    this.#db = db;
    this.#reusedBatch = new ReusedBatch(db);
    this.#directory = openSync(path, 'r');
    this.lost = notes.unsettled.lost;
    this.torn = torn;
    this.notes = notes;
    this.isCopy = noteIn(path) !== undefined;
  }

  /**
   * Opens the store, or creates it.
   *
   * @param isChecked whether the tables have been checked before. Then neither the check nor the trial by another
   * process is repeated.
   */
  static async open(path: string, isChecked = false): Promise<LevelStore | DiskFailure> {
    const opened = await LevelStore.#open(path, isChecked);
    return opened instanceof LevelStore ? opened : proven(path, opened);
  }

  static async #open(path: string, isChecked: boolean): Promise<LevelStore | DiskFailure> {
    try {
      let damage = damageOf(path);
      if (damage !== undefined) {
        // A store that another process is creating or opening looks damaged.
        await throwIfLocked(path);
        damage = damageOf(path);
      }
      if (damage !== undefined) return { kind: 'corrupt', message: `Cannot open ${path}: ${damage}` };
      mkdirSync(path, { recursive: true });
      const notes = new StoreNotes(path);
      const { lost, torn } = await noteFindings(path, notes, !isChecked);
      if (!isChecked && lost !== undefined && (await crashesOnOpen(path)))
        return { kind: 'corrupt', message: `Cannot open ${path}: LevelDB ends the process over it: ${lost}` };
      const db = new ClassicLevel<Bytes, Bytes>(path, OPTIONS);
      await db.open();
      let store: LevelStore;
      try {
        store = new LevelStore(path, db, notes, torn);
      } catch (error) {
        await db.close();
        throw error;
      }
      const failure = await store.#checkSchema().catch(error => failureOf(error, `open ${path}`));
      if (failure === undefined) return store;
      await store.close();
      return failure;
    } catch (error) {
      return failureOf(error, `open ${path}`);
    }
  }

  async #checkSchema(): Promise<DiskFailure | undefined> {
    const found = await this.#db.get(SCHEMA_KEY);
    if (found === undefined) {
      const isEmpty = (await this.#db.keys({ limit: 1 }).all()).length === 0;
      if (!isEmpty) {
        // The version is written before anything else.
        const kind = this.lost === undefined ? 'io' : 'corrupt';
        return { kind, message: `Cannot open ${this.#path}: it has no schema version, so it is no store of coterie` };
      }
      await this.#writeSchema(FIRST_SCHEMA);
      fsyncSync(this.#directory);
      syncDirectory(dirname(this.#path));
      return undefined;
    }
    if (!isIntact(SCHEMA_KEY, found)) {
      return { kind: 'corrupt', message: `Cannot open ${this.#path}: its schema version is damaged` };
    }
    const version = found[0]!;
    if (version < FIRST_SCHEMA) await this.#writeSchema(FIRST_SCHEMA);
    else this.#schema = version;
    if (version <= NEWEST_SCHEMA) return undefined;
    const message = `Cannot open ${this.#path}: its schema version is ${version}, and this program knows ${NEWEST_SCHEMA} at most; start a newer one`;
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
    await this.#db.put(SCHEMA_KEY, signed(SCHEMA_KEY, Buffer.of(version)), { sync: true });
    this.#schema = version;
  }

  /**
   * The number of the last segment of the write-ahead log that LevelDB has in full; undefined when there has been none.
   * @throws an Error when the entry is damaged.
   */
  async lastSegment(): Promise<number | undefined> {
    const found = await this.#db.get(SEGMENT_KEY);
    if (found === undefined) return undefined;
    if (!isIntact(SEGMENT_KEY, found)) throw new Error('Corruption: the number of the last log segment is damaged');
    return Buffer.from(found).readUIntLE(0, SEGMENT_NUMBER_BYTES);
  }

  /**
   * Applies a batch and makes it durable. A batch that deletes ranges is written in pieces, with the puts in the last
   * one. It is not atomic: the write-ahead log has the batch, and applies it again after a crash. Only one
   * write may be under way.
   *
   * @param segment the segment of the write-ahead log that is complete with this batch, if any.
   */
  async write(filled: FilledBlock, segment?: number): Promise<void> {
    if (filled.length > 0) this.#isInTables = false;
    const batch = filled.length > MAX_REUSED_BYTES ? new ArrayBatch(this.#db) : this.#reusedBatch;
    const ranges = new DeletedRanges(rangesIn(filled));
    await this.#deleteStoredKeys(ranges, batch);
    let at = 0;
    readBlock(filled, (operation, key, value) => {
      // A change is omitted if a later range of the same batch covers it.
      if (operation !== 'deleteRange' && ranges.lastOver(key) < at) add(batch, operation, key, value);
      at++;
    });
    if (segment !== undefined) batch.put(SEGMENT_KEY, signed(SEGMENT_KEY, bytesOf(segment)));
    if (batch.length === 0) return;
    await batch.write();
    this.#syncNames();
  }

  /** LevelDB cannot delete ranges, so this deletes each stored key in them. The last deletions stay in the batch. */
  async #deleteStoredKeys(ranges: DeletedRanges, batch: LevelBatch): Promise<void> {
    let bytes = 0;
    for (const [gte, lt] of ranges.union()) {
      const stored = this.#db.keys({ gte, lt, fillCache: false } as object);
      for await (const keys of piecesOf<Bytes>(stored)) {
        for (const key of keys) {
          batch.delete(key);
          bytes += key.length;
        }
        if (batch.length < MAX_DELETED_AT_ONCE && bytes < MAX_REUSED_BYTES) continue;
        await batch.write();
        bytes = 0;
      }
    }
  }

  /** Whether no entries have been written since the store was opened. Then LevelDB has everything in tables. */
  get isInTables(): boolean {
    return this.#isInTables;
  }

  /**
   * Iterates over a snapshot of the entries from `from` up to but without `to`. Nothing may be written until this has
   * resolved. Fast while `isInTables`.
   */
  async scan(from: Bytes, to: Bytes): Promise<StoreScan> {
    if (!this.#isInTables || this.#hasLongKeys()) return scanThroughLevel(this.#iterator(from, to));
    for (;;) {
      const listed = this.#db.getProperty('leveldb.sstables');
      // LevelDB does not delete tables that an open iterator may need.
      const keeper = this.#iterator(from, to);
      if (listed === this.#db.getProperty('leveldb.sstables'))
        return scanTables(new TableScan(runsOf(this.#path, listed), from, to), keeper);
      await keeper.close();
    }
  }

  /** Whether the list of tables could exceed the maximal length of a string. */
  #hasLongKeys(): boolean {
    return statSync(join(this.#path, currentOf(this.#path).trimEnd())).size > MAX_LISTED_MANIFEST_BYTES;
  }

  /**
   * Reads a snapshot of the entries from `from` up to `to`, or to the end, in order, some hundreds at a time. A damaged
   * entry has no value.
   */
  async *read(from: Bytes, to?: Bytes): AsyncGenerator<readonly (readonly [Bytes, Bytes | undefined])[]> {
    for await (const entries of piecesOf<Entry>(this.#iterator(from, to)))
      yield entries.map(([key, stored]) => [key, verifiedValue(key, stored)] as const);
  }

  /**
   * Reads one entry while the thread waits: that takes some 10 µs, and a tenth of what another thread would need.
   *
   * @returns undefined if there is no entry with this key.
   */
  get(key: Bytes): Bytes | 'damaged' | undefined {
    const stored = this.#db.getSync(key);
    return stored && (verifiedValue(key, stored) ?? 'damaged');
  }

  /** Copies a snapshot of the store, including damaged entries. */
  async backup(to: string): Promise<void> {
    const iterator = this.#iterator(AFTER_RESERVED);
    try {
      await makeCopy(to, path => this.#fill(path, iterator));
    } finally {
      await iterator.close();
    }
  }

  /**
   * Fills a copy and leaves all of it in tables, because LevelDB drops a whole batch of a log for one wrong byte.
   * @returns the number of entries.
   */
  async #fill(path: string, iterator: Cursor): Promise<number> {
    const copy = new ClassicLevel<Bytes, Bytes>(path, OPTIONS);
    let count = 0;
    try {
      await copy.open();
      await copy.put(SCHEMA_KEY, (await this.#db.get(SCHEMA_KEY))!);
      for await (const entries of piecesOf<Entry>(iterator)) {
        const batch = copy.batch();
        for (const [key, stored] of entries) batch.put(key, stored);
        await batch.write({ sync: true });
        count += entries.length;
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

  /**
   * Makes the names of new files durable, before a write counts as durable. A new name changes the directory's
   * modification time.
   */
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
  for (let at = 0; reader.next(); at++)
    if (reader.operation === 'deleteRange') ranges.push({ at, from: reader.key, to: reader.value });
  return ranges;
}

function add(batch: LevelBatch, operation: string, key: Bytes, value: Bytes): void {
  if (operation === 'delete') {
    batch.delete(key);
    return;
  }
  const stored = withChecksumSpace(value);
  writeChecksum(stored, crc32(value, crc32(key)), value.length);
  batch.put(key, stored);
}

/** Appends the checksum of key and value to the value, as it is stored. */
export function signed(key: Bytes, value: Bytes): Bytes {
  const all = Buffer.concat([value, Buffer.alloc(CHECKSUM_BYTES)]);
  writeChecksum(all, crc32(value, crc32(key)), value.length);
  return all;
}

function writeChecksum(target: Bytes, sum: number, at: number): void {
  target[at] = sum & 255;
  target[at + 1] = (sum >>> 8) & 255;
  target[at + 2] = (sum >>> 16) & 255;
  target[at + 3] = sum >>> 24;
}

/**
 * Checks the files and notes what is found, because LevelDB removes the evidence when it opens the store. @throws when
 * another process has the store open.
 */
async function noteFindings(path: string, notes: StoreNotes, withTables: boolean): Promise<Findings> {
  if (!existsSync(join(path, 'CURRENT'))) return { lost: undefined, torn: undefined };
  try {
    const findings = findingsIn(path, withTables);
    if (!notes.areNew(findings)) return findings;
  } catch {
    // Checked again below.
  }
  // Files that another process is writing may look damaged, and may come and go. So new findings count only if no
  // process has the store open.
  for (;;) {
    // A process that opens the store creates a new manifest before it changes anything else. So if CURRENT has not
    // changed, no process has.
    const current = currentOf(path);
    await throwIfLocked(path);
    try {
      const { lost, torn } = findingsIn(path, withTables);
      if (currentOf(path) !== current) continue;
      notes.add({ lost, torn: undefined });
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

/** @throws the system's error when it cannot tell: unlike `existsSync`, which takes such a file for a missing one. */
function isMissing(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) === undefined;
}

/**
 * A damaged index gives LevelDB an offset that the system refuses as invalid. But some shared file systems answer the
 * same to `mmap` and `fsync`. So this failure is damage only if the tables are damaged.
 */
function proven(path: string, failure: DiskFailure): DiskFailure {
  if (failure.kind !== 'corrupt' || !failure.message.endsWith('Invalid argument')) return failure;
  return findingsIn(path, true).lost === undefined ? { ...failure, kind: 'io' } : failure;
}
