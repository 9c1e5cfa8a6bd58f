import type { WorkingLimits } from '../../lib/working-memory.ts';
import { FIRST_VERSION, type LogVersion } from '../../protocol/redis/log-version.ts';

/** The tolerated difference between two clocks. It also covers the delay until a follower learns the leader's time. */
export const TOLERANCE_MS = 50;

/** A time on the log's clock. TTLs end by `ms`, which never goes back. Clients see the Unix time `ms + offsetMs`. */
export interface LogTime {
  readonly ms: number;
  readonly offsetMs: number;
}

/** The time of the last applied entry. */
export interface DatasetTime extends LogTime {
  /**
   * The highest Unix time so far. Absolute deadlines pass by it, so that no key returns when the clocks are set back.
   * Undefined where there are no such deadlines: before log version 7, and outside strong keyspaces.
   */
  readonly highestUnixMs?: number | undefined;
}

/** Everything besides the keys that the result of a command depends on. A log entry carries these inputs. */
export interface ExecutionContext {
  readonly time: DatasetTime;
  /** The highest version of the log entries so far. */
  readonly logVersion: LogVersion;
  /** Memory limit in bytes; 0 means unlimited. */
  readonly limitBytes: number;
  /** The working memory that one request may need. Undefined means unlimited, as in entries before log version 6. */
  readonly workingLimits?: WorkingLimits | undefined;
  /** Numbers that identify the log entry. They seed its random numbers. Undefined outside a log. */
  readonly entryId?: readonly number[] | undefined;
  /** Only for a read outside the log. */
  readonly local?: LocalRead | undefined;
}

export interface LocalRead {
  /** The log's time by this node's clock. It is ahead of `time` if nothing has been written for a while. */
  readonly nowMs: number;
  /**
   * Whether a key that has expired only by `nowMs` counts as missing. That is safe only without other replicas. Otherwise
   * such a key sends the read through the log.
   */
  readonly expiresKeys: boolean;
}

export const INITIAL_CONTEXT: ExecutionContext = {
  time: { ms: 0, offsetMs: 0 },
  logVersion: FIRST_VERSION,
  limitBytes: 0,
};
