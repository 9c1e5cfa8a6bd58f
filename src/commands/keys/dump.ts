import { REPLY_COPIES } from '../../lib/copy-factors.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import { beginExpiringHash, EXPIRING_HASH } from '../../protocol/rdb/expiring-hashes.ts';
import { MODULE_VALUE } from '../../protocol/rdb/module-values.ts';
import { Payload } from '../../protocol/rdb/payload.ts';
import { StreamOutput } from '../../protocol/rdb/stream-output.ts';
import {
  type CollectionOutput,
  ENCODING,
  IntsetOutput,
  ListOutput,
  ListpackOutput,
  plainOutput,
  stringOf,
  type TableType,
  tableOutput,
} from '../../protocol/rdb/value-output.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { bytesOf } from '../../storage/operations/detached-value.ts';
import type { LiveValue } from '../../storage/operations/outcome.ts';
import { isModuleType, type ModuleTypeName } from '../../storage/records/value-type.ts';
import { type AnyCollection, type EachElement, visitElements } from '../../types/collections/elements.ts';
import { type Hash, isExpiring, type SortedSet } from '../../types/collections/interfaces.ts';
import type { DatasetKeys, LongRead } from '../../types/dataset/dataset-keys.ts';
import { writeStream } from '../../types/streams/stream-rdb.ts';
import { FIRST_ARGUMENT, type KeyCommand } from '../core/command.ts';
import { encodeModuleValue } from '../module-types.ts';
import { visitReversed } from '../sorted-sets/sorted-set-command.ts';
import { openStream } from '../streams/stream-command.ts';
import { isDataset } from '../strings/compare-and-set.ts';
import { MAX_REPLY_BYTES, replyTooLong } from '../syntax/errors.ts';

export const DUMP: KeyCommand = {
  name: 'dump',
  crdt: true,
  scope: 'keys',
  usage: 'key',
  flags: ['readonly'],
  keys: FIRST_ARGUMENT,
  keyFlags: ['RO', 'access'],
  summary: "Serialize a key's value in RDB format, for RESTORE",
  group: 'generic',
  logVersion: SINCE.genericCommands,
  run({ args, keys, reply }) {
    const key = args[1]!;
    if (isDataset(keys)) return dumpInSlices(keys, key, reply);
    keys.readInSlices(key, dumpString, args);
  },
};

function dumpString(value: Uint8Array | undefined): LongRead {
  if (value === undefined) return { steps: 0, run: () => true, reply: later => later.nullBulk() };
  const payload = payloadOf(value);
  return {
    steps: payload.blocks,
    run(from, to) {
      payload.addBlocks(from, to);
      return false;
    },
    reply: later => later.bulk(payload.seal()),
  };
}

function dumpInSlices(keys: DatasetKeys, key: Buffer, reply: ReplyWriter): void {
  const found = keys.find(key);
  if (found === undefined) return reply.nullBulk();
  if (found.length > MAX_REPLY_BYTES) return reply.error(replyTooLong(MAX_REPLY_BYTES, found.length));
  keys.memory.hold(found.length);
  keys.memory.require(REPLY_COPIES * found.length);
  encodeValue(keys, key, found, (encoding, parts) => {
    const payload = Payload.of(encoding, parts);
    keys.inSlices(
      payload.blocks,
      (from, to) => payload.addBlocks(from, to),
      () => reply.bulk(payload.seal()),
    );
  });
}

/**
 * Encodes a key's value in time slices.
 *
 * @param done gets the RDB type byte and what follows it.
 */
function encodeValue(
  keys: DatasetKeys,
  key: Buffer,
  found: LiveValue,
  done: (encoding: number, parts: readonly Uint8Array[]) => void,
): void {
  if (found.type === 'string') return done(ENCODING.string, [stringOf(bytesOf(found))]);
  const isPortable = keys.logVersion >= SINCE.minimalBacklens;
  if (found.type === 'stream') {
    const stream = openStream(keys, key);
    const output = new StreamOutput(stream.state.idempotency !== undefined, isPortable ? undefined : 'padded');
    const steps = writeStream(stream, output);
    return runSteps(keys, steps, () => done(output.encoding, output.finish()));
  }
  if (isModuleType(found.type)) {
    const parts: Uint8Array[] = [];
    return runSteps(keys, encodeChunks(keys, key, found.type, parts), () => done(MODULE_VALUE, parts));
  }
  const [type, encoding] = [found.type!, found.encoding];
  const collection = keys.open(key, type);
  const output = type === 'list' ? new ListOutput(isPortable) : outputFor(type, collection, encoding);
  const { size } = collection;
  const add: EachElement = (name, value, number) => output.add(name, value, number);
  keys.inSlices(
    size,
    (from, to) =>
      // Redis writes a large sorted set in reverse order.
      output.encoding === ENCODING.sortedSetTable
        ? visitReversed(collection as SortedSet, size - to, to - from, (member, score) => add(member, NO_BYTES, score))
        : visitElements(type, collection, from, to - from, add),
    () => done(output.encoding, output.finish()),
  );
}

function* encodeChunks(keys: DatasetKeys, key: Buffer, type: ModuleTypeName, parts: Uint8Array[]): Steps<void> {
  const chunks = keys.open(key, type);
  keys.countVisits(chunks.size);
  function* readChunks(): Generator<Buffer> {
    for (let position = 0; position < chunks.size; position++) yield chunks.at(position)!;
  }
  for (const part of encodeModuleValue(type, readChunks))
    if (part === undefined) yield;
    else parts.push(part);
}

function runSteps(keys: DatasetKeys, steps: Steps<void>, done: () => void): void {
  keys.searchInSlices(Number.POSITIVE_INFINITY, () => steps.next().done === true, done);
}

function payloadOf(text: Uint8Array): Payload {
  return Payload.of(ENCODING.string, [stringOf(text)]);
}

/** The output for the encoding that Redis would choose for a hash, a set or a sorted set. */
function outputFor(type: TableType, collection: AnyCollection, encoding: string | undefined): CollectionOutput {
  const hash = collection as Hash;
  if (isExpiring(hash))
    return plainOutput(EXPIRING_HASH, out => beginExpiringHash(out, hash.size, hash.earliestExpiry));
  if (encoding === 'intset') return new IntsetOutput();
  if (encoding !== 'listpack' || type === 'set') return tableOutput(type, collection.size);
  return new ListpackOutput(type === 'hash' ? ENCODING.hashListpack : ENCODING.sortedSetListpack);
}
