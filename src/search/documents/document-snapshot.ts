import { assert } from '../../lib/assert.ts';
import { type ByteRange, viewOf } from '../../lib/byte-range.ts';
import { stable } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import { COST } from '../../lib/time-slices.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { NO_RECORD, type RecordRef } from '../../storage/record-store.ts';
import { isDue } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import { OpenExpiringHash } from '../../types/collections/field-expiry/open-expiring-hash.ts';
import { isTree } from '../../types/collections/open-collection.ts';
import type { PageSnapshot } from '../../types/collections/pages/page-snapshot.ts';
import { type StoredElement, StoredElements, type StoredPages } from '../../types/collections/stored-elements.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import { dueMsOf, expiredUntil } from '../../types/dataset/deadline-times.ts';
import type { ExecutionContext } from '../../types/dataset/execution-context.ts';
import type { IndexContent } from '../index/index-content.ts';
import type { MemoryAccount } from '../memory-account.ts';
import { heapBytesOf, MAP_ENTRY_BYTES } from '../value.ts';
import { StoredJson } from './stored-json.ts';

interface CopyOnWrite {
  /** It copies the changed pages of all keys, so it starts only when a command uses a large document of the index. */
  pages: PageSnapshot | undefined;
  readonly memory: MemoryAccount;
  readonly unlisten: () => void;
  countedPageBytes: number;
}

interface SnapshotIndex {
  readonly dataset: Dataset;
  readonly content: IndexContent;
  readonly isDisposed: boolean;
}

/** The documents of an index as they were when a query began. Writes may follow only after `preserve`. */
export class DocumentSnapshot {
  /** Whether the query has met something that has expired by this node's clock, but not by the log's. */
  hasReadExpiring = false;
  readonly #index: SnapshotIndex;
  readonly #dataset: Dataset;
  readonly #content: IndexContent;
  readonly #context: ExecutionContext;
  /** The values of the records that have changed since, by key. Both are in latin1. */
  readonly #oldRecords = new Map<string, string>();
  #copying: CopyOnWrite | undefined;
  /** Set once the old versions have outgrown the working memory. Only a query that loads documents then fails. */
  #failure: CommandError | undefined;

  constructor(index: SnapshotIndex) {
    const { dataset, content } = index;
    this.#index = index;
    this.#dataset = dataset;
    this.#content = content;
    this.#context = dataset.context;
  }

  /** Copies on write until `release`. The index must stay frozen. @param memory an account of its own. */
  preserve(memory: MemoryAccount): void {
    // A query learns only at its next turn that its index was dropped or replaced, and the content freed.
    const unlisten = this.#dataset.listen({
      opening: ref => (this.#index.isDisposed ? this.release() : this.#preservePagesOf(ref)),
      beforeChange: (_slot, _hash, ref) => (this.#index.isDisposed ? this.release() : this.#beforeChange(ref)),
    });
    this.#copying = { pages: undefined, memory, unlisten, countedPageBytes: 0 };
  }

  release(): void {
    this.#copying?.unlisten();
    this.#copying?.pages?.end();
    this.#copying?.memory.release();
    this.#copying = undefined;
    this.#oldRecords.clear();
  }

  #preservePagesOf(ref: RecordRef): void {
    const { collections, store } = this.#dataset;
    const { schema } = this.#content;
    if (this.#copying!.pages !== undefined || this.#dataset.typeOf(ref) !== schema.keyType) return;
    if (isTree(store.records.valueView(ref)) && schema.hasPrefixOf(store.records.keyView(ref).toString('latin1')))
      this.#copying!.pages = collections.pages.snapshot();
  }

