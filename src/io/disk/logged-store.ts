import { closeSync, openSync, renameSync, rmSync } from 'node:fs';
import type { Disk, DiskFailure, KeyRange } from '../../ports/disk.ts';
import { syncDirectory } from './backup-files.ts';
import { failureOf } from './level-failure.ts';
import { LevelStore } from './level-store.ts';
import type { Findings, OnChecked } from './store-check.ts';
import { blocksOf, type CheckedSegment, checkSegment } from './wal-reader.ts';
import { makeSegment, type Segment, segmentPath, segmentsIn } from './wal-segment.ts';

/** A part of the WAL for LevelDB to apply: a segment up to `end`. `isSealed` if the segment is complete. */
export interface LogPart {
  readonly segment: Segment;
  readonly end: number;
  readonly isSealed: boolean;
  /** Ranges that durable batches of later segments delete. LevelDB need not get this part's changes to them. */
  readonly deletedLater?: readonly KeyRange[];
}

/** The damage found at open. */
export type StoreCondition = Pick<Disk, 'lost' | 'torn' | 'isCopy'>;

/**
 * A LevelStore behind the write-ahead log (`wal-segment.ts`). A flush writes only to the WAL. LevelDB applies one
 * segment at a time, and records the segment's number with its last batch.
 *
 * So no data is lost as long as the segment after the recorded one exists, whatever a crash did to LevelDB's own log.
 * It always exists: its name is durable before LevelDB gets its predecessor. A partly applied segment is replayed.
 * That also makes a batch atomic that LevelDB gets in several writes, since nothing reads the store between them.
 */
export class LoggedStore {
  readonly #path: string;
  /** Undefined after a failure, until LevelDB has been reopened. */
  #store: LevelStore | undefined;
  /** The number of the last fully applied segment. */
  #last: number;
  /** Parts not yet applied. After a failure they wait for `retry`. */
  readonly #unapplied: LogPart[] = [];
  /** The offset up to which the current segment is applied. */
  #end = 0;
  readonly found: StoreCondition;
  /** The segment in which the WAL continues. It exists and is empty. */
  readonly next: Segment;
  /** The store's schema version when it was opened. */
  readonly schema: number;

  private constructor(path: string, store: LevelStore, next: Segment) {
    this.#path = path;
    this.#store = store;
    this.#last = next.number - 1;
    this.next = next;
    this.schema = store.schema;
    this.found = { ...store.markers.unacknowledged, isCopy: store.isCopy };
  }

  /** Opens or creates the store, and replays the WAL of the previous process. */
  static async open(path: string, onChecked?: OnChecked): Promise<LoggedStore | DiskFailure> {
    const store = await LevelStore.open(path, false, onChecked);
    if (!(store instanceof LevelStore)) return store;
    let next: Segment;
    try {
      next = await recover(path, store);
    } catch (error) {
      await store.close();
      return failureOf(error, `open ${path}`);
    }
    if (store.isInTables) return new LoggedStore(path, store, next);
    // On opening LevelDB puts everything into tables, which can be read faster.
    await store.close();
    const again = await LevelStore.open(path, true);
    return again instanceof LevelStore ? new LoggedStore(path, again, next) : again;
  }

  /** Call this once the node has persisted its reaction to the reported damage. */
  acknowledgeDamage(): void {
    this.#store?.markers.acknowledge(this.found);
  }

