/**
 * A recursive descent parser of search queries, with a method for each production. `Scanner` and `Operands` read the
 * tokens in capitals. Keywords ignore case. From dialect 2 on:
 *
 *     query        = [expression] ["=>" knn]
 *     expression   = union
 *     union        = intersection {"|" intersection}
 *     intersection = unary {unary}
 *     unary        = ("-" | "~") unary | attributed
 *     attributed   = primary [ATTRIBUTES]
 *     primary      = "(" expression ")" | "@" fieldClause | "*" | "ismissing" "(" "@" missing ")" | fuzzy | term
 *     term         = decimal | phrase | PATTERN
 *     decimal      = DIGITS "." DIGITS
 *     phrase       = QUOTED
 *     fuzzy        = "%" TEXT "%" | "%%" TEXT "%%" | "%%%" TEXT "%%%"
 *     fieldClause  = FIELD (comparison | ":" "{" tags "}" | ":" "[" range "]" | {"|" ["@"] FIELD} ":" unary)
 *     missing      = FIELD
 *     tags         = TAG {"|" TAG}
 *     comparison   = ("==" | "!=" | "<" | "<=" | ">" | ">=") NUMBER
 *     range        = "vector_range" BOUND VECTOR | BOUND [BOUND] | BOUND BOUND BOUND TEXT
 *     knn          = "[" "knn" TEXT "@" FIELD VECTOR {TEXT TEXT} "]" [ATTRIBUTES]
 *
 * Dialect 1 has no `knn`, `missing`, `comparison`, parameters or range of one bound, and another precedence:
 *
 *     expression   = intersection
 *     intersection = union {union}
 *     union        = unary {"|" unary}
 *     unary        = ("-" | "~") intersection | attributed
 *
 * There, adjacent words form one `primary`, and a `fieldClause` ends in a `union`. The operand of `~` ends at the next
 * `~`, and that of `-` also at a `-` or `"`.
 */

import { parseCount } from '../arguments.ts';
import { fail } from '../errors.ts';
import { normalizedTag } from '../index/index-content.ts';
import type { Field } from '../schema/field.ts';
import type { Schema } from '../schema/schema.ts';
import { lowerCase } from '../text/unicode.ts';
import { unescaped, wordsOf } from '../text/words.ts';
import { withAttribute, withVectorAttribute } from './attributes.ts';
import { Operands, parseBounds, parseCircle, parseNumber } from './operands.ts';
import type { QueryOptions } from './options.ts';
import { Scanner } from './scanner.ts';
import { type Clause, type Knn, NOTHING, type ParsedQuery, type Pattern } from './syntax.ts';

const MAX_QUERY_BYTES = 1 << 20;
const MAX_CLAUSES = 16_384;
const MAX_EDITS = 3;

