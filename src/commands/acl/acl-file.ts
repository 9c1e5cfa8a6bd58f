import { noteOnInvisible } from '../../lib/invisible-characters.ts';
import type { CommandCatalog } from '../core/description.ts';
import { UserRules } from './user-rules.ts';
import { DEFAULT_USER, type User, usernameError } from './users.ts';

/** A rule with a prefix, in ASCII. Any other token may be a password that lacks its `>`, or the space before it. */
const SAFE_TO_ECHO = /^([-+~%&]|db=)[!-;=?-~]*$/;

/** Formats a user for the ACL file, in latin1. */
export function lineOf({ name, rules }: User): string {
  return `user ${name} ${rules.text}`;
}

/** Formats a user for `ACL LIST`, in latin1. */
export function shownLineOf({ name, rules }: User): string {
  return `user ${name} ${rules.shownText}`;
}

/**
 * Parses an ACL file, given in latin1. Unlike Redis, it accepts comments and tabs.
 *
 * @returns the users by name, or an error that starts with the line number.
 */
export function parseAclFile(text: string, table: CommandCatalog): Map<string, UserRules> | string {
  const users = new Map<string, UserRules>();
  for (const [i, line] of text.split(/\r\n?|\n/).entries()) {
    const [keyword, name = '', ...tokens] = line.split(/[ \t]+/).filter(token => token !== '');
    if (keyword === undefined || keyword.startsWith('#')) continue;
    const where = `line ${i + 1}${noteIn(line)}`;
    if (keyword.toLowerCase() !== 'user') return `${where} should start with user keyword followed by the username`;
    // Otherwise the default user would stay open, and another user would get its rules.
    if (name.includes(DEFAULT_USER) && noteIn(name) !== '') return `${where}: expected a space after the username`;
    const problem = users.has(name) ? `Duplicate user '${name}' found` : usernameError(name);
    if (problem !== undefined) return `${where}: ${problem}`;
    const rules = UserRules.parse(tokens, table);
    if (rules instanceof UserRules) users.set(name, rules);
    else return `${where}: ${SAFE_TO_ECHO.test(rules.rule ?? '') ? `${rules.rule}: ` : ''}${rules.reason}`;
  }
  return users;
}

function noteIn(latin1: string): string {
  return noteOnInvisible(Buffer.from(latin1, 'latin1').toString());
}
