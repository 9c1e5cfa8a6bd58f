import { copyBytes } from '../../lib/byte-range.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { NEVER } from '../../storage/records/record.ts';
import { requireString } from '../../types/dataset/require-memory.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { keywordIn } from '../syntax/arguments.ts';
import type { KeyPositions } from '../syntax/description.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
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
  const words = new Int32Array(Math.ceil(length / 4));
  const result = Buffer.from(words.buffer, 0, length);
  // A comparison takes the union first, so its first source comes last.
  const ordered = isComparison(operation) ? sources.toReversed() : sources;
  const unionCount = isComparison(operation) ? sources.length - 1 : 0;
  const seen = operation === 'one' ? new Int32Array(WORDS_PER_STEP) : undefined;
  // Block by block, applying all sources to each.
  const blocks = Math.ceil(length / BYTES_PER_STEP);
  const slice = (from: number, to: number): void => {
    keyspace.countSteps(COST_OF_BLOCK * (to - from));
    for (let i = from; i < to; i++) {
      const source = i % sources.length;
      const start = Math.floor(i / sources.length) * BYTES_PER_STEP;
      if (source === 0 && operation !== 'not' && seen === undefined) {
        copyBlock(ordered[0]!, start, result, start);
        continue;
      }
      const count = Math.ceil(Math.min(BYTES_PER_STEP, length - start) / 4);
      operandBytes.fill(0, copyBlock(ordered[source]!, start, operandBytes, 0), 4 * count);
      if (seen !== undefined) keepUnique(words, start / 4, count, source === 0 ? seen.fill(0) : seen);
      else apply(source < unionCount ? 'or' : operation, words, start / 4, count);
    }
  };
  keys.inSlices(blocks * sources.length, slice, () => {
    keys.put(destination, result, NEVER);
    reply.integer(length);
  });
}

/** An aligned copy of the block of a source that is being applied, padded with zeros. */
const operand = new Int32Array(WORDS_PER_STEP);
const operandBytes = new Uint8Array(operand.buffer);

/** Copies the part of a block that the source has. @returns its length. */
function copyBlock(source: Uint8Array, start: number, to: Uint8Array, at: number): number {
  const length = Math.max(0, Math.min(BYTES_PER_STEP, source.length - start));
  copyBytes(source, start, to, at, length);
  return length;
}

/** Combines `count` words of the result, from `at` on, with the operand. */
function apply(operation: Operation, result: Int32Array, at: number, count: number): void {
  if (operation === 'not') for (let i = 0; i < count; i++) result[at + i] = ~operand[i]!;
  else if (operation === 'or') for (let i = 0; i < count; i++) result[at + i]! |= operand[i]!;
  else if (operation === 'xor') for (let i = 0; i < count; i++) result[at + i]! ^= operand[i]!;
  else if (operation === 'diff') for (let i = 0; i < count; i++) result[at + i] = operand[i]! & ~result[at + i]!;
  else if (operation === 'diff1') for (let i = 0; i < count; i++) result[at + i]! &= ~operand[i]!;
  else for (let i = 0; i < count; i++) result[at + i]! &= operand[i]!;
}

/** Like `apply`, and leaves the bits that exactly one source has had. @param seen the union of the earlier sources. */
function keepUnique(result: Int32Array, at: number, count: number, seen: Int32Array): void {
  for (let i = 0; i < count; i++) {
    result[at + i] = (result[at + i]! & ~operand[i]!) | (operand[i]! & ~seen[i]!);
    seen[i]! |= operand[i]!;
  }
}
