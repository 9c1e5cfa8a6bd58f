import { fail } from '../errors.ts';
import { Scanner } from '../query/scanner.ts';
import { unescaped } from '../text/words.ts';
import { asNumber, heapBytesOf, isTrue, type Row, type Value } from '../value.ts';
import { functionNamed } from './functions.ts';
import { AGGREGATION, LEGACY_INDEX_FILTER, type Semantics } from './semantics.ts';

/** An expression of `APPLY` or `FILTER`. */
export interface Expression {
  readonly text: string;
  readonly properties: ReadonlySet<string>;
  /** @throws CommandError */
  readonly evaluate: (row: Row) => Value;
}

/** Undefined stands for a missing property, if the semantics allow that. */
type Evaluate = (row: Row) => Value | undefined;

const MAX_EXPRESSION_BYTES = 64 << 10;
/** An evaluation cannot pause. This bounds the properties that it reads plus the results of its functions. */
const MAX_EVALUATED_BYTES = 64 << 20;
const NUMBER = /[+-]?(?:inf\b|\d+(?:\.\d+)?(?:e[+-]?\d+)?)/iy;

/** The binary operators, from the loosest. `!` binds tighter than the first two, and `^` tighter than all. */
const LEVELS = [/\|\|/y, /&&/y, /[=!]=|[<>]=?/y, /[+-]/y, /[*/%]/y];
const COMPARISON_LEVEL = 2;

/** @throws CommandError */
export function parseExpression(text: string, semantics = AGGREGATION): Expression {
  if (text.length > MAX_EXPRESSION_BYTES) fail(`ERR an expression has at most ${MAX_EXPRESSION_BYTES} bytes`);
  const input = new Scanner(text, /[ \t\r\n]*/y);
  const parser = new ExpressionParser(input, semantics);
  const evaluate = parser.whole();
  return input.peek() === '' ? { text, properties: parser.properties, evaluate } : input.reject();
}

function present(value: Value | undefined): Value {
  return value === undefined ? fail('A property is missing') : value;
}

class ExpressionParser {
  readonly properties = new Set<string>();
  readonly #input: Scanner;
  readonly #semantics: Semantics;
  #evaluatedBytes = 0;

  constructor(input: Scanner, semantics: Semantics) {
    this.#input = input;
    this.#semantics = semantics;
  }

  whole(): Expression['evaluate'] {
    const evaluate = this.#binary(0);
    return row => {
      this.#evaluatedBytes = 0;
      return present(evaluate(row));
    };
  }

  #counted(value: Value): Value {
    this.#evaluatedBytes += heapBytesOf(value);
    if (this.#evaluatedBytes > MAX_EVALUATED_BYTES)
      fail(`ERR an expression reads and produces at most ${MAX_EVALUATED_BYTES} bytes for one row`);
    return value;
  }

  #binary(level: number): Evaluate {
    const operators = LEVELS[level];
    if (operators === undefined) return this.#input.nested(() => this.#power());
    const first = this.#binary(level + 1);
    const rest: [operator: string, operand: Evaluate][] = [];
    for (let next = this.#input.match(operators); next; next = this.#input.match(operators))
      rest.push([next, this.#binary(level + 1)]);
    if (rest.length === 0) return first;
    return row =>
      rest.reduce((left, [operator, right]) => {
        if (operator === '||') return Number(isTrue(left ?? null) || isTrue(right(row) ?? null));
        if (operator === '&&') return Number(isTrue(left ?? null) && isTrue(right(row) ?? null));
        const value = left === undefined ? undefined : right(row);
        return value === undefined && level === COMPARISON_LEVEL ? 0 : this.#apply(operator, left, value);
      }, first(row));
  }

  #power(): Evaluate {
    const base = this.#primary();
    if (!this.#input.accept('^')) return base;
    const exponent = this.#binary(LEVELS.length);
    return row => this.#apply('^', base(row), exponent(row));
  }

  #apply(operator: string, a: Value | undefined, b: Value | undefined): number {
    return Number(this.#semantics.operators[operator]!(present(a), present(b)));
  }

  #primary(): Evaluate {
    const input = this.#input;
    if (input.accept('(')) return this.#closed(this.#binary(0));
    if (input.accept('!')) {
      const operand = this.#binary(COMPARISON_LEVEL);
      return row => Number(!isTrue(present(operand(row))));
    }
    if (input.accept('@')) {
      const name = this.#property();
      return row => {
        if (row.has(name)) return this.#counted(row.get(name) as Value);
        if (this.#semantics.allowsMissing) return undefined;
        return fail(`Could not find the value for a parameter name, consider using EXISTS if applicable for ${name}`);
      };
    }
    const literal = this.#literal();
    return literal === undefined
      ? this.#call((input.match(/[a-z]\w*/iy) ?? input.reject()).toLowerCase())
      : () => literal;
  }

  #literal(): Value | undefined {
    const input = this.#input;
    const quoted = input.quoted();
    if (quoted !== undefined) return unescaped(quoted);
    return input.match(/NULL\b/y) ? null : asNumber(input.match(NUMBER) ?? null);
  }

  #property(): string {
    const name = this.#input.word();
    this.properties.add(name);
    return name;
  }

  #call(name: string): Evaluate {
    const input = this.#input;
    const hasOldErrors = this.#semantics === LEGACY_INDEX_FILTER;
    if (!hasOldErrors && input.sees(/\w/y)) input.reject();
    if (!input.accept('(')) fail(`Unknown symbol '${name}'`);
    if (name === 'exists' && input.accept('@')) {
      const property = this.#closed(this.#property());
      const { exists } = this.#semantics;
      return row => Number(exists(row.get(property)));
    }
    const operands: Evaluate[] = [];
    while (input.peek() !== ')' && (operands.length === 0 || input.accept(','))) operands.push(this.#binary(0));
    input.expect(')');
    if (name === 'case' && operands.length === 3)
      return row => operands[isTrue(present(operands[0]!(row))) ? 1 : 2]!(row);
    const call = functionNamed(this.#semantics.functions, name, operands.length, hasOldErrors);
    return row => this.#counted(call(operands.map(operand => present(operand(row)))));
  }

  #closed<T>(parsed: T): T {
    this.#input.expect(')');
    return parsed;
  }
}
