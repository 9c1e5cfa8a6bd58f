/**
 * A migration in place, for a volume that cannot hold both stores. LevelDB compresses the common prefixes of keys and the
 * tree does not, so the result may be several times as large. The tree gets two runs:
 *
 * 1. The upper one is a copy of LevelDB's logs and level 0, which are then deleted.
 * 2. The lower one gets the other keys in order, one committed table at a time. A table of LevelDB is deleted once the run
 *    has passed its last key. So after a crash, what is left of the LevelDB has all keys after the run's last one.
 *
 * The functions throw StoreError, or the system error.
 */
import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { BlockReader } from '../batch-block.ts';
import type { DamageMarkers } from '../damage-markers.ts';
import { entriesOf, type LsmTree, type OnProgress } from '../lsm/lsm-tree.ts';
import { type Run, tablesOf } from '../lsm/manifest.ts';
import { MergingCursor } from '../lsm/merging-cursor.ts';
import type { LevelSource } from './level-source.ts';

/** Indexes take less than 1 % of a table. */
const INDEX_FACTOR = 1.01;
/** Nothing is freed until a table is complete, so they are small: this size, or less than this share of the tree. */
const TABLE_BYTES = 1 << 20;
const TABLE_SHARE = 0.01;
/** For manifests, and partly used blocks of the file system. */
const MARGIN_BYTES = 1 << 20;

/** The free space that a migration needs. */
export interface SpaceNeeded {
  /** While the LevelDB stays. */
  readonly toCopy: number;
  /** At the peak of the two steps. */
  readonly toMove: number;
}

/** Reads all entries, and writes nothing. */
export function measure(source: LevelSource, onProgress?: OnProgress): SpaceNeeded {
  let [upper, deletions] = [0, 0];
  for (const { byteLength, operation } of source.upperEntries()) {
    upper += INDEX_FACTOR * byteLength;
    if (operation === 'delete') deletions += byteLength;
  }
  const lower = measureLower(source, NO_BYTES, source.upperEntries(), onProgress);
  const freed = upperFilesOf(source).reduce((sum, path) => sum + statSync(path).size, 0);
  return { toCopy: upper - deletions + lower.toCopy, toMove: upper + Math.max(MARGIN_BYTES, lower.toMove - freed) };
}

/** The free space that an interrupted `moveLower` still needs. */
export function measureRest(source: LevelSource, tree: LsmTree): number {
  return measureLower(source, lastMovedKey(tree), upperKeysIn(tree)).toMove;
}

function measureLower(
  source: LevelSource,
  after: Uint8Array,
  upper: Iterable<BlockReader>,
  onProgress?: OnProgress,
): SpaceNeeded {
  const tables = source.lowerTables.filter(({ largest }) => largest.compare(after) > 0).reverse();
  let [written, freed, peak, largest] = [0, 0, 0, 0];
  for (const entry of without(upper, source.lowerEntries(after, onProgress))) {
    written += INDEX_FACTOR * entry.byteLength;
    largest = Math.max(largest, entry.byteLength);
    while (tables.length > 0 && entry.compareKey(tables.at(-1)!.largest) >= 0) freed += tables.pop()!.bytes;
    peak = Math.max(peak, written - freed);
  }
  const tableBytes = Math.max(TABLE_BYTES, TABLE_SHARE * written) + largest;
  return { toCopy: written + MARGIN_BYTES, toMove: Math.min(written, peak + tableBytes) + MARGIN_BYTES };
}

/** Step 1, in an empty tree. It deletes nothing yet. */
export function copyUpper(source: LevelSource, tree: LsmTree): void {
  Array.from(tree.load(source.upperEntries()));
  const { runs } = tree.version;
  tree.replaceRuns(0, runs.length, [{ tier: 0, tables: tablesOf(runs), start: 0 }]);
}

/** Step 2, or the rest of it. */
export function moveLower(source: LevelSource, tree: LsmTree, markers: DamageMarkers, onProgress?: OnProgress): void {
  const left = source.lowerTables.toReversed();
  const deleteUpTo = (key: Uint8Array): void => {
    while (left.length > 0 && left.at(-1)!.largest.compare(key) <= 0) rmSync(left.pop()!.path, { force: true });
  };
  const [after, { minTableBytes }] = [lastMovedKey(tree), tree];
  for (const path of upperFilesOf(source)) rmSync(path, { force: true });
  deleteUpTo(after);
  tree.minTableBytes = Math.min(minTableBytes, TABLE_BYTES);
  let writer = tree.newTable();
  const commit = (): void => {
    const runs = lowerRunOf(tree);
    const tables = [...tablesOf(runs), ...writer.finish()];
    markers.addLosses([...source.damage]);
    // The tier also keeps this run out of merges with the far smaller ones that follow.
    tree.replaceRuns(0, runs.length, [{ tier: tables.length, tables, start: 0 }]);
  };
  try {
    for (const entry of without(upperKeysIn(tree), source.lowerEntries(after, onProgress))) {
      writer.add(entry);
      if (!writer.isFull) continue;
      commit();
      deleteUpTo(entry.key);
      writer.close();
      writer = tree.newTable();
    }
    commit();
  } finally {
    writer.close();
    tree.minTableBytes = minTableBytes;
  }
}

function upperFilesOf({ directory, upperTables }: LevelSource): readonly string[] {
  const logs = readdirSync(directory).filter(name => /^\d+\.log$/.test(name));
  return [...logs.map(name => join(directory, name)), ...upperTables.map(({ path }) => path)];
}

/** Empty until the run has a table. */
function lowerRunOf(tree: LsmTree): readonly Run[] {
  return tree.version.runs.filter(({ tier }) => tier > 0);
}

function lastMovedKey(tree: LsmTree): Uint8Array {
  const runs = lowerRunOf(tree);
  const table = tablesOf(runs).findLast(({ blockCount }) => blockCount > 0);
  let last = table?.lastKeyOf(table.blockCount - 1) ?? NO_BYTES;
  // The index has only the beginning of a long key.
  for (const { key } of entriesOf({ ...tree.version, runs }, last)) last = Buffer.from(key);
  return last;
}

/** Includes the deletions. */
function* upperKeysIn({ version: { runs, deleted } }: LsmTree): Generator<BlockReader> {
  const upper = runs.filter(({ tier }) => tier === 0);
  const cursor = new MergingCursor(upper, deleted);
  try {
    for (cursor.seek(NO_BYTES); cursor.current !== undefined; cursor.next()) yield cursor.current.head!;
  } finally {
    cursor.close();
  }
}

/** The entries whose keys `upper` does not have. */
function* without(upper: Iterable<BlockReader>, entries: Iterable<BlockReader>): Generator<BlockReader> {
  const keys = upper[Symbol.iterator]();
  let next = keys.next();
  for (const entry of entries) {
    const { key } = entry;
    while (!next.done && next.value.compareKey(key) < 0) next = keys.next();
    if (next.done || next.value.compareKey(key) > 0) yield entry;
  }
  keys.return?.();
}
