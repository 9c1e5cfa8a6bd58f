import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import {
  COLLECTION_ENCODINGS,
  type CollectionEncoding,
  elementsIn,
  type RdbElement,
} from '../../protocol/rdb/encodings.ts';
import { expiringHashEncoding } from '../../protocol/rdb/expiring-hashes.ts';
import { FIRST_VALKEY_VERSION } from '../../protocol/rdb/file-items.ts';
import { Decompressor } from '../../protocol/rdb/lzf.ts';
import {
  MODULE_VALUE,
  type ModuleField,
  ModuleFields,
  readCompressedField,
  readModuleField,
  readModuleTypeId,
} from '../../protocol/rdb/module-values.ts';
import type { Payload } from '../../protocol/rdb/payload.ts';
import { RdbFormatError, StringTooLongError, UnsupportedError } from '../../protocol/rdb/rdb-error.ts';
import { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import { isStream, isStreamOfRedis8, streamParts } from '../../protocol/rdb/streams.ts';
import { TEMPLATE_VERSION, templateHashEncoding } from '../../protocol/rdb/template-hashes.ts';
import { MAX_STRING_BYTES } from '../../protocol/redis/key-limits.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { absolute, plainMs } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import { type AnyCollection, elementWriter } from '../../types/collections/elements.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import type { Meter } from '../../types/dataset/meter.ts';
import { ELEMENT_BYTES, requireMemory, STORED_COPIES } from '../../types/dataset/require-memory.ts';
import { Stream } from '../../types/streams/stream.ts';
import { storedBytesOf, streamFiller } from '../../types/streams/stream-rdb.ts';
import type { KeyCommandContext } from '../core/context.ts';
import { runMetered } from '../core/metered.ts';
import { takeInSlices } from '../core/time-slicing.ts';
import { moduleTypeFor } from '../module-types.ts';
import { FORMER_NEWEST_VERSION } from './payload-check.ts';

const BAD_FORMAT = 'ERR Bad data format';

const DECOMPRESSED_PER_STEP = 256 << 10;

/**
 * Restores a collection and replies. A first pass validates all elements before any is stored.
 *
 * @param expiry Unix milliseconds, the result of `absolute`, or `NEVER`.
 * @throws CommandError
 */
export function restoreCollection(
  context: KeyCommandContext,
  keys: DatasetKeys,
  payload: Payload,
  expiry: number,
): void {
  const { value, version } = payload;
  const encoding = value[0]!;
  const key = context.args[1]!;
  const collection =
    COLLECTION_ENCODINGS[encoding] ?? (version === TEMPLATE_VERSION ? templateHashEncoding(encoding) : undefined);
  const expiring = keys.logVersion >= SINCE.fieldExpiry ? expiringHashEncoding(encoding, version) : undefined;
  const isLater = version > FORMER_NEWEST_VERSION;
  const input = (): RdbInput => new RdbInput(value.subarray(1), false, keys.logVersion < SINCE.minimalBacklens);
  if (collection !== undefined)
    restoreParts(context, keys, expiry, {
      read: () => elementsIn(input(), collection),
      byteLength: ({ item, value }) => item.length + (value?.length ?? 0),
      fill: () => filler(collection.type, keys.create(key, collection.type, expiry), 0),
    });
  else if (expiring !== undefined) restoreExpiringHash(context, keys, expiry, () => elementsIn(input(), expiring));
  else if (isStream(encoding) || (isStreamOfRedis8(encoding) && isLater && version < FIRST_VALKEY_VERSION))
    restoreParts(context, keys, expiry, {
      read: () => streamParts(input(), encoding, keys.logVersion >= SINCE.redis88),
      byteLength: storedBytesOf,
      fill: () => streamFiller(new Stream(keys.create(key, 'stream', expiry)), keys.logVersion),
    });
  else if (encoding === MODULE_VALUE && keys.logVersion >= SINCE.modules)
    runMetered(keys, context.reply, meter => checked(restoreModuleValue(context, keys, input(), expiry, meter)));
  else throw new CommandError(isLater ? `${BAD_FORMAT}: value type ${encoding} is not supported` : BAD_FORMAT);
}

/** Redis also uses these encodings for a hash whose fields once had an expiry. */
function restoreExpiringHash(
  context: KeyCommandContext,
  keys: DatasetKeys,
  expiry: number,
  read: () => Iterator<RdbElement, void>,
): void {
  const key = context.args[1]!;
  let hasExpiry = false;
  restoreParts(context, keys, expiry, {
    read,
    byteLength({ item, value, expiryAtMs }) {
      hasExpiry ||= expiryAtMs !== undefined;
      return item.length + value!.length;
    },
    fill: () =>
      filler(
        'hash',
        hasExpiry ? keys.createExpiringHash(key, expiry) : keys.create(key, 'hash', expiry),
        context.server.wallMs(),
      ),
  });
}

/** A value that is decoded incrementally. */
interface Parts<T> {
  read(): Iterator<T, void>;
  byteLength(part: T): number;
  /** Replaces the key's value with an empty one. @returns a function that adds a part. */
  fill(): (part: T) => void;
}

function restoreParts<T>(
  { args, reply, server }: KeyCommandContext,
  keys: DatasetKeys,
  expiry: number,
  { read, byteLength, fill }: Parts<T>,
): void {
  let count = 0;
  let bytes = 0;
  const measure = (part: T): void => {
    count++;
    bytes += byteLength(part);
    // Each of the two passes may decompress the elements.
    keys.memory.require(2 * bytes + STORED_COPIES * (bytes + ELEMENT_BYTES * count));
  };
  takeInSlices(keys, checked(read()), measure, () => {
    if (count === 0) throw new CommandError(BAD_FORMAT);
    requireMemory(keys, bytes);
    if (expiry === NEVER || plainMs(expiry) > server.wallMs())
      return takeInSlices(keys, checked(read()), fill(), () => reply.ok());
    keys.remove(args[1]!);
    reply.ok();
  });
}

/** Returns a function that adds an element, unless it is a field that has expired by `nowMs`. */
export function filler(
  type: CollectionEncoding['type'],
  collection: AnyCollection,
  nowMs: number,
): (element: RdbElement) => void {
  const add = elementWriter(type, collection);
  return ({ item, value = NO_BYTES, score, expiryAtMs = NEVER }) => {
    if (expiryAtMs === NEVER || expiryAtMs > nowMs) add(item, value, score ?? absolute(expiryAtMs));
  };
}

function checked<T>(parts: Iterator<T, void>): Iterator<T, void> {
  return { next: () => rejectCorrupt(() => parts.next()) };
}

/** @throws CommandError if the payload is corrupt or too long. */
export function rejectCorrupt<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof StringTooLongError) throw new CommandError(`ERR ${error.message}`);
    if (error instanceof UnsupportedError) throw new CommandError(`${BAD_FORMAT}: ${error.message}`);
    throw error instanceof RdbFormatError ? new CommandError(BAD_FORMAT) : error;
  }
}

