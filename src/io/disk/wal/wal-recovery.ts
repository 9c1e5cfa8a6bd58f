/**
 * Proves that the WAL of earlier processes is whole. The manifest has the number of its first record, the records are
 * numbered without gaps, and `WAL-END` has the position of the last one.
 */
import { rmSync } from 'node:fs';
import { syncDirectory } from '../blocking-files.ts';
import type { Findings } from '../damage-markers.ts';
import type { LogAnchor, LogPosition } from '../lsm/manifest.ts';
import { readWalEnd } from './wal-end.ts';
import { type CheckedSegment, checkSegment } from './wal-reader.ts';
import { segmentPath, segmentsIn } from './wal-segment.ts';

export interface RecoveredLog extends Findings {
  /** Those that are not applied yet. */
  readonly segments: readonly CheckedSegment[];
  /** The numbers with which the WAL continues. That of a missing segment is not used again. */
  readonly nextSegment: number;
  readonly nextRecord: number;
}

/**
 * Deletes the segments that are applied, and verifies the others. Anything missing that was durable is `lost`. An
 * incomplete batch at the end is `torn`. `DamageMarkers` compares these texts.
 *
 * @param applied undefined if the store has never had a WAL.
 * @throws the system error
 */
export function recoverLog(directory: string, applied: LogAnchor | undefined): RecoveredLog {
  // The earlier process may have ended before the manifest that has applied them was durable.
  syncDirectory(directory);
  const segments: CheckedSegment[] = [];
  for (const segment of segmentsIn(directory))
    if (segment.number < (applied?.segment ?? 0)) rmSync(segmentPath(directory, segment));
    else segments.push(checkSegment(directory, segment, segment.number === applied?.segment ? startOf(applied) : 0));

  const lost: string[] = [];
  let torn: string | undefined;
  let nextSegment = applied?.segment ?? 1;
  let nextRecord = applied?.record ?? 0;
  for (const { segment, badAt, hasLaterRecords, records } of segments) {
    const name = `wal-${segment.number}`;
    const isNext = segment.number === nextSegment;
    if (!isNext) lost.push(`wal-${nextSegment} is missing`);
    nextSegment = segment.number + 1;
    if (torn !== undefined && records !== undefined) {
      lost.push(`${torn}, and more was written after it`);
      torn = undefined;
    }
    const [firstRecord, afterLast] = records ?? [nextRecord, nextRecord];
    // Without an anchor, a segment may begin a process, and the first one continues the tables.
    const mayDiffer = applied?.record === undefined && (firstRecord === 0 || segment === segments[0]!.segment);
    if (firstRecord !== nextRecord && !mayDiffer && isNext && !hasLaterRecords)
      lost.push(`${(firstRecord - nextRecord) >>> 0} flushes before those of ${name} are missing`);
    nextRecord = afterLast >>> 0;
    if (hasLaterRecords) lost.push(`${name} is damaged at ${badAt}, and more was written after it`);
    else if (badAt !== undefined) torn = `${name} is truncated at ${badAt}`;
  }
  if (applied !== undefined && segments.length === 0) lost.push(`wal-${nextSegment++} is missing`);

  const end = readWalEnd(directory);
  const shortfall = end && lost.length === 0 ? shortfallOf(segments, applied, end) : undefined;
  if (shortfall !== undefined) lost.push(shortfall);
  return {
    segments,
    nextSegment: Math.max(nextSegment, (end?.segment ?? 0) + 1),
    nextRecord,
    lost: lost.length === 0 ? undefined : lost.join('; '),
    torn: lost.length === 0 ? torn : undefined,
  };
}

/** Without an anchor, only the records that are applied tell the number of the next one. */
function startOf({ offset, record }: LogAnchor): number {
  return record === undefined ? 0 : offset;
}

/** Describes what is missing up to the position that was durable, if anything is. */
function shortfallOf(
  segments: readonly CheckedSegment[],
  applied: LogPosition | undefined,
  { segment: number, offset }: LogPosition,
): string | undefined {
  if (applied !== undefined && (applied.segment - number || applied.offset - offset) >= 0) return undefined;
  const last = segments.find(({ segment }) => segment.number === number);
  if (last === undefined) return `wal-${number} is missing`;
  return last.end < offset ? `wal-${number} ends at ${last.end} instead of ${offset}` : undefined;
}
