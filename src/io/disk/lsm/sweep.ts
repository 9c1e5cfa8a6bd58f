/**
 * Reclaims space without a merge, by rewriting one table at a time. That needs no more free space than the live entries
 * of one table, and none for a table that has no such entries.
 */
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { KeyRange } from '../../../lib/ports/disk.ts';
import type { BlockReader } from '../batch-block.ts';
import { DeletedRanges } from './deleted-ranges.ts';
import type { LsmTree } from './lsm-tree.ts';
import { type Run, tablesOf, type Version } from './manifest.ts';
import type { Memtable } from './memtable.ts';
import { MergingCursor } from './merging-cursor.ts';
import { RunCursor } from './run-cursor.ts';
import type { SSTable } from './sstable.ts';

export interface SweepOptions {
  /** A table is rewritten if more than this share of it is garbage. */
  readonly maxGarbageShare: number;
  /** How much one step reads. */
  readonly stepBytes: number;
  /** Asks for the space of a new table. @returns whether there is that much. */
  makeFree(bytes: number): boolean;
  /** Durable changes that no table has yet. */
  readonly later?: Memtable;
}

type Steps<Result = void> = Generator<void, Result>;

/** Runs may be appended between two steps. @throws DamagedTable, or the system error. What has been freed stays so. */
export function* sweep(tree: LsmTree, options: SweepOptions): Steps {
  const live = yield* liveBytesOf(tree.version, options);
  const shareOf = (table: SSTable): number => live.get(table)! / table.bytes;
  const dead = [...live.keys()].filter(table => live.get(table) === 0);
  if (dead.length > 0 && options.makeFree(0)) tree.replaceTables(new Map(dead.map(table => [table, []])));

  const sparse = [...live.keys()].filter(table => shareOf(table) > 0 && 1 - shareOf(table) > options.maxGarbageShare);
  for (const table of sparse.sort((a, b) => shareOf(a) - shareOf(b))) {
    if (!options.makeFree(live.get(table)!)) continue;
    tree.replaceTables(new Map([[table, yield* rewrite(tree, table, tree.version.deleted, options)]]));
    yield;
  }
}

/** Deletes these keys from the stale runs, from old to new, so that no older version ever reappears. */
export function* dropStale(tree: LsmTree, ranges: readonly KeyRange[], options: SweepOptions): Steps {
  const dropped = ranges.map(([from, to]) => ({ at: Number.MAX_SAFE_INTEGER, from, to }));
  const empty = new Map<SSTable, readonly SSTable[]>();
  for (const table of tablesOf(tree.version.runs.filter(run => run.isStale))) {
    const kept = yield* rewrite(tree, table, new DeletedRanges([...tree.version.deleted.all, ...dropped]), options);
    if (kept.length > 0) tree.replaceTables(new Map([...empty, [table, kept]]));
    else empty.set(table, kept);
  }
  tree.replaceTables(empty);
}

/** The bytes of each table that `rewrite` would keep. The values of large entries are not read. */
function* liveBytesOf({ runs, deleted }: Version, options: SweepOptions): Steps<Map<SSTable, number>> {
  const live = new Map(tablesOf(runs).map(table => [table, 0]));
  const oldest = new Set(runs[0]?.tables);
  const merged = new MergingCursor(runs, deleted);
  try {
    merged.seek(NO_BYTES);
    for (let bytes = 0; merged.current !== undefined; merged.next()) {
      const { head, table } = merged.current;
      if (isNeeded(head!, oldest.has(table), options)) live.set(table, live.get(table)! + head!.byteLength);
      bytes += head!.byteLength;
      if (bytes < options.stepBytes) continue;
      bytes = 0;
      yield;
    }
  } finally {
    merged.close();
  }
  return live;
}

/** Copies the live entries of a table. @returns no table if there are none. */
function* rewrite(
  tree: LsmTree,
  table: SSTable,
  deleted: DeletedRanges,
  options: SweepOptions,
): Steps<readonly SSTable[]> {
  const { runs } = tree.version;
  const index = runs.findIndex(run => run.tables.includes(table));
  const own = new RunCursor(onlyTable(runs[index]!, table), deleted);
  const newer = new MergingCursor(runs.slice(index + 1), tree.version.deleted);
  const writer = tree.newTable();
  try {
    own.seek(firstKeyOf(runs[index]!, table));
    if (own.head !== undefined) newer.seek(own.head.key);
    for (let bytes = 0; own.head !== undefined; own.next()) {
      const { key, byteLength } = own.head;
      for (; (newer.current?.head?.compareKey(key) ?? 0) < 0; newer.next()) bytes += newer.current!.head!.byteLength;
      if (newer.current?.head?.compareKey(key) !== 0 && isNeeded(own.head, index === 0, options))
        writer.add(own.whole());
      bytes += byteLength;
      if (bytes < options.stepBytes) continue;
      bytes = 0;
      yield;
    }
    return writer.finish();
  } finally {
    own.close();
    newer.close();
    writer.close();
  }
}

/** Whether an entry that no table overrides must be kept. A deletion has nothing to hide in the oldest run. */
function isNeeded(entry: BlockReader, isOldest: boolean, { later }: SweepOptions): boolean {
  return !(isOldest && entry.operation === 'delete') && !later?.hides(entry.key);
}

/** A lower bound. A damaged table may have lesser keys, which belong to another one. */
function firstKeyOf({ tables }: Run, table: SSTable): Uint8Array {
  const previous = tables.slice(0, tables.indexOf(table)).findLast(({ blockCount }) => blockCount > 0);
  return previous ? Buffer.concat([previous.lastKeyOf(previous.blockCount - 1), Buffer.of(0)]) : NO_BYTES;
}

function onlyTable(run: Run, table: SSTable): Run {
  return { ...run, tables: [table], start: table === run.tables[0] ? run.start : 0 };
}
