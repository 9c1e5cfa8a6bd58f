import { argumentsIn, type Request, type RequestSource } from '../../engine-host/strong-request.ts';
import { REPLICATED_BYTE_COPIES } from '../../lib/copy-factors.ts';
import { memoryErrorOf, SMALL_REQUEST_BYTES } from '../../protocol/resp/request-cost.ts';
import type { MemberLimits } from './member-limits.ts';

/** A log entry travels in one bus message of at most 513 MiB. The rest is for the message's other fields. */
export const MAX_ENTRY_BYTES = (513 << 20) - (64 << 10);

/** A leader appends no more entries while this many bytes are uncommitted. */
export const MAX_UNCOMMITTED_BYTES = 64 << 20;

/** A full disk takes a batch of deletions of this size from its reserve. */
export const RESERVE_BATCH_BYTES = 64 << 10;

/** The limit on a request with its length prefixes. It admits the largest value under the largest key. */
const MAX_REQUEST_BYTES = (512 << 20) + (768 << 10);

/** What an entry spends on each argument or command, and on each watched key, besides their bytes. */
const LENGTH_BYTES = 4;
const WATCH_BYTES = 13;

/** The error for a request that does not fit in an entry, or in the memory of a member. @param bytes its `bytesOf`. */
export function sizeErrorOf(
  request: Request,
  bytes: number,
  source: RequestSource | undefined,
  limits: Pick<MemberLimits, 'least' | 'isReplicated'>,
): string | undefined {
  const { commands, watched } = request;
  const count = argumentsIn(request);
  const total = bytes + LENGTH_BYTES * (count + commands.length) + WATCH_BYTES * (watched?.length ?? 0);
  if (total < SMALL_REQUEST_BYTES) return undefined;
  if (total > MAX_REQUEST_BYTES)
    return `ERR a command or transaction in a strong keyspace may have ${MAX_REQUEST_BYTES} bytes, and this one has ${total}`;
  if (source === undefined || source.isLoader) return undefined;
  const copies = limits.isReplicated ? REPLICATED_BYTE_COPIES : undefined;
  return memoryErrorOf(total, count + (watched?.length ?? 0), limits.least, copies);
}
