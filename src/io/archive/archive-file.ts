/**
 * An archive has a directory for each node, and in it one for each *chain*: a base, which is a copy of the store, and
 * the changes that followed it. A chain is one stream of entries (`batch-block.ts`), cut into numbered, immutable files:
 *
 *     n1/20270102T075023.120Z-9f3ac210/00000001.base                      before the first timestamp
 *                                      00000002-1798876224120.log         with the chain's last timestamp so far
 *                                      00000003-1798876225131.flush.log   a database was flushed
 *                                      00000004-1798876526007.break.log   the node restarted, or its clock stepped
 *
 * So the names and a few headers tell which moments a chain has. A file is
 *
 *     CRC-32 of its chain's name, its own, and the rest u32 · format u8 · header length u32 · header as JSON ·
 *     entries, compressed with Zstandard
 */

import { readFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { constants, crc32, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { assert } from '../../lib/assert.ts';
import { free } from '../../lib/own-bytes.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { BlockReader, type FilledBlock } from '../disk/batch-block.ts';
import type { Segment } from '../disk/wal/wal-segment.ts';
import type { Positions } from './positions.ts';
import type { TimeRange } from './time-range.ts';

/** Covers the files and the layout of their entries, so it must rise with `STORE_SCHEMA` if that changes. */
export const ARCHIVE_FORMAT = 3;

const FORMAT_AT = 4;
const LENGTH_AT = 5;
const HEADER_AT = 9;
/** With an output buffer this much larger than the entries, zlib needs no second one, and it can be freed at once. */
const SLACK_BYTES = 128 << 10;
const FILE_NAME = /^(\d{8,})(?:\.base|-(\d+)(\.flush)?(\.break)?\.log)$/;

/** A file of an archive cannot be used. The message names it. */
export class ArchiveError extends Error {
  override readonly name = 'ArchiveError';
}

export interface FileName {
  /** From 1. */
  readonly number: number;
  /** The chain's last timestamp up to the end of this file. */
  readonly lastMs: number | undefined;
  readonly hasFlush: boolean;
  readonly hasBreak: boolean;
}

/** The cluster, as a node knew it. */
export interface Membership {
  readonly clusterId: string;
  readonly members: readonly NodeName[];
  /** During a ring change: the members that have all data, which are the old owners until reads move to the new. */
  readonly owners?: readonly NodeName[] | undefined;
  /** Whether a keyspace on disk has `replicas: 1`. */
  readonly hasSingleCopies: boolean;
}

/** A `FLUSHDB`, or one database of a `FLUSHALL`. */
export interface Flush {
  readonly db: number;
  /** The last moment at which this node still has the keys. */
  readonly atMs: number;
}

/** Moments between two timestamps that the node has not witnessed. */
export interface Break extends TimeRange {
  /** `down`: the earlier state holds, if the clock was right at the restart. `clock`: nothing is known. */
  readonly cause: 'down' | 'clock';
}

/** The position in the WAL after the first `entries` of the batches from `offset` on. */
export interface WalCursor {
  readonly segment: Segment;
  readonly offset: number;
  readonly entries: number;
}

/** The newest chain of a node when it began another. */
export interface PreviousChain {
  readonly name: string;
  /** After a gap: how many files that had. Only another writer can add more. */
  readonly files?: number;
}

export interface FileHeader extends Membership {
  /** The chain's first timestamp. */
  readonly firstMs: number | undefined;
  /** Whether the node had no chain to continue when it began this one. Then their times may mean different moments. */
  readonly followsGap: boolean;
  /** The size of the earlier files that have a part of the base. */
  readonly baseBytes: number;
  /** Where the next file continues. */
  readonly cursor: WalCursor;
  readonly flushes: readonly Flush[];
  /** Format 1 lacks this and the following fields. */
  readonly breaks?: readonly Break[];
  /** As of the last timestamp. */
  readonly positions?: Positions;
  /** How many `UNKNOWN_TIME`s have followed it. */
  readonly doubts?: number;
  readonly previous?: PreviousChain | undefined;
  /** The node's `archive-interval`. */
  readonly intervalMs?: number;
}

export function formatFileName({ number, lastMs, hasFlush, hasBreak }: FileName): string {
  const ending =
    lastMs === undefined ? '.base' : `-${lastMs}${hasFlush ? '.flush' : ''}${hasBreak ? '.break' : ''}.log`;
  return `${String(number).padStart(8, '0')}${ending}`;
}

export function parseFileName(name: string): FileName | undefined {
  const [, number, lastMs, flush, broken] = FILE_NAME.exec(name) ?? [];
  if (number === undefined) return undefined;
  return {
    number: Number(number),
    lastMs: lastMs ? Number(lastMs) : undefined,
    hasFlush: flush !== undefined,
    hasBreak: broken !== undefined,
  };
}

/** @returns the content of the file at `path`, in memory of its own. */
export function encodeFile(path: string, header: FileHeader, { block, length }: FilledBlock): Buffer<ArrayBuffer> {
  // A reader finds moments and flushes by the names alone.
  const name = parseFileName(basename(path));
  assert(name !== undefined, 'Cannot write an archive file: its name would not be recognized');
  assert(name.hasFlush === header.flushes.length > 0, 'Cannot write an archive file: its name is wrong about flushes');
  assert((header.firstMs ?? 0) <= (name.lastMs ?? 0), 'Cannot write an archive file: it ends before its chain begins');
  const json = Buffer.from(JSON.stringify(header));
  const options = { chunkSize: length + SLACK_BYTES, params: { [constants.ZSTD_c_compressionLevel]: 1 } };
  const body = zstdCompressSync(block.subarray(0, length), options);
  const file = Buffer.allocUnsafeSlow(HEADER_AT + json.length + body.length);
  file[FORMAT_AT] = ARCHIVE_FORMAT;
  file.writeUInt32BE(json.length, LENGTH_AT);
  file.set(json, HEADER_AT);
  file.set(body, HEADER_AT + json.length);
  file.writeUInt32BE(checksumOf(path, file));
  free(body);
  return file;
}

export interface ArchiveFile {
  readonly header: FileHeader;
  entries(): BlockReader;
}

/** Reads and verifies a file. @throws ArchiveError */
export function readArchiveFile(path: string): ArchiveFile {
  const file = contentOf(path);
  if (file.length < HEADER_AT || file.readUInt32BE() !== checksumOf(path, file))
    throw new ArchiveError(`${path} is damaged`);
  if (file[FORMAT_AT]! > ARCHIVE_FORMAT)
    throw new ArchiveError(
      `${path} has format ${file[FORMAT_AT]}, and this release reads up to format ${ARCHIVE_FORMAT}`,
    );
  const bodyAt = HEADER_AT + file.readUInt32BE(LENGTH_AT);
  return {
    header: JSON.parse(file.toString('utf8', HEADER_AT, bodyAt)) as FileHeader,
    entries() {
      const block = zstdDecompressSync(file.subarray(bodyAt));
      return new BlockReader({ block, length: block.length });
    },
  };
}

function contentOf(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new ArchiveError(`${path} cannot be read: ${(error as NodeJS.ErrnoException).code}`);
  }
}

function checksumOf(path: string, file: Buffer): number {
  return crc32(file.subarray(FORMAT_AT), crc32(`${basename(dirname(path))}/${basename(path)}`));
}
