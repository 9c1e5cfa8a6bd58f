import { closeSync, linkSync, mkdirSync, openSync, renameSync, rmSync, statfsSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Disk, KeyRange } from '../../lib/ports/disk.ts';
import { readBackupMarker, writeBackup } from './backup-files.ts';
import { makeDirectory } from './blocking-files.ts';
import { DamageMarkers, type Findings } from './damage-markers.ts';
import { kindOf, StoreError } from './disk-failure.ts';
import { spaceIn } from './disk-space.ts';
import { openOrMigrate } from './leveldb/migration.ts';
import { compact, DEFAULT_POLICY } from './lsm/compaction.ts';
import type { LsmTree, OnProgress, Snapshot } from './lsm/lsm-tree.ts';
import { bytesOf, MANIFEST_FILE, tablesOf } from './lsm/manifest.ts';
import { DamagedTable } from './lsm/sstable.ts';
import { lockStore, type StoreLock } from './store-lock.ts';
import { blocksOf, CHECKPOINT_BYTES, type CheckedSegment, checkSegment } from './wal/wal-reader.ts';
import { makeSegment, type Segment, segmentPath, segmentsIn } from './wal/wal-segment.ts';

/** About what a lagging WAL and a merge can take before the merge frees anything. */
const NEARLY_FULL_BYTES = 256 << 20;
/** For a disk that is nearly full, or whose free space is less than half of the store. */
const LOW_SPACE_POLICY = { ...DEFAULT_POLICY, maxGarbageShare: 0.15 };

/** A durable part of the WAL: a segment up to `end`. `isSealed` if the segment is complete. */
export interface LogPart {
  readonly segment: Segment;
  readonly end: number;
  readonly isSealed: boolean;
}

/** The damage found at open. */
export type StoreCondition = Pick<Disk, 'lost' | 'torn' | 'isCopy'>;

/**
 * An LSM tree behind the write-ahead log (`wal-segment.ts`). A flush writes only to the WAL. A checkpoint sorts some
 * segments into a run, records in the manifest where they end, and deletes them. So what is overwritten or deleted soon,
 * such as most of a Raft log, never reaches a table.
 *
 * The segment that the manifest names always exists, unless data is lost. The methods throw StoreError or the system
 * error, and can then be repeated.
 */
export class LoggedStore {
  readonly tree: LsmTree;
  readonly found: StoreCondition;
  /** The segment in which the WAL continues. It exists and is empty. */
  readonly next: Segment;
  readonly #path: string;
  readonly #lock: StoreLock;
  readonly #markers: DamageMarkers;
  /** What the next checkpoint applies: one part for each segment. */
  #unapplied: LogPart[] = [];

