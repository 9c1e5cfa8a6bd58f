import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import { COST } from '../../lib/time-slices.ts';
import type { IndexContent } from '../index/index-content.ts';
import { visitOccurrencesInSlices } from '../index/text-index.ts';
import type { MemoryAccount } from '../memory-account.ts';
import type { Field } from '../schema/field.ts';
import { endOfWord, wordsOf } from '../text/words.ts';

/** An indexed word of a text. */
export interface Word {
  readonly start: number;
  readonly end: number;
  /** The number of indexed words before it. */
  readonly ordinal: number;
}

export interface Match extends Word {
  readonly term: number;
}

const BEGINNING = { start: 0, ordinal: 0 };

/**
 * A field of a result, and where the query's terms are in it. The postings say which words match, so stems, prefixes and
 * languages need no second look. The index has no byte offsets: those come from splitting the text again.
 *
 * In the streams of this class, undefined marks the end of a step.
 */
export class MatchedText {
  readonly text: string;
  readonly #content: IndexContent;
  readonly #memory: MemoryAccount;
  /** For each word up to the last match: 1 + its term, or 0. */
  #marks = new Uint32Array(0);

  constructor(text: string, content: IndexContent, memory: MemoryAccount) {
    this.text = text;
    this.#content = content;
    this.#memory = memory;
  }

  get hasMatches(): boolean {
    return this.#marks.length > 0;
  }

  /** The external memory that `locate` has taken. The caller gives it back. */
  get bytes(): number {
    return this.#marks.buffer.byteLength;
  }

  /** Call this once, if the text is the document's value of an indexed field. */
  *locate(id: number, field: Field, terms: Iterable<number>): Steps<void> {
    const base = yield* this.#firstPosition(id, field);
    const maxWords = 1 + (this.text.length >> 1);
    this.#memory.hold(Uint32Array.BYTES_PER_ELEMENT * maxWords, 'external');
    const marks = new Uint32Array(maxWords);
    let count = 0;
    for (const term of terms)
      yield* this.#visit(term, id, field, position => {
        marks[position - base] ||= 1 + term;
        count = Math.max(count, position - base + 1);
      });
    this.#marks = marks.subarray(0, count);
  }

  /** @param from the first word to consider. @param last the ordinal of the last one. */
  *matches(from = BEGINNING, last = this.#marks.length - 1): Generator<Match | undefined, void> {
    for (const word of this.#words(from)) {
      if (word === undefined) yield;
      else if (word.ordinal > last) return;
      else if (this.#marks[word.ordinal]) yield { ...word, term: this.#marks[word.ordinal]! - 1 };
    }
  }

  /** Positions continue from one field to the next. A field starts at the first occurrence of its first word. */
  *#firstPosition(id: number, field: Field): Steps<number> {
    let first = Number.POSITIVE_INFINITY;
    for (const word of this.#words(BEGINNING)) {
      if (word === undefined) {
        yield;
        continue;
      }
      const term = this.#content.text.terms.idOf(this.#termText(word.start, word.end) ?? '');
      if (term !== undefined)
        yield* this.#visit(term, id, field, position => {
          first = Math.min(first, position);
        });
      break;
    }
    return first;
  }

  *#visit(term: number, id: number, field: Field, each: (position: number) => void): Steps<void> {
    const payload = this.#content.text.terms.payloadOf(term, id) ?? NO_BYTES;
    const { pace } = this.#content;
    this.#memory.hold(payload.length, 'external');
    yield* visitOccurrencesInSlices(payload, pace, (inField, position) => inField === field.position && each(position));
    this.#memory.hold(-payload.length, 'external');
    if (pace.spend(COST.lookup)) yield;
  }

  *#words({ start, ordinal }: typeof BEGINNING): Generator<Word | undefined, void> {
    const { schema, pace } = this.#content;
    // With `INDEXEMPTY`, an empty value is a word.
    if (this.text === '') yield { start, end: start, ordinal };
    while (start < this.text.length) {
      const end = endOfWord(this.text, start);
      const word = end > start ? this.#termText(start, end) : undefined;
      if (word !== undefined && !schema.stopWords.has(word)) yield { start, end, ordinal: ordinal++ };
      if (pace.spend(COST.lookup + 10 * (end - start))) yield;
      start = end + 1;
    }
  }

  #termText(start: number, end: number): string | undefined {
    const [word] = wordsOf(this.text.slice(start, end));
    return word;
  }
}
