/**
 * Tiered compaction. Runs are merged for two reasons: to bound their number, which a scan pays for, and to reclaim the
 * space of overwritten and deleted entries. The tree may be written between two steps, which only appends runs.
 */
import { assert } from '../../../lib/assert.ts';
import { bisect } from '../../../lib/bisect.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import { DeletedRanges } from './deleted-ranges.ts';
import type { LsmTree } from './lsm-tree.ts';
import { bytesOf, type Run, tablesOf, type Version } from './manifest.ts';
import { MergingCursor } from './merging-cursor.ts';
import { RunCursor } from './run-cursor.ts';
import type { SSTable } from './sstable.ts';
import { type SweepOptions, sweep } from './sweep.ts';

export interface CompactionPolicy extends SweepOptions {
  /** This many adjacent runs of one tier are merged. So an entry is rewritten each time the data grows by this factor. */
  readonly fanIn: number;
  /** All runs are merged once garbage exceeds both this share of their bytes, and `minGarbageBytes`. */
  readonly maxGarbageShare: number;
  readonly minGarbageBytes: number;
  /** The free space that a merge may take until it ends. Garbage that no merge can reclaim within that is swept. */
  readonly maxMergeBytes: number;
  /** Whether writes wait for space. Then garbage is always swept, which copies no more than it must. */
  readonly isUrgent: boolean;
}

export const DEFAULT_POLICY: CompactionPolicy = {
  fanIn: 32,
  maxGarbageShare: 0.4,
  minGarbageBytes: 4 << 20,
  stepBytes: 1 << 20,
  maxMergeBytes: Number.POSITIVE_INFINITY,
  isUrgent: false,
  makeFree: () => true,
};

/** All runs are also merged beyond these limits. Only interrupted merges reach the first. */
const MAX_RUNS = 160;
const MAX_DELETED_RANGES = 10_000;
/** The estimate of the garbage has a standard error of about 6 % of the store. */
const SAMPLES = 64;
/** Up to this many blocks, an urgent compaction looks for garbage even if no sample has any. */
const MAX_SEARCHED_BLOCKS = 16_384;

type Steps<Result = void> = Generator<void, Result>;

/** Does the merges that are due. @throws DamagedTable, or the system error. What has been merged so far stays. */
export function* compact(tree: LsmTree, policy: CompactionPolicy): Steps {
  const { version } = tree;
  const bytes = bytesOf(version.runs);
  const maxShare = Math.max(policy.maxGarbageShare, policy.minGarbageBytes / Math.max(bytes, 1));
  const isFragmented = version.runs.length > MAX_RUNS || version.deleted.all.length > MAX_DELETED_RANGES;
  const isSearched = policy.isUrgent && blockCountOf(version.runs) <= MAX_SEARCHED_BLOCKS;
  const hasGarbage = isSearched || (maxShare < 1 && (yield* garbageShare(version)) > maxShare);
  const mayMergeAll =
    !policy.isUrgent && !version.runs[0]?.isStale && spaceToMerge(tree, tree.version.runs) <= policy.maxMergeBytes;
  if (hasGarbage && !mayMergeAll) yield* sweep(tree, policy);

  const first = tree.version.runs.findLastIndex(run => run.isStale) + 1;
  if (isFragmented || (hasGarbage && mayMergeAll)) yield* mergeWhatFits(tree, policy, first, tree.version.runs.length);
  else yield* mergeFullTier(tree, policy, first);
}

function blockCountOf(runs: readonly Run[]): number {
  return tablesOf(runs).reduce((sum, { blockCount }) => sum + blockCount, 0);
}

/** Merges the oldest tier that is full, among the runs from index `first` on. */
function* mergeFullTier(tree: LsmTree, policy: CompactionPolicy, first: number): Steps {
  const { runs } = tree.version;
  for (let end = first; first < runs.length; first = end) {
    while (runs[end]?.tier === runs[first]!.tier) end++;
    if (end - first >= policy.fanIn) return yield* mergeWhatFits(tree, policy, first, end);
  }
}

