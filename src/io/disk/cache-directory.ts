import { readdirSync } from 'node:fs';
import { type FileHandle, mkdir, open, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { type CacheFiles, MAX_CHUNK_BYTES } from '../../lib/ports/cache-files.ts';
import { DIRECTORY_MODE } from './file-modes.ts';
import { SpareSpace } from './space/spare-space.ts';

/** A chunk's length and CRC-32. A length of zero ends the file, and has the last chunk's CRC. */
const HEADER_BYTES = 8;
const UNFINISHED = 'unfinished';

type Done = (failure: string | undefined) => void;

/** Cache files in a directory, which is created on demand. Each CRC also covers the chunks before it. */
export class CacheDirectory implements CacheFiles {
  readonly inherited: readonly string[];
  readonly #path: string;
  readonly #spareBytes: () => number;
  #mayHaveFiles: boolean;
  #queue: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  /**
   * The caller must hold the lock of the data directory, which is the parent of `path`.
   *
   * @param spareBytes as in `SpaceAccount`.
   */
  constructor(path: string, spareBytes: () => number) {
    this.#path = path;
    this.#spareBytes = spareBytes;
    this.inherited = namesIn(path);
    this.#mayHaveFiles = this.inherited.length > 0;
  }

  /** Deletes all files if the data needs their space. */
  tick(): void {
    if (!this.#mayHaveFiles || this.#spareBytes() >= 0) return;
    this.#mayHaveFiles = false;
    this.#enqueue(undefined, async () => {
      if (!this.#space().isShared) return;
      for (const name of namesIn(this.#path)) await rm(join(this.#path, name));
    });
  }

  #space(): SpareSpace {
    return new SpareSpace(this.#path, dirname(this.#path), this.#spareBytes);
  }

  read(name: string, accept: (chunk: Uint8Array) => boolean, done: Done): void {
    this.#enqueue(done, async () => {
      const file = await open(join(this.#path, name));
      try {
        for await (const chunk of chunksIn(file))
          if (this.#isClosed || !accept(chunk)) throw new Error('its format is unknown');
      } finally {
        await file.close();
      }
    });
  }

  write(name: string, bytes: number, chunks: Iterable<Uint8Array>, done: Done): void {
    const unfinished = join(this.#path, UNFINISHED);
    this.#enqueue(done, async () => {
      await mkdir(this.#path, { recursive: true, mode: DIRECTORY_MODE });
      this.#space().take(bytes);
      this.#mayHaveFiles = true;
      try {
        await writeFile(unfinished, this.#framed(chunks));
        await rename(unfinished, join(this.#path, name));
      } catch (error) {
        await rm(unfinished, { force: true });
        throw error;
      }
    });
  }

  delete(name: string): void {
    this.#enqueue(undefined, () => rm(join(this.#path, name)));
  }

  /** Abandons all operations. None calls back. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#queue;
  }

  *#framed(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
    let crc = 0;
    for (const chunk of chunks) {
      if (this.#isClosed) throw new Error('the node is stopping');
      crc = crc32(chunk, crc);
      yield Buffer.concat([headerOf(chunk.length, crc), chunk]);
    }
    yield headerOf(0, crc);
  }

  #enqueue(done: Done | undefined, operation: () => Promise<void>): void {
    const end: Done = failure => this.#isClosed || done?.(failure);
    this.#queue = this.#queue
      .then(() => (this.#isClosed ? undefined : operation()))
      .then(
        () => end(undefined),
        (error: Error) => end(error.message),
      );
  }
}

function namesIn(path: string): readonly string[] {
  try {
    return readdirSync(path);
  } catch {
    return [];
  }
}

function headerOf(length: number, crc: number): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(length, 0);
  header.writeUInt32LE(crc, 4);
  return header;
}

async function* chunksIn(file: FileHandle): AsyncGenerator<Uint8Array> {
  async function take(length: number): Promise<Buffer> {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(length));
    if (bytesRead < length) throw new Error('it ends early');
    return buffer;
  }
  for (let crc = 0, header = await take(HEADER_BYTES); !header.equals(headerOf(0, crc));) {
    const length = Math.min(header.readUInt32LE(0), MAX_CHUNK_BYTES);
    const bytes = await take(length + HEADER_BYTES);
    const chunk = bytes.subarray(0, length);
    crc = crc32(chunk, crc);
    if (!header.equals(headerOf(length, crc))) throw new Error('its checksum is wrong');
    yield chunk;
    header = bytes.subarray(length);
  }
}