  /** Applies a part of the WAL. @returns false if it must wait for `retry` after a failure. @throws an Error */
  async follow(part: LogPart): Promise<boolean> {
    this.#unapplied.push(part);
    if (this.#store === undefined || this.#unapplied.length > 1) return false;
    await this.#catchUp(this.#store);
    return true;
  }

  async #catchUp(store: LevelStore): Promise<void> {
    for (let part = this.#unapplied[0]; part !== undefined; part = this.#unapplied[0]) {
      const { segment, end, isSealed } = part;
      const read = checkSegment(this.#path, segment, this.#end, end);
      // The segment stays, so the next process finds the damage and reports it.
      if (read.badAt !== undefined || read.end !== end) throw new Error(`wal-${segment.number} is damaged`);
      // This makes the name of the next segment durable.
      if (isSealed) syncDirectory(this.#path);
      try {
        await apply(this.#path, store, part, read);
      } catch (error) {
        if (failureOf(error, '').kind === 'corrupt') store.markers.reportAgain();
        throw error;
      }
      this.#end = isSealed ? 0 : end;
      if (isSealed) {
        this.#last = segment.number;
        rmSync(segmentPath(this.#path, segment));
      }
      this.#unapplied.shift();
    }
  }

  /** Reopens LevelDB, which is unreliable after a failed write, and applies all queued parts. */
  async retry(): Promise<DiskFailure | undefined> {
    const before = this.#store;
    this.#store = undefined;
    try {
      await before?.close();
    } catch {
      // The WAL has everything that LevelDB had not written.
    }
    const store = await LevelStore.open(this.#path, true);
    if (!(store instanceof LevelStore)) return store.kind === 'locked' ? this.#takenByOther() : store;
    try {
      if (!this.#isOurs(await store.lastSegment())) return this.#takenByOther();
      this.#store = store;
      this.#end = 0;
      await this.#catchUp(store);
      return undefined;
    } catch (error) {
      return failureOf(error, `write to ${this.#path}`);
    } finally {
      if (this.#store === undefined) await store.close();
    }
  }

  /**
   * Whether LevelDB is as this process left it. The failed segment may be fully present if only its fsync failed; it is
   * replayed anyway.
   */
  #isOurs(last: number | undefined): boolean {
    const failed = this.#unapplied[0];
    return last === this.#last || (failed?.isSealed === true && last === failed.segment.number);
  }

  /** While the store was closed it was not locked, so another process could open it. */
  #takenByOther(): DiskFailure {
    return { kind: 'io', message: `Cannot go on with ${this.#path}: another process has opened it` };
  }

  /** @throws an Error */
  raiseSchema(version: number): Promise<void> {
    return this.#write(store => store.raiseSchema(version));
  }

  /** False after a failure, until `retry`. */
  get needsSweep(): boolean {
    return this.#unapplied.length === 0 && this.#store?.needsSweep === true;
  }

  /** As `LevelStore.sweep`. @throws an Error */
  sweep(): Promise<void> {
    return this.#write(store => store.sweep());
  }

  /** After a failure, all later writes wait for `retry`. */
  async #write(write: (store: LevelStore) => Promise<void>): Promise<void> {
    try {
      await write(this.complete);
    } catch (error) {
      const store = this.#store;
      this.#store = undefined;
      if (failureOf(error, '').kind === 'corrupt') store?.markers.reportAgain();
      await store?.close();
      throw error;
    }
  }

  /** The LevelStore, with all flushed data applied. @throws an Error while it lags. */
  get complete(): LevelStore {
    if (this.#store === undefined || this.#unapplied.length > 0)
      throw new Error('not all that was flushed is in LevelDB');
    return this.#store;
  }

  async close(): Promise<void> {
    const store = this.#store;
    this.#store = undefined;
    await store?.close();
  }
}

/** Writes the checked batches to LevelDB, and with the last of them the number of a sealed segment. */
async function apply(
  path: string,
  store: LevelStore,
  { segment, isSealed, deletedLater }: Omit<LogPart, 'end'>,
  checked: CheckedSegment,
): Promise<void> {
  for (const block of blocksOf(path, segment, checked))
    await store.write(block, isSealed && block.isLast ? segment.number : undefined, deletedLater);
}

/** Replays the segments left by the previous process. @returns the segment in which the WAL continues. */
async function recover(path: string, store: LevelStore): Promise<Segment> {
  const last = await store.lastSegment();
  const all = segmentsIn(path);
  const left = all
    .filter(({ number }) => number > (last ?? 0))
    .map(segment => ({ segment, checked: checkSegment(path, segment) }));
  store.markers.add(findingsInLog(left, last, store.torn));
  // If the segment after `last` is missing, its number is not used again.
  const end = left.at(-1)?.segment.number ?? (last === undefined ? 0 : last + 1);
  const next = makeSegment(end + 1);
  closeSync(openSync(segmentPath(path, next), 'wx'));
  syncDirectory(path);
  for (const { segment, checked } of left) {
    await apply(path, store, { segment, isSealed: true }, checked);
    const file = segmentPath(path, segment);
    // A damaged segment is kept for inspection.
    if (checked.hasLaterRecords) renameSync(file, `${file}.damaged`);
    // Deleted at once, because LevelDB may need the space for the next segment.
    else rmSync(file);
  }
  if (left.length === 0) await store.write({ block: Buffer.alloc(0), length: 0 }, end);
  for (const segment of all) rmSync(segmentPath(path, segment), { force: true });
  return next;
}

/**
 * Looks for damage in the unapplied segments. A missing segment, or damage before an intact record, is `lost`. Damage
 * at the very end is `torn`: that flush was most likely not acknowledged. `DamageMarkers` compares these texts.
 *
 * @param last the last applied segment; undefined if the store has never had a WAL.
 * @param levelTear where LevelDB's own log is torn. It matters only without a WAL, which would have the missing data.
 */
function findingsInLog(
  segments: readonly { readonly segment: Segment; readonly checked: CheckedSegment }[],
  last: number | undefined,
  levelTear?: string,
): Findings {
  const lost: string[] = [];
  let torn = last === undefined ? levelTear : undefined;
  let expected = (last ?? 0) + 1;
  let nextRecord = 0;
  for (const { segment, checked } of segments) {
    const name = `wal-${segment.number}`;
    if (segment.number !== expected) lost.push(`wal-${expected} is missing`);
    expected = segment.number + 1;
    const { badAt, hasLaterRecords, records } = checked;
    if (torn !== undefined && records !== undefined) {
      lost.push(`${torn}, and more was written after it`);
      torn = undefined;
    }
    // Each process counts its records from 0, and begins with a new segment.
    const [first, afterLast] = records ?? [nextRecord, nextRecord];
    if (nextRecord > 0 && first !== nextRecord && first !== 0)
      lost.push(`the end of the one before ${name} is missing`);
    nextRecord = afterLast;
    if (hasLaterRecords) lost.push(`${name} is damaged at ${badAt}, and more was written after it`);
    else if (badAt !== undefined) torn = `${name} is truncated at ${badAt}`;
  }
  if (last !== undefined && segments.length === 0) lost.push(`wal-${expected} is missing`);
  return { lost: lost.length === 0 ? undefined : lost.join('; '), torn: lost.length === 0 ? torn : undefined };
}
