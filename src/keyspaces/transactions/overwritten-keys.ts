import { isKeyword } from '../../commands/core/arguments.ts';
import type { Transaction } from '../../commands/core/key-operation.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';

const OVERWRITES: ReadonlySet<string> = new Set(['mset', 'setex', 'psetex']);
const EXPIRY_OPTIONS = ['ex', 'px', 'exat', 'pxat'];

/** The keys, by `keyName`, that a transaction overwrites before anything depends on their values. */
export function overwrittenKeysOf({ commands }: Transaction): ReadonlySet<string> {
  const [named, overwritten] = [new Set<string>(), new Set<string>()];
  for (const args of commands) {
    const command = knownCommand(args);
    // A script may read any key.
    if (command === undefined || command.isOnScripts) break;
    const isBlind = command.name === 'set' ? hasOnlyExpiry(args) : OVERWRITES.has(command.name);
    // `MSET` without its last value fails.
    const isValid = command.name !== 'mset' || args.length % 2 === 1;
    for (const index of command.keyIndexes(args)) {
      const name = keyName(args[index]!);
      if (isBlind && isValid && !named.has(name)) overwritten.add(name);
      named.add(name);
    }
  }
  return overwritten;
}

function hasOnlyExpiry(args: readonly Buffer[]): boolean {
  return args.length === 3 || (args.length === 5 && EXPIRY_OPTIONS.some(option => isKeyword(args[3]!, option)));
}
