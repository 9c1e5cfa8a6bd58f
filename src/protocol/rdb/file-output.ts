import { FEED_FIELD, type SavedFeed } from './change-feeds.ts';
import { ChunkedOutput } from './chunked-output.ts';
import { Crc64 } from './crc64.ts';
import { AUX, DATABASE, END, EXPIRY_MS, LIBRARY } from './file-items.ts';
import { INDEX_FIELD, type SavedIndex } from './search-indexes.ts';

/** Receives a stream of keys with their values in RDB format. */
export interface KeyOutput {
  /** @param expiryAtMs Unix milliseconds. @param encoding the value's type byte. */
  beginKey(db: number, key: Uint8Array, expiryAtMs: number | undefined, encoding: number): void;
  /** Takes the value of the last key, after its type byte. */
  readonly value: ChunkedOutput;
  /** Must be shown each part of a module's value, and may be shown those of other values. */
  inspect?(part: Uint8Array): void;
  /** The last key is a stream with a padded backlen (`backlen.ts`). */
  markPadded?(): void;
}

/** Encodes an RDB file chunk by chunk. Databases may come in any order, and more than once. */
export class RdbFileOutput implements KeyOutput {
  readonly value = new ChunkedOutput();
  readonly #checksum = new Crc64();
  #db: number | undefined;

  constructor(version: number) {
    this.value.raw(Buffer.from(`REDIS${String(version).padStart(4, '0')}`));
  }

  addAuxiliary(name: string, value: string): void {
    this.value.u8(AUX);
    this.value.string(Buffer.from(name));
    this.value.string(Buffer.from(value));
  }

  addLibrary(code: Uint8Array): void {
    this.value.u8(LIBRARY);
    this.value.string(code);
  }

  addFeed(feed: SavedFeed): void {
    this.addAuxiliary(FEED_FIELD, JSON.stringify(feed));
  }

  addIndex(index: SavedIndex): void {
    this.addAuxiliary(INDEX_FIELD, JSON.stringify(index));
  }

  beginKey(db: number, key: Uint8Array, expiryAtMs: number | undefined, encoding: number): void {
    const out = this.value;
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
  }

  /** The next bytes of the file, which may be none. */
  take(): Uint8Array {
    const chunk = this.value.take();
    this.#checksum.add(chunk);
    return chunk;
  }

  /** The last bytes of the file. Call this only while `value.isFull` is false. */
  finish(): Uint8Array {
    this.value.u8(END);
    return Buffer.concat([this.take(), this.#checksum.value]);
  }
}
