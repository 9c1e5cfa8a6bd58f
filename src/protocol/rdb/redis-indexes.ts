import { RdbFormatError } from './rdb-error.ts';
import type { SavedIndex } from './search-indexes.ts';

/*
 * Translates the index definitions that Redis's search module saves into arguments of `FT.CREATE`. Options that Coterie
 * lacks are translated too, so that `FT.CREATE` alone decides what is supported.
 *
 *     record   position in the file · list of indexes
 *     index    name · flags · list of fields · rule · [list of stop words] · [list of synonyms] · idle time · list of aliases
 *     field    name · optional path · type · flags · sort position · parameters of the type
 *     rule     key type · list of prefixes · `RULE_OPTIONS` · score · language · INDEXALL
 *
 * A list begins with its length, and an optional value is a list of at most one. Nothing marks the end of an index.
 */

/** The module types of the auxiliary records. That of dictionaries also has a list whose entries begin with a name. */
export const INDEX_RECORD = 'ft_index0';
export const DICTIONARY_RECORD = 'scdtype00';

/** The encoding versions, by what they introduced. The first is that of RediSearch 2.0. */
const VERSION = { first: 17, paths: 18, blobSize: 20, multi: 21, coordinates: 23, indexAll: 24, svs: 25, rerank: 27 };
const NEWEST_VERSION = 27;

/** An index has these options if their bit is clear. */
const STORAGE_FLAGS = { NOOFFSETS: 0x1, NOFIELDS: 0x2, NOFREQS: 0x10, NOHL: 0x40 };
const HAS_STOP_WORDS = 0x8;
const HAS_WIDE_SCHEMA = 0x80;
const HAS_SYNONYMS = 0x100;
const IS_TEMPORARY = 0x200;

const RULE_OPTIONS = ['FILTER', 'LANGUAGE_FIELD', 'SCORE_FIELD', 'PAYLOAD_FIELD'];
const LANGUAGES =
  `english arabic basque catalan chinese danish dutch finnish french german greek hindi hungarian italian
  indonesian irish lithuanian nepali norwegian portuguese romanian russian spanish swedish tamil turkish armenian serbian
  yiddish tagalog malay`.split(/\s+/);

const FIELD_TYPE = { text: 0x1, numeric: 0x2, geo: 0x4, tag: 0x8, vector: 0x10, shape: 0x20 };
/** In the order that Redis's `FT.CREATE` requires. */
const FIELD_FLAGS = {
  NOSTEM: 0x2,
  WITHSUFFIXTRIE: 0x40,
  INDEXEMPTY: 0x100,
  INDEXMISSING: 0x200,
  SORTABLE: 0x1,
  UNF: 0x20,
  NOINDEX: 0x4,
};
const IS_PHONETIC = 0x8;
const TAG_FLAGS = { CASESENSITIVE: 0x1 };

/** A tiered index wraps one of the others. */
const ALGORITHMS = ['FLAT', 'HNSW', 'tiered', 'SVS-VAMANA'];
const VECTOR_TYPES = ['FLOAT32', 'FLOAT64', 'BFLOAT16', 'FLOAT16', 'INT8', 'UINT8'];
const METRICS = ['L2', 'IP', 'COSINE'];
const SVS_PARAMETERS = 6;

/** A field of an auxiliary record. Strings are latin1. */
export type RecordValue = number | string;

export interface RedisIndex {
  readonly index: SavedIndex;
  /** The number of terms with synonyms, which `index` lacks. */
  readonly synonyms: number;
}

export interface RedisIndexes {
  readonly decoded: readonly RedisIndex[];
  /** The index at which decoding has stopped, and the number of those after it. */
  readonly failure?: { readonly name: string; readonly reason: string; readonly following: number };
}

export function decodeRedisIndexes(values: readonly RecordValue[], version: number): RedisIndexes {
  const input = new RecordInput(values, version);
  const decoded: RedisIndex[] = [];
  let [left, name] = [1, ''];
  try {
    input.skip(1);
    for (left = input.number(); left > 0; left--, name = '') {
      name = input.text();
      decoded.push(readIndex(input, name));
    }
    return { decoded };
  } catch (error) {
    if (!(error instanceof RdbFormatError)) throw error;
    return { decoded, failure: { name, reason: error.message, following: left - 1 } };
  }
}

/** Leaves out `SKIPINITIALSCAN`, which Redis also ignores when it loads a file. */
function readIndex(input: RecordInput, name: string): RedisIndex {
  if (input.version < VERSION.first || input.version > NEWEST_VERSION)
    throw new RdbFormatError(
      `its encoding version is ${input.version}, and this release reads ${VERSION.first} to ${NEWEST_VERSION}`,
    );
  const flags = input.number();
  const fields = input.list(() => readField(input));
  const options = [readRule(input), namesOf(~flags, STORAGE_FLAGS)];
  if (flags & HAS_WIDE_SCHEMA) options.push(['MAXTEXTFIELDS']);
  if (flags & HAS_STOP_WORDS)
    options.push(
      counted(
        'STOPWORDS',
        input.list(() => input.bytes()),
      ),
    );
  const synonyms = flags & HAS_SYNONYMS ? input.list(() => skipSynonym(input)).length : 0;
  const idleMs = input.number();
  if (flags & IS_TEMPORARY) options.push(['TEMPORARY', String(idleMs / 1_000)]);
  const args = [...options, 'SCHEMA', ...fields].flat();
  return { index: { db: 0, name, args, aliases: input.texts() }, synonyms };
}

