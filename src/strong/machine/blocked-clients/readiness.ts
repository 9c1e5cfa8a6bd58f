import type { Awaited } from '../../../commands/core/blocking.ts';
import type { CommandKeys } from '../../../commands/execution/command-keys.ts';
import { knownCommand } from '../../../commands/execution/command-lookup.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import { CommandError } from '../../../protocol/resp/command-error.ts';

/* Two internal commands. Each takes a whole blocking command as its arguments. */

/** Replies 1 if the command could be served now; otherwise 2 if a key has the wrong type (log version 3), else 0. */
export const HAS_ELEMENTS = 'has-elements';
/** Replies with the command's arguments, with `$` replaced by the stream's last id. */
export const RESOLVE = 'resolve';

/** What a command blocks on; undefined if it is not a valid blocking command. */
export function awaitedBy(args: readonly Buffer[]): Awaited | undefined {
  try {
    return args.length === 0 ? undefined : knownCommand(args)?.blocking?.awaited(args);
  } catch (error) {
    if (error instanceof CommandError) return undefined;
    throw error;
  }
}

export function replyHasElements(keys: CommandKeys, args: readonly Buffer[]): void {
  const awaited = awaitedBy(args)!;
  const counts = awaited.keys.map(key => awaited.countAt(keys, key, keys.dataset.shared.nowMs));
  if (counts.some(count => count !== 'other type' && count > 0)) keys.reply.integer(1);
  else keys.reply.integer(keys.logVersion >= SINCE.redis72 && counts.includes('other type') ? 2 : 0);
}

export function replyResolved(keys: CommandKeys, args: readonly Buffer[]): void {
  const resolved = knownCommand(args)!.blocking!.resolved?.(args, keys) ?? args;
  keys.reply.array(resolved.length);
  for (const argument of resolved) keys.reply.bulk(argument);
}
