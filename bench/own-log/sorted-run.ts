/**
 * A file of entries in the order of their keys. It consists of blocks, of which the last one is empty:
 *
 *     CRC-32 of the entries (4 bytes) · their length (4) · entries as in `batch-block.ts`
 */
import { closeSync, fdatasyncSync, openSync, readSync, writeFileSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { BlockReader, BlockWriter } from '../../src/io/disk/batch-block.ts';

/** The key is `bytes[keyAt, valueAt)`, the value `bytes[valueAt, end)`. */
export type Entry = Pick<BlockReader, 'bytes' | 'keyAt' | 'valueAt' | 'end'>;

const BLOCK_BYTES = 60_000;
const HEADER_BYTES = 8;
/** A long run is synchronised after so many blocks, 8 MB: a flush of the log may have to wait for that. */
const BLOCKS_PER_SYNC = 128;

export function compareKeys(a: Entry, b: Entry): number {
  const aLength = a.valueAt - a.keyAt;
  const bLength = b.valueAt - b.keyAt;
  for (let i = 0; i < aLength && i < bLength; i++) {
    const difference = a.bytes[a.keyAt + i]! - b.bytes[b.keyAt + i]!;
    if (difference !== 0) return difference;
  }
  return aLength - bLength;
}

export class RunWriter {
  readonly #file: number;
  readonly #block = new BlockWriter();
  #blocks = 0;

  constructor(path: string) {
    this.#file = openSync(path, 'w');
  }

  add({ bytes, keyAt, valueAt, end }: Entry): void {
    this.#block.add('put', bytes.subarray(keyAt, valueAt), bytes.subarray(valueAt, end));
    if (this.#block.length >= BLOCK_BYTES) this.#writeBlock();
  }

  finish(): void {
    if (this.#block.length > 0) this.#writeBlock();
    this.#writeBlock();
    fdatasyncSync(this.#file);
    closeSync(this.#file);
  }

  #writeBlock(): void {
    const { block, length } = this.#block.take();
    const entries = block.subarray(0, length);
    const header = Buffer.alloc(HEADER_BYTES);
    header.writeUInt32LE(crc32(entries), 0);
    header.writeUInt32LE(length, 4);
    writeFileSync(this.#file, header);
    writeFileSync(this.#file, entries);
    if (++this.#blocks % BLOCKS_PER_SYNC === 0) fdatasyncSync(this.#file);
  }
}

class RunReader {
  /** Greater for a newer run. */
  readonly rank: number;
  entry = new BlockReader({ block: new Uint8Array(0), length: 0 });
  readonly #path: string;
  readonly #file: number;

  constructor(path: string, rank: number) {
    this.rank = rank;
    this.#path = path;
    this.#file = openSync(path, 'r');
  }

  /** Moves to the next entry. The former one's bytes stay. @returns false at the end, and closes the file. */
  next(): boolean {
    if (this.entry.next()) return true;
    const header = this.#read(HEADER_BYTES);
    const block = this.#read(header.readUInt32LE(4));
    if (crc32(block) !== header.readUInt32LE(0)) throw new Error(`Cannot read ${this.#path}: a block is damaged`);
    this.entry = new BlockReader({ block, length: block.length });
    if (this.entry.next()) return true;
    closeSync(this.#file);
    return false;
  }

  #read(length: number): Buffer<ArrayBuffer> {
    const bytes = Buffer.allocUnsafeSlow(length);
    if (readSync(this.#file, bytes) < length) throw new Error(`Cannot read ${this.#path}: its end is missing`);
    return bytes;
  }
}

/** Visits the newest entry of each key, in the order of keys. @param paths the oldest run first. */
export function mergeRuns(paths: readonly string[], visit: (entry: Entry) => void): void {
  const order = (a: RunReader, b: RunReader): number => compareKeys(a.entry, b.entry) || b.rank - a.rank;
  const readers = paths.map((path, rank) => new RunReader(path, rank)).filter(reader => reader.next());
  readers.sort(order);
  let visited: Entry | undefined;
  for (let first = readers[0]; first !== undefined; first = readers[0]) {
    const { bytes, keyAt, valueAt, end } = first.entry;
    const entry = { bytes, keyAt, valueAt, end };
    if (visited === undefined || compareKeys(visited, entry) !== 0) visit(entry);
    visited = entry;
    if (first.next()) {
      let at = 0;
      for (; at + 1 < readers.length && order(readers[at + 1]!, first) < 0; at++) readers[at] = readers[at + 1]!;
      readers[at] = first;
    } else {
      readers.shift();
    }
  }
}
