import { slotOf } from '../../../protocol/redis/slots.ts';
import { type Catalog, decodeCatalog, encodeCatalog, NO_INDEXES } from '../../../search/schema/catalog.ts';
import { NO_RECORD } from '../../../storage/record-store.ts';
import { NEVER } from '../../../storage/records/record.ts';
import { type Databases, INTERNAL_INDEX } from '../../../types/dataset/databases.ts';
import { decodeFeeds, encodeFeeds, FEEDS_KEY, type FeedDefinitions, NO_FEEDS } from '../change-feeds/definitions.ts';
import { decodeMap, encodeMap, FIRST_MAP, ROOT_SHARD, type ShardId, type ShardMap, serverOf } from './shard-map.ts';

/** The reply to a request that has not run, because the shard does not serve its slots. No RESP reply is this short. */
export const NOT_SERVED = Buffer.of(0);

export function isNotServed(reply: Buffer): boolean {
  return reply.length === NOT_SERVED.length;
}

const SHARD_PREFIX = 'shard:';

export const MAP_KEY = Buffer.from('shard:map');
const WANTED_KEY = Buffer.from('shard:wanted');
const SCRIPTS_KEY = Buffer.from('shard:scripts');
export const CATALOG_KEY = Buffer.from('shard:indexes');
const INDEX_BYTES_KEY = Buffer.from('shard:index-bytes');
const FEED_GENERATION_KEY = Buffer.from('shard:feed-generation');
const PARTIAL_KEY = Buffer.from('shard:partial');
export const LOAD_MARK_KEY = Buffer.from('shard:load');

/** Whether a key of the internal dataset belongs to the shard. All others belong to their slots, and move with them. */
export function isShardKey(key: Buffer): boolean {
  return key.toString('latin1', 0, SHARD_PREFIX.length) === SHARD_PREFIX;
}

/** A value in the internal dataset, which snapshots and the disk therefore carry. It is decoded once per change. */
class Register<T> {
  readonly #databases: Databases;
  readonly #key: Buffer;
  readonly #decode: (bytes: Buffer) => T;
  #decoded: { readonly version: number; readonly value: T } | undefined;
  /** The state at the last lookup. A lookup counts as work, so one at each tick would keep the node from idling. */
  readonly #seen = { version: -1, keyCount: 0 };

  constructor(databases: Databases, key: Buffer, decode: (bytes: Buffer) => T) {
    this.#databases = databases;
    this.#key = key;
    this.#decode = decode;
  }

