import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextIteration } from 'node:timers/promises';

const SEGMENT_BYTES = 64 << 20;
const CHUNK_BYTES = 256 << 10;

interface Segment {
  readonly fd: number;
  written: number;
  read: number;
}

/** The spool's files cannot be written. */
export class SpoolError extends Error {
  override readonly name = 'SpoolError';
}

/** The spool was discarded while it was being read. */
export class DiscardedError extends Error {
  override readonly name = 'DiscardedError';
}

/**
 * A FIFO of bytes in temporary files, between a fast writer and one slow reader. The files have no names, so a crash
 * leaves nothing behind, and each is freed once it has been read.
 */
export class Spool implements AsyncIterable<Buffer> {
  readonly #directory: string;
  readonly #segments: Segment[] = [];
  #state: 'open' | 'ended' | 'discarded' = 'open';
  #wakeReader: (() => void) | undefined;
  /** Bytes written but not yet read. */
  byteLength = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** @throws SpoolError */
  write(bytes: Buffer): void {
    if (this.#state !== 'open' || bytes.length === 0) return;
    try {
      const last = this.#segments.at(-1);
      const segment = last !== undefined && last.written < SEGMENT_BYTES ? last : this.#addSegment();
      for (let at = 0; at < bytes.length;)
        at += writeSync(segment.fd, bytes, at, bytes.length - at, segment.written + at);
      segment.written += bytes.length;
    } catch (error) {
      throw new SpoolError(`cannot write a temporary file in ${this.#directory}: ${(error as Error).message}`);
    }
    this.byteLength += bytes.length;
    this.#wakeReader?.();
  }

  #addSegment(): Segment {
    const path = join(this.#directory, `coterie-spool-${randomUUID()}`);
    const segment = { fd: openSync(path, 'wx+', 0o600), written: 0, read: 0 };
    this.#segments.push(segment);
    unlinkSync(path);
    return segment;
  }

  /** The reader's iteration ends after the bytes written so far. */
  end(): void {
    if (this.#state === 'open') this.#state = 'ended';
    this.#wakeReader?.();
  }

  /** Frees the files. The reader gets a `DiscardedError`. */
  discard(): void {
    this.#state = 'discarded';
    for (const { fd } of this.#segments.splice(0)) closeSync(fd);
    this.byteLength = 0;
    this.#wakeReader?.();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for (;;) {
      // A reader that never waits for I/O would starve the writer.
      await nextIteration();
      if (this.#state === 'discarded') throw new DiscardedError();
      if (this.byteLength > 0) yield this.#take();
      else if (this.#state === 'ended') return;
      else
        await new Promise<void>(resolve => {
          this.#wakeReader = resolve;
        });
    }
  }

  /** Reads an ended spool from its start without consuming it. Call this before the iteration. */
  async *preview(): AsyncGenerator<Buffer> {
    for (const { fd, written } of [...this.#segments])
      for (let at = 0; at < written;) {
        await nextIteration();
        if (this.#state === 'discarded') throw new DiscardedError();
        const chunk = readChunk(fd, at, written);
        at += chunk.length;
        yield chunk;
      }
  }

  #take(): Buffer {
    const segment = this.#segments[0]!;
    const chunk = readChunk(segment.fd, segment.read, segment.written);
    segment.read += chunk.length;
    this.byteLength -= chunk.length;
    if (segment.read === segment.written && segment.written >= SEGMENT_BYTES) closeSync(this.#segments.shift()!.fd);
    return chunk;
  }
}

function readChunk(fd: number, from: number, end: number): Buffer {
  const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, end - from));
  return chunk.subarray(0, readSync(fd, chunk, 0, chunk.length, from));
}
