/** Replication statistics since startup, for `INFO` and the simulator's report. The names become `INFO` fields. */
export class ReplicationCounters {
  /** Reads and writes coordinated here that needed more than this node's own record. */
  quorumReads = 0;
  quorumWrites = 0;
  /** Operations forwarded to a replica because this node does not hold the key. */
  forwarded = 0;
  /** Duplicates of forwarded operations, which were dropped. */
  forwardCopiesDropped = 0;
  /** Reads at R=1 that missed locally and queried the other replicas. */
  missesAsked = 0;
  /** Stale replicas that were sent a newer version after a read. */
  readRepairs = 0;
  /** Reads that waited until R replicas held their result. */
  blockingRepairs = 0;
  /** Writes retried with a higher timestamp because a replica was ahead. */
  restamps = 0;
  /** Hints stored, replayed, expired, and not stored for lack of memory. */
  hintsNoted = 0;
  hintsReplayed = 0;
  hintsExpired = 0;
  hintsOverflowed = 0;
  /** Writes sent to fallback replicas. */
  standInsAsked = 0;
  /** Operations that failed because too few replicas were alive or responded in time. */
  unavailable = 0;
  /** Retransmissions and hedged requests. */
  resends = 0;
  /** Anti-entropy rounds opened, and those in which the two replicas were equal. */
  syncRounds = 0;
  syncRoundsEqual = 0;
  /** Records received in anti-entropy, and bytes of records exchanged to repair replicas. */
  syncRecords = 0;
  syncBytes = 0;
  /** Slots merged before this node took them over, and record bytes moved by ring changes. */
  slotsArrived = 0;
  transferBytes = 0;
  /** Records dropped after they were handed off to their new owners. */
  recordsHandedOver = 0;
  /** Slots rebuilt after this node had lost its data. */
  slotsRefilled = 0;
  /**
   * Tombstones that this node proposed to collect, that it removed, and that were sent again after it had removed them.
   */
  tombstonesProposed = 0;
  tombstonesCollected = 0;
  tombstonesRefused = 0;
  /** Delivery barriers that this node has run. */
  fences = 0;
  /** Messages of another ring epoch, or for a slot that this node does not hold. */
  misdirected = 0;
}
