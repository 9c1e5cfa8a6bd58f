import { runAllSteps } from '../../lib/steps.ts';
import { contentHash } from '../../types/streams/content-hash.ts';
import { replayableOnIndex } from '../index-transfer.ts';
import { type Request, wordOf } from '../redis-client/resp-client.ts';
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

/** The options of `XADD` and `XTRIM`, and how many arguments each takes. */
const STREAM_OPTIONS: Readonly<Record<string, number>> = {
  NOMKSTREAM: 0,
  KEEPREF: 0,
  DELREF: 0,
  ACKED: 0,
  MAXLEN: 1,
  MINID: 1,
  LIMIT: 1,
  IDMPAUTO: 1,
  IDMP: 2,
};

/** Before Redis 8, a `JSON.DEL` that empties the root keeps the key. */
const DELETE_KEEPING_ROOT = `
local empty = redis.call('JSON.TYPE', KEYS[1]) == 'array' and '[]' or '{}'
local expiry = redis.call('PEXPIRETIME', KEYS[1])
if redis.call('JSON.DEL', KEYS[1], ARGV[1]) > 0 and redis.call('JSON.SET', KEYS[1], '$', empty, 'NX') and expiry > 0 then
  redis.call('PEXPIREAT', KEYS[1], expiry)
end`;

/**
 * The requests that have the effect of a command in an append-only file or a replication stream, and that a client may send.
 *
 * @param redisMajor as in `FileOrigin`.
 */
export function replayable(name: string, request: Request, redisMajor = 0): Iterable<Request> {
  if (name === 'SET' || request[0] === 'SET') return setInChunks(request);
  if (name === 'XCLAIM' && isDelivery(request))
    return [request, ['XGROUP', 'SETID', request[1]!, request[2]!, request[5]!]];
  // What the target of a `MIGRATE` gets in a Redis Cluster.
  if (name === 'RESTORE-ASKING') return [request.with(0, 'RESTORE')];
  if (name === 'MSETEX') return setsOf(request);
  // Of Redis 8.4. It is passed on only if it has deleted the key.
  if (name === 'DELEX') return [['DEL', request[1]!]];
  if (name === 'XADD' || name === 'XTRIM') return addAndTrim(request);
  // Redis also passes on an item that a full filter has refused. `BF.MADD` reports that without failing.
  if (name === 'BF.ADD') return [request.with(0, 'BF.MADD')];
  if ((name === 'JSON.DEL' || name === 'JSON.FORGET') && redisMajor < 8 && !/^[$.]$/.test(wordOf(request[2] ?? '$')))
    return [['EVAL', DELETE_KEEPING_ROOT, '1', request[1]!, request[2]!]];
  const onIndex = replayableOnIndex(name, request);
  if (onIndex !== undefined) return [onIndex];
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

/**
 * Redis logs two forms of `XADD` and `XTRIM` that it refuses from clients: an exact trim with a `LIMIT`, and an idempotent
 * `XADD` with the generated ID. The latter is recorded before the trim, which may remove its entry.
 */
function addAndTrim(request: Request): readonly Request[] {
  const [name, key] = [request[0]!, request[1]!];
  const options = new Map<string, Request>();
  let at = 2;
  for (let word = wordOf(request[at]); word in STREAM_OPTIONS; word = wordOf(request[at])) {
    const hasOperator = /^(MAXLEN|MINID)$/.test(word) && /^[=~]$/.test(wordOf(request[at + 1]));
    const end = at + 1 + STREAM_OPTIONS[word]! + Number(hasOperator);
    options.set(word, request.slice(at, end));
    at = end;
  }
  const given = (...words: readonly string[]): Request => words.flatMap(word => options.get(word) ?? []);
  const trim = given('MAXLEN', 'MINID', 'DELREF', 'ACKED');
  const entry = request.slice(at);
  const [, producer, message] = given('IDMP', 'IDMPAUTO');
  if (producer === undefined) return [[name, key, ...given('NOMKSTREAM'), ...trim, ...entry]];
  // A duplicate has added nothing, and so has no ID.
  if (wordOf(entry[0]) === '*') return [];
  const hashOfEntry = (): Buffer => runAllSteps(contentHash(entry.slice(1).map(part => Buffer.from(part))));
  const requests = [
    [name, key, ...entry],
    ['XIDMPRECORD', key, producer, message ?? hashOfEntry(), entry[0]!],
  ];
  return given('MAXLEN', 'MINID').length === 0 ? requests : [...requests, ['XTRIM', key, ...trim]];
}
