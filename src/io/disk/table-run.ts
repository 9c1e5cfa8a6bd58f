import { closeSync, openSync, readSync } from 'node:fs';
import {
  FOOTER_BYTES,
  isCompressedBlock,
  isIntactBlock,
  type ListedBlock,
  readFooter,
  readHandles,
  TRAILER_BYTES,
} from './level-table.ts';

export interface TableFile {
  readonly path: string;
  readonly bytes: number;
}

/** The table has a compressed block, which only LevelDB reads. */
export class CompressedTable extends Error {}

/**
 * Each key in a table is followed by 1 byte that marks a put or a deletion, and 7 bytes of the sequence number,
 * little-endian.
 */
const SUFFIX_BYTES = 8;
const PUT = 1;
/** Blocks are read together, up to this size. */
const READ_BYTES = 1 << 20;

/**
 * Iterates over the entries of a sorted run: ordered, non-overlapping tables, as in one level. Its fields
 * describe the current entry until the next call of `next`, so that a million entries need no object each.
 *
 * Keys are prefix-compressed (LevelDB's doc/table_format.md). An entry is `length of the shared key prefix · length of
 * the rest of the key · length of the value · rest of the key · value`.
 */
export class TableRun {
  /** A buffer that begins with the current key. */
  key = Buffer.allocUnsafeSlow(256);
  keyBytes = 0;
  /** A buffer that contains the current value. */
  bytes = Buffer.allocUnsafeSlow(READ_BYTES);
  valueAt = 0;
  valueEnd = 0;

  readonly #tables: readonly TableFile[];
  /** Undefined before the first table is opened. */
  #nextTable: number | undefined;
  /** Entries with smaller keys are skipped. */
  readonly #from: Uint8Array;
  #path = '';
  #file: number | undefined;
  #footerAt = 0;
  /** The remaining blocks of the table. */
  #blocks: Iterator<ListedBlock> = [].values();
  /** The range of the file that is in `bytes`. */
  #readFrom = 0;
  #readTo = 0;
  #at = 0;
  #end = 0;

  constructor(tables: readonly TableFile[], from: Uint8Array) {
    this.#tables = tables;
    this.#from = from;
  }

