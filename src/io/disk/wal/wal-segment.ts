import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { FilledBlock } from '../batch-block.ts';

/**
 * A segment of the write-ahead log (WAL), which holds flushed changes until a checkpoint has them. Each segment is a
 * file, named by a number and a random mark (`wal-7-9f3ac210`), with records followed by zeros:
 *
 *     CRC-32 of all that follows (4 bytes) · length of the payload (4) · the segment's mark XOR the flags (4) ·
 *     number of the record, modulo 2^32 (4) · the payload
 *
 * The payload is the batch of one flush (`batch-block.ts`). From schema version 6 on, a large batch is split at arbitrary
 * bytes into consecutive records of one segment, which the flags chain together. It counts only if all are intact.
 *
 * Records are numbered without gaps: from schema version 8 on throughout the store's life, and before by each process
 * from 0.
 *
 * Numbers are little-endian. The mark helps to find a record after damaged bytes. Since it is random, no client can
 * write a value that looks like a record.
 */
export interface Segment {
  readonly number: number;
  readonly mark: number;
}

export const RECORD_HEADER_BYTES = 16;

/** A record's flags: its batch goes on in the next record; its batch began in an earlier one. */
export const HAS_NEXT = 1;
export const HAS_PREVIOUS = 2;

const NAME = /^wal-([1-9]\d{0,14})-([\da-f]{8})$/;

export function makeSegment(number: number): Segment {
  return { number, mark: randomBytes(4).readUInt32LE() };
}

export function segmentPath(directory: string, { number, mark }: Segment): string {
  return join(directory, `wal-${number}-${mark.toString(16).padStart(8, '0')}`);
}

/** The existing segments, in order. */
export function segmentsIn(directory: string): readonly Segment[] {
  const segments: Segment[] = [];
  for (const name of readdirSync(directory)) {
    const [, number, mark] = NAME.exec(name) ?? [];
    if (mark !== undefined) segments.push({ number: Number(number), mark: Number.parseInt(mark, 16) });
  }
  return segments.sort((a, b) => a.number - b.number);
}

/** Fills in the header of a record that holds a whole batch. */
export function writeHeader(header: Buffer, segment: Segment, record: number, { block, length }: FilledBlock): void {
  const sum = beginHeader(header, segment, record, length, 0);
  header.writeUInt32LE(crc32(block.subarray(0, length), sum), 0);
}

/** Fills in the header except the checksum. @returns the partial checksum, to be continued over the payload. */
export function beginHeader(header: Buffer, { mark }: Segment, record: number, length: number, flags: number): number {
  header.writeUInt32LE(length, 4);
  header.writeUInt32LE((mark ^ flags) >>> 0, 8);
  header.writeUInt32LE(record >>> 0, 12);
  return crc32(header.subarray(4, RECORD_HEADER_BYTES));
}
