import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { free } from '../../lib/own-bytes.ts';
import { digestBytesOf } from '../../node/options/memory-plan.ts';
import { SYSTEM_PROCESS } from '../process/system-ports.ts';

/** A slot has a tag, which is a hash of the key and never 0, and 96 bits of the SHA-256 of key and chunk. */
const TAG_BYTES = 4;
const SLOT_BYTES = 16;
const MAX_PROBES = 32;
const FIRST_BYTES = MAX_PROBES * SLOT_BYTES;

/**
 * Remembers the last chunk of each key by its digest, in a hash table with linear probing. Keys with the same tag
 * displace each other, as do others once the table is full. Their chunks are then only archived once more.
 */
export class ChunkDigests {
  readonly #maxBytes: number;
  readonly #input = new ByteWriter();
  #slots = Buffer.alloc(FIRST_BYTES);
  #usedBytes = 0;

  constructor(maxBytes = digestBytesOf(SYSTEM_PROCESS.limits!.residentBytes)) {
    this.#maxBytes = maxBytes;
  }

  /** @returns false only if the last call for this key had the same chunk. */
  update(key: Uint8Array, chunk: Uint8Array): boolean {
    const { length } = this.#slots;
    if (2 * this.#usedBytes > length && 2 * length <= this.#maxBytes) this.#grow();
    this.#input.reset();
    this.#input.bytes(key);
    this.#input.raw(chunk);
    const digest = hash('sha256', this.#input.view(), 'binary').slice(0, SLOT_BYTES - TAG_BYTES);
    const at = this.#claim(crc32(key) || 1);
    if (this.#slots.toString('binary', at + TAG_BYTES, at + SLOT_BYTES) === digest) return false;
    this.#slots.write(digest, at + TAG_BYTES, 'binary');
    return true;
  }

  /** @returns the offset of the only slot with this tag. */
  #claim(tag: number): number {
    const slots = this.#slots;
    for (let probe = 0; ; probe++) {
      const at = ((tag + probe) * SLOT_BYTES) % slots.length;
      const found = slots.readUInt32LE(at);
      if (found === 0) this.#usedBytes += SLOT_BYTES;
      else if (found !== tag && probe < MAX_PROBES - 1) continue;
      slots.writeUInt32LE(tag, at);
      return at;
    }
  }

  #grow(): void {
    const old = this.#slots;
    this.#slots = Buffer.alloc(2 * old.length);
    this.#usedBytes = 0;
    for (let at = 0; at < old.length; at += SLOT_BYTES) {
      const tag = old.readUInt32LE(at);
      if (tag !== 0) old.copy(this.#slots, this.#claim(tag), at, at + SLOT_BYTES);
    }
    free(old);
  }
}
