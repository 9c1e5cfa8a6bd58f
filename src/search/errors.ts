import { CommandError } from '../protocol/resp/command-error.ts';

export const OUT_OF_MEMORY = 'SEARCH_OOM Not enough memory available to execute the query';

const MAX_MESSAGE_BYTES = 512;

/**
 * Ends a command with an error. Where libraries match Redis Stack's text, it lacks the `SEARCH_` code of Redis 8.8.
 *
 * @param message in latin1, because it may quote a client's bytes.
 */
export function fail(message: string): never {
  throw new CommandError(Buffer.from(message.slice(0, MAX_MESSAGE_BYTES), 'latin1').toString());
}

export function unsupported(what: string): never {
  return fail(`ERR ${what} is not supported`);
}
