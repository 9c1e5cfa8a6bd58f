import { DEFAULT_USER } from '../../commands/permissions/users.ts';
import type { Server } from '../../commands/ports/server.ts';
import type { HttpUser } from '../admin/http-auth.ts';
import type { Address } from '../reporting/views.ts';

/** Quotes a word for a POSIX shell. Operators paste these commands, so all user or peer input must go through here. */
export function shellWord(text: string): string {
  return /^[\w.:/@%+=,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/**
 * The start of a command line that connects to this address as the user. Assumes that all nodes are configured like
 * this one.
 */
export function redisCliOf(
  { host, port }: Address,
  { name, hasLoggedIn }: Pick<HttpUser, 'name' | 'hasLoggedIn'>,
  server: Server,
): string {
  const hasTls = (server.settings().get('tls-port') ?? '0') !== '0';
  const user = name === DEFAULT_USER ? [] : ['--user', shellWord(Buffer.from(name, 'latin1').toString())];
  const options = [...(hasTls ? ['--tls'] : []), ...user, ...(hasLoggedIn ? ['--askpass'] : [])];
  return ['redis-cli', '-h', shellWord(host), '-p', port, ...options].join(' ');
}
