import { ProtobufMessage } from './protobuf.ts';
import { RdbFormatError, UnsupportedError } from './rdb-error.ts';
import type { SavedIndex } from './search-indexes.ts';

/*
 * The auxiliary record of valkey-search has three integers, and then strings: each section, followed by its supplements.
 * A supplement holds an index's content, as a header and chunks, of which only the last is empty. Sections are messages of
 * Protocol Buffers (rdb_section.proto and index_schema.proto), with these field numbers.
 */
export const VALKEY_INDEX_RECORD = { name: 'Vk-Search', version: 1 } as const;

const SECTION = { supplements: 2, schema: 3 } as const;
const SCHEMA = { name: 1, prefixes: 2, keyType: 3, score: 5, attributes: 6, db: 8, scoreField: 14 } as const;
const ATTRIBUTE = { alias: 1, identifier: 2, index: 3 } as const;
const INDEX = { vector: 1, numeric: 2, tag: 3, text: 4 } as const;
const TAG = { separator: 1, isCaseSensitive: 2 } as const;
const VECTOR = { dimensions: 1, metric: 3, type: 4, hnsw: 6, flat: 7 } as const;
const HNSW = { M: 1, EF_CONSTRUCTION: 2, EF_RUNTIME: 3 } as const;

/** The values of enumerations, from 1. */
const KEY_TYPES = ['HASH', 'JSON'];
const METRICS = ['L2', 'IP', 'COSINE'];
const VECTOR_TYPES = ['FLOAT32'];

export interface ValkeySection {
  readonly supplements: number;
  /** Undefined if the section has other data. */
  readonly index?: SavedIndex;
  /** Why the index cannot be recreated. It has no `args` then. */
  readonly problem?: string;
}

/** @throws RdbFormatError */
export function decodeValkeySection(bytes: Buffer): ValkeySection {
  const section = new ProtobufMessage(bytes);
  const [supplements, schema] = [section.integer(SECTION.supplements), section.message(SECTION.schema)];
  if (schema === undefined) return { supplements };
  const index = { db: schema.integer(SCHEMA.db), name: schema.text(SCHEMA.name), aliases: [], args: [] };
  try {
    return { supplements, index: { ...index, args: argumentsOf(schema) } };
  } catch (error) {
    if (!(error instanceof RdbFormatError)) throw error;
    return { supplements, index, problem: error.message };
  }
}

function argumentsOf(schema: ProtobufMessage): string[] {
  const prefixes = schema.texts(SCHEMA.prefixes);
  const [score, scoreField] = [schema.float(SCHEMA.score) ?? 1, schema.text(SCHEMA.scoreField)];
  return [
    ...['ON', wordOf(KEY_TYPES, schema.integer(SCHEMA.keyType), 'type of keys')],
    ...(prefixes.some(prefix => prefix !== '') ? ['PREFIX', `${prefixes.length}`, ...prefixes] : []),
    ...(score === 1 ? [] : ['SCORE', `${Number(score.toPrecision(7))}`]),
    ...(scoreField === '' ? [] : ['SCORE_FIELD', scoreField]),
    'SCHEMA',
    ...schema.messages(SCHEMA.attributes).flatMap(attribute => {
      const [alias, identifier] = [attribute.text(ATTRIBUTE.alias), attribute.text(ATTRIBUTE.identifier)];
      return [identifier, 'AS', alias || identifier, ...fieldOf(attribute.message(ATTRIBUTE.index))];
    }),
  ];
}

function fieldOf(index: ProtobufMessage | undefined): string[] {
  const [tag, vector] = [index?.message(INDEX.tag), index?.message(INDEX.vector)];
  if (index?.message(INDEX.numeric) !== undefined) return ['NUMERIC'];
  if (tag !== undefined)
    return [
      'TAG',
      'SEPARATOR',
      tag.text(TAG.separator),
      ...(tag.integer(TAG.isCaseSensitive) ? ['CASESENSITIVE'] : []),
    ];
  if (vector !== undefined) return vectorFieldOf(vector);
  if (index?.message(INDEX.text) === undefined) throw new UnsupportedError('a field has an unknown type');
  throw new UnsupportedError('Valkey splits and stems TEXT fields by its own rules: run FT.CREATE');
}

function vectorFieldOf(vector: ProtobufMessage): string[] {
  const hnsw = vector.message(VECTOR.hnsw);
  if (hnsw === undefined && vector.message(VECTOR.flat) === undefined)
    throw new UnsupportedError('a vector field has an unknown algorithm');
  const options = [
    ...['TYPE', wordOf(VECTOR_TYPES, vector.integer(VECTOR.type), 'type of vectors')],
    ...['DIM', `${vector.integer(VECTOR.dimensions)}`],
    ...['DISTANCE_METRIC', wordOf(METRICS, vector.integer(VECTOR.metric), 'distance metric')],
    ...Object.entries(HNSW).flatMap(([name, field]) => (hnsw?.integer(field) ? [name, `${hnsw.integer(field)}`] : [])),
  ];
  return ['VECTOR', hnsw === undefined ? 'FLAT' : 'HNSW', `${options.length}`, ...options];
}

function wordOf(words: readonly string[], value: number, what: string): string {
  const word = words[value - 1];
  if (word === undefined) throw new UnsupportedError(`its ${what} is unknown: ${value}`);
  return word;
}
