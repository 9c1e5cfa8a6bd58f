import { type ReplyData, type ReplyFields, writeFields } from '../../commands/core/reply-map.ts';
import { sum } from '../../lib/sum.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import type { Field } from '../schema/field.ts';
import { Schema } from '../schema/schema.ts';
import { STOP_WORDS } from '../text/words.ts';
import type { IndexStatus, Part } from './part.ts';

function bytes(latin1: string): Buffer {
  return Buffer.from(latin1, 'latin1');
}

/** The reply to `FT.INFO`. */
export function writeInfo(reply: ReplyWriter, parts: readonly Part[]): void {
  const statuses = parts.map(({ info }) => info!);
  const total = (name: keyof IndexStatus['counts']): number => sum(statuses.map(({ counts }) => counts[name]));
  const { definition, lastRejection } = statuses.find(({ counts }) => counts.rejections > 0) ?? statuses[0]!;
  const schema = new Schema(definition.args);
  const progress = sum(parts.map(part => part.progress)) / parts.length;
  const doubles = {
    percent_indexed: progress,
    vector_index_sz_mb: total('vectorBytes') / 2 ** 20,
    total_index_memory_sz_mb: total('bytes') / 2 ** 20,
  };
  const fields: ReplyFields = {
    index_name: bytes(definition.name),
    index_options: [...schema.flags],
    index_definition: describeKeys(schema),
    attributes: schema.fields.map(field => describeField(field, reply.protocol)),
    num_docs: total('documents'),
    num_terms: total('terms'),
    num_records: total('postings'),
    hash_indexing_failures: total('rejections'),
    indexing: Number(progress < 1),
    vector_backlog: total('backlog'),
    stopwords_list: schema.stopWords === STOP_WORDS ? undefined : Array.from(schema.stopWords, bytes),
    create_arguments: definition.args.map(bytes),
    aliases: definition.aliases.map(bytes),
    'Index Errors': {
      'indexing failures': total('rejections'),
      'last indexing error': bytes(lastRejection[0]),
      'last indexing error key': bytes(lastRejection[1]),
    },
  };
  writeFields(reply, fields, Object.keys(doubles).length);
  for (const [name, value] of Object.entries(doubles)) {
    reply.bulkString(name);
    reply.double(value);
  }
}

function describeKeys(schema: Schema): ReplyFields {
  return {
    key_type: schema.isJson ? 'JSON' : 'HASH',
    prefixes: schema.prefixes.map(bytes),
    filter: schema.filter && bytes(schema.filter.text),
    default_language: schema.language === 'english' ? undefined : schema.language,
    language_field: schema.languageField?.bytes,
    default_score: String(schema.score),
    score_field: schema.scoreField?.bytes,
    payload_field: schema.payloadField?.bytes,
  };
}

const FLAG_ORDER = [
  'CASESENSITIVE',
  'SORTABLE',
  'UNF',
  'NOSTEM',
  'NOINDEX',
  'WITHSUFFIXTRIE',
  'INDEXEMPTY',
  'INDEXMISSING',
] as const;

function describeField(field: Field, protocol: number): ReplyData {
  const { type, vector } = field;
  const flags = FLAG_ORDER.filter(flag => field.flags.has(flag));
  const properties = {
    identifier: field.bytes,
    attribute: bytes(field.name),
    type,
    ...(type === 'TEXT' && { WEIGHT: String(field.weight) }),
    ...(type === 'TAG' && { SEPARATOR: bytes(field.separator) }),
    ...(vector && {
      algorithm: vector.algorithm,
      data_type: vector.type,
      dim: vector.dimensions,
      distance_metric: vector.metric,
    }),
    ...(vector?.algorithm === 'HNSW' && {
      M: vector.m,
      ef_construction: vector.efConstruction,
      ef_runtime: vector.efRuntime,
    }),
  };
  return protocol === 3 ? { ...properties, flags } : [...Object.entries(properties).flat(), ...flags];
}
