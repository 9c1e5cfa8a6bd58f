import { parseInteger } from '../../protocol/resp/int64.ts';
import { requireString } from '../../types/dataset/require-memory.ts';
import type { DatasetCommand, KeyCommand } from '../core/command.ts';
import { BITMAP_DEFAULTS, bitAt, byteOfBit, NOT_A_BIT_OFFSET, parseBitOffset, stringAt } from './bitmap-command.ts';

export const GETBIT: KeyCommand = {
  ...BITMAP_DEFAULTS,
  name: 'getbit',
  scope: 'keys',
  usage: 'key offset',
  flags: ['readonly', 'fast'],
  keyFlags: ['RO', 'access'],
  summary: 'Read one bit of a string',
  run({ args, keys, reply }) {
    const offset = parseBitOffset(args[2]!);
    if (offset === undefined) return reply.error(NOT_A_BIT_OFFSET);
    keys.read(args[1]!, 'value', (later, found) =>
      later.integer(found === undefined ? 0 : bitAt(found.valueInPlace(), offset)),
    );
  },
};

export const SETBIT: DatasetCommand = {
  ...BITMAP_DEFAULTS,
  name: 'setbit',
  scope: 'dataset',
  usage: 'key offset value',
  flags: ['write', 'denyoom'],
  keyFlags: ['RW', 'access', 'update'],
  summary: 'Set one bit of a string, and return its previous value',
  run({ args, keys, reply }) {
    const key = args[1]!;
    const offset = parseBitOffset(args[2]!);
    if (offset === undefined) return reply.error(NOT_A_BIT_OFFSET);
    const bit = parseInteger(args[3]!);
    if (bit !== 0 && bit !== 1) return reply.error('ERR bit is not an integer or out of range');
    const value = stringAt(keys, key);
    const index = byteOfBit(offset);
    if (index >= value.length) requireString(keys, index + 1, value.length);
    const before = bitAt(value, offset);
    const mask = 0x80 >> (offset % 8);
    const byte = value[index] ?? 0;
    if (before !== bit || index >= value.length)
      keys.writeInto(key, index, Buffer.of(bit === 1 ? byte | mask : byte & ~mask));
    reply.integer(before);
  },
};
