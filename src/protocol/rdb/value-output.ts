import { printfG } from '../redis/printf-g.ts';
import { hasDisputedBacklen } from './backlen.ts';
import { PACKED, PLAIN } from './encodings.ts';
import { ListpackBuilder } from './listpack-builder.ts';
import { fits, integerIn, RdbOutput } from './rdb-output.ts';

/** The type bytes that Redis 7.0 writes. */
export const ENCODING = {
  string: 0,
  /** A count and the items. Redis no longer writes it, but loads it. */
  plainList: 1,
  setTable: 2,
  hashTable: 4,
  sortedSetTable: 5,
  intset: 11,
  hashListpack: 16,
  sortedSetListpack: 17,
  list: 18,
  stream: 19,
} as const;

/** The type bytes of a count that is followed by as many calls of `writeElement`. */
export const TABLE_ENCODINGS = {
  list: ENCODING.plainList,
  set: ENCODING.setTable,
  hash: ENCODING.hashTable,
  zset: ENCODING.sortedSetTable,
} as const;

export type TableType = keyof typeof TABLE_ENCODINGS;

export function isTableType(type: string): type is TableType {
  return type in TABLE_ENCODINGS;
}

/** @param name an item, member or field. Only a hash uses `value`, and only a sorted set `score`. */
export function writeElement(
  out: RdbOutput,
  type: TableType,
  name: Uint8Array,
  value: Uint8Array,
  score: number,
): void {
  out.string(name);
  if (type === 'hash') out.string(value);
  else if (type === 'zset') out.double(score);
}

/** Takes the arguments of `EachElement`. */
export type ElementOutput = (name: Uint8Array, value: Uint8Array, number: number) => void;

/** Begins a value in one of the `TABLE_ENCODINGS`. */
export function beginTable(out: RdbOutput, type: TableType, count: number): ElementOutput {
  out.count(count);
  return (name, value, score) => writeElement(out, type, name, value, score);
}

/** Encodes a collection as Redis 7.0 does: `add` each element, then `finish`. */
export interface CollectionOutput {
  /** The type byte. */
  readonly encoding: number;
  readonly add: ElementOutput;
  /** The encoded value after the type byte, in chunks. */
  finish(): readonly Uint8Array[];
}

/** The size limit of a quicklist node, and the overhead that Redis estimates per item. */
const MAX_NODE_BYTES = 8192;
const ITEM_OVERHEAD = 8;

/** A quicklist: listpacks of up to 8 KiB, or of one longer item. */
export class ListOutput implements CollectionOutput {
  readonly encoding = ENCODING.list;
  readonly #nodes = new RdbOutput();
  #nodeCount = 0;
  #last = new ListpackBuilder();
  readonly #isPortable: boolean;

  /** @param isPortable whether an item with a disputed backlen gets a plain node, which all servers read. */
  constructor(isPortable: boolean) {
    this.#isPortable = isPortable;
  }

  add(item: Uint8Array): void {
    if (this.#last.byteLength + item.length + ITEM_OVERHEAD > MAX_NODE_BYTES) this.#endListpack();
    if (this.#isPortable && hasDisputedBacklen(item)) this.#addNode(PLAIN, item);
    else this.#last.add(item);
  }

  finish(): readonly Uint8Array[] {
    this.#endListpack();
    return [countOf(this.#nodeCount), this.#nodes.view()];
  }

  #endListpack(): void {
    if (this.#last.size === 0) return;
    this.#addNode(PACKED, this.#last.finish());
    this.#last = new ListpackBuilder();
  }

  #addNode(container: number, bytes: Uint8Array): void {
    this.#nodes.count(container);
    this.#nodes.string(bytes);
    this.#nodeCount++;
  }
}

/** A small hash or sorted set. */
export class ListpackOutput implements CollectionOutput {
  readonly encoding: number;
  readonly #elements = new ListpackBuilder();

  constructor(encoding: number) {
    this.encoding = encoding;
  }

  add(name: Uint8Array, value: Uint8Array, score: number): void {
    this.#elements.add(name);
    this.#elements.add(this.encoding === ENCODING.hashListpack ? value : Buffer.from(compactScore(score)));
  }

  finish(): readonly Uint8Array[] {
    return [stringOf(this.#elements.finish())];
  }
}

/** A small set of integers, sorted and of one width. */
export class IntsetOutput implements CollectionOutput {
  readonly encoding = ENCODING.intset;
  readonly #integers: bigint[] = [];

  add(item: Uint8Array): void {
    this.#integers.push(integerIn(item)!);
  }

  finish(): readonly Uint8Array[] {
    const byteCount = [2, 4].find(bytes => this.#integers.every(integer => fits(integer, bytes))) ?? 8;
    const output = new RdbOutput();
    output.littleEndian(byteCount, 4);
    output.littleEndian(this.#integers.length, 4);
    for (const integer of BigInt64Array.from(this.#integers).sort()) output.littleEndian(integer, byteCount);
    return [stringOf(output.view())];
  }
}

/** Any other collection, in an encoding that saves use too. */
export function plainOutput(encoding: number, begin: (out: RdbOutput) => ElementOutput): CollectionOutput {
  const out = new RdbOutput();
  return { encoding, add: begin(out), finish: () => [out.view()] };
}

export function tableOutput(type: TableType, count: number): CollectionOutput {
  return plainOutput(TABLE_ENCODINGS[type], out => beginTable(out, type, count));
}

/** More than a length, or the header of a compressed string. */
const MAX_HEADER_BYTES = 16;

export function stringOf(bytes: Uint8Array): Uint8Array {
  const output = new RdbOutput(MAX_HEADER_BYTES + bytes.length);
  output.string(bytes);
  return output.view();
}

export function countOf(count: number): Uint8Array {
  const output = new RdbOutput(MAX_HEADER_BYTES);
  output.count(count);
  return output.view();
}

/** Redis's compact encoding stores scores of up to 62 bits as integers. */
const MAX_COMPACT_INTEGER = 2 ** 62;

/** Formats a score as small sorted sets store it. */
export function compactScore(score: number): string {
  return Number.isInteger(score) && Math.abs(score) < MAX_COMPACT_INTEGER ? String(BigInt(score)) : printfG(score, 17);
}
