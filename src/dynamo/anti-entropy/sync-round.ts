import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { shuffled } from '../../lib/random.ts';
import { SeededRandom } from '../../lib/seeded-random.ts';
import type { HashRange, MerkleBlock } from '../wire/merkle-tree.ts';
import type { MarkReport } from '../wire/session-messages.ts';

/** Blocks compared in one message of a few KB. */
const BLOCKS_PER_MESSAGE = 64;
/** While this many ranges wait for their pages, no further blocks are compared. */
const RANGES_WAITING = 64;

interface PageInFlight extends HashRange {
  readonly sentMs: number;
}

interface Comparison {
  readonly sequence: number;
  readonly blocks: readonly MerkleBlock[];
  sentMs: number;
}

/**
 * The state of one anti-entropy round at the node that opened it: the blocks and ranges that differ, and the requests
 * in flight. Times are monotonic milliseconds.
 */
export class SyncRound {
  readonly id: number;
  /**
   * The epoch of both nodes when the round was opened. Responses can come from a later epoch, never from an earlier
   * one.
   */
  readonly epoch: number;
  readonly openedMs: number;
  lastHeardMs: number;
  /** When `SyncOpen` was last sent. */
  openingSentMs: number;
  /** Extra timeout for large values in flight. */
  transferMs = 0;
  /** Whether the peer has responded to `SyncOpen`. */
  hasRoot = false;
  /**
   * Whether the peer has all its data. Only then does it count as one of the N−W+1 complete replicas
   * (`Keyspace.rebuild`).
   */
  peerIsComplete = false;
  /** Whether this node could not store a record that it has fetched. */
  hasRejected = false;
  /** As in `MergedRound`. */
  floor: Stamp = NO_STAMP;
  report: MarkReport | undefined;
  /** Slots of which this node has sent records to the peer. */
  readonly sentSlots = new Set<number>();
  /** Whether this node has sent a message so long that shorter ones may overtake it. */
  hasSentLong = false;
  /** How many pages in a row have exchanged few bytes. */
  smallPages = 0;
  /** Blocks that differ and whose children have not been compared; the last one is next. */
  readonly #blocks: MerkleBlock[] = [];
  #comparison: Comparison | undefined;
  #lastSequence = 0;
  /** Ranges that differ and have no page in flight; the last one is next. */
  readonly #ranges: HashRange[] = [];
  /** Pages in flight, by slot and first hash. */
  readonly #pages = new Map<number, PageInFlight>();
  /** The number of unfinished blocks and ranges of each slot. */
  readonly #openParts = new Map<number, number>();

  constructor(id: number, epoch: number, nowMs: number) {
    this.id = id;
    this.epoch = epoch;
    this.openedMs = nowMs;
    this.lastHeardMs = nowMs;
    this.openingSentMs = nowMs;
  }

  get pagesInFlight(): number {
    return this.#pages.size;
  }

  /** Whether no request is in flight. */
  get isIdle(): boolean {
    return this.hasRoot && this.#pages.size === 0 && this.#comparison === undefined;
  }

  get isFinished(): boolean {
    return this.isIdle && this.#blocks.length === 0 && this.#ranges.length === 0;
  }

  /**
   * Each round takes its own path through a large difference. A node that returns is in two rounds with every peer at
   * once, and in the same order all of them would find and send the same records.
   */
  queueBlocks(blocks: readonly MerkleBlock[]): void {
    this.#blocks.push(...(blocks.length > BLOCKS_PER_MESSAGE ? shuffled(new SeededRandom(this.id), blocks) : blocks));
  }

  queueRange(range: HashRange): void {
    this.#ranges.push(range);
  }

  nextRange(): HashRange | undefined {
    return this.#ranges.pop();
  }

  /** The slot has one more block or range to exchange. */
  partStarted(slot: number): void {
    this.#openParts.set(slot, (this.#openParts.get(slot) ?? 0) + 1);
  }

  /** @returns whether that was the slot's last block or range. */
  partFinished(slot: number): boolean {
    const left = this.#openParts.get(slot)! - 1;
    if (left > 0) this.#openParts.set(slot, left);
    else this.#openParts.delete(slot);
    return left === 0;
  }

  /** The next comparison to send; undefined while another is in flight or there is nothing to compare. */
  beginComparison(nowMs: number): Comparison | undefined {
    if (this.#comparison !== undefined || this.#blocks.length === 0 || this.#ranges.length >= RANGES_WAITING) return;
    const blocks = this.#blocks.splice(-BLOCKS_PER_MESSAGE);
    this.#comparison = { sequence: ++this.#lastSequence, blocks, sentMs: nowMs };
    return this.#comparison;
  }

  /** The blocks of the comparison that a response refers to; undefined if it does not match the one in flight. */
  takeCompared(sequence: number, length: number): readonly MerkleBlock[] | undefined {
    const comparison = this.#comparison;
    if (comparison?.sequence !== sequence || comparison.blocks.length !== length) return undefined;
    this.#comparison = undefined;
    return comparison.blocks;
  }

  /** The comparison in flight, if it was sent before `timeMs`. It then counts as resent at `nowMs`. */
  comparisonSentBefore(timeMs: number, nowMs: number): Comparison | undefined {
    const comparison = this.#comparison;
    if (comparison === undefined || comparison.sentMs >= timeMs) return undefined;
    comparison.sentMs = nowMs;
    return comparison;
  }

  pageSent(range: HashRange, nowMs: number): void {
    this.#pages.set(pageIdOf(range.slot, range.fromHash), { ...range, sentMs: nowMs });
  }

  /** The range of the page that a response refers to; undefined for a duplicate. */
  takePage(slot: number, fromHash: number): HashRange | undefined {
    const pageId = pageIdOf(slot, fromHash);
    const page = this.#pages.get(pageId);
    this.#pages.delete(pageId);
    return page;
  }

  pagesSentBefore(timeMs: number): PageInFlight[] {
    return [...this.#pages.values()].filter(page => page.sentMs < timeMs);
  }
}

function pageIdOf(slot: number, fromHash: number): number {
  return slot * 2 ** 32 + fromHash;
}
