import type { WorkingMemory } from '../../../lib/working-memory.ts';
import type { RaftView } from '../../../raft-host/raft-member.ts';

export interface LogLimits {
  /**
   * The log is compacted after growing by this many bytes. About half of its entries are retained for lagging
   * followers.
   */
  readonly compactAfter: number;
  /** The same limit in entries, whose objects take several times the memory of a short command. */
  readonly compactAfterEntries: number;
  /**
   * Above this many bytes, compaction also drops entries that a follower needs after its snapshot. It then gets a new
   * one.
   */
  readonly maxBytes: number;
}

export const DEFAULT_LOG_LIMITS: LogLimits = {
  compactAfter: 8 << 20,
  compactAfterEntries: 16_384,
  maxBytes: 256 << 20,
};

/** The default limits, of which `maxBytes` is at most half of the current working memory. */
export function logLimitsWithin(memory: WorkingMemory): LogLimits {
  return {
    ...DEFAULT_LOG_LIMITS,
    get maxBytes(): number {
      return Math.min(DEFAULT_LOG_LIMITS.maxBytes, memory.limitOf('external') / 2);
    },
  };
}

/** A group of one has no follower to keep entries for. Most then leave the WAL before LevelDB would get them. */
const COMPACT_ALONE_AFTER = 256 << 10;

export function isCompactionDue({ compactAfter, compactAfterEntries }: LogLimits, log: RaftView['log']): boolean {
  if (log.grownBytes >= compactAfter || log.applied - log.snapshot.index >= compactAfterEntries) return true;
  const { voters, learners } = log.configurations.latest;
  return voters.length + learners.length === 1 && log.grownBytes >= COMPACT_ALONE_AFTER;
}

/** The log limit for a dataset of this size. A larger snapshot takes longer to send, so more is written meanwhile. */
export function maxLogBytes({ maxBytes }: LogLimits, keyBytes: number): number {
  return Math.max(maxBytes, keyBytes / 4);
}
