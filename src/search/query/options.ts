import { DEFAULT_SEARCH_SETTINGS, SCORER_NAMES, type SearchSettings } from '../../protocol/redis/search-settings.ts';
import { type Arguments, parseCount } from '../arguments.ts';
import type { Projected, Projection } from '../documents/content.ts';
import { fail, unsupported } from '../errors.ts';
import type { Markup } from '../highlight/markup.ts';
import type { IndexContent } from '../index/index-content.ts';
import type { Schema } from '../schema/schema.ts';
import { parseLanguage } from '../text/stems.ts';
import type { VectorSpec } from '../vector/vector-spec.ts';
import { SCORERS, type Scorer } from './scorers.ts';
import type { Clause, ParsedQuery } from './syntax.ts';

/** What `FT.SEARCH` and `FT.AGGREGATE` have in common: which documents match, and how they score. */
export class QueryOptions {
  readonly query: string;
  readonly parameters = new Map<string, string>();
  /** Further conditions, from options such as `INKEYS`. */
  readonly filters: ((schema: Schema) => Clause)[] = [];
  readonly settings: SearchSettings;
  dialect: number;
  timeoutMs: number;
  /** How long the query waits for a build: undefined, for no limit, without `TIMEOUT`. */
  maxWaitMs: number | undefined;
  isVerbatim = false;
  language: string | undefined;
  inFields: ReadonlySet<string> | undefined;
  slop: number | undefined;
  isInOrder = false;
  scorer: Scorer | undefined;
  tanhFactor: number;
  /** Checks or changes the parsed query. @throws CommandError */
  rewrite: ((parsed: ParsedQuery, content: IndexContent) => ParsedQuery) | undefined;

  constructor(query: string, settings = DEFAULT_SEARCH_SETTINGS) {
    this.query = query;
    this.settings = settings;
    this.dialect = settings['search-default-dialect'];
    this.timeoutMs = settings['search-timeout'] || Number.POSITIVE_INFINITY;
    this.scorer = SCORERS[settings['search-default-scorer']];
    this.tanhFactor = settings['search-bm25std-tanh-factor'];
  }

  /** Reads the arguments of an option. @throws CommandError, also if the option is unknown. */
  parse(option: string, args: Arguments): void {
    if (option === 'PARAMS') this.#parseParameters(args.list());
    else if (option === 'DIALECT') this.dialect = parseDialect(args);
    else if (option === 'TIMEOUT') this.limitTime(args.count());
    else if (option === 'VERBATIM') this.isVerbatim = true;
    else if (option === 'LANGUAGE') this.language = parseLanguage(args.text());
    else if (option === 'INFIELDS') {
      const names = args.list();
      this.inFields = names.length > 0 ? new Set(names) : undefined;
    } else if (option === 'INKEYS') {
      const keys = args.list();
      this.filters.push(() => ({ kind: 'keys', keys }));
    } else if (option === 'SLOP') this.slop = args.accept('-1') ? undefined : args.count();
    else if (option === 'INORDER') this.isInOrder = true;
    else if (option === 'FORMAT' && args.accept('STRING')) return;
    else if (option === 'BM25STD_TANH_FACTOR') this.tanhFactor = args.count(1, 10_000);
    else if (option === 'SCORER')
      this.scorer = SCORERS[args.accept(...SCORER_NAMES) ?? unsupported(`SCORER ${args.text()}`)];
    else
      args.rejectKeyword(
        'HIGHLIGHT',
        'SUMMARIZE',
        'EXPANDER',
        'EXPLAINSCORE',
        'PAYLOAD',
        'FORMAT',
        'NOSTOPWORDS',
        'WITHPAYLOADS',
      );
  }

  /** @param timeoutMs that of the option `TIMEOUT`. */
  limitTime(timeoutMs: number): void {
    this.timeoutMs = timeoutMs || Number.POSITIVE_INFINITY;
    this.maxWaitMs = this.timeoutMs;
  }

  #parseParameters(list: readonly string[]): void {
    if (list.length % 2 > 0) fail('Parameters must be specified in PARAM VALUE pairs');
    for (let i = 0; i < list.length; i += 2) {
      if (this.parameters.has(list[i]!)) fail(`Duplicate parameter \`${list[i]}\``);
      this.parameters.set(list[i]!, list[i + 1]!);
    }
  }
}

function parseDialect(args: Arguments): number {
  if (!args.hasMore) fail('SEARCH_PARSE_ARGS Need an argument for DIALECT');
  const dialect = parseCount(args.text());
  return dialect && dialect <= 4
    ? dialect
    : fail('SEARCH_PARSE_ARGS DIALECT requires a non negative integer >=1 and <= 4');
}

export interface SortKey {
  readonly name: string;
  readonly isDescending: boolean;
}

/** What each shard returns for a query. */
export interface Retrieval {
  readonly options: QueryOptions;
  /** Without it, results are in the order of their distances, of their scores if `isRanked`, and of their last writes. */
  readonly sortBy: SortKey | undefined;
  readonly isRanked: boolean;
  readonly hasScores: boolean;
  readonly offset: number;
  readonly limit: number;
  readonly markup?: Markup | undefined;
  /** For the vector subquery of `FT.HYBRID`. */
  metricIn?(schema: Schema): VectorSpec['metric'];
  /** @param distances the names of the query's vector clauses. @throws CommandError */
  project(schema: Schema, distances: readonly string[]): Projection;
}

/** Parses the list of `RETURN` or `LOAD`. */
export function parseProjected(args: Arguments, nameOf = (text: string): string => text): readonly Projected[] {
  const fields: Projected[] = [];
  while (args.hasMore) {
    const source = nameOf(args.text());
    fields.push({ source, as: args.accept('AS') ? args.text() : source });
  }
  return fields;
}

export function unknownProperty(name: string): never {
  return fail(`Property \`${name}\` not loaded nor in schema`);
}

export function unknownParameter(name: string): never {
  return fail(`SEARCH_PARAM_NOT_FOUND Parameter not found \`${name}\``);
}

export function withoutAt(name: string): string {
  return name.startsWith('@') ? name.slice(1) : name;
}
