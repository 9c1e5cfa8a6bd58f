/** Longer patterns match nothing. They could match only by repeating themselves. */
export const MAX_PATTERN_BYTES = 1024;

/**
 * Whether `text` matches a pattern with Redis's syntax (util.c, `stringmatchlen`): `*`, `?`, `[abc]`, `[^a-z]`, and `\`
 * before a literal character. Ignores case. Text and pattern are ASCII.
 *
 * After a mismatch only the last `*` is extended, by one character, so the cost is at most the product of both lengths.
 */
export function matchesGlob(text: string, pattern: string): boolean {
  return matchesGlobExactly(text.toLowerCase(), pattern.toLowerCase());
}

/** The remaining steps that matching may take. */
export interface MatchBudget {
  stepsLeft: number;
  /** Before log version 3, a character class costs as many steps as the rest of the pattern has characters. */
  readonly overchargesClasses?: boolean;
}

const UNLIMITED: MatchBudget = { stepsLeft: Number.POSITIVE_INFINITY };

/** Like `matchesGlob`, but case-sensitive. */
export function matchesGlobExactly(text: string, pattern: string): boolean {
  return pattern.length <= MAX_PATTERN_BYTES && matchesKeyPattern(text, pattern, UNLIMITED);
}

/** Whether Redis treats this argument as a pattern and not as a name (config.c, `configGetCommand`). */
export function isGlob(pattern: string): boolean {
  return /[*?[]/.test(pattern);
}

/** A case-sensitive match on latin1 bytes. If the budget runs out, it returns false and the result is meaningless. */
export function matchesKeyPattern(text: string, pattern: string, budget: MatchBudget): boolean {
  // In Redis not even `*` matches the empty string.
  if (text === '') return pattern === '';
  let at = 0;
  let p = 0;
  let star = -1;
  let starAt = 0;
  while (at < text.length) {
    budget.stepsLeft -= pattern[p] === '[' ? stepsOfClass(pattern, p, budget) : 1;
    if (budget.stepsLeft < 0) return false;
    if (pattern[p] === '*') {
      star = p++;
      starAt = at;
      continue;
    }
    const next = p < pattern.length ? matchOne(pattern, p, text[at]!) : NO_MATCH;
    if (next !== NO_MATCH) {
      p = next;
      at++;
    } else if (star >= 0) {
      p = star + 1;
      at = ++starAt;
    } else return false;
  }
  while (pattern[p] === '*') p++;
  return p === pattern.length;
}

function stepsOfClass(pattern: string, p: number, { overchargesClasses }: MatchBudget): number {
  if (overchargesClasses) return pattern.length - p;
  let end = p;
  while (end < pattern.length && pattern[end] !== ']') end += pattern[end] === '\\' ? 2 : 1;
  return Math.ceil((end - p) / 4);
}

const NO_MATCH = -1;

/** @returns the index after the pattern element at `p` if it matches the character, otherwise `NO_MATCH`. */
function matchOne(pattern: string, p: number, character: string): number {
  switch (pattern[p]) {
    case '?':
      return p + 1;
    case '[':
      return matchClass(pattern, p + 1, character);
    case '\\':
      if (p + 1 < pattern.length) return pattern[p + 1] === character ? p + 2 : NO_MATCH;
  }
  return pattern[p] === character ? p + 1 : NO_MATCH;
}

/** @param p the index after the `[`. An unclosed class extends to the end of the pattern. */
function matchClass(pattern: string, p: number, character: string): number {
  const negated = pattern[p] === '^';
  let at = negated ? p + 1 : p;
  let matches = false;
  for (; at < pattern.length && pattern[at] !== ']'; at++) {
    if (pattern[at] === '\\' && at + 1 < pattern.length) {
      at++;
      matches ||= pattern[at] === character;
    } else if (pattern[at + 1] === '-' && at + 2 < pattern.length) {
      const code = character.charCodeAt(0);
      // The ends of a range may come in either order.
      matches ||= (code - pattern.charCodeAt(at)) * (code - pattern.charCodeAt(at + 2)) <= 0;
      at += 2;
    } else matches ||= pattern[at] === character;
  }
  return matches !== negated ? Math.min(at + 1, pattern.length) : NO_MATCH;
}
