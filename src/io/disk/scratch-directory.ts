import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import type { ScratchFile, ScratchSpace } from '../../lib/ports/scratch-space.ts';
import type { SpaceAccount } from '../../lib/ports/space-account.ts';
import { totalLength } from '../../lib/sum.ts';

/** The files take at most this part of the space that would be spare without them. */
const MAX_SHARE = 1 / 4;
/** After a failed write there is no space for this long. */
const BACKOFF_MS = 60_000;
/** The main thread checksums this many bytes at a time. */
const CHUNK_BYTES = 4 << 20;

/** Scratch files in a directory, which is created on demand. Their checksums stay in memory. */
export class ScratchDirectory implements ScratchSpace {
  pendingBytes = 0;
  readonly #path: string;
  readonly #space: Pick<SpaceAccount, 'spareBytes'>;
  #usedBytes = 0;
  #failedUntilMs = 0;
  #lastNumber = 0;
  #isClosed = false;
  /** Each kind runs one at a time, which leaves threads of the pool for the WAL. */
  #transfers: Promise<unknown>;
  #deletions: Promise<unknown>;

  /** Deletes the files of an earlier process. The caller must hold the lock of the parent directory. */
  constructor(path: string, space: Pick<SpaceAccount, 'spareBytes'>) {
    this.#path = path;
    this.#space = space;
    this.#deletions = rm(path, { recursive: true, force: true }).catch(() => {});
    this.#transfers = this.#deletions;
  }

  get freeBytes(): number {
    const limitBytes = Math.max(0, MAX_SHARE * (this.#space.spareBytes + this.#usedBytes));
    return (performance.now() < this.#failedUntilMs ? 0 : limitBytes) - this.#usedBytes;
  }

  write(parts: readonly Uint8Array[]): ScratchFile {
    const path = join(this.#path, String(++this.#lastNumber));
    const bytes = totalLength(parts);
    this.#usedBytes += bytes;
    this.pendingBytes += bytes;
    const written = this.#after(this.#transfers, () => this.#write(path, parts, bytes));
    this.#transfers = written;
    return this.#handleOf(path, bytes, written);
  }

  /** @returns the checksum; undefined after a failure. */
  async #write(path: string, parts: readonly Uint8Array[], bytes: number): Promise<number | undefined> {
    try {
      await mkdir(this.#path, { recursive: true });
      await writeFile(path, parts);
      return await checksumOf(parts);
    } catch {
      this.#failedUntilMs = performance.now() + BACKOFF_MS;
      return undefined;
    } finally {
      this.pendingBytes -= bytes;
    }
  }

  /** Separate from `write`, whose closures retain the content. */
  #handleOf(path: string, bytes: number, written: Promise<number | undefined>): ScratchFile {
    const read = async (): Promise<Buffer | undefined> => {
      const content = await readFile(path);
      return (await checksumOf([content])) === (await written) ? content : undefined;
    };
    return {
      read: done => {
        this.#transfers = this.#after(this.#transfers, read).then(content => {
          setImmediate(() => this.#isClosed || done(content));
        });
      },
      delete: () => {
        this.#usedBytes -= bytes;
        this.#deletions = this.#after(Promise.all([this.#deletions, written]), () => rm(path));
      },
    };
  }

  /** Resolves with undefined if the operation fails, or the directory is closed first. */
  #after<T>(previous: Promise<unknown>, operation: () => Promise<T>): Promise<T | undefined> {
    return previous.then(() => (this.#isClosed ? undefined : operation())).catch(() => undefined);
  }

  /** Leaves the files to the next process, because deleting gigabytes would delay the exit. No read calls back. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#transfers, this.#deletions]);
  }
}

async function checksumOf(parts: readonly Uint8Array[]): Promise<number> {
  let sum = 0;
  for (const part of parts)
    for (let at = 0; at < part.length; at += CHUNK_BYTES) {
      if (at > 0) await nextIteration();
      sum = crc32(part.subarray(at, at + CHUNK_BYTES), sum);
    }
  return sum;
}
