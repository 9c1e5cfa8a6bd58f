import type { WorkingLimits } from '../../lib/working-memory.ts';
import { FIRST_VERSION, type LogVersion } from '../../protocol/redis/log-version.ts';

/** A time on the log's clock. Keys expire by `ms`, which never goes back. Clients see the Unix time `ms + offsetMs`. */
export interface LogTime {
  readonly ms: number;
  readonly offsetMs: number;
}

/** Everything besides the keys that the result of a command depends on. A log entry carries these inputs. */
export interface ExecutionContext {
  readonly time: LogTime;
  /** The highest version of the log entries so far. */
  readonly logVersion: LogVersion;
  /** Memory limit in bytes; 0 means unlimited. */
  readonly limitBytes: number;
  /** The working memory that one request may need. Undefined means unlimited, as in entries before log version 6. */
  readonly workingLimits?: WorkingLimits | undefined;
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

/** The log time up to which keys and fields count as expired. */
export function expiredUntilMs({ time, local }: ExecutionContext): number {
  return local?.expiresKeys ? Math.max(time.ms, local.nowMs) : time.ms;
}

export const INITIAL_CONTEXT: ExecutionContext = {
  time: { ms: 0, offsetMs: 0 },
  logVersion: FIRST_VERSION,
  limitBytes: 0,
};
