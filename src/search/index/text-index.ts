import { ByteReader, readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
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

/** How far a text reaches: the position after its last word, and the total weight of its words. */
interface Extent {
  readonly position: number;
  readonly weight: number;
}

const START: Extent = { position: 0, weight: 0 };

/** Weights and lengths are whole numbers, which add up to the same total in any order, and so on all replicas. */
const UNITS_PER_WEIGHT = 1e6;

const NO_TERMS: Batch = new Map();

const out = new ByteWriter();
const input = new ByteReader();

/** Visits the occurrences in a posting's payload. Each is the position of a field, and the distance from the last. */
export function visitOccurrences(payload: Buffer, each: (field: number, position: number) => void): void {
  input.open(payload);
  for (let position = 0; input.remaining > 0;) {
    const field = input.varint();
    position += input.varint();
    each(field, position);
  }
}

/** Like `visitOccurrences`, in time slices. It works on a copy of the payload. */
export function* visitOccurrencesInSlices(
  payload: Buffer,
  pace: Pace,
  each: (field: number, position: number) => void,
): Steps<void> {
  const own = readerOf(Buffer.from(payload));
  for (let position = 0; own.remaining > 0;) {
    const field = own.varint();
    position += own.varint();
    each(field, position);
    if (pace.spend(50)) yield;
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
  /** Each document's `Extent`. */
  readonly #endPositions = new Column();
  readonly #endWeights = new Column();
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

  /** Those with a number for each document. */
  get columns(): readonly Column[] {
    return [this.lengths, this.maxFrequencies, this.#endPositions, this.#endWeights];
  }

  *update(id: number, before: DocumentRecord, after: DocumentRecord): Steps<void> {
    const kept = this.#keptValues(before, after);
    const oldMaxFrequency = this.maxFrequencies.get(id);
    if (before[2].length > 0) this.totalLength -= this.lengths.get(id);
    if (kept === 0) yield* this.#replaceAll(id, before, after);
    else {
      const maxTruncated = yield* this.#replaceTail(id, before, after, kept);
      const maxOfTail = this.maxFrequencies.get(id);
      // If the most frequent term has become rarer, only the whole text tells which one follows it.
      if (maxTruncated === oldMaxFrequency && maxOfTail < oldMaxFrequency) yield* this.#replaceAll(id, after, after);
      else this.maxFrequencies.set(id, Math.max(maxOfTail, oldMaxFrequency));
    }
    this.totalLength += this.lengths.get(id);
  }

  /** How many values at the start are unchanged, as after an append; 0 unless they are most of the old text. */
  #keptValues([, oldLanguage, old]: DocumentRecord, [, language, values]: DocumentRecord): number {
    if (oldLanguage !== language) return 0;
    let [count, balance, isSame] = [0, 0, true];
    for (const { position } of this.fields) {
      const [before, after] = [(old[position] ?? []) as readonly string[], values[position] ?? []];
      for (const [i, text] of before.entries()) {
        isSame &&= text === after[i];
        count += Number(isSame);
        balance += isSame ? text.length : -text.length;
      }
      isSame &&= before.length === after.length;
    }
    return balance > 0 ? count : 0;
  }

  /** Postings that a short document keeps are left alone. Those of a long one are all replaced. */
  *#replaceAll(id: number, before: DocumentRecord, after: DocumentRecord): Steps<void> {
    let old = NO_TERMS;
    if (before[2].length > 0)
      yield* this.#analyze(before, 0, START, (batch, isFirst, isLast) => {
        if (!isFirst || !isLast) return this.#remove(id, batch, NO_TERMS);
        old = batch;
        return [];
      });
    this.maxFrequencies.set(id, 0);
    const post = (batch: Batch, isFirst: boolean): Steps<void> => this.#post(id, batch, isFirst ? old : undefined);
    this.#setEnd(id, yield* this.#analyze(after, 0, START, post));
  }

  /**
   * Replaces the values after the first `kept`. `maxFrequencies` then covers only the terms of the new ones.
   *
   * @returns the highest frequency that a term of the old ones had.
   */
  *#replaceTail(id: number, before: DocumentRecord, after: DocumentRecord, kept: number): Steps<number> {
    const truncated = { maxFrequency: 0 };
    const tail = yield* this.#analyze(before, kept, START, batch => this.#truncate(id, batch, truncated));
    const head = {
      position: this.#endPositions.get(id) - tail.position,
      weight: this.#endWeights.get(id) - tail.weight,
    };
    this.maxFrequencies.set(id, 0);
    this.#setEnd(id, yield* this.#analyze(after, kept, head, batch => this.#post(id, batch, undefined)));
    return truncated.maxFrequency;
  }

  /** Removes as many occurrences from the end of each posting as the batch has. */
  *#truncate(id: number, batch: Batch, seen: { maxFrequency: number }): Steps<void> {
    for (const [term, { length }] of batch) {
      const list: number[] = [];
      visitOccurrences(this.terms.payloadOf(this.terms.idOf(term)!, id)!, (field, position) =>
        list.push(field, position),
      );
      seen.maxFrequency = Math.max(seen.maxFrequency, this.#encode(undefined, list));
      list.length -= length;
      this.#encode(undefined, list);
      if (list.length === 0) this.terms.remove(term, id);
      else this.terms.add(term, id, out.view());
      if (this.#pace.spend(3 * COST.lookup + 20 * list.length)) yield;
    }
  }

  #setEnd(id: number, { position, weight }: Extent): void {
    this.#endPositions.set(id, position);
    this.#endWeights.set(id, weight);
    this.lengths.set(id, Math.ceil(weight / UNITS_PER_WEIGHT));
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

  /**
   * @param skipped the number of values to leave out, which reach up to `start`.
   * @param each returns the steps that handle a batch.
   */
  *#analyze(
    [, language, values]: DocumentRecord,
    skipped: number,
    start: Extent,
    each: (batch: Batch, isFirst: boolean, isLast: boolean) => Iterable<void, void, void>,
  ): Steps<Extent> {
    let batch = new Map<string, number[]>();
    let { position, weight } = start;
    let [seen, words, batches] = [0, 0, 0];
    for (const field of this.fields) {
      const add = (term: string): number => batch.getOrInsertComputed(term, () => []).push(field.position, position);
      for (const [i, text] of ((values[field.position] ?? []) as readonly string[]).entries()) {
        if (seen++ < skipped) continue;
        position += i === 0 ? 1 : VALUE_DISTANCE - 1;
        if (text === '' && field.flags.has('INDEXEMPTY')) add('');
        for (const word of wordsOf(text)) {
          if (this.#pace.spend(COST.lookup)) yield;
          if (this.#schema.stopWords.has(word)) continue;
          const stem = field.flags.has('NOSTEM') ? word : stemOf(word, language, this.#stemmer);
          add(word);
          if (stem !== word) add(STEM_MARK + stem);
          position++;
          weight += Math.round(field.weight * UNITS_PER_WEIGHT);
          if (++words < MAX_BATCH_WORDS && batch.size < MAX_BATCH_TERMS) continue;
          yield* each(batch, batches++ === 0, false);
          [batch, words] = [new Map(), 0];
        }
      }
    }
    yield* each(batch, batches === 0, true);
    return { position, weight };
  }

  /** The terms that match a query's word: itself, its stem, and the words that have that stem. */
  formsOf(word: string, language: string): readonly string[] {
    const stem = stemOf(word, language, this.#stemmer, 1);
    return [word, STEM_MARK + stem, ...(stem === word ? [] : [stem])];
  }
}
