import { moduleTypeFor } from '../../commands/module-types.ts';
import { runAllSteps } from '../../lib/steps.ts';
import type { CollectionEncoding, RdbElement } from '../../protocol/rdb/encodings.ts';
import { checkValueType } from '../../protocol/rdb/file-items.ts';
import { collectionEncodingOf } from '../../protocol/rdb/key-pieces.ts';
import {
  MODULE_VALUE,
  ModuleFields,
  readModuleField,
  readModuleTypeId,
  skipModulePart,
} from '../../protocol/rdb/module-values.ts';
import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import type { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import {
  isStream,
  isStreamOfRedis8,
  producerParts,
  readProducers,
  readStreamGroup,
  readStreamNode,
  readStreamState,
  type StreamEntry,
  type StreamPart,
  type StreamState,
} from '../../protocol/rdb/streams.ts';
import { type HashTemplates, templateHashEncoding } from '../../protocol/rdb/template-hashes.ts';
import { ARRAY, skipArrayElement, skipArrayHeader } from '../../protocol/rdb/unsupported-values.ts';
import { compactScore, ENCODING } from '../../protocol/rdb/value-output.ts';
import { NEWEST_VERSION } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { isModuleType } from '../../storage/records/value-type.ts';
import { Meter } from '../../types/dataset/meter.ts';
import { JSON_TYPE_NAME } from '../../types/json/document.ts';
import type { ElementArgs } from '../backup/stored-collection.ts';
import type { RdbReader } from '../rdb/rdb-reader.ts';
import { type KeyRequest, RdbStreamRequests } from '../stream-requests.ts';
import {
  Batch,
  type ChunkedValue,
  collectionPart,
  jsonValue,
  lengthOfArgs,
  lengthOfRequest,
  moduleParts,
  streamPart,
  type ValuePart,
} from '../value-parts.ts';

/** The maximum number of elements read at once. */
const ELEMENTS_PER_READ = 1_000;

/** If a stream has more, its end is read first, so that its entries need not wait in memory. */
const MAX_HELD_BYTES = 1 << 20;

const VALKEY_BLOOM = 'bloomfltr';
const VALKEY_FILTERS =
  'Bloom filters of Valkey (their hash functions differ: delete them there, and add the items again)';

/** A value that cannot be imported. */
export interface Unsupported {
  /** A description, such as `values of the module type TSDB-TYPE`. */
  readonly unsupported: string;
}

/**
 * Reads an RDB value. A chunked value must be consumed completely before anything else is read.
 *
 * @param encoding the value's type byte.
 * @param version the RDB version of the file or payload.
 * @param mapFieldExpiry changes the expiry of each hash field, in Unix milliseconds.
 * @throws RdbFormatError
 */
export async function readValue(
  reader: RdbReader,
  encoding: number,
  version: number,
  mapFieldExpiry = (atMs: number) => atMs,
  templates?: HashTemplates,
): Promise<Uint8Array | ChunkedValue | Unsupported> {
  checkValueType(version, encoding);
  if (encoding === ENCODING.string) return reader.read(input => input.string());
  const collection = collectionEncodingOf(encoding, version) ?? templateHashEncoding(encoding, templates);
  if (collection !== undefined)
    return { type: collection.type, parts: collectionParts(reader, collection, mapFieldExpiry) };
  if (isStream(encoding) || isStreamOfRedis8(encoding)) return { type: 'stream', parts: streamParts(reader, encoding) };
  if (encoding === MODULE_VALUE) return readModuleValue(reader);
  if (encoding === ARRAY) {
    for (let left = await reader.read(skipArrayHeader); left > 0;)
      left -= (await reader.readSome(Math.min(left, ELEMENTS_PER_READ), skipArrayElement)).length;
    return { unsupported: 'arrays' };
  }
  throw new RdbFormatError(`unknown value type ${encoding}`);
}

async function readModuleValue(reader: RdbReader): Promise<ChunkedValue | Unsupported> {
  const id = await reader.read(readModuleTypeId);
  const type = moduleTypeFor(id);
  if (type === undefined) {
    while (await reader.read(skipModulePart));
    if (id.name === VALKEY_BLOOM) return { unsupported: VALKEY_FILTERS };
    return {
      unsupported: `values of the module type ${id.name}${isModuleType(id.name) ? `, version ${id.version}` : ''}`,
    };
  }
  const fields = new ModuleFields();
  while (fields.add(await reader.read(readModuleField)));
  try {
    const chunks = runAllSteps(type.fromRdb(fields.all, id.version, new Meter(), NEWEST_VERSION));
    if (type.name === JSON_TYPE_NAME) return jsonValue(() => [...chunks]);
    return { type: type.name, parts: moduleParts(type, chunks) };
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    return { unsupported: `values of the module type ${id.name} (${error.message})` };
  }
}

type MapExpiry = (atMs: number) => number;

function collectionParts(
  reader: RdbReader,
  encoding: CollectionEncoding,
  mapExpiry: MapExpiry,
): AsyncGenerator<ValuePart> {
  return partsOf(elementsOf(reader, encoding, mapExpiry), lengthOfArgs, elements =>
    collectionPart(encoding.type, elements),
  );
}

async function* elementsOf(
  reader: RdbReader,
  encoding: CollectionEncoding,
  mapExpiry: MapExpiry,
): AsyncGenerator<Iterable<ElementArgs>> {
  const { type, isCounted, readPart } = encoding.readHeader ? await reader.read(encoding.readHeader) : encoding;
  for (let left = isCounted ? await reader.read(readCount) : 1; left > 0;) {
    const parts = await reader.readSome(Math.min(left, ELEMENTS_PER_READ), readPart);
    left -= parts.length;
    yield argsIn(type, parts, mapExpiry);
  }
}

function* argsIn(
  type: CollectionEncoding['type'],
  parts: Iterable<Iterable<RdbElement>>,
  mapExpiry: MapExpiry,
): Generator<ElementArgs> {
  for (const part of parts) for (const element of part) yield argsOf(type, element, mapExpiry);
}

function argsOf(
  type: CollectionEncoding['type'],
  { item, value, score, expiryAtMs }: RdbElement,
  mapExpiry: MapExpiry,
): ElementArgs {
  if (expiryAtMs !== undefined) return [item, value!, String(mapExpiry(expiryAtMs))];
  if (type === 'hash') return [item, value!];
  return type === 'zset' ? [compactScore(score!), item] : [item];
}

function streamParts(reader: RdbReader, encoding: number): AsyncGenerator<ValuePart> {
  return partsOf(streamRequests(reader, encoding), lengthOfRequest, streamPart);
}

/** The groups come last, and tell where the entries need placeholders. Unless they can be read first, all nodes wait. */
async function* streamRequests(reader: RdbReader, encoding: number): AsyncGenerator<Iterable<KeyRequest>> {
  let left = await reader.read(readCount);
  const readNodes = async (): Promise<readonly Iterable<StreamEntry>[]> => {
    const nodes = await reader.readSome(Math.min(left, ELEMENTS_PER_READ), readStreamNode);
    left -= nodes.length;
    return nodes;
  };
  const held: Iterable<StreamEntry>[] = [];
  const maxOffset = reader.path === undefined ? Number.POSITIVE_INFINITY : reader.offset + MAX_HELD_BYTES;
  while (left > 0 && reader.offset < maxOffset) held.push(...(await readNodes()));
  const looksAhead = left > 0;
  const readEnd = (from: RdbReader) => readStreamEnd(from, left, encoding);
  const end = await (looksAhead ? reader.lookAhead(readEnd) : readEnd(reader));
  const requests = new RdbStreamRequests(end.state, end.groups);
  yield requests.forEntries(entriesIn(held.splice(0)));
  while (left > 0) yield requests.forEntries(entriesIn(await readNodes()));
  if (looksAhead) await readEnd(reader);
  yield requests.forRest();
}

/** Skips this many nodes, and reads what follows them. */
async function readStreamEnd(
  reader: RdbReader,
  nodeCount: number,
  encoding: number,
): Promise<{ readonly state: StreamState; readonly groups: readonly StreamPart[] }> {
  for (let left = nodeCount; left > 0;)
    left -= (await reader.readSome(Math.min(left, ELEMENTS_PER_READ), readStreamNode)).length;
  const state = await reader.read(input => readStreamState(input, encoding));
  const groups: Iterable<StreamPart>[] = [];
  for (let left = await reader.read(readCount); left > 0; left--)
    groups.push(await reader.read(input => readStreamGroup(input, encoding)));
  if (isStreamOfRedis8(encoding)) groups.push(producerParts(await reader.read(readProducers)));
  return { state, groups: groups.flatMap(parts => [...parts]) };
}

function* entriesIn(nodes: Iterable<Iterable<StreamEntry>>): Generator<StreamEntry> {
  for (const node of nodes) yield* node;
}

function readCount(input: RdbInput): number {
  return input.length();
}

/** Groups items into batches. */
async function* partsOf<T>(
  items: AsyncIterable<Iterable<T>>,
  lengthOf: (item: T) => number,
  partOf: (items: readonly T[]) => ValuePart,
): AsyncGenerator<ValuePart> {
  const batch = new Batch(lengthOf);
  for await (const some of items)
    for (const item of some) {
      const full = batch.add(item);
      if (full.length > 0) yield partOf(full);
    }
  const last = batch.take();
  if (last.length > 0) yield partOf(last);
}
