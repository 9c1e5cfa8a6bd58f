import type { StrongRequest } from '../../strong-request.ts';
import { internalRequest } from '../requests/internal-request.ts';
import { commandOf } from '../shards/shard-commands.ts';
import type { ChangeFeed } from './change-feed.ts';

/** In a full cache, the streams of all feeds keep this share of `maxmemory`, in equal parts. */
const STREAMS_SHARE = 1 / 2;

export interface StreamTrim {
  readonly request: StrongRequest;
  /** About what it frees. */
  readonly bytes: number;
}

/** Streams are never evicted, so without these trims they could displace all keys. */
export function streamTrims(feeds: readonly ChangeFeed[], maxMemoryBytes: number): readonly StreamTrim[] {
  const maxBytes = (STREAMS_SHARE * maxMemoryBytes) / feeds.length;
  return feeds.flatMap(({ isLocal, stream, definition }) => {
    if (!isLocal) return [];
    const { length, bytes } = stream;
    const kept = Math.max(1, Math.floor((length * maxBytes) / bytes));
    // The trim is followed by a marker.
    if (length === 0 || kept + 1 >= length) return [];
    const request = internalRequest('write', definition.dbIndex, commandOf('XTRIM', stream.key, 'MAXLEN', kept));
    return { request, bytes: bytes - maxBytes };
  });
}
