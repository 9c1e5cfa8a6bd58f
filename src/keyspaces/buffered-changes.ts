import { COALESCED_KEYS, MIN_COALESCED_BYTES } from '../data/changes.ts';
import { readerOf } from '../lib/byte-reader.ts';
import { ByteWriter } from '../lib/byte-writer.ts';
import { NO_BYTES, ownCopy } from '../lib/own-bytes.ts';
import { MAX_INLINE_VALUE } from '../store/memory/record-layout.ts';
import { type Changes, LARGE_BYTES } from './record-table.ts';

const PUT = 0;
const DELETE = 1;
const DELETE_RANGE = 2;

/** The offset of the key in a change, after the operation and the key's length. */
const KEY_AT = 5;

/** A buffer is closed at this size, so that the changes of a large entry are never reallocated as a whole. */
const BUFFER_BYTES = 2 << 20;

/** Copying a value below `LARGE_BYTES` makes its flush faster, but copying many at once would block the node. */
const MAX_COPIED_BYTES = 8 << 20;

interface Put {
  readonly value: Uint8Array;
  /** The end of the value, kept by reference. */
  readonly tail: Uint8Array | undefined;
}

/**
 * Buffers a replica's disk writes. A Raft entry or a mirror's delta may be applied over several event-loop iterations,
 * but must reach the disk atomically, so its changes are released into the open batch together.
 *
 * Every command rewrites its key's whole record, so writes are coalesced: consecutive ones always, and others by key if
 * the value is large or a buffer is full. An ordinary entry thus pays for no lookups.
 */
export class BufferedChanges implements Changes {
  readonly largeBytes = MAX_INLINE_VALUE + 1;
  readonly #disk: Changes;
  /** Each change: operation u8 · key · value, or the end of a range. */
  #buffer = new ByteWriter();
  /** Earlier changes, in buffers that have reached `BUFFER_BYTES`. */
  readonly #full: ByteWriter[] = [];
  /** The offset of the last change, and the length of its key. */
  #last = { at: 0, keyBytes: -1 };
  /** Puts that come after all buffered changes of their key, by key in latin1. */
  readonly #latest = new Map<string, Put>();
  #maxLatest = COALESCED_KEYS;

  constructor(disk: Changes) {
    this.#disk = disk;
  }

  put(key: Uint8Array, value: Uint8Array, tail?: Uint8Array): void {
    if (tail === undefined && (this.#full.length === 0 || value.length < MIN_COALESCED_BYTES))
      return this.#append(PUT, key, value);
    this.#latest.set(nameOf(key), { value: ownCopy(value), tail });
    if (this.#latest.size > this.#maxLatest) this.#spill();
  }

  /** Moves the copied values from `#latest` to the buffer, which is more compact. */
  #spill(): void {
    for (const [name, { value, tail }] of this.#latest)
      if (tail === undefined) this.#append(PUT, Buffer.from(name, 'latin1'), value);
    this.#maxLatest = this.#latest.size + COALESCED_KEYS;
  }

  delete(key: Uint8Array): void {
    this.#append(DELETE, key, NO_BYTES);
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    const [first, end] = [nameOf(from), nameOf(to)];
    for (const key of this.#latest.keys()) if (key >= first && key < end) this.#latest.delete(key);
    this.#append(DELETE_RANGE, from, to);
  }

  requireSchema(version: number): void {
    this.#disk.requireSchema?.(version);
  }

  #append(operation: number, key: Uint8Array, value: Uint8Array): void {
    if (this.#latest.size > 0 && operation !== DELETE_RANGE) this.#latest.delete(nameOf(key));
    if (operation === PUT && this.#hasJustPut(key)) this.#buffer.truncate(this.#last.at);
    if (this.#buffer.length >= BUFFER_BYTES) {
      this.#full.push(this.#buffer);
      this.#buffer = new ByteWriter();
    }
    this.#last.at = this.#buffer.length;
    this.#last.keyBytes = operation === PUT ? key.length : -1;
    this.#buffer.u8(operation);
    this.#buffer.bytes(key);
    this.#buffer.bytes(value);
  }

  #hasJustPut(key: Uint8Array): boolean {
    const { at, keyBytes } = this.#last;
    return keyBytes === key.length && this.#buffer.has(at + KEY_AT, key);
  }

  /** Forgets the buffered changes. */
  discard(): void {
    this.#full.length = 0;
    this.#buffer.reset();
    this.#last.keyBytes = -1;
    this.#latest.clear();
    this.#maxLatest = COALESCED_KEYS;
  }

  /** Passes the buffered changes to the disk. */
  release(): void {
    while (this.#full.length > 0) this.#release(this.#full.shift()!);
    this.#release(this.#buffer);
    this.#last.keyBytes = -1;
    let tailBytes = 0;
    for (const [name, { value, tail }] of this.#latest) {
      const key = Buffer.from(name, 'latin1');
      tailBytes += tail?.length ?? 0;
      if (tail === undefined || tail.length >= LARGE_BYTES || tailBytes > MAX_COPIED_BYTES)
        this.#disk.put(key, value, tail);
      else this.#disk.put(key, Buffer.concat([value, tail]));
    }
    this.#latest.clear();
    this.#maxLatest = COALESCED_KEYS;
  }

  #release(buffer: ByteWriter): void {
    const input = readerOf(buffer.view());
    while (input.remaining > 0) {
      const operation = input.u8();
      const key = input.bytes();
      const value = input.bytes();
      if (operation === PUT) this.#disk.put(key, value);
      else if (operation === DELETE) this.#disk.delete(key);
      else this.#disk.deleteRange(key, value);
    }
    buffer.reset();
  }
}

function nameOf({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString('latin1');
}