  #beforeChange(ref: RecordRef): void {
    if (ref === NO_RECORD || this.#dataset.typeOf(ref) !== this.#content.schema.keyType) return this.countMemory();
    const { records } = this.#dataset.store;
    const key = records.keyView(ref).toString('latin1');
    if (this.#oldRecords.has(key) || this.#content.documents.idOf(key) === undefined) return this.countMemory();
    const value = records.valueView(ref).toString('latin1');
    this.#oldRecords.set(key, value);
    this.#preservePagesOf(ref);
    this.countMemory(MAP_ENTRY_BYTES + heapBytesOf(key) + heapBytesOf(value));
  }

  /** Call this after each pause: the pages of a deleted key are preserved only when they are freed. */
  countMemory(addedHeapBytes = 0): void {
    const copying = this.#copying;
    if (copying === undefined) return;
    const pageBytes = copying.pages?.preservedBytes ?? 0;
    try {
      copying.memory.hold(addedHeapBytes);
      copying.memory.hold(pageBytes - copying.countedPageBytes, 'external');
      copying.countedPageBytes = pageBytes;
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      this.#failure = error;
      this.release();
    }
  }

  json(key: Buffer): StoredJson {
    return new StoredJson(
      Array.from(this.#elementsOf(key), ({ name }) => stable(name)),
      this.#content.pace,
    );
  }

  /** The arguments of `each` are valid only during the call. */
  *visitFields(key: Buffer, each: (name: Buffer, value: Buffer) => void): Steps<void> {
    for (const { name, value, number } of this.#elementsOf(key)) {
      if (this.#isLive(number)) each(name, value);
      if (this.#content.pace.spend(COST.lookup)) yield;
    }
  }

  /** The result is valid until the next step. */
  *field(key: Buffer, name: Buffer): Steps<Buffer | undefined> {
    if (this.#oldRecordOf(key) === undefined) return this.#currentField(key, name);
    for (const field of this.#elementsOf(key)) {
      if (field.name.equals(name)) return this.#isLive(field.number) ? field.value : undefined;
      if (this.#content.pace.spend(COST.element)) yield;
    }
    return undefined;
  }

  #currentField(key: Buffer, name: Buffer): Buffer | undefined {
    const hash = this.#dataset.collections.peek(key, 'hash', this.#currentRecordOf(key));
    const deadline = hash instanceof OpenExpiringHash ? hash.collection.encoded.deadlineOf(name) : NEVER;
    return this.#isLive(deadline) ? hash.collection.encoded.get(name) : undefined;
  }

  #isLive(deadline: number): boolean {
    if (deadline === NEVER) return true;
    if (isDue(deadline, expiredUntil(this.#context))) return false;
    this.hasReadExpiring ||= dueMsOf(deadline, this.#context.time) <= (this.#context.local?.nowMs ?? 0);
    return true;
  }

  #elementsOf(key: Buffer): Iterable<StoredElement> {
    const old = this.#oldRecordOf(key);
    const record = old === undefined ? stable(viewOf(this.#currentRecordOf(key))) : Buffer.from(old, 'latin1');
    return new StoredElements(this.#content.schema.keyType, record, this.#pages).read();
  }

  #oldRecordOf(key: Buffer): string | undefined {
    if (this.#failure !== undefined) throw this.#failure;
    return this.#oldRecords.size === 0 ? undefined : this.#oldRecords.get(key.toString('latin1'));
  }

  #currentRecordOf(key: Buffer): ByteRange {
    const record = this.#dataset.store.seek(key);
    assert(record.ref !== NO_RECORD, 'Cannot load a result: the index has a key that the dataset lacks');
    return record;
  }

  /** The snapshot of the pages may start while a document is being read. */
  readonly #pages: StoredPages = {
    leaf: page =>
      this.#oldPages?.leaf(page, false) ?? Buffer.from(this.#dataset.collections.pages.encode(page)!.content),
    large: page => this.#oldPages?.large(page) ?? this.#dataset.collections.pages.encode(page)!.tail!,
  };

  get #oldPages(): PageSnapshot | undefined {
    if (this.#failure !== undefined) throw this.#failure;
    return this.#copying?.pages;
  }
}
