import { Crc64 } from './crc64.ts';
import { AUX, DATABASE, END, EXPIRY_MS, LIBRARY } from './file-items.ts';
import { RdbOutput } from './rdb-output.ts';
import { INDEX_FIELD, type SavedIndex } from './search-indexes.ts';

/** A longer part of a value is not copied as a whole. */
const CHUNK_BYTES = 256 << 10;

/** A key with its value, as a file stores it. */
export interface EncodedKey {
  readonly key: Uint8Array;
  /** Unix milliseconds; undefined for a key without expiry. */
  readonly expiryAtMs: number | undefined;
  /** The value's type byte. */
  readonly encoding: number;
  /** The value after the type byte. The parts must not change later. */
  readonly parts: readonly Uint8Array[];
}

/** Encodes an RDB file chunk by chunk. Databases may come in any order, and more than once. */
export class RdbFileOutput {
  readonly #checksum = new Crc64();
  readonly #short = new RdbOutput();
  /** The bytes before those in `#short`. */
  readonly #queued: Uint8Array[] = [];
  #db: number | undefined;

  constructor(version: number) {
    this.#short.raw(Buffer.from(`REDIS${String(version).padStart(4, '0')}`));
  }

  /** Whether the caller should `take` before it adds more. */
  get isFull(): boolean {
    return this.#queued.length > 0 || this.#short.length >= CHUNK_BYTES;
  }

  addAuxiliary(name: string, value: string): void {
    this.#short.u8(AUX);
    this.#short.string(Buffer.from(name));
    this.#short.string(Buffer.from(value));
  }

  addLibrary(code: Uint8Array): void {
    this.#short.u8(LIBRARY);
    this.#short.string(code);
  }

  addIndex(index: SavedIndex): void {
    this.addAuxiliary(INDEX_FIELD, JSON.stringify(index));
  }

  addKey(db: number, { key, expiryAtMs, encoding, parts }: EncodedKey): void {
    const out = this.#short;
    if (db !== this.#db) {
      out.u8(DATABASE);
      out.count(db);
      this.#db = db;
    }
    if (expiryAtMs !== undefined) {
      out.u8(EXPIRY_MS);
      out.littleEndian(Math.round(expiryAtMs), 8);
    }
    out.u8(encoding);
    out.string(key);
    for (const part of parts) this.addPart(part);
  }

  /** Continues the value of the last key. The part must not change later. */
  addPart(part: Uint8Array): void {
    if (part.length <= CHUNK_BYTES) return this.#short.raw(part);
    this.#queued.push(this.#takeShort());
    for (let at = 0; at < part.length; at += CHUNK_BYTES) this.#queued.push(part.subarray(at, at + CHUNK_BYTES));
  }

  /** The next bytes of the file, which may be none. */
  take(): Uint8Array {
    const chunk = this.#queued.shift() ?? this.#takeShort();
    this.#checksum.add(chunk);
    return chunk;
  }

  /** The last bytes of the file. Call this only while `isFull` is false. */
  finish(): Uint8Array {
    this.#short.u8(END);
    return Buffer.concat([this.take(), this.#checksum.value]);
  }

  #takeShort(): Buffer {
    const chunk = Buffer.from(this.#short.view());
    this.#short.reset();
    return chunk;
  }
}
