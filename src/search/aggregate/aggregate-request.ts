import { Arguments, parseCount } from '../arguments.ts';
import type { Projected, Projection } from '../documents/content.ts';
import { fail, unsupported } from '../errors.ts';
import { type Expression, parseExpression } from '../expression/parse-expression.ts';
import {
  parseProjected,
  QueryOptions,
  type Retrieval,
  type SortKey,
  unknownProperty,
  withoutAt,
} from '../query/options.ts';
import { splitSettings } from '../query-settings.ts';
import type { Schema } from '../schema/schema.ts';
import { parseReducer, type Reducer } from './reducers.ts';

export interface Grouping {
  readonly kind: 'group';
  readonly by: readonly string[];
  readonly reducers: readonly Reducer[];
}

/** `SORTBY`, `LIMIT`, or both. */
export interface Arrangement {
  readonly kind: 'arrange';
  keys: readonly SortKey[];
  offset: number;
  limit: number;
}

export type Stage =
  | { readonly kind: 'apply'; readonly expression: Expression; readonly as: string }
  | { readonly kind: 'filter'; readonly expression: Expression }
  | Grouping
  | Arrangement;

export interface CursorOptions {
  readonly count: number;
  readonly maxIdleMs: number;
}

export const SCORE_PROPERTY = '__score';

const MAX_STAGES = 256;
const MAX_EXPRESSION_BYTES = 256 << 10;

/** The heap that a byte of an expression can take once it is parsed. */
const PARSED_BYTES = 128;

// Redis's defaults.
const SORTED_ROWS = 10;
const CURSOR_ROWS = 1_000;

/** The parsed arguments of `FT.AGGREGATE`. Shards match and load the rows, and the client's node runs the stages. */
export class AggregateRequest implements Retrieval {
  readonly options: QueryOptions;
  readonly stages: Stage[] = [];
  readonly cursor: CursorOptions | undefined;
  readonly hasScores: boolean = false;
  readonly hasSortKeys: boolean = false;
  /** Whether the reply's count includes the rows after a `LIMIT`. */
  readonly countsAll: boolean = false;
  readonly sortBy = undefined;
  readonly isRanked = false;
  readonly offset: number = 0;
  readonly limit: number = Number.POSITIVE_INFINITY;
  readonly #loaded: Projected[] = [];
  #loadsAll = false;
  /** The properties that rows have after the stages so far. */
  #known = new Set<string>();
  /** Those that stages read without a `LOAD`. Each has the error for a schema that lacks it. */
  readonly #implied = new Map<string, (name: string) => never>();
  /** The positions of loaded and implied properties in a row: the order of their first mention. */
  readonly #positions = new Map<string, number>();
  #isGrouped = false;
  /** The last one since the last grouping. As in Redis, `SORTBY` and `LIMIT` share it wherever they stand. */
  #arrangement: Arrangement | undefined;
  #expressionBytes = 0;

