import { assert } from '../../lib/assert.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import type { Pace } from '../../lib/time-slices.ts';
import { BTree } from '../../types/collections/btree/btree.ts';
import type { Cursor } from '../../types/collections/btree/cursor.ts';
import { SORTED_KEYS } from '../../types/collections/btree/layout.ts';
import type { PageTable } from '../../types/collections/pages/page-table.ts';
import { Column } from './column.ts';
import { scratchBytes, scratchId } from './scratch.ts';

const MAX_TERMS = 2 ** 32;

/** An inverted index: a sorted dictionary of terms, and for each term its documents in the order of their ids. */
export class TermIndex {
  /** A term's bytes, with its id as the value. */
  readonly #dictionary: BTree;
  /** The sort words are the ids of a term and a document. The value is the posting's payload. */
  readonly #postings: BTree;
  /** The number of each term's documents. For an unused id it is the next unused one. */
  #counts = new Column();
  #firstUnused = 0;

  constructor(pages: PageTable) {
    this.#dictionary = new BTree(pages, SORTED_KEYS);
    this.#postings = new BTree(pages, SORTED_KEYS);
  }

  get columnBytes(): number {
    return this.#counts.bytes;
  }

  get termCount(): number {
    return this.#dictionary.size;
  }

  get postingCount(): number {
    return this.#postings.size;
  }

  /** Adds a posting, or replaces its payload. */
  add(term: string, document: number, payload: Uint8Array = NO_BYTES): void {
    const entry = this.#find(term);
    const id = entry.isFound ? this.#idAt(entry) : this.#insertTerm(entry, term);
    const posting = this.#postings.findByWords(id, document);
    if (posting.isFound) return this.#postings.replace(posting, NO_BYTES, payload);
    this.#postings.insert(posting, NO_BYTES, payload);
    this.#counts.set(id, this.countOf(id) + 1);
  }

  #insertTerm(cursor: Cursor, term: string): number {
    const id = this.#firstUnused;
    assert(id < MAX_TERMS, 'Cannot index a term: a field has at most 2^32 in one shard');
    this.#firstUnused = Number.isNaN(this.#counts.get(id)) ? id + 1 : this.#counts.get(id);
    this.#dictionary.insert(cursor, scratchBytes(term), scratchId(id));
    this.#counts.set(id, 0);
    return id;
  }

  /** Removes a posting, if there is one. */
  remove(term: string, document: number): void {
    const id = this.idOf(term);
    if (id === undefined || !this.#postings.remove(this.#postings.findByWords(id, document))) return;
    this.#counts.set(id, this.countOf(id) - 1);
    if (this.countOf(id) > 0) return;
    this.#dictionary.remove(this.#find(term));
    this.#counts.set(id, this.#firstUnused);
    this.#firstUnused = id;
    if (this.termCount === 0) [this.#counts, this.#firstUnused] = [new Column(), 0];
  }

  release(): void {
    this.#dictionary.release();
    this.#postings.release();
  }

  idOf(term: string): number | undefined {
    const entry = this.#find(term);
    return entry.isFound ? this.#idAt(entry) : undefined;
  }

  #idAt(entry: Cursor): number {
    return this.#dictionary.valueAt(entry).readUInt32BE();
  }

  #find(term: string): Cursor {
    return this.#dictionary.find(scratchBytes(term));
  }

  /** The number of documents with the term. */
  countOf(id: number): number {
    return this.#counts.get(id);
  }

  /** Valid until the next change. */
  payloadOf(id: number, document: number): Buffer | undefined {
    const cursor = this.#postings.findByWords(id, document);
    return cursor.isFound ? this.#postings.valueAt(cursor) : undefined;
  }

  /** The terms with this prefix, in order. */
  *terms(prefix: string): Generator<readonly [term: string, id: number], void> {
    for (let position = this.#dictionary.positionOf(this.#find(prefix)); position < this.termCount; position++) {
      const entry = this.#dictionary.at(position);
      const term = this.#dictionary.keyAt(entry).toString('latin1');
      if (!term.startsWith(prefix)) return;
      yield [term, this.#idAt(entry)];
    }
  }

  /** Visits the postings of a term. Payloads are empty unless they are wanted. */
  visit(
    id: number,
    wantsPayloads: boolean,
    pace: Pace,
    each: (document: number, payload: Buffer) => void,
  ): Steps<void> {
    const position = this.#postings.positionOf(this.#postings.findByWords(id));
    return pace.inBlocks(position, position + this.countOf(id), wantsPayloads ? 200 : 30, (from, to) =>
      this.#postings.visit(from, to - from, (leaf, slot) =>
        each(leaf.wordAt(slot, 1), wantsPayloads ? leaf.valueAt(slot) : NO_BYTES),
      ),
    );
  }
}
