import { parseInteger } from '../../protocol/resp/int64.ts';
import type { ScriptCall } from './script-runner.ts';

/**
 * Splits the arguments of `EVAL` or `FCALL` into `KEYS` and `ARGV`.
 *
 * @param notANumber the error if `numkeys` is not an integer.
 * @returns an error for clients if the arguments are invalid.
 */
export function keysAndArguments(
  args: readonly Buffer[],
  notANumber: string,
): Pick<ScriptCall, 'keys' | 'args'> | string {
  const keyCount = parseInteger(args[2]!);
  if (keyCount === undefined) return notANumber;
  if (keyCount > args.length - 3) return "ERR Number of keys can't be greater than number of args";
  if (keyCount < 0) return "ERR Number of keys can't be negative";
  return { keys: args.slice(3, 3 + keyCount), args: args.slice(3 + keyCount) };
}
