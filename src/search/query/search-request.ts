import { DEFAULT_SEARCH_SETTINGS } from '../../protocol/redis/search-settings.ts';
import { Arguments } from '../arguments.ts';
import type { Projected, Projection } from '../documents/content.ts';
import { fail } from '../errors.ts';
import { Markup } from '../highlight/markup.ts';
import { splitSettings } from '../query-settings.ts';
import type { Schema } from '../schema/schema.ts';
import { asNumber } from '../value.ts';
import { metersIn, parseBounds, parseCircle } from './operands.ts';
import { parseProjected, QueryOptions, type Retrieval, type SortKey, withoutAt } from './options.ts';
import { type Clause, NOTHING } from './syntax.ts';

/** The name under which a result's row carries its payload to the coordinator. */
export const PAYLOAD = '\0payload';

/** The parsed arguments of `FT.SEARCH`. */
export class SearchRequest implements Retrieval {
  readonly options: QueryOptions;
  readonly isRanked = true;
  readonly sortBy: SortKey | undefined;
  readonly offset: number = 0;
  readonly limit: number;
  readonly hasContent: boolean = true;
  readonly hasScores: boolean = false;
  readonly hasPayloads: boolean = false;
  readonly hasSortKeys: boolean = false;
  readonly markup: Markup | undefined;
  readonly #returned: readonly Projected[] | undefined;
  /** Returned beside all fields, unless there is a `RETURN`. */
  readonly #loaded: Projected[] = [];

  /** @throws CommandError */
  constructor(command: readonly string[]) {
    const [given, settings] = splitSettings(command);
    const args = new Arguments(given, 2);
    this.options = new QueryOptions(args.text(), settings);
    this.limit = Math.min(10, settings['search-max-search-results']);
    while (args.hasMore) {
      const option = args.keyword();
      if (option === 'LIMIT') [this.offset, this.limit] = parseLimit(args, settings['search-max-search-results']);
      else if (option === 'SORTBY')
        this.sortBy = { name: withoutAt(args.text()), isDescending: args.accept('ASC', 'DESC') === 'DESC' };
      else if (option === 'RETURN') this.#returned = parseProjected(args.nested());
      else if (option === 'LOAD') this.#parseLoad(args);
      else if (option === 'HIGHLIGHT' || option === 'SUMMARIZE')
        this.markup = (this.markup ?? new Markup()).parse(option, args);
      else if (option === 'NOCONTENT') this.hasContent = false;
      else if (option === 'WITHSCORES') this.hasScores = true;
      else if (option === 'WITHPAYLOADS') this.hasPayloads = true;
      else if (option === 'WITHSORTKEYS') this.hasSortKeys = true;
      else if (option === 'FILTER' || option === 'GEOFILTER')
        this.options.filters.push(parseFilter(option, args, this.options));
      else if (option === 'MAX') fail('SORTBY MAX is not supported by FT.SEARCH: use LIMIT');
      else if (option === 'ADDSCORES') fail('SEARCH_PARSE_ARGS ADDSCORES is not supported on FT.SEARCH');
      // The count is always exact, which both allow.
      else if (option !== 'WITHCOUNT' && option !== 'WITHOUTCOUNT') this.options.parse(option, args);
    }
    if (this.#returned?.length === 0) this.hasContent = false;
  }

  #parseLoad(args: Arguments): void {
    if (!args.accept('*')) for (const field of parseProjected(args.nested(), withoutAt)) this.#loaded.push(field);
  }

  project({ payloadField }: Schema, distances: readonly string[]): Projection {
    const payload = this.hasPayloads && payloadField ? [{ source: payloadField.identifier, as: PAYLOAD }] : [];
    if (!this.hasContent) return { hasAll: false, fields: payload, isTyped: false };
    // As in Redis, the distances and the sort key come first.
    const leading = this.sortBy === undefined ? distances : [...distances, this.sortBy.name];
    const rank = ({ as }: Projected): number => (leading.includes(as) ? leading.indexOf(as) : leading.length);
    const fields = this.#returned?.toSorted((a, b) => rank(a) - rank(b)) ?? [
      ...leading.map(name => ({ source: name, as: name, isImplied: true })),
      ...this.#loaded,
    ];
    return {
      hasAll: this.#returned === undefined,
      fields: [...fields, ...payload],
      isTyped: false,
      hasAllMatches: this.options.dialect > 2,
    };
  }
}

function parseLimit(args: Arguments, max: number): [offset: number, limit: number] {
  const [offset, limit] = [args.count(), args.count()];
  if (limit > max) fail(`SEARCH_LIMIT_OVER LIMIT exceeds maximum of ${max}`);
  if (offset > max) fail(`SEARCH_LIMIT_OVER OFFSET exceeds maximum of ${max}`);
  // Redis ends a page at the maximum. Under the default it may reach beyond, as it always could here.
  return [offset, max === DEFAULT_SEARCH_SETTINGS['search-max-search-results'] ? limit : Math.min(limit, max - offset)];
}

const OPERAND_ERRORS = {
  FILTER: ['Bad lower range', 'Bad upper range'],
  GEOFILTER: [
    'Bad arguments for <lon>',
    'Bad arguments for <lat>',
    'Bad arguments for <radius>',
    'Unknown distance unit',
  ],
};
const UNIT_POSITION = 3;

/** In dialect 1, an empty bound or coordinate is 0, and a filter on an unknown field matches nothing. `DIALECT` may follow the filter. */
function parseFilter(
  option: 'FILTER' | 'GEOFILTER',
  args: Arguments,
  options: QueryOptions,
): (schema: Schema) => Clause {
  const [name, type] = [args.text(), option === 'FILTER' ? 'NUMERIC' : 'GEO'];
  const errors = OPERAND_ERRORS[option];
  const given = errors.map(() =>
    args.hasMore ? args.text() : fail(`${option} requires ${errors.length + 1} arguments`),
  );
  return schema => {
    const isLenient = options.dialect === 1;
    if (isLenient && given[2] === '') fail('Invalid GeoFilter radius');
    const operands = given.map(text => text || (isLenient ? '0' : fail('Numeric/Geo filter value/s cannot be empty')));
    const field = schema.field(name);
    if (field?.type !== type) return isLenient ? NOTHING : fail(`Expected a ${type} field near ${name}`);
    for (const [i, text] of operands.entries()) {
      const value = i === UNIT_POSITION ? metersIn(text) : asNumber(text.trim().replace(/^\(/, ''));
      if (value === undefined) fail(`SEARCH_PARSE_ARGS ${errors[i]}: ${given[i]}`);
    }
    return option === 'FILTER'
      ? { kind: 'number', field, bounds: parseBounds(operands[0]!, operands[1]!) }
      : { kind: 'geo', field, ...parseCircle(operands) };
  };
}
