import { assert } from '../../lib/assert.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import type { Pace } from '../../lib/time-slices.ts';
import { BTree } from '../../types/collections/btree/btree.ts';
import { firstWordOfKey, secondWordOfKey } from '../../types/collections/btree/key-words.ts';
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
    const id = this.idOf(term) ?? this.#insertTerm(term);
    if (this.has(id, document)) return this.#postings.replace(NO_BYTES, payload);
    this.#postings.insert(NO_BYTES, payload, id, document);
    this.#counts.set(id, this.countOf(id) + 1);
  }

  /** The dictionary's cursor must be at the term's place. */
  #insertTerm(term: string): number {
    const id = this.#firstUnused;
    assert(id < MAX_TERMS, 'Cannot index a term: a field has at most 2^32 in one shard');
    this.#firstUnused = Number.isNaN(this.#counts.get(id)) ? id + 1 : this.#counts.get(id);
    const key = scratchBytes(term);
    this.#dictionary.insert(key, scratchId(id), firstWordOfKey(key), secondWordOfKey(key));
    this.#counts.set(id, 0);
    return id;
  }

  /** Removes a posting, if there is one. */
  remove(term: string, document: number): void {
    const id = this.idOf(term);
    if (id === undefined || !this.has(id, document)) return;
    this.#postings.remove();
    this.#counts.set(id, this.countOf(id) - 1);
    if (this.countOf(id) > 0) return;
    this.#seek(term);
    this.#dictionary.remove();
    this.#counts.set(id, this.#firstUnused);
    this.#firstUnused = id;
    if (this.termCount === 0) [this.#counts, this.#firstUnused] = [new Column(), 0];
  }

  release(): void {
    this.#dictionary.release();
    this.#postings.release();
  }

  idOf(term: string): number | undefined {
    return this.#seek(term) ? this.#dictionary.value.readUInt32BE() : undefined;
  }

  #seek(term: string): boolean {
    const key = scratchBytes(term);
    return this.#dictionary.find(firstWordOfKey(key), secondWordOfKey(key), key);
  }

  /** The number of documents with the term. */
  countOf(id: number): number {
    return this.#counts.get(id);
  }

  has(id: number, document: number): boolean {
    return this.#postings.find(id, document, NO_BYTES);
  }

  /** Valid until the next change. */
  payloadOf(id: number, document: number): Buffer | undefined {
    return this.has(id, document) ? this.#postings.value : undefined;
  }

  /** The terms with this prefix, in order. */
  *terms(prefix: string): Generator<readonly [term: string, id: number], void> {
    this.#seek(prefix);
    for (let { position } = this.#dictionary; position < this.termCount; position++) {
      this.#dictionary.seek(position);
      const term = this.#dictionary.key.toString('latin1');
      if (!term.startsWith(prefix)) return;
      yield [term, this.#dictionary.value.readUInt32BE()];
    }
  }

  /** Visits the postings of a term. Payloads are empty unless they are wanted. */
  visit(
    id: number,
    wantsPayloads: boolean,
    pace: Pace,
    each: (document: number, payload: Buffer) => void,
  ): Steps<void> {
    this.has(id, 0);
    const { position } = this.#postings;
    return pace.inBlocks(position, position + this.countOf(id), wantsPayloads ? 200 : 30, (from, to) =>
      this.#postings.visit(from, to - from, (leaf, slot) =>
        each(leaf.wordAt(slot, 1), wantsPayloads ? leaf.valueAt(slot) : NO_BYTES),
      ),
    );
  }
}
