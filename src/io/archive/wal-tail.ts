import { assert } from '../../lib/assert.ts';
import { BlockReader } from '../disk/batch-block.ts';
import type { LogPosition } from '../disk/lsm/manifest.ts';
import { blocksOf, checkSegment } from '../disk/wal/wal-reader.ts';
import type { Segment } from '../disk/wal/wal-segment.ts';
import type { WalCursor } from './archive-file.ts';
import type { Spool } from './spool.ts';

const BLOCK_BYTES = 1 << 20;
const OTHER_STORE = 'the data directory does not have the changes since the end of the archive';

/** A chain cannot be continued, so the archive needs a new base. */
export class BrokenChain extends Error {
  override readonly name = 'BrokenChain';
}

/** Follows the WAL in the spool. The methods throw BrokenChain or the system error. */
export class WalTail {
  readonly #spool: Spool;
  #segment: Segment;
  #offset: number;
  #entries: number;

  private constructor(spool: Spool, { segment, offset, entries }: WalCursor) {
    this.#spool = spool;
    this.#segment = segment;
    this.#offset = offset;
    this.#entries = entries;
  }

  static at(spool: Spool, { segment, offset }: LogPosition): WalTail {
    return new WalTail(spool, { segment: segmentIn(spool, segment), offset, entries: 0 });
  }

  /** A store that was replaced has other marks, and one from an older copy of the disk has a shorter segment. */
  static resume(spool: Spool, cursor: WalCursor): WalTail {
    const { segment, offset } = cursor;
    if (
      segmentIn(spool, segment.number).mark !== segment.mark ||
      checkSegment(spool.path, segment, 0, offset).end !== offset
    )
      throw new BrokenChain(OTHER_STORE);
    return new WalTail(spool, cursor);
  }

  /** During `read` it is before the current entry. */
  get cursor(): WalCursor {
    return { segment: this.#segment, offset: this.#offset, entries: this.#entries };
  }

  hasReached({ segment, offset }: LogPosition): boolean {
    return (this.#segment.number - segment || this.#offset - offset) >= 0;
  }

  /** Yields what is durable of the rest of one segment. @param firstSegment as in `NodeState`. */
  *read(durable: LogPosition, firstSegment: number): Generator<BlockReader> {
    assert(!this.hasReached(durable), 'Cannot read the WAL: the rest is not durable');
    const { path } = this.#spool;
    const { number } = this.#segment;
    const isOpen = number === durable.segment;
    const checked = checkSegment(path, this.#segment, this.#offset, isOpen ? durable.offset : undefined);
    const isDamaged = number < firstSegment ? checked.hasLaterRecords : checked.badAt !== undefined;
    if (isDamaged || (isOpen && checked.end !== durable.offset)) throw new BrokenChain(`wal-${number} is damaged`);
    let index = 0;
    for (const block of blocksOf(path, [checked], BLOCK_BYTES))
      for (const entry = new BlockReader(block); entry.next(); index++) {
        if (index < this.#entries) continue;
        yield entry;
        this.#entries++;
      }
    if (index < this.#entries) throw new BrokenChain(OTHER_STORE);
    if (!isOpen) this.#segment = segmentIn(this.#spool, number + 1);
    this.#offset = isOpen ? checked.end : 0;
    this.#entries = 0;
  }
}

function segmentIn(spool: Spool, number: number): Segment {
  const segment = spool.segments().find(each => each.number === number);
  if (segment === undefined) throw new BrokenChain(OTHER_STORE);
  return segment;
}
