import { parseDouble, parseShortDecimal } from '../../protocol/redis/parse-double.ts';
import { MINUS, PLUS } from '../../protocol/resp/ascii.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { SortedSet, Span } from '../../types/collections/interfaces.ts';
import { integerOf, isKeyword, textOf } from '../syntax/arguments.ts';

/** Resolves a range to positions. */
export type MemberRange = (members: SortedSet) => Span;

interface Bound<T> {
  readonly value: T;
  readonly isExclusive: boolean;
}

const OPEN = 0x28;
const CLOSED = 0x5b;

/** @throws CommandError if a bound is not a number. */
export function scoreRange(min: Buffer, max: Buffer, logVersion: number): MemberRange {
  const [low, high] = [parseScoreBound(min, logVersion), parseScoreBound(max, logVersion)];
  if (low === undefined || high === undefined) throw new CommandError('ERR min or max is not a float');
  return members => ({
    from: members.countBelow(low.value, low.isExclusive),
    to: members.countBelow(high.value, !high.isExclusive),
  });
}

/** Parses a score with an optional `(`. Like `strtod` in Redis, it skips whitespace and reads an empty string as 0. */
function parseScoreBound(argument: Buffer, logVersion: number): Bound<number> | undefined {
  if (isKeyword(argument, '-inf')) return { value: Number.NEGATIVE_INFINITY, isExclusive: false };
  if (isKeyword(argument, '+inf')) return { value: Number.POSITIVE_INFINITY, isExclusive: false };
  const integer = parseInteger(argument);
  if (Number.isSafeInteger(integer)) return { value: integer!, isExclusive: false };
  const isExclusive = argument[0] === OPEN;
  const [text] = textOf(argument.subarray(isExclusive ? 1 : 0), logVersion)?.split('\0', 1) ?? [];
  if (text === undefined) return undefined;
  const value = text === '' ? 0 : parseDouble(text.replace(/^[\t-\r ]+/, ''), false);
  return value === undefined ? undefined : { value, isExclusive };
}

/** A lexicographical range, for members with equal scores. @throws CommandError if a bound is invalid. */
export function lexRange(min: Buffer, max: Buffer): MemberRange {
  const [low, high] = [parseLexBound(min), parseLexBound(max)];
  if (low === undefined || high === undefined) throw new CommandError('ERR min or max not valid string range item');
  return members => ({
    from: positionOf(low, members, low.isExclusive),
    to: positionOf(high, members, !high.isExclusive),
  });
}

/** `-` and `+` stand for the minimum and the maximum. */
function parseLexBound(argument: Buffer): Bound<Buffer | 'first' | 'last'> | undefined {
  const kind = argument[0];
  if (kind === OPEN || kind === CLOSED) return { value: argument.subarray(1), isExclusive: kind === OPEN };
  // Redis reads a C string, up to a NUL.
  if ((kind !== MINUS && kind !== PLUS) || (argument[1] ?? 0) !== 0) return undefined;
  return { value: kind === MINUS ? 'first' : 'last', isExclusive: true };
}

function positionOf({ value }: Bound<Buffer | 'first' | 'last'>, members: SortedSet, isAfterEqual: boolean): number {
  if (value === 'first') return 0;
  return value === 'last' ? members.size : members.countBefore(value, isAfterEqual);
}

/**
 * An inclusive range of ranks. Negative ranks count from the end.
 *
 * @param isReversed whether rank 0 is the highest score.
 * @throws CommandError if a rank is not an integer.
 */
export function rankRange(start: Buffer, stop: Buffer, isReversed: boolean): MemberRange {
  const [first, last] = [integerOf(start), integerOf(stop)];
  return ({ size }) => {
    const from = Math.max(0, first < 0 ? size + first : first);
    const to = Math.min(size, (last < 0 ? size + last : last) + 1);
    return isReversed ? { from: size - to, to: size - from } : { from, to };
  };
}

/** Applies `LIMIT offset count` to a span. A negative count means no limit; a negative offset selects nothing. */
export function applyLimit({ from, to }: Span, offset: number, count: number, isReversed: boolean): Span {
  if (offset < 0) return { from, to: from };
  const max = count < 0 ? Number.POSITIVE_INFINITY : count;
  if (isReversed) return { from: Math.max(from, to - offset - max), to: to - offset };
  return { from: from + offset, to: Math.min(to, from + offset + max) };
}

/** Parses a score or weight like Redis (util.c, `string2d`). */
export function parseScore(argument: Buffer, logVersion: number): number | undefined {
  return parseShortDecimal(argument) ?? parseInteger(argument) ?? parseDouble(textOf(argument, logVersion) ?? '', true);
}
