import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import RedisParser from 'redis-parser';
import { encodeRequest } from '../../src/protocol/resp/request-encoder.ts';
import { sendRequests } from '../../src/tools/redis-client/resp-client.ts';
import { login } from './contestant.ts';

export interface Filling {
  readonly port: number;
  readonly password?: string | undefined;
  readonly db: number;
  readonly keys: number;
  readonly valueBytes: number;
  readonly keyOf: (index: number) => string;
  /** Expiry of every key in seconds; undefined for none. */
  readonly ttlSeconds?: number;
  /**
   * Fills one hash, list, set, sorted set or stream instead, with the keys as fields, members or values. `hashes`: each key is a hash of 5
   * short fields.
   */
  readonly collection?: Collection;
}

export const COLLECTIONS = ['hashes', 'hash', 'list', 'set', 'zset', 'stream'] as const;
export type Collection = (typeof COLLECTIONS)[number];

/** The names of the collections are those in `redis-benchmark.ts`. */
const ADDITIONS = {
  hashes: (name: string) => ['HSET', name, ...[1, 2, 3, 4, 5].flatMap(n => [`field:${n}`, `value:${n}`])],
  hash: (name: string, value: Buffer) => ['HSET', 'bench:hash', name, value],
  list: (_: string, value: Buffer) => ['RPUSH', 'bench:list', value],
  set: (name: string) => ['SADD', 'bench:set', name],
  zset: (name: string) => ['ZADD', 'bench:zset', String(Math.floor(Math.random() * 1e6)), name],
  stream: (name: string) => ['XADD', 'bench:stream', '*', 'event', 'completed', 'job', name],
} as const;

/** The size of a batch, after which the replies are awaited. */
const BATCH_BYTES = 128 * 1024;

/** The keys of redis-benchmark, of 16 bytes. */
export const benchmarkKey = (index: number) => `key:${digitsOf(index)}`;
export const digitsOf = (index: number) => String(index).padStart(12, '0');

/** Sets every key once to random bytes, pipelined on one connection. @throws an error reply as an Error. */
export async function fill(filling: Filling): Promise<void> {
  const { port, db, keys, valueBytes, keyOf, ttlSeconds, collection } = filling;
  const expiry = ttlSeconds === undefined ? [] : ['EX', String(ttlSeconds)];
  const socket = connect({ host: '127.0.0.1', port, noDelay: true });
  await once(socket, 'connect');
  const random = randomBytes(valueBytes + 4096);
  let awaited = 0;
  let wake = () => {};
  let failure: Error | undefined;
  const receive = () => {
    awaited--;
    if (awaited === 0) wake();
  };
  const fail = (error: Error) => {
    failure ??= error;
    wake();
  };
  const parser = new RedisParser({ returnReply: receive, returnError: fail, returnFatalError: fail });
  socket.on('data', (chunk: Buffer) => parser.execute(chunk));
  socket.on('error', fail);
  socket.on('close', () => fail(new Error('The connection was closed while keys were filled in')));
  const send = async (requests: Buffer[]) => {
    awaited = requests.length;
    const answered = new Promise<void>(resolve => {
      wake = resolve;
    });
    socket.write(Buffer.concat(requests));
    if (failure === undefined) await answered;
    if (failure !== undefined) throw failure;
  };
  try {
    await send([...login(filling.password), ['SELECT', String(db)]].map(request => encodeRequest(request)));
    const perBatch = Math.max(1, Math.floor(BATCH_BYTES / (valueBytes + 50)));
    for (let first = 0; first < keys; first += perBatch) {
      const count = Math.min(perBatch, keys - first);
      await send(
        Array.from({ length: count }, (_, offset) => {
          const start = Math.floor(Math.random() * 4096);
          const [name, value] = [keyOf(first + offset), random.subarray(start, start + valueBytes)];
          if (collection !== undefined) return encodeRequest(ADDITIONS[collection](name, value));
          return encodeRequest(['SET', name, value, ...expiry]);
        }),
      );
    }
  } finally {
    socket.destroy();
  }
}

const LOAD_TIMEOUT_MS = 10_000;

export async function loadScript(port: number, db: number, source: string): Promise<void> {
  const requests = [
    ['SELECT', String(db)],
    ['SCRIPT', 'LOAD', source],
  ];
  await sendRequests({ host: '127.0.0.1', port }, requests, LOAD_TIMEOUT_MS);
}
