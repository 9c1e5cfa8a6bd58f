import { ownCopy } from '../../../lib/own-bytes.ts';
import { CommandError } from '../../../protocol/resp/command-error.ts';
import { MAX_PATH_BYTES } from '../limits.ts';
import { numberIn } from '../text/numbers.ts';
import type { Comparison, Operand, Path, Query, Segment, Selector, Test } from './syntax.ts';

const ROOT: Path = { isLegacy: false, segments: [] };
const LEGACY_ROOT: Path = { isLegacy: true, segments: [] };

/**
 * Parses JSONPath (RFC 9535) with Redis's extensions: legacy paths, `=~`, a dot before a bracket, punctuation and leading
 * digits in names, control characters in strings, 64-bit indexes, and any query as an operand.
 *
 * @param argument defaults to the legacy root, as in most commands.
 * @throws CommandError
 */
export function parsePath(argument: Buffer | undefined): Path {
  if (argument === undefined || (argument.length === 1 && argument[0] === 0x2e)) return LEGACY_ROOT;
  if (argument.length === 1 && argument[0] === 0x24) return ROOT;
  if (argument.length > MAX_PATH_BYTES) throw new CommandError(`ERR a JSON path has at most ${MAX_PATH_BYTES} bytes`);
  const text = argument.toString();
  if (text.includes('\ufffd') && !argument.equals(Buffer.from(text)))
    throw new CommandError("ERR Couldn't parse as UTF-8 string");
  const isLegacy = !/^\$[ \t\r\n]*[.[]/.test(text);
  const absolute = isLegacy ? `${text.startsWith('.') ? '$' : '$.'}${text}` : text;
  return { isLegacy, segments: new PathParser(absolute).parse() };
}

/** How deep filters, parentheses and functions may be nested. */
const MAX_NESTING = 32;

const NAME = /[\w#$%+\-/:^`~\u0080-\uffff]+/y;
const INTEGER = /0|-?[1-9]\d*/y;
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const KEYWORD = /true|false|null/y;
const OPERATOR = /[=!<>]=|=~|[<>]/y;
const STRING = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/sy;
const ESCAPE = /\\(?:u[\da-fA-F]{4}|.)/gs;

class PathParser {
  readonly #text: string;
  #at = 1;
  #nesting = 0;

  /** @param text begins with `$`. */
  constructor(text: string) {
    this.#text = text;
  }

  parse(): readonly Segment[] {
    const segments = this.#segments();
    if (this.#at < this.#text.length) this.#fail("'.', '['");
    return segments;
  }

  #segments(): readonly Segment[] {
    const segments: Segment[] = [];
    for (;;) {
      const isDescendant = this.#accept('..');
      const hasDot = isDescendant || this.#accept('.');
      if (this.#accept('[')) segments.push({ isDescendant, selectors: this.#bracketed() });
      else if (hasDot) segments.push({ isDescendant, selectors: [this.#shorthand()] });
      else return segments;
    }
  }

  #shorthand(): Selector {
    if (this.#text[this.#at - 1] !== '.') this.#fail("a name, '*'");
    if (this.#accept('*')) return { kind: 'wildcard' };
    return nameSelector(this.#match(NAME) ?? this.#fail("a name, '*'"));
  }

  #bracketed(): readonly Selector[] {
    const selectors = this.#separated(',', () => this.#selector());
    this.#expect(']');
    return selectors;
  }

  #selector(): Selector {
    if (this.#accept('*')) return { kind: 'wildcard' };
    if (this.#accept('?')) return { kind: 'filter', test: this.#disjunction() };
    const name = this.#string();
    if (name !== undefined) return nameSelector(name);
    const start = this.#integer();
    if (!this.#accept(':')) return { kind: 'index', index: start ?? this.#fail("a string, an index, ':', '*', '?'") };
    const end = this.#integer();
    return { kind: 'slice', start, end, step: this.#accept(':') ? (this.#integer() ?? 1) : 1 };
  }

  #disjunction(): Test {
    const conjunction = (): Test =>
      joined(
        'and',
        this.#separated('&&', () => this.#test()),
      );
    return this.#nested(() => joined('or', this.#separated('||', conjunction)));
  }

  #test(): Test {
    if (this.#accept('!')) return { kind: 'not', test: this.#enclosedTest() ?? this.#query() };
    const enclosed = this.#enclosedTest();
    if (enclosed !== undefined) return enclosed;
    const left = this.#operand();
    const kind = this.#match(OPERATOR) as Comparison | '=~' | undefined;
    if (kind !== undefined) return { kind, left, right: this.#operand() };
    return left.kind === 'query' ? left : this.#fail('a comparison');
  }

  /** A test in parentheses, or a function with a logical result. */
  #enclosedTest(): Test | undefined {
    if (this.#accept('(')) return this.#closed(this.#disjunction());
    const kind = this.#accept('match(') ? 'match' : this.#accept('search(') ? 'search' : undefined;
    if (kind === undefined) return undefined;
    const left = this.#operand();
    this.#expect(',');
    return this.#closed({ kind, left, right: this.#operand() });
  }

  #operand(): Operand {
    if (this.#accept('length(')) return this.#closed({ kind: 'length', of: this.#nested(() => this.#operand()) });
    if (this.#accept('count(')) return this.#closed({ kind: 'count', of: this.#query() });
    if (this.#accept('value(')) return this.#closed({ kind: 'value', of: this.#query() });
    const keyword = this.#match(KEYWORD);
    if (keyword !== undefined) return { kind: 'literal', value: keyword === 'null' ? null : keyword === 'true' };
    const number = this.#match(NUMBER);
    const value = number === undefined ? this.#string() : numberIn(number);
    return value === undefined ? this.#query() : { kind: 'literal', value };
  }

  #query(): Query {
    const isRelative = this.#accept('@');
    if (!isRelative && !this.#accept('$')) this.#fail("'@', '$'");
    return { kind: 'query', isRelative, segments: this.#segments() };
  }

  #integer(): number | undefined {
    const digits = this.#match(INTEGER);
    if (digits === undefined) return undefined;
    return Math.abs(Number(digits)) <= 2 ** 63 ? Number(digits) : this.#fail('a 64-bit integer');
  }

  #string(): string | undefined {
    const quoted = this.#match(STRING);
    const text = quoted?.slice(1, -1).replace(ESCAPE, sequence => {
      if (sequence.length > 2 || '\\/bfnrt'.includes(sequence[1]!)) return JSON.parse(`"${sequence}"`) as string;
      return sequence[1] === quoted[0] ? quoted[0]! : this.#fail('a valid escape');
    });
    return text === undefined || text.isWellFormed() ? text : this.#fail('a surrogate pair');
  }

  #separated<T>(separator: string, parse: () => T): readonly T[] {
    const items = [parse()];
    while (this.#accept(separator)) items.push(parse());
    return items;
  }

  #nested<T>(parse: () => T): T {
    if (++this.#nesting > MAX_NESTING)
      throw new CommandError(`ERR a JSON path nests at most ${MAX_NESTING} expressions`);
    const parsed = parse();
    this.#nesting--;
    return parsed;
  }

  #closed<const T>(parsed: T): T {
    this.#expect(')');
    return parsed;
  }

  #skipSpace(): void {
    while (this.#at < this.#text.length && ' \t\r\n'.includes(this.#text[this.#at]!)) this.#at++;
  }

  #accept(token: string): boolean {
    this.#skipSpace();
    if (!this.#text.startsWith(token, this.#at)) return false;
    this.#at += token.length;
    return true;
  }

  #expect(token: string): void {
    if (!this.#accept(token)) this.#fail(`'${token}'`);
  }

  #match(pattern: RegExp): string | undefined {
    this.#skipSpace();
    pattern.lastIndex = this.#at;
    const token = pattern.exec(this.#text)?.[0];
    this.#at += token?.length ?? 0;
    return token;
  }

  #fail(expected: string): never {
    throw new CommandError(`ERR Error occurred at position ${this.#at}, expected one of the following: ${expected}`);
  }
}

function nameSelector(name: string): Selector {
  return { kind: 'name', name: ownCopy(Buffer.from(JSON.stringify(name))) };
}

function joined(kind: 'and' | 'or', tests: readonly Test[]): Test {
  return tests.length === 1 ? tests[0]! : { kind, tests };
}
