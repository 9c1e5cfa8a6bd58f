import { encodeValue } from '../../../commands/keys/dump.ts';
import { isTree } from '../../../data/collections/open-collection.ts';
import { INTERNAL_INDEX } from '../../../data/databases.ts';
import type { Dataset } from '../../../data/dataset.ts';
import { Executor } from '../../../data/executor.ts';
import type { EncodedKey } from '../../../rdb/file-output.ts';
import { slotOf } from '../../../redis/slots.ts';
import { ReplyWriter } from '../../../resp/reply-writer.ts';
import { NEVER } from '../../../store/records/record.ts';
import { CopyError, type CopyFilter, type CopyStep, WAITING } from '../../keyspace-copy.ts';
import type { Replica } from '../replica.ts';
import { SnapshotInstaller } from './install-snapshot.ts';
import type { ShardSnapshot } from './shard-snapshot.ts';

interface ArrivedKey {
  readonly dataset: Dataset;
  readonly key: Buffer;
}

/**
 * Reads a replica as it was at one log index, while commands continue to run.
 *
 * It installs a copy-on-write snapshot into a scratch replica, as a follower would, and takes each key out again as soon
 * as it has arrived. Only large collections stay until the end, because their pages come last and in any order. So the
 * copy needs memory for those, and for the keys that change before they are read.
 */
export class ReplicaCopy {
  readonly #firstDb: number;
  readonly #snapshot: ShardSnapshot;
  readonly #hasSlot: (slot: number) => boolean;
  readonly #scratch: Replica;
  /** Receives only errors. */
  readonly #reply = new ReplyWriter();
  readonly #executor: Executor;

  /** @param scratch an empty replica. @param hasSlot selects the keys. */
  constructor(snapshot: ShardSnapshot, scratch: Replica, firstDb: number, hasSlot: (slot: number) => boolean) {
    this.#firstDb = firstDb;
    this.#snapshot = snapshot;
    this.#hasSlot = hasSlot;
    this.#scratch = scratch;
    this.#executor = new Executor(this.#scratch.databases.at(0), this.#reply);
  }

  /** As `KeyspaceCopy.keys`. */
  *keys(filter: CopyFilter, wake: () => void): Generator<CopyStep | typeof WAITING> {
    const small: ArrivedKey[] = [];
    const large: ArrivedKey[] = [];
    const installer = new SnapshotInstaller(
      this.#scratch,
      () => {},
      (dataset, key, { type, value }) =>
        (type !== 'string' && isTree(value) ? large : small).push({ dataset, key: Buffer.from(key) }),
    );
    for (const slice of this.#snapshot.slices(wake)) {
      if (slice === WAITING) {
        yield slice;
        continue;
      }
      installer.add(slice);
      for (const arrived of small.splice(0)) yield* this.#takeOut(arrived, filter);
      for (const dataset of this.#scratch.databases.all) dataset.compact();
      yield;
    }
    this.#snapshot.end();
    for (const { collections } of this.#scratch.databases.all) while (!collections.openSome()) yield;
    for (const arrived of large) {
      yield* this.#takeOut(arrived, filter);
      yield;
    }
  }

  *#takeOut({ dataset, key }: ArrivedKey, filter: CopyFilter): Generator<CopyStep> {
    const db = this.#firstDb + dataset.dbIndex;
    const isWanted = dataset.dbIndex !== INTERNAL_INDEX && filter.databases.has(db) && this.#hasSlot(slotOf(key));
    const found = isWanted ? dataset.find(key) : undefined;
    if (found !== undefined) {
      const expiryAtMs = found.expiryAtMs === NEVER ? undefined : found.expiryAtMs;
      const executor = this.#executor;
      let value: Pick<EncodedKey, 'encoding' | 'parts'> | undefined;
      executor.dataset = dataset;
      const done = (encoding: number, parts: EncodedKey['parts']): void => {
        value = { encoding, parts };
      };
      executor.run(() => encodeValue(executor, key, found, done, filter.hasFieldExpiry));
      for (; executor.isRunning; executor.proceed()) yield;
      if (value === undefined) {
        const error = Buffer.concat(this.#reply.takeSegments()).toString().slice(1).trim();
        throw new CopyError(`the key ${JSON.stringify(key.toString())} of database ${db} cannot be read: ${error}`);
      }
      yield { db, key, expiryAtMs, ...value };
    }
    dataset.remove(key);
  }
}
