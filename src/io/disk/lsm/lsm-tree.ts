import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../../lib/assert.ts';
import type { ReadProgress } from '../../../lib/ports/disk.ts';
import type { BlockReader, FilledBlock } from '../batch-block.ts';
import { keepAsDamaged, replaceDurably, syncDirectory } from '../blocking-files.ts';
import { DeletedRanges } from './deleted-ranges.ts';
import {
  bytesOf,
  encodeManifest,
  guessManifest,
  type LogAnchor,
  MANIFEST_FILES,
  type Manifest,
  type Run,
  readManifest,
  tablesOf,
  type Version,
} from './manifest.ts';
import { MergingCursor } from './merging-cursor.ts';
import { rangesIn, sortedChanges } from './sorted-changes.ts';
import { type SSTable, TABLE_NAME, TableWriter } from './sstable.ts';

/** A merge frees its inputs table by table, so tables are small compared to the store. */
const TABLES_PER_STORE = 256;
const MIN_TABLE_BYTES = 4 << 20;
const MAX_TABLE_BYTES = 64 << 20;

export type OnProgress = (progress: ReadProgress) => void;

/** A state of the tree, whose tables stay until `close`. */
export interface Snapshot {
  /** Yields the entries in [`from`, `to`), including damaged ones. Each is valid until the next is requested. */
  entries(from: Uint8Array, to?: Uint8Array): Generator<BlockReader>;
  close(): void;
}

/**
 * A log-structured merge tree that is only ever scanned, so it has no memtable, cache or filters (decision 0053). Each
 * change writes new tables, and then replaces the manifest. A change that throws has no effect, and can be repeated.
 */
export class LsmTree {
  readonly directory: string;
  minTableBytes = MIN_TABLE_BYTES;
  #version: Version;
  #nextTable: number;
  #sequence: number;
  /** Finished tables whose files exist. */
  readonly #tables: Set<SSTable>;
  readonly #snapshots = new Map<Snapshot, Version>();
  /** Versions whose commit has failed so late that they may be durable. */
  #uncertain: Version[] = [];

  private constructor(directory: string, { version, nextTable, sequence }: Manifest) {
    this.directory = directory;
    this.#version = version;
    this.#nextTable = nextTable;
    this.#sequence = sequence;
    this.#tables = new Set(tablesOf(version.runs));
  }

  /** An empty tree, which has no files until its first change. */
  static create(directory: string): LsmTree {
    const version = { runs: [], deleted: new DeletedRanges(), applied: undefined };
    return new LsmTree(directory, { version, nextTable: 1, sequence: 0 });
  }

  /** Replaces a manifest that is lost by `guessManifest`. */
  static salvage(directory: string): void {
    const tree = new LsmTree(directory, guessManifest(directory));
    for (const name of MANIFEST_FILES) keepAsDamaged(join(directory, name));
    tree.write([]);
  }

  /** Verifies all tables, and writes nothing. @throws StoreError, or the system error. */
  static open(directory: string, onProgress?: OnProgress): LsmTree {
    const tree = new LsmTree(directory, readManifest(directory));
    const totalBytes = tree.#tables.values().reduce((sum, { bytes }) => sum + bytes, 0);
    let readBytes = 0;
    for (const table of tree.#tables) {
      table.verify();
      readBytes += table.bytes;
      onProgress?.({ readBytes, totalBytes });
    }
    return tree;
  }

  get version(): Version {
    return this.#version;
  }

