import type { Address } from './views.ts';

/** One argument for a POSIX shell. People paste these commands, so whatever a user or a peer has chosen goes through here. */
export function shellWord(text: string): string {
  return /^[\w.:/@%+=,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** The start of a command line that asks the node at this address. */
export function redisCliOf({ host, port }: Address, needsPassword: boolean): string {
  return `redis-cli -h ${shellWord(host)} -p ${port}${needsPassword ? ' --askpass' : ''}`;
}
