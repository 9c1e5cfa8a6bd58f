import { isKeyword, keywordIn } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { ExpiryOption } from './expiry-option.ts';

/** Equal or not equal, to a value or to a digest. */
export const COMPARISONS = ['ifeq', 'ifne', 'ifdeq', 'ifdne'] as const;

/** A condition on a key's current value. */
export interface Comparison {
  readonly kind: (typeof COMPARISONS)[number];
  readonly operand: Buffer;
}

export interface SetOptions {
  /** Unix milliseconds, `NEVER`, or `keep` to retain the current expiry. */
  readonly expiry: number | 'keep';
  readonly isAbsolute: boolean;
  readonly condition: 'always' | 'absent' | 'present';
  readonly comparison: Comparison | undefined;
  readonly returnBefore: boolean;
}

/**
 * Parses the options of `SET key value …` like Redis (t_string.c, `parseExtendedStringArgumentsOrReply`): in any order,
 * repeated or not, with at most one kind of time.
 *
 * @param args the complete command.
 * @param nowMs Unix milliseconds.
 * @param hasAllComparisons if false, only a single `IFEQ` is accepted.
 * @returns the options, or a complete RESP error.
 */
export function parseSetOptions(
  args: readonly Buffer[],
  nowMs: number,
  hasAllComparisons: boolean,
): SetOptions | string {
  const time = new ExpiryOption('keepttl');
  let condition: SetOptions['condition'] = 'always';
  let comparison: Comparison | undefined;
  let returnBefore = false;
  for (let i = 3; i < args.length; i++) {
    const option = args[i]!;
    const taken = time.parse(args, i);
    if (taken > 0) i += taken - 1;
    else if (isKeyword(option, 'nx') && condition !== 'present' && comparison === undefined) condition = 'absent';
    else if (isKeyword(option, 'xx') && condition !== 'absent' && comparison === undefined) condition = 'present';
    else if (isKeyword(option, 'get')) returnBefore = true;
    else {
      const kind = keywordIn(option, COMPARISONS);
      const fits = hasAllComparisons
        ? kind === (comparison?.kind ?? kind)
        : kind === 'ifeq' && comparison === undefined;
      if (kind === undefined || !fits || condition !== 'always' || i + 1 === args.length) return SYNTAX_ERROR;
      comparison = { kind, operand: args[++i]! };
    }
  }
  const expiry = time.isKeywordGiven ? 'keep' : time.atMs(nowMs, 'set');
  if (typeof expiry !== 'number' && expiry !== 'keep') return expiry;
  return { expiry, isAbsolute: time.isAbsolute, condition, comparison, returnBefore };
}

export function isComparison(option: Buffer): boolean {
  return COMPARISONS.some(name => isKeyword(option, name));
}
