import type { ClassicLevel, Iterator } from 'classic-level';
import { BlockWriter, type FilledBlock } from './batch-block.ts';
import type { RangeTombstones } from './range-tombstones.ts';
import { CompressedTable } from './table-run.ts';
import { CHUNK_BYTES, type TableScan } from './table-scan.ts';

/** Limit on the entries fetched from LevelDB per call. */
const MAX_ENTRIES_PER_FETCH = 2_000;

type Bytes = Uint8Array;

/** A scan over a snapshot of a store. */
export interface StoreScan {
  /**
   * The next entries, in order; damaged ones as `damaged`. Undefined at the end. @throws an Error when they cannot be
   * read.
   */
  next(): FilledBlock | undefined | Promise<FilledBlock | undefined>;
  close(): Promise<void>;
}

/** A key, and its value followed by the checksum, as they are stored. */
export type Entry = readonly [Bytes, Bytes];

export type Cursor = Iterator<ClassicLevel<Bytes, Bytes>, Bytes, Bytes>;

/**
 * Reads SSTables directly up to the first compressed one, and the rest through LevelDB.
 *
 * @param iterator an unused iterator over the same entries.
 */
export function scanTables(tables: TableScan, iterator: Cursor, tombstones: RangeTombstones): StoreScan {
  let rest: StoreScan | undefined;
  const next = (): ReturnType<StoreScan['next']> => {
    if (rest !== undefined) return rest.next();
    try {
      return tables.next();
    } catch (error) {
      if (!(error instanceof CompressedTable)) throw error;
      iterator.seek(tables.resumeAt);
      rest = scanThroughLevel(iterator, tombstones);
      return rest.next();
    }
  };
  const close = (): Promise<void> => {
    tables.close();
    return iterator.close();
  };
  return { next, close };
}

/** Slower than `scanTables`, but includes entries that LevelDB has only in memory. */
export function scanThroughLevel(iterator: Cursor, tombstones: RangeTombstones): StoreScan {
  const fetched = chunksOf<Entry>(iterator);
  const chunk = new BlockWriter();
  const next = async (): Promise<FilledBlock | undefined> => {
    while (chunk.length < CHUNK_BYTES) {
      const { value: entries } = await fetched.next();
      if (entries === undefined) break;
      for (const [key, stored] of entries) chunk.addDecoded(key, tombstones.visibleValue(key, stored));
    }
    return chunk.length > 0 ? chunk.take() : undefined;
  };
  return { next, close: () => iterator.close() };
}

/** Yields an iterator's results in chunks of up to 2,000, prefetching the next chunk. */
export async function* chunksOf<Item>(iterator: {
  nextv(size: number): Promise<Item[]>;
  close(): Promise<void>;
}): AsyncGenerator<readonly Item[]> {
  let next = iterator.nextv(MAX_ENTRIES_PER_FETCH);
  try {
    for (;;) {
      const chunk = await next;
      if (chunk.length === 0) return;
      next = iterator.nextv(MAX_ENTRIES_PER_FETCH);
      // A caller that stops early never awaits the prefetched chunk.
      next.catch(() => {});
      yield chunk;
    }
  } finally {
    await iterator.close();
  }
}
