import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { OnProgress } from '../lsm/lsm-tree.ts';
import { HEAD_BYTES, type LogReading, readLog } from './level-log.ts';
import { compareKeys, fileName, type LevelTable, VarintReader } from './level-manifest.ts';
import { entriesOfTable, type LevelEntry } from './level-table.ts';

/** Limit on the gap between the sequence numbers of consecutive records, which count entries. */
const MAX_SEQUENCE_STEP = 2 ** 32;
const MAX_SEQUENCE = 2 ** 48;

type OnDamage = (text: string) => void;

/**
 * Yields the latest version of each key in some files of a LevelDB, in order, and changes none of them. Unlike LevelDB,
 * this verifies all checksums.
 *
 * @param firstLog undefined to read no logs.
 * @throws StoreError, or the system error.
 */
export function* entriesOfLevelDb(
  directory: string,
  unsorted: readonly LevelTable[],
  firstLog: number | undefined,
  onDamage: OnDamage,
  onProgress?: OnProgress,
): Generator<LevelEntry> {
  const tables = unsorted.toSorted((a, b) => a.level - b.level || compareKeys(a.smallest, b.smallest));
  const totalBytes = tables.reduce((sum, { bytes }) => sum + bytes, 0);
  let readBytes = 0;
  function* entriesOfRun(run: readonly LevelTable[]): Generator<LevelEntry> {
    for (const table of run) {
      yield* entriesOfTable(table, onDamage);
      readBytes += table.bytes;
      onProgress?.({ readBytes, totalBytes });
    }
  }
  let versions: Iterable<LevelEntry> =
    firstLog === undefined ? [] : entriesOfLogs(directory, firstLog, onDamage).sort(compareKeys);
  // Only the tables of level 0 overlap. The largest level comes last, and so passes through one merge.
  for (const run of Map.groupBy(tables, table => table.level || table).values())
    versions = merge(versions, entriesOfRun(run));
  let previous: Buffer | undefined;
  for (const entry of versions) {
    if (previous !== undefined && Buffer.compare(entry.key, previous) <= 0) continue;
    previous = entry.key;
    yield entry;
  }
}

function* merge(first: Iterable<LevelEntry>, second: Iterator<LevelEntry>): Generator<LevelEntry> {
  let other = second.next();
  for (const entry of first) {
    for (; !other.done && compareKeys(other.value, entry) < 0; other = second.next()) yield other.value;
    yield entry;
  }
  for (; !other.done; other = second.next()) yield other.value;
}

/**
 * A torn tail loses nothing, because the WAL still has that batch. But the logs form one sequence, so it is damage if a
 * later log has an intact record.
 */
function entriesOfLogs(directory: string, firstLog: number, onDamage: OnDamage): LevelEntry[] {
  const numbers = readdirSync(directory)
    .map(name => Number(/^(\d+)\.log$/.exec(name)?.[1]))
    .filter(number => number >= firstLog)
    .sort((a, b) => a - b);
  if (firstLog > 0 && numbers[0] !== firstLog) onDamage(`${fileName(firstLog, 'log')} is missing`);
  const entries: LevelEntry[] = [];
  const isLater = (next: number, last = entries.at(-1)?.sequence ?? 0): boolean =>
    next > last && next < (last === 0 ? MAX_SEQUENCE : last + MAX_SEQUENCE_STEP);
  const reading: LogReading = {
    mayBegin: head => head.length < HEAD_BYTES || isLater(Number(head.readBigUInt64LE(0))),
    take: batch => addBatch(batch, entries),
  };
  let torn: string | undefined;
  for (const name of numbers.map(number => fileName(number, 'log'))) {
    const found = readLog(join(directory, name), reading, torn !== undefined);
    if (found.end === 'torn') torn ??= `${name} is truncated at ${found.at}`;
    if (found.end === 'broken')
      onDamage(`${torn ?? `${name} is damaged at ${found.at}`}, and more was written after it`);
  }
  return entries;
}

/** A batch is `first sequence number (8 bytes) · count (4)`, and for each change `type · key · value, if it is a put`. */
function addBatch(batch: Buffer, entries: LevelEntry[]): void {
  const input = new VarintReader(batch, HEAD_BYTES);
  for (let sequence = Number(batch.readBigUInt64LE(0)); input.hasMore; sequence++) {
    const [isDeletion, key] = [input.number() === 0, input.bytes()];
    entries.push({ key, sequence, isDeletion, stored: isDeletion ? input.bytes(0) : input.bytes() });
  }
}
