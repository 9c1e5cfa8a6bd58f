import type { GeoPoint } from '../../types/geo/geohash.ts';
import { fail } from '../errors.ts';
import type { NumberBounds } from '../index/number-index.ts';
import { asPoint } from '../point.ts';
import type { Field, FieldType } from '../schema/field.ts';
import type { Schema } from '../schema/schema.ts';
import { unescapedPunctuation } from '../text/words.ts';
import { asNumber } from '../value.ts';
import { vectorBytes } from '../vector/vector-spec.ts';
import { type QueryOptions, unknownParameter } from './options.ts';
import type { Scanner } from './scanner.ts';
import type { Pattern } from './syntax.ts';

const NUMBER = /[+-]?(?:inf(?:inity)?|(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?)(?![\w\x80-\xff\\])/iy;
/** It ends before any final whitespace that has no backslash. */
const TAG_TEXT = /(?:[ \t\r\n]*(?:[^|{}*\\ \t\r\n]|\\.))+/sy;
const METERS: ReadonlyMap<string, number> = new Map(Object.entries({ m: 1, km: 1_000, mi: 1_609.34, ft: 0.3048 }));

/** A parameter may be used many times. */
const MAX_EXPANDED_BYTES = 16 << 20;

/** Reads the operands in a query: fields, numbers, words and tags. Each but a field may be a `$parameter`. */
export class Operands {
  readonly #input: Scanner;
  readonly #schema: Schema;
  readonly #options: QueryOptions;
  #expandedBytes = 0;
  /** The offset of the last field's `@`. */
  #fieldAt = 0;

  constructor(input: Scanner, schema: Schema, options: QueryOptions) {
    this.#input = input;
    this.#schema = schema;
    this.#options = options;
  }

  /** Reads the name after an `@`. In dialect 1, an unknown field is no error, and matches nothing. */
  field(): Field | undefined {
    this.#fieldAt = this.#input.at - 1;
    const name = this.#input.word();
    const field = this.#schema.field(name);
    return (
      field ?? (this.#options.dialect === 1 ? undefined : fail(`Unknown field at offset ${this.#fieldAt} near ${name}`))
    );
  }

  hasType(field: Field | undefined, type: FieldType | 'GEOSHAPE'): field is Field {
    if (field?.type !== type && this.#options.dialect > 1)
      fail(`SEARCH_SYNTAX Expected a ${type} field at offset ${this.#fieldAt} near ${field?.name}`);
    return field?.type === type;
  }

  parameter(): string | undefined {
    if (this.#input.text[this.#input.at] !== '$') return undefined;
    if (this.#options.dialect === 1) this.#input.reject('Syntax error: parameters need DIALECT 2');
    this.#input.at++;
    return this.#expand(this.#input.word());
  }

  /** Inside a tag or a pattern, `$name` is text unless there is such a parameter. */
  #expandIfDefined(text: string): string {
    const { dialect, parameters } = this.#options;
    return dialect > 1 && text[0] === '$' && parameters.has(text.slice(1)) ? this.#expand(text.slice(1)) : text;
  }

  #expand(name: string): string {
    const value = this.#options.parameters.get(name) ?? unknownParameter(name);
    this.#expandedBytes += value.length;
    if (this.#expandedBytes > MAX_EXPANDED_BYTES)
      fail(`ERR a query uses at most ${MAX_EXPANDED_BYTES} bytes of parameters`);
    return value;
  }

  text(): string {
    this.#input.peek();
    return this.parameter() ?? this.#input.adjacent(NUMBER) ?? this.#input.word();
  }

  /** A parameter in place of a word. */
  wordParameter(): string | undefined {
    const value = this.parameter();
    return value && unescapedPunctuation(value);
  }

  number(): string {
    const input = this.#input;
    let isNegated = false;
    while (!input.sees(NUMBER) && input.sees(/[+-]/y)) isNegated = isNegated !== (input.match(/[+-]/y) === '-');
    const text = this.parameter() ?? input.adjacent(NUMBER) ?? input.reject();
    return isNegated ? String(-parseNumber(text)) : text;
  }

  /** A number, which a `(` makes an exclusive bound. */
  bound(): string {
    return (this.#input.accept('(') ? '(' : '') + this.number();
  }

  vector(field: Field): Uint8Array {
    this.#input.peek();
    const blob = this.parameter() ?? this.#input.reject();
    return parseVector(blob, field);
  }

  /** Reads `w'…'`, or an operand with optional stars around it. */
  pattern(plain: 'exact' | 'word', operand: () => string): Pattern {
    const input = this.#input;
    if (this.#options.dialect > 1 && input.adjacent(/w(?=['"])/y))
      return { kind: 'wildcard', text: this.#expandIfDefined(input.quoted() ?? input.reject()) };
    const hasLeadingStar = input.adjacent(/\*/y);
    const text = operand();
    if (input.adjacent(/\*/y)) return { kind: hasLeadingStar ? 'infix' : 'prefix', text };
    return { kind: hasLeadingStar ? 'suffix' : plain, text };
  }

  /** Punctuation without a meaning in a list of tags stands for itself, also without the backslash that Redis needs. */
  tag(): Pattern {
    const input = this.#input;
    input.adjacent(/[ \t\r\n]*/y);
    return this.pattern('exact', () => unescapedPunctuation(input.quoted() ?? this.#unquotedTag()));
  }

  #unquotedTag(): string {
    const input = this.#input;
    const first = this.parameter();
    const rest = input.adjacent(TAG_TEXT) ?? '';
    // A space next to a star is inside the tag: `new *` does not match `newark`.
    const space = input.adjacent(/[ \t\r\n]+(?=\*)/y) ?? '';
    if (first === undefined && rest + space === '') input.reject();
    return (first ?? '') + rest.replace(/(?<= )\$\w+/g, word => this.#expandIfDefined(word)) + space;
  }

  /** Reads `=>{$name: value; …}`, if that is next. The names are in lower case. */
  attributes(): [name: string, value: string][] {
    const input = this.#input;
    const attributes: [string, string][] = [];
    if (!input.match(/=>\s*\{/y)) return attributes;
    while (input.accept('$')) {
      const name = input.word().toLowerCase();
      input.expect(':');
      attributes.push([name, this.text()]);
      if (!input.accept(';')) break;
    }
    input.expect('}');
    return attributes;
  }
}

export function parseNumber(text: string, min = Number.NEGATIVE_INFINITY): number {
  const number = asNumber(text);
  return number !== undefined && number >= min ? number : fail(`Invalid numeric value (${text})`);
}

export function parseBounds(min: string, max: string): NumberBounds {
  const [excludesMin, excludesMax] = [min.startsWith('('), max.startsWith('(')];
  return {
    min: parseNumber(min.slice(Number(excludesMin))),
    max: parseNumber(max.slice(Number(excludesMax))),
    excludesMin,
    excludesMax,
  };
}

export function metersIn(unit: string): number | undefined {
  return METERS.get(unit.toLowerCase());
}

export function parseCircle([longitude, latitude, radius, unit]: readonly string[]): {
  center: GeoPoint;
  radiusM: number;
} {
  return {
    center: asPoint(`${longitude},${latitude}`) ?? fail('Invalid GeoFilter lat/lon'),
    radiusM: parseNumber(radius!, 0) * (metersIn(unit!) ?? fail('Invalid GeoFilter unit')),
  };
}

export function parseVector(blob: string, field: Field): Uint8Array {
  const expected = vectorBytes(field.vector!);
  if (blob.length === expected) return Buffer.from(blob, 'latin1');
  return fail(
    `Error parsing vector similarity query: query vector blob size (${blob.length}) does not match index's expected size (${expected}).`,
  );
}