/** Merges as many of the runs [`first`, `end`) as there is space for, from new to old. */
function* mergeWhatFits(tree: LsmTree, policy: CompactionPolicy, first: number, end: number): Steps {
  const neededFrom = (index: number): number => spaceToMerge(tree, tree.version.runs.slice(index, end));
  const from = first + bisect(end - first, i => neededFrom(first + i) <= policy.maxMergeBytes);
  if ((from === first || end - from > 1) && policy.makeFree(neededFrom(from)))
    yield* merge(tree, policy, from, end - from);
}

/** An input table is freed only when its last key is merged, so each run may have one that is nearly copied. */
function spaceToMerge(tree: LsmTree, runs: readonly Run[]): number {
  const largest = runs.map(run => run.tables.reduce((most, { bytes }) => Math.max(most, bytes), 0));
  const output = tree.tableBytes + largest.reduce((a, b) => Math.max(a, b), 0);
  return Math.min(
    bytesOf(runs),
    largest.reduce((a, b) => a + b, output),
  );
}

/** Each table of the output is committed at once, and its keys are cut off the inputs, which frees their space. */
function* merge(tree: LsmTree, policy: CompactionPolicy, first: number, count: number): Steps {
  let inputs: readonly Run[] = tree.version.runs.slice(first, first + count);
  assert(!inputs.some(run => run.isStale), 'Cannot merge runs: one of them is stale');
  const tier = (inputs[0]?.tier ?? 0) + 1;
  let tables: readonly SSTable[] = [];
  while (inputs.length > 0) {
    const merged = new MergingCursor(inputs, tree.version.deleted);
    const writer = tree.newTable();
    try {
      merged.seek(NO_BYTES);
      for (let bytes = 0; merged.current !== undefined && !writer.isFull; merged.next()) {
        const entry = merged.current.whole();
        // A deletion has nothing to hide in the oldest run.
        if (first > 0 || entry.operation !== 'delete') writer.add(entry);
        bytes += entry.byteLength;
        if (bytes < policy.stepBytes || writer.isFull) continue;
        bytes = 0;
        yield;
      }
      tables = [...tables, ...writer.finish()];
      inputs = merged.rest;
    } finally {
      merged.close();
      writer.close();
    }
    tree.replaceRuns(first, count, [{ tier, tables, start: 0 }, ...inputs]);
    count = 1 + inputs.length;
    yield;
    // Newer runs must not pile up behind a long merge.
    if (inputs.length > 0) yield* mergeFullTier(tree, policy, first + count);
  }
}

/** Estimates the share of the bytes that a merge of all runs would drop, from the entries at evenly spaced offsets. */
function* garbageShare(version: Version): Steps<number> {
  const spacing = bytesOf(version.runs) / SAMPLES;
  let offset = spacing / 2;
  let count = 0;
  for (const [index, run] of version.runs.entries()) {
    offset += run.start;
    for (const table of run.tables) {
      for (; offset < table.bytes && spacing > 0; offset += spacing) {
        if (isGarbage(version, index, { ...run, tables: [table], start: offset })) count++;
        yield;
      }
      offset -= table.bytes;
    }
  }
  return count / SAMPLES;
}

/** Whether the first entry of `part`, which belongs to the run at `index`, is a deletion, deleted or overwritten. */
function isGarbage({ runs, deleted }: Version, index: number, part: Run): boolean {
  const sample = new RunCursor(part, new DeletedRanges());
  const newer = new MergingCursor(runs.slice(index + 1), new DeletedRanges());
  try {
    sample.seek(NO_BYTES);
    if (sample.head === undefined || sample.head.operation === 'delete') return true;
    const { key } = sample.head;
    if (deleted.lastCovering(key) > sample.table.number) return true;
    newer.seek(key);
    return newer.current?.head?.compareKey(key) === 0;
  } finally {
    sample.close();
    newer.close();
  }
}
