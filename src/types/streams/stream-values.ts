import { ByteWriter } from '../../lib/byte-writer.ts';
import type { Idempotency } from '../../protocol/rdb/streams.ts';
import { type StreamId, textOfId } from './stream-id.ts';

/*
 * The values in a stream's sorted map (`stream-keys.ts`). Except for entries, they are 64-bit integers in the order of
 * the fields below; an ID takes two.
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
  const bytes = wordBytes(lastId >> 64n, lastId, maxDeletedId >> 64n, maxDeletedId, entriesAdded, BigInt(lastGroup));
  if (idempotency === undefined) return bytes;
  const { durationSeconds, maxSize, added, duplicates } = idempotency;
  return Buffer.concat([bytes, wordBytes(BigInt(durationSeconds), BigInt(maxSize), added, duplicates)]);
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
  return wordBytes(
    BigInt(number),
    BigInt(lastConsumer),
    lastDelivered >> 64n,
    lastDelivered,
    BigInt.asUintN(64, entriesRead),
    ...(lastSequence === undefined ? [] : [lastSequence]),
  );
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
  const active = activeMs === undefined ? [] : [BigInt.asUintN(64, BigInt(activeMs))];
  return wordBytes(BigInt(number), BigInt(seenMs), ...active);
}

export function consumerIn(bytes: Buffer): ConsumerState {
  const words = viewOf(bytes);
  const activeMs = bytes.length > 16 ? Number(BigInt.asIntN(64, wordAt(words, 2))) : undefined;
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
  return wordBytes(BigInt(consumer), BigInt(deliveredMs), deliveries, ...(sequence === undefined ? [] : [sequence]));
}

export function pendingIn(bytes: Buffer): Pending {
  const words = viewOf(bytes);
  const sequence = bytes.length > 3 * 8 ? wordAt(words, 3) : undefined;
  return { consumer: numberAt(words, 0), deliveredMs: numberAt(words, 1), deliveries: wordAt(words, 2), sequence };
}

/** A `DataView` is much faster than the methods of `Buffer`, but slow to create. So values pass through this one. */
const scratch = new Uint8Array(10 * 8);
const scratchWords = new DataView(scratch.buffer);

/** Writes the low 64 bits of each value. */
function wordBytes(...values: readonly bigint[]): Buffer {
  const bytes = Buffer.allocUnsafe(8 * values.length);
  for (let i = 0; i < values.length; i++) scratchWords.setBigUint64(8 * i, values[i]!);
  for (let i = 0; i < bytes.length; i++) bytes[i] = scratch[i]!;
  return bytes;
}

/** Valid until the next call of this function or of `wordBytes`. */
function viewOf(bytes: Buffer): DataView {
  scratch.set(bytes);
  return scratchWords;
}

function wordAt(words: DataView, index: number): bigint {
  return words.getBigUint64(8 * index);
}

function numberAt(words: DataView, index: number): number {
  return Number(wordAt(words, index));
}

function idAt(words: DataView, index: number): StreamId {
  return (wordAt(words, index) << 64n) | wordAt(words, index + 1);
}

const out = new ByteWriter();

/**
 * Encodes an entry: the number of parts, then each part with a length prefix. The numbers are LEB128 varints.
 *
 * @param parts alternating fields and values.
 * @returns a view that is valid until the next call. A sorted map copies what it stores.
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
