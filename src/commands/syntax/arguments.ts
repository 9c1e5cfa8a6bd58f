import { MAX_DB } from '../../protocol/redis/databases.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { NOT_AN_INTEGER } from './errors.ts';

/** Whether an argument equals `word`, ignoring case. `word` has only lower-case ASCII letters, digits and `-`. */
export function isKeyword(argument: Uint8Array, keyword: string): boolean {
  if (argument.length !== keyword.length) return false;
  for (let i = 0; i < keyword.length; i++) {
    const byte = argument[i]!;
    if ((byte >= 0x41 && byte <= 0x5a ? byte | 0x20 : byte) !== keyword.charCodeAt(i)) return false;
  }
  return true;
}

/** The keyword that the argument equals, as in `isKeyword`. */
export function keywordIn<K extends string>(argument: Uint8Array, keywords: readonly K[]): K | undefined {
  for (const keyword of keywords) if (isKeyword(argument, keyword)) return keyword;
  return undefined;
}

/** Whether an argument is this one character, such as `$`. */
export function isSymbol(argument: Uint8Array, symbol: number): boolean {
  return argument.length === 1 && argument[0] === symbol;
}

/**
 * An argument may have 512 MiB. V8 cannot make a string of that, and takes seconds to parse one that is nearly as long.
 * So no argument is decoded without a limit, and this is the one for numbers and names that have none of their own.
 */
export const MAX_TEXT_BYTES = 64 << 10;

/** `MAX_TEXT_BYTES` for code that applies log entries. Those of 0.5.0 have no limit. */
export function maxTextBytesIn(logVersion: number): number {
  return logVersion >= SINCE.textLimit ? MAX_TEXT_BYTES : Number.POSITIVE_INFINITY;
}

/** Decodes as latin1; undefined if the argument is too long in this log version. */
export function textOf(argument: Buffer, logVersion: number): string | undefined {
  return argument.length > maxTextBytesIn(logVersion) ? undefined : argument.toString('latin1');
}

/** Decodes as latin1, where an overlong argument may be truncated: it is only shown, or is invalid either way. */
export function truncatedText(argument: Buffer): string {
  return argument.toString('latin1', 0, MAX_TEXT_BYTES);
}

/** Longer than any name of a user, node or backup. */
const MAX_NAME_BYTES = 256;

/** Decodes a name. An overlong argument is truncated to a length that matches no name. */
export function parseName(argument: Buffer): string {
  return argument.toString('latin1', 0, MAX_NAME_BYTES + 1);
}

/** Like `parseInteger`. @throws CommandError if the argument is not an integer. */
export function integerOf(argument: Buffer, error = NOT_AN_INTEGER): number {
  const integer = parseInteger(argument);
  if (integer === undefined) throw new CommandError(error);
  return integer;
}

/** @throws CommandError with `error` if the argument is not an integer, or is below the minimum. */
export function integerFrom(min: number, argument: Buffer, error: string): number {
  const integer = integerOf(argument, error);
  if (integer < min) throw new CommandError(error);
  return integer;
}

export const NO_SUCH_DATABASE = 'ERR DB index is out of range';

/** Parses a database number, or returns Redis's error. */
export function parseDatabase(argument: Buffer): number | string {
  const db = parseInteger(argument);
  if (db === undefined) return NOT_AN_INTEGER;
  if (db !== (db | 0)) return `ERR value is out of range, value must between ${-(2 ** 31)} and ${2 ** 31 - 1}`;
  return db < 0 || db > MAX_DB ? NO_SUCH_DATABASE : db;
}
