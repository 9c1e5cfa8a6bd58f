import { filler } from '../../commands/keys/restore-collection.ts';
import { viewOf } from '../../lib/byte-range.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import { COST } from '../../lib/time-slices.ts';
import { COLLECTION_ENCODINGS, elementsIn } from '../../protocol/rdb/encodings.ts';
import { collectionEncodingOf, type KeyPiece, readPiece } from '../../protocol/rdb/key-pieces.ts';
import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import { readStreamNode, streamParts } from '../../protocol/rdb/streams.ts';
import { ENCODING } from '../../protocol/rdb/value-output.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { absolute } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import { INTERNAL_INDEX } from '../../types/dataset/databases.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import { Stream } from '../../types/streams/stream.ts';
import { streamFiller } from '../../types/streams/stream-rdb.ts';
import type { ShardCommandContext } from './shards/shard-command-context.ts';
import { serverOf } from './shards/shard-map.ts';
import { LOAD_MARK_KEY } from './shards/shard-state.ts';

/**
 * `load-keys expected next pieces`: stores keys of an RDB file (`key-pieces.ts`) if the shard's mark is `expected`, and
 * changes the mark to `next`. Replies with the mark, which is empty outside of a load. So a chunk can be sent again after
 * an unknown outcome, and one of an interrupted load has no effect once another load has begun.
 */
export function* loadKeys(context: ShardCommandContext, [, expected, next, pieces]: readonly Buffer[]): Steps<void> {
  const { reply } = context.keys;
  const internal = context.replica.databases.at(INTERNAL_INDEX);
  const stored = internal.valueInPlace(LOAD_MARK_KEY, 'string');
  const mark = stored === undefined ? NO_BYTES : viewOf(stored);
  if (!mark.equals(expected!)) return reply.bulk(mark);
  const error = yield* storePieces(context, new RdbInput(pieces!, true));
  if (error !== undefined) return reply.error(error);
  if (next!.length === 0) internal.remove(LOAD_MARK_KEY);
  else internal.put(LOAD_MARK_KEY, next!, NEVER);
  reply.bulk(next!);
}

/** @returns an error reply. */
function* storePieces(context: ShardCommandContext, input: RdbInput): Steps<string | undefined> {
  const { map, id } = context.shard;
  const assumesPadding = context.keys.logVersion < SINCE.minimalBacklens;
  while (input.remaining > 0) {
    const piece = readPiece(input);
    const { key, expiryAtMs = NEVER } = piece;
    const dataset = context.replica.databases.at(piece.db);
    if (serverOf(map, dataset.store.seek(key).slot) !== id) return 'UNAVAILABLE a slot has moved to another shard';
    try {
      if (piece.encoding === ENCODING.string) dataset.put(key, input.string(), absolute(expiryAtMs));
      else yield* addElements(context, dataset, piece, new RdbInput(input.raw(piece.length), true, assumesPadding));
    } catch (error) {
      if (!(error instanceof RdbFormatError || error instanceof CommandError)) throw error;
      dataset.collections.abandon();
      return `ERR the key ${JSON.stringify(key.toString('utf8', 0, 100))} cannot be read: ${error.message}`;
    }
    dataset.work.add(COST.record * (1 + (piece.length >>> 10)));
    if (dataset.work.isSpent) yield* context.pause();
  }
  return undefined;
}

function* addElements(context: ShardCommandContext, dataset: Dataset, piece: KeyPiece, value: RdbInput): Steps<void> {
  const { key, encoding, version, expiryAtMs } = piece;
  const { collections, shared } = dataset;
  const collection = collectionEncodingOf(encoding, version);
  if (piece.isFirst && dataset.has(key)) dataset.remove(key);
  if (collection !== undefined) {
    const { type } = collection;
    const opened = encoding in COLLECTION_ENCODINGS ? collections.open(key, type) : collections.openExpiringHash(key);
    // Otherwise the first 4 KiB of a large collection would be packed, and then inserted again.
    if (COLLECTION_ENCODINGS[encoding]?.isCounted) opened.collection.convertIfNeeded(piece.length);
    yield* addAll(context, elementsIn(value, collection), filler(type, opened, shared.nowMs));
  } else {
    const add = streamFiller(new Stream(collections.open(key, 'stream')), context.keys.logVersion);
    if (piece.isLast) yield* addAll(context, streamParts(value, encoding), add);
    else for (let left = value.length(); left > 0; left--) yield* addAll(context, readStreamNode(value), add);
  }
  collections.commit();
  if (expiryAtMs !== undefined && dataset.has(key)) dataset.expireAt(key, absolute(expiryAtMs));
}

function* addAll<T>({ keys, pause }: ShardCommandContext, parts: Iterable<T>, add: (part: T) => void): Steps<void> {
  const { work } = keys.dataset;
  for (const part of parts) {
    add(part);
    if (work.isSpent) yield* pause();
  }
}
