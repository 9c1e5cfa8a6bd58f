import { Double, type ReplyData, type ReplyFields, writeData } from '../../commands/syntax/reply-map.ts';
import { sum } from '../../lib/sum.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { Cursors } from '../aggregate/cursors.ts';
import { NO_REJECTIONS, type Rejections } from '../index/index-statistics.ts';
import type { Field } from '../schema/field.ts';
import { Schema } from '../schema/schema.ts';
import { STOP_WORDS } from '../text/words.ts';
import type { IndexStatus, Part } from './part.ts';

/** For figures that describe Redis's storage. */
const NOT_MEASURED = new Double(Number.NaN);

function bytes(latin1: string): Buffer {
  return Buffer.from(latin1, 'latin1');
}

/**
 * The reply to `FT.INFO`. node-redis 4 reads the fields up to `stopwords_list` by position.
 *
 * @param cursors undefined in a transaction.
 */
export function writeInfo(
  reply: ReplyWriter,
  parts: readonly Part[],
  cursors: Cursors | undefined,
  maxCursors: number,
): void {
  const statuses = parts.map(({ info }) => info!);
  const total = (name: keyof IndexStatus['counts']): number => sum(statuses.map(({ counts }) => counts[name]));
  const { definition } = statuses[0]!;
  const schema = new Schema(definition.args);
  const progress = sum(parts.map(part => part.progress)) / parts.length;
  writeData(reply, {
    index_name: bytes(definition.name),
    index_options: [...schema.flags],
    index_definition: describeKeys(schema),
    attributes: schema.fields.map(field => describeField(field, reply.protocol)),
    num_docs: total('documents'),
    max_doc_id: total('documents'),
    num_terms: total('terms'),
    num_records: total('postings'),
    inverted_sz_mb: NOT_MEASURED,
    vector_index_sz_mb: new Double(total('vectorBytes') / 2 ** 20),
    total_inverted_index_blocks: 0,
    offset_vectors_sz_mb: NOT_MEASURED,
    doc_table_size_mb: NOT_MEASURED,
    sortable_values_size_mb: NOT_MEASURED,
    key_table_size_mb: NOT_MEASURED,
    records_per_doc_avg: new Double(total('postings') / total('documents')),
    bytes_per_record_avg: NOT_MEASURED,
    offsets_per_term_avg: NOT_MEASURED,
    offset_bits_per_record_avg: NOT_MEASURED,
    hash_indexing_failures: total('rejections'),
    indexing: Number(progress < 1),
    percent_indexed: new Double(progress),
    gc_stats: {},
    cursor_stats: cursors ? describeCursors(cursors, parts[0]!.fingerprint, maxCursors) : {},
    ...(schema.stopWords !== STOP_WORDS && { stopwords_list: Array.from(schema.stopWords, bytes) }),
    total_index_memory_sz_mb: new Double(total('bytes') / 2 ** 20),
    vector_backlog: total('backlog'),
    create_arguments: definition.args.map(bytes),
    aliases: definition.aliases.map(bytes),
    'Index Errors': {
      ...describeRejections(
        statuses.map(({ counts, lastRejection: [problem, key] }) => ({ count: counts.rejections, problem, key })),
      ),
      'background indexing status': statuses.some(({ isOutOfMemory }) => isOutOfMemory) ? 'OOM failure' : 'OK',
    },
    ...describeStatistics(schema, statuses),
    tag_overhead_sz_mb: NOT_MEASURED,
    text_overhead_sz_mb: NOT_MEASURED,
    geoshapes_sz_mb: new Double(0),
    total_indexing_time: NOT_MEASURED,
    cleaning: 0,
  });
}

function describeCursors(cursors: Cursors, index: string, capacity: number): ReplyFields {
  const { size } = cursors;
  return { global_idle: size, global_total: size, index_capacity: capacity, index_total: cursors.countOf(index) };
}

function describeStatistics({ fields }: Schema, statuses: readonly IndexStatus[]): Record<string, ReplyData> {
  const shards = statuses.map(({ statistics }) => statistics);
  if (shards.length < statuses.length) return {};
  const isUsed = (dialect: number): boolean => shards.some(({ dialects }) => dialects & (1 << dialect));
  return {
    // Each use reaches all shards.
    number_of_uses: Math.max(...shards.map(({ uses }) => uses)),
    dialect_stats: Object.fromEntries([1, 2, 3, 4].map(dialect => [`dialect_${dialect}`, Number(isUsed(dialect))])),
    'field statistics': fields.map(field => ({
      identifier: field.bytes,
      attribute: bytes(field.name),
      'Index Errors': describeRejections(
        shards.flatMap(({ fieldRejections }) => fieldRejections[field.position] ?? []),
      ),
    })),
  };
}

function describeRejections(ofShards: readonly Rejections[]): ReplyFields {
  const { problem, key } = ofShards.find(({ count }) => count > 0) ?? NO_REJECTIONS;
  return {
    'indexing failures': sum(ofShards.map(({ count }) => count)),
    'last indexing error': bytes(problem),
    'last indexing error key': bytes(key),
  };
}

function describeKeys(schema: Schema): ReplyFields {
  return {
    key_type: schema.isJson ? 'JSON' : 'HASH',
    prefixes: schema.prefixes.map(bytes),
    filter: schema.filter && bytes(schema.filter.text),
    default_language: schema.language === 'english' ? undefined : schema.language,
    language_field: schema.languageField?.bytes,
    default_score: new Double(schema.score),
    score_field: schema.scoreField?.bytes,
    payload_field: schema.payloadField?.bytes,
    indexes_all: 'false',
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
    ...(type === 'TEXT' && { WEIGHT: new Double(field.weight) }),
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