/**
 * Restores a value of a module type, and replies.
 *
 * @param expiry Unix milliseconds, the result of `absolute`, or `NEVER`.
 * @throws CommandError or RdbFormatError, before the key changes.
 */
function* restoreModuleValue(
  { args, reply, server }: KeyCommandContext,
  keys: DatasetKeys,
  input: RdbInput,
  expiry: number,
  meter: Meter,
): Steps<void> {
  const id = readModuleTypeId(input);
  const type = moduleTypeFor(id);
  if (type === undefined)
    throw new UnsupportedError(`version ${id.version} of the module type ${id.name} is not supported`);
  const fields = new ModuleFields();
  for (let before = 0; fields.add(yield* readField(input, meter, keys.logVersion)); before = fields.bytes) {
    if (fields.bytes > MAX_STRING_BYTES) throw new RdbFormatError('a module value is too long');
    keys.memory.hold(fields.bytes - before);
    if (meter.spendLinear(fields.bytes - before)) yield;
  }
  if (input.remaining > 0) throw new RdbFormatError('there is more than one value');
  const restored = yield* type.fromRdb(fields.all, id.version, meter, keys.logVersion);
  requireMemory(keys, fields.bytes);
  if (expiry !== NEVER && plainMs(expiry) <= server.wallMs()) keys.remove(args[1]!);
  else {
    const chunks = keys.create(args[1]!, type.name, expiry);
    for (const chunk of restored) {
      chunks.insert(chunks.size, chunk);
      if (meter.spendLinear(chunk.length)) yield;
    }
  }
  reply.ok();
}

/** Like `readModuleField`, but decompresses in time slices, and only what fits into the working memory. */
function* readField(input: RdbInput, meter: Meter, logVersion: number): Steps<ModuleField | undefined> {
  const compressed = logVersion >= SINCE.longModuleValues ? readCompressedField(input) : undefined;
  if (compressed === undefined) return readModuleField(input);
  if (compressed.length > MAX_STRING_BYTES) throw new RdbFormatError('a module value is too long');
  meter.memory.require(compressed.length);
  const decompressor = new Decompressor(compressed.bytes, compressed.length);
  while (decompressor.advance(DECOMPRESSED_PER_STEP)) if (meter.spendLinear(DECOMPRESSED_PER_STEP)) yield;
  return decompressor.output;
}
