import { ByteWriter } from '../../lib/byte-writer.ts';
import type { Idempotency } from '../../protocol/rdb/streams.ts';
import { BY_REFERENCE_BYTES } from '../../protocol/resp/reply-buffer.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { numberIn, type StreamId, textOfId } from './stream-id.ts';

/*
 * The values in a stream's sorted map (`stream-keys.ts`). Except for entries, they are 64-bit integers in the order of
 * the fields below; an ID takes two.
 *
 * The encoders return views that are valid until the next call of any function here. A sorted map copies what it stores.
 */

export interface StreamState {
  /** The ID of the last entry ever added, or the value of `XSETID`. */
  readonly lastId: StreamId;
  /** The highest ID that `XDEL` has removed; 0 if none. */
  readonly maxDeletedId: StreamId;
  /** The number of entries ever added. */
  readonly entriesAdded: bigint;
  /** The highest group number assigned so far. */
  readonly lastGroup: number;
  /**
   * Stored once the stream has used `IDMP`, `XCFGSET` or `XNACK`. Only then do `XINFO STREAM` and RDB files have the
   * formats of Redis 8.8, which older clients and servers reject.
   */
  readonly idempotency?: Idempotency | undefined;
}

export function stateBytes({ lastId, maxDeletedId, entriesAdded, lastGroup, idempotency }: StreamState): Buffer {
  setId(0, lastId);
  setId(2, maxDeletedId);
  setWord(4, entriesAdded);
  setNumber(5, lastGroup);
  if (idempotency === undefined) return FIRST_WORDS[6]!;
  setNumber(6, idempotency.durationSeconds);
  setNumber(7, idempotency.maxSize);
  setWord(8, idempotency.added);
  setWord(9, idempotency.duplicates);
  return FIRST_WORDS[10]!;
}

export function stateIn(bytes: Buffer): StreamState {
  const words = viewOf(bytes);
  return {
    lastId: idAt(words, 0),
    maxDeletedId: idAt(words, 2),
    entriesAdded: wordAt(words, 4),
    lastGroup: numberAt(words, 5),
    idempotency:
      bytes.length > 6 * 8
        ? {
            durationSeconds: numberAt(words, 6),
            maxSize: numberAt(words, 7),
            added: wordAt(words, 8),
            duplicates: wordAt(words, 9),
          }
        : undefined,
  };
}

export interface GroupState {
  readonly number: number;
  /** The highest consumer number assigned so far. */
  readonly lastConsumer: number;
  /** The highest ID that the group has delivered. */
  readonly lastDelivered: StreamId;
  /** The group's position among all entries ever added, or `UNKNOWN`. */
  readonly entriesRead: bigint;
  /** The highest `Pending.sequence` so far. Stored once the group has an index by delivery time. */
  readonly lastSequence?: bigint | undefined;
}

export const UNKNOWN = -1n;

export function groupBytes({ number, lastConsumer, lastDelivered, entriesRead, lastSequence }: GroupState): Buffer {
  setNumber(0, number);
  setNumber(1, lastConsumer);
  setId(2, lastDelivered);
  setWord(4, entriesRead);
  if (lastSequence === undefined) return FIRST_WORDS[5]!;
  setWord(5, lastSequence);
  return FIRST_WORDS[6]!;
}

export function groupIn(bytes: Buffer): GroupState {
  const words = viewOf(bytes);
  return {
    number: numberAt(words, 0),
    lastConsumer: numberAt(words, 1),
    lastDelivered: idAt(words, 2),
    entriesRead: BigInt.asIntN(64, wordAt(words, 4)),
    lastSequence: bytes.length > 5 * 8 ? wordAt(words, 5) : undefined,
  };
}

export interface ConsumerState {
  readonly number: number;
  /** When the consumer last tried to read or claim something, in Unix milliseconds. */
  readonly seenMs: number;
  /** When it last got an entry, or `NEVER_ACTIVE`. Log entries before version 3 do not store it. */
  readonly activeMs?: number | undefined;
}

export const NEVER_ACTIVE = -1;

export function consumerBytes({ number, seenMs, activeMs }: ConsumerState): Buffer {
  setNumber(0, number);
  setNumber(1, seenMs);
  if (activeMs === undefined) return FIRST_WORDS[2]!;
  setNumber(2, activeMs);
  return FIRST_WORDS[3]!;
}

export function consumerIn(bytes: Buffer): ConsumerState {
  const words = viewOf(bytes);
  const activeMs = bytes.length > 16 ? words.getInt32(16) * 2 ** 32 + words.getUint32(20) : undefined;
  return { number: numberAt(words, 0), seenMs: numberAt(words, 1), activeMs };
}

/** Without a stored active time the seen time stands in for it, as when Redis 7.2 loads older data. */
export function activeMsOf({ seenMs, activeMs = seenMs }: ConsumerState): number {
  return activeMs;
}

