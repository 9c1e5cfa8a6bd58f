import { changeCase } from '../text/unicode.ts';
import { compareValues, type Value } from '../value.ts';
import { FUNCTIONS, type Functions, ofNumber, ofText, ofTime, text } from './functions.ts';
import { arithmetic, comparisons, OPERATORS, type Operators } from './operators.ts';
import { formatTime, ISO_FORMAT, isoTimeOf } from './time-format.ts';

/** What an expression means where it is used. */
export interface Semantics {
  readonly operators: Operators;
  readonly functions: Functions;
  /** Whether a missing property is false in `&&` and `||`, and makes a comparison false. Otherwise it is an error. */
  readonly allowsMissing: boolean;
  /** `exists()` of a property. */
  exists(value: Value | undefined): boolean;
}

/**
 * The `FILTER` of an index decides what `FT.DROPINDEX DD` deletes on each replica. So it uses only what ECMAScript defines
 * exactly, and a change needs a new log version.
 */
export const INDEX_FILTER: Semantics = {
  operators: OPERATORS,
  functions: FUNCTIONS,
  allowsMissing: true,
  exists: value => value !== undefined,
};

/** An aggregation only reads, so it can use the runtime's faster mathematics and its Unicode tables. */
export const AGGREGATION: Semantics = {
  operators: {
    ...OPERATORS,
    // C's `pow` gives 1 in these cases, and JavaScript NaN.
    '^': arithmetic((a, b) => (a === 1 || (a === -1 && Math.abs(b) === Number.POSITIVE_INFINITY) ? 1 : a ** b)),
  },
  functions: {
    ...FUNCTIONS,
    exp: ofNumber(Math.exp),
    log: ofNumber(Math.log),
    log2: ofNumber(Math.log2),
    lower: ofText(bytes => changeCase(bytes, 'lower')),
    upper: ofText(bytes => changeCase(bytes, 'upper')),
  },
  allowsMissing: false,
  exists: value => value !== undefined && value !== null,
};

/** The `FILTER` of an index in entries before `SINCE.indexFilters`. */
export const LEGACY_INDEX_FILTER: Semantics = {
  ...AGGREGATION,
  operators: {
    ...AGGREGATION.operators,
    ...comparisons(compareValues),
    '/': arithmetic((a, b) => (b === 0 ? Number.NaN : a / b)),
  },
  functions: {
    ...AGGREGATION.functions,
    timefmt: ofTime((date, pattern = ISO_FORMAT) => formatTime(date, text(pattern)), 2),
    parsetime: [2, 2, ([value, pattern]) => legacyTime(text(value), text(pattern))],
  },
};

function legacyTime(value: string, pattern: string): number | null {
  const ms = Date.parse(isoTimeOf(value, pattern, '2000-01-01T00:00:00Z') ?? '');
  return Number.isNaN(ms) ? null : ms / 1_000;
}
