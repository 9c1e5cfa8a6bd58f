import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { free } from '../../../lib/own-bytes.ts';
import { isSmallContainer, isTightContainer } from '../../startup/small-container.ts';
import { endOfEntry, type FilledBlock } from '../batch-block.ts';
import { SpareBlock } from './spare-block.ts';
import { HAS_NEXT, HAS_PREVIOUS, RECORD_HEADER_BYTES, type Segment, segmentPath } from './wal-segment.ts';

/*
 * Reads a WAL segment in two passes, with memory that does not depend on the size of its records: those of 0.4.0 may
 * have 4 GiB. `checkSegment` finds the complete batches, and `blocksOf` reads their entries.
 */

/** The size of one read from the file. It stays in the CPU cache, and glibc reuses its memory. */
const WINDOW_BYTES = 120 << 10;
/** How much of the WAL is sorted into one run. With more, runs are fewer and a restart takes longer. */
export const CHECKPOINT_BYTES = isSmallContainer() ? 8 << 20 : isTightContainer() ? 16 << 20 : 32 << 20;
/** The most that is sorted in memory, unless a single entry is larger. The last segment of a checkpoint fits too. */
const BLOCK_BYTES = 1.5 * CHECKPOINT_BYTES;

const spare = new SpareBlock(BLOCK_BYTES);

/** The bytes [`from`, `to`) of a segment's file. */
interface Extent {
  readonly from: number;
  readonly to: number;
}

/** The content of a segment. */
export interface CheckedSegment {
  readonly segment: Segment;
  /** The payloads of the records of all complete batches. */
  readonly extents: readonly Extent[];
  /** Where the last complete batch ends. */
  readonly end: number;
  /**
   * Position of the first damage: an incomplete batch, or bytes that are neither an intact record nor zeros up to the
   * end. Undefined when there is none.
   */
  readonly badAt: number | undefined;
  /** Whether an intact record follows the damage. */
  readonly hasLaterRecords: boolean;
  /** The half-open range of record numbers, up to the last complete batch. Undefined if there is none. */
  readonly records: readonly [number, number] | undefined;
}

/** Verifies a segment from `from` up to `to`, or to its end. @throws the system error */
export function checkSegment(
  directory: string,
  segment: Segment,
  from = 0,
  to = Number.POSITIVE_INFINITY,
): CheckedSegment {
  const file = new SegmentFile(directory, segment, to);
  try {
    return { segment, ...check(file, from) };
  } finally {
    file.close();
  }
}

function check(file: SegmentFile, from: number): Omit<CheckedSegment, 'segment'> {
  const extents: Extent[] = [];
  /** The records so far of a batch that has lost none. Undefined between batches, and after damage. */
  let begun: Extent[] | undefined;
  let end = from;
  let badAt: number | undefined;
  let hasLaterRecords = false;
  let firstRecord: number | undefined;
  let records: [number, number] | undefined;
  for (let at = from; at < file.end;) {
    const record = file.recordAt(at);
    if (record === undefined) {
      if (badAt === undefined && file.isZeroFrom(at)) break;
      badAt ??= at;
      begun = undefined;
      at = file.nextRecord(at + 1);
      continue;
    }
    hasLaterRecords ||= badAt !== undefined;
    firstRecord ??= record.number;
    at = record.to;
    if (!(record.flags & HAS_PREVIOUS)) begun = [];
    begun?.push(record);
    if (begun === undefined || record.flags & HAS_NEXT) continue;
    records = [firstRecord, record.number + 1];
    extents.push(...begun);
    begun = undefined;
    end = at;
  }
  if (begun !== undefined) badAt ??= end;
  return { extents, end, badAt, hasLaterRecords, records };
}

/** Yields the entries of checked segments. A block is valid until the next one is requested. @throws the system error */
export function* blocksOf(
  directory: string,
  segments: readonly CheckedSegment[],
  blockBytes = BLOCK_BYTES,
): Generator<FilledBlock> {
  let unread = segments.flatMap(({ extents }) => extents).reduce((sum, { from, to }) => sum + to - from, 0);
  let block = spare.take(Math.min(unread, blockBytes));
  let filled = 0;
  try {
    for (const bytes of payloadsOf(directory, segments)) {
      for (let at = 0; at < bytes.length;) {
        const copied = bytes.copy(block, filled, at);
        at += copied;
        filled += copied;
        unread -= copied;
        if (filled < block.length || unread === 0) continue;
        const length = lengthOfWholeEntries(block);
        if (length > 0) yield { block, length };
        // The next block begins with the incomplete entry, and has space for all of it.
        const next = Buffer.allocUnsafeSlow(Math.max(blockBytes, (endOfEntry(block, length) ?? 0) - length));
        filled = block.copy(next, 0, length);
        free(block);
        block = next;
      }
    }
    yield { block, length: filled };
  } finally {
    spare.keep(block);
  }
}