/** Whitespace, and punctuation without a meaning. An apostrophe opens a phrase only at the start of a word. */
const FILLER = /[^!-\xff]|[!#&,/<>?^`\x7f]|=(?!>)|\+(?![\d$.]|inf)|\.(?!\d)|(?<=[\w\x80-\xff])['.+]/.source;
const IGNORED = new RegExp(`(?:${FILLER})*`, 'iy');
/** Dialect 1 ignores all apostrophes. Redis OM puts a pair around words that it wants stemmed, and in any order. */
const IGNORED_IN_FIRST_DIALECT = new RegExp(`(?:${FILLER}|')*`, 'iy');
const WORD_START = /[\w\x80-\xff\\]|-\d/y;
/** As in Redis, a minus before a digit is a sign. It is part of the word, and excludes nothing. */
const NEGATIVE_NUMBER = /-(?:\d*\.)?\d+(?:e[+-]?\d+)?/iy;
const UNARY_OPERATOR = /~|-(?!\.?\d)/y;
const SHAPE_RELATION = /(?:within|contains|intersects|disjoint)\b/iy;
const DECIMAL = /\d+\.\d+(?![\w\x80-\xff\\*])/y;

/** Undefined for stop words, which neither match nor exclude anything. */
type Parsed = Clause | undefined;

/** @throws CommandError */
export function parseQuery(schema: Schema, options: QueryOptions): ParsedQuery {
  if (options.query.length > MAX_QUERY_BYTES) fail(`ERR a query has at most ${MAX_QUERY_BYTES} bytes`);
  return new QueryParser(schema, options).query();
}

function joined(kind: 'and' | 'or', parts: readonly Parsed[]): Parsed {
  const clauses = parts.filter(part => part !== undefined);
  return clauses.length > 1 ? { kind, clauses } : clauses[0];
}

class QueryParser {
  readonly #input: Scanner;
  readonly #operands: Operands;
  readonly #schema: Schema;
  readonly #isFirstDialect: boolean;
  /** The fields to which words are confined. */
  #fields: readonly Field[] | undefined;
  #clauses = 0;

  constructor(schema: Schema, options: QueryOptions) {
    this.#input = new Scanner(options.query, options.dialect === 1 ? IGNORED_IN_FIRST_DIALECT : IGNORED);
    this.#operands = new Operands(this.#input, schema, options);
    this.#schema = schema;
    this.#isFirstDialect = options.dialect === 1;
    this.#fields = options.inFields && schema.fields.filter(({ name }) => options.inFields!.has(name));
  }

  query(): ParsedQuery {
    const input = this.#input;
    const parsed = input.peek() === '' ? undefined : this.#expression();
    const knn = input.accept('=>') ? this.#knn() : undefined;
    const filter: Clause = parsed ?? (knn === undefined ? NOTHING : { kind: 'all' });
    return input.peek() === '' ? { filter, knn } : input.reject();
  }

  #expression(): Parsed {
    return this.#isFirstDialect ? this.#intersection() : this.#union();
  }

  #union(): Parsed {
    const parts: Parsed[] = [];
    do parts.push(this.#isFirstDialect ? this.#unary() : this.#intersection());
    while (this.#input.accept('|'));
    return joined('or', parts);
  }

  /** @param ends further characters at which it ends. */
  #intersection(ends = ''): Parsed {
    const parts: Parsed[] = [];
    do parts.push(this.#isFirstDialect ? this.#union() : this.#unary());
    while (!`)|=${ends}`.includes(this.#input.peek()));
    return joined('and', parts);
  }

  #unary(): Parsed {
    const input = this.#input;
    this.#countClause();
    return input.nested(() => {
      const operator = input.match(UNARY_OPERATOR);
      if (operator === undefined) return this.#attributed();
      const clause = this.#isFirstDialect ? this.#intersection(operator === '-' ? '-~"' : '~') : this.#unary();
      return clause && { kind: operator === '-' ? 'not' : 'optional', clause };
    });
  }

  #countClause(): void {
    if (++this.#clauses > MAX_CLAUSES) fail(`ERR a query has at most ${MAX_CLAUSES} terms and clauses`);
  }

  #attributed(): Parsed {
    const parsed = this.#primary();
    return this.#operands
      .attributes()
      .reduce((clause, [name, value]) => clause && withAttribute(clause, name, value), parsed);
  }

  #primary(): Parsed {
    const input = this.#input;
    if (input.accept('(')) return this.#closedBy(')', this.#expression());
    if (input.accept('@')) return this.#fieldClause();
    if (input.match(/\*(?![\w\x80-\xff\\$"'])/y)) return { kind: 'all' };
    if (!this.#isFirstDialect && input.match(/ismissing\s*\(\s*@/iy)) return this.#closedBy(')', this.#missing());
    if (input.peek() === '%') return this.#fuzzy();
    if (!this.#isFirstDialect || !input.sees(WORD_START)) return this.#term();
    const words: Parsed[] = [];
    while (input.sees(WORD_START)) words.push(this.#term());
    return joined('and', words);
  }

  #closedBy<T>(token: string, parsed: T): T {
    this.#input.expect(token);
    return parsed;
  }

  // Text

  #term(): Parsed {
    const input = this.#input;
    let phrase: string | undefined;
    // A plus or a point separates words, as it does in documents.
    input.adjacent(/[+.]*/y);
    const decimal = input.adjacent(DECIMAL);
    if (decimal !== undefined) return this.#decimal(decimal);
    const pattern = this.#operands.pattern('word', () => {
      phrase = input.quoted();
      if (phrase !== undefined) return unescaped(phrase);
      return this.#operands.wordParameter() ?? input.adjacent(NEGATIVE_NUMBER) ?? input.word();
    });
    return phrase !== undefined && pattern.kind === 'word' ? this.#phrase(phrase) : this.#text(pattern);
  }

  /** In a document, it is one word if its point is escaped, and otherwise two. */
  #decimal(number: string): Parsed {
    const word = (text: string): Parsed => this.#text({ kind: 'exact', text });
    return joined('or', [word(number), joined('and', number.split('.').map(word))]);
  }

  #phrase(text: string): Parsed {
    if (text === '') {
      if (this.#fields !== undefined) this.#requireEmptyValues(this.#fields);
      return this.#text({ kind: 'exact', text });
    }
    const words = joined(
      'and',
      Array.from(wordsOf(text), word => this.#text({ kind: 'exact', text: word })),
    );
    return words?.kind === 'and' ? { ...words, slop: 0, isInOrder: true } : words;
  }

  #fuzzy(): Parsed {
    const marks = this.#input.match(/%+/y)!;
    if (marks.length > MAX_EDITS) this.#input.reject();
    const text = this.#operands.wordParameter() ?? (this.#input.adjacent(/""|''/y) ? '' : this.#operands.text());
    return this.#closedBy(marks, this.#text({ kind: 'fuzzy', text, edits: marks.length }));
  }

  #text(pattern: Pattern): Parsed {
    this.#countClause();
    const text = lowerCase(pattern.text);
    if ((pattern.kind === 'word' || pattern.kind === 'exact') && this.#schema.stopWords.has(text)) return undefined;
    return { kind: 'text', fields: this.#fields, pattern: { ...pattern, text } };
  }

  #requireEmptyValues(fields: readonly Field[]): void {
    if (!fields.some(({ flags }) => flags.has('INDEXEMPTY')))
      fail('Use `INDEXEMPTY` in field creation in order to index and query for empty strings');
  }

  // Fields

  #fieldClause(): Parsed {
    const input = this.#input;
    const fields = [this.#operands.field()];
    const operator = this.#isFirstDialect ? undefined : input.adjacent(/\s*(?:[!=]==?|[<>]=?)(?!\s*[<=>!])/y);
    if (operator !== undefined) return this.#comparison(fields[0], operator.trim());
    while (input.match(/\|\s*@?/y)) fields.push(this.#operands.field());
    input.expect(':');
    if (fields.length === 1 && input.accept('{')) return this.#closedBy('}', this.#tags(fields[0]));
    if (fields.length === 1 && input.accept('[')) return this.#closedBy(']', this.#range(fields[0]));

    const outer = this.#fields;
    this.#fields = [...new Set(fields)]
      .filter(field => this.#operands.hasType(field, 'TEXT'))
      .filter(field => outer?.includes(field) !== false);
    const parsed = this.#isFirstDialect ? this.#union() : this.#unary();
    this.#fields = outer;
    return parsed;
  }

  #missing(): Clause {
    const field = this.#operands.field()!;
    if (!field.flags.has('INDEXMISSING'))
      fail(`'ismissing' requires field '${field.name}' to be defined with 'INDEXMISSING'`);
    return { kind: 'missing', field };
  }

  #tags(field: Field | undefined): Clause {
    const patterns: Pattern[] = [];
    let hasEmptyLiteral = false;
    do {
      this.#countClause();
      const isParameter = this.#input.adjacent(/[ \t\r\n]*(?=\$)/y) !== undefined;
      const pattern = this.#operands.tag();
      patterns.push(pattern);
      hasEmptyLiteral ||= pattern.text === '' && !(isParameter && pattern.kind === 'exact');
    } while (this.#input.accept('|'));
    if (!this.#operands.hasType(field, 'TAG')) return NOTHING;
    if (hasEmptyLiteral) this.#requireEmptyValues([field]);
    return { kind: 'tag', field, patterns: patterns.map(each => ({ ...each, text: normalizedTag(field, each.text) })) };
  }

  #comparison(field: Field | undefined, operator: string): Clause {
    const bound = (operator.length === 1 ? '(' : '') + this.#operands.number();
    const clause = this.#numbers(field, operator[0] === '<' ? '-inf' : bound, operator[0] === '>' ? 'inf' : bound);
    return operator[0] === '!' ? { kind: 'not', clause } : clause;
  }

  #numbers(field: Field | undefined, min: string, max: string): Clause {
    return this.#operands.hasType(field, 'NUMERIC')
      ? { kind: 'number', field, bounds: parseBounds(min, max) }
      : NOTHING;
  }

  #range(field: Field | undefined): Clause {
    const [input, operands] = [this.#input, this.#operands];
    if (input.match(/vector_range\b/iy) && operands.hasType(field, 'VECTOR'))
      return { kind: 'vector-range', field, radius: parseNumber(operands.bound(), 0), vector: operands.vector(field) };
    if (input.sees(SHAPE_RELATION)) operands.hasType(field, 'GEOSHAPE');
    const first = operands.bound();
    const second = input.peek() === ']' && !this.#isFirstDialect && first[0] !== '(' ? first : operands.bound();
    if (input.peek() === ']') return this.#numbers(field, first, second);
    const radius = operands.bound();
    if (input.peek() === ']') fail(`Syntax error at offset ${input.at} near ${radius}: a radius needs a unit`);
    const circle = parseCircle([first, second, radius, operands.text()]);
    return operands.hasType(field, 'GEO') ? { kind: 'geo', field, ...circle } : NOTHING;
  }

  #knn(): Knn {
    const [input, operands] = [this.#input, this.#operands];
    if (this.#isFirstDialect) input.reject('Syntax error: KNN needs DIALECT 2');
    if (!input.match(/\[\s*knn\b/iy)) input.reject();
    const k = parseCount(operands.text()) ?? input.reject();
    input.expect('@');
    const field = operands.field();
    if (!operands.hasType(field, 'VECTOR')) return input.reject();
    let knn: Knn = { field, k, vector: operands.vector(field), as: `__${field.name}_score` };
    while (!input.accept(']')) knn = withVectorAttribute(knn, operands.text().toLowerCase(), operands.text());
    return operands.attributes().reduce((clause, [name, value]) => withVectorAttribute(clause, name, value), knn);
  }
}
