import type { StrongRequest } from '../../../engine-host/strong-request.ts';
import type { ChangeFeed } from '../../machine/change-feeds/change-feed.ts';
import { internalRequest } from '../../machine/requests/internal-request.ts';
import { commandOf } from '../../machine/shards/shard-commands.ts';

// Streams are never evicted, so without these trims they could displace all keys, or leave no memory for writes.

/** In a full cache, the streams of all feeds keep this share of `maxmemory`, in equal parts. */
const CACHE_SHARE = 1 / 2;
/** They keep this share however little memory is free. */
const MIN_SHARE = 1 / 64;
/** The part of the free memory and its own that a stream keeps. Below a half, so that one trim serves many writes. */
const KEPT_SHARE = 7 / 16;

export interface StreamTrim {
  readonly request: StrongRequest;
  /** About what it frees. */
  readonly bytes: number;
}

export function trimsInCache(feeds: readonly ChangeFeed[], maxMemoryBytes: number): readonly StreamTrim[] {
  return feeds.flatMap(feed => (feed.isLocal ? trimOf(feed, (CACHE_SHARE * maxMemoryBytes) / feeds.length) : []));
}

/** For a keyspace that cannot evict. @param maxBytes the size above which a stream is trimmed. */
export function trimsForWrites(
  feeds: readonly ChangeFeed[],
  maxMemoryBytes: number,
  freeBytes: number,
  maxBytes: number,
): readonly StreamTrim[] {
  const minBytes = (MIN_SHARE * maxMemoryBytes) / feeds.length;
  return feeds.flatMap(feed => {
    const bytes = feed.isLocal ? feed.stream.bytes : 0;
    if (bytes <= Math.max(maxBytes, minBytes)) return [];
    return trimOf(feed, KEPT_SHARE * Math.max(freeBytes + bytes, 2 * minBytes));
  });
}

function trimOf({ stream, definition }: ChangeFeed, maxBytes: number): readonly StreamTrim[] {
  const { length, bytes } = stream;
  const kept = Math.max(1, Math.floor((length * maxBytes) / bytes));
  // The trim is followed by a marker.
  if (length === 0 || kept + 1 >= length) return [];
  const request = internalRequest('write', definition.dbIndex, commandOf('XTRIM', stream.key, 'MAXLEN', kept));
  return [{ request, bytes: bytes - maxBytes }];
}
