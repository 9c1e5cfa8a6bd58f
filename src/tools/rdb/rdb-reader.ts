import { createReadStream } from 'node:fs';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { Crc64 } from '../../protocol/rdb/crc64.ts';
import { MissingBytesError, RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import { RdbInput } from '../../protocol/rdb/rdb-input.ts';

/** Reads an RDB file or `DUMP` payload from a stream of chunks. It buffers one chunk, or one longer string. */
export class RdbReader {
  readonly #chunks: AsyncIterator<Buffer> | Iterator<Buffer>;
  readonly #input = new RdbInput(NO_BYTES, true);
  #window = NO_BYTES;
  /** Bytes before the window. */
  #consumed = 0;
  readonly #checksum = new Crc64();
  /** The offset in the window up to which the checksum is computed. */
  #checked = 0;
  readonly #hasChunk: () => boolean;
  /** The path of the input, if that is a regular file. Setting it enables `lookAhead`. */
  path: string | undefined;

  /** @param hasChunk for a live stream: whether the next chunk has arrived. Only a needed one is waited for. */
  constructor(chunks: AsyncIterable<Buffer> | Iterable<Buffer>, hasChunk = () => true) {
    this.#hasChunk = hasChunk;
    this.#chunks = Symbol.asyncIterator in chunks ? chunks[Symbol.asyncIterator]() : chunks[Symbol.iterator]();
  }

  /** The bytes consumed; after an error, the offset of the unreadable item. */
  get offset(): number {
    return this.#consumed + this.#input.at;
  }

  /** The checksum of what has been read. */
  get checksum(): Buffer {
    this.#check();
    return this.#checksum.value;
  }

  /** Calls `read` on the input, and retries from the same offset while bytes are missing. @throws RdbFormatError */
  async read<T>(read: (input: RdbInput) => T): Promise<T> {
    for (;;) {
      const start = this.#input.at;
      try {
        return read(this.#input);
      } catch (error) {
        this.#input.at = start;
        if (!(error instanceof MissingBytesError) || !(await this.#fill(error.missing))) throw error;
      }
    }
  }

  /** Repeats `read` while buffered bytes suffice: at least once, at most `limit` times. */
  async readSome<T>(limit: number, read: (input: RdbInput) => T): Promise<readonly T[]> {
    const found: T[] = [];
    await this.readWhile(input => found.push(read(input)) < limit);
    return found;
  }

  /** Repeats `read` while it returns true and buffered bytes suffice, but at least once. */
  async readWhile(read: (input: RdbInput) => boolean): Promise<void> {
    for (let continues = await this.read(read); continues;) {
      const start = this.#input.at;
      try {
        continues = read(this.#input);
      } catch (error) {
        // The next call reports the error or fetches more bytes.
        if (!(error instanceof RdbFormatError)) throw error;
        this.#input.at = start;
        break;
      }
    }
  }

  /** Reads what follows with a second reader, and leaves this one where it is. Requires `path`. */
  async lookAhead<T>(read: (reader: RdbReader) => Promise<T>): Promise<T> {
    const chunks = createReadStream(this.path!, { start: this.offset, highWaterMark: 1 << 20 });
    try {
      return await read(new RdbReader(chunks));
    } finally {
      chunks.destroy();
    }
  }

  /** The next `count` bytes, or fewer if the input ends before. Does not consume them. */
  async peek(count: number): Promise<Buffer> {
    const missing = count - (this.#window.length - this.#input.at);
    if (missing > 0) await this.#fill(missing);
    return this.#window.subarray(this.#input.at, this.#input.at + count);
  }

  /**
   * Fetches at least `missing` bytes, and at least doubles the buffer: a long item is parsed again on each retry, which
   * would otherwise take quadratic time.
   *
   * @returns false if the input ends first.
   */
  async #fill(missing: number): Promise<boolean> {
    this.#check();
    const rest = this.#window.subarray(this.#input.at);
    const chunks = [rest];
    let got = 0;
    while (got < missing || (got < rest.length && this.#hasChunk())) {
      const next = await this.#chunks.next();
      if (next.done) break;
      chunks.push(next.value);
      got += next.value.length;
    }
    this.#consumed += this.#input.at;
    this.#window = Buffer.concat(chunks);
    this.#checked = 0;
    this.#input.open(this.#window);
    return got >= missing;
  }

  #check(): void {
    this.#checksum.add(this.#window, this.#checked, this.#input.at);
    this.#checked = this.#input.at;
  }
}
