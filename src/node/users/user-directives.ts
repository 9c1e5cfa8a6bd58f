import type { UserRules } from '../../commands/permissions/user-rules.ts';
import { DEFAULT_USER } from '../../commands/permissions/users.ts';

export const REQUIREPASS = 'requirepass';
const USER = 'user ';
export const DEFAULT_USER_LINE = USER + DEFAULT_USER;

/**
 * The directives that define a user, with their values, for `ConfigEdits`. The default user's passwords are apart from
 * its other rules, so that an edit of `requirepass` keeps what `ACL SETUSER` has changed.
 */
export function directivesOfUser(name: string, rules: UserRules | undefined): [string, string | undefined][] {
  const directive = USER + Buffer.from(name, 'latin1').toString();
  if (name !== DEFAULT_USER || rules === undefined) return [[directive, rules?.text]];
  return [
    [directive, (rules.with(['resetpass']) as UserRules).text],
    [REQUIREPASS, rules.passwordRules],
  ];
}

/** The name, in latin1, of the user that a directive defines; undefined for other directives. */
export function userOfDirective(directive: string): string | undefined {
  if (directive === REQUIREPASS) return DEFAULT_USER;
  return directive.startsWith(USER) ? Buffer.from(directive.slice(USER.length)).toString('latin1') : undefined;
}