/** An entry that was delivered and not yet acknowledged. */
export interface Pending {
  /** The number of the owning consumer, or `RELEASED`. */
  readonly consumer: number;
  /** Unix milliseconds. */
  readonly deliveredMs: number;
  readonly deliveries: bigint;
  /** Orders the deliveries of one millisecond. Only in a group with an index by delivery time. */
  readonly sequence?: bigint | undefined;
}

/** The owner of an entry that `XNACK` has released. Consumers are numbered from 1. */
export const RELEASED = 0;

/** A released entry counts as idle for any time. */
export function isIdleFor({ consumer, deliveredMs }: Pending, minIdleMs: number, nowMs: number): boolean {
  return minIdleMs === 0 || consumer === RELEASED || nowMs - deliveredMs >= minIdleMs;
}

export function pendingBytes({ consumer, deliveredMs, deliveries, sequence }: Pending): Buffer {
  setNumber(0, consumer);
  setNumber(1, deliveredMs);
  setWord(2, deliveries);
  if (sequence === undefined) return FIRST_WORDS[3]!;
  setWord(3, sequence);
  return FIRST_WORDS[4]!;
}

export function pendingIn(bytes: Buffer): Pending {
  const words = viewOf(bytes);
  const sequence = bytes.length > 3 * 8 ? wordAt(words, 3) : undefined;
  return { consumer: numberAt(words, 0), deliveredMs: numberAt(words, 1), deliveries: wordAt(words, 2), sequence };
}

const MAX_WORDS = 10;

/** A `DataView` is much faster than the methods of `Buffer`, but slow to create. So values pass through this one. */
const scratch = Buffer.alloc(MAX_WORDS * 8);
const scratchWords = new DataView(scratch.buffer);
/** Views of `scratch`, by their number of words. */
const FIRST_WORDS = Array.from({ length: MAX_WORDS + 1 }, (_, words) => scratch.subarray(0, 8 * words));

/** Writes the low 64 bits. */
function setWord(index: number, value: bigint): void {
  scratchWords.setBigUint64(8 * index, value);
}

/** Like `setWord`, for an integer. */
function setNumber(index: number, value: number): void {
  scratchWords.setUint32(8 * index, Math.floor(value / 2 ** 32));
  scratchWords.setUint32(8 * index + 4, value);
}

function setId(index: number, id: StreamId): void {
  setWord(index, id === 0n ? id : id >> 64n);
  setWord(index + 1, id);
}

function viewOf(bytes: Buffer): DataView {
  scratch.set(bytes);
  return scratchWords;
}

function wordAt(words: DataView, index: number): bigint {
  return words.getBigUint64(8 * index);
}

function numberAt(words: DataView, index: number): number {
  return numberIn(words, 8 * index);
}

function idAt(words: DataView, index: number): StreamId {
  const sequence = wordAt(words, index + 1);
  return numberAt(words, index) === 0 ? sequence : (wordAt(words, index) << 64n) | sequence;
}

const out = new ByteWriter();

/**
 * Encodes an entry: the number of parts, then each part with a length prefix. The numbers are LEB128 varints.
 *
 * @param parts alternating fields and values.
 */
export function entryBytes(parts: readonly Uint8Array[]): Buffer {
  out.reset();
  out.varint(parts.length);
  for (const part of parts) {
    out.varint(part.length);
    out.raw(part);
  }
  return out.view();
}

/** Decodes an entry's parts as views of its bytes. */
export class EntryParts {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  /**
   * The number of fields and values; undefined if the entry is corrupt. Version 0.3.0 could overwrite a large entry
   * with the beginning of a later one.
   */
  count(): number | undefined {
    const { length } = this.#bytes;
    this.#at = 0;
    const count = this.#length();
    let left = count;
    for (; left > 0 && this.#at < length; left--) this.#skip(this.#length());
    return left === 0 && count > 0 && count % 2 === 0 && this.#at === length ? count : undefined;
  }

  /** Writes each part as a bulk string. Requires a defined `count`. */
  writeTo(reply: ReplyWriter): void {
    this.#at = 0;
    for (let left = this.#length(); left > 0; left--) {
      const start = this.#skip(this.#length());
      if (this.#at - start > BY_REFERENCE_BYTES) reply.bulk(this.#bytes.subarray(start, this.#at));
      else reply.bulkRange(this.#bytes, start, this.#at);
    }
  }

  /** Visits all parts. Requires a defined `count`. */
  visit(each: (part: Buffer) => void): void {
    this.#at = 0;
    for (let left = this.#length(); left > 0; left--) {
      const start = this.#skip(this.#length());
      each(this.#bytes.subarray(start, this.#at));
    }
  }

  /** @returns the previous offset. */
  #skip(bytes: number): number {
    this.#at += bytes;
    return this.#at - bytes;
  }

  #length(): number {
    let length = 0;
    for (let unit = 1; ; unit *= 0x80) {
      const byte = this.#bytes[this.#at++] ?? 0;
      length += (byte & 0x7f) * unit;
      if (byte < 0x80) return length;
    }
  }
}

export function damagedEntry(id: StreamId): string {
  return `ERR the stream entry ${textOfId(id)} is damaged: remove it with XDEL`;
}
