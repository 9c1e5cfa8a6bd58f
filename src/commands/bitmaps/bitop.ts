import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { NEVER } from '../../storage/records/record.ts';
import { requireString } from '../../types/dataset/require-memory.ts';
import { keywordIn } from '../core/arguments.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import type { KeyPositions } from '../core/description.ts';
import { SYNTAX_ERROR } from '../core/errors.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { BITMAP_DEFAULTS, BYTES_PER_STEP, stringAt } from './bitmap-command.ts';

const FROM_SECOND: KeyPositions = { first: 2, last: -1, step: 1 };

const OPERATIONS = ['and', 'or', 'xor', 'not'] as const;
/** These compare the first source with the union of the others. */
const COMPARISONS = ['diff', 'diff1', 'andor'] as const;
const REDIS_88_OPERATIONS = [...OPERATIONS, ...COMPARISONS, 'one'] as const;
type Operation = (typeof REDIS_88_OPERATIONS)[number];

export const BITOP: DatasetCommand = {
  ...BITMAP_DEFAULTS,
  name: 'bitop',
  scope: 'dataset',
  usage: '(AND|OR|XOR|NOT|DIFF|DIFF1|ANDOR|ONE) destkey key...',
  arity: -4,
  flags: ['write', 'denyoom'],
  keys: FROM_SECOND,
  keyFlags: ['OW', 'update'],
  laterKeyFlags: ['RO', 'access'],
  event: 'set',
  summary: 'Combine strings bitwise, and store the result',
  run(context) {
    const { args, keys } = context;
    const operation = keywordIn(args[1]!, keys.logVersion >= SINCE.redis88 ? REDIS_88_OPERATIONS : OPERATIONS);
    if (operation === undefined) throw new CommandError(SYNTAX_ERROR);
    if (operation === 'not' && args.length !== 4)
      throw new CommandError('ERR BITOP NOT must be called with a single source key.');
    if (isComparison(operation) && args.length === 4)
      throw new CommandError(`ERR BITOP ${operation.toUpperCase()} must be called with at least two source keys.`);
    const sources: Uint8Array[] = [];
    const find = (i: number) => sources.push(stringAt(keys, args[3 + i]!));
    eachInSlices(keys, args.length - 3, find, () => combine(context, operation, sources));
  },
};

function isComparison(operation: Operation): boolean {
  return COMPARISONS.some(name => name === operation);
}

/** The cost of one block, in the steps of `countSteps`. */
const COST_OF_BLOCK = 50;
const WORDS_PER_STEP = BYTES_PER_STEP / 4;

/** Stores the result, which is as long as the longest source. Shorter sources are padded with zeros. */
function combine(
  { args, keys, reply, keyspace }: DatasetContext,
  operation: Operation,
  sources: readonly Uint8Array[],
): void {
  const destination = args[2]!;
  const length = sources.reduce((longest, source) => Math.max(longest, source.length), 0);
  if (length === 0) {
    keys.remove(destination);
    return reply.integer(0);
  }
  requireString(keys, length);
  keys.memory.hold(length);
  const result = new Int32Array(Math.ceil(length / 4));
  // A comparison takes the union first, so its first source comes last.
  const ordered = isComparison(operation) ? sources.toReversed() : sources;
  const unionCount = isComparison(operation) ? sources.length - 1 : operation === 'not' ? 0 : 1;
  const seen = new Int32Array(operation === 'one' ? WORDS_PER_STEP : 0);
  // Block by block, applying all sources to each.
  const blocks = Math.ceil(length / BYTES_PER_STEP);
  const slice = (from: number, to: number): void => {
    keyspace.countSteps(COST_OF_BLOCK * (to - from));
    for (let i = from; i < to; i++) {
      const source = i % sources.length;
      const start = Math.floor(i / sources.length) * WORDS_PER_STEP;
      const block = result.subarray(start, start + WORDS_PER_STEP);
      const words = wordsOf(ordered[source]!, start, block.length);
      if (operation === 'one') keepUnique(block, words, source === 0 ? seen.fill(0) : seen);
      else apply(source < unionCount ? 'or' : operation, block, words);
    }
  };
  keys.inSlices(blocks * sources.length, slice, () => {
    keys.put(destination, Buffer.from(result.buffer, 0, length), NEVER);
    reply.integer(length);
  });
}

const scratchBytes = new Uint8Array(BYTES_PER_STEP);
const scratchWords = new Int32Array(scratchBytes.buffer);

/** An aligned copy of `count` words of a source, padded with zeros. Valid until the next call. */
function wordsOf(source: Uint8Array, start: number, count: number): Int32Array {
  const bytes = source.subarray(4 * start, 4 * (start + count));
  scratchBytes.set(bytes);
  scratchBytes.fill(0, bytes.length, 4 * count);
  return scratchWords;
}

function apply(operation: Operation, block: Int32Array, source: Int32Array): void {
  const { length } = block;
  if (operation === 'not') for (let i = 0; i < length; i++) block[i] = ~source[i]!;
  else if (operation === 'or') for (let i = 0; i < length; i++) block[i]! |= source[i]!;
  else if (operation === 'xor') for (let i = 0; i < length; i++) block[i]! ^= source[i]!;
  else if (operation === 'diff') for (let i = 0; i < length; i++) block[i] = source[i]! & ~block[i]!;
  else if (operation === 'diff1') for (let i = 0; i < length; i++) block[i]! &= ~source[i]!;
  else for (let i = 0; i < length; i++) block[i]! &= source[i]!;
}

/** Leaves the bits in the block that exactly one source has had. @param seen the union of the earlier sources. */
function keepUnique(block: Int32Array, source: Int32Array, seen: Int32Array): void {
  for (let i = 0; i < block.length; i++) {
    block[i] = (block[i]! & ~source[i]!) | (source[i]! & ~seen[i]!);
    seen[i]! |= source[i]!;
  }
}
