import { ByteReader } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { ownCopy } from '../../lib/own-bytes.ts';
import type { CommandMemory } from './command-memory.ts';

/** What arrays and compact lists have in common. */
export interface Sequence<T> extends Iterable<T> {
  readonly length: number;
  /** @param index not negative. */
  at(index: number): T | undefined;
}

export interface Codec<T> {
  write(out: ByteWriter, item: T): void;
  /** The result may be a view of the input. */
  read(input: ByteReader): T;
}

export const NUMBERS: Codec<number> = { write: (out, number) => out.f64(number), read: input => input.f64() };
export const BYTES: Codec<Buffer> = { write: (out, bytes) => out.bytes(bytes), read: input => input.bytes() };

const BLOCK_ITEMS = 1_024;

interface Block {
  readonly bytes: Buffer;
  readonly offsets: Uint32Array;
}

const scratch = new ByteWriter();

/**
 * An append-only list for the intermediate results of a command, of which there may be millions. Only the newest items
 * are objects. Older ones are encoded in blocks outside the heap, so a short list costs about as much as an array.
 */
export class CompactList<T> implements Sequence<T> {
  length = 0;
  readonly #codec: Codec<T>;
  readonly #memory: CommandMemory;
  #blocks: Block[] | undefined;
  #input: ByteReader | undefined;
  #newest: T[] = [];

  constructor(codec: Codec<T>, memory: CommandMemory) {
    this.#codec = codec;
    this.#memory = memory;
  }

  /** The item may still change until the next `push`. @throws WorkingMemoryError */
  push(item: T): void {
    if (this.#newest.length === BLOCK_ITEMS) this.#encodeNewest();
    this.#newest.push(item);
    this.length++;
  }

  /** The item, or a copy of it. */
  at(index: number): T | undefined {
    const block = this.#blocks?.[Math.floor(index / BLOCK_ITEMS)];
    if (block === undefined) return index < this.length ? this.#newest[index % BLOCK_ITEMS] : undefined;
    this.#input ??= new ByteReader();
    this.#input.open(block.bytes, block.offsets[index % BLOCK_ITEMS]);
    return this.#codec.read(this.#input);
  }

  /** Stores the changes to a result of `at`. They must not affect its encoded length. */
  update(index: number, item: T): void {
    const block = this.#blocks?.[Math.floor(index / BLOCK_ITEMS)];
    if (block === undefined) return;
    this.#codec.write(scratch, item);
    block.bytes.set(scratch.view(), block.offsets[index % BLOCK_ITEMS]);
    scratch.reset();
  }

  [Symbol.iterator](): Iterator<T> {
    return this.#blocks === undefined ? this.#newest.values() : itemsOf(this);
  }

  #encodeNewest(): void {
    const offsets = new Uint32Array(BLOCK_ITEMS);
    for (let i = 0; i < BLOCK_ITEMS; i++) {
      offsets[i] = scratch.length;
      this.#codec.write(scratch, this.#newest[i]!);
    }
    const bytes = ownCopy(scratch.view());
    scratch.reset();
    this.#memory.hold(bytes.length + offsets.byteLength);
    this.#blocks ??= [];
    this.#blocks.push({ bytes, offsets });
    this.#newest = [];
  }
}

/** A view of the items at these indexes. */
export function itemsAt<T>(items: Sequence<T>, indexes: ArrayLike<number>): Sequence<T> {
  const view: Sequence<T> = {
    length: indexes.length,
    at: index => (index < indexes.length ? items.at(indexes[index]!) : undefined),
    [Symbol.iterator]: () => itemsOf(view),
  };
  return view;
}

function* itemsOf<T>(items: Sequence<T>): Generator<T, void> {
  for (let index = 0; index < items.length; index++) yield items.at(index) as T;
}
