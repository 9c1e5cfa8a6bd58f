import { copyBytes } from '../../lib/byte-range.ts';
import type { ProducedMessage } from '../../protocol/rdb/streams.ts';
import type { SortedMap } from '../collections/interfaces.ts';
import { halvesOf, type StreamId } from './stream-id.ts';

/*
 * A stream is a sorted map (`collections.ts`) with these keys. Integers are big-endian, so that keys sort by them.
 *
 *     0                           the state of the stream
 *     0 · 1 · producer · message               the ID of an idempotent producer's message
 *     0 · 2 · producer · ID · message          an index of each producer's messages by age
 *     0 · 3 · ID · producer · message          an index of all messages by age
 *     1 · name                    a consumer group
 *     2 · group u32 · name        a consumer
 *     3 · group u32 · consumer u32             the consumer's name
 *     4 · group u32 · ID                       a pending entry
 *     5 · group u32 · consumer u32 · ID        an index of the consumer's pending entries
 *     5 · group u32 · 0 u32 · rank             an index of the group's pending IDs by delivery time, if it has one
 *     6 · ID                      an entry
 *
 * Entries sort last, because most changes are appends. An ID is its milliseconds, then its sequence number, each as a
 * length byte and the value without leading zero bytes. Most entry keys therefore have 8 or 9 bytes. A rank is
 * encoded like an ID, and a producer's name follows its length, a u32.
 */

const STATE = 0;
const GROUP = 1;
const CONSUMER = 2;
const CONSUMER_NAME = 3;
const PENDING = 4;
const PENDING_OF_CONSUMER = 5;
const ENTRY = 6;

/** Scratch space for decoding a number. */
const word = new DataView(new ArrayBuffer(8));
/** The prefix of a group's keys: the kind byte and the group's number. */
const GROUP_BYTES = 5;

/** A range of positions in the map. */
export interface Positions {
  readonly from: number;
  readonly count: number;
}

export const STATE_KEY: Buffer = Buffer.of(STATE);
export const GROUPS: Buffer = Buffer.of(GROUP);
export const ENTRIES: Buffer = Buffer.of(ENTRY);

export const MESSAGES: Buffer = Buffer.of(STATE, 1);
export const MESSAGES_BY_PRODUCER: Buffer = Buffer.of(STATE, 2);
export const MESSAGES_BY_AGE: Buffer = Buffer.of(STATE, 3);

/** Appends a producer's name to a prefix. */
export function keyWithProducer(prefix: Buffer, producer: Buffer): Buffer {
  const key = Buffer.concat([prefix, Buffer.alloc(4), producer]);
  key.writeUInt32BE(producer.length, prefix.length);
  return key;
}

/** The keys of a message in `MESSAGES`, and in the two indexes. */
export function messageKeys({ producer, message, id }: ProducedMessage): readonly [Buffer, Buffer, Buffer] {
  return [
    messageKey(producer, message),
    Buffer.concat([keyWithId(keyWithProducer(MESSAGES_BY_PRODUCER, producer), id), message]),
    Buffer.concat([keyWithProducer(keyWithId(MESSAGES_BY_AGE, id), producer), message]),
  ];
}

export function messageKey(producer: Buffer, message: Buffer): Buffer {
  return Buffer.concat([keyWithProducer(MESSAGES, producer), message]);
}

/** Decodes a key of either index of messages, into views of it. */
export function messageIn(key: Buffer): ProducedMessage {
  const isByAge = key[1] === MESSAGES_BY_AGE[1];
  const nameAt = (isByAge ? endOfId(key, MESSAGES.length) : MESSAGES.length) + 4;
  const nameEnd = nameAt + key.readUInt32BE(nameAt - 4);
  return {
    producer: key.subarray(nameAt, nameEnd),
    message: key.subarray(isByAge ? nameEnd : endOfId(key, nameEnd)),
    id: idIn(key, isByAge ? MESSAGES_BY_AGE : key.subarray(0, nameEnd)),
  };
}

export function groupKey(name: Uint8Array): Buffer {
  return keyWithName(GROUPS, name);
}

/** The key prefix of a group's consumers. */
export function consumersOf(group: number): Buffer {
  return prefixOf(CONSUMER, group);
}

export function consumerNamesOf(group: number): Buffer {
  return prefixOf(CONSUMER_NAME, group);
}

export function pendingOf(group: number): Buffer {
  return prefixOf(PENDING, group);
}

export function pendingOfConsumers(group: number): Buffer {
  return prefixOf(PENDING_OF_CONSUMER, group);
}

export function pendingOfConsumer(group: number, consumer: number): Buffer {
  return prefixOf(PENDING_OF_CONSUMER, group, consumer);
}

export function consumerKey(group: number, name: Uint8Array): Buffer {
  return keyWithName(consumersOf(group), name);
}

export function consumerNameKey(group: number, consumer: number): Buffer {
  return prefixOf(CONSUMER_NAME, group, consumer);
}

