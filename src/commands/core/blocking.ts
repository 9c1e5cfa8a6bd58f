import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseDouble } from '../../protocol/redis/parse-double.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { textOf } from '../syntax/arguments.ts';

/**
 * Describes a blocking command. The handler itself never blocks on a replica, in a transaction or in a script: the
 * client's node submits the command when the client is woken.
 */
export interface Blocking {
  /** In milliseconds; Infinity for no timeout; undefined if this call does not block. @throws CommandError */
  timeoutMsOf(args: readonly Buffer[]): number | undefined;
  /** @throws CommandError if an argument other than the timeout is invalid. */
  awaited(args: readonly Buffer[]): Awaited;
  /** Whether an argument means "from now on", such as `$` in `XREAD`. */
  beginsNow?(args: readonly Buffer[]): boolean;
  /** Returns the arguments with "from now on" replaced by the current position. */
  resolved?(args: readonly Buffer[], keys: DatasetKeys): readonly Buffer[];
  /** Returns a write that takes nothing, and has the side effects of an attempt that found nothing. */
  whenBlocked?(args: readonly Buffer[]): readonly Buffer[];
  /**
   * Returns the command that restores popped elements after the client has disconnected. Absent if nothing is lost.
   *
   * @param taken the strings of the reply, flattened, with the key first.
   */
  undo?(args: readonly Buffer[], taken: readonly Buffer[]): readonly Buffer[];
}

/** What a blocked client waits for. */
export interface Awaited {
  readonly keys: readonly Buffer[];
  /** Clients with the same value compete: each element goes to one of them. Undefined if every client gets all. */
  readonly share: string | undefined;
  /** The maximum number of elements that one client takes. */
  readonly maxCount: number;
  /** Whether elements may become available although the key does not change. */
  readonly dependsOnTime?: boolean;
  /** The number of elements available to this call in a key. @param nowMs Unix milliseconds. */
  countAt(keys: DatasetKeys, key: Buffer, nowMs: number): number | 'other type';
}

/** For a command that pops one element from the first non-empty key. */
export function awaitElements(type: 'list' | 'zset', keys: readonly Buffer[]): Awaited {
  return {
    keys,
    share: type,
    maxCount: 1,
    countAt(held, key) {
      const found = held.find(key);
      if (found === undefined) return 0;
      if (found.type !== type) return 'other type';
      return held.open(key, type).size;
    },
  };
}

/** Redis holds milliseconds in 64 bits. In 7.0 a longer timeout overflows to a negative one. */
export const MAX_TIMEOUT_MS = 2 ** 63;
export const TIMEOUT_OUT_OF_RANGE = 'ERR timeout is out of range';

/** Parses seconds into milliseconds; 0 means no timeout and returns Infinity. @throws CommandError */
export function timeoutMsOf(seconds: Buffer, logVersion = Number.POSITIVE_INFINITY): number {
  const parsed = parseDouble(textOf(seconds, logVersion) ?? '', true);
  if (parsed === undefined) throw new CommandError('ERR timeout is not a float or out of range');
  if (parsed * 1000 >= MAX_TIMEOUT_MS && logVersion >= SINCE.redis72) throw new CommandError(TIMEOUT_OUT_OF_RANGE);
  if (parsed < 0 || parsed * 1000 >= MAX_TIMEOUT_MS) throw new CommandError('ERR timeout is negative');
  return parsed === 0 ? Number.POSITIVE_INFINITY : Math.ceil(parsed * 1000);
}

/** Applies `timeoutMsOf` to the last argument. */
export function lastTimeoutMsOf(args: readonly Buffer[], logVersion?: number): number {
  return timeoutMsOf(args.at(-1)!, logVersion);
}

/** Parses a timeout that is given in whole milliseconds. @returns those, or an error. */
export function parseTimeout(argument: Buffer, logVersion = Number.POSITIVE_INFINITY): number | string {
  const timeoutMs = parseInteger(argument);
  if (timeoutMs === undefined) return 'ERR timeout is not an integer or out of range';
  if (timeoutMs >= MAX_TIMEOUT_MS && logVersion >= SINCE.redis72) return TIMEOUT_OUT_OF_RANGE;
  return timeoutMs < 0 ? 'ERR timeout is negative' : timeoutMs;
}
