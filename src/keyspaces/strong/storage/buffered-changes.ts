import { readerOf } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { Changes } from '../../record-table.ts';

const PUT = 0;
const DELETE = 1;
const DELETE_RANGE = 2;

/** The offset of the key in a change, after the operation and the key's length. */
const KEY_AT = 5;

/** A buffer is closed at this size, so that the changes of a large entry are never reallocated as a whole. */
const BUFFER_BYTES = 2 << 20;

interface LargePut {
  readonly key: Buffer;
  readonly value: Buffer;
  /** The end of the value, kept by reference. */
  readonly tail: Uint8Array;
}

/**
 * Buffers a replica's disk writes. An entry may be applied over several event-loop iterations, but must reach the disk
 * atomically, so its changes are released into the open batch together. Repeated writes of a large value, and
 * consecutive writes of one key, are coalesced: every command on a collection rewrites its record.
 */
export class BufferedChanges implements Changes {
  readonly #disk: Changes;
  /** Each change: operation u8 · key · value, or the end of a range. */
  #buffer = new ByteWriter();
  /** Earlier changes, in buffers that have reached `BUFFER_BYTES`. */
  readonly #full: ByteWriter[] = [];
  /** The offset of the last change, and the length of its key. */
  #last = { at: 0, keyBytes: -1 };
  /** By key in latin1. */
  readonly #large = new Map<string, LargePut>();

  constructor(disk: Changes) {
    this.#disk = disk;
  }

  put(key: Uint8Array, value: Uint8Array, tail?: Uint8Array): void {
    if (tail === undefined) this.#append(PUT, key, value);
    else this.#large.set(nameOf(key), { key: Buffer.from(key), value: Buffer.from(value), tail });
  }

  delete(key: Uint8Array): void {
    this.#append(DELETE, key, NO_BYTES);
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    for (const [name, { key }] of this.#large)
      if (Buffer.compare(key, from) >= 0 && Buffer.compare(key, to) < 0) this.#large.delete(name);
    this.#append(DELETE_RANGE, from, to);
  }

  #append(operation: number, key: Uint8Array, value: Uint8Array): void {
    if (this.#large.size > 0 && operation !== DELETE_RANGE) this.#large.delete(nameOf(key));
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

  /** Passes the buffered changes to the disk. */
  release(): void {
    while (this.#full.length > 0) this.#release(this.#full.shift()!);
    this.#release(this.#buffer);
    this.#last.keyBytes = -1;
    for (const { key, value, tail } of this.#large.values()) this.#disk.put(key, value, tail);
    this.#large.clear();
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