/** A term, and the groups that it is in. */
function skipSynonym(input: RecordInput): void {
  input.skip(1);
  input.skip(input.number());
}

function readRule(input: RecordInput): string[] {
  const args = ['ON', input.text(), ...counted('PREFIX', input.texts())];
  for (const option of RULE_OPTIONS) for (const value of input.texts()) args.push(option, value);
  args.push('SCORE', String(input.number()), 'LANGUAGE', input.oneOf(LANGUAGES));
  // INDEXALL changes no result.
  if (input.version >= VERSION.indexAll) input.skip(1);
  return args;
}

function readField(input: RecordInput): string[] {
  const name = input.text();
  const [path] = input.version >= VERSION.paths ? input.texts() : [];
  const [type, flags] = [input.number(), input.number()];
  input.skip(1);
  return [
    ...(path === undefined ? [name] : [path, 'AS', name]),
    ...readFieldType(input, type),
    // The matcher is not saved: all four are the same algorithm.
    ...(flags & IS_PHONETIC ? ['PHONETIC', 'dm:en'] : []),
    ...namesOf(flags, FIELD_FLAGS),
  ];
}

function readFieldType(input: RecordInput, type: number): string[] {
  switch (type) {
    case FIELD_TYPE.text:
      input.skip(1); // Its position among the text fields.
      return ['TEXT', 'WEIGHT', String(input.number())];
    case FIELD_TYPE.numeric:
      return ['NUMERIC'];
    case FIELD_TYPE.geo:
      return ['GEO'];
    case FIELD_TYPE.tag: {
      const [flags, separator] = [input.number(), input.bytes()];
      return ['TAG', ...(separator === '\0' ? [] : ['SEPARATOR', separator]), ...namesOf(flags, TAG_FLAGS)];
    }
    case FIELD_TYPE.vector:
      return ['VECTOR', ...readVector(input)];
    case FIELD_TYPE.shape:
      return ['GEOSHAPE', input.version >= VERSION.coordinates ? input.oneOf(['FLAT', 'SPHERICAL']) : 'FLAT'];
    default:
      throw new RdbFormatError(`the field type ${type} is unknown`);
  }
}

function readVector(input: RecordInput): string[] {
  const { version } = input;
  if (version >= VERSION.blobSize) input.skip(1);
  let algorithm = input.oneOf(ALGORITHMS);
  if (algorithm === 'tiered') {
    algorithm = input.oneOf(ALGORITHMS);
    input.skip(1); // A threshold for background work.
  }
  const args = [
    'TYPE',
    input.oneOf(VECTOR_TYPES),
    'DIM',
    String(input.number()),
    'DISTANCE_METRIC',
    input.oneOf(METRICS),
  ];
  if (version >= VERSION.multi) input.skip(1);
  // INITIAL_CAP and BLOCK_SIZE.
  if (version < VERSION.svs) input.skip(algorithm === 'FLAT' ? 2 : 1);
  if (algorithm === 'HNSW') {
    for (const option of ['M', 'EF_CONSTRUCTION', 'EF_RUNTIME', ...(version >= VERSION.svs ? ['EPSILON'] : [])]) {
      const value = input.number();
      // 0 selects the default.
      if (value !== 0) args.push(option, String(value));
    }
    if (version >= VERSION.rerank) input.skip(1);
  } else if (algorithm === 'SVS-VAMANA') input.skip(SVS_PARAMETERS);
  else if (algorithm !== 'FLAT') throw new RdbFormatError(`the vector algorithm ${algorithm} is unknown`);
  return counted(algorithm, args);
}

function namesOf(flags: number, bits: Readonly<Record<string, number>>): string[] {
  return Object.keys(bits).filter(name => flags & bits[name]!);
}

function counted(keyword: string, args: readonly string[]): string[] {
  return [keyword, String(args.length), ...args];
}

/** Every method throws an `RdbFormatError` if the next value is missing or has another type. */
class RecordInput {
  readonly version: number;
  readonly #values: readonly RecordValue[];
  #at = 0;

  constructor(values: readonly RecordValue[], version: number) {
    this.#values = values;
    this.version = version;
  }

  skip(count: number): void {
    for (let left = count; left > 0; left--) if (this.#at++ >= this.#values.length) malformed();
  }

  number(): number {
    const value = this.#values[this.#at++];
    return typeof value === 'number' ? value : malformed();
  }

  bytes(): string {
    const value = this.#values[this.#at++];
    return typeof value === 'string' ? value : malformed();
  }

  /** A string that ends with a zero byte. */
  text(): string {
    return this.bytes().replace(/\0$/, '');
  }

  texts(): string[] {
    return this.list(() => this.text());
  }

  /** A member of an enumeration. An unknown one stays a number, which `FT.CREATE` refuses. */
  oneOf(names: readonly string[]): string {
    const value = this.number();
    return names[value] ?? String(value);
  }

  list<T>(read: () => T): T[] {
    const items: T[] = [];
    for (let left = this.number(); left > 0; left--) items.push(read());
    return items;
  }
}

function malformed(): never {
  throw new RdbFormatError('its definition has an unknown layout');
}
