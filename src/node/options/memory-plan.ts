/** How a node divides its memory among the runtime, working memory and data. All results are whole bytes. */
import type { WorkingLimits } from '../../lib/working-memory.ts';

const MIB = 2 ** 20;

/** What the process may use, in bytes. */
export interface ProcessLimits {
  /** `memory-limit`, the limit of its cgroups, or else the machine's memory. */
  readonly residentBytes: number;
  /** V8's limit on the heap. */
  readonly heapBytes: number;
  /** The part of `residentBytes` that is kept for the archive's thread. */
  readonly archiveBytes?: number;
}

/** Resident bytes per byte of data. An eighth is for partly used pages, and a sixteenth for the old values of snapshots. */
export const DATA_FACTOR = 1.25;
/** The rest of that factor is working memory, so that a large node runs large commands even when it is full. */
const WORKING_SHARE_OF_DATA = 1 / 16;

const [MIN_BASE_BYTES, MAX_BASE_BYTES] = [192 * MIB, 384 * MIB];
/** The part of the base that is working memory. The rest is Node.js, the code, and the buffers of logs and links. */
const WORKING_SHARE_OF_BASE = 1 / 3;
/** V8's young generation, and the objects of an idle node. */
const RUNTIME_HEAP_BYTES = 96 * MIB;
/** The heap may double between full garbage collections. */
const HEAP_GROWTH = 2;
/** The part of V8's limit that live objects can fill before the process does little but collect garbage. */
const USABLE_HEAP_SHARE = 0.6;
const MIN_WORKING_HEAP_BYTES = 8 * MIB;
const ARCHIVE_THREAD_BYTES = 56 * MIB;

/** The memory that a node needs beside its data: three quarters of a small container, within bounds. */
export function baseBytesOf(residentLimitBytes: number): number {
  return Math.min(Math.max(Math.floor(0.75 * residentLimitBytes), MIN_BASE_BYTES), MAX_BASE_BYTES);
}

/** The limit on the digests of one chain of the archive: enough for a node that is full of large values. */
export function digestBytesOf(residentLimitBytes: number): number {
  return Math.min(Math.floor(residentLimitBytes / 128), 1_024 * MIB);
}

/** The memory that an archive adds. During a base it writes two chains. */
export function archiveBytesOf(residentLimitBytes: number): number {
  return ARCHIVE_THREAD_BYTES + 2 * digestBytesOf(residentLimitBytes);
}

/**
 * The size of the data of a full node; 0 without a limit. Without `maxmemory-total` it assumes that only the keyspace
 * with the highest limit fills up.
 */
export function fullBytesOf(totalLimitBytes: number, keyspaceLimits: readonly number[]): number {
  return totalLimitBytes || Math.max(...keyspaceLimits);
}

/**
 * Working memory has its shares of the base and of the data's memory, and whatever these two leave.
 *
 * If the node has room for `fullBytes`, that room is kept free from the start. Otherwise it would accept a value while it
 * is empty that it could neither rewrite nor restore once it is full.
 */
export function workingLimitsOf(
  { residentBytes, heapBytes, archiveBytes = 0 }: ProcessLimits,
  usedBytes: number,
  fullBytes = 0,
): WorkingLimits {
  const baseBytes = baseBytesOf(residentBytes);
  const dataBytes = baseBytes + DATA_FACTOR * fullBytes <= residentBytes ? Math.max(usedBytes, fullBytes) : usedBytes;
  const unusedBytes = Math.max(0, residentBytes - baseBytes - archiveBytes - DATA_FACTOR * dataBytes);
  const totalBytes = WORKING_SHARE_OF_BASE * baseBytes + WORKING_SHARE_OF_DATA * dataBytes + unusedBytes;
  const usableHeapBytes = Math.max(MIN_WORKING_HEAP_BYTES, USABLE_HEAP_SHARE * (heapBytes - RUNTIME_HEAP_BYTES));
  return {
    totalBytes: Math.floor(totalBytes),
    heapBytes: Math.floor(Math.min(usableHeapBytes, totalBytes / HEAP_GROWTH)),
  };
}
