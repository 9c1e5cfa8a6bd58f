import { AggregateRequest, SCORE_PROPERTY } from '../aggregate/aggregate-request.ts';
import { Arguments } from '../arguments.ts';
import type { Projected, Projection } from '../documents/content.ts';
import { fail } from '../errors.ts';
import type { IndexContent } from '../index/index-content.ts';
import { QueryOptions, type Retrieval } from '../query/options.ts';
import type { Clause, ParsedQuery } from '../query/syntax.ts';
import { splitSettings } from '../query-settings.ts';
import type { Schema } from '../schema/schema.ts';
import type { Combination } from './combination.ts';
import { rejectDialect, rejectIn } from './counted-options.ts';
import { DISTANCE, Similarity } from './similarity.ts';
import { Tail } from './tail.ts';

/** The parsed arguments of `FT.HYBRID`: two subqueries, how their hits are combined, and an aggregation of the result. */
export class HybridRequest {
  /** Those of the text subquery. Its parameters and time limit are those of the whole command. */
  readonly options: QueryOptions;
  readonly text: Retrieval;
  readonly vector: Retrieval;
  readonly textScoreAs: string | undefined;
  readonly similarity: Similarity;
  readonly combination: Combination;
  readonly loaded: readonly Projected[];
  readonly aggregation: AggregateRequest;
  /** The names from `YIELD_SCORE_AS`. */
  readonly #scoreNames: readonly string[];

  /** @throws CommandError */
  constructor(command: readonly string[]) {
    const [given, settings] = splitSettings(command);
    const args = new Arguments(given, 2);
    args.accept('2');
    if (!args.accept('SEARCH')) fail('SEARCH keyword is required: FT.HYBRID currently supports only two subqueries');
    this.options = new QueryOptions(args.text(), settings);
    this.textScoreAs = parseTextOptions(args, this.options);
    this.similarity = new Similarity(args);
    const tail = new Tail(args, settings['search-max-search-results']);
    this.combination = tail.combination;
    this.loaded = tail.loaded;
    this.aggregation = new AggregateRequest(['ft.aggregate', given[1]!, '*', ...tail.options]);
    this.#scoreNames = [this.textScoreAs, this.similarity.as, this.combination.as].filter(name => name !== undefined);
    for (const [i, name] of this.#scoreNames.entries())
      if (this.#scoreNames.indexOf(name) < i)
        fail(`Could not create score alias, name already exists in query, score alias: ${name}`);

    this.text = this.#subquery(this.options, parsed => withoutVectors(parsed, 'SEARCH'));
    this.vector = {
      ...this.#subquery(new QueryOptions(this.similarity.filter, settings), this.#vectorQuery),
      sortBy: { name: DISTANCE, isDescending: false },
      hasScores: false,
      metricIn: schema => this.similarity.fieldIn(schema).vector!.metric,
    };
  }

  #subquery(options: QueryOptions, rewrite: QueryOptions['rewrite']): Retrieval {
    const { parameters, maxWaitMs } = this.aggregation.options;
    for (const [name, value] of parameters) options.parameters.set(name, value);
    if (maxWaitMs !== undefined) options.limitTime(maxWaitMs);
    options.dialect = Math.max(2, options.dialect);
    options.rewrite = rewrite;
    const limit = this.combination.window;
    return { options, sortBy: undefined, isRanked: true, hasScores: true, offset: 0, limit, project: this.#project };
  }

  readonly #vectorQuery = (parsed: ParsedQuery, content: IndexContent): ParsedQuery => {
    const { filter } = withoutVectors(parsed, 'VSIM FILTER');
    if (contains(filter, 'weighted')) fail('Weight attributes are not allowed in FT.HYBRID VSIM FILTER');
    return this.similarity.query(filter, content, this.options.parameters, this.combination.window);
  };

  /** Shards load all that the aggregation reads, except for the scores. */
  readonly #project = (schema: Schema): Projection => {
    const projection = this.aggregation.project(schema, this.#scoreNames);
    const isStored = ({ source }: Projected): boolean =>
      source !== SCORE_PROPERTY && !this.#scoreNames.includes(source);
    return { ...projection, fields: projection.fields.filter(isStored), hasAllMatches: this.options.dialect > 2 };
  };
}

/** Reads up to `VSIM`. @returns the name of the score. */
function parseTextOptions(args: Arguments, options: QueryOptions): string | undefined {
  let as: string | undefined;
  while (!args.accept('VSIM')) {
    if (!args.hasMore) fail('VSIM argument is required');
    rejectDialect(args);
    if (args.accept('SCORER')) options.parse('SCORER', args);
    else as = args.accept('YIELD_SCORE_AS') ? args.text() : rejectIn('SEARCH', args);
  }
  return as;
}

function withoutVectors(parsed: ParsedQuery, clause: string): ParsedQuery {
  if (parsed.knn === undefined && !contains(parsed.filter, 'vector-range')) return parsed;
  return fail(`Vector expressions are not allowed in FT.HYBRID ${clause}`);
}

function contains(clause: Clause, kind: Clause['kind']): boolean {
  if (clause.kind === kind) return true;
  if ('clauses' in clause) return clause.clauses.some(each => contains(each, kind));
  return 'clause' in clause && contains(clause.clause, kind);
}
