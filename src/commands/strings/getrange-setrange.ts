import { NO_BYTES } from '../../lib/own-bytes.ts';
import { MAX_STRING_BYTES } from '../../protocol/redis/key-limits.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { requireString, STRING_COPIES } from '../../types/dataset/require-memory.ts';
import type { Command, DatasetCommand, KeyCommand } from '../core/command.ts';
import { NOT_AN_INTEGER, STRING_TOO_LONG } from '../syntax/errors.ts';
import { STRING_DEFAULTS } from './get-set.ts';

const PART_DEFAULTS = {
  ...STRING_DEFAULTS,
  usage: 'key start end',
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
  summary: 'Read the bytes of a string between two offsets',
  run({ args, keys, reply }) {
    const [start, end] = [parseInteger(args[2]!), parseInteger(args[3]!)];
    if (start === undefined || end === undefined) return reply.error(NOT_AN_INTEGER);
    keys.read(args[1]!, 'value', (later, found) => {
      if (found === undefined) return later.bulk(NO_BYTES);
      const { length } = found;
      const from = start < 0 ? Math.max(0, length + start) : start;
      const to = Math.min(length, (end < 0 ? Math.max(0, length + end) : end) + 1);
      const isEmpty = from >= to || (start < 0 && end < 0 && start > end);
      if (isEmpty) later.bulk(NO_BYTES);
      else later.bulkRange(found.valueInPlace(), from, to);
    });
  },
} as const satisfies Partial<KeyCommand>;

const GETRANGE: KeyCommand = { ...PART_DEFAULTS, name: 'getrange' };

/** The former name of `GETRANGE`. */
const SUBSTR: KeyCommand = { ...PART_DEFAULTS, name: 'substr', logVersion: SINCE.genericCommands };

const APPEND: DatasetCommand = {
  ...STRING_DEFAULTS,
  name: 'append',
  scope: 'dataset',
  usage: 'key value',
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'insert'],
  summary: 'Append bytes to a string, and return its new length',
  run({ args, keys, reply }) {
    const [, key, more] = args;
    const length = keys.findString(key!)?.length ?? 0;
    if (length + more!.length > MAX_STRING_BYTES) return reply.error(STRING_TOO_LONG);
    keys.memory.require(STRING_COPIES * (length + more!.length));
    reply.integer(keys.writeInto(key!, length, more!));
  },
};

const SETRANGE: DatasetCommand = {
  ...STRING_DEFAULTS,
  name: 'setrange',
  scope: 'dataset',
  usage: 'key offset value',
  flags: ['write', 'denyoom'],
  keyFlags: ['RW', 'update'],
  summary: 'Overwrite the bytes of a string at an offset',
  run({ args, keys, reply }) {
    const [, key, , bytes] = args;
    const offset = parseInteger(args[2]!);
    if (offset === undefined) return reply.error(NOT_AN_INTEGER);
    if (offset < 0) return reply.error('ERR offset is out of range');
    const length = keys.findString(key!)?.length ?? 0;
    if (bytes!.length === 0) return reply.integer(length);
    const end = offset + bytes!.length;
    if (end > MAX_STRING_BYTES) return reply.error(STRING_TOO_LONG);
    if (end > length) requireString(keys, end, length);
    reply.integer(keys.writeInto(key!, offset, bytes!));
  },
};

export const GETRANGE_SETRANGE_COMMANDS: readonly Command[] = [GETRANGE, SUBSTR, APPEND, SETRANGE];
