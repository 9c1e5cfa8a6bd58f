import { MAX_KEY_BYTES } from '../../protocol/redis/key-limits.ts';
import { MAX_PATTERN_BYTES } from './glob.ts';

export { NOT_A_FLOAT, NOT_AN_INTEGER } from '../../storage/operations/increment.ts';

/** The texts follow Redis 7. */
export const SYNTAX_ERROR = 'ERR syntax error';
/** Worded like Redis's error for an oversized value. */
export const KEY_TOO_LONG = `ERR key exceeds maximum allowed size (${MAX_KEY_BYTES} bytes)`;
export const RESERVED_KEY = 'ERR keys that begin with "\\x00coterie" are reserved';
export const STRING_TOO_LONG = 'ERR string exceeds maximum allowed size (proto-max-bulk-len)';
export const CHANNEL_TOO_LONG = `ERR channel exceeds maximum allowed size (${MAX_PATTERN_BYTES} bytes)`;
/** Client libraries recognise this text of Redis. */
export const LOADING = 'LOADING Redis is loading the dataset in memory';

/** The reply of a node without a data-dir to commands that need a disk. */
export const NO_DISK = 'ERR this node keeps everything in memory: it has no data-dir';

export const READ_ONLY = "READONLY You can't write against a read only replica.";

export const NO_AUTH = 'NOAUTH Authentication required.';

/** The limit on the client input that an error echoes (server.c, `commandCheckExistence`). */
const MAX_ECHOED_BYTES = 128;
const MAX_QUOTED_BYTES = 64 << 10;

/** Redis's error for a RESP2 connection in subscriber mode (server.c, `processCommand`). */
export function notForSubscribers(fullName: string): string {
  return `ERR Can't execute '${fullName}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`;
}

export function notBootstrapped({ bootstrapStatus }: { readonly bootstrapStatus: string }): string {
  return `CLUSTERDOWN The cluster has not been bootstrapped: ${bootstrapStatus}`;
}

export const FAULTS_ARE_OFF = 'ERR fault commands are disabled: set fault-commands to yes on every node to allow them';

const STRONG_KEYSPACE = 'a strong keyspace, which is linearizable: SELECT 3, or start the nodes with --preset redis';

export const CROSS_SLOT = "CROSSSLOT Keys in request don't hash to the same slot";

export const NEEDS_FUNCTIONS = `ERR functions need ${STRONG_KEYSPACE}`;

/** The limit on the bytes of values in one reply: one value of maximum length. */
export const MAX_REPLY_BYTES = 512 << 20;

/** @param bytes the size of the values read before the command was aborted. */
export function replyTooLong(maxBytes: number, bytes: number): string {
  return `ERR one reply has at most ${maxBytes} bytes of values, and these have ${bytes} or more`;
}

export const WATCHED_ELSEWHERE = 'ERR the watched keys are in another database';

/** @param what the rejected command or option, such as `WATCH`. */
export function needsStrong(what: string): string {
  return `ERR ${what} needs ${STRONG_KEYSPACE}`;
}

/** @param fullName `get`, or `client|setname`. */
export function wrongArity(fullName: string): string {
  return `ERR wrong number of arguments for '${fullName}' command`;
}

/** @returns latin1 text for `ReplyWriter.errorBytes`. */
export function unknownCommand(args: readonly Buffer[]): string {
  let echoed = '';
  for (let i = 1; i < args.length && echoed.length < MAX_ECHOED_BYTES; i++) {
    echoed += `'${echo(args[i]!, MAX_ECHOED_BYTES - echoed.length)}' `;
  }
  return `ERR unknown command '${echo(args[0]!)}', with args beginning with: ${echoed}`;
}

/** @returns latin1 text for `ReplyWriter.errorBytes`. */
export function unknownSubcommand(args: readonly Buffer[]): string {
  const container = echo(args[0]!).toUpperCase();
  return `ERR unknown subcommand '${echo(args[1]!)}'. Try ${container} HELP.`;
}

/** Redis's error for too many arguments to some subcommands. @returns latin1 text for `ReplyWriter.errorBytes`. */
export function wrongSubcommandCall(args: readonly Buffer[]): string {
  const container = echo(args[0]!).toUpperCase();
  return `ERR unknown subcommand or wrong number of arguments for '${echo(args[1]!)}'. Try ${container} HELP.`;
}

/** Quotes an argument for an error: latin1, at most `limit` bytes, and truncated at a NUL like a C string in Redis. */
export function echo(argument: Buffer, limit = MAX_ECHOED_BYTES): string {
  const nul = argument.subarray(0, limit).indexOf(0);
  return argument.toString('latin1', 0, nul < 0 ? Math.min(limit, argument.length) : nul);
}

/** Like `echo`, for the errors in which Redis quotes the whole argument. */
export function quote(argument: Buffer): string {
  return echo(argument, MAX_QUOTED_BYTES);
}

export const SAME_OBJECT = 'ERR source and destination objects are the same';

export const NO_MEMORY_FOR_REPLY =
  'OOM this node has no working memory left for the reply: read fewer keys at once, or give the node more memory';
