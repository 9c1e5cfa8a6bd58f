import type { ByteWriter } from '../../../lib/byte-writer.ts';
import type { Steps } from '../../../lib/steps.ts';
import { CommandError } from '../../../protocol/resp/command-error.ts';
import { type Meter, VALUE_UNITS } from '../../dataset/meter.ts';
import { checkDepth, checkName, checkSize, MAX_NAME_BYTES } from '../limits.ts';
import { removeDuplicateNames } from './duplicate-names.ts';
import { type FloatFormat, narrowed, numberIn, numberText } from './numbers.ts';
import {
  BACKSLASH,
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  isDigit,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  startsNumber,
} from './tokens.ts';

/**
 * A value in canonical form, which is how Redis prints it: no white space, no repeated names, and one spelling of each
 * string and number.
 */
export interface CanonicalJson {
  readonly text: Buffer;
  /** The deepest nesting of arrays and objects; 0 for a scalar. */
  readonly depth: number;
}

/**
 * Validates JSON (RFC 8259), and rewrites it in canonical form without building a tree.
 *
 * @param floatFormat rounds the elements of arrays that hold only numbers.
 * @throws CommandError
 */
export function parseJson(input: Buffer, meter: Meter, floatFormat?: FloatFormat): Steps<CanonicalJson> {
  checkSize(input.length);
  meter.allow(input.length);
  return new JsonParser(input, meter, floatFormat).parse();
}

const END = -1;
const LITERALS = ['true', 'false', 'null'].map(word => Buffer.from(word));
const CANONICAL_ESCAPES = new Set(Buffer.from('"\\bfnrt'));
/** Enough for the exact decimal expansion of any double. */
const MAX_NUMBER_BYTES = 4096;
/** A decimal of this length survives the conversion to a double. */
const EXACT_BYTES = 16;
/** The input bytes of a string between two chances to yield. Any valid name fits, even if it is all escapes. */
const STRING_STEP_BYTES = 6 * MAX_NAME_BYTES;
/** What `removeDuplicateNames` needs for a member. Small objects are not counted: they are soon garbage. */
const MEMBER_BYTES = 64;
const MEMBERS_PER_CHARGE = 4_096;

class JsonParser {
  readonly #input: Buffer;
  readonly #meter: Meter;
  readonly #floatFormat: FloatFormat | undefined;
  readonly #out: ByteWriter;
  #at = 0;
  #meteredTo = 0;
  #maxDepth = 0;
  #line = 1;
  #lineStart = 0;

  constructor(input: Buffer, meter: Meter, floatFormat: FloatFormat | undefined) {
    this.#input = input;
    this.#meter = meter;
    this.#floatFormat = floatFormat;
    this.#out = meter.writer(input.length + EXACT_BYTES);
  }

