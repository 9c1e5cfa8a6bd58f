/** The names of `SCORER`. The first is the default. */
export const SCORER_NAMES = [
  'BM25STD',
  'BM25STD.NORM',
  'BM25STD.TANH',
  'BM25',
  'TFIDF',
  'TFIDF.DOCNORM',
  'DISMAX',
  'DOCSCORE',
] as const;

export type ScorerName = (typeof SCORER_NAMES)[number];

/** What a query does above `maxmemory`: run, fail, or return nothing. The first is the default. */
export const OOM_POLICIES = ['ignore', 'fail', 'return'] as const;

const INT_MAX = 2 ** 31 - 1;

/** The numeric settings that change the answer to a query. */
export const SEARCH_NUMBERS = {
  'search-default-dialect': { standard: 1, min: 1, max: 4 },
  // A query that times out returns no result at all, so this is ten times Redis's default.
  'search-timeout': { standard: 5_000, min: 0, max: INT_MAX },
  'search-max-search-results': { standard: 1_000_000, min: 0, max: 2 ** 31 },
  'search-max-aggregate-results': { standard: 2 ** 31, min: 0, max: 2 ** 31 },
  'search-min-prefix': { standard: 1, min: 1, max: INT_MAX },
  'search-max-prefix-expansions': { standard: 2 ** 32, min: 1, max: 2 ** 32 },
  'search-cursor-max-idle': { standard: 300_000, min: 1, max: INT_MAX },
  'search-index-cursor-limit': { standard: 4_096, min: 0, max: INT_MAX },
  'search-bm25std-tanh-factor': { standard: 4, min: 1, max: 10_000 },
} as const;

export type SearchNumber = keyof typeof SEARCH_NUMBERS;

export function isSearchNumber(name: string): name is SearchNumber {
  return Object.hasOwn(SEARCH_NUMBERS, name);
}

export interface SearchSettings extends Readonly<Record<SearchNumber, number>> {
  readonly 'search-default-scorer': ScorerName;
  readonly 'search-on-oom': (typeof OOM_POLICIES)[number];
}

export const DEFAULT_SEARCH_SETTINGS = {
  ...Object.fromEntries(Object.entries(SEARCH_NUMBERS).map(([name, { standard }]) => [name, standard])),
  'search-default-scorer': SCORER_NAMES[0],
  'search-on-oom': OOM_POLICIES[0],
} as SearchSettings;
