import type { Steps } from '../../lib/steps.ts';
import { ExpiringHashOutput } from '../../rdb/expiring-hashes.ts';
import { MODULE_VALUE } from '../../rdb/module-values.ts';
import { Payload } from '../../rdb/payload.ts';
import { StreamOutput } from '../../rdb/stream-output.ts';
import {
  type CollectionOutput,
  ENCODING,
  IntsetOutput,
  ListOutput,
  ListpackOutput,
  stringOf,
  TableOutput,
} from '../../rdb/value-output.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import { REPLY_COPIES } from '../../resp/reply-writer.ts';
import { bytesOf } from '../../store/operations/detached-value.ts';
import type { LiveValue } from '../../store/operations/outcome.ts';
import { isModuleType, type ModuleTypeName } from '../../store/records/value-type.ts';
import { type ExpiringHash, isExpiring, type SortedSet } from '../core/collections.ts';
import { FIRST_ARGUMENT, type KeyCommand } from '../core/command.ts';
import type { DatasetKeys, LongRead } from '../core/context.ts';
import { MAX_REPLY_BYTES, replyTooLong } from '../core/errors.ts';
import { encodeModuleValue } from '../modules/module-types.ts';
import { visitReversed } from '../sorted-sets/sorted-set-command.ts';
import { openStream } from '../streams/stream-command.ts';
import { writeStream } from '../streams/stream-rdb.ts';
import { isDataset } from '../strings/compare-and-set.ts';

export const DUMP: KeyCommand = {
  name: 'dump',
  crdt: true,
  scope: 'keys',
  usage: 'key',
  arity: 2,
  flags: ['readonly'],
  keys: FIRST_ARGUMENT,
  keyFlags: ['RO', 'access'],
  summary: "Serialize a key's value in RDB format, for RESTORE",
  group: 'generic',
  logVersion: 2,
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
 * @param file given if the value is for an RDB file. Without `hasFieldExpiry`, the live fields of a hash are encoded as
 * if they never expired.
 */
export function encodeValue(
  keys: DatasetKeys,
  key: Buffer,
  found: LiveValue,
  done: (encoding: number, parts: readonly Uint8Array[]) => void,
  file?: { readonly hasFieldExpiry: boolean },
): void {
  if (found.type === 'string') return done(ENCODING.string, [stringOf(bytesOf(found))]);
  if (found.type === 'stream') {
    const stream = openStream(keys, key);
    const output = new StreamOutput(stream.state.idempotency !== undefined);
    const steps = writeStream(stream, output, file !== undefined);
    return runSteps(keys, steps, () => done(output.encoding, output.finish()));
  }
  if (isModuleType(found.type)) {
    const parts: Uint8Array[] = [];
    return runSteps(keys, encodeChunks(keys, key, found.type, parts), () => done(MODULE_VALUE, parts));
  }
  const { size, output, write } = sourceOf(keys, key, found, file?.hasFieldExpiry ?? true);
  keys.inSlices(
    size,
    (from, to) => write(from, to - from),
    () => done(output.encoding, output.finish()),
  );
}

function* encodeChunks(keys: DatasetKeys, key: Buffer, type: ModuleTypeName, parts: Uint8Array[]): Steps<void> {
  const chunks = keys.openChunks(key, type);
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

/** A collection's elements and a writer for the encoding that Redis would choose. */
interface Source {
  readonly size: number;
  readonly output: Omit<CollectionOutput, 'add'>;
  write(from: number, count: number): void;
}

function sourceOf(keys: DatasetKeys, key: Buffer, { type, encoding }: LiveValue, keepsFieldExpiry: boolean): Source {
  switch (type) {
    case 'list': {
      const list = keys.openList(key);
      const output = new ListOutput();
      return { size: list.size, output, write: (from, count) => list.visit(from, count, item => output.add(item)) };
    }
    case 'set': {
      const set = keys.openSet(key);
      const output = encoding === 'intset' ? new IntsetOutput() : new TableOutput(ENCODING.setTable);
      return { size: set.size, output, write: (from, count) => set.visit(from, count, member => output.add(member)) };
    }
    case 'hash': {
      const hash = keys.openHash(key);
      if (isExpiring(hash) && keepsFieldExpiry) return expiringHashSource(hash);
      const output =
        encoding === 'listpack' ? new ListpackOutput(ENCODING.hashListpack) : new TableOutput(ENCODING.hashTable);
      const write = (from: number, count: number): void =>
        hash.visit(from, count, (field, value) => output.add(field, value));
      return { size: hash.size, output, write };
    }
    default:
      return sortedSetSource(keys.openSortedSet(key), encoding === 'listpack');
  }
}

function expiringHashSource(hash: ExpiringHash): Source {
  const output = new ExpiringHashOutput(hash.earliestExpiry);
  const write = (from: number, count: number): void =>
    hash.visitWithExpiry(from, count, (field, value, atMs) => output.add(field, value, atMs));
  return { size: hash.size, output, write };
}

function sortedSetSource(members: SortedSet, isSmall: boolean): Source {
  const { size } = members;
  if (isSmall) {
    const output = new ListpackOutput(ENCODING.sortedSetListpack);
    const write = (from: number, count: number): void =>
      members.visit(from, count, (member, score) => output.add(member, score));
    return { size, output, write };
  }
  const output = new TableOutput(ENCODING.sortedSetTable);
  // Redis writes the members in reverse order.
  const write = (from: number, count: number): void =>
    visitReversed(members, size - from - count, count, (member, score) => output.add(member, score));
  return { size, output, write };
}
