import { fail } from '../errors.ts';
import { asNumber, compareValues, type Value } from '../value.ts';

type Operator = (a: Value, b: Value) => number | boolean;

function arithmetic(compute: (a: number, b: number) => number): Operator {
  const operand = (value: Value): number => asNumber(value) ?? fail('Could not convert value to a number');
  return (a, b) => compute(operand(a), operand(b));
}

export const OPERATORS: Readonly<Record<string, Operator>> = {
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
