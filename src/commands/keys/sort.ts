import { NO_BYTES } from '../../lib/own-bytes.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseDouble } from '../../protocol/redis/parse-double.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { parseShortInteger } from '../../protocol/resp/int64.ts';
import { WRONG_TYPE } from '../../storage/records/value-type.ts';
import type { List, MemberSet, SortedSet } from '../../types/collections/interfaces.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { ELEMENT_BYTES, requireMemory } from '../../types/dataset/require-memory.ts';
import { type DatasetCommand, FIRST_ARGUMENT } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { sortInSlices } from '../core/incremental-sort.ts';
import { replyBulk } from '../core/replies.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { ValueCopies } from '../core/value-copies.ts';
import { destinationIndexes, namedValue, parseSortOptions, patternIndex, type SortOptions } from './sort-options.ts';

const VALUES_OF_ELEMENTS = {
  notes: 'BY and GET derive key names from the elements',
  flags: ['RO', 'access'],
};

const SORT_DEFAULTS = {
  scope: 'dataset',
  keys: FIRST_ARGUMENT,
  keyFlags: ['RO', 'access'],
  keyPatternIndex: patternIndex,
  categories: ['set', 'sortedset', 'list', 'dangerous'],
  group: 'generic',
  logVersion: SINCE.genericCommands,
} as const;

const SORT: DatasetCommand = {
  ...SORT_DEFAULTS,
  name: 'sort',
  event: 'sortstore',
  usage: 'key [BY pattern] [LIMIT (offset count)] [GET pattern]... [ASC|DESC] [ALPHA] [STORE destination]',
  flags: ['write', 'denyoom', 'movablekeys'],
  laterKeyFlags: ['OW', 'update'],
  unknownKeys: [
    VALUES_OF_ELEMENTS,
    {
      notes: 'The key after STORE, which has no fixed position',
      flags: ['OW', 'update'],
    },
  ],
  optionalKeyIndexes: destinationIndexes,
  summary: 'Sort a collection by its elements or by other keys, and return or store the result',
  run: context => sort(context, parseSortOptions(context.args, true)),
};

const SORT_RO: DatasetCommand = {
  ...SORT_DEFAULTS,
  name: 'sort_ro',
  usage: 'key [BY pattern] [LIMIT (offset count)] [GET pattern]... [ASC|DESC] [ALPHA]',
  flags: ['readonly', 'movablekeys'],
  unknownKeys: [VALUES_OF_ELEMENTS],
  summary: 'Like SORT, without STORE',
  run: context => sort(context, parseSortOptions(context.args, false)),
};

/** Elements in the order of the reply. */
interface Selection {
  readonly size: number;
  at(index: number): Buffer;
}

function sort(context: DatasetContext, options: SortOptions): void {
  const { args, keys } = context;
  const source = openElements(keys, args[1]!);
  select(keys, source, options, selection =>
    getValues(keys, selection, options, values => {
      if (options.destination === undefined) replyValues(context, values);
      else storeValues(context, options.destination, values);
    }),
  );
}

function openElements(keys: DatasetKeys, key: Buffer): List | MemberSet | SortedSet {
  switch (keys.find(key)?.type) {
    case 'set':
      return keys.open(key, 'set');
    case 'zset':
      return keys.open(key, 'zset');
    case 'list':
    case undefined:
      return keys.open(key, 'list');
    default:
      throw new CommandError(WRONG_TYPE);
  }
}

function select(
  keys: DatasetKeys,
  source: List | MemberSet | SortedSet,
  options: SortOptions,
  done: (selection: Selection) => void,
): void {
  const { size } = source;
  const { isDescending, offset, count } = options;
  const from = Math.min(Math.max(0, offset), size);
  const to = count < 0 ? size : Math.min(from + count, size);
  const isSet = 'add' in source;
  if (options.isUnsorted && !isSet) {
    const first = isDescending ? size - to : from;
    copyElements(keys, source, first, to - from, elements =>
      done({ size: to - from, at: index => elements.at(isDescending ? to - from - 1 - index : index)! }),
    );
    return;
  }
  // A set has no defined order. Redis also sorts it before storing it or passing it to a script.
  const effective = options.isUnsorted ? { ...options, by: undefined, isAlpha: true } : options;
  copyElements(keys, source, 0, size, elements =>
    compareBy(keys, elements, effective, compare =>
      sortInSlices(keys, size, isDescending ? (a, b) => compare(b, a) : compare, order =>
        done({ size: to - from, at: index => elements.at(order[from + index]!)! }),
      ),
    ),
  );
}

