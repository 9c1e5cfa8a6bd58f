/**
 * Up to schema 6, a store was a LevelDB, whose file `CURRENT` names its manifest. In later stores it names a stub that
 * LevelDB refuses to open, so that earlier releases neither take them for empty nor for damaged.
 *
 * `CURRENT` alone says which of the two a directory is. If there is space for a copy, a migration leaves the LevelDB
 * unchanged until it has replaced that file, so after a crash either release can open the directory. Otherwise it replaces
 * the file first, and then moves the entries (`move-entries.ts`). Only this release can finish that.
 */
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { replaceDurably, requireFile, syncDirectory } from '../blocking-files.ts';
import type { DamageMarkers } from '../damage-markers.ts';
import { kindOf } from '../disk-failure.ts';
import { spaceIn } from '../disk-space.ts';
import { LsmTree, type OnProgress } from '../lsm/lsm-tree.ts';
import { encodeRecord } from './level-log.ts';
import { FIELD } from './level-manifest.ts';
import { LevelSource } from './level-source.ts';
import { copyUpper, measure, measureRest, moveLower } from './move-entries.ts';

/**
 * LevelDB's `CURRENT`, while its entries are being moved. The name is that of a temporary file of LevelDB, so an earlier
 * release deletes it if it can still open the directory.
 */
const MOVING_FILE = '000000.dbtmp';
/** LevelDB stores every 16th key in full, so with this multiple of its size free, a copy need not be measured first. */
const MAX_GROWTH = 17;
const STUB_FILE = 'MANIFEST-0';
/** LevelDB's error quotes the name of a comparator that is not its own. */
const STUB_COMPARATOR = '"this store needs coterie 0.7.0 or later"';
const LEVELDB_FILE = /^(?:\d+\.(?:ldb|log|dbtmp)|MANIFEST-\d{6,}|LOG|LOG\.old)$/;
/** Once a directory has one of these, the creation of its store has finished. */
const STORE_FILE = /^(?:CURRENT$|wal-|\d+\.(?:table|ldb|log)$)/;

/** Opens or creates the tree of a locked store, and records its damage. @throws StoreError, or the system error. */
export function openOrMigrate(directory: string, markers: DamageMarkers, onProgress?: OnProgress): LsmTree {
  let tree = LsmTree.create(directory);
  if (!readdirSync(directory).some(name => STORE_FILE.test(name))) {
    tree.write([]);
    markAsTree(directory);
  } else if (isLevelDb(directory)) {
    migrate(tree, markers, onProgress);
  } else {
    tree = LsmTree.open(directory, onProgress);
    markers.addLosses(tree.damage);
    if (existsSync(join(directory, MOVING_FILE))) move(tree, markers, onProgress);
  }
  const isDamaged = markers.unacknowledged.lost !== undefined;
  for (const file of levelFilesIn(directory))
    if (isDamaged) renameSync(file, `${file}.damaged`);
    else rmSync(file);
  return tree;
}

/** Changes nothing of the LevelDB unless the migration can finish. */
function migrate(tree: LsmTree, markers: DamageMarkers, onProgress?: OnProgress): void {
  const { directory } = tree;
  rmSync(join(directory, MOVING_FILE), { force: true });
  const source = new LevelSource(directory);
  const levelBytes = levelFilesIn(directory).reduce((sum, file) => sum + requireFile(file), 0);
  if (freeBytesIn(directory) >= MAX_GROWTH * levelBytes) return copy(source, tree, markers, onProgress);
  tree.deleteOrphans();
  // This checks the schema, and finds the position in the WAL.
  source.entries().next();
  const needed = measure(source, onProgress);
  const freeBytes = freeBytesIn(directory);
  if (freeBytes >= needed.toCopy) return copy(source, tree, markers, onProgress);
  // The files of a damaged LevelDB are kept.
  const bytes = source.damage.size > 0 ? needed.toCopy : Math.min(needed.toCopy, needed.toMove);
  if (freeBytes < bytes) throw lackOfSpace(bytes, ', or start the previous release');
  copyUpper(source, tree);
  tree.write([], source.applied);
  replaceDurably(join(directory, MOVING_FILE), readFileSync(join(directory, 'CURRENT')));
  markAsTree(directory);
  move(tree, markers, onProgress);
}

function copy(source: LevelSource, tree: LsmTree, markers: DamageMarkers, onProgress?: OnProgress): void {
  try {
    Array.from(convert(source, tree, onProgress));
  } catch (error) {
    if (kindOf(error) !== 'full') throw error;
    throw lackOfSpace(measure(source).toCopy, ', or start the previous release');
  }
  markers.addLosses([...source.damage]);
  markAsTree(tree.directory);
}

/** Finishes a migration in place. */
function move(tree: LsmTree, markers: DamageMarkers, onProgress?: OnProgress): void {
  const { directory } = tree;
  const source = new LevelSource(directory, MOVING_FILE);
  tree.deleteOrphans();
  try {
    moveLower(source, tree, markers, onProgress);
  } catch (error) {
    if (kindOf(error) !== 'full') throw error;
    throw lackOfSpace(measureRest(source, tree), ', and start this release again');
  }
  rmSync(join(directory, MOVING_FILE));
  syncDirectory(directory);
}

/** Infinite if the file system does not say. */
function freeBytesIn(directory: string): number {
  const { totalBytes, freeBytes } = spaceIn(statfsSync(directory));
  return totalBytes === 0 ? Number.POSITIVE_INFINITY : freeBytes;
}

function lackOfSpace(bytes: number, advice: string): Error {
  return new Error(`its migration needs about ${Math.ceil(bytes / 2 ** 20)} MiB of free space: free that${advice}`);
}

function levelFilesIn(directory: string): readonly string[] {
  return readdirSync(directory).flatMap(name => (LEVELDB_FILE.test(name) ? join(directory, name) : []));
}

/** @throws StoreError, or the system error. */
export function isLevelDb(directory: string): boolean {
  const path = join(directory, 'CURRENT');
  requireFile(path);
  return readFileSync(path, 'latin1') !== `${STUB_FILE}\n`;
}

export function markAsTree(directory: string): void {
  const edit = Buffer.concat([Buffer.of(FIELD.comparator, STUB_COMPARATOR.length), Buffer.from(STUB_COMPARATOR)]);
  replaceDurably(join(directory, STUB_FILE), encodeRecord(edit));
  replaceDurably(join(directory, 'CURRENT'), `${STUB_FILE}\n`);
}

/** Copies a LevelDB into an empty tree, in steps. @throws StoreError, or the system error. */
export function* convert(source: LevelSource, tree: LsmTree, onProgress?: OnProgress): Generator<void> {
  yield* tree.load(source.entries(onProgress));
  if (source.applied !== undefined) tree.write([], source.applied);
}
