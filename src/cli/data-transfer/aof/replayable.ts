import type { Request } from '../../resp-client.ts';
import { MAX_ARGUMENT_BYTES } from '../value-parts.ts';

/** Commands that take any number of elements: the index of the first element, and the arguments of each. */
const VARIADIC: Readonly<Record<string, readonly [first: number, step: number]>> = {
  LPUSH: [2, 1],
  RPUSH: [2, 1],
  SADD: [2, 1],
  SREM: [2, 1],
  HDEL: [2, 1],
  ZREM: [2, 1],
  HSET: [2, 2],
  HMSET: [2, 2],
  ZADD: [2, 2],
  MSET: [1, 2],
  DEL: [1, 1],
  UNLINK: [1, 1],
};

/** Longer than any option. */
const MAX_WORD_BYTES = 16;

/** The requests that have the effect of a command in an append-only file or a replication stream, and that a client may send. */
export function replayable(name: string, request: Request): Iterable<Request> {
  if (name === 'SET' || request[0] === 'SET') return setInChunks(request);
  if (name === 'XCLAIM' && isDelivery(request))
    return [request, ['XGROUP', 'SETID', request[1]!, request[2]!, request[5]!]];
  if (name === 'MSETEX') return setsOf(request);
  // Of Redis 8.4. It is passed on only if it has deleted the key.
  if (name === 'DELEX') return [['DEL', request[1]!]];
  if (name === 'XADD' || name === 'XTRIM') return [withoutLimit(request)];
  const [first, step] = VARIADIC[name] ?? [];
  if (first === undefined) return [request];
  const flags =
    name === 'ZADD' ? request.slice(2, 8).findIndex(arg => !/^(NX|XX|GT|LT|CH|INCR)$/.test(wordOf(arg))) : 0;
  return elementsInChunks(request, first + Math.max(0, flags), step!);
}

/**
 * Redis passes on a read of a consumer group as `XCLAIM key group consumer 0 id … LASTID id`, which leaves the group's
 * count of read entries behind, and so its `lag` too high for good. `XGROUP SETID` marks the count as unknown, until the
 * group reaches the end of the stream. Recent versions send the right count afterwards.
 */
function isDelivery(request: Request): boolean {
  const isFirst = wordOf(request[8]) === 'RETRYCOUNT' && wordOf(request[9]) === '1';
  return (
    isFirst && wordOf(request.at(-2)) === 'LASTID' && Buffer.from(request[5]!).equals(Buffer.from(request.at(-1)!))
  );
}

/** Splits a `SET` whose value is too long for one command. Only a `SET` that took effect is logged. */
function* setInChunks(request: Request): Generator<Request> {
  const [, key, value] = request;
  if (!(value instanceof Uint8Array) || value.length <= MAX_ARGUMENT_BYTES) return yield request;
  yield request.with(2, value.subarray(0, MAX_ARGUMENT_BYTES));
  for (let at = MAX_ARGUMENT_BYTES; at < value.length; at += MAX_ARGUMENT_BYTES)
    yield ['APPEND', key!, value.subarray(at, at + MAX_ARGUMENT_BYTES)];
}

/** `MSETEX count key value… [options]` of Redis 8.4, whose options are those of `SET`. */
function* setsOf(request: Request): Generator<Request> {
  const end = 2 + 2 * Number(wordOf(request[1]));
  const options = request.slice(end);
  for (let at = 2; at < Math.min(end, request.length - 1); at += 2)
    yield* setInChunks(['SET', request[at]!, request[at + 1]!, ...options]);
}

function* elementsInChunks(request: Request, first: number, step: number): Generator<Request> {
  let [from, bytes] = [first, 0];
  for (let at = first; at < request.length; at += step) {
    const elementBytes = request[at]!.length + (step === 2 ? (request[at + 1]?.length ?? 0) : 0);
    if (at > from && bytes + elementBytes > MAX_ARGUMENT_BYTES) {
      yield [...request.slice(0, first), ...request.slice(from, at)];
      [from, bytes] = [at, 0];
    }
    bytes += elementBytes;
  }
  yield from === first ? request : [...request.slice(0, first), ...request.slice(from)];
}

/** Redis logs an approximate trim as an exact one, but keeps its `LIMIT`, which only an approximate one may have. */
function withoutLimit(request: Request): Request {
  for (let at = 2; at < request.length; ) {
    const word = wordOf(request[at]);
    if (word === 'LIMIT') return withoutLimit(request.toSpliced(at, 2));
    // Redis 8.2 names what earlier versions always do.
    if (word === 'KEEPREF') return withoutLimit(request.toSpliced(at, 1));
    if (word === 'NOMKSTREAM') at++;
    else if (word === 'MAXLEN' || word === 'MINID') at += /^[=~]$/.test(wordOf(request[at + 1])) ? 3 : 2;
    else break;
  }
  return request;
}

function wordOf(argument: Request[number] | undefined): string {
  return argument === undefined || argument.length > MAX_WORD_BYTES
    ? ''
    : Buffer.from(argument).toString('latin1').toUpperCase();
}
