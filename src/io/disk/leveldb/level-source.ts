import { NO_BYTES } from '../../../lib/own-bytes.ts';
import { RESERVED_FIRST_BYTE } from '../../../lib/ports/disk.ts';
import { BlockReader, BlockWriter } from '../batch-block.ts';
import { StoreError } from '../disk-failure.ts';
import type { OnProgress } from '../lsm/lsm-tree.ts';
import type { LogPosition } from '../lsm/manifest.ts';
import { entriesOfLevelDb } from './level-entries.ts';
import { type LevelTable, versionOf } from './level-manifest.ts';
import { checkedValue, type LevelEntry } from './level-table.ts';

const LAST_LEVELDB_SCHEMA = 6;

/**
 * Reads a LevelDB as the entries of a tree: in order, and each valid until the next is requested. The methods throw
 * StoreError, or the system error.
 */
export class LevelSource {
  readonly directory: string;
  /** What reading has found. */
  readonly damage = new Set<string>();
  /** The tables of level 0, and the others in the order of their last keys. */
  readonly upperTables: readonly LevelTable[];
  readonly lowerTables: readonly LevelTable[];
  readonly #firstLog: number;
  /** These sort first: `schema`, and `segment`, the number of the last WAL segment that has been applied. */
  readonly #reserved = new Map<string, Buffer>();

  /** @param current the file that names the manifest. */
  constructor(directory: string, current = 'CURRENT') {
    const { tables, firstLog } = versionOf(directory, current);
    const sorted = [...tables.values()].sort((a, b) => a.largest.compare(b.largest));
    this.directory = directory;
    this.upperTables = sorted.filter(({ level }) => level === 0);
    this.lowerTables = sorted.filter(({ level }) => level > 0);
    this.#firstLog = firstLog;
  }

  /** Where the WAL continues. Known once `entries` has yielded or ended. */
  get applied(): LogPosition | undefined {
    const lastSegment = this.#reserved.get('segment')?.readUIntLE(0, 6);
    return lastSegment === undefined ? undefined : { segment: lastSegment + 1, offset: 0 };
  }

  *entries(onProgress?: OnProgress): Generator<BlockReader> {
    const writer = new BlockWriter();
    for (const found of this.#read([...this.upperTables, ...this.lowerTables], this.#firstLog, onProgress)) {
      if (found.isDeletion) continue;
      if (isReserved(found)) {
        const value = checkedValue(found);
        if (value !== undefined) this.#reserved.set(found.key.toString('latin1', 1), value);
        continue;
      }
      this.#checkSchema();
      yield converted(found, writer);
    }
  }

  /** The latest changes, including deletions: those in the logs and in level 0. Each of these files may span all keys. */
  *upperEntries(): Generator<BlockReader> {
    const writer = new BlockWriter();
    for (const found of this.#read(this.upperTables, this.#firstLog))
      if (!isReserved(found)) yield converted(found, writer);
  }

  /** The entries of the other levels after a key. It does not read the tables that end there or before. */
  *lowerEntries(after: Uint8Array, onProgress?: OnProgress): Generator<BlockReader> {
    const writer = new BlockWriter();
    const tables = this.lowerTables.filter(({ largest }) => largest.compare(after) > 0);
    for (const found of this.#read(tables, undefined, onProgress))
      if (!found.isDeletion && !isReserved(found) && found.key.compare(after) > 0) yield converted(found, writer);
  }

  #read(tables: readonly LevelTable[], firstLog: number | undefined, onProgress?: OnProgress): Generator<LevelEntry> {
    return entriesOfLevelDb(this.directory, tables, firstLog, text => this.damage.add(text), onProgress);
  }

  #checkSchema(): void {
    const schema = this.#reserved.get('schema');
    if (schema !== undefined && schema[0]! <= LAST_LEVELDB_SCHEMA) return;
    const [damage] = this.damage;
    if (damage !== undefined) throw new StoreError('corrupt', damage);
    throw new StoreError('io', 'it has no known schema version, so it is not a Coterie store');
  }
}

function isReserved({ key }: LevelEntry): boolean {
  return key[0] === RESERVED_FIRST_BYTE;
}

function converted(found: LevelEntry, writer: BlockWriter): BlockReader {
  const value = found.isDeletion ? NO_BYTES : checkedValue(found);
  writer.add(found.isDeletion ? 'delete' : value === undefined ? 'damaged' : 'put', found.key, value ?? NO_BYTES);
  const entry = new BlockReader(writer.takeBorrowed());
  entry.next();
  entry.setChecksum();
  return entry;
}
