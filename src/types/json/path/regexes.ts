import { RE2JS, RE2JSException } from 're2js';
import { CommandError } from '../../../protocol/resp/command-error.ts';
import { type Meter, VALUE_UNITS } from '../../dataset/meter.ts';
import type { RegexOperator } from './syntax.ts';

/** Neither compiling nor one match can be time-sliced, so each has a limit. */
const MAX_PATTERN_LENGTH = 512;
const MAX_EXPANDED_LENGTH = 10_000;
const MAX_MATCH_STEPS = 5_000_000;
/** Patterns can come from the document, and each compiled one may hold megabytes of automaton states. */
const MAX_PATTERNS = 32;
const PATTERN_BYTES = 8 << 20;

const COMPILE_UNITS_PER_CHARACTER = 20_000;
const UNITS_PER_MATCH_STEP = 4;

interface Compiled {
  /** Undefined for an invalid pattern, which matches nothing. */
  readonly regex: RE2JS | undefined;
  readonly size: number;
}

/** By the meter of each running command. A cache that outlived the command would make replicas count differently. */
const CACHES = new WeakMap<Meter, Map<string, Compiled>>();

/**
 * RE2 matches in linear time, so the cost is charged beforehand, from the lengths of the pattern and the subject.
 *
 * @throws CommandError beyond a limit.
 */
export function matchesRegex(operator: RegexOperator, subject: string, pattern: string, meter: Meter): boolean {
  const { regex, size } = compiled(operator, pattern, meter);
  const steps = size * (subject.length + 1);
  if (steps > MAX_MATCH_STEPS)
    throw new CommandError(`ERR the regular expression is too complex for a string of ${subject.length} characters`);
  meter.spend(UNITS_PER_MATCH_STEP * steps);
  return regex !== undefined && (operator === 'match' ? regex.testExact(subject) : regex.test(subject));
}

function compiled(operator: RegexOperator, pattern: string, meter: Meter): Compiled {
  const cache = CACHES.getOrInsertComputed(meter, () => new Map());
  const key = operator + pattern;
  if (!cache.has(key)) {
    if (cache.size === MAX_PATTERNS)
      throw new CommandError(`ERR a command uses at most ${MAX_PATTERNS} regular expressions`);
    const size = expandedLength(pattern);
    meter.spend(COMPILE_UNITS_PER_CHARACTER * pattern.length + VALUE_UNITS * size);
    meter.memory.hold(PATTERN_BYTES, 'heap');
    cache.set(key, { regex: compile(operator === '=~' ? pattern : fromIRegexp(pattern)), size });
  }
  return cache.get(key)!;
}

/** An upper bound on the length without counted repetitions. A repeated group counts as the whole pattern. */
function expandedLength(pattern: string): number {
  if (pattern.length > MAX_PATTERN_LENGTH)
    throw new CommandError(`ERR a regular expression has at most ${MAX_PATTERN_LENGTH} characters`);
  let length = pattern.length + 1;
  let factor = 1;
  for (const [, before, min, max] of pattern.matchAll(/(\)|\\E|\\x)?\{(\d+),?(\d*)\}/g)) {
    const count = Math.max(1, Number(min), Number(max));
    if (before === undefined || before === '\\x') length += Math.min(count, 1_000);
    else factor *= count;
  }
  if (length * factor > MAX_EXPANDED_LENGTH)
    throw new CommandError('ERR the regular expression has too many repetitions');
  return length * factor;
}

/** In the dialect of `match()` and `search()` (RFC 9485), a dot does not match a carriage return either. */
function fromIRegexp(pattern: string): string {
  return pattern.replace(/\\.|\[(?:\\.|[^\]\\])*\]|\./gs, token => (token === '.' ? '[^\\n\\r]' : token));
}

function compile(pattern: string): RE2JS | undefined {
  try {
    return RE2JS.compile(pattern);
  } catch (error) {
    if (error instanceof RE2JSException) return undefined;
    throw error;
  }
}
