/**
 * The WAL has a whole value for every change, even for an `EXPIRE` or a `SETBIT`. A chain stores a large value as chunks
 * with keys of their own, and omits each chunk that it already has under that key:
 *
 *     put      0 · key · index u32    up to 4 KiB of the value, after its head
 *     chunked  key                    length of the value u32 · its CRC-32 u32 · its head
 *
 * The head is the version and expiry of a record, whose length varies. Chunks are never deleted, so the writer need not
 * follow deletions. A restore applies them like any other entry, without reading, and joins the values at the end.
 */

import { crc32 } from 'node:zlib';
import { Actors } from '../../cluster/clocks/actors.ts';
import { RecordReader } from '../../engine-host/record-table.ts';
import { assert } from '../../lib/assert.ts';
import { free } from '../../lib/own-bytes.ts';
import { RESERVED_FIRST_BYTE } from '../../lib/ports/disk.ts';
import { BlockReader, BlockWriter } from '../disk/batch-block.ts';
import { entriesOf } from '../disk/lsm/lsm-tree.ts';
import type { Version } from '../disk/lsm/manifest.ts';
import { MergingCursor } from '../disk/lsm/merging-cursor.ts';
import { ChunkDigests } from './chunk-digests.ts';
import type { EntryKind } from './entry-kinds.ts';

const CHUNK_BYTES = 4 << 10;
const MIN_RECORD_BYTES = 1 << 10;
/** Every chunk repeats the key. */
const MAX_KEY_BYTES = CHUNK_BYTES;
/** A page begins with the index of the log entry that wrote it. */
const PAGE_HEAD_BYTES = 8;
const CRC_AT = 4;
const HEAD_AT = 8;
/** A seek reads a block of every run, so it pays only for a longer distance. */
const MAX_SKIPPED_CHUNKS = 64;

/** The first key after those of chunks and timestamps. */
export const FIRST_STORE_KEY = Uint8Array.of(RESERVED_FIRST_BYTE + 1);

/** A page of one chunk is not worth it, because it is only written when it has changed. */
export function isWorthChunking({ operation, keyAt, valueAt, end }: BlockReader, kind: EntryKind): boolean {
  const minBytes = kind === 'records' ? MIN_RECORD_BYTES : 2 * CHUNK_BYTES;
  return operation === 'put' && end - valueAt >= minBytes && valueAt - keyAt <= MAX_KEY_BYTES;
}

/** Splits the large values of one chain. */
export class ValueSplitter {
  readonly #digests = new ChunkDigests();
  readonly #records = new RecordReader(new Actors());

  /** Adds the entries for a `put` to `out`. Yields after each chunk, so that the caller can empty `out`. */
  *split({ key, value }: BlockReader, kind: EntryKind, out: BlockWriter): Generator<void> {
    const headBytes = kind === 'records' ? this.#headBytesOf(value) : PAGE_HEAD_BYTES;
    assert(headBytes <= value.length, 'Cannot split a value: it is shorter than its head');
    for (const [chunkKey, chunk] of chunksOf(key, value.subarray(headBytes)))
      if (this.#digests.update(chunkKey, chunk)) yield out.add('put', chunkKey, chunk);
    const summary = Buffer.allocUnsafe(HEAD_AT + headBytes);
    summary.writeUInt32BE(value.length);
    summary.writeUInt32BE(crc32(value), CRC_AT);
    value.copy(summary, HEAD_AT);
    out.add('chunked', key, summary);
  }

  #headBytesOf(record: Buffer): number {
    return record.length - (this.#records.record(record).value?.length ?? 0);
  }
}

/** The entries of the store, given a tree with those of a chain. A value whose chunks are wrong is `damaged`. */
export function* joinedEntries(version: Version): Generator<BlockReader> {
  const chunks = new MergingCursor(version.runs, version.deleted);
  const out = new BlockWriter();
  try {
    for (const entry of entriesOf(version, FIRST_STORE_KEY))
      yield entry.operation === 'chunked' ? join(entry, chunks, out) : entry;
  } finally {
    chunks.close();
  }
}

function join({ key, value: summary }: BlockReader, chunks: MergingCursor, out: BlockWriter): BlockReader {
  const value = Buffer.alloc(summary.readUInt32BE());
  const headBytes = summary.copy(value, 0, HEAD_AT);
  for (const [chunkKey, chunk] of chunksOf(key, value.subarray(headBytes))) find(chunks, chunkKey)?.copy(chunk);
  out.add(crc32(value) === summary.readUInt32BE(CRC_AT) ? 'put' : 'damaged', key, value);
  free(value);
  const joined = new BlockReader(out.takeBorrowed());
  joined.next();
  joined.setChecksum();
  return joined;
}

/** Chunks are in nearly the same order as their values, so the next one is usually close. */
function find(chunks: MergingCursor, key: Buffer): Buffer | undefined {
  const order = (): number => chunks.current?.head?.compareKey(key) ?? 1;
  for (let i = 0; i < MAX_SKIPPED_CHUNKS && order() < 0; i++) chunks.next();
  if (order() !== 0) chunks.seek(key);
  return order() === 0 ? chunks.current!.whole().value : undefined;
}

/** Yields views of `body`. Each key is valid until the next. */
function* chunksOf(key: Buffer, body: Buffer): Generator<readonly [key: Buffer, chunk: Buffer]> {
  const indexAt = 1 + key.length;
  const chunkKey = Buffer.concat([Uint8Array.of(RESERVED_FIRST_BYTE), key], indexAt + 4);
  for (let at = 0; at < body.length; at += CHUNK_BYTES) {
    chunkKey.writeUInt32BE(at / CHUNK_BYTES, indexAt);
    yield [chunkKey, body.subarray(at, at + CHUNK_BYTES)];
  }
}