  *parse(): Steps<CanonicalJson> {
    const rest = this.#value(0);
    if (rest !== undefined) yield* rest;
    if (this.#peek() !== END) this.#fail('trailing characters');
    if (this.#shouldYield()) yield;
    return { text: this.#out.view(), depth: this.#maxDepth };
  }

  /** @returns the remaining steps, if the value is a container or a long string. */
  #value(depth: number): Steps<void> | undefined {
    const first = this.#peek();
    if (first === OPEN_OBJECT) return this.#object(depth + 1);
    if (first === OPEN_ARRAY) return this.#array(depth + 1);
    if (this.#accept(QUOTE)) return this.#stringStep() ? undefined : this.#longString();
    if (startsNumber(first)) this.#number();
    else this.#literal(first);
    return undefined;
  }

  *#object(depth: number): Steps<void> {
    this.#open(depth);
    if (this.#accept(CLOSE_OBJECT)) return;
    const starts: number[] = [];
    do {
      const start = this.#out.length;
      if (starts.push(start) % MEMBERS_PER_CHARGE === 0)
        this.#meter.memory.hold(MEMBERS_PER_CHARGE * MEMBER_BYTES, 'heap');
      if (!this.#accept(QUOTE)) this.#fail('key must be a string', 'an object');
      this.#stringStep();
      checkName(this.#out.length - start);
      if (!this.#accept(COLON)) this.#fail('expected `:`', 'an object');
      const rest = this.#value(depth);
      if (rest !== undefined) yield* rest;
      if (this.#shouldYield()) yield;
    } while (this.#accept(COMMA));
    if (starts.length > 1) yield* removeDuplicateNames(this.#out, starts, this.#meter);
    if (!this.#accept(CLOSE_OBJECT)) this.#fail('expected `,` or `}`', 'an object');
  }

  *#array(depth: number): Steps<void> {
    this.#open(depth);
    if (this.#accept(CLOSE_ARRAY)) return;
    const start = this.#out.length;
    let format = this.#floatFormat;
    do {
      if (!startsNumber(this.#peek())) format = undefined;
      const rest = this.#value(depth);
      if (rest !== undefined) yield* rest;
      if (this.#shouldYield()) yield;
    } while (this.#accept(COMMA));
    if (format !== undefined) yield* this.#narrow(start, format);
    if (!this.#accept(CLOSE_ARRAY)) this.#fail('expected `,` or `]`', 'a list');
  }

  #open(depth: number): void {
    checkDepth(depth);
    this.#maxDepth = Math.max(this.#maxDepth, depth);
    this.#out.u8(this.#input[this.#at++]!);
  }

  /** Rounds the numbers that have been written since `start`. */
  *#narrow(start: number, format: FloatFormat): Steps<void> {
    this.#meter.memory.require(this.#out.length - start, 'heap');
    const numbers = this.#out.view().toString('latin1', start);
    this.#out.truncate(start);
    for (const [text] of numbers.matchAll(/[^,]+/g)) {
      const value = narrowed(Number(text), format);
      if (!Number.isFinite(value)) this.#fail(`value out of range for ${format.name}`);
      if (this.#out.length > start) this.#out.u8(COMMA);
      this.#writeAscii(numberText(value));
      if (this.#meter.spend(5 * VALUE_UNITS)) yield;
    }
  }

  #literal(first: number): void {
    const word = LITERALS.find(literal => literal[0] === first) ?? this.#fail('expected value', 'a value');
    for (let i = 0; i < word.length; i++, this.#at++)
      if (this.#input[this.#at] !== word[i]) this.#fail('expected ident', 'a value');
    this.#out.raw(word);
  }

  #number(): void {
    const start = this.#at;
    const isNegative = this.#skip('-');
    const isBelowOne = this.#skip('0');
    if (!isBelowOne) this.#digits();
    let isCanonical = !(isNegative && isBelowOne);
    if (this.#skip('.')) {
      const mayBeTiny = isBelowOne && this.#input[this.#at] === 0x30;
      this.#digits();
      isCanonical = !mayBeTiny && this.#input[this.#at - 1] !== 0x30;
    }
    if (this.#skip('e') || this.#skip('E')) {
      if (!this.#skip('+')) this.#skip('-');
      this.#digits();
      isCanonical = false;
    }
    if (isCanonical && this.#at - start <= EXACT_BYTES) return this.#out.raw(this.#input, start, this.#at);
    if (this.#at - start > MAX_NUMBER_BYTES) this.#fail('number out of range');
    const value = numberIn(this.#input.toString('latin1', start, this.#at));
    if (!Number.isFinite(Number(value))) this.#fail('number out of range');
    this.#writeAscii(numberText(value));
    this.#meter.spendLinear(VALUE_UNITS);
  }

  #digits(): void {
    const start = this.#at;
    while (isDigit(this.#input[this.#at] ?? END)) this.#at++;
    if (this.#at === start) this.#fail('invalid number', 'a value');
  }

  *#longString(): Steps<void> {
    do if (this.#shouldYield()) yield;
    while (!this.#stringStep());
  }

  /** Copies the next part of a string. @returns whether that included the closing quote. */
  #stringStep(): boolean {
    const input = this.#input;
    const end = Math.min(input.length, this.#at + STRING_STEP_BYTES);
    while (this.#at < end) {
      let at = this.#at;
      while (at < end) {
        const byte = input[at]!;
        if (byte === QUOTE || byte === BACKSLASH || byte < 0x20) break;
        at += byte < 0x80 ? 1 : utf8Length(input, at);
      }
      this.#out.raw(input, this.#at, at);
      this.#at = at;
      if (at >= end) break;
      if (input[at] === QUOTE) return this.#accept(QUOTE);
      if (!this.#skip('\\')) this.#fail('control character (\\u0000-\\u001F) found while parsing a string');
      this.#escape();
    }
    if (this.#at >= input.length) this.#fail('EOF while parsing a string');
    return false;
  }

  #escape(): void {
    if (this.#skip('/')) return this.#writeAscii('/');
    if (CANONICAL_ESCAPES.has(this.#input[this.#at] ?? END)) {
      this.#out.u8(BACKSLASH);
      return this.#out.u8(this.#input[this.#at++]!);
    }
    let character = this.#codeUnit();
    if (!character.isWellFormed() && this.#input[this.#at + 1] === 0x75 && this.#skip('\\'))
      character += this.#codeUnit();
    if (!character.isWellFormed()) this.#fail('lone leading surrogate in hex escape');
    const quoted = Buffer.from(JSON.stringify(character));
    this.#out.raw(quoted, 1, quoted.length - 1);
    this.#meter.spendLinear(VALUE_UNITS);
  }

  #codeUnit(): string {
    const text = this.#input.toString('latin1', this.#at, this.#at + 5);
    if (!/^u[\da-fA-F]{4}$/.test(text)) this.#fail('invalid escape', 'a string');
    this.#at += text.length;
    return String.fromCharCode(Number.parseInt(text.slice(1), 16));
  }

  /** Skips white space. @returns the next byte. */
  #peek(): number {
    for (; this.#at < this.#input.length; this.#at++) {
      const byte = this.#input[this.#at]!;
      if (byte === 0x0a) {
        this.#line++;
        this.#lineStart = this.#at + 1;
      } else if (byte !== 0x20 && byte !== 0x09 && byte !== 0x0d) return byte;
    }
    return END;
  }

  /** Copies the next token if it is this byte. */
  #accept(byte: number): boolean {
    if (this.#peek() !== byte) return false;
    this.#out.u8(byte);
    this.#at++;
    return true;
  }

  #skip(character: string): boolean {
    if (this.#input[this.#at] !== character.charCodeAt(0)) return false;
    this.#at++;
    return true;
  }

  #writeAscii(text: string): void {
    for (let i = 0; i < text.length; i++) this.#out.u8(text.charCodeAt(i));
  }

  #shouldYield(): boolean {
    // The canonical form of a number can be the longer one.
    checkSize(this.#out.length);
    const bytes = this.#at - this.#meteredTo;
    this.#meteredTo = this.#at;
    return this.#meter.spendLinear(VALUE_UNITS / 4 + bytes);
  }

  /** @param within what is incomplete, if the input has ended. */
  #fail(problem: string, within?: string): never {
    const { length } = this.#input;
    const reason = within !== undefined && this.#at >= length ? `EOF while parsing ${within}` : problem;
    const column = Math.min(this.#at + 1, length) - this.#lineStart;
    throw new CommandError(`ERR ${reason} at line ${this.#line} column ${column}`);
  }
}

/** The length of a multi-byte sequence (RFC 3629, section 4). @throws CommandError if it is malformed. */
function utf8Length(bytes: Buffer, at: number): number {
  const first = bytes[at]!;
  const second = bytes[at + 1] ?? 0;
  const length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  const min = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80;
  const max = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf;
  let isValid = first >= 0xc2 && first <= 0xf4 && second >= min && second <= max;
  for (let i = 2; i < length; i++) isValid &&= ((bytes[at + i] ?? 0) & 0xc0) === 0x80;
  if (!isValid) throw new CommandError("ERR Couldn't parse as UTF-8 string");
  return length;
}
