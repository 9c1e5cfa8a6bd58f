import type { PageTable } from '../../data/collections/pages/page-table.ts';
import { ByteReader } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { getOrCreate } from '../../lib/get-or-create.ts';
import type { Steps } from '../../lib/steps.ts';
import { LOOKUP_NS, type Pace } from '../pace.ts';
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

  *update(id: number, before: DocumentRecord, after: DocumentRecord): Steps<void> {
    const old = yield* this.#analyze(before);
    const { occurrences, length } = yield* this.#analyze(after);
    this.totalLength += length - old.length;
    this.lengths.set(id, length);
    for (const term of old.occurrences.keys()) {
      if (!occurrences.has(term)) this.terms.remove(term, id);
      if (this.#pace.spend(2 * LOOKUP_NS)) yield;
    }
    let maxFrequency = 0;
    for (const [term, list] of occurrences) {
      let frequency = 0;
      out.reset();
      for (let i = 0; i < list.length; i += 2) {
        frequency += this.#schema.fields[list[i]!]!.weight;
        out.varint(list[i]!);
        out.varint(list[i + 1]! - (i === 0 ? 0 : list[i - 1]!));
      }
      maxFrequency = Math.max(maxFrequency, frequency);
      if (!areSame(old.occurrences.get(term), list)) this.terms.add(term, id, out.view());
      if (this.#pace.spend(3 * LOOKUP_NS)) yield;
    }
    this.maxFrequencies.set(id, maxFrequency);
  }

  /** @returns for each term, the field and the position of each occurrence. */
  *#analyze([, language, values]: DocumentRecord): Steps<{ occurrences: Map<string, number[]>; length: number }> {
    const occurrences = new Map<string, number[]>();
    let [position, length] = [0, 0];
    for (const field of this.fields) {
      const add = (term: string): number => getOrCreate(occurrences, term, () => []).push(field.position, position);
      for (const [i, text] of ((values[field.position] ?? []) as readonly string[]).entries()) {
        position += i === 0 ? 1 : VALUE_DISTANCE - 1;
        if (text === '' && field.flags.has('INDEXEMPTY')) add('');
        for (const word of wordsOf(text)) {
          if (this.#pace.spend(LOOKUP_NS)) yield;
          if (this.#schema.stopWords.has(word)) continue;
          const stem = field.flags.has('NOSTEM') ? word : stemOf(word, language, this.#stemmer);
          add(word);
          if (stem !== word) add(STEM_MARK + stem);
          position++;
          length += field.weight;
        }
      }
    }
    // Whole numbers add up to the same total in any order, and so on all replicas.
    return { occurrences, length: Math.ceil(length) };
  }

  /** The terms that match a query's word: itself, its stem, and the words that have that stem. */
  formsOf(word: string, language: string): readonly string[] {
    const stem = stemOf(word, language, this.#stemmer, 1);
    return [word, STEM_MARK + stem, ...(stem === word ? [] : [stem])];
  }
}
