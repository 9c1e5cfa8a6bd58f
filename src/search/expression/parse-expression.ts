import { fail } from '../errors.ts';
import { Scanner } from '../query/scanner.ts';
import { unescaped } from '../text/words.ts';
import { asNumber, compareValues, heapBytesOf, isTrue, type Row, type Value } from '../value.ts';
import { functionNamed } from './functions.ts';

type Operator = (a: Value, b: Value) => number | boolean;

function arithmetic(compute: (a: number, b: number) => number): Operator {
  const operand = (value: Value): number => asNumber(value) ?? fail('Could not convert value to a number');
  return (a, b) => compute(operand(a), operand(b));
}

const OPERATORS: Readonly<Record<string, Operator>> = {
  '==': (a, b) => compareValues(a, b) === 0,
  '!=': (a, b) => compareValues(a, b) !== 0,
  '<': (a, b) => compareValues(a, b) < 0,
  '<=': (a, b) => compareValues(a, b) <= 0,
  '>': (a, b) => compareValues(a, b) > 0,
  '>=': (a, b) => compareValues(a, b) >= 0,
  '+': arithmetic((a, b) => a + b),
  '-': arithmetic((a, b) => a - b),
  '*': arithmetic((a, b) => a * b),
  '/': arithmetic((a, b) => (b === 0 ? Number.NaN : a / b)),
  '%': arithmetic((a, b) => a % b),
  // C's `pow` gives 1 in these cases, and JavaScript NaN.
  '^': arithmetic((a, b) => (a === 1 || (a === -1 && Math.abs(b) === Number.POSITIVE_INFINITY) ? 1 : a ** b)),
};

/** An expression of `APPLY` or `FILTER`. */
export interface Expression {
  readonly text: string;
  readonly properties: ReadonlySet<string>;
  /** @throws CommandError */
  readonly evaluate: Evaluate;
}

type Evaluate = (row: Row) => Value;

const MAX_EXPRESSION_BYTES = 64 << 10;
/** An evaluation cannot pause. This bounds the properties that it reads plus the results of its functions. */
const MAX_EVALUATED_BYTES = 64 << 20;
const NUMBER = /[+-]?(?:inf\b|\d+(?:\.\d+)?(?:e[+-]?\d+)?)/iy;

/** The binary operators, from the loosest. `!` binds tighter than the first two, and `^` tighter than all. */
const LEVELS = [/\|\|/y, /&&/y, /[=!]=|[<>]=?/y, /[+-]/y, /[*/%]/y];
const COMPARISON_LEVEL = 2;

/** @throws CommandError */
export function parseExpression(text: string): Expression {
  if (text.length > MAX_EXPRESSION_BYTES) fail(`ERR an expression has at most ${MAX_EXPRESSION_BYTES} bytes`);
  const input = new Scanner(text, /[ \t\r\n]*/y);
  const parser = new ExpressionParser(input);
  const evaluate = parser.whole();
  return input.peek() === '' ? { text, properties: parser.properties, evaluate } : input.reject();
}

class ExpressionParser {
  readonly properties = new Set<string>();
  readonly #input: Scanner;
  #evaluatedBytes = 0;

  constructor(input: Scanner) {
    this.#input = input;
  }

  whole(): Evaluate {
    const evaluate = this.#binary(0);
    return row => {
      this.#evaluatedBytes = 0;
      return evaluate(row);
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
        if (operator === '||') return Number(isTrue(left) || isTrue(right(row)));
        if (operator === '&&') return Number(isTrue(left) && isTrue(right(row)));
        return Number(OPERATORS[operator]!(left, right(row)));
      }, first(row));
  }

  #power(): Evaluate {
    const base = this.#primary();
    if (!this.#input.accept('^')) return base;
    const exponent = this.#binary(LEVELS.length);
    return row => Number(OPERATORS['^']!(base(row), exponent(row)));
  }

  #primary(): Evaluate {
    const input = this.#input;
    if (input.accept('(')) return this.#closed(this.#binary(0));
    if (input.accept('!')) {
      const operand = this.#binary(COMPARISON_LEVEL);
      return row => Number(!isTrue(operand(row)));
    }
    if (input.accept('@')) {
      const name = this.#property();
      return row =>
        row.has(name)
          ? this.#counted(row.get(name) as Value)
          : fail(`Could not find the value for a parameter name, consider using EXISTS if applicable for ${name}`);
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
    if (!input.accept('(')) fail(`Unknown symbol '${name}'`);
    if (name === 'exists' && input.accept('@')) {
      const property = this.#closed(this.#property());
      return row => Number((row.get(property) ?? null) !== null);
    }
    const operands: Evaluate[] = [];
    while (input.peek() !== ')' && (operands.length === 0 || input.accept(','))) operands.push(this.#binary(0));
    input.expect(')');
    if (name === 'case' && operands.length === 3) return row => operands[isTrue(operands[0]!(row)) ? 1 : 2]!(row);
    const call = functionNamed(name, operands.length);
    return row => this.#counted(call(operands.map(operand => operand(row))));
  }

  #closed<T>(parsed: T): T {
    this.#input.expect(')');
    return parsed;
  }
}
