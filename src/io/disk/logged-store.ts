import { closeSync, linkSync, mkdirSync, openSync, rmSync, truncateSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { assert } from '../../lib/assert.ts';
import type { Disk, KeyRange } from '../../lib/ports/disk.ts';
import { readBackupMarker, writeBackup } from './backup-files.ts';
import type { BlockReader, FilledBlock } from './batch-block.ts';
import { damagedFilesIn, exists, makeDirectory, syncFile, syncParents } from './blocking-files.ts';
import { DamageMarkers } from './damage-markers.ts';
import { isOutOfSpace, kindOf, StoreError } from './disk-failure.ts';
import { openOrMigrate } from './leveldb/migration.ts';
import { type CompactionPolicy, compact, DEFAULT_POLICY } from './lsm/compaction.ts';
import type { LsmTree, OnProgress, Snapshot } from './lsm/lsm-tree.ts';
import { bytesOf, MANIFEST_FILE, tablesOf } from './lsm/manifest.ts';
import type { Memtable } from './lsm/memtable.ts';
import { rangesIn, sortedChanges } from './lsm/sorted-changes.ts';
import { DamagedTable } from './lsm/sstable.ts';
import { dropStale, sweep } from './lsm/sweep.ts';
import { repairMetadata } from './repair-metadata.ts';
import { SpareSpace } from './space/spare-space.ts';
import { SLACK_BYTES, type SpaceReport, StoreSpace, spareBytesOf } from './space/store-space.ts';
import { lockStore, type StoreLock } from './store-lock.ts';
import { type LogPart, UnappliedLog } from './wal/unapplied-log.ts';
import { blocksOf, CHECKPOINT_BYTES } from './wal/wal-reader.ts';
import { recoverLog } from './wal/wal-recovery.ts';
import { makeSegment, type Segment, segmentPath } from './wal/wal-segment.ts';

/** About what a lagging WAL and a merge can take before the merge frees anything. */
const NEARLY_FULL_BYTES = 256 << 20;
/** For a disk that is nearly full, or whose free space is less than half of the store. */
const LOW_SPACE_POLICY = { maxGarbageShare: 0.15 };
/** While writes wait for space, or are refused. */
const URGENT_POLICY = { maxGarbageShare: 0.01, minGarbageBytes: 0, isUrgent: true };
/** Tables have the entries of the WAL, and an index. */
const TABLE_OVERHEAD = 1.01;

/** The damage found at open. */
export type StoreCondition = Pick<Disk, 'lost' | 'torn' | 'isCopy'>;

/**
 * An LSM tree behind the write-ahead log (`wal-segment.ts`). A flush writes only to the WAL. A checkpoint sorts some
 * segments into a run, records in the manifest where they end, and deletes them. So what is overwritten or deleted soon,
 * such as most of a Raft log, never reaches a table.
 *
 * Nothing waits for a checkpoint that there is no space for. Its segments stay, reads take them from memory, and the
 * next compaction frees what they overwrite or delete (decision 0060).
 *
 * The segment that the manifest names always exists, unless data is lost. The methods throw StoreError or the system
 * error, and can then be repeated.
 */
export class LoggedStore {
  readonly tree: LsmTree;
  readonly found: StoreCondition;
  /** The segment in which the WAL continues. It exists and is empty. */
  readonly next: Segment;
  readonly nextRecord: number;
  /** `Disk.damage`. While it is set, the runs that are older than it are stale. */
  damage: string | undefined;
  readonly #path: string;
  readonly #lock: StoreLock;
  readonly #markers: DamageMarkers;
  readonly #space: StoreSpace;
  readonly #unapplied: UnappliedLog;
  /** All that `found.lost` summarizes. */
  readonly #foundLosses: readonly string[];
  /** Until the node has reacted to the damage found at open, no compaction may change what is left. */
  #isFrozen: boolean;
  #isCompacting = false;
  /** The damaged files that were there at open. */
  readonly #keptFiles: ReadonlySet<string>;
  /** The table that was last found damaged. */
  #lastDamaged: DamagedTable | undefined;

  private constructor(path: string, lock: StoreLock, onProgress?: OnProgress) {
    this.#path = path;
    this.#lock = lock;
    this.#markers = new DamageMarkers(path);
    this.#space = new StoreSpace(path);
    this.#space.makeFree(SLACK_BYTES);
    repairMetadata(path, this.#markers);
    this.tree = openOrMigrate(path, this.#markers, onProgress);
    this.tree.minTableBytes = Math.min(this.tree.minTableBytes, this.#space.maxTableBytes);
    [this.next, this.nextRecord, this.#unapplied] = this.#recover();
    this.checkpoint();
    this.found = { ...this.#markers.unacknowledged, isCopy: readBackupMarker(path) !== undefined };
    this.#foundLosses = this.#markers.losses;
    this.#isFrozen = this.found.lost !== undefined;
    this.#keptFiles = new Set(damagedFilesIn(path));
  }

  /** Opens or creates the store, and applies the WAL of the previous process as far as there is space. */
  static open(path: string, onProgress?: OnProgress): LoggedStore {
    makeDirectory(path);
    // An earlier process may have ended between making a directory and its fsync.
    if (!exists(join(path, 'CURRENT'))) syncParents(path);
    const lock = lockStore(path);
    try {
      return new LoggedStore(path, lock, onProgress);
    } catch (error) {
      lock.close();
      throw error;
    }
  }

  /** @returns the segment and the record with which the WAL continues, and what precedes them. */
  #recover(): readonly [Segment, number, UnappliedLog] {
    const path = this.#path;
    const { applied } = this.tree.version;
    const { segments, nextSegment, nextRecord, lost, torn } = recoverLog(path, applied);
    for (const { segment, badAt, end } of segments) {
      // A fragment may be what has filled the volume, and would look like damage once more records follow.
      if (lost === undefined && badAt !== undefined) truncateSync(segmentPath(path, segment), end);
      // A killed process may have left a batch only in the page cache, and a checkpoint may not fit.
      syncFile(segmentPath(path, segment));
    }
    this.#markers.add({ lost, torn });
    this.tree.deleteOrphans(this.#markers.unacknowledged.lost !== undefined);

    const next = makeSegment(nextSegment);
    closeSync(openSync(segmentPath(path, next), 'wx'));
    const first = segments[0]?.segment.number;
    const start = first === undefined ? { segment: nextSegment, offset: 0, record: nextRecord } : undefined;
    try {
      // This also raises the schema version, and restores a damaged copy of the manifest.
      this.tree.write([], start ?? applied ?? { segment: first!, offset: 0 });
    } catch (error) {
      const isCurrent = start === undefined && applied?.record !== undefined;
      if (!isCurrent || !isOutOfSpace(error)) throw error;
    }
    const log = new UnappliedLog(path, () => this.tree.version.applied!, { segment: nextSegment, record: nextRecord });
    for (const { segment, badAt, end } of segments)
      log.parts.push({ segment, end, isSealed: true, isDamaged: lost !== undefined && badAt !== undefined });
    log.parts.push({ segment: next, end: 0, isSealed: false });
    return [next, nextRecord, log];
  }

  /** Call this once the node has persisted its reaction to the reported damage. */
  acknowledgeDamage(): void {
    this.#isFrozen = false;
    this.#space.makeFree(0);
    this.#markers.acknowledge(this.#foundLosses);
  }

  // Checkpoints

  /** Adds a part to the next checkpoint. */
  follow(part: LogPart): void {
    this.#unapplied.add(part);
  }

  get isCheckpointDue(): boolean {
    return this.#unapplied.bytesOf() >= this.#checkpointBytes();
  }

  /** Applies a few segments at a time, because the next ones may need their space. @returns whether all are applied. */
  checkpoint(): boolean {
    const nextGroup = (): readonly LogPart[] => this.#unapplied.nextGroup(this.#checkpointBytes());
    for (let group = nextGroup(); group.length > 0; group = nextGroup()) {
      const bytes = TABLE_OVERHEAD * this.#unapplied.bytesOf(group);
      if (!this.#space.makeFree(bytes) || !this.#tryApply(group, blocks => blocks)) return false;
    }
    if (!this.#isCompacting) this.#space.promisedBytes = 0;
    return true;
  }

  /** A checkpoint needs as much space as its segments. */
  #checkpointBytes(): number {
    return Math.min(CHECKPOINT_BYTES, this.#space.freeBytes / 4);
  }

  /** @returns false if the space has run out. */
  #tryApply(group: readonly LogPart[], select: (blocks: Iterable<FilledBlock>) => Iterable<FilledBlock>): boolean {
    assert(group[0] === this.#unapplied.parts[0], 'Cannot apply the WAL: an earlier part is left');
    const { segments, damaged, damage } = this.#unapplied.check(group);
    try {
      this.#markers.add({ lost: damage, torn: undefined });
      this.tree.write(select(blocksOf(this.#path, segments)), this.#unapplied.anchorAfter(group, segments));
    } catch (error) {
      if (kindOf(error) !== 'full') throw error;
      if (!(error instanceof StoreError)) this.#space.refused(this.#unapplied.bytesOf(group));
      return false;
    }
    if (damage !== undefined) this.#setDamage(damage);
    this.#unapplied.retire(group, damaged);
    return true;
  }

  // Space

  /** Merges must then go before writes. */
  get isNearlyFull(): boolean {
    return this.#space.freeBytes < NEARLY_FULL_BYTES;
  }

  measure(): SpaceReport {
    const { runs } = this.tree.version;
    return this.#space.measure({
      bytes: bytesOf(runs) + this.#unapplied.bytesOf(),
      tableBytes: this.tree.tableBytes,
      largestEntryBytes: tablesOf(runs).reduce((most, table) => Math.max(most, table.largestBlockBytes), 0),
    });
  }

  keepReserve(): void {
    this.#space.keepReserve(this.measure().reserveBytes);
  }

  /** Does the merges that are due, in steps. Damage ends them. @param isUrgent whether writes lack space. */
  *compact(isUrgent = false): Generator<void> {
    assert(!this.#isCompacting, 'Cannot begin a compaction: another one is in progress');
    if (this.#isFrozen) return;
    const { damage } = this;
    this.#isCompacting = true;
    try {
      for (const _ of this.#compactionSteps(isUrgent)) {
        yield;
        if (this.damage !== damage) return;
      }
    } catch (error) {
      if (!this.#acceptDamage(error)) throw error;
    } finally {
      this.#isCompacting = false;
      this.#space.promisedBytes = 0;
    }
  }

  *#compactionSteps(isUrgent: boolean): Generator<void> {
    if (isUrgent && this.damage !== undefined) this.#deleteDamagedFiles();
    if (isUrgent) yield* this.#forceCheckpoint();
    yield* compact(this.tree, this.#policy(isUrgent));
  }

  #policy(isUrgent: boolean): CompactionPolicy {
    const { availableBytes, reserveBytes, marginBytes } = this.measure();
    const isLow = availableBytes < Math.max(NEARLY_FULL_BYTES, bytesOf(this.tree.version.runs) / 2);
    return {
      ...DEFAULT_POLICY,
      ...(isUrgent ? URGENT_POLICY : isLow && LOW_SPACE_POLICY),
      // A merge must not make the node refuse writes.
      maxMergeBytes: Math.max((availableBytes - reserveBytes - marginBytes) / 2, reserveBytes / 4),
      makeFree: bytes => this.#space.makeFree(TABLE_OVERHEAD * bytes),
    };
  }

  /** If a checkpoint does not fit, frees what the WAL overrides in the tables, and then in the WAL itself. */
  *#forceCheckpoint(): Generator<void> {
    if (this.checkpoint()) return;
    yield* sweep(this.tree, { ...this.#policy(true), later: this.#unapplied.memtableOf(this.#unapplied.parts) });
    while (!this.checkpoint()) {
      const later = this.#unapplied.memtableOf(this.#unapplied.parts.slice(1));
      if (!this.#tryApply(this.#unapplied.parts.slice(0, 1), blocks => this.#survivors(blocks, later))) return;
      yield;
    }
  }

  *#survivors(blocks: Iterable<FilledBlock>, later: Memtable): Generator<FilledBlock> {
    for (const block of blocks) {
      const kept = later.filter(block);
      const bytes = sortedChanges(kept, rangesIn(kept)).reduce((sum, entry) => sum + entry.byteLength, 0);
      if (!this.#space.makeFree(TABLE_OVERHEAD * bytes)) throw new StoreError('full', 'no space for a checkpoint');
      yield kept;
    }
  }

  // Damage

  /** Lets later reads salvage a damaged table. @returns false for any other error. */
  #acceptDamage(error: unknown): boolean {
    if (!(error instanceof DamagedTable)) return false;
    const { table, message } = error;
    // A stale table is being replaced already, and one that only a snapshot has is no longer needed.
    if (this.tree.version.runs.some(run => !run.isStale && run.tables.includes(table))) {
      this.#space.makeFree(0);
      this.#markers.addLosses([message]);
      this.#setDamage(message);
    }
    table.damage = message;
    this.#lastDamaged = error;
    return true;
  }

  /** The files that this repair has kept for inspection give way to it. The node's memory has their data. */
  #deleteDamagedFiles(): void {
    for (const file of damagedFilesIn(this.#path)) if (!this.#keptFiles.has(file)) rmSync(file);
  }

  #setDamage(damage: string): void {
    this.damage = damage;
    this.tree.setStale(true);
  }

  /** As `Disk.endRewrite`. @param damage what the node has seen. */
  endRewrite(damage: string | undefined, ranges: readonly KeyRange[]): void {
    if (!this.checkpoint()) throw new StoreError('full', 'there is no space for a checkpoint');
    if (this.damage !== damage) throw new StoreError('corrupt', `more damage was found: ${this.damage}`);
    for (let isDropped = false; !isDropped;) {
      try {
        Array.from(dropStale(this.tree, ranges, this.#policy(true)));
        isDropped = true;
      } catch (error) {
        if (!this.#acceptDamage(error) || this.damage !== damage) throw error;
      }
    }
    this.#markers.acknowledge(this.#markers.losses);
    this.tree.setStale(false);
    this.damage = undefined;
  }

  // Reads

  /** Includes all parts so far. @param ranges the keys that will be read; by default all. */
  snapshot(ranges?: readonly KeyRange[]): Snapshot {
    const later = this.checkpoint() ? undefined : this.#unapplied.memtableOf(this.#unapplied.parts, ranges ?? 'all');
    if (this.damage !== undefined) throw new StoreError('corrupt', this.damage);
    const { entries, close } = this.tree.snapshot();
    const known = this.#lastDamaged;
    return {
      entries: (from, to) => this.#watched(later?.over(entries(from, to), from, to) ?? entries(from, to), known),
      close,
    };
  }

  /** Also fails if another reader finds damage, because cursors skip that from then on. */
  *#watched(entries: Generator<BlockReader>, known: DamagedTable | undefined): Generator<BlockReader> {
    try {
      for (const entry of entries) {
        if (this.#lastDamaged !== known) break;
        yield entry;
      }
    } catch (error) {
      this.#acceptDamage(error);
      throw error;
    }
    if (this.#lastDamaged !== known) throw this.#lastDamaged;
  }

  /** Copies a snapshot, including its damaged entries. */
  async backup(to: string, ranges?: readonly KeyRange[], signal?: AbortSignal): Promise<void> {
    const snapshot = this.snapshot(ranges);
    try {
      const space = new SpareSpace(dirname(to), this.#path, () => spareBytesOf(this.measure()));
      await writeBackup(to, snapshot, { ranges, signal, space });
    } finally {
      snapshot.close();
    }
  }

  /** Fills a new directory with hard links to the tables and the manifest, which include all parts so far. */
  linkSnapshot(to: string): void {
    if (!this.checkpoint()) throw new StoreError('full', 'there is no space for a checkpoint');
    if (this.damage !== undefined) throw new StoreError('corrupt', this.damage);
    mkdirSync(to);
    const tables = tablesOf(this.tree.version.runs).map(({ path }) => basename(path));
    for (const name of [...tables, MANIFEST_FILE]) linkSync(join(this.#path, name), join(to, name));
  }

  close(): void {
    this.#lock.close();
  }
}
