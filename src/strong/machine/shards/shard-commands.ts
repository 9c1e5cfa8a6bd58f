import type { SlotRange } from './shard-map.ts';

// The internal commands of sharding, from log version 4 on.

/** `adopt-map map`: replies 1 if the shard has adopted it. It is alone in its entry, so a batch sees one map. */
export const ADOPT_MAP = 'adopt-map';
/** `want-shards count`, in the root shard: starts or redirects a resharding. */
export const WANT_SHARDS = 'want-shards';
/** `in-slots ranges command`: runs `dbsize`, `count-all`, `flushdb`, `flushall` or a part of a search on these slots only. */
export const IN_SLOTS = 'in-slots';
/** `drop-foreign key…`: deletes those of the keys whose slots the shard neither owns nor receives. */
export const DROP_FOREIGN = 'drop-foreign';

/**
 * `measure-slots range round-trip-ms log-version`: replies with the last slot that the range's first transfer should have.
 * The log version is the newest that the caller supports. Only 0.8.0 reads it.
 */
export const MEASURE_SLOTS = 'measure-slots';
/** `prepare-import range`: replies with the shard's Unix time, or with an error if it cannot take the slots now. */
export const PREPARE_IMPORT = 'prepare-import';
/** `has-backlog`: replies 1 if the disk of the replying voter is behind. */
export const HAS_BACKLOG = 'has-backlog';
/** `export-slots map-version cursor`: replies with the next cursor and a chunk. The first and last cursors are empty. */
export const EXPORT_SLOTS = 'export-slots';
/** `import-slots map-version cursor time lead chunk`: replies with the shard's Unix time, which the next call passes on. */
export const IMPORT_SLOTS = 'import-slots';

/** `cache-script source`, in the root shard: caches a script as `EVAL` would. */
export const CACHE_SCRIPT = 'cache-script';
/** `list-scripts`: replies with the SHA-1 of each script and library. */
export const LIST_SCRIPTS = 'list-scripts';
/** `export-scripts listed`: replies with the shard's map, a copy that omits the listed code, and the feeds. */
export const EXPORT_SCRIPTS = 'export-scripts';
/** `import-scripts copy feeds`. Entries of 0.6.0 have no feeds. */
export const IMPORT_SCRIPTS = 'import-scripts';

// Those of change feeds, from log version 6 on.

/** `deliver-events stream feed-id sender first chunk…`: appends the chunks that the stream does not have yet. */
export const DELIVER_EVENTS = 'deliver-events';
/** `trim-outbox feed-id sender next`: deletes the chunks that have been delivered. */
export const TRIM_OUTBOX = 'trim-outbox';
/** `restart-feeds generation`: after a recovery, replaces the shard's outboxes with a `rescan`. */
export const RESTART_FEEDS = 'restart-feeds';
/** `check-stream key`: replies with an error if the key cannot be the stream of a feed. From log version 7 on. */
export const CHECK_STREAM = 'check-stream';

export type Argument = Buffer | string | number;

export function commandOf(...args: readonly Argument[]): readonly Buffer[] {
  return args.map(each => (Buffer.isBuffer(each) ? each : Buffer.from(String(each))));
}

/** For example `0-99,200-200`. */
export function formatRanges(ranges: readonly SlotRange[]): string {
  return ranges.map(({ first, last }) => `${first}-${last}`).join();
}

export function parseRanges(text: Buffer): readonly SlotRange[] {
  return Array.from(String(text).matchAll(/(\d+)-(\d+)/g), ([, first, last]) => ({
    first: Number(first),
    last: Number(last),
  }));
}
