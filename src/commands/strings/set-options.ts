import { isKeyword } from '../core/arguments.ts';
import { SYNTAX_ERROR } from '../core/errors.ts';
import { ExpiryOption } from './expiry-option.ts';

export interface SetOptions {
  /** Unix milliseconds, `NEVER`, or `keep` to retain the current expiry. */
  readonly expiry: number | 'keep';
  readonly condition: 'always' | 'absent' | 'present';
  /** The value that the key must have (`IFEQ`, as in Valkey). */
  readonly expected: Buffer | undefined;
  readonly returnBefore: boolean;
}

/**
 * Parses the options of `SET key value …` like Redis (t_string.c, `parseExtendedStringArgumentsOrReply`): in any order,
 * repeated or not, with at most one kind of time.
 *
 * @param args the complete command.
 * @param nowMs Unix milliseconds.
 * @returns the options, or a complete RESP error.
 */
export function parseSetOptions(args: readonly Buffer[], nowMs: number): SetOptions | string {
  const time = new ExpiryOption('keepttl');
  let condition: SetOptions['condition'] = 'always';
  let expected: Buffer | undefined;
  let returnBefore = false;
  for (let i = 3; i < args.length; i++) {
    const option = args[i]!;
    const taken = time.parse(args, i);
    if (taken > 0) i += taken - 1;
    else if (isKeyword(option, 'nx') && condition !== 'present' && expected === undefined) condition = 'absent';
    else if (isKeyword(option, 'xx') && condition !== 'absent' && expected === undefined) condition = 'present';
    else if (isKeyword(option, 'ifeq') && condition === 'always' && expected === undefined && i + 1 < args.length)
      expected = args[++i];
    else if (isKeyword(option, 'get')) returnBefore = true;
    else return SYNTAX_ERROR;
  }
  const expiry = time.isKeywordGiven ? 'keep' : time.atMs(nowMs, 'set');
  return typeof expiry === 'number' || expiry === 'keep' ? { expiry, condition, expected, returnBefore } : expiry;
}
