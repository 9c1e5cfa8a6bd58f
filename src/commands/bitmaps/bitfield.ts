import { requireString } from '../../types/dataset/require-memory.ts';
import type { DatasetCommand, KeyCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { BITMAP_DEFAULTS, byteOfBit, stringAt } from './bitmap-command.ts';
import { type BitFieldOperation, bytesWithField, parseBitFields, readField, resultOf } from './integer-fields.ts';

export const BITFIELD: DatasetCommand = {
  ...BITMAP_DEFAULTS,
  name: 'bitfield',
  scope: 'dataset',
  usage:
    'key [GET (encoding offset)|([OVERFLOW (WRAP|SAT|FAIL)] (SET (encoding offset value)|INCRBY (encoding offset increment)))]...',
  flags: ['write', 'denyoom'],
  keyFlags: ['RW', 'access', 'update', 'variable_flags'],
  keyFlagsOf: args => {
    const operations = parseBitFields(args.slice(2));
    const isRead = typeof operations !== 'string' && operations.every(({ kind }) => kind === 'get');
    return isRead ? ['RO', 'access'] : ['RW', 'access', 'update'];
  },
  keyNotes: 'The operations may read the string and change it',
  summary: 'Get, set and increment integers of any width inside a string',
  run(context) {
    const { args, keys, reply } = context;
    const operations = parseBitFields(args.slice(2));
    if (typeof operations === 'string') return reply.error(operations);
    const isLonger = extendFor(operations, context);
    let hasChanged = false;
    reply.array(operations.length);
    const slice = (from: number, to: number): void => {
      for (const operation of operations.slice(from, to)) hasChanged = run(operation, context, isLonger) || hasChanged;
    };
    keys.inSlices(operations.length, slice, () => {
      if (hasChanged) keys.notify(args[1]!, 'setbit');
    });
  },
};

/** Grows the string to fit all write operations, even those that then fail, as in Redis. @returns whether it grew. */
function extendFor(operations: readonly BitFieldOperation[], { args, keys }: DatasetContext): boolean {
  const written = operations.filter(({ kind }) => kind !== 'get').map(({ field }) => field.offset + field.width);
  const length = stringAt(keys, args[1]!).length;
  const needed = byteOfBit(written.reduce((greatest, end) => Math.max(greatest, end), 0) + 7);
  if (needed <= length) return false;
  requireString(keys, needed, length);
  keys.writeInto(args[1]!, needed - 1, Buffer.of(0));
  return true;
}

/** @returns whether the string has changed. */
function run(operation: BitFieldOperation, { args, keys, reply }: DatasetContext, wasExtended: boolean): boolean {
  const { kind, field } = operation;
  const value = stringAt(keys, args[1]!);
  const before = readField(value, field);
  const after = kind === 'get' ? before : resultOf(before, operation);
  if (after === undefined) reply.nullBulk();
  else reply.integer(kind === 'incrby' ? after : before);
  if (kind === 'get' || after === undefined) return false;
  if (after !== before) keys.writeInto(args[1]!, byteOfBit(field.offset), bytesWithField(value, field, after));
  return wasExtended || after !== before;
}

export const BITFIELD_RO: KeyCommand = {
  ...BITMAP_DEFAULTS,
  name: 'bitfield_ro',
  scope: 'keys',
  usage: 'key [GET (encoding offset)]...',
  flags: ['readonly', 'fast'],
  keyFlags: ['RO', 'access'],
  summary: 'Read integers of any width inside a string',
  run({ args, keys, reply }) {
    const operations = parseBitFields(args.slice(2));
    if (typeof operations === 'string') return reply.error(operations);
    if (operations.some(({ kind }) => kind !== 'get'))
      return reply.error('ERR BITFIELD_RO only supports the GET subcommand');
    const results: bigint[] = [];
    keys.readInSlices(args[1]!, (value = new Uint8Array(0)) => ({
      steps: operations.length,
      run(from, to) {
        for (const { field } of operations.slice(from, to)) results.push(readField(value, field));
        return false;
      },
      reply(later) {
        later.array(results.length);
        for (const result of results) later.integer(result);
      },
    }));
  },
};
