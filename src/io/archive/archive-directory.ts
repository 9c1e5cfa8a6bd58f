import { existsSync, renameSync, rmSync, statfsSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { assert } from '../../lib/assert.ts';
import { sum } from '../../lib/sum.ts';
import { makeDirectory, replaceDurably } from '../disk/blocking-files.ts';
import { spaceIn } from '../disk/disk-space.ts';
import { SpareSpace } from '../disk/space/spare-space.ts';
import { type FileName, formatFileName } from './archive-file.ts';
import { Chain, chainPathsIn, filesIn, newChainName } from './chain.ts';
import { NodeHistory } from './node-history.ts';
import { pinnedChainsIn, shiftPins } from './pins.ts';

/** An archive keeps what it takes, so beside the data it also leaves this much free, or a quarter of a small volume. */
const RESERVED_BYTES = 1 << 30;
const RESERVED_INODES = 1 << 16;
/** The size limit never leaves less than this share of itself. */
const MIN_KEPT_SHARE = 1 / 8;
/** Most files of a quiet node are far smaller than the block that they take. */
const BLOCK_BYTES = 4 << 10;
/** A shorter jump of the clock is not worth renaming the pins. */
const MIN_JUMP_MS = 60_000;

export interface ArchiveOptions {
  /** This node's directory in `archive-dir`. */
  readonly path: string;
  readonly store: string;
  readonly retentionMs: number;
  /** By default half of the file system. */
  readonly maxBytes: number | undefined;
  /** The beginning of the ID of a cluster that the operator has replaced with this one, which inherits its archive. */
  readonly replacedCluster?: string | undefined;
}

interface ChainUsage {
  bytes: number;
  /** The number of files with timestamps, and the last timestamp in the first of them. */
  logFiles: number;
  completedMs: number | undefined;
  lastMs: number | undefined;
  /** The time between those two for which the node was running, with a steady clock. */
  runningMs: number;
}

/** The history of the node that owns this directory, as its files show it now. @throws the system error */
export function historyIn(directory: string): NodeHistory {
  const paths = existsSync(directory) ? chainPathsIn(directory) : [];
  return new NodeHistory(
    basename(directory),
    paths.map(path => new Chain(path)),
  );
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
  /** Undefined if it has to be looked up. */
  #first: { readonly ms: number | undefined } | undefined;

  /** Removes the bases that were never finished. @param foreign as in `NodeHistory`. */
  constructor(options: ArchiveOptions, foreign: readonly Chain[]) {
    const { path } = options;
    this.#options = options;
    makeDirectory(path);
    const stats = statfsSync(path);
    this.maxBytes = options.maxBytes ?? (spaceIn(stats).totalBytes / 2 || Number.POSITIVE_INFINITY);
    // A file system without a fixed number of inodes reports 0, or fewer than are free.
    this.maxLogFiles = Math.max(stats.files, stats.ffree) / 2 || Number.POSITIVE_INFINITY;
    this.#emptyTrash();
    for (const chain of chainPathsIn(path)) {
      if (foreign.some(({ path }) => path === chain)) continue;
      const usage = noUsage();
      for (const file of filesIn(chain)) count(usage, file, statSync(join(chain, formatFileName(file))).size);
      if (usage.logFiles === 0) this.#remove(chain);
      else this.#chains.set(chain, usage);
    }
  }

  get bytes(): number {
    return sum([...this.#chains.values()].map(({ bytes }) => bytes));
  }

  /** The oldest moment that can be restored, apart from pinned chains whose successors are gone. */
  get firstMs(): number | undefined {
    return this.#first?.ms;
  }

  /** Updates `firstMs`. @param mayBeDamaged whether to read the chains although none was added or removed. */
  findFirst(mayBeDamaged: boolean): void {
    if (this.#first !== undefined && !mayBeDamaged) return;
    let first: Chain | undefined;
    for (const path of [...this.#chains.keys()].filter(existsSync)) {
      const chain = new Chain(path);
      const previous = chain.firstHeader?.previous?.name;
      if (first !== undefined && (previous === undefined || previous === basename(first.path))) break;
      if (chain.range !== undefined) first = chain;
    }
    this.#first = { ms: first?.range?.fromMs };
  }

  get #lastMs(): number | undefined {
    return this.#chains.get(this.newest ?? '')?.lastMs;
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
    this.#chains.set(chain, noUsage());
    return chain;
  }

  /** Call this before each step. @param spareBytes as in `SpaceAccount`. */
  allow(spareBytes: number): void {
    this.#space = new SpareSpace(this.#options.path, this.#options.store, () => spareBytes);
  }

  /** @param followsGap as in `FileHeader`. */
  addFile(path: string, content: Uint8Array, name: FileName, followsGap: boolean): void {
    const { lastMs, hasBreak } = name;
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
    const [beforeMs, isFirst] = [this.#lastMs, usage.logFiles === 0];
    count(usage, name, content.length);
    if (isFirst && this.#first?.ms === undefined) this.#first = undefined;
    const jumpMs = beforeMs !== undefined && (hasBreak || (isFirst && followsGap)) ? this.#lastMs! - beforeMs : 0;
    if (Math.abs(jumpMs) >= MIN_JUMP_MS) shiftPins(this.#options.path, jumpMs);
  }

  /**
   * Removes the oldest chains while a limit is exceeded, but only those before `kept`. A chain makes room only for
   * chains of some size. Otherwise a node that returns empty would remove the only copy of its data. A pinned chain
   * stays, and does not count.
   *
   * No reading of the clock decides an age, which is the time that the node has run since the next chain was complete.
   *
   * @param stalledMs for how long the node has run since it last added a timestamp.
   * @returns whether it has removed one that the retention would have kept.
   */
  prune(stalledMs: number, kept = this.newest): boolean {
    const pinned = pinnedChainsIn(this.#options.path, (this.#lastMs ?? 0) + stalledMs);
    const total = (field: 'bytes' | 'logFiles'): number =>
      sum([...this.#chains].map(([chain, usage]) => (pinned.has(chain) ? 0 : usage[field])));
    const chains = [...this.#chains];
    const spans = chains.map(([, { runningMs, lastMs = 0 }], i) => {
      const overlapMs = Math.max(0, lastMs - (chains[i + 1]?.[1].completedMs ?? lastMs));
      return Math.max(0, runningMs - overlapMs);
    });
    let isEarly = false;
    for (const [i, [chain, { bytes }]] of chains.entries()) {
      if (chain === kept || chains[i + 1]?.[1].completedMs === undefined) break;
      if (pinned.has(chain)) continue;
      const isTooLarge = total('bytes') > this.maxBytes && total('bytes') - bytes >= MIN_KEPT_SHARE * this.maxBytes;
      const isRetained = sum(spans.slice(i + 1)) + stalledMs <= this.#options.retentionMs;
      if (isRetained && !isTooLarge && total('logFiles') <= this.maxLogFiles) break;
      for (const path of [...this.#intrudersOn(chain), chain]) this.#remove(path);
      isEarly ||= isRetained;
    }
    return isEarly;
  }

  /** Without this chain, they would pass for a part of the node's history. */
  #intrudersOn(chain: string): readonly string[] {
    const others = chainPathsIn(this.#options.path).filter(path => !this.#chains.has(path));
    if (others.length === 0 || !existsSync(chain)) return [];
    const chains = [chain, ...others].map(path => new Chain(path));
    return new NodeHistory(basename(this.#options.path), chains).foreign.map(({ path }) => path);
  }

  /** Renames it first, because a part of a chain would look like damage. */
  #remove(chain: string): void {
    assert(chain !== this.newest, 'Cannot remove a chain: it is the newest complete one');
    if (existsSync(chain)) renameSync(chain, this.#trash);
    this.#chains.delete(chain);
    this.#first = undefined;
    this.#emptyTrash();
  }

  get #trash(): string {
    return join(this.#options.path, 'removal.unfinished');
  }

  #emptyTrash(): void {
    rmSync(this.#trash, { recursive: true, force: true });
  }
}

function noUsage(): ChainUsage {
  return { bytes: 0, logFiles: 0, completedMs: undefined, lastMs: undefined, runningMs: 0 };
}

function count(usage: ChainUsage, { lastMs, hasBreak }: FileName, bytes: number): void {
  usage.bytes += inBlocks(bytes);
  if (lastMs === undefined) return;
  usage.logFiles++;
  usage.completedMs ??= lastMs;
  if (!hasBreak) usage.runningMs += lastMs - (usage.lastMs ?? lastMs);
  usage.lastMs = lastMs;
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
