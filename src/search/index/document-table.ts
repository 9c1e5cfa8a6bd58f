import { assert } from '../../lib/assert.ts';
import { type ByteReader, readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import type { Pace } from '../../lib/time-slices.ts';
import { BTree } from '../../types/collections/btree/btree.ts';
import { FIELDS } from '../../types/collections/btree/layout.ts';
import { TreeHash } from '../../types/collections/btree/tree-hash.ts';
import type { PageTable } from '../../types/collections/pages/page-table.ts';
import type { FieldValues, IndexedDocument } from '../documents/document-reader.ts';
import { decodeFirst, decodeValue, encodeValue } from '../value.ts';
import { Column } from './column.ts';
import { scratchBytes, scratchId } from './scratch.ts';

/** What the postings of a document were made from, and so what has to be removed when it changes. */
export type DocumentRecord = readonly [key: string, language: string, fields: readonly FieldValues[]];

/** Vector indexes store ids as signed 32-bit integers. */
const MAX_DOCUMENTS = 2 ** 31;
const MAX_IDS_PER_DOCUMENT = 4;
const SPARE_IDS = 64;

const out = new ByteWriter();

/** The documents of an index. Their ids are local to one replica, so no reply may depend on them. */
export class DocumentTable {
  readonly slots = new Column();
  readonly versions = new Column();
  readonly scores = new Column();
  readonly #idsByKey: TreeHash;
  /** The sort word is the id, and the value a `DocumentRecord`. */
  readonly #records: BTree;
  #idLimit = 0;
  /** All ids below this one are in use. */
  #usedBelow = 0;

  constructor(pages: PageTable) {
    this.#idsByKey = new TreeHash(pages);
    this.#records = new BTree(pages, FIELDS);
  }

  get size(): number {
    return this.#records.size;
  }

  /** Above all ids. */
  get idLimit(): number {
    return this.#idLimit;
  }

  /** Whether so few ids are in use that the last document should get a lower one, to let the columns shrink. */
  get isSparse(): boolean {
    return this.#idLimit > MAX_IDS_PER_DOCUMENT * this.size + SPARE_IDS;
  }

  idOf(key: string): number | undefined {
    return this.#idsByKey.get(scratchBytes(key))?.readUInt32BE();
  }

  recordOf(id: number): DocumentRecord {
    return decodeValue(this.#read(id)) as DocumentRecord;
  }

  keyOf(id: number): string {
    return decodeFirst(this.#read(id)) as string;
  }

  /** The table must not change meanwhile. */
  *keys(): Generator<string, undefined> {
    for (let position = 0; position < this.size; position++) yield this.keyOf(this.#idAt(position));
  }

  #read(id: number): ByteReader {
    const cursor = this.#records.findByWords(id);
    assert(cursor.isFound, 'Cannot read a document: a posting has outlived it');
    return readerOf(this.#records.valueAt(cursor));
  }

  /** @returns the id of a new document, which needs a `put`. */
  add(key: string): number {
    assert(this.size < MAX_DOCUMENTS, 'Cannot index a document: an index has at most 2^31 in one shard');
    const id = this.#lowestUnusedId();
    this.#usedBelow = id + 1;
    this.#idLimit = Math.max(this.#idLimit, id + 1);
    this.#idsByKey.set(scratchBytes(key), scratchId(id));
    return id;
  }

  /** Up to the first gap, each record's position equals its id. */
  #lowestUnusedId(): number {
    let [low, high] = [this.#usedBelow, this.size];
    if (high === this.#idLimit) return high;
    while (!Number.isNaN(this.versions.get(low))) {
      const middle = (low + high) >>> 1;
      if (this.#idAt(middle) === middle) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #idAt(position: number): number {
    return this.#records.firstWordAt(this.#records.at(position));
  }

  put(id: number, record: DocumentRecord, { slot, version, score }: IndexedDocument): void {
    encodeValue(out, record);
    const cursor = this.#records.findByWords(id);
    if (cursor.isFound) this.#records.replace(cursor, NO_BYTES, out.view());
    else this.#records.insert(cursor, NO_BYTES, out.view());
    out.reset();
    this.slots.set(id, slot);
    this.versions.set(id, version);
    this.scores.set(id, score);
  }

  delete(key: string, id: number): void {
    this.#idsByKey.delete(scratchBytes(key));
    this.#records.remove(this.#records.findByWords(id));
    this.versions.set(id, Number.NaN);
    this.#usedBelow = Math.min(this.#usedBelow, id);
    if (id === this.#idLimit - 1) this.#idLimit = this.size === 0 ? 0 : this.#idAt(this.size - 1) + 1;
  }

  release(): void {
    this.#idsByKey.release();
    this.#records.release();
  }

  *count(matches: (id: number) => boolean, pace: Pace): Steps<number> {
    let count = 0;
    yield* pace.inBlocks(0, this.idLimit, 25, (from, to) => {
      for (let id = from; id < to; id++) if (!Number.isNaN(this.versions.get(id)) && matches(id)) count++;
    });
    return count;
  }

  /** In ascending order. */
  *allIds(pace: Pace): Steps<Uint32Array> {
    const ids = new Uint32Array(this.size);
    let count = 0;
    yield* pace.inBlocks(0, this.idLimit, 5, (from, to) => {
      for (let id = from; id < to; id++) if (!Number.isNaN(this.versions.get(id))) ids[count++] = id;
    });
    return ids;
  }
}
