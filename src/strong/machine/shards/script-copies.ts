import { type ByteReader, readerOf } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import { type Library, readLibrary, writeLibrary } from '../../../scripting/functions/libraries.ts';
import { type CachedScript, readScript, writeScript } from '../../../scripting/scripts/script-cache.ts';
import { type Catalog, decodeCatalog, encodeCatalog, NO_INDEXES } from '../../../search/schema/catalog.ts';
import { decodeFeeds, encodeFeeds, type FeedDefinitions } from '../change-feeds/definitions.ts';
import type { Replica } from '../replica.ts';
import type { ShardCommandContext } from './shard-command-context.ts';
import { encodeMap, ROOT_SHARD } from './shard-map.ts';
import type { ShardState } from './shard-state.ts';

/*
 * Scripts, functions and the definitions of search indexes and change feeds change in the root shard. The others hold
 * versioned copies, so concurrent and interrupted changes cannot leave them different (`script-sharing.ts`). A copy
 * omits the code that its receiver has listed.
 *
 *     copy     version f64 · scripts u32, then each script · libraries u32, then each library · the catalog, if any
 *     script   SHA-1 · whether the source is omitted u8 · as `writeScript`
 *     library  SHA-1 · whether it is omitted u8 · otherwise as `writeLibrary`
 */

/** A copy, then the feeds. */
export type EncodedCopy = readonly Buffer[];

/** A script or library is undefined if the copy omits its code, and the receiver lacks it. */
interface Copy {
  readonly version: number;
  readonly scripts: readonly (readonly [sha: string, CachedScript] | undefined)[];
  readonly libraries: readonly (Library | undefined)[];
  /** Undefined unless the shard has had an index. One at log version 4 has the version of a copy, but not its catalog. */
  readonly catalog: Catalog | undefined;
  /** Undefined in an entry of 0.6.0. */
  readonly feeds: FeedDefinitions | undefined;
}

const OMITTED = Buffer.alloc(0);

/** Changes are not versioned while there is one shard. What they have left still outranks an empty copy. */
function versionOf({ id, scriptsVersion, catalog, feeds }: ShardState, { scripts, libraries }: Replica): number {
  return (
    scriptsVersion.get() ??
    Number(id === ROOT_SHARD && scripts.count + libraries.count + catalog.length + feeds.length > 0)
  );
}

export function listScripts({ keys, replica: { scripts, libraries } }: ShardCommandContext): void {
  keys.reply.bulkString(
    [...Array.from(scripts.all(), ([sha]) => sha), ...libraries.all().map(({ sha }) => sha)].join(),
  );
}

export function exportScripts(
  { keys: { reply }, replica, shard }: ShardCommandContext,
  [, list]: readonly Buffer[],
): void {
  const listed = new Set(String(list).split(','));
  const out = new ByteWriter();
  out.f64(versionOf(shard, replica));
  out.u32(replica.scripts.count);
  for (const [sha, script] of replica.scripts.all()) {
    out.text(sha);
    out.u8(Number(listed.has(sha)));
    writeScript(out, listed.has(sha) ? { ...script, source: OMITTED } : script);
  }
  out.u32(replica.libraries.count);
  for (const library of replica.libraries.all()) {
    out.text(library.sha);
    out.u8(Number(listed.has(library.sha)));
    if (!listed.has(library.sha)) writeLibrary(out, library);
  }
  if (shard.hasHadIndexes) out.raw(encodeCatalog(shard.catalog));
  reply.array(3);
  reply.bulk(encodeMap(shard.map));
  reply.bulk(out.view());
  reply.bulk(encodeFeeds(shard.feeds));
}

/** Replies 0 if the copy omits code that the shard has dropped since it listed that, and otherwise 1. */
export function importScripts(
  { keys, replica, shard, feeds }: ShardCommandContext,
  [, ...encoded]: readonly Buffer[],
): void {
  const copy = readCopy(encoded, replica);
  if (copy.version > versionOf(shard, replica) && !loadCode(shard, replica, copy)) return keys.reply.integer(0);
  const isCurrent = copy.version === versionOf(shard, replica);
  if (isCurrent && keys.logVersion >= SINCE.modules) shard.catalog = copy.catalog ?? NO_INDEXES;
  if (isCurrent && keys.logVersion >= SINCE.changeFeeds && copy.feeds !== undefined) feeds.define(copy.feeds);
  keys.reply.integer(1);
}

/**
 * Gives a root shard that is bootstrapped again the latest of the other shards' complete copies, unless it has a later
 * version. A copy wins a tie, because the root's replica may have missed changes that were not versioned.
 */
export function recoverScripts(shard: ShardState, replica: Replica, copies: readonly EncodedCopy[]): void {
  const latestFirst = copies
    .map(encoded => readCopy(encoded, replica))
    .filter(({ version }) => version >= versionOf(shard, replica))
    .sort((a, b) => b.version - a.version);
  shard.catalog = latestFirst.find(({ catalog }) => catalog !== undefined)?.catalog ?? shard.catalog;
  shard.feeds = latestFirst[0]?.feeds ?? shard.feeds;
  if (latestFirst[0] !== undefined) loadCode(shard, replica, latestFirst[0]);
}

function readCopy([bytes, feeds]: EncodedCopy, replica: Replica): Copy {
  const input = readerOf(bytes!);
  return {
    version: input.f64(),
    scripts: Array.from({ length: input.u32() }, () => scriptIn(input, replica)),
    libraries: Array.from({ length: input.u32() }, () => libraryIn(input, replica)),
    catalog: input.remaining > 0 ? decodeCatalog(input.rest()) : undefined,
    feeds: feeds && decodeFeeds(feeds),
  };
}

/** @returns false, and changes nothing, if the copy omits code that the replica lacks. */
function loadCode(shard: ShardState, replica: Replica, { version, scripts, libraries }: Copy): boolean {
  if (!scripts.every(each => each !== undefined) || !libraries.every(each => each !== undefined)) return false;
  replica.scripts.replaceAll(scripts);
  const held = replica.libraries.all();
  for (const library of held) if (!libraries.includes(library)) replica.libraries.delete(library.name);
  replica.libraries.add(libraries.filter(library => !held.includes(library)));
  shard.scriptsVersion.set(Buffer.from(String(version)));
  return true;
}

function scriptIn(input: ByteReader, { scripts }: Replica): readonly [string, CachedScript] | undefined {
  const [sha, isOmitted, script] = [input.text(), input.u8() === 1, readScript(input)];
  const source = isOmitted ? scripts.get(sha)?.source : script.source;
  return source && [sha, { ...script, source }];
}

function libraryIn(input: ByteReader, { libraries }: Replica): Library | undefined {
  const sha = input.text();
  return input.u8() === 1 ? libraries.all().find(each => each.sha === sha) : readLibrary(input);
}
