/**
 * Tiered compaction. Runs are merged for two reasons: to bound their number, which a scan pays for, and to reclaim the
 * space of overwritten and deleted entries. The tree may be written between two steps, which only appends runs.
 */
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import { DeletedRanges } from './deleted-ranges.ts';
import type { LsmTree } from './lsm-tree.ts';
import { bytesOf, type Run, type Version } from './manifest.ts';
import { MergingCursor } from './merging-cursor.ts';
import { RunCursor } from './run-cursor.ts';
import type { SSTable } from './sstable.ts';

export interface CompactionPolicy {
  /** This many adjacent runs of one tier are merged. So an entry is rewritten each time the data grows by this factor. */
  readonly fanIn: number;
  /** All runs are merged once garbage exceeds both this share of their bytes, and `minGarbageBytes`. */
  readonly maxGarbageShare: number;
  readonly minGarbageBytes: number;
  /** How much one step merges. */
  readonly stepBytes: number;
}

export const DEFAULT_POLICY: CompactionPolicy = {
  fanIn: 32,
  maxGarbageShare: 0.4,
  minGarbageBytes: 4 << 20,
  stepBytes: 1 << 20,
};

/** All runs are also merged beyond these limits. Only interrupted merges reach the first. */
const MAX_RUNS = 160;
const MAX_DELETED_RANGES = 10_000;
/** The estimate of the garbage has a standard error of about 6 % of the store. */
const SAMPLES = 64;

type Steps<Result = void> = Generator<void, Result>;

/** Does the merges that are due. @throws DamagedTable, or the system error. What has been merged so far stays. */
export function* compact(tree: LsmTree, policy: CompactionPolicy): Steps {
  const { version } = tree;
  const bytes = bytesOf(version.runs);
  const maxShare = Math.max(policy.maxGarbageShare, policy.minGarbageBytes / Math.max(bytes, 1));
  const isFragmented = version.runs.length > MAX_RUNS || version.deleted.all.length > MAX_DELETED_RANGES;
  if (isFragmented || (maxShare < 1 && (yield* garbageShare(version)) > maxShare))
    yield* merge(tree, policy, 0, tree.version.runs.length);
  else yield* mergeFullTier(tree, policy, 0);
}

/** Merges the oldest tier that is full, among the runs from index `first` on. */
function* mergeFullTier(tree: LsmTree, policy: CompactionPolicy, first: number): Steps {
  const { runs } = tree.version;
  for (let end = first; first < runs.length; first = end) {
    while (runs[end]?.tier === runs[first]!.tier) end++;
    if (end - first >= policy.fanIn) return yield* merge(tree, policy, first, end - first);
  }
}

/** Each table of the output is committed at once, and its keys are cut off the inputs, which frees their space. */
function* merge(tree: LsmTree, policy: CompactionPolicy, first: number, count: number): Steps {
  let inputs: readonly Run[] = tree.version.runs.slice(first, first + count);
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
