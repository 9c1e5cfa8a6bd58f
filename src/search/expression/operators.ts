import { fail } from '../errors.ts';
import { asNumber, compareValues, isList, type Value } from '../value.ts';
import { pow } from './exponentials.ts';

type Operator = (a: Value, b: Value) => number | boolean;
export type Operators = Readonly<Record<string, Operator>>;

export function arithmetic(compute: (a: number, b: number) => number): Operator {
  const operand = (value: Value): number => asNumber(value) ?? fail('Could not convert value to a number');
  return (a, b) => compute(operand(a), operand(b));
}

/** @param compare returns undefined for values that differ, but have no order. */
export function comparisons(compare: (a: Value, b: Value) => number | undefined): Operators {
  const order = (a: Value, b: Value): number => compare(a, b) ?? fail('Error converting string');
  return {
    '==': (a, b) => compare(a, b) === 0,
    '!=': (a, b) => compare(a, b) !== 0,
    '<': (a, b) => order(a, b) < 0,
    '<=': (a, b) => order(a, b) <= 0,
    '>': (a, b) => order(a, b) > 0,
    '>=': (a, b) => order(a, b) >= 0,
  };
}

/** As in Redis, a string that is compared with a number must be one. A list equals any number, and the empty string. */
function compareOperands(a: Value, b: Value): number | undefined {
  if (a === null || b === null) return compareValues(a, b);
  if (isList(a)) return isList(b) ? compareLists(a, b) : -Number(typeof b === 'string' && b !== '');
  if (isList(b)) return Number(typeof a === 'string' && a !== '');
  if (typeof a === typeof b) return compareValues(a, b);
  const [x, y] = [asNumber(a), asNumber(b)];
  return x === undefined || y === undefined ? undefined : compareValues(x, y);
}

function compareLists(a: readonly Value[], b: readonly Value[]): number | undefined {
  for (let i = 0; i < a.length && i < b.length; i++) {
    const order = compareOperands(a[i]!, b[i]!);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

export const OPERATORS: Operators = {
  ...comparisons(compareOperands),
  '+': arithmetic((a, b) => a + b),
  '-': arithmetic((a, b) => a - b),
  '*': arithmetic((a, b) => a * b),
  '/': arithmetic((a, b) => a / b),
  '%': arithmetic((a, b) => a % b),
  '^': arithmetic(pow),
};
