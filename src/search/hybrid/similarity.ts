import { type Arguments, parseCount } from '../arguments.ts';
import { fail } from '../errors.ts';
import type { IndexContent } from '../index/index-content.ts';
import { parseVector } from '../query/operands.ts';
import { unknownParameter } from '../query/options.ts';
import type { Clause, ParsedQuery, VectorClause } from '../query/syntax.ts';
import type { Field } from '../schema/field.ts';
import type { Schema } from '../schema/schema.ts';
import { asNumber } from '../value.ts';
import { vectorBytes } from '../vector/vector-spec.ts';
import { CountedOptions } from './counted-options.ts';

/** The name of the vector subquery's distance, which is its sort key. */
export const DISTANCE = '\0distance';

const DEFAULT_K = 10;

/** The `VSIM` clause of `FT.HYBRID`. */
export class Similarity {
  /** The query that a document must match. */
  readonly filter: string;
  readonly as: string | undefined;
  readonly #fieldName: string;
  readonly #parameter: string;
  #k = DEFAULT_K;
  #radius: number | undefined;
  #tuning: Pick<VectorClause, 'ef' | 'epsilon' | 'isExact'> = {};

  /** @throws CommandError */
  constructor(args: Arguments) {
    const [field, vector] = [args.text(), args.text()];
    if (!field.startsWith('@')) fail('Missing @ prefix for vector field name');
    if (!vector.startsWith('$')) fail('Invalid vector argument, expected a parameter name starting with $');
    this.#fieldName = field.slice(1);
    this.#parameter = vector.slice(1);
    if (args.accept('KNN')) this.#parseKnn(args);
    else if (args.accept('RANGE')) this.#parseRange(args);
    this.filter = args.accept('FILTER') ? this.#parseFilter(args) : '*';
    if (args.accept('YIELD_SCORE_AS'))
      this.as = args.hasMore ? args.text() : fail('Missing argument value for YIELD_SCORE_AS');
    if (args.accept('YIELD_SCORE_AS')) fail('Duplicate YIELD_SCORE_AS argument');
  }

  fieldIn(schema: Schema): Field {
    const field = schema.field(this.#fieldName) ?? fail(`Unknown field \`${this.#fieldName}\``);
    return field.type === 'VECTOR' ? field : fail(`Expected a VECTOR field \`${field.name}\``);
  }

  /** Adds the vector clause to the parsed `filter`. */
  query(
    filter: Clause,
    { schema, documents }: IndexContent,
    parameters: ReadonlyMap<string, string>,
    window: number,
  ): ParsedQuery {
    const field = this.fieldIn(schema);
    const blob = parameters.get(this.#parameter) ?? unknownParameter(this.#parameter);
    // As in Redis, an empty index does not check the vector.
    const vector = documents.size === 0 ? new Uint8Array(vectorBytes(field.vector!)) : parseVector(blob, field);
    const clause = { ...this.#tuning, field, vector, as: DISTANCE };
    if (this.#radius === undefined) return { filter, knn: { ...clause, k: Math.min(this.#k, window) } };
    const range: Clause = { ...clause, kind: 'vector-range', radius: this.#radius };
    return { filter: filter.kind === 'all' ? range : { kind: 'and', clauses: [filter, range] }, knn: undefined };
  }

  #parseKnn(args: Arguments): void {
    const options = new CountedOptions(args, 'KNN', ['K', 'EF_RUNTIME', 'SHARD_K_RATIO']);
    const ef = options.count('EF_RUNTIME');
    // Redis can trade recall for speed with it. Here each shard returns all K neighbours.
    const ratio = asNumber(options.text('SHARD_K_RATIO') ?? 1) ?? 0;
    if (ratio <= 0 || ratio > 1) fail('Invalid shard k ratio value');
    this.#k = options.count('K') ?? fail('Missing required argument K');
    if (ef !== undefined) this.#tuning = { ef };
  }

  #parseRange(args: Arguments): void {
    const options = new CountedOptions(args, 'RANGE', ['RADIUS', 'EPSILON']);
    const epsilon = options.number('EPSILON', number => number > 0);
    this.#radius = options.number('RADIUS', number => number >= 0) ?? fail('Missing required argument RADIUS');
    if (epsilon !== undefined) this.#tuning = { epsilon };
  }

  /** `FILTER query`, or `FILTER count query [POLICY name] [BATCH_SIZE count]`. */
  #parseFilter(args: Arguments): string {
    const first = args.hasMore ? args.text() : fail('Missing argument count for FILTER');
    const count = parseCount(first);
    if (count === undefined) return first;
    const filter = count > 0 ? args.text() : fail('Missing filter-expression for FILTER');
    if (count > 1 && !args.hasMore) fail(`Not enough arguments in FILTER, specified ${count} but provided only 1`);
    const options = new CountedOptions(args, 'FILTER', ['POLICY', 'BATCH_SIZE'], count - 1);
    const policy = options.text('POLICY')?.toUpperCase() ?? 'BATCHES';
    if (policy !== 'ADHOC' && policy !== 'BATCHES') fail('POLICY: Invalid value for argument');
    if (options.count('BATCH_SIZE') && policy === 'ADHOC')
      failVector("SEARCH_ADHOC_BATCH_SIZE_IRRELEVANT 'batch size' is irrelevant for the selected policy");
    if (count > 1 && this.#radius !== undefined)
      failVector('SEARCH_HYBRID_ATTR_NON_HYBRID hybrid query attributes were sent for a non-hybrid query');
    this.#tuning = { ...this.#tuning, isExact: policy === 'ADHOC' };
    return filter;
  }
}

function failVector(problem: string): never {
  return fail(`${problem} (Error parsing vector similarity parameters)`);
}
