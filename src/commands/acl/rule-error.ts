/** A rule of a user is wrong. The message is Redis's reason, without the rule. */
export class RuleError extends Error {}

export const RULE_SYNTAX = 'Syntax error';

/** Patterns and names are separated by blanks, in `ACL LIST` and in the file. */
export function hasBlanks(text: string): boolean {
  return /[\0\t-\r ]/.test(text);
}
