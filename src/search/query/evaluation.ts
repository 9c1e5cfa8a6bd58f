import type { Steps } from '../../lib/steps.ts';
import { COST } from '../../lib/time-slices.ts';
import { fail } from '../errors.ts';
import type { IndexContent } from '../index/index-content.ts';
import type { TermIndex } from '../index/term-index.ts';
import type { MemoryAccount } from '../memory-account.ts';
import type { Field } from '../schema/field.ts';
import type { Neighbor } from '../vector/ranking.ts';
import type { VectorIndex } from '../vector/vector-index.ts';
import type { VectorQuery } from '../vector/vector-search.ts';
import { filterIds, IdCollector, type Ids, positionIn } from './ids.ts';
import {
  complement,
  everything,
  intersection,
  type Matcher,
  optional,
  scoredByBest,
  union,
  weighted,
} from './matcher.ts';
import type { QueryOptions } from './options.ts';
import { parseQuery } from './parse-query.ts';
import { inBounds, inCircle } from './range-matcher.ts';
import type { Clause, Knn, Pattern, VectorClause } from './syntax.ts';
import { anyTerm, anyWord, expand } from './term-matcher.ts';

/** An entry of a map of distances. */
const DISTANCE_BYTES = 72;
/** A term in the lists of its matcher. */
const TERM_BYTES = 24;
/** A parsed clause with its matcher. */
const CLAUSE_BYTES = 1_536;
/** The ids of a clause with fewer matches are not worth counting. */
const MIN_COUNTED_IDS = 1_024;

export interface Matches {
  readonly matcher: Matcher;
  readonly ids: Ids;
  /** The relevance of each of `ids`, if it was wanted and is not 1 for all. */
  readonly relevance: Float64Array | undefined;
}

/** One run of a query on the content of an index, which must not change between its steps. */
export class Evaluation {
  readonly knn: Knn | undefined;
  /** For each vector clause that has a name: the distances of its matches. */
  readonly distances = new Map<string, Map<number, number>>();
  /** Why matches may be missing. */
  warning: string | undefined;
  readonly #memory: MemoryAccount;
  readonly #content: IndexContent;
  readonly #options: QueryOptions;
  readonly #filter: Clause;
  readonly #isVisible: ((id: number) => boolean) | undefined;

  /** @param isVisible confines the query to some documents. @throws CommandError */
  constructor(
    content: IndexContent,
    options: QueryOptions,
    isVisible: ((id: number) => boolean) | undefined,
    memory: MemoryAccount,
  ) {
    const parsed = parseQuery(content.schema, options);
    const { filter, knn } = options.rewrite?.(parsed, content) ?? parsed;
    const further = options.filters.map(clauseOf => clauseOf(content.schema));
    this.knn = knn;
    this.#memory = memory;
    this.#content = content;
    this.#options = options;
    this.#filter = further.length === 0 ? filter : { kind: 'and', clauses: [filter, ...further] };
    this.#isVisible = isVisible;
  }

