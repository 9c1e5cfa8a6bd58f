/**
 * The thread of `OwnLog`. Each sealed segment becomes a sorted run. When the later runs together have half the size of
 * the oldest one, all are merged into one.
 *
 * Bitcask does not sort, and has every key in memory to tell what is overwritten. But the port `Disk` promises the order
 * of keys, and sorted runs need no such table.
 *
 * There is no manifest. A run is named after the segments that it replaces, `run-1-38`, and gets its name when it is
 * durable. So a start deletes what a wider run covers, and a gap in the numbers shows a lost file.
 */
import { closeSync, openSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { BlockReader, BlockWriter, type FilledBlock } from '../../src/io/disk/batch-block.ts';
import { lowerPriority } from '../../src/io/disk/low-priority.ts';
import { syncDirectory } from '../../src/io/disk/store-copy.ts';
import { makeSegment, readSegment, type Segment, segmentPath, segmentsIn } from '../../src/io/disk/wal-segment.ts';
import { compareKeys, type Entry, mergeRuns, RunWriter } from './sorted-run.ts';

export type CompactorRequest =
  | { readonly kind: 'sealed'; readonly segment: Segment }
  | { readonly kind: 'scan' }
  | { readonly kind: 'backup'; readonly to: string };

export type CompactorReply =
  | { readonly kind: 'opened'; readonly segment: Segment }
  | { readonly kind: 'entries'; readonly filled: FilledBlock }
  | { readonly kind: 'done' };

/** The numbers of the first and the last segment whose entries a run has. */
interface Run {
  readonly first: number;
  readonly last: number;
}

const CHUNK_BYTES = 1 << 20;

const directory = workerData as string;
const port = parentPort!;
/** The oldest first. */
let runs: Run[] = [];

port.postMessage({ kind: 'opened', segment: recover() } satisfies CompactorReply);
lowerPriority();
port.on('message', (request: CompactorRequest) => {
  if (request.kind === 'sealed') {
    sortSegment(request.segment);
    if (isWorthMerging()) mergeAll();
    return;
  }
  if (request.kind === 'scan') sendAll();
  else writeMerged(request.to);
  port.postMessage({ kind: 'done' } satisfies CompactorReply);
});

/** Finds the runs, and sorts what the former process has left of the log. @returns a new, empty segment. */
function recover(): Segment {
  const found = readdirSync(directory).flatMap(name => {
    const [, first, last] = /^run-(\d+)-(\d+)$/.exec(name) ?? [];
    return last === undefined ? [] : [{ first: Number(first), last: Number(last) }];
  });
  for (const run of found.sort((a, b) => a.first - b.first || b.last - a.last)) {
    if (run.last <= lastSorted()) rmSync(pathOf(run));
    else if (run.first === lastSorted() + 1) runs.push(run);
    else throw new Error(`Cannot open ${directory}: a file before ${pathOf(run)} is missing`);
  }
  for (const segment of segmentsIn(directory)) {
    if (segment.number <= lastSorted()) rmSync(segmentPath(directory, segment));
    else sortSegment(segment);
  }
  const segment = makeSegment(lastSorted() + 1);
  closeSync(openSync(segmentPath(directory, segment), 'wx'));
  syncDirectory(directory);
  return segment;
}

function sortSegment(segment: Segment): void {
  const reader = new BlockReader(readSegment(directory, segment).batches);
  const entries: Entry[] = [];
  while (reader.next()) {
    const { bytes, keyAt, valueAt, end } = reader;
    entries.push({ bytes, keyAt, valueAt, end });
  }
  // The sort is stable, so the last entry of a key is the newest.
  entries.sort(compareKeys);
  addRun({ first: segment.number, last: segment.number }, path => {
    const writer = new RunWriter(path);
    for (const [index, entry] of entries.entries()) {
      const next = entries[index + 1];
      if (next === undefined || compareKeys(entry, next) !== 0) writer.add(entry);
    }
    writer.finish();
  });
  rmSync(segmentPath(directory, segment));
}

function isWorthMerging(): boolean {
  const [oldest = 0, ...later] = runs.map(run => statSync(pathOf(run)).size);
  return later.reduce((sum, bytes) => sum + bytes, 0) >= oldest / 2;
}

function mergeAll(): void {
  addRun({ first: 1, last: lastSorted() }, writeMerged);
  for (const run of runs.slice(0, -1)) rmSync(pathOf(run));
  runs = runs.slice(-1);
}

function addRun(run: Run, write: (path: string) => void): void {
  const unfinished = join(directory, 'unfinished');
  write(unfinished);
  renameSync(unfinished, pathOf(run));
  syncDirectory(directory);
  runs.push(run);
}

function writeMerged(path: string): void {
  const writer = new RunWriter(path);
  mergeRuns(runs.map(pathOf), entry => writer.add(entry));
  writer.finish();
}

function sendAll(): void {
  const chunk = new BlockWriter();
  const send = (): void => {
    const filled = chunk.take();
    port.postMessage({ kind: 'entries', filled } satisfies CompactorReply, [filled.block.buffer]);
  };
  mergeRuns(runs.map(pathOf), ({ bytes, keyAt, valueAt, end }) => {
    chunk.add('put', bytes.subarray(keyAt, valueAt), bytes.subarray(valueAt, end));
    if (chunk.length >= CHUNK_BYTES) send();
  });
  send();
}

function lastSorted(): number {
  return runs.at(-1)?.last ?? 0;
}

function pathOf({ first, last }: Run): string {
  return join(directory, `run-${first}-${last}`);
}