  get(): T | undefined {
    const store = this.#databases.internal?.store;
    if (store === undefined) return undefined;
    const seen = this.#seen;
    if (seen.version === this.#databases.shared.version && seen.keyCount === store.accounts.keyCount)
      return this.#decoded?.value;
    seen.version = this.#databases.shared.version;
    seen.keyCount = store.accounts.keyCount;
    const ref = store.find(slotOf(this.#key), store.hashOf(this.#key), this.#key);
    if (ref === NO_RECORD) {
      this.#decoded = undefined;
      return undefined;
    }
    const version = store.records.newestStampOf(ref);
    if (this.#decoded?.version !== version)
      this.#decoded = { version, value: this.#decode(store.records.valueView(ref)) };
    return this.#decoded.value;
  }

  /** @param value what `encoded` decodes to, if the caller has that. */
  set(encoded: Buffer, value?: T): void {
    const dataset = this.#databases.at(INTERNAL_INDEX);
    dataset.shared.withoutDefaultTtl(() => dataset.put(this.#key, encoded, NEVER));
    if (value !== undefined) this.#decoded = { version: dataset.shared.version, value };
  }
}

/**
 * A shard's replicated knowledge of sharding. Its map is the only authority on which slots it serves, so safety never
 * depends on how nodes route requests.
 */
export class ShardState {
  readonly id: ShardId;
  /** In the root shard: the number of shards that an operator has last asked for. */
  readonly wanted: Register<number>;
  /** The version of the root shard's scripts, functions, catalog and feeds that this shard has (`script-copies.ts`). */
  readonly scriptsVersion: Register<number>;
  /** Roughly what the leader's search indexes took when they were last complete. It is kept only under `maxmemory`. */
  readonly indexBytes: Register<number>;
  /** The last recovery of the shard that its change feeds have reported. */
  readonly feedGeneration: Register<number>;
  /** What the latest transfer has added to `Dataset.bytes` in this process. It is not replicated. */
  importedBytes = 0;
  readonly #map: Register<ShardMap>;
  readonly #catalog: Register<Catalog>;
  readonly #feeds: Register<FeedDefinitions>;
  /** The key of which only a part has arrived, after the index of its database (u16). Empty if there is none. */
  readonly #partial: Register<{ readonly dbIndex: number; readonly key: Buffer } | undefined>;
  readonly #databases: Databases;

  constructor(databases: Databases, id: ShardId = ROOT_SHARD) {
    this.id = id;
    this.wanted = new Register(databases, WANTED_KEY, Number);
    this.scriptsVersion = new Register(databases, SCRIPTS_KEY, Number);
    this.indexBytes = new Register(databases, INDEX_BYTES_KEY, Number);
    this.feedGeneration = new Register(databases, FEED_GENERATION_KEY, Number);
    this.#feeds = new Register(databases, FEEDS_KEY, decodeFeeds);
    this.#map = new Register(databases, MAP_KEY, decodeMap);
    this.#catalog = new Register(databases, CATALOG_KEY, decodeCatalog);
    this.#partial = new Register(databases, PARTIAL_KEY, bytes =>
      bytes.length === 0 ? undefined : { dbIndex: bytes.readUInt16BE(), key: Buffer.from(bytes.subarray(2)) },
    );
    this.#databases = databases;
  }

  /** The latest map that this shard has adopted. It skips those that change nothing for it. */
  get map(): ShardMap {
    return this.#map.get() ?? FIRST_MAP;
  }

  /** The definitions of the search indexes. It stays the same object until they change. */
  get catalog(): Catalog {
    return this.#catalog.get() ?? NO_INDEXES;
  }

  set catalog(catalog: Catalog) {
    const encoded = encodeCatalog(catalog);
    if (!encoded.equals(encodeCatalog(this.catalog))) this.#catalog.set(encoded, catalog);
  }

  get hasHadIndexes(): boolean {
    return this.#catalog.get() !== undefined;
  }

  /** It stays the same object until the definitions change. */
  get feeds(): FeedDefinitions {
    return this.#feeds.get() ?? NO_FEEDS;
  }

  set feeds(definitions: FeedDefinitions) {
    const encoded = encodeFeeds(definitions);
    if (!encoded.equals(encodeFeeds(this.feeds))) this.#feeds.set(encoded, definitions);
    // Otherwise each replica would create these datasets when it first reads the definitions.
    for (const { dbIndex } of definitions) this.#databases.at(dbIndex);
  }

  /** The version follows the clock, so it also rises after the root shard was bootstrapped again without its data. */
  markScriptsChanged(): void {
    const version = Math.max((this.scriptsVersion.get() ?? 0) + 1, this.#databases.shared.nowMs);
    this.scriptsVersion.set(Buffer.from(String(version)));
  }

  /** @returns false unless the map is newer. So of two successors of one map, the root shard commits only the first. */
  adopt(encoded: Buffer): boolean {
    const isNewer = decodeMap(encoded).version > this.map.version;
    if (isNewer) this.#map.set(encoded);
    return isNewer;
  }

  /** Call this after each chunk of a transfer. @param key the one that the next chunk continues. */
  notePartial(dbIndex: number, key: Buffer | undefined): void {
    if (key !== undefined) this.#partial.set(Buffer.concat([Buffer.of(dbIndex >> 8, dbIndex), key]));
    else if (this.#partial.get() !== undefined) this.#partial.set(Buffer.alloc(0));
  }

  /** Whether only a part of the key has arrived. The first part of a JSON document is not valid JSON. */
  isPartial(dbIndex: number, key: Buffer): boolean {
    const partial = this.#partial.get();
    return partial?.dbIndex === dbIndex && partial.key.equals(key) && !this.serves(slotOf(key));
  }

  get hasPartialKey(): boolean {
    const partial = this.#partial.get();
    if (partial === undefined || this.serves(slotOf(partial.key))) return false;
    return this.#databases.forReading(partial.dbIndex).has(partial.key);
  }

  /**
   * Call this when the group is bootstrapped again. The rest of a partial key will never arrive. The map may be old, so
   * the shard serves no slot until it adopts the root shard's again.
   */
  recover(): void {
    const partial = this.#partial.get();
    if (partial !== undefined) this.#databases.at(partial.dbIndex).remove(partial.key);
    this.notePartial(0, undefined);
    if (this.id !== ROOT_SHARD) this.#map.set(encodeMap(FIRST_MAP));
  }

  serves(slot: number): boolean {
    return serverOf(this.map, slot) === this.id;
  }
}
