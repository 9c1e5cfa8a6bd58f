import { NEWEST_VERSION, SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { parsePath } from '../../types/json/path/parse-path.ts';
import type { Path } from '../../types/json/path/syntax.ts';
import type { Arguments } from '../arguments.ts';
import { fail, unsupported } from '../errors.ts';
import { MAX_DIMENSIONS, MAX_EF_CONSTRUCTION, MAX_M, type VectorSpec } from '../vector/vector-spec.ts';

/** Where a value is in a document. */
export interface Location {
  /** A hash field or a JSONPath, as it was given. */
  readonly identifier: string;
  readonly bytes: Buffer;
  /** Undefined in a hash. */
  readonly path: Path | undefined;
  /** Where to look if the path has no match. `$name` is a key in `JSON.GET`, but `$.name` in Redis's indexes. */
  readonly fallback?: Location | undefined;
}

const TYPES = ['TEXT', 'TAG', 'NUMERIC', 'GEO', 'VECTOR'] as const;
const COMMON_FLAGS = ['SORTABLE', 'UNF', 'NOINDEX', 'INDEXMISSING'] as const;

const OPTIONS = {
  TEXT: [...COMMON_FLAGS, 'NOSTEM', 'WITHSUFFIXTRIE', 'INDEXEMPTY', 'WEIGHT', 'PHONETIC'],
  TAG: [...COMMON_FLAGS, 'CASESENSITIVE', 'WITHSUFFIXTRIE', 'INDEXEMPTY', 'SEPARATOR'],
  NUMERIC: COMMON_FLAGS,
  GEO: COMMON_FLAGS,
  VECTOR: ['INDEXMISSING'],
} as const;

export type FieldType = (typeof TYPES)[number];
type FieldOption = (typeof OPTIONS)[FieldType][number];

export interface Field extends Location {
  /** What queries call it. */
  readonly name: string;
  readonly position: number;
  readonly type: FieldType;
  readonly flags: ReadonlySet<FieldOption>;
  /** For `TEXT`. */
  readonly weight: number;
  /** For `TAG`. Empty if a value is one tag. */
  readonly separator: string;
  readonly vector: VectorSpec | undefined;
}

/** @throws CommandError for an invalid path. */
export function locationOf(identifier: string, isJson: boolean, logVersion: number = NEWEST_VERSION): Location {
  const bytes = Buffer.from(identifier, 'latin1');
  if (!isJson || logVersion < SINCE.searchSyntax)
    return { identifier, bytes, path: isJson ? parsePath(bytes) : undefined };
  const path = parseJsonPath(bytes);
  const lacksDot = /^\$\w/.test(identifier);
  return { identifier, bytes, path, fallback: lacksDot ? locationOf(identifier.slice(1), true) : undefined };
}

function parseJsonPath(bytes: Buffer): Path {
  try {
    return parsePath(bytes);
  } catch (error) {
    throw error instanceof CommandError
      ? new CommandError(`SEARCH_PATH_BAD Invalid JSONPath: ${error.message}`)
      : error;
  }
}

/** As in `t TEXT SORTABLE weight NUMERIC`. No valid value of these options is a type or `AS`. */
function isFieldNamedLikeOption(args: Arguments): boolean {
  return ['WEIGHT', 'SEPARATOR', 'PHONETIC'].includes(args.peek()) && ['AS', ...TYPES].includes(args.peek(1));
}

/** Parses one field of a `SCHEMA`. */
export function parseField(args: Arguments, position: number, isJson: boolean, logVersion: number): Field {
  const location = locationOf(args.text(), isJson, logVersion);
  const name = args.accept('AS') ? args.text() : location.identifier;
  if (args.accept('GEOSHAPE')) unsupported('GEOSHAPE');
  if (!args.hasMore) fail(`Field \`${name}\` does not have a type`);
  const type = args.accept(...TYPES) ?? fail(`Invalid field type for field \`${name}\``);
  const vector = type === 'VECTOR' ? parseVectorSpec(args) : undefined;
  const flags = new Set<FieldOption>();
  let [weight, separator] = [1, isJson ? '' : ','];
  while (logVersion < SINCE.searchSyntax || !isFieldNamedLikeOption(args)) {
    const option = args.accept<FieldOption>(...OPTIONS[type]);
    if (option === undefined) break;
    if (option === 'PHONETIC') unsupported(option);
    else if (option === 'WEIGHT') weight = args.number(0, Number.MAX_SAFE_INTEGER);
    else if (option === 'SEPARATOR') separator = parseSeparator(args.text());
    else flags.add(option);
  }
  if (flags.has('SORTABLE') && (isJson || type === 'NUMERIC' || flags.has('CASESENSITIVE'))) flags.add('UNF');
  return { ...location, name, position, type, flags, weight, separator, vector };
}

/** Whether the field's strings are sorted and grouped without regard to case. */
export function foldsCase({ flags }: Field): boolean {
  return flags.has('SORTABLE') && !flags.has('UNF');
}

function parseSeparator(text: string): string {
  return text.length === 1 ? text : fail(`Tag separator must be a single character. Got \`${text}\``);
}

function parseVectorSpec(outer: Arguments): VectorSpec {
  if (outer.accept('SVS-VAMANA')) unsupported('SVS-VAMANA');
  const algorithm = outer.oneOf('FLAT', 'HNSW');
  const args = outer.nested();
  const graph = { m: 16, efConstruction: 200, efRuntime: 10, epsilon: 0.01 };
  let type: VectorSpec['type'] | undefined;
  let metric: VectorSpec['metric'] | undefined;
  let dimensions: number | undefined;
  while (args.hasMore) {
    const option = args.keyword();
    if (option === 'TYPE') type = args.oneOf('FLOAT32', 'FLOAT64', 'FLOAT16', 'BFLOAT16', 'INT8', 'UINT8');
    else if (option === 'DIM') dimensions = args.count(1, MAX_DIMENSIONS);
    else if (option === 'DISTANCE_METRIC') metric = args.oneOf('L2', 'IP', 'COSINE');
    // Hints for Redis's allocator, which change no result.
    else if (option === 'INITIAL_CAP' || option === 'BLOCK_SIZE') args.count();
    else if (algorithm === 'FLAT') args.rejectKeyword();
    else if (option === 'M') graph.m = args.count(2, MAX_M);
    else if (option === 'EF_CONSTRUCTION') graph.efConstruction = args.count(1, MAX_EF_CONSTRUCTION);
    else if (option === 'EF_RUNTIME') graph.efRuntime = args.count(1);
    else if (option === 'EPSILON') graph.epsilon = args.number(0);
    else args.rejectKeyword('COMPRESSION', 'RERANK');
  }
  const missing = (option: string): never =>
    fail(`Missing mandatory parameter: cannot create ${algorithm} index without specifying ${option} argument`);
  return {
    ...graph,
    algorithm,
    type: type ?? missing('TYPE'),
    dimensions: dimensions ?? missing('DIM'),
    metric: metric ?? missing('DISTANCE_METRIC'),
  };
}
