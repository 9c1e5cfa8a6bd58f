import { join } from 'node:path';
import { assert } from '../../lib/assert.ts';
import { free } from '../../lib/own-bytes.ts';
import { type BlockReader, BlockWriter } from '../disk/batch-block.ts';
import { entriesOf } from '../disk/lsm/lsm-tree.ts';
import { type LogPosition, readManifest, tablesOf } from '../disk/lsm/manifest.ts';
import {
  addTimestamp,
  type Interruption,
  interruptionBefore,
  timestampOf,
  UNKNOWN_TIME,
} from '../disk/wal/timestamp.ts';
import type { ArchiveDirectory } from './archive-directory.ts';
import {
  type Break,
  encodeFile,
  type Flush,
  formatFileName,
  type Membership,
  type PreviousChain,
} from './archive-file.ts';
import { Chain } from './chain.ts';
import { FIRST_STORE_KEY, isWorthChunking, ValueSplitter } from './chunked-values.ts';
import { kindOfEntry } from './entry-kinds.ts';
import { FlushDetector } from './flush-detector.ts';
import { PositionTracker } from './positions.ts';
import type { Spool } from './spool.ts';
import { BrokenChain, WalTail } from './wal-tail.ts';

/** The entries of a file, before compression. */
const FILE_BYTES = 2 << 20;
/** After a smaller step back of the clock, each timestamp follows the last by 1 ms until it has caught up. */
export const MAX_STEP_BACK_MS = 5_000;

/** What the archive needs to know of its node. */
export interface NodeState extends Membership {
  readonly nowMs: number;
  readonly intervalMs: number;
  /** The end of what is durable in the WAL. */
  readonly durable: LogPosition;
  /** The first segment of this process. Earlier ones may have a torn end. */
  readonly firstSegment: number;
  /** The databases in which a flush may be an eviction. */
  readonly caches: readonly number[];
}

/** Writes one chain. After an error it must be discarded, and the chain resumed from its files. */
export class ChainWriter {
  readonly path: string;
  /** The first timestamp, and the last one that is in a file. */
  firstMs: number | undefined;
  archivedMs: number | undefined;
  baseBytes = 0;
  /** The segment from which the chain would be resumed. */
  neededSegment: number;
  readonly #tail: WalTail;
  readonly #directory: ArchiveDirectory;
  readonly #followsGap: boolean;
  readonly #previous: PreviousChain | undefined;
  readonly #out = new BlockWriter();
  readonly #splitter = new ValueSplitter();
  readonly #detector = new FlushDetector();
  #doubts = 0;
  #positions = new PositionTracker();
  /** What remains to be written of the base. */
  #base: Iterator<BlockReader> | undefined;
  #files = 0;
  #lastMs: number | undefined;
  readonly #flushes: Flush[] = [];
  readonly #breaks: Break[] = [];
  /** Stays set after an error, when the digests of chunks include some that no file has. */
  #isAdvancing = false;

  private constructor(
    directory: ArchiveDirectory,
    path: string,
    tail: WalTail,
    followsGap: boolean,
    previous: PreviousChain | undefined,
  ) {
    this.#directory = directory;
    this.path = path;
    this.#tail = tail;
    this.#followsGap = followsGap;
    this.#previous = previous;
    this.neededSegment = tail.cursor.segment.number;
  }

  /** Begins a chain whose base is the spool's snapshot. */
  static begin(
    directory: ArchiveDirectory,
    spool: Spool,
    nowMs: number,
    followsGap: boolean,
    previous?: PreviousChain,
  ): ChainWriter {
    const { version } = readManifest(spool.snapshotPath);
    const damage = tablesOf(version.runs).find(table => table.damage !== undefined)?.damage;
    if (damage !== undefined) throw new Error(damage);
    const tail = WalTail.at(spool, version.applied!);
    const writer = new ChainWriter(directory, directory.addChain(nowMs), tail, followsGap, previous);
    writer.#base = entriesOf(version, FIRST_STORE_KEY);
    return writer;
  }

  /** @throws BrokenChain unless the spool has the WAL from the end of the chain on. */
  static resume(directory: ArchiveDirectory, spool: Spool, path: string): ChainWriter {
    const chain = new Chain(path);
    const last = chain.files().at(-1);
    const header = last && chain.read(last)?.header;
    if (last === undefined || header === undefined || chain.damage !== undefined) throw new BrokenChain(chain.damage);
    const tail = WalTail.resume(spool, header.cursor);
    const writer = new ChainWriter(directory, path, tail, header.followsGap, header.previous);
    writer.firstMs = header.firstMs;
    writer.baseBytes = header.baseBytes;
    writer.archivedMs = writer.#lastMs = last.lastMs;
    writer.#files = last.number;
    writer.#doubts = header.doubts ?? 0;
    writer.#positions = new PositionTracker(header.positions);
    return writer;
  }

