import type { KeylessCommand, ModuleType } from '../commands/core/module-type.ts';
import { MODULE_TYPES } from '../commands/module-types.ts';
import { runAllSteps } from '../lib/steps.ts';
import { CommandError } from '../protocol/resp/command-error.ts';
import { isModuleType, type ValueType } from '../storage/records/value-type.ts';
import { Meter } from '../types/dataset/meter.ts';
import { JSON_TYPE_NAME } from '../types/json/document.ts';
import { splitIntoChunks, textsOf } from '../types/json/text/chunks.ts';
import { parseJson } from '../types/json/text/parse-json.ts';
import type { StreamId } from '../types/streams/stream-id.ts';
import { type BackupCollection, BrokenCollectionError, type ElementArgs } from './backup/stored-collection.ts';
import { jsonCommands } from './json-commands.ts';
import { entriesAddedBy, type KeyRequest, streamRequests } from './stream-requests.ts';

/** The limits on elements and bytes in one command. A larger element is sent alone. */
const MAX_ELEMENTS = 2_000;
const MAX_BYTES = 1 << 20;

/** A longer string is sent in chunks, which need less of the target's working memory. */
export const MAX_ARGUMENT_BYTES = 15 << 20;

/** Each command on a JSON document visits all its chunks, so it counts as at least this much of a transaction. */
const JSON_COMMAND_BYTES = MAX_BYTES / 32;

const ADD = { hash: 'HSET', list: 'RPUSH', set: 'SADD', zset: 'ZADD' } as const;

/** Commands that add one chunk of a value, and the number of elements that they add (bytes, for a string or a divided document). */
export interface ValuePart {
  readonly requests: readonly KeyRequest[];
  readonly elements: number;
  /** How many of the elements are hash fields with an expiry, which may be gone at any time. */
  readonly expiring?: number;
  /** Bytes of the longest field, member or item. */
  readonly longestName?: number;
  /** Whether it has an element so long that a request may have no room for a second copy of it, or of a long key. */
  readonly isHuge?: boolean;
}

/** A value that is read in chunks, because it may not fit in memory. */
export interface ChunkedValue {
  readonly type: ValueType;
  readonly parts: Iterable<ValuePart> | AsyncIterable<ValuePart>;
  /** Instead of `parts`, the valid chunks of a JSON document. How that is divided depends on the target. */
  readonly document?: () => readonly Buffer[];
  /** Counts the elements of a key, instead of the type's usual command. */
  readonly count?: KeyRequest;
}

/** Collects as many items as fit in one transaction. */
export class Batch<T> {
  readonly #lengthOf: (item: T) => number;
  #items: T[] = [];
  #bytes = 0;

  constructor(lengthOf: (item: T) => number) {
    this.#lengthOf = lengthOf;
  }

  /** @returns the previous items if this one does not fit in their batch. */
  add(item: T): readonly T[] {
    const length = this.#lengthOf(item);
    const isFull = this.#items.length === MAX_ELEMENTS || (this.#items.length > 0 && this.#bytes + length > MAX_BYTES);
    const before = isFull ? this.take() : [];
    this.#items.push(item);
    this.#bytes += length;
    return before;
  }

  take(): readonly T[] {
    const items = this.#items;
    this.#items = [];
    this.#bytes = 0;
    return items;
  }
}

export function collectionPart(type: keyof typeof ADD, elements: readonly ElementArgs[]): ValuePart {
  const longestName = Math.max(...elements.map(args => args[type === 'zset' ? 1 : 0]!.length));
  const sizes = { longestName, isHuge: lengthOfArgs(elements[0]!) > MAX_ARGUMENT_BYTES };
  if (type === 'hash' && elements.some(args => args.length > 2)) return { ...expiringHashPart(elements), ...sizes };
  return { requests: [key => [ADD[type], key, ...elements.flat()]], elements: elements.length, ...sizes };
}

/** One `HPEXPIREAT` for each run of fields with the same expiry. Redis 7.4 has no `HSETEX`. */
function expiringHashPart(elements: readonly ElementArgs[]): ValuePart {
  const runs: ElementArgs[][] = [];
  for (const [i, args] of elements.entries())
    if (i > 0 && args[2] === elements[i - 1]![2]) runs.at(-1)!.push(args);
    else runs.push([args]);
  const requests: KeyRequest[] = [key => ['HSET', key, ...elements.flatMap(args => args.slice(0, 2))]];
  for (const run of runs) {
    const [atMs, fields] = [run[0]![2], run.map(args => args[0]!)];
    if (atMs !== undefined) requests.push(key => ['HPEXPIREAT', key, atMs, 'FIELDS', String(run.length), ...fields]);
  }
  return { requests, elements: elements.length, expiring: elements.filter(args => args.length > 2).length };
}

