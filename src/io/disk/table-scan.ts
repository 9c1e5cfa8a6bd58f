import { join } from 'node:path';
import { BlockWriter, type FilledBlock } from './batch-block.ts';
import { RangeTombstones } from './range-tombstones.ts';
import { fileName } from './store-check.ts';
import { compareKeys, type TableFile, TableRun } from './table-run.ts';

/** The target size of a scan's chunks. */
export const CHUNK_BYTES = 256 << 10;

/**
 * Reads LevelDB's SSTables directly. An iterator of the binding takes about 5 µs per entry, because it allocates two
 * objects for each; this takes less than a fifth of that. The newest entry of each key wins.
 */
export class TableScan {
  readonly #from: Uint8Array;
  readonly #to: Uint8Array;
  readonly #tombstones: RangeTombstones;
  #tables: readonly (readonly TableFile[])[];
  /** Sorted by their current entries. */
  readonly #runs: TableRun[] = [];
  /** A chunk ends with the entry that reaches `CHUNK_BYTES`. */
  readonly #chunk = new BlockWriter(CHUNK_BYTES + CHUNK_BYTES / 16);
  #lastKey = Buffer.alloc(0);
  #lastKeyBytes = 0;
  #resumeAt: Uint8Array;

  /** Reads the range [`from`, `to`). @param tables sorted runs: groups of ordered, non-overlapping tables. */
  constructor(
    tables: readonly (readonly TableFile[])[],
    from: Uint8Array,
    to: Uint8Array,
    tombstones = new RangeTombstones(),
  ) {
    this.#tombstones = tombstones;
    this.#tables = tables;
    this.#from = from;
    this.#to = to;
    this.#resumeAt = from;
  }

  /** After an Error: the first key that `next` has not returned. */
  get resumeAt(): Uint8Array {
    return this.#resumeAt;
  }

  /**
   * The next entries, in order; undefined at the end. @throws a CompressedTable, or another Error when a table is damaged
   * or unreadable.
   */
  next(): FilledBlock | undefined {
    // The successor of a key is the key followed by a zero byte.
    if (this.#lastKeyBytes > 0)
      this.#resumeAt = Buffer.concat([this.#lastKey.subarray(0, this.#lastKeyBytes), Buffer.alloc(1)]);
    this.#begin();
    const chunk = this.#chunk;
    for (let run = this.#runs[0]; run !== undefined && chunk.length < CHUNK_BYTES; run = this.#runs[0]) {
      if (compareKeys(run.key, run.keyBytes, this.#to, this.#to.length) >= 0) break;
      if (!this.#isOlder(run)) {
        this.#rememberKey(run);
        if (run.isPut) this.#add(run);
      }
      this.#advance();
    }
    return chunk.length > 0 ? chunk.take() : undefined;
  }

  close(): void {
    for (const run of this.#runs) run.close();
  }

  #add({ key, keyBytes, bytes, valueAt, valueEnd }: TableRun): void {
    // The usual entry needs no views.
    if (this.#tombstones.isEmpty && this.#chunk.addStored(key, keyBytes, bytes, valueAt, valueEnd)) return;
    const exactKey = key.subarray(0, keyBytes);
    this.#chunk.addDecoded(exactKey, this.#tombstones.visibleValue(exactKey, bytes.subarray(valueAt, valueEnd)));
  }

  #begin(): void {
    for (const tables of this.#tables) {
      this.#runs.unshift(new TableRun(tables, this.#from));
      this.#advance();
    }
    this.#tables = [];
  }

  /** Advances the first run, and restores the order of the runs. */
  #advance(): void {
    const runs = this.#runs;
    const run = runs[0]!;
    if (!run.next()) {
      runs.shift();
      return;
    }
    let index = 1;
    for (; index < runs.length && run.compare(runs[index]!) > 0; index++) runs[index - 1] = runs[index]!;
    runs[index - 1] = run;
  }

  /** Whether the entry is an older version of the last key. */
  #isOlder(run: TableRun): boolean {
    return compareKeys(run.key, run.keyBytes, this.#lastKey, this.#lastKeyBytes) === 0;
  }

  #rememberKey({ key, keyBytes }: TableRun): void {
    if (keyBytes > this.#lastKey.length) this.#lastKey = Buffer.allocUnsafeSlow(2 * keyBytes);
    const last = this.#lastKey;
    for (let i = 0; i < keyBytes; i++) last[i] = key[i]!;
    this.#lastKeyBytes = keyBytes;
  }
}

/**
 * Parses LevelDB's property `leveldb.sstables` into groups of tables that are in order and do not overlap. Tables of
 * level 0 may overlap, so each is a group of its own.
 *
 *     --- level 1 ---
 *      17:123['a' @ 5 : 1 .. 'd' @ 9 : 1]
 */
export function runsOf(path: string, listed: string): TableFile[][] {
  const runs: TableFile[][] = [];
  let level = 0;
  for (const line of listed.split('\n')) {
    const [, heading] = /^--- level (\d+)/.exec(line) ?? [];
    if (heading !== undefined) {
      level = Number(heading);
      runs.push([]);
      continue;
    }
    const [, number, bytes] = /^ (\d+):(\d+)\[/.exec(line) ?? [];
    if (number === undefined) continue;
    const table = { path: join(path, fileName(Number(number), 'ldb')), bytes: Number(bytes) };
    if (level === 0) runs.push([table]);
    else runs.at(-1)!.push(table);
  }
  return runs.filter(tables => tables.length > 0);
}
