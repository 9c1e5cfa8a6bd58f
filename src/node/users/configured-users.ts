import { parseAclFile } from '../../commands/acl/acl-file.ts';
import type { CommandTable } from '../../commands/dispatch/command-table.ts';
import { UserRules } from '../../commands/permissions/user-rules.ts';
import { DEFAULT_USER } from '../../commands/permissions/users.ts';
import { toUtf8 } from '../../lib/own-bytes.ts';
import type { AclFile } from '../../lib/ports/acl-file.ts';
import { sha256Hex } from '../../lib/sha.ts';
import { CR, LF } from '../../protocol/resp/ascii.ts';

export type UsersByName = ReadonlyMap<string, UserRules>;

/** Returns the users in the file, or a one-line error in latin1. */
export function readUsers(file: AclFile, table: CommandTable): UsersByName | string {
  const read = file.read();
  const users = 'error' in read ? toUtf8(read.error) : parseAclFile(read.toString('latin1'), table);
  return typeof users === 'string' ? `${toUtf8(file.path)}: ${users}` : users;
}

/** Adds the default user if the file lacks it. The `password` setting replaces any passwords that the file gives it. */
export function withDefaultUser(inFile: UsersByName, password: string, table: CommandTable): UsersByName {
  const user = inFile.get(DEFAULT_USER) ?? UserRules.read('on nopass ~* &* +@all', table);
  const rules = password === '' ? '' : ` resetpass #${hashOfPassword(password)}`;
  return new Map([...inFile, [DEFAULT_USER, UserRules.read(user.text + rules, table)]]);
}

/** The hash that the `password` setting gives the default user. */
export function hashOfPassword(password: string): string {
  return sha256Hex(withoutLineBreak(Buffer.from(password)));
}

/**
 * Strips the trailing line breaks that a file or secret mount adds to a password. They are ignored in both the setting
 * and what a client sends, since either may come from such a file. A password of only line breaks is unchanged.
 */
export function withoutLineBreak(password: Buffer): Buffer {
  let end = password.length;
  while (end > 0 && (password[end - 1] === LF || password[end - 1] === CR)) end--;
  return end === 0 ? password : password.subarray(0, end);
}
