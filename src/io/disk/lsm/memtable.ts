import { bisect } from '../../../lib/bisect.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { KeyRange } from '../../../lib/ports/disk.ts';
import { BlockReader, BlockWriter, type FilledBlock } from '../batch-block.ts';
import type { DeletedRanges } from './deleted-ranges.ts';
import { rangesIn, sortedChanges } from './sorted-changes.ts';

/** Changes of the WAL, sorted in memory. They stand in for a checkpoint that the disk has no space for. */
export class Memtable {
  readonly #entry: BlockReader;
  /** Of the last change of each key, in key order. */
  readonly #offsets: Uint32Array;
  readonly #deleted: DeletedRanges;

  /** @param withValues the keys whose values are needed. */
  constructor(blocks: Iterable<FilledBlock>, withValues: readonly KeyRange[] | 'all') {
    const writer = new BlockWriter();
    for (const block of blocks)
      for (const entry = new BlockReader(block); entry.next();) {
        const isWanted =
          withValues === 'all' ||
          withValues.some(([from, to]) => entry.compareKey(from) >= 0 && entry.compareKey(to) < 0);
        if (isWanted || entry.operation === 'deleteRange') writer.addEntry(entry);
        else writer.add('delete', entry.key, NO_BYTES);
      }
    const all = writer.take();
    this.#entry = new BlockReader(all);
    this.#deleted = rangesIn(all);
    this.#offsets = Uint32Array.from(sortedChanges(all, this.#deleted).map(({ at }) => at));
  }

  /** Whether these changes overwrite or delete the key. */
  hides(key: Uint8Array): boolean {
    return this.#deleted.lastCovering(key) >= 0 || this.#at(this.#indexFrom(key))?.compareKey(key) === 0;
  }

  /** Yields the entries in [`from`, `to`) that result from these changes. @param older those before them. */
  *over(older: Iterable<BlockReader>, from: Uint8Array, to?: Uint8Array): Generator<BlockReader> {
    let next = this.#indexFrom(from);
    for (const entry of older) {
      if (this.hides(entry.key)) continue;
      const end = this.#indexFrom(entry.key);
      yield* this.#puts(next, end);
      next = end;
      yield entry;
    }
    yield* this.#puts(next, to === undefined ? this.#offsets.length : this.#indexFrom(to));
  }

  /** Removes from a block of earlier changes what these hide, in place. */
  filter(earlier: FilledBlock): FilledBlock {
    let length = 0;
    for (const entry = new BlockReader(earlier); entry.next();)
      if (entry.operation === 'deleteRange' || !this.hides(entry.key))
        length += entry.bytes.copy(entry.bytes, length, entry.at, entry.at + entry.byteLength);
    return { block: earlier.block, length };
  }

  *#puts(first: number, end: number): Generator<BlockReader> {
    for (let i = first; i < end; i++) if (this.#at(i)!.operation === 'put') yield this.#entry;
  }

  #indexFrom(key: Uint8Array): number {
    return bisect(this.#offsets.length, i => this.#at(i)!.compareKey(key) >= 0);
  }

  #at(index: number): BlockReader | undefined {
    if (index >= this.#offsets.length) return undefined;
    this.#entry.seek(this.#offsets[index]!);
    return this.#entry;
  }
}
