import { CommandError } from '../../../commands/core/command-error.ts';
import { encodeValue } from '../../../commands/keys/dump.ts';
import { type CollectionType, isTree } from '../../../data/collections/open-collection.ts';
import type { PageSnapshot } from '../../../data/collections/pages/page-snapshot.ts';
import { PageTable } from '../../../data/collections/pages/page-table.ts';
import { INTERNAL_INDEX } from '../../../data/databases.ts';
import type { Dataset } from '../../../data/dataset.ts';
import { Executor } from '../../../data/executor.ts';
import type { EncodedKey } from '../../../rdb/file-output.ts';
import { ENCODING, stringParts } from '../../../rdb/value-output.ts';
import { type SlotRange, slotFilter, slotOf } from '../../../redis/slots.ts';
import { ReplyWriter } from '../../../resp/reply-writer.ts';
import { NEVER } from '../../../store/records/record.ts';
import { CopyError, type CopyFilter, type CopyStep } from '../../keyspace-copy.ts';
import type { Replica } from '../replica.ts';
import { SnapshotInstaller, type SnapshotRecord } from './install-snapshot.ts';
import { type PageSource, TreeEncoder } from './tree-encoder.ts';

/** What a copy reads of a shard. */
export interface CopyRequest extends CopyFilter {
  /** The number of the keyspace's first database. */
  readonly firstDb: number;
  /** Creates an empty replica. */
  newScratch(): Replica;
}

interface ArrivedKey extends SnapshotRecord {
  readonly dataset: Dataset;
  readonly key: Buffer;
}

/**
 * Turns the bytes of a `SnapshotEncoder` into the keys of an RDB file, each as soon as it has arrived. The copy needs
 * memory for one frame, and for what changes before it is read.
 */
export class ReplicaCopy {
  readonly #request: CopyRequest;
  readonly #isOwned: (slot: number) => boolean;
  /** Has the snapshot's header, and one small collection at a time. */
  readonly #scratch: Replica;
  readonly #pages: readonly PageSnapshot[];
  readonly #scratchPages: PageTable;
  /** Receives only errors. */
  readonly #reply = new ReplyWriter();
  readonly #executor: Executor;

  /**
   * @param slots those that the shard owns. A key in another one may have arrived only in part, and cannot be encoded.
   * @param pages by the position of their dataset.
   */
  constructor(request: CopyRequest, slots: readonly SlotRange[], pages: readonly PageSnapshot[]) {
    this.#request = request;
    this.#isOwned = slotFilter(slots);
    this.#scratch = request.newScratch();
    this.#pages = pages;
    const first = this.#scratch.databases.at(0);
    this.#scratchPages = new PageTable({ hashKey: first.store.hashKey });
    this.#executor = new Executor(first, this.#reply);
  }

  /** As `KeyspaceCopy.keys`. */
  *keys(slices: Iterable<Uint8Array>): Generator<CopyStep> {
    const arrived: ArrivedKey[] = [];
    const installer = new SnapshotInstaller(
      this.#scratch,
      () => {},
      (dataset, key, record) => {
        if (this.#isWanted(dataset, record) && this.#isOwned(slotOf(key))) arrived.push({ ...record, dataset, key });
      },
    );
    for (const slice of slices) {
      installer.add(slice);
      for (const each of arrived.splice(0)) yield* this.#encode(each);
      for (const dataset of this.#scratch.databases.all) dataset.compact();
      yield;
    }
  }

  #isWanted({ dbIndex, shared }: Dataset, { expiryAtMs }: SnapshotRecord): boolean {
    const { databases, firstDb } = this.#request;
    const isLive = expiryAtMs === NEVER || expiryAtMs > shared.context.time.ms;
    return isLive && dbIndex !== INTERNAL_INDEX && databases.has(firstDb + dbIndex);
  }

  *#encode(arrived: ArrivedKey): Generator<CopyStep> {
    const { dataset, key, type, value } = arrived;
    const db = this.#request.firstDb + dataset.dbIndex;
    const { time } = dataset.shared.context;
    const head = { db, key, expiryAtMs: arrived.expiryAtMs === NEVER ? undefined : arrived.expiryAtMs + time.offsetMs };
    if (type === 'string') return yield { ...head, encoding: ENCODING.string, parts: stringParts(value) };
    try {
      yield* isTree(value) ? this.#encodeTree(arrived, type, head) : this.#encodePacked(arrived, head);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      throw new CopyError(
        `the key ${JSON.stringify(key.toString())} of database ${db} cannot be read: ${error.message}`,
      );
    }
  }

  *#encodeTree({ dataset, value }: ArrivedKey, type: CollectionType, head: KeyHead): Generator<CopyStep> {
    const lent = this.#pages[this.#scratch.databases.all.indexOf(dataset)]!;
    const pageAt: PageSource = page => lent.at(page);
    const encoder = new TreeEncoder(pageAt, dataset.shared.context.time, this.#scratchPages);
    const tree = yield* encoder.encode(type, value, this.#request.hasFieldExpiry);
    if (tree === undefined) return;
    yield { ...head, encoding: tree.encoding, parts: [] };
    yield* tree.parts;
    // The key's record says nothing of this work, and a frame may have hundreds of them.
    yield;
  }

  *#encodePacked(arrived: ArrivedKey, head: KeyHead): Generator<CopyStep> {
    const { dataset, key } = arrived;
    dataset.restore(slotOf(key), key, arrived);
    const found = dataset.find(key);
    if (found !== undefined) {
      const executor = this.#executor;
      let value: Pick<EncodedKey, 'encoding' | 'parts'> | undefined;
      executor.dataset = dataset;
      const done = (encoding: number, parts: EncodedKey['parts']): void => {
        value = { encoding, parts };
      };
      executor.run(() => encodeValue(executor, key, found, done, this.#request));
      for (; executor.isRunning; executor.proceed()) yield;
      if (value === undefined)
        throw new CommandError(Buffer.concat(this.#reply.takeSegments()).toString().slice(1).trim());
      yield { ...head, ...value };
    }
    dataset.remove(key);
  }
}

type KeyHead = Pick<EncodedKey, 'key' | 'expiryAtMs'> & { readonly db: number };
