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
