import { isKeyword } from '../../../commands/syntax/arguments.ts';
import { MAX_REPLY_BYTES, NO_MEMORY_FOR_REPLY, replyTooLong } from '../../../commands/syntax/errors.ts';
import type { NodeHost } from '../../../engine-host/engine-host.ts';
import type { RequestSource, StrongRequest } from '../../../engine-host/strong-request.ts';
import { concatInSlices } from '../../../lib/concat-in-slices.ts';
import { runInSlices, type Steps } from '../../../lib/steps.ts';
import { sum, totalLength } from '../../../lib/sum.ts';
import { COPIED_PER_SLICE } from '../../../lib/time-slices.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import {
  bodyOf,
  elementsIn,
  errorIn,
  errorReply,
  integerIn,
  isArrayReply,
  isIntegerReply,
} from '../../../protocol/resp/encoded-reply.ts';
import { commandOf, formatRanges, IN_SLOTS } from '../../machine/shards/shard-commands.ts';
import {
  ALL_SLOTS,
  type ShardId,
  type ShardMap,
  type SlotRange,
  serverOf,
  splitByServer,
} from '../../machine/shards/shard-map.ts';

/** One shard's part of a request. A part can be split again, so each slot runs the command once while slots move. */
export interface Part {
  /** Undefined for frozen slots. */
  readonly shard: ShardId | undefined;
  readonly request: StrongRequest;
}

type SplitPorts = Pick<NodeHost, 'later'> & { readonly client: RequestSource | undefined };

/** Splits a command such as `MGET`. @param step the arguments per key. */
export function splitByKeys(map: ShardMap, request: StrongRequest, ports: SplitPorts, step: number): readonly Part[] {
  const args = request.commands[0]!;
  const servers = Array.from({ length: (args.length - 1) / step }, (_, i) =>
    serverOf(map, slotOf(args[1 + i * step]!)),
  );
  const commands = new Map([...new Set(servers)].map(shard => [shard, [args[0]!]]));
  for (let i = 1; i < args.length; i++) commands.get(servers[Math.floor((i - 1) / step)])!.push(args[i]!);
  return partsOf(request, commands, servers, ports);
}

/** Splits a command such as `DBSIZE`. */
export function splitBySlots(
  map: ShardMap,
  request: StrongRequest,
  ports: SplitPorts,
  ranges: readonly SlotRange[] = [ALL_SLOTS],
): readonly Part[] {
  const args = request.commands[0]!;
  const command = isKeyword(args[0]!, IN_SLOTS) ? args.slice(2) : args;
  const byServer = Map.groupBy(
    ranges.flatMap(range => [...splitByServer(map, range)]),
    ({ first }) => serverOf(map, first),
  );
  return partsOf(
    request,
    new Map([...byServer].map(([shard, own]) => [shard, [...commandOf(IN_SLOTS, formatRanges(own)), ...command]])),
    [],
    ports,
  );
}

type ByServer<T> = ReadonlyMap<Part['shard'], T>;

/** @param servers the server of each key; empty for a command on slots. */
function partsOf(
  request: StrongRequest,
  commands: ByServer<readonly Buffer[]>,
  servers: readonly Part['shard'][],
  ports: SplitPorts,
): readonly Part[] {
  const replies = new Map<Part['shard'], Buffer>();
  const client = request.isRead ? ports.client : undefined;
  let [left, heldBytes, isRefused] = [commands.size, 0, false];
  const release = (): void => {
    client?.resizeReply?.(heldBytes, 0);
    heldBytes = 0;
    replies.clear();
  };
  const collect = (shard: Part['shard'], reply: Buffer): void => {
    isRefused ||= client?.resizeReply?.(heldBytes, heldBytes + reply.length) === false;
    if (isRefused) return release();
    heldBytes += reply.length;
    replies.set(shard, reply);
  };
  return [...commands].map(([shard, args]) => {
    const complete = (reply: Buffer): void => {
      if (commands.size === 1) return request.complete(reply);
      collect(shard, reply);
      if (--left > 0) return;
      if (isRefused) return request.complete(errorReply(NO_MEMORY_FOR_REPLY));
      runInSlices(join(replies, servers, request.isRead), ports.later, joined => {
        release();
        request.complete(joined);
      });
    };
    return { shard, request: { ...request, commands: [args], resolved: undefined, complete } };
  });
}

function* join(replies: ByServer<Buffer>, servers: readonly Part['shard'][], isRead: boolean): Steps<Buffer> {
  const all = [...replies.values()];
  const errors = all.flatMap(reply => errorIn(reply) ?? []);
  if (errors.length > 0) return errorReply(joinErrors(errors, !isRead && errors.length < all.length));
  if (isIntegerReply(all[0]!)) return Buffer.from(`:${sum(all.map(integerIn))}\r\n`);
  if (!isArrayReply(all[0]!)) return all[0]!;
  const bytes = totalLength(all);
  if (bytes > MAX_REPLY_BYTES) return errorReply(replyTooLong(MAX_REPLY_BYTES, bytes));
  const chunks = servers.length === 0 ? concatenated(all) : inKeyOrder(replies, servers);
  if (bytes <= COPIED_PER_SLICE) return Buffer.concat(chunks);
  return yield* concatInSlices(chunks, totalLength(chunks));
}

function inKeyOrder(replies: ByServer<Buffer>, servers: readonly Part['shard'][]): readonly Buffer[] {
  const values = new Map([...replies].map(([shard, reply]) => [shard, elementsIn(reply)]));
  return [Buffer.from(`*${servers.length}\r\n`), ...servers.map(shard => values.get(shard)!.next().value!)];
}

function concatenated(arrays: readonly Buffer[]): readonly Buffer[] {
  return [Buffer.from(`*${sum(arrays.map(integerIn))}\r\n`), ...arrays.map(bodyOf)];
}

/** Any other error would claim that nothing has been written. */
function joinErrors(errors: readonly string[], hasWritten: boolean): string {
  const indeterminate = errors.find(error => error.startsWith('INDETERMINATE'));
  return (
    indeterminate ?? (hasWritten ? `INDETERMINATE the command has run in some slots only: ${errors[0]}` : errors[0]!)
  );
}
