/**
 * An SSTable is an immutable file of entries (`batch-block.ts`) in key order. Numbers have four bytes, little-endian.
 *
 *     blocks · index · offset of the index · CRC-32 of the index, seeded with the table's number
 *
 * A block has up to 64 KiB of entries, or a single larger one. Its head is all of it but the value of such an entry, so
 * a merge compares keys without reading large values. The index has an entry for each block, with the beginning of its
 * last key and the fields of `BlockHandle`.
 *
 * Reads verify whole blocks. The checksum of an entry serves to salvage a damaged block. Since each entry ends with its
 * own CRC-32, that of an intact block depends only on the lengths of its entries. So from schema 8 on the index also has
 * the checksum of each block's last entry.
 */

import { closeSync, fdatasyncSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { assert } from '../../../lib/assert.ts';
import { free } from '../../../lib/own-bytes.ts';
import { BlockReader, BlockWriter, CHECKSUM_BYTES } from '../batch-block.ts';
import { exists, readInto, requireFile } from '../blocking-files.ts';
import { StoreError } from '../disk-failure.ts';

export const BLOCK_BYTES = 64 << 10;
/** Indexes stay in memory. This keeps them below 1 % of the data. */
export const INDEX_KEY_BYTES = 256;
const FOOTER_BYTES = 8;
const VERIFY_WINDOW_BYTES = 256 << 10;

export const TABLE_NAME = /^(\d+)\.table$/;

export function tableName(number: number): string {
  return `${String(number).padStart(6, '0')}.table`;
}

export interface BlockHandle {
  readonly from: number;
  readonly headEnd: number;
  readonly to: number;
  readonly headCrc: number;
  readonly crc: number;
  readonly lastEntryCrc: number | undefined;
}

/** A table that was intact when it was opened no longer is. */
export class DamagedTable extends StoreError {
  override readonly name = 'DamagedTable';
  readonly table: SSTable;

  constructor(table: SSTable) {
    super('corrupt', `${tableName(table.number)} is damaged`);
    this.table = table;
  }
}

export class SSTable {
  readonly number: number;
  readonly path: string;
  /** The size of its blocks. */
  readonly bytes: number;
  readonly largestBlockBytes: number;
  /** Of its index. The manifest has it, because a backup or an earlier store has other tables with the same numbers. */
  readonly checksum: number | undefined;
  /** Describes known damage. Cursors then salvage what they can, instead of throwing `DamagedTable`. */
  damage: string | undefined;
  readonly #index: BlockReader;
  /** Of each block's entry in the index. */
  readonly #offsets: Uint32Array;

  /**
   * Reads the index. A table that is missing, or whose index is not the right one, has no blocks.
   *
   * @throws the system error
   */
  constructor(directory: string, number: number, checksum?: number) {
    this.number = number;
    this.path = join(directory, tableName(number));
    const isPresent = exists(this.path);
    const found = isPresent ? this.#readIndex() : undefined;
    this.checksum = checksum ?? found?.checksum;
    const index = found?.checksum === this.checksum ? found?.index : undefined;
    if (!isPresent) this.damage = `${tableName(number)} is missing`;
    else if (index === undefined) this.damage = `the index of ${tableName(number)} is damaged`;
    this.#index = new BlockReader({ block: index ?? Buffer.alloc(0), length: index?.length ?? 0 });
    const offsets: number[] = [];
    while (this.#index.next()) offsets.push(this.#index.at);
    this.#offsets = Uint32Array.from(offsets);
    this.bytes = index === undefined ? 0 : this.block(offsets.length - 1).to;
    this.largestBlockBytes = offsets.reduce((most, _, i) => Math.max(most, this.block(i).to - this.block(i).from), 0);
  }

  #readIndex(): { readonly index: Buffer<ArrayBuffer>; readonly checksum: number } | undefined {
    const footerAt = requireFile(this.path) - FOOTER_BYTES;
    if (footerAt < 0) return undefined;
    const footer = readInto(Buffer.alloc(FOOTER_BYTES), this.path, footerAt);
    const indexAt = footer.readUInt32LE(0);
    if (indexAt === 0 || indexAt >= footerAt) return undefined;
    const index = readInto(Buffer.allocUnsafeSlow(footerAt - indexAt), this.path, indexAt);
    const checksum = footer.readUInt32LE(4);
    return crc32(index, this.number >>> 0) === checksum ? { index, checksum } : undefined;
  }

  get blockCount(): number {
    return this.#offsets.length;
  }

  block(index: number): BlockHandle {
    this.#index.seek(this.#offsets[index]!);
    const { bytes, valueAt, end } = this.#index;
    const field = (i: number): number => bytes.readUInt32LE(valueAt + 4 * i);
    const lastEntryCrc = valueAt + 4 * 5 < end ? field(5) : undefined;
    return { from: field(0), headEnd: field(1), to: field(2), headCrc: field(3), crc: field(4), lastEntryCrc };
  }

  /** The first `INDEX_KEY_BYTES` of a block's last key. */
  lastKeyOf(index: number): Buffer {
    this.#index.seek(this.#offsets[index]!);
    return this.#index.key;
  }

  /** Reads all blocks, and sets `damage`. @throws the system error, which does not prove damage. */
  verify(): void {
    const window = Buffer.allocUnsafeSlow(Math.min(this.bytes, VERIFY_WINDOW_BYTES));
    let [damaged, fingerprint] = [0, 0];
    for (let i = 0; i < this.blockCount; i++) {
      const { from, to, crc } = this.block(i);
      let sum = 0;
      for (let at = from; at < to;) {
        const start = at % window.length;
        if (start === 0) readInto(window, this.path, at);
        const part = window.subarray(start, start + to - at);
        sum = crc32(part, sum);
        at += part.length;
      }
      if (sum === crc) continue;
      damaged++;
      fingerprint = crc32(String(sum), fingerprint);
    }
    free(window);
    // Further damage to the same blocks must not pass for what has been salvaged.
    if (damaged > 0)
      this.damage = `${tableName(this.number)} is damaged in ${damaged} of its blocks (checksum ${fingerprint.toString(16)})`;
  }
}

/** Writes one table. Its methods throw the system error. */
export class TableWriter {
  readonly #directory: string;
  readonly #number: number;
  readonly #maxBytes: number;
  readonly #block = Buffer.allocUnsafeSlow(BLOCK_BYTES);
  readonly #entries = new BlockReader({ block: this.#block, length: BLOCK_BYTES });
  readonly #index = new BlockWriter(4 << 10);
  /** Opened for the first block. */
  #file: number | undefined;
  #isFinished = false;
  #written = 0;
  #filled = 0;
  #lastKey = Buffer.alloc(0);
  #lastEntryAt = 0;

  constructor(directory: string, number: number, maxBytes: number) {
    this.#directory = directory;
    this.#number = number;
    this.#maxBytes = maxBytes;
  }

  get isFull(): boolean {
    return this.#written >= this.#maxBytes;
  }

  /** @param entry has its checksum, and a greater key than the previous one. */
  add(entry: BlockReader): void {
    const { bytes, at, valueAt } = entry;
    const to = entry.end + CHECKSUM_BYTES;
    assert(entry.operation !== 'deleteRange', 'Cannot write a table: deleted ranges belong into the manifest');
    if (this.#filled + to - at > BLOCK_BYTES) this.#endBlock();
    if (to - at > BLOCK_BYTES) return this.#write(bytes.subarray(at, to), valueAt - at, entry.key);
    this.#lastEntryAt = this.#filled;
    this.#filled += bytes.copy(this.#block, this.#filled, at, to);
  }

  #endBlock(): void {
    if (this.#filled === 0) return;
    this.#entries.seek(this.#lastEntryAt);
    this.#write(this.#block.subarray(0, this.#filled), this.#filled, this.#entries.key);
    this.#filled = 0;
  }

  #write(block: Buffer, headBytes: number, lastKey: Buffer): void {
    // Checking each entry would slow merges down.
    assert(this.#lastKey.compare(lastKey) < 0, 'Cannot write a table: its keys are out of order');
    this.#lastKey = Buffer.from(lastKey);
    this.#file ??= openSync(join(this.#directory, tableName(this.#number)), 'w');
    writeFileSync(this.#file, block);
    const from = this.#written;
    this.#written += block.length;
    const headCrc = crc32(block.subarray(0, headBytes));
    const crc = headBytes === block.length ? headCrc : crc32(block);
    const handle = encodeNumbers(from, from + headBytes, this.#written, headCrc, crc, lastEntryCrcOf(block));
    this.#index.add('put', lastKey.subarray(0, INDEX_KEY_BYTES), handle);
  }

  /** Makes the content durable, but not the name. @returns no table if there are no entries. */
  finish(): readonly [SSTable] | readonly [] {
    this.#endBlock();
    const file = this.#file;
    if (file === undefined) return [];
    const { block, length } = this.#index.take();
    const index = block.subarray(0, length);
    writeFileSync(file, Buffer.concat([index, encodeNumbers(this.#written, crc32(index, this.#number >>> 0))]));
    fdatasyncSync(file);
    // A mount of an object store cannot read a file that is still open for writing.
    this.#closeFile();
    const table = new SSTable(this.#directory, this.#number);
    if (table.damage !== undefined) throw new StoreError('io', `${table.path} differs from what was written`);
    this.#isFinished = true;
    return [table];
  }

  /** Deletes the file unless it is finished. */
  close(): void {
    free(this.#block);
    const isBegun = this.#file !== undefined || this.#written > 0;
    this.#closeFile();
    if (isBegun && !this.#isFinished) rmSync(join(this.#directory, tableName(this.#number)));
  }

  #closeFile(): void {
    const file = this.#file;
    this.#file = undefined;
    if (file !== undefined) closeSync(file);
  }
}

export function lastEntryCrcOf(block: Buffer): number {
  return block.readUInt32LE(block.length - CHECKSUM_BYTES);
}

function encodeNumbers(...numbers: readonly number[]): Buffer {
  const bytes = Buffer.allocUnsafe(4 * numbers.length);
  for (const [i, number] of numbers.entries()) bytes.writeUInt32LE(number, 4 * i);
  return bytes;
}