export function streamPart(requests: readonly KeyRequest[]): ValuePart {
  const elements = requests.reduce((sum, request) => sum + entriesAddedBy(request), 0);
  return { requests, elements, isHuge: lengthOfRequest(requests[0]!) > MAX_ARGUMENT_BYTES };
}

/**
 * @param onDamagedEntry called for each stream entry that is skipped because it is damaged.
 * @throws BrokenCollectionError while the parts are read.
 */
export function storedValue(stored: BackupCollection, onDamagedEntry: (id: StreamId) => void): ChunkedValue {
  if (stored.type === JSON_TYPE_NAME) return jsonValue(() => validChunksOf(stored));
  return { type: stored.type, parts: partsOf(stored, onDamagedEntry) };
}

/** A damaged backup may have pages of different ages. */
function validChunksOf(stored: BackupCollection): readonly Buffer[] {
  const chunks = Iterator.from(stored.read()).map(([chunk]) => Buffer.from(chunk!));
  const meter = new Meter();
  try {
    const { text } = runAllSteps(parseJson(Buffer.concat([...textsOf(chunks)]), meter));
    return runAllSteps(splitIntoChunks(text, 0, meter));
  } catch (error) {
    throw error instanceof CommandError ? new BrokenCollectionError(error.message) : error;
  }
}

export function jsonValue(document: () => readonly Buffer[]): ChunkedValue {
  return { type: JSON_TYPE_NAME, parts: [], document };
}

/** One command, which is much faster than `dividedDocument`. */
export function wholeDocument(chunks: readonly Buffer[]): ChunkedValue {
  return { type: JSON_TYPE_NAME, parts: moduleParts(MODULE_TYPES[JSON_TYPE_NAME], chunks) };
}

export function dividedDocument(chunks: readonly Buffer[]): ChunkedValue {
  // Merging a member takes a lookup, however short it is.
  const lengthOf = (command: KeylessCommand): number =>
    command[0] === 'JSON.MERGE' ? MAX_BYTES : JSON_COMMAND_BYTES + lengthOfArgs(command);
  const parts = commandParts(jsonCommands(chunks), lengthOf, lengthOfArgs([...textsOf(chunks)]));
  // A merge creates the key again if it was evicted, so only its length shows that it is complete.
  return { type: JSON_TYPE_NAME, parts, count: key => ['JSON.DEBUG', 'MEMORY', key] };
}

function* partsOf(stored: BackupCollection, onDamagedEntry: (id: StreamId) => void): Generator<ValuePart> {
  const { type } = stored;
  if (isModuleType(type))
    yield* moduleParts(
      MODULE_TYPES[type],
      Iterator.from(stored.read()).map(([chunk]) => Buffer.from(chunk!)),
    );
  else if (type === 'stream')
    for (const requests of batchesOf(streamRequests(stored, onDamagedEntry), lengthOfRequest))
      yield streamPart(requests);
  else for (const elements of batchesOf(stored.read(), lengthOfArgs)) yield collectionPart(type, elements);
}

/** @param total the elements of the whole value, which the first part counts. */
function* commandParts(
  all: Iterable<KeylessCommand>,
  lengthOf: (command: KeylessCommand) => number,
  total: number,
): Generator<ValuePart> {
  let elements = total;
  for (const commands of batchesOf(all, lengthOf)) {
    yield { requests: commands.map(command => key => command.toSpliced(1, 0, key)), elements };
    elements = 0;
  }
}

export function* moduleParts(type: ModuleType, chunks: Iterable<Buffer>): Generator<ValuePart> {
  try {
    yield* commandParts(type.toCommands(chunks), lengthOfArgs, 1);
  } catch (error) {
    throw error instanceof CommandError ? new BrokenCollectionError(error.message) : error;
  }
}

export function* batchesOf<T>(items: Iterable<T>, lengthOf: (item: T) => number): Generator<readonly T[]> {
  const batch = new Batch(lengthOf);
  for (const item of items) {
    const full = batch.add(item);
    if (full.length > 0) yield full;
  }
  const last = batch.take();
  if (last.length > 0) yield last;
}

export function lengthOfArgs(args: ElementArgs): number {
  return args.reduce((sum, arg) => sum + arg.length, 0);
}

export function lengthOfRequest(request: KeyRequest): number {
  return lengthOfArgs(request(''));
}

/**
 * A string too long for one command. Each `APPEND` rewrites the whole string on disk, so the chunks are as large as
 * possible.
 */
export function longString(value: Uint8Array): ChunkedValue {
  return { type: 'string', parts: chunksOf(value) };
}

function* chunksOf(value: Uint8Array): Generator<ValuePart> {
  // A string can grow to twice the largest request.
  const chunkBytes = Math.min(MAX_ARGUMENT_BYTES, Math.ceil(value.length / 3));
  for (let start = 0; start < value.length; start += chunkBytes) {
    const chunk = value.subarray(start, start + chunkBytes);
    yield { requests: [key => ['APPEND', key, chunk]], elements: chunk.length };
  }
}
