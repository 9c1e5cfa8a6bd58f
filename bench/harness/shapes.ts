/** The shapes of data with which the size benchmark and the test of memory growth fill a node. */
import { randomBytes } from 'node:crypto';
import { type Request, RespConnection, throwOnError } from '../../src/tools/redis-client/resp-client.ts';

export interface Shape {
  /** Roughly the memory of one item. */
  readonly bytes: number;
  /** The command that adds an item. Its first argument is the key. */
  add(index: number): Request;
}

const TEXT = Buffer.from(randomBytes(3 << 20).toString('base64url'));
const DAY_SECONDS = '86400';

function text(index: number, length: number): Buffer {
  const start = (index * 104_729) % (TEXT.length - length);
  return TEXT.subarray(start, start + length);
}

/** Elements that together are too large to be packed into a record. */
function elements(index: number, nameOf?: (n: number) => string): Request {
  return [0, 1, 2, 3, 4, 5].flatMap(n => [...(nameOf ? [nameOf(n)] : []), text(6 * index + n, 750)]);
}

/** Those that every kind of keyspace has. */
export const COMMON_SHAPES = {
  'small strings': { bytes: 64, add: i => ['SET', `key:${i}`, text(i, 16)] },
  'strings with a TTL': { bytes: 600, add: i => ['SET', `session:${i}`, text(i, 100 + (i % 900)), 'EX', DAY_SECONDS] },
  'large strings': { bytes: 22_000, add: i => ['SET', `page:${i}`, text(i, 17_000 + ((37 * i) % 8_000))] },
  'long keys': { bytes: 9_500, add: i => ['SET', `${text(i, 9_000)}:${i}`, '1'] },
  counters: { bytes: 64, add: i => ['INCR', `hits:${i}`] },
  'small hashes': { bytes: 200, add: i => ['HSET', `user:${i}`, 'name', text(i, 20), 'about', text(i + 1, 110)] },
  'set members': { bytes: 80, add: i => ['SADD', `seen:${i >> 7}`, text(i, 60)] },
  'sorted set members': { bytes: 170, add: i => ['ZADD', `rank:${i >> 7}`, String(i % 997), text(i, 60)] },
} satisfies Record<string, Shape>;

/** Those that need a strong keyspace. */
export const STRONG_SHAPES = {
  'queued jobs': { bytes: 1_200, add: i => ['RPUSH', 'jobs', text(i, 1_100)] },
  'large fields': { bytes: 21_000, add: i => ['HSET', 'files', String(i), text(i, 20_000)] },
  'stream entries': { bytes: 1_100, add: i => ['XADD', `events:${i % 8}`, '*', 'body', text(i, i % 2_000)] },
  'large lists': { bytes: 5_000, add: i => ['RPUSH', `feed:${i}`, ...elements(i)] },
  'large hashes': { bytes: 5_000, add: i => ['HSET', `order:${i}`, ...elements(i, n => `item:${n}`)] },
  'large sorted sets': { bytes: 10_000, add: i => ['ZADD', `top:${i}`, ...elements(i, String)] },
} satisfies Record<string, Shape>;

/** Those that need a strong keyspace, and that Redis 7 lacks. */
export const REDIS_8_SHAPES = {
  'fields with a TTL': { bytes: 150, add: i => ['HSETEX', `cart:${i}`, 'EX', DAY_SECONDS, 'FIELDS', '1', 'f', 'v'] },
  'JSON documents': { bytes: 5_000, add: i => ['JSON.SET', `doc:${i}`, '$', JSON.stringify(elements(i).map(String))] },
  'Bloom filters': { bytes: 6_000, add: i => ['BF.INSERT', `filter:${i}`, 'CAPACITY', '4000', 'ITEMS', String(i)] },
} satisfies Record<string, Shape>;

const CONNECTIONS = 3;
const BATCH_BYTES = 256 << 10;
const MAX_BATCH = 1_000;
const TIMEOUT_MS = 600_000;

/** Adds the items `[from, to)` in pipelines. @throws an error reply as an Error. */
export async function addItems(port: number, db: number, shape: Shape, from: number, to: number): Promise<void> {
  const perBatch = Math.min(MAX_BATCH, Math.ceil(BATCH_BYTES / shape.bytes));
  let next = from;
  const work = async (): Promise<void> => {
    const connection = new RespConnection({ host: '127.0.0.1', port });
    try {
      throwOnError(await connection.send([['SELECT', String(db)]], TIMEOUT_MS));
      while (next < to) {
        const batch = Array.from({ length: Math.min(perBatch, to - next) }, () => shape.add(next++));
        throwOnError(await connection.send(batch, TIMEOUT_MS));
      }
    } finally {
      connection.close();
    }
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, work));
}
