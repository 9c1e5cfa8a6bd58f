import { existsSync, renameSync, rmSync, statfsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { assert } from '../../lib/assert.ts';
import { sum } from '../../lib/sum.ts';
import { makeDirectory, replaceDurably } from '../disk/blocking-files.ts';
import { spaceIn } from '../disk/disk-space.ts';
import { SpareSpace } from '../disk/space/spare-space.ts';
import { formatFileName } from './archive-file.ts';
import { chainPathsIn, filesIn, newChainName } from './chain.ts';
import { pinnedChainsIn } from './pins.ts';

/** An archive keeps what it takes, so beside the data it also leaves this much free, or a quarter of a small volume. */
const RESERVED_BYTES = 1 << 30;
const RESERVED_INODES = 1 << 16;
/** The size limit never leaves less than this share of itself. */
const MIN_KEPT_SHARE = 1 / 8;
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
  /** The number of files with timestamps, and the last timestamp in the first of them. */
  logFiles: number;
  completedMs: number | undefined;
}

/** The chains of one node, within the limits of age and size. The methods throw the system error. */
export class ArchiveDirectory {
  readonly maxBytes: number;
  /** Half of the inodes. On ext4, small files would use up all of them in a quarter of the space. */
  readonly maxLogFiles: number;
  readonly #options: ArchiveOptions;
  #space: SpareSpace | undefined;
  /** By path, from old to new. */
  readonly #chains = new Map<string, ChainUsage>();

  /** Removes the bases that were never finished. */
  constructor(options: ArchiveOptions) {
    const { path } = options;
    this.#options = options;
    makeDirectory(path);
    const stats = statfsSync(path);
    this.maxBytes = options.maxBytes ?? (spaceIn(stats).totalBytes / 2 || Number.POSITIVE_INFINITY);
    // A file system without a fixed number of inodes reports 0, or fewer than are free.
    this.maxLogFiles = Math.max(stats.files, stats.ffree) / 2 || Number.POSITIVE_INFINITY;
    this.#emptyTrash();
    for (const chain of chainPathsIn(path)) {
      const files = filesIn(chain);
      const bytes = sum(files.map(file => inBlocks(statSync(join(chain, formatFileName(file))).size)));
      const times = files.flatMap(({ lastMs }) => lastMs ?? []);
      if (times.length === 0) this.#remove(chain);
      else this.#chains.set(chain, { bytes, logFiles: times.length, completedMs: times[0] });
    }
  }

  get bytes(): number {
    return sum([...this.#chains.values()].map(({ bytes }) => bytes));
  }

  /** About the oldest moment that can be restored. */
  get firstMs(): number | undefined {
    return this.#chains.values().next().value?.completedMs;
  }

  /** The newest chain whose base is complete. */
  get newest(): string | undefined {
    return [...this.#chains].findLast(([, { logFiles }]) => logFiles > 0)?.[0];
  }

  usageOf(chain: string): Readonly<ChainUsage> {
    return this.#chains.get(chain)!;
  }

  /** @returns the path of the new chain. */
  addChain(nowMs: number): string {
    const chain = join(this.#options.path, newChainName(nowMs, this.newest));
    assert(chain > (this.newest ?? ''), 'Cannot add a chain: its name sorts before the newest');
    makeDirectory(chain);
    this.#chains.set(chain, { bytes: 0, logFiles: 0, completedMs: undefined });
    return chain;
  }

  /** Call this before each step. @param spareBytes as in `SpaceAccount`. */
  allow(spareBytes: number): void {
    this.#space = new SpareSpace(this.#options.path, this.#options.store, () => spareBytes);
  }

  addFile(path: string, content: Uint8Array, lastMs: number | undefined): void {
    const usage = this.#chains.get(dirname(path));
    assert(usage !== undefined, 'Cannot add a file: its chain has been removed');
    assert(!existsSync(path), 'Cannot add a file: it exists, and files never change');
    assert(lastMs !== undefined || usage.logFiles === 0, 'Cannot add to a base: changes follow it already');
    if (this.#space!.isShared) requireMargin(dirname(path), content.length);
    this.#space!.take(content.length);
    try {
      replaceDurably(path, content);
    } catch (error) {
      rmSync(`${path}.unfinished`, { force: true });
      throw error;
    }
    usage.bytes += inBlocks(content.length);
    if (lastMs !== undefined) usage.logFiles++;
    usage.completedMs ??= lastMs;
  }

  /**
   * Removes the oldest chains while a limit is exceeded, but only those before `kept`. A chain ages from the start of the
   * next one, and makes room only for chains of some size. Otherwise a node that returns empty would remove the only
   * copy of its data. A pinned chain stays, and does not count.
   *
   * @returns whether it has removed one that the retention would have kept.
   */
  prune(nowMs: number, kept = this.newest): boolean {
    const pinned = pinnedChainsIn(this.#options.path, nowMs);
    const total = (field: 'bytes' | 'logFiles'): number =>
      sum([...this.#chains].map(([chain, usage]) => (pinned.has(chain) ? 0 : usage[field])));
    const chains = [...this.#chains];
    let isEarly = false;
    for (const [i, [chain, { bytes }]] of chains.entries()) {
      const replacedMs = chains[i + 1]?.[1].completedMs;
      if (chain === kept || replacedMs === undefined) break;
      if (pinned.has(chain)) continue;
      const isTooLarge = total('bytes') > this.maxBytes && total('bytes') - bytes >= MIN_KEPT_SHARE * this.maxBytes;
      const isRetained = replacedMs >= nowMs - this.#options.retentionMs;
      if (isRetained && !isTooLarge && total('logFiles') <= this.maxLogFiles) break;
      this.#remove(chain);
      isEarly ||= isRetained;
    }
    return isEarly;
  }

  /** Renames it first, because a part of a chain would look like damage. */
  #remove(chain: string): void {
    assert(chain !== this.newest, 'Cannot remove a chain: it is the newest complete one');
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

function requireMargin(directory: string, neededBytes: number): void {
  const stats = statfsSync(directory);
  const { totalBytes, freeBytes } = spaceIn(stats);
  const [bytes, inodes] = [
    Math.min(RESERVED_BYTES, totalBytes / 4),
    Math.min(RESERVED_INODES, Math.floor(stats.files / 4)),
  ];
  if ((totalBytes > 0 && freeBytes - neededBytes < bytes) || stats.ffree < inodes)
    throw new Error(
      `it shares its free space with data-dir, and leaves that the last ${bytes} bytes and ${inodes} inodes`,
    );
}

function inBlocks(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
}
