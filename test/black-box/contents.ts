import { elements, textOf } from '../compatibility/replies.ts';
import type { Connection } from './connection.ts';
import { outcomeOf, STRONG } from './outcome.ts';
import { type Args, fieldsOf, type Reply, shown, shownDifference } from './resp.ts';
import { Finding } from './watchdog.ts';

/** All that a client can read of a key, in a form that is the same on all servers. */
export interface Content {
  readonly type: string;
  /** Unix time in milliseconds; negative without an expiry. */
  readonly expiresAtMs: number;
  readonly value: string;
}

/** A strong keyspace converts expiry times from the clock of its log, which follows the leader's within this much. */
export const EXPIRY_TOLERANCE_MS = 1_000;

interface Reader {
  commands(key: string): Args[];
  /** Takes the reply to the first command. The others are compared as they are. */
  normalize?(reply: string): string;
}

const READERS: Readonly<Record<string, Reader>> = {
  none: { commands: key => [['EXISTS', key]] },
  string: { commands: key => [['GET', key]] },
  'ReJSON-RL': { commands: key => [['JSON.GET', key]] },
  'MBbloom--': { commands: key => [['DUMP', key]] },
  list: {
    commands: key => [
      ['LRANGE', key, '0', '-1'],
      ['LLEN', key],
    ],
  },
  hash: {
    commands: key => [
      ['HGETALL', key],
      ['HLEN', key],
    ],
    normalize: reply =>
      Array.from(fieldsOf(reply), pair => pair.join('='))
        .toSorted()
        .join(''),
  },
  set: {
    commands: key => [
      ['SMEMBERS', key],
      ['SCARD', key],
    ],
    normalize: reply => elements(reply).toSorted().join(''),
  },
  zset: {
    commands: key => [
      ['ZRANGE', key, '0', '-1', 'WITHSCORES'],
      ['ZCARD', key],
    ],
    normalize: reply => reply.replaceAll('$2\r\n-0\r\n', '$1\r\n0\r\n'),
  },
  stream: {
    commands: key => [['XINFO', 'STREAM', key, 'FULL', 'COUNT', '0']],
    // Without the times of deliveries and consumers, the shape of Redis's tree, and the counters that docs/using/compatibility.md lists.
    // The counters of idempotent producers change as messages expire.
    normalize: reply =>
      reply.replaceAll(
        /:1\d{12}\r\n|\n(?:radix-tree-(?:keys|nodes)|[ip]ids-\w+|entries-read|lag)\r\n[:$]-?\d+|(?<=\nactive-time\r\n):-1\r\n/g,
        '',
      ),
  },
};

/** Reads keys that no client changes meanwhile, in RESP2. Returns undefined if the server is unavailable. */
export async function contentsOf(connection: Connection, keys: readonly string[]): Promise<Content[] | undefined> {
  const heads = await connection.pipeline(
    keys.flatMap(key => [
      ['TYPE', key],
      ['PEXPIRETIME', key],
    ]),
  );
  if (!heads.every(wasAnswered)) return undefined;
  const types = keys.map((_, i) => textOf(heads[2 * i]!));
  const reads = keys.map((key, i) => readerOf(types[i]!).commands(key));
  const replies = await connection.pipeline(reads.flat());
  if (!replies.every(wasAnswered)) return undefined;
  return types.map((type, i) => {
    const [first, ...others] = replies.splice(0, reads[i]!.length);
    const value = (readerOf(type).normalize?.(first!) ?? first!) + others.join('');
    return { type, expiresAtMs: Number(textOf(heads[2 * i + 1]!)), value };
  });
}

function readerOf(type: string): Reader {
  const reader = READERS[type];
  if (reader === undefined) throw new Finding(`TYPE answered ${shown(type)}`);
  return reader;
}

function wasAnswered(reply: Reply): reply is string {
  return outcomeOf(reply, STRONG) === 'ran';
}

/** Undefined if there is none. */
export function differenceOf(expected: Content, actual: Content): string | undefined {
  if (expected.type !== actual.type) return `its type is ${actual.type} instead of ${expected.type}`;
  if (expected.value !== actual.value) return `its value differs ${shownDifference(expected.value, actual.value)}`;
  if (Math.abs(expected.expiresAtMs - actual.expiresAtMs) <= EXPIRY_TOLERANCE_MS) return undefined;
  return `it expires at ${actual.expiresAtMs} instead of ${expected.expiresAtMs}`;
}

/** The keys that a complete SCAN finds; undefined if the server is unavailable. */
export async function scanKeys(connection: Connection, pattern: string, count: number): Promise<string[] | undefined> {
  const keys = new Set<string>();
  let cursor = '0';
  do {
    const reply = await connection.call('SCAN', cursor, 'MATCH', pattern, 'COUNT', `${count}`);
    if (!wasAnswered(reply)) return undefined;
    const [next, page] = elements(reply);
    for (const key of elements(page!)) keys.add(textOf(key));
    cursor = textOf(next!);
  } while (cursor !== '0');
  return [...keys];
}

export function inOnlyOne(a: readonly string[], b: readonly string[]): string[] {
  const [inA, inB] = [new Set(a), new Set(b)];
  return [...a.filter(key => !inB.has(key)), ...b.filter(key => !inA.has(key))];
}