  /** @throws CommandError */
  constructor(command: readonly string[]) {
    const [given, settings] = splitSettings(command);
    const args = new Arguments(given, 2);
    this.options = new QueryOptions(args.text(), settings);
    while (args.hasMore) {
      const option = args.keyword();
      if (option === 'LOAD') this.#parseLoad(args);
      else if (option === 'APPLY') this.#parseApply(args);
      else if (option === 'FILTER') this.stages.push({ kind: 'filter', expression: this.#expression(args.text()) });
      else if (option === 'GROUPBY') this.#parseGrouping(args);
      else if (option === 'SORTBY') this.#parseSort(args);
      else if (option === 'LIMIT') this.#parseLimit(args);
      else if (option === 'WITHCURSOR') this.cursor = parseCursor(args, settings['search-cursor-max-idle']);
      else if (option === 'WITHCOUNT' || option === 'WITHOUTCOUNT') this.countsAll = option === 'WITHCOUNT';
      else if (option === 'ADDSCORES') this.hasScores = true;
      else if (option === 'WITHSORTKEYS') this.hasSortKeys = true;
      else if (option === 'RETURN') fail('RETURN is not supported on FT.AGGREGATE: use LOAD');
      else this.options.parse(option, args);
      if (this.stages.length > MAX_STAGES || this.#expressionBytes > MAX_EXPRESSION_BYTES)
        fail(`ERR an aggregation has at most ${MAX_STAGES} steps, and ${MAX_EXPRESSION_BYTES} bytes of expressions`);
    }
    if (this.countsAll && this.cursor) fail('FT.AGGREGATE does not support using WITHCOUNT and WITHCURSOR together');
    const [first] = this.stages;
    if (first?.kind !== 'arrange' || first.keys.length > 0) return;
    // Shards then load only the rows of the page.
    [this.offset, this.limit] = [first.offset, first.limit];
    this.stages.shift();
  }

  /** The first property by which the result is sorted. */
  get sortedBy(): string | undefined {
    return this.#arrangement?.keys[0]?.name;
  }

  /** The heap of the parsed expressions. */
  get heapBytes(): number {
    return PARSED_BYTES * this.#expressionBytes;
  }

  project(schema: Schema, distances: readonly string[]): Projection {
    if (schema.isJson && this.options.dialect > 2)
      unsupported(`DIALECT ${this.options.dialect} in an aggregation of JSON`);
    const implied = [...this.#implied.keys()].filter(
      name => !distances.includes(name) && !(this.hasScores && name === SCORE_PROPERTY),
    );
    for (const name of implied)
      if (!schema.field(name) && !this.#loadsAll && name !== '__key') this.#implied.get(name)!(name);
    const named = (name: string): Projected => ({ source: name, as: name, isImplied: true });
    const stored = [...this.#loaded, ...implied.map(named)];
    stored.sort((a, b) => this.#positions.get(a.as)! - this.#positions.get(b.as)!);
    return {
      hasAll: this.#loadsAll,
      fields: [...distances.map(named), ...stored],
      isTyped: true,
    };
  }

  readonly #use = (property: string, reject = unknownProperty): string => {
    const name = withoutAt(property);
    if (this.#known.has(name)) return name;
    if (this.#isGrouped) notInPipeline(name);
    this.#implied.set(name, reject);
    this.#mention(name);
    return name;
  };

  #mention(name: string): void {
    this.#known.add(name);
    if (!this.#positions.has(name)) this.#positions.set(name, this.#positions.size);
  }

  #expression(text: string): Expression {
    const expression = parseExpression(text);
    this.#expressionBytes += text.length;
    for (const name of expression.properties) this.#use(name, notInPipeline);
    return expression;
  }

  #parseLoad(args: Arguments): void {
    if (this.#isGrouped) fail('LOAD cannot be applied after projectors or reducers');
    if (args.accept('*')) this.#loadsAll = true;
    else if (args.hasMore && parseCount(args.peek()) === undefined) args.reject('Expected number of fields or `*`');
    else
      for (const field of parseProjected(args.nested(), withoutAt)) {
        this.#loaded.push(field);
        this.#mention(field.as);
      }
  }

  #parseApply(args: Arguments): void {
    const expression = this.#expression(args.text());
    const as = args.accept('AS') ? args.text() : expression.text;
    this.stages.push({ kind: 'apply', expression, as });
    this.#known.add(as);
  }

  #parseGrouping(args: Arguments): void {
    const by = args
      .list()
      .map(name =>
        name.startsWith('@')
          ? this.#use(name, noSuchProperty)
          : args.reject(`Unknown property \`${name}\`. Did you mean \`@${name}\`?`),
      );
    const reducers: Reducer[] = [];
    while (args.accept('REDUCE')) reducers.push(parseReducer(args, this.#use));
    this.stages.push({ kind: 'group', by, reducers });
    this.#known = new Set();
    for (const name of [...by, ...reducers.map(({ as }) => as)]) {
      if (this.#known.has(name)) fail(`Property \`${name}\` specified more than once`);
      this.#known.add(name);
    }
    this.#isGrouped = true;
    this.#arrangement = undefined;
  }

  #parseSort(args: Arguments): void {
    const list = args.nested();
    const keys: SortKey[] = [];
    while (list.hasMore)
      keys.push({ name: this.#use(list.text()), isDescending: list.accept('ASC', 'DESC') === 'DESC' });
    // The keys may come from a stage after an earlier `LIMIT`.
    const limited = this.#arrangement?.keys.length === 0 ? this.#arrangement : undefined;
    if (limited !== undefined) this.stages.splice(this.stages.indexOf(limited), 1);
    const max = args.accept('MAX') ? args.count() : limited?.limit;
    const limit = limited?.limit === 0 ? 0 : max || (keys.length > 0 ? SORTED_ROWS : Number.POSITIVE_INFINITY);
    this.#arrange(keys, limited?.offset ?? 0, limit);
  }

  #parseLimit(args: Arguments): void {
    const [offset, limit] = [args.count(), args.count()];
    const maxRows = this.options.settings['search-max-aggregate-results'];
    // The largest value means unlimited.
    if (limit > maxRows && maxRows < 2 ** 31) fail(`LIMIT exceeds maximum of ${maxRows}`);
    if (limit === 0 && offset > 0) fail('The `offset` of the LIMIT must be 0 when `num` is 0');
    if (this.#arrangement === undefined) this.#arrange([], offset, limit);
    else Object.assign(this.#arrangement, { offset, limit });
  }

  #arrange(keys: readonly SortKey[], offset: number, limit: number): void {
    this.#arrangement = { kind: 'arrange', keys, offset, limit };
    this.stages.push(this.#arrangement);
  }
}

function notInPipeline(name: string): never {
  return fail(`SEARCH_PROP_NOT_FOUND Property not loaded nor in pipeline: \`${name}\``);
}

function noSuchProperty(name: string): never {
  return fail(`SEARCH_PROP_NOT_FOUND No such property \`${name}\``);
}

function parseCursor(args: Arguments, idleLimitMs: number): CursorOptions {
  let [count, maxIdleMs] = [CURSOR_ROWS, idleLimitMs];
  for (;;) {
    if (args.accept('COUNT')) count = args.count(1);
    else if (args.accept('MAXIDLE')) maxIdleMs = Math.min(args.count(1), idleLimitMs);
    else return { count, maxIdleMs };
  }
}
