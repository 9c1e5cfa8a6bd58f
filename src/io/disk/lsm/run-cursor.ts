import { crc32 } from 'node:zlib';
import { bisect } from '../../../lib/bisect.ts';
import { free, NO_BYTES } from '../../../lib/own-bytes.ts';
import { BlockReader, CHECKSUM_BYTES, endOfEntry } from '../batch-block.ts';
import { readInto } from '../blocking-files.ts';
import { isUnreadable } from '../disk-failure.ts';
import type { DeletedRanges } from './deleted-ranges.ts';
import type { Run } from './manifest.ts';
import {
  BLOCK_BYTES,
  type BlockHandle,
  DamagedTable,
  INDEX_KEY_BYTES,
  lastEntryCrcOf,
  type SSTable,
} from './sstable.ts';

/**
 * Reads the entries of a run in key order, except those that a range deletion hides. Call `seek` first. The methods
 * throw `DamagedTable` or the system error.
 */
export class RunCursor {
  /** The current entry; undefined at the end. A large one lacks its value: see `whole`. */
  head: BlockReader | undefined;
  readonly #run: Run;
  /** Those of the run that have blocks. */
  readonly #tables: readonly SSTable[];
  readonly #deleted: DeletedRanges;
  #tableIndex = 0;
  #blockIndex = 0;
  #handle!: BlockHandle;
  /** No earlier range hides a later entry of the current table. */
  #rangeIndex = 0;
  /** In a damaged block, the offsets of the remaining entries. */
  #salvaged: number[] | undefined;
  #buffer = Buffer.allocUnsafeSlow(BLOCK_BYTES);

  constructor(run: Run, deleted: DeletedRanges) {
    this.#run = run;
    this.#tables = run.tables.filter(table => table.blockCount > 0);
    this.#deleted = deleted;
  }

  get table(): SSTable {
    return this.#tables[this.#tableIndex]!;
  }