function* payloadsOf(directory: string, segments: readonly CheckedSegment[]): Generator<Buffer> {
  for (const { segment, extents } of segments) {
    if (extents.length === 0) continue;
    const file = new SegmentFile(directory, segment);
    try {
      for (const { from, to } of extents) yield* file.views(from, to);
    } finally {
      file.close();
    }
  }
}

function lengthOfWholeEntries(block: Buffer): number {
  for (let at = 0; ;) {
    const end = endOfEntry(block, at);
    if (end === undefined || end > block.length) return at;
    at = end;
  }
}

/** An intact record. The extent is its payload. */
interface WalRecord extends Extent {
  readonly flags: number;
  readonly number: number;
}

/** A segment's file, read through a sliding window. */
class SegmentFile {
  readonly end: number;
  readonly #file: number;
  readonly #mark: number;
  readonly #window = Buffer.allocUnsafeSlow(WINDOW_BYTES);
  /** The part of the file that is in the window. */
  #from = 0;
  #to = 0;

  /** @param end where to stop reading, if the file is longer. */
  constructor(directory: string, segment: Segment, end = Number.POSITIVE_INFINITY) {
    const path = segmentPath(directory, segment);
    this.end = Math.min(end, statSync(path).size);
    this.#mark = segment.mark;
    this.#file = openSync(path, 'r');
  }

  /** The first bytes of [`from`, `to`): at least as many as a header has, if there are that many. Valid until the next call. */
  view(from: number, to = this.end): Buffer {
    const needed = Math.min(from + RECORD_HEADER_BYTES, to);
    if (from < this.#from || needed > this.#to) {
      this.#from = from;
      this.#to = from + readSync(this.#file, this.#window, 0, WINDOW_BYTES, from);
      if (this.#to < needed) throw new Error(`a WAL segment ends at ${this.#to} instead of ${this.end}`);
    }
    return this.#window.subarray(from - this.#from, Math.min(to, this.#to) - this.#from);
  }

  /** The record that begins at `at`; undefined when there is no intact one. */
  recordAt(at: number): WalRecord | undefined {
    const from = at + RECORD_HEADER_BYTES;
    if (from > this.end) return undefined;
    const header = this.view(at, from);
    const flags = (header.readUInt32LE(8) ^ this.#mark) >>> 0;
    const record = { from, to: from + header.readUInt32LE(4), flags, number: header.readUInt32LE(12) };
    if (flags > (HAS_PREVIOUS | HAS_NEXT) || record.to > this.end) return undefined;
    const expected = header.readUInt32LE(0);
    let sum = 0;
    for (const bytes of this.views(at + 4, record.to)) sum = crc32(bytes, sum);
    return sum === expected ? record : undefined;
  }

  /**
   * The position of the first intact record at or after `from`, or the end. After damage, lengths cannot be trusted, so
   * this searches for the three bytes of the mark that carry no flags.
   */
  nextRecord(from: number): number {
    const wanted = Buffer.alloc(3);
    wanted.writeUIntLE(this.#mark >>> 8, 0, wanted.length);
    for (let at = from; at + RECORD_HEADER_BYTES <= this.end;) {
      const bytes = this.view(at + 9);
      const found = bytes.indexOf(wanted);
      if (found >= 0 && this.recordAt(at + found) !== undefined) return at + found;
      at += found >= 0 ? found + 1 : bytes.length - wanted.length + 1;
    }
    return this.end;
  }

  isZeroFrom(from: number): boolean {
    for (const bytes of this.views(from, this.end))
      for (let i = 0; i < bytes.length; i++) if (bytes[i] !== 0) return false;
    return true;
  }

  *views(from: number, to: number): Generator<Buffer> {
    for (let at = from; at < to;) {
      const bytes = this.view(at, to);
      at += bytes.length;
      yield bytes;
    }
  }

  close(): void {
    free(this.#window);
    closeSync(this.#file);
  }
}
