// Does for hash fields what `postponed-expiry.ts` does for keys.

import { MAX_FIELD_EXPIRY_MS } from '../../protocol/rdb/expiring-hashes.ts';
import { type Request, wordOf } from '../redis-client/resp-client.ts';
import { DELAY_MS, isPostponed, postponed, type Send, sendAny } from './postponed-expiry.ts';

/**
 * Redis and Valkey pass on every expiry of a field as `HPEXPIREAT`, or as the option `PXAT`. An `HSETEX` has taken
 * effect, so its conditions are dropped. The name of a rewritten command is a string.
 */
export function withPostponedFields(name: string, request: Request): Request {
  const timeAt = (index: number): string =>
    String(Math.min(postponed(Number(wordOf(request[index]))), MAX_FIELD_EXPIRY_MS));
  if (name === 'HPEXPIREAT' && request.length > 2) return request.with(0, name).with(2, timeAt(2));
  if (name !== 'HSETEX') return request;
  let [expiry, fields]: [Request, Request] = [[], []];
  for (let at = 2; at < request.length; at++) {
    const word = wordOf(request[at]);
    if (word === 'KEEPTTL') expiry = [word];
    else if (word === 'PXAT') expiry = [word, timeAt(++at)];
    else if (word === 'FIELDS') {
      fields = request.slice(at, at + 2 + 2 * Math.max(0, Number(wordOf(request[at + 1])) || 0));
      at += fields.length - 1;
    } else if (!/^F?[NX]X$/.test(word)) return request;
  }
  return [name, request[1]!, ...expiry, ...fields];
}

/** Whether a request that this program has built or rewritten sets the expiry of a field. */
export function setsFieldExpiry(request: Request): boolean {
  return request[0] === 'HPEXPIREAT' || (request[0] === 'HSETEX' && request[2] === 'PXAT');
}

/** Restores the postponed expiries of one database's hash fields, which deletes those whose time has passed. */
export async function restoreFieldExpiries(send: Send): Promise<void> {
  let cursor = '0';
  do {
    const [[next, keys]] = (await send([['SCAN', cursor, 'COUNT', '200', 'TYPE', 'hash']])) as [[Buffer, Buffer[]]];
    cursor = String(next);
    await restoreHashes(send, keys);
  } while (cursor !== '0');
}

/** Scans the hashes side by side, a page of each per round. */
async function restoreHashes(send: Send, keys: readonly Buffer[]): Promise<void> {
  for (let scans = keys.map(key => ({ key, cursor: '0' })); scans.length > 0;) {
    const replies = await sendAny(
      send,
      scans.map(({ key, cursor }) => ['HSCAN', key, cursor, 'COUNT', '200']),
    );
    const pages = (replies as [Buffer, Buffer[]][]).map(([cursor, pairs], i) => ({
      key: scans[i]!.key,
      cursor: String(cursor),
      fields: pairs.filter((_, at) => at % 2 === 0),
    }));
    const filled = pages.filter(({ fields }) => fields.length > 0);
    const times = (await sendAny(
      send,
      filled.map(({ key, fields }) => ['HPEXPIRETIME', key, 'FIELDS', String(fields.length), ...fields]),
    )) as number[][];
    await sendAny(
      send,
      filled.flatMap(({ key, fields }, i) =>
        times[i]!.flatMap((atMs, at) =>
          isPostponed(atMs) ? [['HPEXPIREAT', key, String(atMs - DELAY_MS), 'FIELDS', '1', fields[at]!]] : [],
        ),
      ),
    );
    scans = pages.filter(({ cursor }) => cursor !== '0');
  }
}
