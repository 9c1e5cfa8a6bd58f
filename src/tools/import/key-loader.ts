import { Failure } from '../../io/process/failure.ts';
import { SYSTEM_PROCESS } from '../../io/process/system-ports.ts';
import { isFieldKey } from '../../lib/field-key.ts';
import { workingLimitsOf } from '../../node/options/memory-plan.ts';
import { expiringHashEncoding } from '../../protocol/rdb/expiring-hashes.ts';
import { readItem } from '../../protocol/rdb/file-items.ts';
import { canCut, ValueCutter } from '../../protocol/rdb/key-pieces.ts';
import type { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import { lastDbOf } from '../../protocol/redis/databases.ts';
import { MAX_KEY_BYTES } from '../../protocol/redis/key-limits.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { StrongKeyspace } from '../../strong/keyspace/strong-keyspace.ts';
import { isSharded, ownerOf, ROOT_SHARD, type ShardId, type ShardMap } from '../../strong/machine/shards/shard-map.ts';
import { postponed } from '../aof/postponed-expiry.ts';
import type { RdbReader } from '../rdb/rdb-reader.ts';
import { ShardLoader } from './shard-loader.ts';

/** The decompressed size of the open chunks of all shards together, and the least of one. From 1 MiB on, memory is not reused. */
const CHUNK_BYTES = 768 << 10;
const MIN_CHUNK_BYTES = 64 << 10;
/** What a piece counts as, besides its bytes. */
const PIECE_BYTES = 64;
/**
 * A string or an element is one piece, and is copied this often on its way to the disk. Once in the log, one that does
 * not fit would stop the node at every start. No client competes with a load, so it gets the budget of an empty node.
 */
const PIECE_COPIES = 5;
const MAX_PIECE_BYTES = workingLimitsOf(SYSTEM_PROCESS.limits!, 0).totalBytes / PIECE_COPIES;

/**
 * Copies the keys of an RDB file into the logs of a strong keyspace, whose replicas decode them. It leaves to an
 * `Importer` what must be converted, or reported as left out.
 */
export class KeyLoader {
  readonly #map: ShardMap;
  readonly #lastDb: number;
  readonly #shards: ReadonlyMap<ShardId, ShardLoader>;
  readonly #postponesExpiry: boolean;
  /** The key of which only some pieces have been copied. */
  #partial: ValueCutter | undefined;

  private constructor({ shards, policy }: StrongKeyspace, postponesExpiry: boolean, signal: AbortSignal | undefined) {
    this.#map = shards.map;
    this.#lastDb = lastDbOf(policy);
    this.#shards = new Map(shards.all.map(shard => [shard.id, new ShardLoader(shard, signal)]));
    this.#postponesExpiry = postponesExpiry;
  }

  /**
   * @param keyspace must begin at database 0.
   * @param postponesExpiry whether the commands of an append-only file follow.
   * @throws Failure
   */
  static async begin(keyspace: StrongKeyspace, postponesExpiry: boolean, signal?: AbortSignal): Promise<KeyLoader> {
    const loader = new KeyLoader(keyspace, postponesExpiry, signal);
    await loader.#inAllShards(shard => shard.begin());
    return loader;
  }

  /** Copies keys up to the first item that it cannot take. @throws Failure, RdbFormatError */
  async copyKeys(reader: RdbReader, db: number, version: number): Promise<void> {
    const maxWeight = Math.max(MIN_CHUNK_BYTES, CHUNK_BYTES / this.#shards.size);
    while (db <= this.#lastDb) {
      let shard: ShardLoader | undefined;
      await reader.readWhile(input => {
        shard = this.#copyPiece(input, db, version);
        return shard !== undefined && shard.weight < maxWeight;
      });
      if (shard === undefined) return;
      if (shard.weight >= maxWeight) await shard.send();
    }
  }

  /** Resolves when all keys so far have been stored. @throws Failure */
  async flush(): Promise<void> {
    await this.#inAllShards(shard => shard.flush());
  }

  /** @throws Failure */
  async end(): Promise<void> {
    await this.#inAllShards(shard => shard.end());
  }

  /** @returns the piece's shard; undefined if nothing was consumed. */
  #copyPiece(input: RdbInput, db: number, version: number): ShardLoader | undefined {
    const start = input.at;
    const cutter = this.#partial ?? this.#readKey(input, db, version);
    if (cutter === undefined) {
      input.at = start;
      return undefined;
    }
    const { key } = cutter.header;
    const shard = this.#shards.get(isSharded(this.#map) ? ownerOf(this.#map, slotOf(key)) : ROOT_SHARD)!;
    const bytes = cutter.copyPiece(input, shard.chunk);
    if (bytes > MAX_PIECE_BYTES) throw tooLarge(key, bytes);
    shard.weight += PIECE_BYTES + key.length + bytes;
    this.#partial = cutter.isDone ? undefined : cutter;
    return shard;
  }

  #readKey(input: RdbInput, db: number, version: number): ValueCutter | undefined {
    const item = readItem(input, version);
    if (item.kind !== 'key' || item.hasMetadata) return undefined;
    const { key, encoding, expiryAtMs: atMs } = item;
    if (!canCut(encoding, version) || key.length > MAX_KEY_BYTES || isFieldKey(key)) return undefined;
    if (this.#postponesExpiry && expiringHashEncoding(encoding, version) !== undefined) return undefined;
    const expiryAtMs = atMs !== undefined && this.#postponesExpiry ? postponed(atMs) : atMs;
    if (expiryAtMs !== undefined && !(expiryAtMs > Date.now() && Number.isSafeInteger(expiryAtMs))) return undefined;
    return new ValueCutter({ encoding, version, db, key, expiryAtMs });
  }

  #inAllShards<T>(action: (shard: ShardLoader) => Promise<T>): Promise<T[]> {
    return Promise.all(this.#shards.values().map(action));
  }
}

function tooLarge(key: Buffer, bytes: number): Failure {
  const name = JSON.stringify(key.toString('utf8', 0, 100));
  const [mib, missingMib] = [bytes, PIECE_COPIES * (bytes - MAX_PIECE_BYTES)].map(each => Math.ceil(each / 2 ** 20));
  return new Failure(
    1,
    `the key ${name} has ${mib} MiB in one piece: give the node at least ${missingMib} MiB more memory`,
  );
}