function copyElements(
  keys: DatasetKeys,
  source: List | MemberSet | SortedSet,
  first: number,
  count: number,
  done: (elements: ValueCopies) => void,
): void {
  const elements = new ValueCopies(keys.memory, count);
  const copySlice = (from: number, to: number): void =>
    source.visit(first + from, to - from, (element: Buffer) => elements.add(element));
  keys.inSlices(count, copySlice, () => done(elements));
}

type Compare = (a: number, b: number) => number;

/** Builds a comparator on element indexes, and passes it to `done`. */
function compareBy(
  keys: DatasetKeys,
  elements: ValueCopies,
  { by, isAlpha }: Pick<SortOptions, 'by' | 'isAlpha'>,
  done: (compare: Compare) => void,
): void {
  const { size } = elements;
  const valueAt = (index: number): Uint8Array | undefined => {
    const element = elements.at(index)!;
    return by === undefined ? element : namedValue(keys, by, element);
  };
  if (!isAlpha) {
    keys.memory.hold(Float64Array.BYTES_PER_ELEMENT * size);
    const scores = new Float64Array(size);
    const parseSlice = (from: number, to: number): void => {
      for (let i = from; i < to; i++) scores[i] = scoreOf(valueAt(i));
    };
    const compare: Compare = (a, b) => {
      if (scores[a] !== scores[b]) return scores[a]! < scores[b]! ? -1 : 1;
      return elements.compare(a, b);
    };
    keys.inSlices(size, parseSlice, () => done(compare));
  } else if (by === undefined) done((a, b) => elements.compare(a, b));
  else {
    const values = new ValueCopies(keys.memory, size);
    const copy = (i: number) => values.add(valueAt(i));
    eachInSlices(keys, size, copy, () => done((a, b) => values.compare(a, b)));
  }
}

const NOT_A_SCORE = "ERR One or more scores can't be converted into double";

/** Longer values are rejected. Some would not even fit a JavaScript string. */
const MAX_SCORE_BYTES = 4_096;

/** The smallest normal double. Redis parses scores with `strtod`, which reports an error for subnormals. */
const MIN_NORMAL = 2 ** -1022;

/** @throws CommandError */
function scoreOf(value: Uint8Array | undefined): number {
  if (value === undefined) return 0;
  const integer = parseShortInteger(value);
  if (integer !== undefined) return integer;
  // Like a C string, the value ends at the first NUL.
  const nul = value.indexOf(0);
  const length = nul < 0 ? value.length : nul;
  if (length === 0) return 0;
  if (length > MAX_SCORE_BYTES) throw new CommandError(NOT_A_SCORE);
  const text = Buffer.from(value.buffer, value.byteOffset, length).toString('latin1');
  const score = parseDouble(text.replace(/^[\t-\r ]+/, ''), true);
  if (score === undefined || (score !== 0 && Math.abs(score) < MIN_NORMAL)) throw new CommandError(NOT_A_SCORE);
  return score;
}

/** Resolves the `GET` patterns for each element. Without any, yields the elements. */
function getValues(
  keys: DatasetKeys,
  selection: Selection,
  { gets }: SortOptions,
  done: (values: ValueCopies) => void,
): void {
  const patterns = gets.length > 0 ? gets : (['element'] as const);
  const values = new ValueCopies(keys.memory, selection.size * patterns.length);
  const get = (i: number): void => {
    const element = selection.at(Math.floor(i / patterns.length));
    values.add(namedValue(keys, patterns[i % patterns.length]!, element));
  };
  eachInSlices(keys, selection.size * patterns.length, get, () => done(values));
}

function replyValues({ keys, reply }: DatasetContext, values: ValueCopies): void {
  reply.array(values.size);
  eachInSlices(keys, values.size, i => replyBulk(reply, values.at(i)));
}

function storeValues({ keys, reply }: DatasetContext, destination: Buffer, values: ValueCopies): void {
  requireMemory(keys, values.byteLength, values.byteLength + ELEMENT_BYTES * values.size);
  const list = keys.create(destination, 'list');
  const add = (i: number) => list.insert(i, values.at(i) ?? NO_BYTES);
  eachInSlices(keys, values.size, add, () => reply.integer(values.size));
}

export const SORT_COMMANDS: readonly DatasetCommand[] = [SORT, SORT_RO];
