import type { Steps } from '../../../lib/steps.ts';
import { type Codec, CompactList, type Sequence } from '../../dataset/compact-list.ts';
import { type Meter, VALUE_UNITS } from '../../dataset/meter.ts';
import { ChunkedText } from './chunked-text.ts';
import { splitIntoChunks } from './chunks.ts';
import { type JsonNumber, numberIn } from './numbers.ts';
import { COMMA, isClosing, isOpening, OPEN_ARRAY, OPEN_OBJECT, QUOTE, startsNumber } from './tokens.ts';

export type Scalar = null | boolean | JsonNumber | string;
export type JsonKind = 'null' | 'boolean' | 'number' | 'string' | 'array' | 'object';

/** More commas than a document can have. */
const ALL = 2 ** 30 - 1;

/** A value in a document: a cursor into its text, which decodes only what the caller reads. */
export class JsonNode {
  readonly text: ChunkedText;
  readonly start: number;
  /** Where a member's name begins. Equal to `start` for other values. */
  readonly entryStart: number;
  /** The number of enclosing containers. */
  readonly depth: number;
  #end: number;

  /** By default, the root. */
  constructor(text: ChunkedText, start = 0, entryStart = 0, depth = 0) {
    this.text = text;
    this.start = start;
    this.entryStart = entryStart;
    this.depth = depth;
    this.#end = depth === 0 ? text.length : -1;
  }

  /** Keeps the end of a node if that is known, because finding it again would be metered again. */
  static codecFor(text: ChunkedText): Codec<JsonNode> {
    return {
      write(out, node) {
        out.u32(node.start);
        out.u32(node.entryStart);
        out.u8(node.depth);
        out.u32(node.#end + 1);
      },
      read(input) {
        const node = new JsonNode(text, input.u32(), input.u32(), input.u8());
        node.#end = input.u32() - 1;
        return node;
      },
    };
  }

  get end(): number {
    if (this.#end < 0) this.#end = this.text.seek(this.start, this.depth, 1);
    return this.#end;
  }

  get kind(): JsonKind {
    const first = this.text.byteAt(this.start);
    if (first === OPEN_OBJECT) return 'object';
    if (first === OPEN_ARRAY) return 'array';
    if (first === QUOTE) return 'string';
    if (startsNumber(first)) return 'number';
    return first === 0x6e ? 'null' : 'boolean';
  }

  get isContainer(): boolean {
    return isOpening(this.text.byteAt(this.start));
  }

  get hasChildren(): boolean {
    return this.isContainer && !isClosing(this.text.byteAt(this.start + 1));
  }

  /** The canonical text. */
  view(): Buffer {
    return this.text.view(this.start, this.end);
  }

  /** A member's name as a canonical JSON string. */
  nameView(): Buffer {
    return this.text.view(this.entryStart, this.start - 1);
  }

  name(): string {
    return JSON.parse(this.nameView().toString()) as string;
  }

  /** Decodes a scalar. A container stands for itself. */
  value(): Scalar | JsonNode {
    if (this.isContainer) return this;
    this.text.meter.spend(VALUE_UNITS + this.end - this.start);
    // Two strings, with up to two bytes for each character.
    this.text.meter.memory.require(4 * (this.end - this.start), 'heap');
    const text = this.view().toString();
    return this.kind === 'number' ? numberIn(text) : (JSON.parse(text) as Scalar);
  }

  /** The length of a string in UTF-8. */
  stringBytes(): number {
    return Buffer.byteLength(this.value() as string);
  }

  /** Counts the elements or members. */
  size(): number {
    if (!this.hasChildren) return 0;
    this.#end = this.text.seek(this.start + 1, this.depth + 1, ALL) + 1;
    return this.text.countedCommas + 1;
  }

  /** The first element or member. */
  first(): JsonNode | undefined {
    return this.hasChildren ? this.#entryAt(this.start + 1, this.depth + 1, this.kind === 'object') : undefined;
  }

  /** A later sibling. */
  next(distance = 1): JsonNode | undefined {
    const at = distance === 1 ? this.end : this.text.seek(this.start, this.depth, distance);
    return this.text.byteAt(at) === COMMA ? this.#entryAt(at + 1, this.depth, this.entryStart < this.start) : undefined;
  }

  /** @param index counts from the end if negative. */
  element(index: number): JsonNode | undefined {
    if (this.kind !== 'array') return undefined;
    const distance = index < 0 ? this.size() + index : index;
    if (distance < 0) return undefined;
    return distance === 0 ? this.first() : this.first()?.next(distance);
  }

  /** @param name a canonical JSON string. */
  member(name: Buffer): JsonNode | undefined {
    const { text, start, depth } = this;
    if (this.kind !== 'object') return undefined;
    const before = text.has(start + 1, name) ? start : text.seek(start + 1, depth + 1, ALL, name);
    return isClosing(text.byteAt(before)) ? undefined : this.#entryAt(before + 1, depth + 1, true);
  }

  #entryAt(offset: number, depth: number, hasName: boolean): JsonNode {
    return new JsonNode(this.text, hasName ? this.text.endOfName(offset) + 1 : offset, offset, depth);
  }
}

/** The root of canonical text that is not stored, such as an argument. */
export function* rootOf(text: Buffer, meter: Meter): Steps<JsonNode> {
  return new JsonNode(new ChunkedText(yield* splitIntoChunks(text, 0, meter), meter));
}

/**
 * Finds values of a document in a later version of it, by their names and indexes. Leaves out those that are gone, or lie
 * within another of them.
 */
export function* counterpartsOf(
  nodes: Sequence<JsonNode>,
  oldRoot: JsonNode,
  newRoot: JsonNode,
): Steps<Sequence<JsonNode>> {
  const starts = new Uint32Array(nodes.length).map((_, i) => nodes.at(i)!.start).sort();
  const found = new CompactList(JsonNode.codecFor(newRoot.text), newRoot.text.meter.memory);
  let next = 0;
  const containsNext = ({ end }: JsonNode): boolean => next < starts.length && starts[next]! < end;

  function* descend(old: JsonNode, now: JsonNode | undefined): Steps<void> {
    if (now !== undefined && starts[next] === old.start) found.push(now);
    else if (now?.kind === old.kind)
      for (let child = old.first(), twin = now.first(); child && containsNext(old); child = child.next()) {
        if (old.text.meter.spend(VALUE_UNITS)) yield;
        if (containsNext(child)) {
          const isAligned = old.kind === 'array' || (twin && now.text.has(twin.entryStart, child.nameView()));
          yield* descend(child, isAligned ? twin : now.member(child.nameView()));
        }
        twin = twin?.next();
      }
    while (containsNext(old)) next++;
  }

  yield* descend(oldRoot, newRoot);
  return found;
}

/** Deep equality, which ignores the order of members. */
export function* areEqual(
  a: JsonNode,
  b: JsonNode,
  areSameScalar: (a: unknown, b: unknown) => boolean,
): Steps<boolean> {
  if (a.text.meter.spend(VALUE_UNITS)) yield;
  if (a.kind !== b.kind) return false;
  if (!a.isContainer) return areSameScalar(a.value(), b.value());
  if (a.size() !== b.size()) return false;
  for (let left = a.first(), right = b.first(); left && right; left = left.next(), right = right.next()) {
    const isAligned = a.kind === 'array' || b.text.has(right.entryStart, left.nameView());
    const other = isAligned ? right : b.member(left.nameView());
    if (other === undefined || !(yield* areEqual(left, other, areSameScalar))) return false;
  }
  return true;
}
