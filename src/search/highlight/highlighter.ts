import type { Steps } from '../../lib/steps.ts';
import { COST } from '../../lib/time-slices.ts';
import type { Projection } from '../documents/content.ts';
import { fail } from '../errors.ts';
import type { IndexContent } from '../index/index-content.ts';
import type { MemoryAccount } from '../memory-account.ts';
import type { Matcher } from '../query/matcher.ts';
import { SCORERS } from '../query/scorers.ts';
import { PAYLOAD } from '../query/search-request.ts';
import type { Field } from '../schema/field.ts';
import { MAP_ENTRY_BYTES, type Row } from '../value.ts';
import type { Markup, Style } from './markup.ts';
import { MatchedText } from './matched-text.ts';
import { Summarizer } from './summarizer.ts';
import { TextBuilder } from './text-builder.ts';

/** Applies `HIGHLIGHT` and `SUMMARIZE` to the results of a shard. */
export class Highlighter {
  readonly #markup: Markup;
  readonly #content: IndexContent;
  readonly #matcher: Matcher;
  readonly #memory: MemoryAccount;
  /** The indexed `TEXT` fields, by their names in a row. */
  readonly #fields: Map<string, Field | undefined>;
  /** As in Redis, a search that names fields in `FIELDS` but has no `RETURN` changes no others. */
  readonly #changesOnlyNamed: boolean;
  /** Held for the current result. */
  #heapBytes = 0;

  /** @throws CommandError */
  constructor(markup: Markup, projection: Projection, content: IndexContent, matcher: Matcher, memory: MemoryAccount) {
    const { schema, text } = content;
    if (schema.isJson) fail('HIGHLIGHT/SUMMARIZE is not supported with JSON indexes');
    if (schema.flags.has('NOOFFSETS') || schema.flags.has('NOHL'))
      fail('Cannot use HIGHLIGHT/SUMMARIZE because NOOFFSETS or NOHL was specified at index level');
    this.#markup = markup;
    this.#content = content;
    this.#matcher = matcher;
    this.#memory = memory;
    this.#changesOnlyNamed = projection.hasAll && markup.byField.size > 0;
    const byIdentifier = new Map(text.fields.map(field => [field.identifier, field]));
    this.#fields = new Map(byIdentifier);
    for (const { source, as } of projection.fields)
      this.#fields.set(as, byIdentifier.get(schema.field(source)?.identifier ?? source));
    for (const name of markup.byField.keys())
      if (
        projection.hasAll
          ? !schema.field(name)
          : this.#fields.has(name) && !schema.field(name) && !this.#fields.get(name)
      )
        fail(`No such property \`${name}\`: it is not in schema`);
  }

  /** Changes the row of a document that the query matches. */
  *apply(id: number, row: Row): Steps<void> {
    this.#memory.hold(-this.#heapBytes);
    const { heapBytes } = this.#memory;
    const weights = new Map<number, number>();
    yield* this.#findTerms(this.#matcher, id, weights);
    for (const [name, text] of row) {
      const field = this.#fields.get(name);
      const style = this.#styleOf(name);
      if (this.#content.pace.spend(COST.lookup)) yield;
      if (style === undefined || typeof text !== 'string') continue;
      const matched = new MatchedText(text, this.#content, this.#memory);
      if (field !== undefined) yield* matched.locate(id, field, weights.keys());
      row.set(name, yield* this.#styled(matched, style, weights));
      this.#memory.hold(-matched.bytes, 'external');
    }
    this.#heapBytes = this.#memory.heapBytes - heapBytes;
  }

  #styleOf(name: string): Style | undefined {
    if (name === PAYLOAD || (this.#changesOnlyNamed && !this.#markup.byField.has(name))) return undefined;
    return this.#markup.styleOf(name);
  }

  /** Collects the document's terms in the clauses that it matches. A rarer term has a higher weight. */
  *#findTerms({ parts = [], terms = [] }: Matcher, id: number, weights: Map<number, number>): Steps<void> {
    const { documents, pace, text } = this.#content;
    for (const part of parts)
      if ((part.parts ?? part.terms) && (yield* part.select(Uint32Array.of(id))).length > 0)
        yield* this.#findTerms(part, id, weights);
    for (const term of terms) {
      if (text.terms.payloadOf(term, id) !== undefined) {
        this.#memory.hold(2 * MAP_ENTRY_BYTES);
        weights.set(term, SCORERS.TFIDF!.idf(documents.size, text.terms.countOf(term)));
      }
      if (pace.spend(COST.lookup)) yield;
    }
  }

  *#styled(matched: MatchedText, { tags, summary }: Style, weights: ReadonlyMap<number, number>): Steps<string> {
    const { text, hasMatches } = matched;
    if (!hasMatches && tags !== undefined) return text;
    if (summary !== undefined) {
      const summarizer = new Summarizer(summary, this.#memory, this.#content.pace);
      return yield* hasMatches ? summarizer.fragmentsOf(matched, weights, tags) : summarizer.beginningOf(text);
    }
    const out = new TextBuilder(this.#memory, this.#content.pace, false);
    yield* out.addTagged(text, 0, text.length, matched.matches(), tags!);
    return out.finish();
  }
}
