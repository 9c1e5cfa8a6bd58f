import type { WorkingLimits } from '../lib/working-memory.ts';
import type { RecordRef, RecordStore } from '../storage/record-store.ts';
import { extraBytesOf } from '../storage/records/hyperloglog-crdt.ts';

/** About what a record takes in a delta besides its key, its value and its counter. */
const RECORD_OVERHEAD_BYTES = 48;
/** About what a counter takes for each process that has incremented it. */
const TOTAL_BYTES = 57;

const MAX_STAGED_BYTES = 64 << 20;

/** The sizes that govern deltas, in whole bytes. They derive from one limit, which the simulator makes tiny. */
export interface DeltaLimits {
  /** The memory in which a receiver stages a delta, to merge it atomically. */
  readonly stagedBytes: number;
  /** A part ends when it has this many bytes. */
  readonly partBytes: number;
  /** The same after the first round. Otherwise a steady writer would keep the delta from ending. */
  readonly latePartBytes: number;
  /** What a sender may write during a delta, in addition to half of what it has sent. */
  readonly writeAllowanceBytes: number;
}

/** A delta may take half of the heap that work has. */
export function stagedBytesOf({ heapBytes }: WorkingLimits): number {
  return Math.min(MAX_STAGED_BYTES, Math.floor(heapBytes / 2));
}

export function deltaLimits(stagedBytes: number): DeltaLimits {
  return {
    stagedBytes,
    partBytes: Math.ceil(stagedBytes / 64),
    latePartBytes: Math.ceil(stagedBytes / 4),
    writeAllowanceBytes: Math.ceil(stagedBytes / 32),
  };
}

/** The approximate size of a record in a delta. Any write, even of only the expiry, sends the whole record. */
export function deltaBytesOf(store: RecordStore, key: Uint8Array, ref: RecordRef): number {
  const counter = store.records.counterOf(ref);
  const counterBytes = counter === undefined ? 0 : counter.totals.length * TOTAL_BYTES + extraBytesOf(counter.sketches);
  return key.length + store.records.valueLength(ref) + counterBytes + RECORD_OVERHEAD_BYTES;
}
