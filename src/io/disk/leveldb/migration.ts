/**
 * Up to schema 6, a store was a LevelDB, whose file `CURRENT` names its manifest. In later stores it names a stub that
 * LevelDB refuses to open, so that earlier releases neither take them for empty nor for damaged.
 *
 * `CURRENT` alone says which of the two a directory is. A migration leaves the LevelDB unchanged until it has replaced
 * that file, so after a crash either release can open the directory.
 */
import { readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import { RESERVED_FIRST_BYTE } from '../../../lib/ports/disk.ts';
import { BlockReader, BlockWriter } from '../batch-block.ts';
import { replaceDurably, requireFile } from '../blocking-files.ts';
import type { DamageMarkers } from '../damage-markers.ts';
import { kindOf, StoreError } from '../disk-failure.ts';
import { LsmTree, type OnProgress } from '../lsm/lsm-tree.ts';
import { entriesOfLevelDb } from './level-entries.ts';
import { encodeRecord } from './level-log.ts';
import { FIELD } from './level-manifest.ts';
import { checkedValue } from './level-table.ts';

const LAST_LEVELDB_SCHEMA = 6;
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
  }
  const isDamaged = markers.unacknowledged.lost !== undefined;
  for (const file of levelFilesIn(directory))
    if (isDamaged) renameSync(file, `${file}.damaged`);
    else rmSync(file);
  return tree;
}

function migrate(tree: LsmTree, markers: DamageMarkers, onProgress?: OnProgress): void {
  const { directory } = tree;
  const damage: string[] = [];
  try {
    Array.from(convert(directory, tree, damage, onProgress));
  } catch (error) {
    if (kindOf(error) !== 'full') throw error;
    const mib = Math.ceil(levelFilesIn(directory).reduce((sum, file) => sum + requireFile(file), 0) / 2 ** 20);
    throw new Error(`its migration needs about ${mib} MiB of free space: free that, or start the previous release`);
  }
  markers.addLosses(damage);
  markAsTree(directory);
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

/** Copies a LevelDB into an empty tree, in steps, and adds to `damage`. @throws StoreError, or the system error. */
export function* convert(directory: string, tree: LsmTree, damage: string[], onProgress?: OnProgress): Generator<void> {
  /** These sort first: `schema`, and `segment`, the number of the last WAL segment that has been applied. */
  const reserved = new Map<string, Buffer>();
  function* entries(): Generator<BlockReader> {
    const writer = new BlockWriter();
    for (const found of entriesOfLevelDb(directory, text => damage.push(text), onProgress)) {
      const [{ key }, value] = [found, checkedValue(found)];
      if (key[0] === RESERVED_FIRST_BYTE) {
        if (value !== undefined) reserved.set(key.toString('latin1', 1), value);
        continue;
      }
      checkSchema(reserved.get('schema'), damage);
      writer.add(value === undefined ? 'damaged' : 'put', key, value ?? NO_BYTES);
      const entry = new BlockReader(writer.takeBorrowed());
      entry.next();
      entry.setChecksum();
      yield entry;
    }
  }
  yield* tree.load(entries());
  const lastSegment = reserved.get('segment')?.readUIntLE(0, 6);
  if (lastSegment !== undefined) tree.write([], { segment: lastSegment + 1, offset: 0 });
}

function checkSchema(schema: Buffer | undefined, damage: readonly string[]): void {
  if (schema !== undefined && schema[0]! <= LAST_LEVELDB_SCHEMA) return;
  if (damage.length > 0) throw new StoreError('corrupt', damage[0]!);
  throw new StoreError('io', 'it has no known schema version, so it is not a Coterie store');
}