  *run(wantsRelevance: boolean): Steps<Matches> {
    const { knn } = this;
    // As in Redis, its distance comes before those of the filter.
    const nearest = knn && this.#neighbors(knn, (vectors, query) => vectors.nearest(query, knn.k));
    const matcher = yield* this.#bind(this.#filter);
    const ids = yield* this.#select(matcher, nearest);
    this.#memory.hold(ids.byteLength, 'external');
    return { matcher, ids, relevance: wantsRelevance ? yield* this.#relevanceOf(ids, matcher) : undefined };
  }

  *#relevanceOf(ids: Ids, { score }: Matcher): Steps<Float64Array | undefined> {
    const { scorer } = this.#options;
    if (scorer === undefined || (score === undefined && !scorer.scoresAnyQuery)) return undefined;
    this.#memory.hold(Float64Array.BYTES_PER_ELEMENT * ids.length, 'external');
    const relevance = new Float64Array(ids.length);
    if (score === undefined)
      yield* this.#content.pace.inBlocks(0, ids.length, 20, (from, to) => {
        for (let i = from; i < to; i++) relevance[i] = scorer.tf(1, ids[i]!, this.#content);
      });
    else
      yield* score(ids, (id, value) => {
        relevance[positionIn(ids, id)]! += value;
      });
    return relevance;
  }

  *#select(matcher: Matcher, nearest: Matcher | undefined): Steps<Ids> {
    if (nearest === undefined) {
      const ids = yield* matcher.select(undefined);
      return this.#isVisible === undefined ? ids : yield* filterIds(ids, this.#content.pace, 20, this.#isVisible);
    }
    const among = this.#filter.kind === 'all' ? undefined : yield* matcher.select(undefined);
    return yield* nearest.select(among);
  }

  *#bind(clause: Clause): Steps<Matcher> {
    const memory = this.#memory;
    memory.hold(CLAUSE_BYTES);
    const matcher = yield* this.#matcherOf(clause);
    const most = Math.min(matcher.estimate, this.#content.documents.size);
    if (most < MIN_COUNTED_IDS) return matcher;
    return {
      ...matcher,
      *select(among) {
        // A selection has up to two lists of ids, beside those of its parts.
        const bytes = 2 * Uint32Array.BYTES_PER_ELEMENT * (among?.length ?? most);
        memory.hold(bytes, 'external');
        const ids = yield* matcher.select(among);
        memory.hold(-bytes, 'external');
        return ids;
      },
    };
  }

  *#matcherOf(clause: Clause): Steps<Matcher> {
    const content = this.#content;
    if ('field' in clause && clause.kind !== 'missing' && clause.field.flags.has('NOINDEX')) return union(content, []);
    switch (clause.kind) {
      case 'all':
        return everything(content);
      case 'and': {
        const { slop = this.#options.slop, isInOrder = this.#options.isInOrder } = clause;
        return intersection(content, yield* this.#bindAll(clause.clauses), { slop, isInOrder }, this.#memory);
      }
      case 'or': {
        const parts = yield* this.#bindAll(clause.clauses);
        return this.#ofAlternatives(union(content, parts), () => parts);
      }
      case 'not':
        return complement(content, yield* this.#bind(clause.clause));
      case 'optional':
        return optional(content, yield* this.#bind(clause.clause));
      case 'weighted':
        return weighted(yield* this.#bind(clause.clause), clause.weight);
      case 'text':
        return yield* this.#text(clause.pattern, clause.fields);
      case 'tag': {
        const tags = content.tags.get(clause.field)!;
        return anyTerm(content, tags, yield* this.#expand(tags, clause.patterns));
      }
      case 'missing':
        return anyTerm(
          content,
          content.missing,
          yield* this.#expand(content.missing, [{ kind: 'exact', text: clause.field.name }]),
        );
      case 'number':
        return inBounds(content, clause.field, clause.bounds);
      case 'geo':
        return inCircle(content, clause.field, clause.center, clause.radiusM);
      case 'vector-range':
        return this.#neighbors(clause, (vectors, query) => vectors.within(query, clause.radius));
      case 'keys':
        return this.#withKeys(clause.keys);
    }
  }

  /** Of the fields that a query names, only those without `NOSTEM` match by stem. */
  *#text(pattern: Pattern, fields: readonly Field[] | undefined): Steps<Matcher> {
    const forms = this.#formsOf(pattern, fields);
    const stemmed = fields?.filter(({ flags }) => !flags.has('NOSTEM'));
    if (forms.length === 1 || stemmed?.length === fields?.length) return yield* this.#words(forms, fields);
    this.#memory.hold(CLAUSE_BYTES);
    const parts = [yield* this.#words([pattern], fields), yield* this.#words(forms.slice(1), stemmed)];
    return this.#ofAlternatives(union(this.#content, parts), () => parts);
  }

  *#words(patterns: readonly Pattern[], fields: readonly Field[] | undefined): Steps<Matcher> {
    const terms = yield* this.#expand(this.#content.text.terms, patterns);
    const anyOf = (some: readonly number[]): Matcher =>
      anyWord(this.#content, some, fields, this.#options.scorer, this.#memory);
    return this.#ofAlternatives(anyOf(terms), () => terms.values().map(term => anyOf([term])));
  }

  #ofAlternatives(matcher: Matcher, alternatives: () => Iterable<Matcher>): Matcher {
    return this.#options.scorer?.isDisMax ? scoredByBest(this.#content, matcher, alternatives, this.#memory) : matcher;
  }

  *#bindAll(clauses: readonly Clause[]): Steps<readonly Matcher[]> {
    const matchers: Matcher[] = [];
    for (const clause of clauses) matchers.push(yield* this.#bind(clause));
    return matchers;
  }

  #formsOf(pattern: Pattern, fields = this.#content.text.fields): readonly Pattern[] {
    const { isVerbatim, language = this.#content.schema.language } = this.#options;
    if (pattern.kind !== 'word' || isVerbatim || fields.every(({ flags }) => flags.has('NOSTEM'))) return [pattern];
    return this.#content.text.formsOf(pattern.text, language).map(text => ({ kind: 'exact', text }));
  }

  *#expand(index: TermIndex, patterns: readonly Pattern[]): Steps<readonly number[]> {
    const { pace, text } = this.#content;
    const terms: number[] = [];
    const { 'search-min-prefix': minBytes, 'search-max-prefix-expansions': maxTerms } = this.#options.settings;
    for (const pattern of patterns) {
      if (pattern.text.length < minBytes && ['prefix', 'suffix', 'infix'].includes(pattern.kind)) continue;
      const end = terms.length + maxTerms;
      // Redis's dialect 1 does not know empty values.
      const hidden = pattern.kind === 'fuzzy' && this.#options.dialect === 1 ? index.idOf('') : undefined;
      yield* expand(index, pattern, pace, index === text.terms, term => {
        if (term === hidden) return;
        if (terms.length === end) {
          this.warning = 'Max prefix expansions limit was reached';
          return;
        }
        this.#memory.hold(TERM_BYTES);
        terms.push(term);
      });
    }
    return terms;
  }

  #withKeys(keys: readonly string[]): Matcher {
    const { documents, pace } = this.#content;
    return {
      estimate: keys.length,
      *select(among) {
        const found = new IdCollector(documents.idLimit);
        for (const key of keys) {
          const id = documents.idOf(key);
          if (id !== undefined && (among === undefined || positionIn(among, id) >= 0)) found.add(id);
          if (pace.spend(COST.lookup)) yield;
        }
        return yield* found.finish(pace);
      },
    };
  }

  #neighbors(
    clause: VectorClause,
    search: (vectors: VectorIndex, query: VectorQuery) => Steps<readonly Neighbor[]>,
  ): Matcher {
    const { documents, pace, schema, vectors } = this.#content;
    const memory = this.#memory;
    const accepts = this.#isVisible ?? (() => true);
    const distances = new Map<number, number>();
    if (clause.as !== undefined) {
      if (schema.field(clause.as) !== undefined) fail(`Property \`${clause.as}\` already exists in schema`);
      if (this.distances.has(clause.as)) fail(`Property \`${clause.as}\` specified more than once`);
      this.distances.set(clause.as, distances);
    }
    return {
      // Distances cost more than any other test, so they are computed last.
      estimate: Number.MAX_SAFE_INTEGER,
      *select(among) {
        const found = new IdCollector(documents.idLimit);
        const neighbors = yield* search(vectors.get(clause.field)!, { ...clause, among, accepts, memory });
        memory.hold(DISTANCE_BYTES * neighbors.length);
        yield* pace.inBlocks(0, neighbors.length, 100, (from, to) => {
          for (const { id, distance } of neighbors.slice(from, to)) {
            found.add(id);
            distances.set(id, distance);
          }
        });
        return yield* found.finish(pace);
      },
    };
  }
}