  /** The run from the current entry on; undefined at the end. */
  get rest(): Run | undefined {
    if (this.head === undefined) return undefined;
    return { ...this.#run, tables: this.#tables.slice(this.#tableIndex), start: this.#handle.from + this.head.at };
  }

  /** Moves to the first entry whose key is not less than this one. */
  seek(key: Uint8Array): void {
    const prefix = key.subarray(0, INDEX_KEY_BYTES);
    const tables = this.#tables;
    const index = bisect(tables.length, i => tables[i]!.lastKeyOf(tables[i]!.blockCount - 1).compare(prefix) >= 0);
    this.#enterTable(index, key);
    this.#skipHidden();
  }

  next(): void {
    if (!this.#nextInTable()) this.#enterTable(this.#tableIndex + 1, NO_BYTES);
    this.#skipHidden();
  }

  /** The current entry with its value. Valid until the cursor moves. */
  whole(): BlockReader {
    const head = this.head!;
    if (head.end < head.bytes.length) return head;
    const entry = this.#read(this.#handle.to);
    entry.next();
    if (!this.#matches(entry, this.#handle.crc)) entry.markDamaged();
    return entry;
  }

  close(): void {
    free(this.#buffer);
  }

  #skipHidden(): void {
    for (let head = this.head; head !== undefined; head = this.head) {
      const range = this.#deleted.all[this.#rangeIndex];
      if (range === undefined || head.compareKey(range.from) < 0) return;
      if (head.compareKey(range.to) >= 0) this.#rangeIndex = this.#deleted.indexFrom(head.key);
      else if (range.at <= this.table.number) this.#rangeIndex++;
      // The next table may be newer than the deletion.
      else if (!this.#advanceTo(range.to)) this.#enterTable(this.#tableIndex + 1, NO_BYTES);
    }
  }

  /** Moves to the key in this table or a later one. */
  #enterTable(index: number, key: Uint8Array): void {
    this.#rangeIndex = 0;
    for (this.#tableIndex = index; this.#tableIndex < this.#tables.length; this.#tableIndex++) {
      const { table } = this;
      const start = table === this.#run.tables[0] ? this.#run.start : 0;
      const firstBlock = start === 0 ? 0 : bisect(table.blockCount, i => table.block(i).to > start);
      let hasEntry = this.#enterBlock(Math.max(firstBlock, this.#blockOf(key)));
      while (hasEntry && this.#handle.from + this.head!.end + CHECKSUM_BYTES <= start) hasEntry = this.#nextInTable();
      if (hasEntry && this.#advanceTo(key)) return;
    }
    this.head = undefined;
    this.#resizeBuffer(0);
  }

  /** The first block of the current table that may have this key or a greater one. */
  #blockOf(key: Uint8Array): number {
    const [{ table }, prefix] = [this, key.subarray(0, INDEX_KEY_BYTES)];
    return bisect(table.blockCount, i => table.lastKeyOf(i).compare(prefix) >= 0);
  }

  /** This and the next two methods return false at the end of the table. */
  #advanceTo(key: Uint8Array): boolean {
    const block = this.#blockOf(key);
    let hasEntry = block <= this.#blockIndex || this.#enterBlock(block);
    while (hasEntry && this.head!.compareKey(key) < 0) hasEntry = this.#nextInTable();
    return hasEntry;
  }

  #nextInTable(): boolean {
    return this.#nextInBlock() || this.#enterBlock(this.#blockIndex + 1);
  }

  #enterBlock(index: number): boolean {
    const { table } = this;
    for (this.#blockIndex = index; this.#blockIndex < table.blockCount; this.#blockIndex++) {
      this.#handle = table.block(this.#blockIndex);
      const head = this.#read(this.#handle.headEnd);
      this.#salvaged = this.#matches(head, this.#handle.headCrc)
        ? undefined
        : salvage(head, this.#previousKey(), table.lastKeyOf(this.#blockIndex));
      if (this.#nextInBlock()) return true;
    }
    return false;
  }

  #nextInBlock(): boolean {
    if (this.#salvaged === undefined) return this.head!.next();
    const at = this.#salvaged.shift();
    if (at !== undefined) this.head!.seek(at);
    return at !== undefined;
  }

  /** The index key of the previous block. */
  #previousKey(): Uint8Array {
    if (this.#blockIndex > 0) return this.table.lastKeyOf(this.#blockIndex - 1);
    const table = this.#tables[this.#tableIndex - 1];
    return table?.lastKeyOf(table.blockCount - 1) ?? NO_BYTES;
  }

  /** Reads the current block up to an offset in the file. */
  #read(to: number): BlockReader {
    const length = to - this.#handle.from;
    this.#resizeBuffer(length);
    this.head = new BlockReader({ block: this.#buffer, length });
    try {
      readInto(this.head.bytes, this.table.path, this.#handle.from);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      // No checksum matches these.
      this.head.bytes.fill(0);
    }
    return this.head;
  }

  #resizeBuffer(neededBytes: number): void {
    const bytes = Math.max(neededBytes, BLOCK_BYTES);
    if (bytes === this.#buffer.length) return;
    const buffer = Buffer.allocUnsafeSlow(bytes);
    free(this.#buffer);
    this.#buffer = buffer;
  }

  #matches({ bytes }: BlockReader, crc: number): boolean {
    const { from, to, lastEntryCrc } = this.#handle;
    const isOther = lastEntryCrc !== undefined && bytes.length === to - from && lastEntryCrcOf(bytes) !== lastEntryCrc;
    if (!isOther && crc32(bytes) === crc) return true;
    if (this.table.damage === undefined) throw new DamagedTable(this.table);
    return false;
  }
}

/**
 * Finds the usable entries of a block whose checksum is wrong. A damaged one is marked as such, and kept if its key is
 * in order, so that it hides older versions.
 *
 * @param previousKey the index key of the previous block.
 * @param lastKey that of this block.
 * @returns their offsets, in order.
 */
function salvage(entry: BlockReader, previousKey: Uint8Array, lastKey: Uint8Array): number[] {
  const { bytes } = entry;
  const usable: number[] = [];
  /** Since the last intact entry. */
  const damaged: { readonly at: number; readonly key: Buffer }[] = [];
  const keepDamagedIf = (precedesNext: (key: Buffer) => boolean): void => {
    for (const { at, key } of damaged.splice(0)) {
      if (!precedesNext(key) || key.subarray(0, INDEX_KEY_BYTES).compare(previousKey) <= 0) continue;
      usable.push(at);
      previousKey = key;
    }
  };
  for (let at = 0; (endOfEntry(bytes, at) ?? Number.POSITIVE_INFINITY) <= bytes.length; at += entry.byteLength) {
    entry.seek(at);
    if (entry.isIntact) {
      // It may be from another table.
      if (entry.compareKey(previousKey) <= 0 || entry.key.subarray(0, INDEX_KEY_BYTES).compare(lastKey) > 0) continue;
      keepDamagedIf(key => key.compare(entry.key) < 0);
      usable.push(at);
      previousKey = entry.key;
    } else {
      entry.markDamaged();
      damaged.push({ at, key: entry.key });
    }
  }
  keepDamagedIf(key => key.compare(lastKey) <= 0);
  return usable;
}