  /**
   * Advances to the next entry; the first call moves to the first. @returns false at the end. @throws a
   * CompressedTable, or another Error if a table is damaged.
   */
  next(): boolean {
    do {
      while (this.#at === this.#end) if (!this.#openBlock()) return false;
      this.#readEntry();
    } while (compareKeys(this.key, this.keyBytes, this.#from, this.#from.length) < 0);
    return true;
  }

  /** Whether the entry is a put; otherwise it is a deletion. */
  get isPut(): boolean {
    return this.key[this.keyBytes] === PUT;
  }

  /** Orders entries by key, then from newest to oldest. */
  compare(other: TableRun): number {
    const order = compareKeys(this.key, this.keyBytes, other.key, other.keyBytes);
    return order === 0 ? other.#sequence - this.#sequence : order;
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }

  get #sequence(): number {
    // Six of the seven bytes are enough for 2^48 entries.
    return this.key.readUIntLE(this.keyBytes + 1, 6);
  }

  #readEntry(): void {
    const shared = this.#readVarint();
    const unshared = this.#readVarint();
    const valueBytes = this.#readVarint();
    const total = shared + unshared;
    const valueAt = this.#at + unshared;
    const valueEnd = valueAt + valueBytes;
    if (shared > this.keyBytes + SUFFIX_BYTES || total < SUFFIX_BYTES || !(valueEnd <= this.#end))
      throw this.#corruption();
    const key = total <= this.key.length ? this.key : this.#growKey(total);
    const { bytes } = this;
    for (let to = shared, at = this.#at; at < valueAt; at++, to++) key[to] = bytes[at]!;
    this.keyBytes = total - SUFFIX_BYTES;
    this.valueAt = valueAt;
    this.valueEnd = valueEnd;
    this.#at = valueEnd;
  }

  /** Reads a varint: seven bits a byte, the lowest first. */
  #readVarint(): number {
    let byte = this.bytes[this.#at++] ?? 0;
    let value = byte & 127;
    for (let scale = 128; byte > 127; scale *= 128) {
      byte = this.bytes[this.#at++] ?? 0;
      value += (byte & 127) * scale;
    }
    return value;
  }

  #growKey(bytes: number): Buffer {
    const grown = Buffer.allocUnsafeSlow(2 * bytes);
    this.key.copy(grown);
    this.key = grown;
    return grown;
  }

  #openBlock(): boolean {
    let next = this.#blocks.next();
    while (next.done) {
      if (!this.#openTable()) return false;
      next = this.#blocks.next();
    }
    const { offset, size } = next.value;
    if (size < 4 || offset + size > this.#footerAt) throw this.#corruption();
    const stored = size + TRAILER_BYTES;
    if (offset < this.#readFrom || offset + stored > this.#readTo) this.#read(offset, stored);
    this.#at = offset - this.#readFrom;
    this.#expectUncompressed(this.#at, size);
    const end = this.#at + size;
    // The restart points (positions of keys without a shared prefix) and their number follow the entries.
    this.#end = end - 4 - 4 * this.bytes.readUInt32LE(end - 4);
    if (this.#end < this.#at) throw this.#corruption();
    return true;
  }

  #openTable(): boolean {
    this.#nextTable ??= this.#firstTableInRange();
    const table = this.#tables[this.#nextTable++];
    if (table === undefined) this.close();
    else this.#blocks = this.#open(table).blocks.values();
    return table !== undefined;
  }

  /** A binary search, because a node scans hundreds of ranges, and a run may have thousands of tables. */
  #firstTableInRange(): number {
    let [low, high] = [0, this.#tables.length - 1];
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#beginsBeforeRange(this.#tables[middle]!)) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** False if that is unknown: an unreadable table must fail only the scans that reach it. */
  #beginsBeforeRange(table: TableFile): boolean {
    try {
      return this.#open(table).skipped > 0;
    } catch {
      return false;
    }
  }

  /** @returns the blocks that may have keys from `#from` on, and the number of those before them. */
  #open({ path, bytes }: TableFile): { readonly blocks: readonly ListedBlock[]; readonly skipped: number } {
    this.close();
    this.#path = path;
    this.#file = openSync(path, 'r');
    this.#footerAt = bytes - FOOTER_BYTES;
    this.#read(this.#footerAt, FOOTER_BYTES);
    const index = readFooter(this.bytes.subarray(0, FOOTER_BYTES), this.#footerAt)?.index;
    if (index === undefined) throw this.#corruption();
    this.#read(index.offset, index.size + TRAILER_BYTES);
    this.#expectUncompressed(0, index.size);
    // The keys of a damaged index may be wrong, so then no block can be skipped.
    const isIntact = isIntactBlock(this.bytes, index.size);
    const mayBeInRange = ({ key }: ListedBlock) =>
      !isIntact || compareKeys(key, key.length - SUFFIX_BYTES, this.#from, this.#from.length) >= 0;
    const all = readHandles(this.bytes.subarray(0, index.size));
    const blocks = all.filter(mayBeInRange);
    return { blocks, skipped: all.length - blocks.length };
  }

  #expectUncompressed(at: number, size: number): void {
    if (isCompressedBlock(this.bytes.subarray(at), size))
      throw new CompressedTable(`Cannot read ${this.#path}: it is compressed`);
  }

  /** Reads at least `size` bytes, and as many more as the buffer can hold. */
  #read(offset: number, size: number): void {
    if (size > this.bytes.length) this.bytes = Buffer.allocUnsafeSlow(size);
    this.#readFrom = offset;
    this.#readTo = offset + readSync(this.#file!, this.bytes, 0, this.bytes.length, offset);
    if (this.#readTo < offset + size) throw this.#corruption();
  }

  #corruption(): Error {
    return new Error(`Corruption: ${this.#path}`);
  }
}

/** Compares keys byte by byte. If one is a prefix of the other, it comes first. */
export function compareKeys(a: Uint8Array, aBytes: number, b: Uint8Array, bBytes: number): number {
  const shorter = Math.min(aBytes, bBytes);
  for (let i = 0; i < shorter; i++) if (a[i] !== b[i]) return a[i]! - b[i]!;
  return aBytes - bBytes;
}
