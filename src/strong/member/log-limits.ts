import type { Reservation, WorkingMemory } from '../../lib/working-memory.ts';
import type { RaftView } from '../../raft/host/raft-member.ts';

export interface LogLimits {
  /**
   * The log is compacted after growing by this many bytes. About half of its entries are retained for lagging
   * followers.
   */
  readonly compactAfter: number;
  /** The same limit in entries, whose objects take several times the memory of a short command. */
  readonly compactAfterEntries: number;
  /**
   * How much is retained for a follower while it gets a snapshot of a small dataset. Beyond the limit it needs a new
   * one.
   */
  readonly maxBytes: number;
  /** The most that may be retained in memory now, whatever the size of the dataset. */
  readonly memoryBytes: number;
}

export const DEFAULT_LOG_LIMITS: LogLimits = {
  compactAfter: 8 << 20,
  compactAfterEntries: 16_384,
  maxBytes: 256 << 20,
  memoryBytes: Number.POSITIVE_INFINITY,
};

/**
 * The default limits, within half of the working memory and three quarters of what other work leaves of it. There is
 * always space for a log of the usual size, so that it throttles no writes.
 *
 * @param held what the logs have reserved.
 */
export function logLimitsWithin(memory: WorkingMemory, held: Reservation): LogLimits {
  return {
    ...DEFAULT_LOG_LIMITS,
    get memoryBytes(): number {
      const bytes = Math.min(memory.limitOf('external') / 2, 0.75 * (held.bytes + memory.freeBytesOf('external')));
      return Math.max(bytes, 3 * DEFAULT_LOG_LIMITS.compactAfter);
    },
  };
}

/** A group of one has no follower to keep entries for. Most are then deleted before a checkpoint of the WAL. */
export const COMPACT_ALONE_AFTER = 256 << 10;

export function isCompactionDue({ compactAfter, compactAfterEntries }: LogLimits, log: RaftView['log']): boolean {
  if (log.grownBytes >= compactAfter || log.applied - log.snapshot.index >= compactAfterEntries) return true;
  const { voters, learners } = log.configurations.latest;
  return voters.length + learners.length === 1 && log.grownBytes >= COMPACT_ALONE_AFTER;
}

/** The limit in memory for a dataset of this size. A larger snapshot takes longer to send, so more is written meanwhile. */
export function maxLogBytes({ maxBytes, memoryBytes }: LogLimits, keyBytes: number): number {
  return Math.min(Math.max(maxBytes, keyBytes / 4), memoryBytes);
}
