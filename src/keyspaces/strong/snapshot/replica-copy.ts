import { encodeValue } from '../../../commands/keys/dump.ts';
import { isTree } from '../../../data/collections/open-collection.ts';
import { INTERNAL_INDEX } from '../../../data/databases.ts';
import type { Dataset } from '../../../data/dataset.ts';
import { Executor } from '../../../data/executor.ts';
import type { EncodedKey } from '../../../rdb/file-output.ts';
import { ReplyWriter } from '../../../resp/reply-writer.ts';
import { NEVER } from '../../../store/records/record.ts';
import { CopyError, type CopyFilter, type CopyStep, type KeyspaceCopy } from '../../keyspace-copy.ts';
import { Replica } from '../replica.ts';
import { SnapshotInstaller } from './install-snapshot.ts';
import { SnapshotEncoder } from './snapshot.ts';

/** The snapshot bytes per time slice: a few milliseconds of small keys. */
const SLICE_BYTES = 32 << 10;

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
export class ReplicaCopy implements KeyspaceCopy {
  readonly libraries: ReadonlyMap<string, Buffer>;
  readonly withFieldExpiry: readonly number[];
  readonly #firstDb: number;
  readonly #snapshot: SnapshotEncoder;
  readonly #scratch: Replica;
  /** Receives only errors. */
  readonly #reply = new ReplyWriter();
  readonly #executor: Executor;

  /** @param replica must be between two log entries. */
  constructor(replica: Replica, firstDb: number) {
    const { store } = replica.databases.at(0);
    this.libraries = new Map(replica.libraries.all().map(({ name, code }) => [name, code]));
    this.withFieldExpiry = replica.databases.filled
      .filter(({ collections }) => collections.expiringHashes.size > 0)
      .map(({ dbIndex }) => firstDb + dbIndex);
    this.#firstDb = firstDb;
    this.#snapshot = new SnapshotEncoder(0, replica, { outlivesFlush: true });
    this.#scratch = new Replica(() => store.createEmpty());
    this.#executor = new Executor(this.#scratch.databases.at(0), this.#reply);
  }

  *keys(filter: CopyFilter): Generator<CopyStep> {
    const small: ArrivedKey[] = [];
    const large: ArrivedKey[] = [];
    const installer = new SnapshotInstaller(
      this.#scratch,
      () => {},
      (dataset, key, { type, value }) =>
        (type !== 'string' && isTree(value) ? large : small).push({ dataset, key: Buffer.from(key) }),
    );
    for (let offset = 0, isLast = false; !isLast; yield) {
      const chunk = this.#snapshot.read(offset, SLICE_BYTES)!;
      offset += chunk.data.length;
      isLast = chunk.isLast;
      installer.add(chunk.data);
      for (const arrived of small.splice(0)) yield* this.#takeOut(arrived, filter);
      for (const dataset of this.#scratch.databases.all) dataset.compact();
    }
    this.end();
    for (const { collections } of this.#scratch.databases.all) while (!collections.openSome()) yield;
    for (const arrived of large) {
      yield* this.#takeOut(arrived, filter);
      yield;
    }
  }

  *#takeOut({ dataset, key }: ArrivedKey, filter: CopyFilter): Generator<CopyStep> {
    const db = this.#firstDb + dataset.dbIndex;
    const found = dataset.dbIndex !== INTERNAL_INDEX && filter.databases.has(db) ? dataset.find(key) : undefined;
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

  end(): void {
    this.#snapshot.end();
  }
}
