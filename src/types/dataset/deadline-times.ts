import { absolute, type DeadlinePair, FIRST_ABSOLUTE, plainMs } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { DatasetTime, ExecutionContext } from './execution-context.ts';

/*
 * Converts between the Unix times of commands and stored deadlines. A TTL is stored as a log time, so it keeps its length
 * when the wall clocks step. An absolute deadline keeps its Unix time instead.
 */

/** @param expiry Unix milliseconds, the result of `absolute`, or `NEVER`. */
export function deadlineOf(expiry: number, { offsetMs, highestUnixMs }: DatasetTime): number {
  if (expiry < FIRST_ABSOLUTE) return expiry === NEVER ? NEVER : expiry - offsetMs;
  const unixMs = plainMs(expiry);
  // After the clocks were set back, a time in the future may count as passed already. It then becomes a TTL.
  return highestUnixMs !== undefined && unixMs > highestUnixMs ? expiry : unixMs - offsetMs;
}

/** Unix milliseconds, or `NEVER`. A deadline that has passed is not in the future, even if the clocks were set back. */
export function unixMsOf(deadline: number, time: DatasetTime): number {
  return deadline === NEVER ? NEVER : Math.min(dueMsOf(deadline, time) + time.offsetMs, Number.MAX_SAFE_INTEGER);
}

/** Reverses `deadlineOf`, for a copy that gets the same kind of deadline. */
export function expiryOf(deadline: number, time: DatasetTime): number {
  const unixMs = unixMsOf(deadline, time);
  return deadline >= FIRST_ABSOLUTE ? absolute(unixMs) : unixMs;
}

/** The log time at which a deadline passes unless the clocks step; infinite for `NEVER`. */
export function dueMsOf(deadline: number, { ms, offsetMs, highestUnixMs = 0 }: DatasetTime): number {
  if (deadline < FIRST_ABSOLUTE) return deadline === NEVER ? Number.POSITIVE_INFINITY : deadline;
  const unixMs = plainMs(deadline);
  return unixMs > highestUnixMs ? unixMs - offsetMs : Math.min(ms, unixMs - offsetMs);
}

/** The latest deadlines that have passed at a log time, which is not before `time`. */
export function dueBy(ms: number, { offsetMs, highestUnixMs = 0 }: DatasetTime): DeadlinePair {
  return { relative: ms, absolute: absolute(Math.max(highestUnixMs, ms + offsetMs)) };
}

/** The latest deadlines of the keys and fields that count as expired. */
export function expiredUntil({ time, local }: ExecutionContext): DeadlinePair {
  return dueBy(local?.expiresKeys ? Math.max(time.ms, local.nowMs) : time.ms, time);
}
