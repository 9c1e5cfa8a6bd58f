import { hash } from 'node:crypto';
import { Failure } from '../../io/process/failure.ts';
import { isFieldKey } from '../../lib/field-key.ts';
import type { SavedFeed } from '../../protocol/rdb/change-feeds.ts';
import type { SavedIndex } from '../../protocol/rdb/search-indexes.ts';
import { MAX_KEY_BYTES } from '../../protocol/redis/key-limits.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { BrokenCollectionError } from '../backup/stored-collection.ts';
import { FeedTransfer } from '../feed-transfer.ts';
import { createIndex, describeIndex } from '../index-transfer.ts';
import { withoutArguments } from '../redis-client/resp-client.ts';
import { isInterruption } from '../redis-client/transient-errors.ts';
import type { RestoreTarget } from '../restore/restore-target.ts';
import type { ChunkedValue } from '../value-parts.ts';
import { NO_ELEMENTS, ValueRestorer } from '../value-restorer.ts';
import type { Unsupported } from './imported-value.ts';
import { Omissions } from './omissions.ts';

/** A slot has 96 bits of the key's SHA-1, then the source database plus 1, or 0 if the slot is free. */
const DIGEST_WORDS = 3;
const SLOT_WORDS = DIGEST_WORDS + 1;
const FIRST_SLOTS = 1_024;

/**
 * Records which source database each key came from, to detect name collisions when several databases are merged. A hash
 * table with linear probing, because a `Map` holds at most 2^24 keys.
 */
class KeyOrigins {
  #slots = new Uint32Array(FIRST_SLOTS * SLOT_WORDS);
  #size = 0;

  /** Assigns the key to `db` unless it has an origin already. @returns its origin. */
  claim(key: Uint8Array, db: number): number {
    const digest = hash('sha1', key, 'buffer');
    const slot = Uint32Array.of(digest.readUInt32LE(0), digest.readUInt32LE(4), digest.readUInt32LE(8), db + 1);
    const at = this.#find(slot);
    const known = this.#slots[at + DIGEST_WORDS]!;
    if (known !== 0) return known - 1;
    this.#slots.set(slot, at);
    if (++this.#size * SLOT_WORDS > this.#slots.length * 0.75) this.#grow();
    return db;
  }

  /** The offset of the slot with this digest, or of the free slot where it belongs. */
  #find([first, second, third]: Uint32Array): number {
    const slots = this.#slots;
    for (let at = (first! * SLOT_WORDS) % slots.length; ; at = (at + SLOT_WORDS) % slots.length) {
      if (slots[at + DIGEST_WORDS] === 0) return at;
      if (slots[at] === first && slots[at + 1] === second && slots[at + 2] === third) return at;
    }
  }

  #grow(): void {
    const old = this.#slots;
    this.#slots = new Uint32Array(2 * old.length);
    for (let at = 0; at < old.length; at += SLOT_WORDS) {
      const slot = old.subarray(at, at + SLOT_WORDS);
      if (slot[DIGEST_WORDS] !== 0) this.#slots.set(slot, this.#find(slot));
    }
  }
}

export interface SourceKey {
  /** The source database. */
  readonly db: number;
  readonly key: Buffer;
  /** Unix milliseconds. */
  readonly expiryAtMs: number | undefined;
}

/** Imports Redis keys into a cluster, and records what it has to skip. */
export class Importer {
  readonly #target: RestoreTarget;
  readonly #values: ValueRestorer;
  readonly #feeds: FeedTransfer;
  /** Maps source databases to the cluster's databases. */
  readonly databases: ReadonlyMap<number, number>;
  readonly #mapExpiry: (atMs: number) => number;
  readonly #omissions = new Omissions();
  readonly #otherOmissions: string[] = [];
  /** One for each target database that several source databases map to. */
  readonly #origins = new Map<number, KeyOrigins>();
  /** The slots of the source, if it is a master of a Redis Cluster. No client can see its keys in other slots. */
  slots: ReadonlySet<number> | undefined;
  /** The number of keys that had already expired. */
  expired = 0;
  /** The number of empty collections, which Redis ignores too. */
  empty = 0;
  /** The number of keys examined. */
  seen = 0;
  /** Whether any hash field had an expiry. */
  hasFieldExpiries = false;
  /** Whether the source had a search index. */
  hasIndexes = false;
  /** Whether all keys of the mapped databases, and all functions, have been imported so far. */
  hasAllKeys = true;
  /** The source databases that have keys, but are not mapped. */
  readonly omittedDatabases = new Set<number>();
  /** Describes the search indexes and change feeds that were left out. They do not count against `hasAllKeys`. */
  readonly omittedIndexes = new Set<string>();
  /** Set if a function library or an index was omitted only because of an election or a partition. */
  interruption: Failure | undefined;

  /** @param mapExpiry changes each expiry time, in Unix milliseconds. */
  constructor(target: RestoreTarget, databases: ReadonlyMap<number, number>, mapExpiry = (atMs: number) => atMs) {
    this.#mapExpiry = mapExpiry;
    this.#target = target;
    this.#values = new ValueRestorer(target);
    this.#feeds = new FeedTransfer(target);
    this.databases = databases;
    const targets = [...databases.values()];
    for (const [i, to] of targets.entries()) if (targets.indexOf(to) < i) this.#origins.set(to, new KeyOrigins());
  }

  /** For `readValue`: changes the expiry of a hash field like that of a key. */
  readonly mapFieldExpiry = (atMs: number): number => {
    this.hasFieldExpiries = true;
    return this.#mapExpiry(atMs);
  };

