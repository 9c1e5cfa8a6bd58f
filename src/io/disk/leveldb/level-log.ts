import { closeSync, openSync, readSync } from 'node:fs';
import { crc32c, maskCrc } from '../crc32c.ts';

/**
 * LevelDB's format of logs and manifests (its doc/log_format.md): blocks of 32 KiB with fragments of records,
 *
 *     masked CRC-32C of all that follows (4 bytes) · length (2) · kind (1) · bytes
 *
 * A record is either one `full` fragment, or a `first` fragment to the end of its block, `middle` fragments that fill
 * theirs, and a `last` one. Fewer than 7 bytes at the end of a block are padding.
 */
const BLOCK_BYTES = 32 << 10;
const HEADER_BYTES = 7;
const KIND = { full: 1, first: 2, middle: 3, last: 4 } as const;

export interface LogReading {
  /** Whether a record found after damaged bytes is plausible. `head` holds up to its first `HEAD_BYTES`. */
  mayBegin(head: Buffer): boolean;
  /** Receives each intact record before the first damage. */
  take(record: Buffer): void;
}

export const HEAD_BYTES = 12;

/**
 * The condition of a log.
 *
 * - `torn`: no intact record follows the damage at `at`. A power cut before the last record was durable looks like
 *   this, and so does a wrong bit in the last record.
 * - `broken`: an intact record follows the damage at `at`. It was written later, so something that had been durable is
 *   lost.
 */
export type LogEnd = { readonly end: 'intact' } | { readonly end: 'torn' | 'broken'; readonly at: number };

/**
 * Reads a log as LevelDB does, but reports zeros and a length past the end of the file, which LevelDB skips silently.
 *
 * @param isAfterTear whether an earlier log has a torn tail, in which case any intact record makes this one `broken`.
 */
export function readLog(path: string, reading: LogReading, isAfterTear = false): LogEnd {
  const file = openSync(path, 'r');
  try {
    return new LogScan(file, reading, isAfterTear).run();
  } finally {
    closeSync(file);
  }
}

/** A log of one short record. */
export function encodeRecord(record: Buffer): Buffer {
  const log = Buffer.concat([Buffer.alloc(HEADER_BYTES, KIND.full), record]);
  log.writeUInt16LE(record.length, 4);
  log.writeUInt32LE(maskCrc(crc32c(log, 6)), 0);
  return log;
}

class LogScan {
  readonly #file: number;
  readonly #reading: LogReading;
  readonly #block = Buffer.allocUnsafeSlow(BLOCK_BYTES);
  /** Position of the first damage. */
  #damagedAt: number | undefined;
  /** The record being reassembled. */
  #partial: { readonly at: number; readonly parts: Buffer[]; bytes: number } | undefined;
  #isBroken = false;

  constructor(file: number, reading: LogReading, isAfterTear: boolean) {
    this.#file = file;
    this.#reading = reading;
    this.#damagedAt = isAfterTear ? 0 : undefined;
  }

  run(): LogEnd {
    for (let at = 0; !this.#isBroken; at += BLOCK_BYTES) {
      const length = readSync(this.#file, this.#block, 0, BLOCK_BYTES, at);
      this.#readBlock(at, length);
      if (length < BLOCK_BYTES) break;
    }
    if (this.#partial !== undefined) this.#recordDamage(this.#partial.at);
    if (this.#damagedAt === undefined) return { end: 'intact' };
    return { end: this.#isBroken ? 'broken' : 'torn', at: this.#damagedAt };
  }

  #readBlock(blockAt: number, length: number): void {
    let at = 0;
    while (length - at >= HEADER_BYTES && !this.#isBroken) {
      if (!this.#isIntact(at, length)) {
        this.#recordDamage(blockAt + at);
        at = this.#nextBeginning(at + 1, length);
        continue;
      }
      const from = at + HEADER_BYTES;
      const end = from + this.#lengthAt(at);
      this.#take(this.#block[at + 6]!, blockAt + at, this.#block.subarray(from, end));
      at = end;
    }
    // The rest of a full block is padding; the rest of the file is an unfinished header.
    if (length < BLOCK_BYTES && at < length) this.#recordDamage(blockAt + at);
  }

  #take(kind: number, at: number, bytes: Buffer): void {
    const isBeginning = kind === KIND.full || kind === KIND.first;
    // LevelDB writes an empty `first` fragment at the end of a block that has no space for more. It does not begin a
    // record.
    if (isBeginning && this.#partial !== undefined && this.#partial.bytes > 0) this.#recordDamage(this.#partial.at);
    if (isBeginning) this.#partial = { at, parts: [], bytes: 0 };
    const begun = this.#partial;
    if (begun === undefined) return this.#recordDamage(at);
    begun.parts.push(Buffer.from(bytes));
    begun.bytes += bytes.length;
    if (kind === KIND.first || kind === KIND.middle) return;
    this.#partial = undefined;
    if (this.#damagedAt === undefined) this.#reading.take(Buffer.concat(begun.parts));
    else this.#isBroken = true;
  }

  /** Records damage. If a record is incomplete, the damage starts at that record. */
  #recordDamage(at: number): void {
    this.#damagedAt ??= this.#partial?.at ?? at;
    this.#partial = undefined;
  }

  #lengthAt(at: number): number {
    return this.#block.readUInt16LE(at + 4);
  }

  #isIntact(at: number, length: number): boolean {
    const kind = this.#block[at + 6]!;
    const end = at + HEADER_BYTES + this.#lengthAt(at);
    if (kind < KIND.full || kind > KIND.last || end > length) return false;
    return maskCrc(crc32c(this.#block, at + 6, end)) === this.#block.readUInt32LE(at);
  }

  /** After damage, lengths cannot be trusted: the next intact record of this block may begin at any byte. */
  #nextBeginning(from: number, length: number): number {
    for (let at = from; length - at >= HEADER_BYTES; at++) {
      const kind = this.#block[at + 6]!;
      if (kind !== KIND.full && kind !== KIND.first) continue;
      const head = this.#block.subarray(
        at + HEADER_BYTES,
        at + HEADER_BYTES + Math.min(HEAD_BYTES, this.#lengthAt(at)),
      );
      if (this.#reading.mayBegin(head) && this.#isIntact(at, length)) return at;
    }
    return length;
  }
}
