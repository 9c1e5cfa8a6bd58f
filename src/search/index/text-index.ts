import { ByteReader } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { getOrCreate } from '../../lib/get-or-create.ts';
import type { Steps } from '../../lib/steps.ts';
import { COST, type Pace } from '../../lib/time-slices.ts';
import type { PageTable } from '../../types/collections/pages/page-table.ts';
import type { Field } from '../schema/field.ts';
import type { Schema } from '../schema/schema.ts';
import { STEM_MARK, type Stemmer, stemOf } from '../text/stems.ts';
import { wordsOf } from '../text/words.ts';
import { areSame } from '../value.ts';
import { Column } from './column.ts';
import type { DocumentRecord } from './document-table.ts';
import { TermIndex } from './term-index.ts';

/** The distance between two values of a field, as in Redis. Two fields are one word apart, so that no phrase spans them. */
const VALUE_DISTANCE = 100;

/** A long document is indexed in batches of at most this size, which bounds the heap that it needs. */
const MAX_BATCH_TERMS = 1 << 14;
const MAX_BATCH_WORDS = 1 << 17;

/** For each term, the field and the position of each occurrence. */
type Batch = ReadonlyMap<string, readonly number[]>;

const NO_TERMS: Batch = new Map();

const out = new ByteWriter();
const input = new ByteReader();

/** Visits the occurrences in a posting's payload. Each is the position of a field, and the distance from the last. */
export function visitOccurrences(payload: Buffer, each: (field: number, position: number) => void): void {
  input.open(payload);
  for (let position = 0; input.remaining > 0; ) {
    const field = input.varint();
    position += input.varint();
    each(field, position);
  }
}

/** The words of all `TEXT` fields of an index, and the stems that differ from them. */
export class TextIndex {
  readonly terms: TermIndex;
  readonly fields: readonly Field[];
  /** The number of words in each document and in all of them, weighted by their fields. */
  readonly lengths = new Column();
  totalLength = 0;
  /** The weighted frequency of each document's most frequent term. */
  readonly maxFrequencies = new Column();
  readonly #schema: Schema;
  readonly #stemmer: Stemmer;
  readonly #pace: Pace;

  constructor(schema: Schema, pages: PageTable, stemmer: Stemmer, pace: Pace) {
    this.terms = new TermIndex(pages);
    this.fields = schema.fields.filter(({ type, flags }) => type === 'TEXT' && !flags.has('NOINDEX'));
    this.#schema = schema;
    this.#stemmer = stemmer;
    this.#pace = pace;
  }

  /** Postings that a short document keeps are left alone. Those of a long one are all replaced. */
  *update(id: number, before: DocumentRecord, after: DocumentRecord): Steps<void> {
    const old = before[2].length === 0 ? NO_TERMS : yield* this.#retract(id, before);
    this.maxFrequencies.set(id, 0);
    const length = yield* this.#analyze(after, (batch, isFirst) => this.#post(id, batch, isFirst ? old : undefined));
    this.totalLength += length;
    this.lengths.set(id, length);
  }

  /** Subtracts a document's length. @returns its postings if they are one batch; otherwise it removes them. */
  *#retract(id: number, record: DocumentRecord): Steps<Batch> {
    let remaining = NO_TERMS;
    this.totalLength -= yield* this.#analyze(record, (batch, isFirst, isLast) => {
      if (!isFirst || !isLast) return this.#remove(id, batch, NO_TERMS);
      remaining = batch;
      return [];
    });
    return remaining;
  }

  *#remove(id: number, batch: Batch, kept: Batch): Steps<void> {
    for (const term of batch.keys()) {
      if (!kept.has(term)) this.terms.remove(term, id);
      if (this.#pace.spend(2 * COST.lookup)) yield;
    }
  }

  /** @param replaced the document's current postings; undefined to append to them. */
  *#post(id: number, batch: Batch, replaced: Batch | undefined): Steps<void> {
    if (replaced?.size) yield* this.#remove(id, replaced, batch);
    let maxFrequency = this.maxFrequencies.get(id);
    for (const [term, list] of batch) {
      const termId = replaced === undefined ? this.terms.idOf(term) : undefined;
      const earlier = termId === undefined ? undefined : this.terms.payloadOf(termId, id);
      maxFrequency = Math.max(maxFrequency, this.#encode(earlier, list));
      if (!areSame(replaced?.get(term), list)) this.terms.add(term, id, out.view());
      if (this.#pace.spend(3 * COST.lookup + 5 * out.length)) yield;
    }
    this.maxFrequencies.set(id, maxFrequency);
  }

  /** Writes a payload to `out`, with the occurrences of an earlier one and of a list. @returns their weighted number. */
  #encode(earlier: Buffer | undefined, list: readonly number[]): number {
    const { fields } = this.#schema;
    let frequency = 0;
    let last = 0;
    out.reset();
    if (earlier !== undefined) {
      out.raw(earlier);
      visitOccurrences(earlier, (field, position) => {
        frequency += fields[field]!.weight;
        last = position;
      });
    }
    for (let i = 0; i < list.length; i += 2) {
      frequency += fields[list[i]!]!.weight;
      out.varint(list[i]!);
      out.varint(list[i + 1]! - last);
      last = list[i + 1]!;
    }
    return frequency;
  }

  /** @param each returns the steps that handle a batch. @returns the weighted number of words. */
  *#analyze(
    [, language, values]: DocumentRecord,
    each: (batch: Batch, isFirst: boolean, isLast: boolean) => Iterable<void, void, void>,
  ): Steps<number> {
    let batch = new Map<string, number[]>();
    let [position, length, words, batches] = [0, 0, 0, 0];
    for (const field of this.fields) {
      const add = (term: string): number => getOrCreate(batch, term, () => []).push(field.position, position);
      for (const [i, text] of ((values[field.position] ?? []) as readonly string[]).entries()) {
        position += i === 0 ? 1 : VALUE_DISTANCE - 1;
        if (text === '' && field.flags.has('INDEXEMPTY')) add('');
        for (const word of wordsOf(text)) {
          if (this.#pace.spend(COST.lookup)) yield;
          if (this.#schema.stopWords.has(word)) continue;
          const stem = field.flags.has('NOSTEM') ? word : stemOf(word, language, this.#stemmer);
          add(word);
          if (stem !== word) add(STEM_MARK + stem);
          position++;
          length += field.weight;
          if (++words < MAX_BATCH_WORDS && batch.size < MAX_BATCH_TERMS) continue;
          yield* each(batch, batches++ === 0, false);
          [batch, words] = [new Map(), 0];
        }
      }
    }
    yield* each(batch, batches === 0, true);
    // Whole numbers add up to the same total in any order, and so on all replicas.
    return Math.ceil(length);
  }

  /** The terms that match a query's word: itself, its stem, and the words that have that stem. */
  formsOf(word: string, language: string): readonly string[] {
    const stem = stemOf(word, language, this.#stemmer, 1);
    return [word, STEM_MARK + stem, ...(stem === word ? [] : [stem])];
  }
}
