import { editDistance } from '../../config/nearest.ts';
import { noteOnInvisible } from '../../lib/invisible-characters.ts';
import { UserRules } from '../permissions/user-rules.ts';
import { DEFAULT_USER, type User, usernameError } from '../permissions/users.ts';
import type { CommandCatalog } from '../syntax/description.ts';

/** A rule with a prefix, in ASCII. Any other token may be a password that lacks its `>`, or the space before it. */
const SAFE_TO_ECHO = /^([-+~%&]|db=)[!-;=?-~]*$/;

const KEYWORDS =
  `nopass resetpass reset allkeys resetkeys allchannels resetchannels allcommands nocommands alldbs resetdbs
  clearselectors sanitize-payload skip-sanitize-payload`.split(/\s+/);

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
    else return `${where}: ${rules.rule === undefined ? '' : `${describe(rules.rule, tokens)}: `}${rules.reason}`;
  }
  return users;
}

/** Quotes a rule, or else counts the words up to it. @param tokens the words after the username. */
function describe(rule: string, tokens: readonly string[]): string {
  const isMistyped =
    /^[a-z-]{1,30}$/i.test(rule) && KEYWORDS.some(each => editDistance(rule.toLowerCase(), each) === 1);
  if (isMistyped || SAFE_TO_ECHO.test(rule)) return rule;
  return `word ${tokens.indexOf(rule.split(' ')[0]!) + 3} (not shown, since it may hold a password)`;
}

function noteIn(latin1: string): string {
  return noteOnInvisible(Buffer.from(latin1, 'latin1').toString());
}
