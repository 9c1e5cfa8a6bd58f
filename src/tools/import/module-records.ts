import { type ModuleTypeId, readModuleField } from '../../protocol/rdb/module-values.ts';
import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import {
  DICTIONARY_RECORD,
  decodeRedisIndexes,
  INDEX_RECORD,
  type RecordValue,
} from '../../protocol/rdb/redis-indexes.ts';
import type { SavedIndex } from '../../protocol/rdb/search-indexes.ts';
import { decodeValkeySection, VALKEY_INDEX_RECORD } from '../../protocol/rdb/valkey-indexes.ts';
import { describeIndex } from '../index-transfer.ts';
import type { RdbReader } from '../rdb/rdb-reader.ts';
import type { Importer } from './importer.ts';
import { quoted } from './omissions.ts';

/** The most heap that a record may take. The definitions of a keyspace are far smaller, but synonyms count too. */
const MAX_RECORD_BYTES = 64 << 20;
const VALUE_BYTES = 24;

/** Reads a module's auxiliary record, and reports what cannot be imported. @returns the indexes that it defines. */
export async function readModuleRecord(
  reader: RdbReader,
  { name: type, version }: ModuleTypeId,
  importer: Pick<Importer, 'omit' | 'omitIndex'>,
): Promise<readonly SavedIndex[]> {
  if (type === VALKEY_INDEX_RECORD.name) return readValkeyIndexes(reader, version, importer);
  if (type !== INDEX_RECORD) {
    const [, count, name] = (await readValues(reader, 3 * VALUE_BYTES)).values;
    if (type !== DICTIONARY_RECORD) importer.omit('auxiliary records of modules', Buffer.from(type), false);
    else if (typeof name === 'string')
      importer.omitIndex(`${count} spelling dictionaries, such as ${quoted(Buffer.from(name.slice(0, -1), 'latin1'))}`);
    return [];
  }
  const { values, isWhole } = await readValues(reader, MAX_RECORD_BYTES);
  const { decoded, failure } = decodeRedisIndexes(values, version);
  for (const { index, synonyms } of decoded)
    if (synonyms > 0)
      importer.omitIndex(`${synonyms} synonyms of ${describeIndex(index, 'synonyms are not supported')}`);
  if (failure !== undefined) {
    const reason = isWhole ? failure.reason : `the definitions need more than ${MAX_RECORD_BYTES >> 20} MiB`;
    const others = failure.following > 0 ? `, and the ${failure.following} after it` : '';
    importer.omitIndex(describeIndex({ db: 0, name: failure.name }, reason) + others);
  }
  return decoded.map(({ index }) => index);
}

/** Holds one string at a time, because the record also has the content of the indexes. */
async function readValkeyIndexes(
  reader: RdbReader,
  version: number,
  importer: Pick<Importer, 'omitIndex'>,
): Promise<readonly SavedIndex[]> {
  const indexes: SavedIndex[] = [];
  let failure = version === VALKEY_INDEX_RECORD.version ? undefined : `version ${version} of their format is unknown`;
  for (let supplements = 0; ;) {
    const field = await reader.read(readModuleField);
    if (field === undefined) break;
    if (typeof field !== 'object' || failure !== undefined) continue;
    if (supplements > 0) {
      if (field.length === 0) supplements--;
      continue;
    }
    try {
      const { index, problem, ...section } = decodeValkeySection(field);
      supplements = section.supplements;
      if (problem !== undefined) importer.omitIndex(describeIndex(index!, problem));
      else if (index !== undefined) indexes.push(index);
    } catch (error) {
      if (!(error instanceof RdbFormatError)) throw error;
      failure = error.message;
    }
  }
  if (failure !== undefined)
    importer.omitIndex(`the search indexes of Valkey after the first ${indexes.length} (${failure})`);
  return indexes;
}

/** Consumes the whole record, and keeps the values that begin within `maxBytes`. */
async function readValues(
  reader: RdbReader,
  maxBytes: number,
): Promise<{ readonly values: readonly RecordValue[]; readonly isWhole: boolean }> {
  const values: RecordValue[] = [];
  for (let bytes = 0; ;) {
    const field = await reader.read(readModuleField);
    if (field === undefined) return { values, isWhole: bytes <= maxBytes };
    const isString = typeof field === 'object';
    if (bytes < maxBytes) values.push(isString ? field.toString('latin1', 0, maxBytes) : Number(field));
    bytes += VALUE_BYTES + (isString ? field.length : 0);
  }
}
