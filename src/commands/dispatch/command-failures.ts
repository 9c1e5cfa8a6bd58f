import type { Clock } from '../../lib/ports/clock.ts';
import type { Log, LogFields } from '../../lib/ports/log.ts';
import type { CommandTable } from './command-table.ts';

const LOG_INTERVAL_MS = 1_000;
const MAX_LOGGED_KEY_BYTES = 200;

/** Handles an unexpected exception in a command. @returns the error reply. */
export type CommandFailed = (args: readonly Buffer[], error: unknown) => string;

/** For callers that have no client to reply to. */
export const RETHROW: CommandFailed = (_, error) => {
  throw error;
};

/** Logs exceptions in commands, which are bugs. The client gets an error, and the node keeps running. */
export class CommandFailures {
  /** Failures since the process started. */
  count = 0;
  readonly #table: CommandTable;
  readonly #log: Log;
  readonly #clock: Clock;
  #nextLogMs = Number.NEGATIVE_INFINITY;

  constructor(table: CommandTable, log: Log, clock: Clock) {
    this.#table = table;
    this.#log = log;
    this.#clock = clock;
  }

  /** Logs at most one failure per second, because a client may retry in a loop. @returns the error reply. */
  report(args: readonly Buffer[], error: unknown): string {
    this.count++;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#nextLogMs) {
      this.#nextLogMs = nowMs + LOG_INTERVAL_MS;
      const fields = { ...describeFailure(this.#table, args, error), failures: this.count };
      this.#log.error('a command has failed with an internal error: please report this line', fields);
    }
    return 'ERR internal error: the command has failed, and the log of the node has the details';
  }
}

/** The command, its first key and the stack trace. Other arguments may be secret. */
export function describeFailure(table: CommandTable, args: readonly Buffer[], error: unknown): LogFields {
  const command = args.length === 0 ? undefined : table.lookupCall(args);
  const [keyIndex] = command?.acceptsArgumentCount(args.length) ? command.keyIndexes(args) : [];
  return {
    command: command?.fullName ?? args[0]?.toString('latin1') ?? '',
    key: keyIndex === undefined ? '' : args[keyIndex]!.toString('utf8', 0, MAX_LOGGED_KEY_BYTES),
    stack: (error instanceof Error && error.stack) || String(error),
  };
}
