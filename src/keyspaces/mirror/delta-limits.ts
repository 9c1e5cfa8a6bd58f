import type { RecordRef, RecordStore } from '../../store/record-store.ts';

/** About what a record takes in a delta besides its key, its value and its counter. */
const RECORD_OVERHEAD_BYTES = 48;
/** About what a counter takes for each process that has incremented it. */
const TOTAL_BYTES = 57;

/** The sizes that govern deltas. They derive from one limit, which the simulator makes tiny. */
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

export function deltaLimits(stagedBytes = 64 << 20): DeltaLimits {
  return {
    stagedBytes,
    partBytes: stagedBytes / 64,
    latePartBytes: stagedBytes / 4,
    writeAllowanceBytes: stagedBytes / 32,
  };
}

/** The approximate size of a record in a delta. Any write, even of only the expiry, sends the whole record. */
export function deltaBytesOf(store: RecordStore, key: Uint8Array, ref: RecordRef): number {
  const totals = store.records.counterOf(ref)?.totals.length ?? 0;
  return key.length + store.records.valueLength(ref) + totals * TOTAL_BYTES + RECORD_OVERHEAD_BYTES;
}