  /** Always consumes the whole value, even if it is skipped. @throws Failure */
  async add(source: SourceKey, value: Uint8Array | ChunkedValue | Unsupported): Promise<void> {
    const { key } = source;
    const expiryAtMs = source.expiryAtMs === undefined ? undefined : this.#mapExpiry(source.expiryAtMs);
    this.seen++;
    if (!this.databases.has(source.db)) this.omittedDatabases.add(source.db);
    if ('unsupported' in value) return this.omit(value.unsupported, key, this.databases.has(source.db));
    const isExpired = expiryAtMs !== undefined && expiryAtMs <= Date.now();
    const obstacle = isExpired ? undefined : await this.#rejectionReason(source);
    if (isExpired) this.expired++;
    else if (obstacle !== undefined) this.omit(obstacle, key, this.databases.has(source.db));
    else if (!this.#feeds.isKeptStream(this.#target.db, key)) {
      const reason = (await this.#values.restore(key, value, expiryAtMs))?.reason;
      if (reason === NO_ELEMENTS) this.empty++;
      else if (reason !== undefined) this.omit(reason, key);
      return;
    }
    if ('parts' in value) await drain(value.parts);
  }

  /** Selects the key's database. @returns why the key cannot be imported. */
  async #rejectionReason({ db, key }: SourceKey): Promise<string | undefined> {
    const to = this.databases.get(db);
    if (to === undefined) return `keys of database ${db} (see --map)`;
    if (this.slots?.has(slotOf(key)) === false) return 'keys on a master that does not own their slot';
    if (key.length > MAX_KEY_BYTES) return `keys with a name of more than ${MAX_KEY_BYTES >> 10} KiB`;
    if (isFieldKey(key)) return 'keys with a reserved name';
    const origin = this.#origins.get(to)?.claim(key, db) ?? db;
    if (origin !== db) return `keys of database ${db} that have the name of a key of database ${origin}`;
    await this.#target.select(to);
    return undefined;
  }

  /** Function libraries are server-wide in Redis, but belong to one keyspace here. @throws Failure */
  async addLibrary(source: Buffer): Promise<void> {
    const strong = [...new Set(this.databases.values())].filter(db => this.#target.keyspaces.get(db)!.isStrong);
    if (strong.length === 0) this.omit('function libraries, which need a strong keyspace', source);
    const oneOfEach = new Map(strong.toReversed().map(db => [this.#target.keyspaces.get(db)!.name, db]));
    for (const db of oneOfEach.values()) {
      await this.#target.select(db);
      try {
        await this.#target.request(['FUNCTION', 'LOAD', 'REPLACE', source]);
      } catch (error) {
        if (!(error instanceof Failure)) throw error;
        if (isInterruption(error)) this.interruption = error;
        this.omit(`function libraries (${error.message})`, source);
      }
    }
  }

  /** Call this after the keys, so that the index takes no memory from those. @throws Failure */
  async addIndex(index: SavedIndex): Promise<void> {
    const db = this.databases.get(index.db);
    this.hasIndexes = true;
    if (db === undefined) return this.omitIndex(describeIndex(index, 'that database is not imported'));
    await this.finish();
    await this.#target.select(db);
    try {
      for (const what of await createIndex(this.#target, index)) this.omitIndex(what);
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      if (isInterruption(error)) this.interruption = error;
      this.omitIndex(describeIndex(index, withoutArguments(error.message)));
    }
  }

  /** Call this before the keys. @throws Failure */
  async addFeed(feed: SavedFeed): Promise<void> {
    for (const what of await this.#feeds.add(feed, this.databases.get(feed.db))) this.omitIndex(what);
  }

  /** Call this after the keys. @throws Failure */
  defineFeeds(): Promise<void> {
    return this.#feeds.define();
  }

  omitIndex(what: string): void {
    this.omittedIndexes.add(what);
  }

  /** Resolves when the cluster has acknowledged all keys so far. @throws Failure */
  finish(): Promise<void> {
    return this.#target.finish();
  }

  /** @param isWanted whether it is a function library, or a key of a mapped database. */
  omit(what: string, example: Buffer, isWanted = true): void {
    this.hasAllKeys &&= !isWanted;
    this.#omissions.add(what, example);
  }

  /** Adds complete lines to `omissions`. */
  addOmissions(lines: readonly string[]): void {
    this.#otherOmissions.push(...lines);
  }

  /** What was not imported, one line per reason. */
  get omissions(): readonly string[] {
    return this.omissionsOf('imported');
  }

  omissionsOf(verb: 'imported' | 'exported'): readonly string[] {
    return [...this.omittedData(verb), ...Array.from(this.omittedIndexes, what => `not ${verb}: ${what}`)];
  }

  /** Like `omissionsOf`, without the indexes. */
  omittedData(verb: 'imported' | 'exported'): readonly string[] {
    return [...this.#omissions.lines(verb), ...this.#otherOmissions];
  }

  /** A failure that also reports the progress so far. */
  failure(reason: string): Failure {
    const soFar = this.#target.report.join(', ');
    return new Failure(1, soFar === '' ? reason : `${reason}; imported before that: ${soFar}`);
  }
}

/** Reads a value to its end, and discards it. */
export async function drain(parts: ChunkedValue['parts']): Promise<void> {
  try {
    for await (const _ of parts);
  } catch (error) {
    // It could not have been imported anyway.
    if (!(error instanceof BrokenCollectionError)) throw error;
  }
}