  /** @throws BrokenChain if another program has deleted or added a file, or the system error. */
  checkFiles(): void {
    const chain = new Chain(this.path);
    if (chain.damage !== undefined || chain.files().length !== this.#files)
      throw new BrokenChain(chain.damage ?? `the last files of ${this.path} are not those that were written`);
  }

  hasReached(position: LogPosition): boolean {
    return this.#base === undefined && this.#tail.hasReached(position);
  }

  /** Archives more of the base, and then of the WAL. @throws BrokenChain, or the system error. */
  advance(node: NodeState, hasTime: () => boolean): void {
    assert(!this.#isAdvancing, 'Cannot continue a chain: its writer has failed');
    this.#isAdvancing = true;
    this.#advance(node, hasTime);
    this.#isAdvancing = false;
  }

  #advance(node: NodeState, hasTime: () => boolean): void {
    while (this.#base !== undefined) {
      const { done, value } = this.#base.next();
      if (done) this.#base = undefined;
      else this.#add(value, node);
      if (!hasTime()) return;
    }
    try {
      while (!this.#tail.hasReached(node.durable)) {
        for (const entry of this.#tail.read(node.durable, node.firstSegment)) this.#addChange(entry, node);
        if (!hasTime()) break;
      }
    } catch (error) {
      if (error instanceof BrokenChain) this.#publish(node);
      throw error;
    }
    this.#publish(node);
  }

  #addChange(entry: BlockReader, node: NodeState): void {
    const stampMs = timestampOf(entry);
    if (stampMs === undefined) {
      this.#detector.observe(entry);
      return this.#add(entry, node);
    }
    if (stampMs === UNKNOWN_TIME) return void this.#doubts++;
    const [lastMs, doubts] = [this.#lastMs ?? 0, this.#doubts];
    this.#doubts = 0;
    if (stampMs < lastMs - MAX_STEP_BACK_MS) throw new BrokenChain('the clock was set back');
    const ms = Math.max(stampMs, lastMs + 1);
    if (lastMs > 0) this.#breaks.push(...breaksBetween(lastMs, ms, interruptionBefore(entry), doubts));
    this.firstMs ??= ms;
    this.#lastMs = ms;
    this.#positions.settle();
    this.#flushes.push(...this.#detector.take(ms).filter(({ db }) => !node.caches.includes(db)));
    addTimestamp(this.#out, ms);
  }

  #add(entry: BlockReader, node: NodeState): void {
    const kind = kindOfEntry(entry);
    if (kind === 'unused') return;
    if (kind === 'metadata') this.#positions.observe(entry);
    assert(entry.compareKey(FIRST_STORE_KEY) >= 0, 'Cannot archive an entry: its key is reserved for chunks');
    if (!isWorthChunking(entry, kind)) this.#out.add(entry.operation, entry.key, entry.value);
    else for (const _ of this.#splitter.split(entry, kind, this.#out)) this.#writeIfFull(node);
    this.#writeIfFull(node);
  }

  #writeIfFull(node: NodeState): void {
    if (this.#out.length >= FILE_BYTES) this.#write(node);
  }

  #publish(node: NodeState): void {
    if (this.#lastMs !== this.archivedMs) this.#write(node);
  }

  /** The cursor is still before an entry that is being added. Repeating that after a restart does no harm. */
  #write({ clusterId, members, owners, hasSingleCopies, intervalMs }: NodeState): void {
    const [lastMs, flushes, breaks] = [this.#lastMs, this.#flushes.splice(0), this.#breaks.splice(0)];
    assert(lastMs === undefined || this.#base === undefined, 'Cannot archive a moment: the base is incomplete');
    assert((lastMs ?? 0) >= (this.archivedMs ?? 0), 'Cannot archive a moment: the chain has a later one');
    const name = { number: ++this.#files, lastMs, hasFlush: flushes.length > 0, hasBreak: breaks.length > 0 };
    const path = join(this.path, formatFileName(name));
    const chain = {
      firstMs: this.firstMs,
      followsGap: this.#followsGap,
      previous: this.#previous,
      baseBytes: this.baseBytes,
    };
    const events = { flushes, breaks, positions: this.#positions.settled, doubts: this.#doubts };
    const node = { clusterId, members, owners, hasSingleCopies, intervalMs };
    const header = { ...node, ...chain, ...events, cursor: this.#tail.cursor };
    assert(header.cursor.segment.number >= this.neededSegment, 'Cannot archive changes: their segment may be released');
    const content = encodeFile(path, header, this.#out.takeBorrowed());
    this.#directory.addFile(path, content, name, this.#followsGap);
    if (this.archivedMs === undefined) this.baseBytes += content.length;
    this.archivedMs = lastMs;
    this.neededSegment = header.cursor.segment.number;
    free(content);
  }
}

function breaksBetween(
  lastMs: number,
  ms: number,
  interruption: Interruption | undefined,
  doubts: number,
): readonly Break[] {
  if (interruption === undefined) return [];
  // The interruption accounts for one doubt at most. Others are those of processes that have ended in doubt.
  const isAccountedFor = doubts <= Math.sign(interruption.unknownMs);
  const unknownFromMs = Math.max(lastMs + 1, isAccountedFor ? ms - interruption.unknownMs : 0);
  const down: Break = { cause: 'down', fromMs: lastMs + 1, toMs: unknownFromMs - 1 };
  const clock: Break = { cause: 'clock', fromMs: unknownFromMs, toMs: ms - 1 };
  return (interruption.isRestart ? [down, clock] : [clock]).filter(({ fromMs, toMs }) => fromMs <= toMs);
}
