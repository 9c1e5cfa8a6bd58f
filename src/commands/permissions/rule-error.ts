/** An invalid ACL rule. The message is Redis's reason, without the rule. */
export class RuleError extends Error {}

export const RULE_SYNTAX = 'Syntax error';

/** Whitespace separates patterns and names in `ACL LIST` and the ACL file, so they cannot contain it. */
export function hasWhitespace(text: string): boolean {
  return /[\0\t-\r ]/.test(text);
}
