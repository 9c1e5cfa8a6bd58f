// Redis expires no key while it loads an append-only file or follows a master: a later command may extend the key's
// life, or change the key and keep its expiry. A node cannot stop its clock, so a replay postpones every expiry by
// centuries, and moves them all back at the end.

import { type Reply, type Request, wordOf } from '../redis-client/resp-client.ts';

/** About 1,100 years. */
export const DELAY_MS = 2 ** 45;
/** Later times, from the year 2527 on, need no postponing. */
const HORIZON_MS = 2 ** 44;

/** Sends requests to one database. @throws if a reply is an error. */
export type Send = (requests: readonly Request[]) => Promise<readonly Reply<Buffer>[]>;

/** A time that would look postponed moves to the end of that range, so that restoring is idempotent. */
export function postponed(expiryAtMs: number): number {
  if (expiryAtMs < HORIZON_MS) return Math.max(expiryAtMs, 0) + DELAY_MS;
  return isPostponed(expiryAtMs) ? DELAY_MS + HORIZON_MS : Math.min(expiryAtMs, Number.MAX_SAFE_INTEGER);
}

export function isPostponed(atMs: number): boolean {
  return atMs >= DELAY_MS && atMs < DELAY_MS + HORIZON_MS;
}

/** The ways to give a time, by option of `SET`. Only Redis 6 and earlier replicate relative times. */
const TIME_FORMS = {
  PXAT: { unitMs: 1, isRelative: false },
  EXAT: { unitMs: 1_000, isRelative: false },
  PX: { unitMs: 1, isRelative: true },
  EX: { unitMs: 1_000, isRelative: true },
} as const;

type TimeForm = keyof typeof TIME_FORMS;

const EXPIRE_FORMS: Readonly<Record<string, TimeForm>> = {
  PEXPIREAT: 'PXAT',
  EXPIREAT: 'EXAT',
  PEXPIRE: 'PX',
  EXPIRE: 'EX',
};

/** The options of `SET` that take a value to compare with. */
const COMPARISON = /^IF(?:D?EQ|D?NE)$/;

/**
 * Postpones the expiry in a logged or replicated command. Redis passes on only commands that took effect, so their
 * conditions are dropped. The name of a rewritten command is a string.
 */
export function withPostponedExpiry(name: string, args: readonly Buffer[]): Request {
  const request: Request = args;
  const timeAt = (index: number, form: TimeForm): string => {
    const { unitMs, isRelative } = TIME_FORMS[form];
    return String(postponed(Number(String(args[index])) * unitMs + (isRelative ? Date.now() : 0)));
  };
  /** The expiry among the options of `SET` from this index on. */
  const expiryFrom = (index: number): Request => {
    for (let at = index; at < args.length; at += COMPARISON.test(wordOf(args[at])) ? 2 : 1) {
      const word = wordOf(args[at]);
      if (word === 'KEEPTTL') return [word];
      if (word in TIME_FORMS) return ['PXAT', timeAt(at + 1, word as TimeForm)];
    }
    return [];
  };
  if (args.length < 3) return request;
  const [key, value] = [args[1]!, args[3]!];
  if (name in EXPIRE_FORMS) return ['PEXPIREAT', key, timeAt(2, EXPIRE_FORMS[name]!)];
  if (name === 'SET') return args.length === 3 ? request : ['SET', key, args[2]!, ...expiryFrom(3)];
  if (args.length < 4) return request;
  if (name === 'SETEX' || name === 'PSETEX')
    return ['SET', key, value, 'PXAT', timeAt(2, name === 'SETEX' ? 'EX' : 'PX')];
  if (name === 'MSETEX') {
    const end = 2 + 2 * Number(String(key));
    return ['MSETEX', ...args.slice(1, end), ...expiryFrom(end)];
  }
  if ((name === 'RESTORE' || name === 'RESTORE-ASKING') && wordOf(args[2]) !== '0') {
    const isAbsolute = args.some((_, i) => i > 3 && wordOf(args[i]) === 'ABSTTL');
    return ['RESTORE', key, timeAt(2, isAbsolute ? 'PXAT' : 'PX'), value, 'REPLACE', 'ABSTTL'];
  }
  return request;
}

/** Whether a request that this program has built or rewritten sets an expiry. */
export function setsExpiry(request: Request): boolean {
  return request[0] === 'PEXPIREAT' || request.at(-2) === 'PXAT' || request.at(-1) === 'ABSTTL';
}

/**
 * Restores the postponed expiries of one database, which deletes the keys whose time has passed.
 *
 * @param onKeys called with the number of keys examined since the last call.
 */
export async function restoreExpiries(send: Send, onKeys?: (count: number) => void): Promise<void> {
  let cursor = '0';
  do {
    const [[next, keys]] = (await send([['SCAN', cursor, 'COUNT', '1000']])) as [[Buffer, Buffer[]]];
    cursor = String(next);
    const times = (await sendAny(
      send,
      keys.map(key => ['PEXPIRETIME', key]),
    )) as number[];
    await sendAny(
      send,
      keys.flatMap((key, i) => (isPostponed(times[i]!) ? [['PEXPIREAT', key, String(times[i]! - DELAY_MS)]] : [])),
    );
    onKeys?.(keys.length);
  } while (cursor !== '0');
}

export async function sendAny(send: Send, requests: readonly Request[]): Promise<readonly Reply<Buffer>[]> {
  return requests.length === 0 ? [] : send(requests);
}
