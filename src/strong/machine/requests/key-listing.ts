import type { Unavailable } from '../../../commands/core/context.ts';
import { readerOf } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import { bulkIn, errorIn } from '../../../protocol/resp/encoded-reply.ts';
import { type KeyPage, type ScanPosition, scanPositionOf, slotAt } from '../../../storage/operations/key-page.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import { ALL_SLOTS, type ShardMap, splitByServer } from '../shards/shard-map.ts';

/*
 * `SCAN`, `KEYS` and `RANDOMKEY` read a strong keyspace page by page. Each page is a linearizable read of the internal
 * command `list-keys position limit [type]`. Its reply is a bulk string: next position f64 · keys, each prefixed with
 * its length u32.
 */

export const LIST_KEYS = 'list-keys';

export function listingCommand(from: ScanPosition, limit: number, type?: string): readonly Buffer[] {
  const command = [LIST_KEYS, String(from), String(limit), ...(type === undefined ? [] : [type])];
  return command.map(text => Buffer.from(text));
}

/** A page ends where the shard's run of slots does. */
export function listKeys(keys: Dataset, map: ShardMap, [, from, limit, type]: readonly Buffer[]): Buffer {
  const [run = ALL_SLOTS] = splitByServer(map, { ...ALL_SLOTS, first: slotAt(Number(from)) });
  const end = scanPositionOf(run.last + 1, 0);
  const page = keys.list(Number(from), Number(limit), type?.toString());
  const out = new ByteWriter();
  out.f64(Math.min(page.next, end));
  for (const [i, key] of page.keys.entries()) if (page.positions[i]! < end) out.bytes(key);
  return out.view();
}

/** Decodes the reply to `listingCommand`. */
export function pageIn(reply: Buffer): KeyPage | Unavailable {
  const unavailable = unavailableIn(reply);
  if (unavailable !== undefined) return unavailable;
  const input = readerOf(bulkIn(reply)!);
  const next = input.f64();
  const keys: Buffer[] = [];
  while (input.remaining > 0) keys.push(input.bytes());
  return { keys, next };
}

/** The text of an error reply without its code; undefined for other replies. */
export function unavailableIn(reply: Buffer): Unavailable | undefined {
  const error = errorIn(reply, 'utf8');
  return error === undefined ? undefined : { unavailable: error.slice(error.indexOf(' ') + 1) };
}
