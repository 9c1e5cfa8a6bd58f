import type { Transaction } from '../../commands/core/key-operation.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import { isKeyword } from '../../commands/syntax/arguments.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';

const EXPIRY_OPTIONS = ['ex', 'px', 'exat', 'pxat'];
/** No command refuses a time up to this, in seconds or milliseconds. */
const MAX_VALID_TIME = 2 ** 42;

/** The keys, by `keyName`, that a transaction overwrites before anything depends on their values. */
export function overwrittenKeysOf({ commands }: Transaction): ReadonlySet<string> {
  const [named, overwritten] = [new Set<string>(), new Set<string>()];
  for (const args of commands) {
    const command = knownCommand(args);
    // A script may read any key.
    if (command === undefined || command.isOnScripts) break;
    const isBlind = overwrites(command.name, args);
    for (const index of command.keyIndexes(args)) {
      const name = keyName(args[index]!);
      if (isBlind && !named.has(name)) overwritten.add(name);
      named.add(name);
    }
  }
  return overwritten;
}

/** A command that may fail does not count: it would leave the key unread. */
function overwrites(name: string, args: readonly Buffer[]): boolean {
  if (name === 'mset') return args.length % 2 === 1;
  if (name === 'setex' || name === 'psetex') return isValidTime(args[2]!);
  if (name !== 'set') return false;
  if (args.length !== 5) return args.length === 3;
  return EXPIRY_OPTIONS.some(option => isKeyword(args[3]!, option)) && isValidTime(args[4]!);
}

function isValidTime(argument: Buffer): boolean {
  const time = parseInteger(argument);
  return time !== undefined && time > 0 && time <= MAX_VALID_TIME;
}