  private constructor(path: string, lock: StoreLock, onProgress?: OnProgress) {
    this.#path = path;
    this.#lock = lock;
    this.#markers = new DamageMarkers(path);
    this.tree = openOrMigrate(path, this.#markers, onProgress);
    try {
      this.next = this.#recover();
    } catch (error) {
      if (kindOf(error) !== 'full') throw error;
      Array.from(this.compact());
      this.next = this.#recover();
    }
    this.found = { ...this.#markers.unacknowledged, isCopy: readBackupMarker(path) !== undefined };
  }

  /** Opens or creates the store, and applies the WAL of the previous process. */
  static open(path: string, onProgress?: OnProgress): LoggedStore {
    makeDirectory(path);
    const lock = lockStore(path);
    try {
      return new LoggedStore(path, lock, onProgress);
    } catch (error) {
      lock.close();
      throw error;
    }
  }

  /** @returns the segment in which the WAL continues. */
  #recover(): Segment {
    const path = this.#path;
    const first = this.tree.version.applied?.segment;
    const left: CheckedSegment[] = [];
    for (const segment of segmentsIn(path))
      if (segment.number < (first ?? 0)) rmSync(segmentPath(path, segment));
      else left.push(checkSegment(path, segment));
    this.#markers.add(findingsInLog(left, first));
    // The number of a missing segment is not used again.
    const next = makeSegment((left.at(-1)?.segment.number ?? first ?? 0) + 1);
    closeSync(openSync(segmentPath(path, next), 'wx'));
    if (left.length === 0) this.tree.write([], { segment: next.number, offset: 0 });
    this.#apply(left, true);
    return next;
  }

  /** Call this once the node has persisted its reaction to the reported damage. */
  acknowledgeDamage(): void {
    this.#markers.acknowledge(this.found);
  }

  /** Adds a part to the next checkpoint. */
  follow(part: LogPart): void {
    if (this.#unapplied.at(-1)?.isSealed === false) this.#unapplied.pop();
    this.#unapplied.push(part);
  }

  get isCheckpointDue(): boolean {
    return this.#unapplied.reduce((sum, { end }) => sum + end, 0) >= this.#checkpointBytes();
  }

  /** Merges must then go before writes. */
  get isNearlyFull(): boolean {
    return this.#freeBytes() < NEARLY_FULL_BYTES;
  }

  checkpoint(): void {
    const applied = this.tree.version.applied!;
    const parts = this.#unapplied.filter(({ segment, end, isSealed }) =>
      segment.number === applied.segment ? isSealed || end > applied.offset : segment.number > applied.segment,
    );
    const segments = parts.map(({ segment, end }) => {
      const checked = checkSegment(this.#path, segment, segment.number === applied.segment ? applied.offset : 0, end);
      // The segment stays, so the next process finds the damage and reports it.
      if (checked.badAt !== undefined || checked.end !== end) throw new Error(`wal-${segment.number} is damaged`);
      return checked;
    });
    this.#apply(segments, parts.at(-1)?.isSealed === true);
    this.#unapplied = [];
  }

  /** Applies a few segments at a time, because the next ones may need their space. */
  #apply(segments: readonly CheckedSegment[], isLastSealed: boolean): void {
    let group: CheckedSegment[] = [];
    for (const checked of segments) {
      group.push(checked);
      const isLast = checked === segments.at(-1);
      if (!isLast && group.reduce((sum, { end }) => sum + end, 0) < this.#checkpointBytes()) continue;
      const { number } = checked.segment;
      const isOpen = isLast && !isLastSealed;
      const position = isOpen ? { segment: number, offset: checked.end } : { segment: number + 1, offset: 0 };
      this.tree.write(
        blocksOf(
          this.#path,
          group.map(each => this.#unappliedOf(each)),
        ),
        position,
      );
      for (const each of isOpen ? group.slice(0, -1) : group) this.#retire(each);
      group = [];
    }
  }

  #unappliedOf(checked: CheckedSegment): CheckedSegment {
    const { applied } = this.tree.version;
    if (checked.segment.number !== applied?.segment) return checked;
    return { ...checked, extents: checked.extents.filter(({ from }) => from >= applied.offset) };
  }

  /** Deletes a segment that has been applied. A damaged one is kept for inspection. */
  #retire({ segment, hasLaterRecords }: CheckedSegment): void {
    const file = segmentPath(this.#path, segment);
    if (hasLaterRecords) renameSync(file, `${file}.damaged`);
    else rmSync(file);
  }

  /** A checkpoint needs as much space as its segments. */
  #checkpointBytes(): number {
    return Math.min(CHECKPOINT_BYTES, this.#freeBytes() / 4);
  }

  #freeBytes(): number {
    return spaceIn(statfsSync(this.#path)).freeBytes;
  }

  /** Does the merges that are due, in steps. */
  *compact(): Generator<void> {
    const isSpaceLow = this.#freeBytes() < Math.max(NEARLY_FULL_BYTES, bytesOf(this.tree.version.runs) / 2);
    try {
      yield* compact(this.tree, isSpaceLow ? LOW_SPACE_POLICY : DEFAULT_POLICY);
    } catch (error) {
      if (error instanceof DamagedTable) this.#acceptDamage(error);
      throw error;
    }
  }

  /** Lets later merges salvage the table. The node has the data in memory, so only the next process must react. */
  #acceptDamage({ table, message }: DamagedTable): void {
    this.#markers.addLosses([message]);
    table.damage = message;
  }

  /** Includes all parts so far. */
  snapshot(): Snapshot {
    this.checkpoint();
    return this.tree.snapshot();
  }

  /** Copies a snapshot, including its damaged entries. */
  async backup(to: string, ranges?: readonly KeyRange[], signal?: AbortSignal): Promise<void> {
    const { lost } = this.#markers.unacknowledged;
    if (lost !== undefined && lost !== this.found.lost) throw new StoreError('corrupt', lost);
    const snapshot = this.snapshot();
    try {
      await writeBackup(to, snapshot, ranges, signal);
    } finally {
      snapshot.close();
    }
  }

  /** Fills a new directory with hard links to the tables and the manifest, which include all parts so far. */
  linkSnapshot(to: string): void {
    this.checkpoint();
    mkdirSync(to);
    const tables = tablesOf(this.tree.version.runs).map(({ path }) => basename(path));
    for (const name of [...tables, MANIFEST_FILE]) linkSync(join(this.#path, name), join(to, name));
  }

  close(): void {
    this.#lock.close();
  }
}

/**
 * Looks for damage in the unapplied segments. A missing segment, or damage before an intact record, is `lost`. Damage
 * at the very end is `torn`: that flush was most likely not acknowledged. `DamageMarkers` compares these texts.
 *
 * @param first the number that the first one must have; undefined if the store has never had a WAL.
 */
function findingsInLog(segments: readonly CheckedSegment[], first: number | undefined): Findings {
  const lost: string[] = [];
  let torn: string | undefined;
  let expected = first ?? 1;
  let nextRecord = 0;
  for (const { segment, badAt, hasLaterRecords, records } of segments) {
    const name = `wal-${segment.number}`;
    if (segment.number !== expected) lost.push(`wal-${expected} is missing`);
    expected = segment.number + 1;
    if (torn !== undefined && records !== undefined) {
      lost.push(`${torn}, and more was written after it`);
      torn = undefined;
    }
    // Each process counts its records from 0, and begins with a new segment.
    const [firstRecord, afterLast] = records ?? [nextRecord, nextRecord];
    if (nextRecord > 0 && firstRecord !== nextRecord && firstRecord !== 0)
      lost.push(`the end of the one before ${name} is missing`);
    nextRecord = afterLast;
    if (hasLaterRecords) lost.push(`${name} is damaged at ${badAt}, and more was written after it`);
    else if (badAt !== undefined) torn = `${name} is truncated at ${badAt}`;
  }
  if (first !== undefined && segments.length === 0) lost.push(`wal-${expected} is missing`);
  return { lost: lost.length === 0 ? undefined : lost.join('; '), torn: lost.length === 0 ? torn : undefined };
}