function prefixOf(kind: number, group: number, consumer?: number): Buffer {
  const prefix = Buffer.allocUnsafe(consumer === undefined ? GROUP_BYTES : GROUP_BYTES + 4);
  prefix[0] = kind;
  prefix.writeUInt32BE(group, 1);
  if (consumer !== undefined) prefix.writeUInt32BE(consumer, GROUP_BYTES);
  return prefix;
}

/** For short names this is several times as fast as `Buffer.concat`. */
function keyWithName(prefix: Buffer, name: Uint8Array): Buffer {
  const key = Buffer.allocUnsafe(prefix.length + name.length);
  copyBytes(prefix, 0, key, 0, prefix.length);
  copyBytes(name, 0, key, prefix.length, name.length);
  return key;
}

/** Appends an encoded ID to a prefix. */
export function keyWithId(prefix: Buffer, id: StreamId): Buffer {
  const halves = halvesOf(id);
  const millisecondsBytes = lengthOf(halves, 0);
  const sequenceBytes = lengthOf(halves, 8);
  const key = Buffer.allocUnsafe(prefix.length + 2 + millisecondsBytes + sequenceBytes);
  copyBytes(prefix, 0, key, 0, prefix.length);
  writeNumber(key, writeNumber(key, prefix.length, halves, 8, millisecondsBytes), halves, 16, sequenceBytes);
  return key;
}

/** Changes a key into that of the next ID, which is faster than encoding it. @returns false if that takes more than its last byte. */
export function incrementId(key: Buffer): boolean {
  // A zero may be the length of the sequence number 0.
  const last = key[key.length - 1]!;
  if (last === 0 || last === 0xff) return false;
  key[key.length - 1] = last + 1;
  return true;
}

/** Decodes the ID that follows the prefix of a key. */
export function idIn(key: Buffer, prefix: Buffer): StreamId {
  const sequenceAt = prefix.length + 1 + key[prefix.length]!;
  return (readNumber(key, prefix.length) << 64n) | readNumber(key, sequenceAt);
}

function endOfId(key: Buffer, at: number): number {
  const sequenceAt = at + 1 + key[at]!;
  return sequenceAt + 1 + key[sequenceAt]!;
}

/** How many bytes of the u64 at an offset are stored: those after its leading zeros, or all if that is more than six. */
function lengthOf(words: DataView, at: number): number {
  const high = words.getUint32(at);
  const length = 8 - ((high === 0 ? 32 + Math.clz32(words.getUint32(at + 4)) : Math.clz32(high)) >> 3);
  return length > 6 ? 8 : length;
}

/** Writes a length, and that many bytes of `words` before `end`. @returns the offset after them. */
function writeNumber(to: Buffer, at: number, words: DataView, end: number, length: number): number {
  to[at] = length;
  for (let i = 0; i < length; i++) to[at + 1 + i] = words.getUint8(end - length + i);
  return at + 1 + length;
}

function readNumber(from: Buffer, at: number): bigint {
  const length = from[at]!;
  word.setBigUint64(0, 0n);
  for (let i = 0; i < length; i++) word.setUint8(8 - length + i, from[at + 1 + i]!);
  return word.getBigUint64(0);
}

/** A decoded map key, for reading a stream element by element. Index keys have no representation. */
export type StreamKey =
  | { readonly kind: 'state' }
  | ({ readonly kind: 'message' } & ProducedMessage)
  | { readonly kind: 'group'; readonly name: Buffer }
  | { readonly kind: 'consumer'; readonly group: number; readonly name: Buffer }
  | { readonly kind: 'pending'; readonly group: number; readonly id: StreamId }
  | { readonly kind: 'entry'; readonly id: StreamId };

export function parseStreamKey(key: Buffer): StreamKey | undefined {
  const inGroup = key.subarray(0, GROUP_BYTES);
  switch (key[0]) {
    case STATE:
      if (key.length === STATE_KEY.length) return { kind: 'state' };
      return key[1] === MESSAGES_BY_AGE[1] ? { kind: 'message', ...messageIn(key) } : undefined;
    case GROUP:
      return { kind: 'group', name: key.subarray(1) };
    case CONSUMER:
      return { kind: 'consumer', group: key.readUInt32BE(1), name: key.subarray(GROUP_BYTES) };
    case PENDING:
      return { kind: 'pending', group: key.readUInt32BE(1), id: idIn(key, inGroup) };
    case ENTRY:
      return { kind: 'entry', id: idIn(key, ENTRIES) };
    default:
      return undefined;
  }
}

export function keysWith(map: SortedMap, prefix: Buffer): Positions {
  const from = map.countBefore(prefix);
  return { from, count: endOf(map, prefix) - from };
}

/** The position after the last key with this prefix. */
export function endOf(map: SortedMap, prefix: Buffer): number {
  const next = Buffer.from(prefix);
  // No prefix consists only of 0xff bytes.
  let last = next.length - 1;
  for (; next[last] === 255; last--);
  next[last]!++;
  return map.countBefore(next.subarray(0, last + 1));
}
