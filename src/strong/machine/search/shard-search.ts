import { isKeyword } from '../../../commands/syntax/arguments.ts';
import { isTransaction, type Request } from '../../../engine-host/strong-request.ts';
import type { SlotRange } from '../../../protocol/redis/slots.ts';
import { decodeArguments } from '../../../search/arguments.ts';
import { READ_INDEX } from '../../../search/shard-operations.ts';
import { IN_SLOTS, parseRanges } from '../shards/shard-commands.ts';

/** One shard's part of a search outside a transaction. */
export interface ShardSearch {
  readonly request: Request;
  readonly dbIndex: number;
  /** The client's command, as it was sent and decoded. */
  readonly command: readonly Buffer[];
  readonly args: readonly string[];
  /** Undefined for all. */
  readonly slots: readonly SlotRange[] | undefined;
}

export function isShardSearch(request: Request): boolean {
  const args = request.commands[0];
  if (!request.isRead || isTransaction(request) || args === undefined) return false;
  return isKeyword(args[isKeyword(args[0]!, IN_SLOTS) ? 2 : 0]!, READ_INDEX);
}

export function shardSearchOf(request: Request): ShardSearch {
  const wrapped = request.commands[0]!;
  const slots = isKeyword(wrapped[0]!, IN_SLOTS) ? parseRanges(wrapped[1]!) : undefined;
  const command = wrapped.slice(slots === undefined ? 1 : 3);
  return { request, dbIndex: request.selection?.dbIndex ?? 0, command, args: decodeArguments(command), slots };
}
