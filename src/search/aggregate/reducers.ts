import { sha256Hex } from '../../lib/sha.ts';
import type { Pace } from '../../lib/time-slices.ts';
import { Arguments } from '../arguments.ts';
import { fail, unsupported } from '../errors.ts';
import type { MemoryAccount } from '../memory-account.ts';
import { type SortKey, withoutAt } from '../query/options.ts';
import { lowerCase } from '../text/unicode.ts';
import {
  asNumber,
  compareSortKeys,
  heapBytesOf,
  isList,
  MAP_BYTES,
  MAP_ENTRY_BYTES,
  type Row,
  type Value,
} from '../value.ts';

/** The state of a reducer for all groups. They are numbered from 0, in the order of their first rows. */
export interface Accumulator {
  /** The heap that each group takes at first. `add` holds what it needs beyond that. */
  readonly groupBytes: number;
  add(group: number, row: Row): void;
  result(group: number, pace: Pace): Value;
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
/** An element of an array that has just grown. */
const ELEMENT_BYTES = 12;
/** An array after its first `push`. */
const ARRAY_BYTES = 200;

/** V8 hashes a longer string by its length alone, so a map of such keys takes quadratic time. */
const MAX_HASHED_LENGTH = 16_383;

/** A key for a map, which is equal for equal values. */
export function identityOf(value: Value): string | number | null {
  if (value === null || typeof value === 'number') return value;
  const text = isList(value) ? value.map(each => withLength(String(identityOf(each)))).join() : `"${value}`;
  return text.length > MAX_HASHED_LENGTH ? sha256Hex(Buffer.from(text, 'latin1')) : text;
}

function withLength(text: string): string {
  return `${text.length}:${text}`;
}

/** The heap of a value, its identity, and an entry of a map. */
export function bytesWithIdentity(value: Value): number {
  return MAP_ENTRY_BYTES + 2 * heapBytesOf(value);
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
      return args.hasMore ? fail('Count accepts 0 values only') : countRows;
    case 'SUM':
      return summed(property(), (sum, count) => (count > 0 ? sum : Number.NaN));
    case 'MIN':
      return fold(property(), Number.POSITIVE_INFINITY, Math.min);
    case 'MAX':
      return fold(property(), Number.NEGATIVE_INFINITY, Math.max);
    case 'AVG':
      return summed(property(), (sum, count) => sum / count);
    case 'STDDEV':
      return standardDeviation(property());
    case 'QUANTILE':
      return quantile(property(), args.number(0, 1));
    case 'COUNT_DISTINCT':
    case 'COUNT_DISTINCTISH':
      return distinct(
        property(),
        value => (value === null ? [] : [value]),
        ({ size }) => size,
      );
    case 'TOLIST':
      return distinct(property(), elementsOf, values => [...values.values()]);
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

function elementsOf(value: Value = null): readonly Value[] {
  if (value === null) return [];
  return isList(value) ? value : [value];
}

function countRows(): Accumulator {
  const counts: number[] = [];
  return {
    groupBytes: ELEMENT_BYTES,
    add(group) {
      counts[group] = (counts[group] ?? 0) + 1;
    },
    result: group => counts[group]!,
  };
}

function fold(
  property: string,
  initial: number,
  combine: (result: number, number: number) => number,
): Reducer['begin'] {
  return () => {
    const results: number[] = [];
    return {
      groupBytes: ELEMENT_BYTES,
      add(group, row) {
        const number = asNumber(row.get(property) ?? null);
        results[group] ??= initial;
        if (number !== undefined) results[group] = combine(results[group], number);
      },
      result: group => results[group]!,
    };
  };
}

function summed(property: string, resultOf: (sum: number, count: number) => number): Reducer['begin'] {
  return () => {
    const [sums, counts]: [number[], number[]] = [[], []];
    return {
      groupBytes: 2 * ELEMENT_BYTES,
      add(group, row) {
        const number = asNumber(row.get(property) ?? null);
        sums[group] = (sums[group] ?? 0) + (number ?? 0);
        counts[group] = (counts[group] ?? 0) + Number(number !== undefined);
      },
      result: group => resultOf(sums[group]!, counts[group]!),
    };
  };
}

/** Welford's method. `squares` are the sums of squared deviations from the means. */
function standardDeviation(property: string): Reducer['begin'] {
  return () => {
    const [counts, means, squares]: [number[], number[], number[]] = [[], [], []];
    return {
      groupBytes: 3 * ELEMENT_BYTES,
      add(group, row) {
        if (group === counts.length) for (const column of [counts, means, squares]) column.push(0);
        for (const number of elementsOf(row.get(property)).map(asNumber)) {
          if (number === undefined) continue;
          const deviation = number - means[group]!;
          means[group]! += deviation / ++counts[group]!;
          squares[group]! += deviation * (number - means[group]!);
        }
      },
      result: group => (counts[group]! > 1 ? Math.sqrt(squares[group]! / (counts[group]! - 1)) : 0),
    };
  };
}

function quantile(property: string, share: number): Reducer['begin'] {
  return ({ memory, random }) => {
    const lists: number[][] = [];
    return {
      groupBytes: ARRAY_BYTES,
      add(group, row) {
        lists[group] ??= [];
        for (const number of elementsOf(row.get(property)).map(asNumber)) {
          if (number === undefined || Number.isNaN(number)) continue;
          memory.hold(heapBytesOf(number));
          lists[group].push(number);
        }
      },
      // Quickselect takes linear time.
      result(group, pace) {
        let numbers = lists[group]!;
        pace.add(100 * numbers.length);
        for (let rank = Math.max(0, Math.ceil(share * numbers.length) - 1); numbers.length > 0;) {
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

function distinct(
  property: string,
  valuesOf: (value: Value) => readonly Value[],
  resultOf: (values: ReadonlyMap<unknown, Value>) => Value,
): Reducer['begin'] {
  return ({ memory }) => {
    const maps: Map<unknown, Value>[] = [];
    return {
      groupBytes: MAP_BYTES,
      add(group, row) {
        maps[group] ??= new Map();
        for (const each of valuesOf(row.get(property) ?? null)) {
          const { size } = maps[group];
          if (maps[group].set(identityOf(each), each).size > size) memory.hold(bytesWithIdentity(each));
        }
      },
      result: group => resultOf(maps[group]!),
    };
  };
}

function firstValue(property: string, order: SortKey | undefined): Reducer['begin'] {
  return ({ memory }) => {
    const firsts: (readonly [value: Value, sortKey: Value])[] = [];
    return {
      groupBytes: ELEMENT_BYTES,
      add(group, row) {
        const first = firsts[group];
        const next = [row.get(property) ?? null, (order && row.get(order.name)) ?? null] as const;
        if (first !== undefined && compareSortKeys(next[1], first[1], order?.isDescending === true) >= 0) return;
        memory.hold(heapBytesOf(next) - (first === undefined ? 0 : heapBytesOf(first)));
        firsts[group] = next;
      },
      result: group => firsts[group]![0],
    };
  };
}

/** Reservoir sampling. */
function sample(property: string, size: number): Reducer['begin'] {
  return ({ memory, random }) => {
    const samples: Value[][] = [];
    const seen: number[] = [];
    return {
      groupBytes: ARRAY_BYTES + ELEMENT_BYTES,
      add(group, row) {
        samples[group] ??= [];
        seen[group] ??= 0;
        const [value, values] = [row.get(property), samples[group]];
        if (value === undefined) return;
        const at = ++seen[group] <= size ? values.length : random(seen[group]);
        if (at >= size) return;
        memory.hold(heapBytesOf(value) - (at < values.length ? heapBytesOf(values[at]!) : 0));
        values[at] = value;
      },
      result: group => samples[group]!,
    };
  };
}
