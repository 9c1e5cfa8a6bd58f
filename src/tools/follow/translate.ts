import { Failure } from '../../io/process/failure.ts';
import { elementsIn, type RdbElement } from '../../protocol/rdb/encodings.ts';
import { expiringHashEncoding } from '../../protocol/rdb/expiring-hashes.ts';
import { Payload } from '../../protocol/rdb/payload.ts';
import { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import { withPostponedExpiry } from '../aof/postponed-expiry.ts';
import { withPostponedFields } from '../aof/postponed-fields.ts';
import { replayable } from '../aof/replayable.ts';
import type { Request } from '../redis-client/resp-client.ts';

/** Commands in the stream that change no key. Scripts arrive as their effects, so their cache is not needed. */
const IGNORED: ReadonlySet<string> = new Set(['PING', 'REPLCONF', 'SCRIPT']);

/** Sentinels announce themselves on this channel of the servers that they monitor. */
const SENTINEL_CHANNEL = '__sentinel__:hello';

/** Redis replicates a `PFCOUNT` that stores its result in the value's header. Here that command only reads. */
const CACHE_COUNT = `
local count = redis.call('PFCOUNT', KEYS[1])
redis.call('SETRANGE', KEYS[1], 8, struct.pack('<I4I4', count % 2^32, math.floor(count / 2^32)))`;

export interface TargetRequest {
  /** The cluster's database; undefined if any will do. */
  readonly db: number | undefined;
  readonly request: Request;
}

/** Whether the command depends on the selected database. @param name as for `translate`. */
export function isOnKeys(name: string): boolean {
  return !IGNORED.has(name) && !/^(?:S?PUBLISH|FUNCTION|FLUSHALL|SWAPDB)$/.test(name);
}

/**
 * The requests that have the effect of a command in the replication stream on the mapped databases.
 *
 * @param name in upper case; not `SELECT`, `MULTI` or `EXEC`.
 * @param sourceDb the database that the stream has selected.
 * @param databases maps source databases to the cluster's.
 * @param redisMajor as in `FileOrigin`.
 * @throws Failure if the effect depends on a database that is not imported.
 */
export function translate(
  name: string,
  args: readonly Buffer[],
  sourceDb: number,
  databases: ReadonlyMap<number, number>,
  redisMajor: number,
): readonly TargetRequest[] {
  const db = databases.get(sourceDb);
  const request: Request = args;
  const mapped = (index: number) => databases.get(Number(String(args[index])));
  if (IGNORED.has(name)) return [];
  switch (name) {
    case 'PUBLISH':
    case 'SPUBLISH':
      return String(args[1]) === SENTINEL_CHANNEL ? [] : [{ db: undefined, request }];
    case 'FUNCTION':
      return [{ db: undefined, request: withReplace(args) }];
    case 'FLUSHALL':
      return Array.from(databases.values(), each => ({ db: each, request: ['FLUSHDB'] }));
    case 'SWAPDB': {
      const [first, second] = [mapped(1), mapped(2)];
      if (first === undefined && second === undefined) return [];
      if (first === undefined || second === undefined) return failAcross(name);
      return [{ db: undefined, request: ['SWAPDB', String(first), String(second)] }];
    }
    case 'MOVE':
    case 'COPY': {
      const at = name === 'MOVE' ? 2 : args.findLastIndex((arg, i) => i > 2 && /^db$/i.test(String(arg))) + 1;
      if (at === 0) break;
      const to = mapped(at);
      if (to !== undefined) return db === undefined ? failAcross(name) : [{ db, request: request.with(at, `${to}`) }];
      return db === undefined || name === 'COPY' ? [] : [{ db, request: ['DEL', args[1]!] }];
    }
    case 'EVAL':
    case 'EVALSHA':
      throw new Failure(
        1,
        'the source replicates scripts instead of their effects: run CONFIG SET lua-replicate-commands yes there (Redis 5 or later), and start again with --replace',
      );
  }
  if (db === undefined) return [];
  if (name === 'PFCOUNT' && args.length === 2) return [{ db, request: ['EVAL', CACHE_COUNT, '1', args[1]!] }];
  const postponed = withPostponedFields(name, withPostponedExpiry(name, args));
  const fields = name.startsWith('RESTORE') ? expiringFieldsIn(args[3]!) : undefined;
  const requests = fields === undefined ? replayable(name, postponed, redisMajor) : restoreByFields(postponed, fields);
  return Array.from(requests, each => ({ db, request: each }));
}

/** @returns undefined unless the `DUMP` payload is a hash with fields that expire. */
function expiringFieldsIn(payload: Buffer): Iterable<RdbElement> | undefined {
  const { value, version } = new Payload(payload);
  const encoding = expiringHashEncoding(value[0]!, version);
  return encoding && elementsIn(new RdbInput(value.subarray(1)), encoding);
}

/** `RESTORE` would not postpone the expiries of the fields. @param request has an absolute time, or 0. */
function* restoreByFields(request: Request, fields: Iterable<RdbElement>): Generator<Request> {
  const [key, keyExpiry] = [request[1]!, String(request[2])];
  yield ['DEL', key];
  for (const { item, value, expiryAtMs } of fields) {
    yield ['HSET', key, item, value!];
    if (expiryAtMs !== undefined)
      yield withPostponedFields('HPEXPIREAT', ['HPEXPIREAT', key, Buffer.from(`${expiryAtMs}`), 'FIELDS', '1', item]);
  }
  if (keyExpiry !== '0') yield ['PEXPIREAT', key, keyExpiry];
}

/** The keyspace may have had a library of the same name before the import. */
function withReplace(args: readonly Buffer[]): Request {
  return /^load$/i.test(String(args[1])) ? ['FUNCTION', 'LOAD', 'REPLACE', args.at(-1)!] : args;
}

function failAcross(name: string): never {
  throw new Failure(
    1,
    `the source has run ${name} with a database that is not imported: add that to --map, and start again with --replace`,
  );
}
