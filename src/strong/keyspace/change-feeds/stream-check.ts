import { knownCommand } from '../../../commands/execution/command-lookup.ts';
import type { StrongRequest } from '../../../engine-host/strong-request.ts';
import { MAX_FEED_NAME_BYTES } from '../../../protocol/redis/change-feeds.ts';
import { internalRequest } from '../../machine/requests/internal-request.ts';
import { CHECK_STREAM, commandOf } from '../../machine/shards/shard-commands.ts';

/**
 * `COTERIE SETFEED` runs in the root shard, which may not have its stream. So the stream's shard examines the key first.
 *
 * @param version the log version of the root shard.
 * @returns that request; undefined if the client's needs none.
 */
export function streamCheckFor(
  { commands: [args], selection, caller }: StrongRequest,
  complete: (reply: Buffer) => void,
): StrongRequest | undefined {
  if (knownCommand(args!)?.fullName !== 'coterie|setfeed') return undefined;
  const key = args![2]!;
  if (key.length > MAX_FEED_NAME_BYTES) return undefined;
  return { ...internalRequest('read', selection?.dbIndex ?? 0, commandOf(CHECK_STREAM, key), complete), caller };
}