  /** Describes each damaged table. */
  get damage(): readonly string[] {
    return tablesOf(this.#version.runs).flatMap(table => table.damage ?? []);
  }

  /** The size at which a new table ends. */
  get tableBytes(): number {
    return Math.max(Math.min(bytesOf(this.#version.runs) / TABLES_PER_STORE, MAX_TABLE_BYTES), this.minTableBytes);
  }

  /**
   * Deletes the tables that an earlier process left outside the manifest.
   *
   * @param isDamaged whether the store has lost entries. Then they are kept, because the manifest may be an old one.
   */
  deleteOrphans(isDamaged = false): void {
    // That process may have ended before its last manifest was durable.
    syncDirectory(this.directory);
    const used = new Set(this.#tables.values().map(table => table.path));
    for (const name of readdirSync(this.directory))
      if (TABLE_NAME.test(name) && !used.has(join(this.directory, name)))
        (isDamaged ? keepAsDamaged : rmSync)(join(this.directory, name));
  }

  /** Sets `Run.isStale` of all runs. No compaction may be in progress. */
  setStale(isStale: boolean): void {
    this.#version = { ...this.#version, runs: this.#version.runs.map(run => ({ ...run, isStale })) };
  }

  snapshot(): Snapshot {
    const version = this.#version;
    const snapshot: Snapshot = {
      entries: (from, to) => entriesOf(version, from, to),
      close: () => {
        this.#snapshots.delete(snapshot);
        this.#deleteUnused();
      },
    };
    this.#snapshots.set(snapshot, version);
    return snapshot;
  }

  /** Applies blocks of changes atomically, each as a run. */
  write(blocks: Iterable<FilledBlock>, applied?: LogAnchor): void {
    const runs = [...this.#version.runs];
    const deleted = [...this.#version.deleted.all];
    try {
      for (const block of blocks) {
        const ranges = rangesIn(block);
        for (const range of ranges.all) deleted.push({ ...range, at: this.#nextTable });
        const tables = [...this.#writeTables(sortedChanges(block, ranges))];
        runs.push({ tier: 0, tables, start: 0 });
      }
      this.#commit({ runs, deleted: new DeletedRanges(deleted), applied });
    } finally {
      this.#deleteUnused();
    }
  }

  /** Fills an empty tree from sorted entries with checksums. Yields after each table. */
  *load(entries: Iterable<BlockReader>): Generator<void> {
    const tables: SSTable[] = [];
    try {
      for (const table of this.#writeTables(entries)) yield void tables.push(table);
      // The tier keeps this run out of merges with the far smaller ones that follow.
      this.#commit({ ...this.#version, runs: [{ tier: tables.length, tables, start: 0 }] });
    } finally {
      this.#deleteUnused();
    }
  }

  /** Replaces adjacent runs by others with the same content. */
  replaceRuns(first: number, count: number, replacement: readonly Run[]): void {
    for (const table of tablesOf(replacement)) this.#tables.add(table);
    try {
      this.#commit({ ...this.#version, runs: this.#version.runs.toSpliced(first, count, ...replacement) });
    } finally {
      this.#deleteUnused();
    }
  }

  /** Replaces tables by others, or by none, that have the same live entries. */
  replaceTables(replacements: ReadonlyMap<SSTable, readonly SSTable[]>): void {
    const runs = this.#version.runs.map(run => ({
      ...run,
      tables: run.tables.flatMap(table => replacements.get(table) ?? table),
      start: replacements.has(run.tables[0]!) ? 0 : run.start,
    }));
    this.replaceRuns(0, runs.length, runs);
  }

  /** Begins a table. Later range deletions apply to it, and earlier ones do not. */
  newTable(): TableWriter {
    return new TableWriter(this.directory, this.#nextTable++, this.tableBytes);
  }

  *#writeTables(entries: Iterable<BlockReader>): Generator<SSTable> {
    let writer = this.newTable();
    const finish = (): readonly SSTable[] => {
      const tables = writer.finish();
      for (const table of tables) this.#tables.add(table);
      return tables;
    };
    try {
      for (const entry of entries) {
        writer.add(entry);
        if (!writer.isFull) continue;
        yield* finish();
        writer.close();
        writer = this.newTable();
      }
      yield* finish();
    } finally {
      writer.close();
    }
  }

  #commit({ runs, deleted, applied }: Version): void {
    const tables = tablesOf(runs);
    assert(new Set(tables).size === tables.length, 'Cannot commit a version: it has a table twice');
    assert(
      tables.every(table => this.#tables.has(table)),
      'Cannot commit a version: one of its tables has been deleted',
    );
    const oldest = tables.reduce((least, { number }) => Math.min(least, number), this.#nextTable);
    const version = { runs: runs.filter(run => run.tables.length > 0), deleted: deleted.after(oldest), applied };
    // The names of new tables, and of the WAL's next segment, must be durable first.
    syncDirectory(this.directory);
    const manifest = encodeManifest({ version, nextTable: this.#nextTable, sequence: ++this.#sequence });
    for (const name of MANIFEST_FILES)
      replaceDurably(join(this.directory, name), manifest, () => this.#uncertain.push(version));
    this.#version = version;
    this.#uncertain = [];
  }

  #deleteUnused(): void {
    const versions = new Set([this.#version, ...this.#uncertain, ...this.#snapshots.values()]);
    const used = new Set([...versions].flatMap(({ runs }) => tablesOf(runs)));
    for (const table of this.#tables) {
      if (used.has(table)) continue;
      this.#tables.delete(table);
      if (table.damage === undefined) rmSync(table.path, { force: true });
      else keepAsDamaged(table.path);
    }
  }
}

/** As `Snapshot.entries`. */
export function* entriesOf({ runs, deleted }: Version, from: Uint8Array, to?: Uint8Array): Generator<BlockReader> {
  const merged = new MergingCursor(runs, deleted);
  try {
    for (merged.seek(from); merged.current !== undefined; merged.next()) {
      const head = merged.current.head!;
      if (to !== undefined && head.compareKey(to) >= 0) return;
      if (head.operation !== 'delete') yield merged.current.whole();
    }
  } finally {
    merged.close();
  }
}
