import { argumentsIn, type Request } from '../../strong-request.ts';

/** A log entry travels in one bus message of at most 513 MiB. The rest is for the message's other fields. */
export const MAX_ENTRY_BYTES = (513 << 20) - (64 << 10);

/** The limit on a request with its length prefixes. It admits the largest value under the largest key. */
const MAX_REQUEST_BYTES = (512 << 20) + (768 << 10);

/** What an entry spends on each argument or command, and on each watched key, besides their bytes. */
const LENGTH_BYTES = 4;
const WATCH_BYTES = 13;

/** The error for a request that does not fit in an entry. @param bytes its `bytesOf`. */
export function sizeErrorOf(request: Request, bytes: number): string | undefined {
  const { commands, watched } = request;
  const total = bytes + LENGTH_BYTES * (argumentsIn(request) + commands.length) + WATCH_BYTES * (watched?.length ?? 0);
  if (total <= MAX_REQUEST_BYTES) return undefined;
  return `ERR a command or transaction in a strong keyspace may have ${MAX_REQUEST_BYTES} bytes, and this one has ${total}`;
}
