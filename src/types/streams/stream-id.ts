import { CommandError } from '../../protocol/resp/command-error.ts';
import { MAX_DECIMAL_BYTES, writeDecimal } from '../../protocol/resp/decimal.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { Codec } from '../dataset/compact-list.ts';

/** An entry ID, `milliseconds-sequence`, as one 128-bit integer. IDs compare numerically, and the next is `id + 1`. */
export type StreamId = bigint;

export const FIRST_ID: StreamId = 0n;
export const LAST_ID: StreamId = (1n << 128n) - 1n;

const SEQUENCE_BITS = 64n;
const MAX_NUMBER = (1n << SEQUENCE_BITS) - 1n;
const MAX_SIGNED = (1n << 63n) - 1n;

/** Redis rejects longer IDs. */
const MAX_TEXT_BYTES = 127;

const DASH = 0x2d;
const PLUS = 0x2b;

const INVALID_ID = 'ERR Invalid stream ID specified as stream command argument';

/** Whether an ID without a sequence number means the first or the last ID of its millisecond. */
export type MissingSequence = 'first' | 'last';

export function idAt(milliseconds: number, sequence = 0n): StreamId {
  return (BigInt(milliseconds) << SEQUENCE_BITS) | sequence;
}

export function millisecondsOf(id: StreamId): bigint {
  return id >> SEQUENCE_BITS;
}

export function sequenceOf(id: StreamId): bigint {
  return id & MAX_NUMBER;
}

export function lastOfMillisecond(id: StreamId): StreamId {
  return id | MAX_NUMBER;
}

export function textOfId(id: StreamId): string {
  const words = halvesOf(id);
  const milliseconds = numberIn(words, 0);
  const sequence = numberIn(words, 8);
  const isExact = Math.max(milliseconds, sequence) <= Number.MAX_SAFE_INTEGER;
  return isExact ? `${milliseconds}-${sequence}` : `${millisecondsOf(id)}-${sequenceOf(id)}`;
}

/** V8 calls into its runtime to convert a bigint to a number or to text, but not to store it in a `DataView`. */
const halves = new DataView(new ArrayBuffer(16));

/** The milliseconds and the sequence number as big-endian u64. Valid until the next call. */
export function halvesOf(id: StreamId): DataView {
  halves.setBigUint64(0, id >> SEQUENCE_BITS);
  halves.setBigUint64(8, id);
  return halves;
}

/** The u64 at an offset, rounded like `Number` if it is not a safe integer. */
export function numberIn(words: DataView, at: number): number {
  return words.getUint32(at) * 2 ** 32 + words.getUint32(at + 4);
}

const idText = Buffer.alloc(2 * MAX_DECIMAL_BYTES);

/** Writes `textOfId` as a bulk string. */
export function writeId(reply: ReplyWriter, id: StreamId): void {
  const words = halvesOf(id);
  const milliseconds = numberIn(words, 0);
  const sequence = numberIn(words, 8);
  if (Math.max(milliseconds, sequence) > Number.MAX_SAFE_INTEGER) return reply.bulkString(textOfId(id));
  const dashAt = writeDecimal(idText, 0, milliseconds);
  idText[dashAt] = DASH;
  reply.bulkRange(idText, 0, writeDecimal(idText, dashAt + 1, sequence));
}

/** `ms-seq`, or `ms` alone. @throws CommandError */
export function parseId(argument: Buffer, missing: MissingSequence = 'first'): StreamId {
  const [milliseconds, sequence] = partsOf(argument);
  return idOf(milliseconds!, sequence ?? (missing === 'first' ? 0n : MAX_NUMBER));
}

/** Like `parseId`, but also accepts `-` and `+`, the minimum and maximum ID. @throws CommandError */
export function parseIdOrEnd(argument: Buffer, missing: MissingSequence = 'first'): StreamId {
  if (argument.length !== 1 || (argument[0] !== DASH && argument[0] !== PLUS)) return parseId(argument, missing);
  return argument[0] === DASH ? FIRST_ID : LAST_ID;
}

/** Parses the ID of `XADD`, where `ms-*` generates the sequence number. @throws CommandError */
export function parseNewId(argument: Buffer): { readonly id: StreamId; readonly hasSequence: boolean } {
  const text = textOf(argument);
  if (!text.endsWith('-*') || text.indexOf('-') !== text.length - 2)
    return { id: parseId(argument), hasSequence: true };
  return { id: idOf(numberOf(text.slice(0, -2)), 0n), hasSequence: false };
}

function idOf(milliseconds: bigint, sequence: bigint): StreamId {
  return (milliseconds << SEQUENCE_BITS) | sequence;
}

function partsOf(argument: Buffer): readonly bigint[] {
  const text = textOf(argument);
  const dash = text.indexOf('-');
  return dash < 0 ? [numberOf(text)] : [numberOf(text.slice(0, dash)), numberOf(text.slice(dash + 1))];
}

/** Redis reads a C string, up to a NUL. */
function textOf(argument: Buffer): string {
  if (argument.length > MAX_TEXT_BYTES) throw new CommandError(INVALID_ID);
  return argument.toString('latin1').split('\0', 1)[0]!;
}

/**
 * Like Redis's `string2ull`: non-canonical numbers go through C's `strtoull`, which skips whitespace, accepts leading
 * zeros and a sign, and wraps `-01` to the maximum.
 */
function numberOf(text: string): bigint {
  if (!/^[\t-\r ]*[+-]?\d+$/.test(text)) throw new CommandError(INVALID_ID);
  const value = BigInt(text.replace(/^[\t-\r +]+/, ''));
  const magnitude = value < 0n ? -value : value;
  const isCanonicalNegative = /^-[1-9]/.test(text) && magnitude <= MAX_SIGNED + 1n;
  if (magnitude > MAX_NUMBER || isCanonicalNegative) throw new CommandError(INVALID_ID);
  return BigInt.asUintN(64, value);
}

export const STREAM_IDS: Codec<StreamId> = {
  write: (out, id) => out.latin1(id.toString(16)),
  read: input => BigInt(`0x${input.latin1()}`),
};
