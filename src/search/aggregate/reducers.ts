import { sha256Hex } from '../../lib/sha.ts';
import { Arguments } from '../arguments.ts';
import { unsupported } from '../errors.ts';
import type { MemoryAccount } from '../memory-account.ts';
import { type SortKey, withoutAt } from '../query/options.ts';
import { lowerCase } from '../text/unicode.ts';
import { asNumber, compareSortKeys, heapBytesOf, isList, type Row, type Value } from '../value.ts';

/** The state of a reducer for one group. */
export interface Accumulator {
  add(row: Row): void;
  result(): Value;
  /** The estimated time that `result` takes, if that grows with the group. */
  resultNs?: number;
}

export interface ReducerPorts {
  readonly memory: MemoryAccount;
  /** An integer in [0, bound). */
  random(bound: number): number;
}

export interface Reducer {
  readonly as: string;
  begin(ports: ReducerPorts): Accumulator;
}

const MAX_SAMPLE = 1_000;
const MAP_ENTRY_BYTES = 64;

/** V8 hashes a longer string by its length alone, so a map of such keys takes quadratic time. */
const MAX_HASHED_LENGTH = 16_383;

/** A key for a map, which is equal for equal values. */
export function identityOf(value: Value): string | number | null {
  if (value === null || typeof value === 'number') return value;
  const text = isList(value) ? JSON.stringify(value.map(each => String(identityOf(each)))) : `"${value}`;
  return text.length > MAX_HASHED_LENGTH ? sha256Hex(Buffer.from(text, 'latin1')) : text;
}

/** Parses what follows `REDUCE`. @param use registers a property that the reducer reads, and returns its name. */
export function parseReducer(outer: Arguments, use: (property: string) => string): Reducer {
  const name = outer.keyword();
  const operands = outer.list();
  const args = new Arguments(operands);
  const begin = parseOperands(name, args, () => use(args.text()));
  args.end();
  return {
    begin,
    as: outer.accept('AS') ? outer.text() : lowerCase(`__generated_alias${name}${operands.map(withoutAt).join()}`),
  };
}

function parseOperands(name: string, args: Arguments, property: () => string): Reducer['begin'] {
  switch (name) {
    case 'COUNT':
      return countRows;
    case 'SUM':
      return summary(property(), ({ sum }) => sum);
    case 'MIN':
      return summary(property(), ({ min }) => min);
    case 'MAX':
      return summary(property(), ({ max }) => max);
    case 'AVG':
      return summary(property(), ({ sum, count }) => sum / count);
    case 'STDDEV':
      return summary(property(), ({ squares, count }) => (count > 1 ? Math.sqrt(squares / (count - 1)) : 0));
    case 'QUANTILE':
      return quantile(property(), args.number(0, 1));
    case 'COUNT_DISTINCT':
    case 'COUNT_DISTINCTISH':
      return distinct(property(), ({ size }) => size);
    case 'TOLIST':
      return distinct(property(), values => [...values.values()]);
    case 'FIRST_VALUE':
      return firstValue(
        property(),
        args.accept('BY') && { name: property(), isDescending: args.accept('ASC', 'DESC') === 'DESC' },
      );
    case 'RANDOM_SAMPLE':
      return sample(property(), args.count(0, MAX_SAMPLE));
    default:
      return unsupported(`the reducer ${name}`);
  }
}

function countRows(): Accumulator {
  let count = 0;
  return { add: () => void count++, result: () => count };
}

/** `squares` is the sum of squared deviations from the mean, by Welford's method. */
type Summary = Record<'count' | 'sum' | 'min' | 'max' | 'mean' | 'squares', number>;

function summary(property: string, resultOf: (summary: Summary) => number): Reducer['begin'] {
  return () => {
    const state = {
      count: 0,
      sum: 0,
      min: Number.POSITIVE_INFINITY,
      max: Number.NEGATIVE_INFINITY,
      mean: 0,
      squares: 0,
    };
    return {
      add(row) {
        const number = asNumber(row.get(property) ?? null);
        if (number === undefined) return;
        const deviation = number - state.mean;
        state.mean += deviation / ++state.count;
        state.squares += deviation * (number - state.mean);
        state.sum += number;
        state.min = Math.min(state.min, number);
        state.max = Math.max(state.max, number);
      },
      result: () => resultOf(state),
    };
  };
}

function quantile(property: string, share: number): Reducer['begin'] {
  return ({ memory, random }) => {
    let numbers: number[] = [];
    return {
      resultNs: 0,
      add(row) {
        const number = asNumber(row.get(property) ?? null);
        if (number === undefined || Number.isNaN(number)) return;
        memory.hold(heapBytesOf(number));
        this.resultNs = 100 * numbers.push(number);
      },
      // Quickselect takes linear time.
      result() {
        for (let rank = Math.max(0, Math.ceil(share * numbers.length) - 1); numbers.length > 0; ) {
          const pivot = numbers[random(numbers.length)]!;
          const [lower, higher] = [numbers.filter(each => each < pivot), numbers.filter(each => each > pivot)];
          const firstHigher = numbers.length - higher.length;
          if (rank < lower.length) numbers = lower;
          else if (rank < firstHigher) return pivot;
          else [numbers, rank] = [higher, rank - firstHigher];
        }
        return Number.NaN;
      },
    };
  };
}

function distinct(property: string, resultOf: (values: ReadonlyMap<unknown, Value>) => Value): Reducer['begin'] {
  return ({ memory }) => {
    const values = new Map<unknown, Value>();
    return {
      add(row) {
        const value = row.get(property) ?? [];
        for (const each of isList(value) ? value : [value]) {
          const { size } = values;
          if (values.set(identityOf(each), each).size > size) memory.hold(MAP_ENTRY_BYTES + 2 * heapBytesOf(each));
        }
      },
      result: () => resultOf(values),
    };
  };
}

function firstValue(property: string, order: SortKey | undefined): Reducer['begin'] {
  return ({ memory }) => {
    let first: readonly [value: Value, sortKey: Value] | null = null;
    return {
      add(row) {
        const next = [row.get(property) ?? null, (order && row.get(order.name)) ?? null] as const;
        if (first !== null && compareSortKeys(next[1], first[1], order?.isDescending === true) >= 0) return;
        memory.hold(heapBytesOf(next) - heapBytesOf(first));
        first = next;
      },
      result: () => first?.[0] ?? null,
    };
  };
}

/** Reservoir sampling. */
function sample(property: string, size: number): Reducer['begin'] {
  return ({ memory, random }) => {
    const values: Value[] = [];
    let seen = 0;
    return {
      add(row) {
        const value = row.get(property);
        if (value === undefined) return;
        const at = ++seen <= size ? values.length : random(seen);
        if (at >= size) return;
        memory.hold(heapBytesOf(value) - (at < values.length ? heapBytesOf(values[at]!) : 0));
        values[at] = value;
      },
      result: () => values,
    };
  };
}
