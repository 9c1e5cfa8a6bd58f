import { existsSync, renameSync, rmSync, statfsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeDirectory, replaceDurably } from '../disk/blocking-files.ts';
import { spaceIn } from '../disk/disk-space.ts';
import { formatFileName } from './archive-file.ts';
import { chainPathsIn, filesIn, newChainName } from './chain.ts';

/** What an archive on the file system of the data leaves free: this much, or a quarter of a small one. */
const RESERVED_BYTES = 1 << 30;
/** Most files of a quiet node are far smaller than the block that they take. */
const BLOCK_BYTES = 4 << 10;

export interface ArchiveOptions {
  /** This node's directory in `archive-dir`. */
  readonly path: string;
  readonly store: string;
  readonly retentionMs: number;
  /** By default half of the file system. */
  readonly maxBytes: number | undefined;
}

interface ChainUsage {
  bytes: number;
  lastMs: number | undefined;
}

/** The chains of one node, within the limits of age and size. The methods throw the system error. */
export class ArchiveDirectory {
  readonly maxBytes: number;
  readonly #options: ArchiveOptions;
  readonly #reservedBytes: number;
  /** By path, from old to new. */
  readonly #chains = new Map<string, ChainUsage>();

  /** Removes the bases that were never finished. */
  constructor(options: ArchiveOptions) {
    const { path, store } = options;
    this.#options = options;
    makeDirectory(path);
    const { totalBytes } = spaceIn(statfsSync(path));
    this.maxBytes = options.maxBytes ?? (totalBytes / 2 || Number.POSITIVE_INFINITY);
    this.#reservedBytes = statSync(path).dev === statSync(store).dev ? Math.min(RESERVED_BYTES, totalBytes / 4) : 0;
    this.#emptyTrash();
    for (const chain of chainPathsIn(path)) {
      const files = filesIn(chain);
      const bytes = files.reduce((sum, file) => sum + inBlocks(statSync(join(chain, formatFileName(file))).size), 0);
      const lastMs = files.at(-1)?.lastMs;
      if (lastMs === undefined) this.#remove(chain);
      else this.#chains.set(chain, { bytes, lastMs });
    }
  }

  get bytes(): number {
    return this.#chains.values().reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The newest chain whose base is complete. */
  get newest(): string | undefined {
    return [...this.#chains].findLast(([, { lastMs }]) => lastMs !== undefined)?.[0];
  }

  bytesOf(chain: string): number {
    return this.#chains.get(chain)!.bytes;
  }

  /** @returns the path of the new chain. */
  addChain(nowMs: number): string {
    const chain = join(this.#options.path, newChainName(nowMs, this.newest));
    makeDirectory(chain);
    this.#chains.set(chain, { bytes: 0, lastMs: undefined });
    return chain;
  }

  addFile(path: string, content: Uint8Array, lastMs: number | undefined): void {
    if (this.#reservedBytes > 0 && spaceIn(statfsSync(dirname(path))).freeBytes - content.length < this.#reservedBytes)
      throw new Error(
        `it shares a file system with data-dir, and leaves the last ${this.#reservedBytes} bytes to that`,
      );
    try {
      replaceDurably(path, content);
    } catch (error) {
      rmSync(`${path}.unfinished`, { force: true });
      throw error;
    }
    const usage = this.#chains.get(dirname(path))!;
    usage.bytes += inBlocks(content.length);
    usage.lastMs = lastMs;
  }

  /** Removes the oldest chains while a limit is exceeded, but only those before `kept`. */
  prune(nowMs: number, kept = this.newest): void {
    for (const [chain, { lastMs }] of this.#chains) {
      if (chain === kept || lastMs === undefined) return;
      if (this.bytes > this.maxBytes || lastMs < nowMs - this.#options.retentionMs) this.#remove(chain);
    }
  }

  /** Renames it first, because a part of a chain would look like damage. */
  #remove(chain: string): void {
    if (existsSync(chain)) renameSync(chain, this.#trash);
    this.#chains.delete(chain);
    this.#emptyTrash();
  }

  get #trash(): string {
    return join(this.#options.path, 'removal.unfinished');
  }

  #emptyTrash(): void {
    rmSync(this.#trash, { recursive: true, force: true });
  }
}

function inBlocks(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
}
