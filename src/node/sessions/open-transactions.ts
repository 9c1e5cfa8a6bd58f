import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { addCommand, queuedBytesOf, writeQueued } from '../../commands/transactions/multi-exec.ts';
import { argumentsIn, bytesOf, type StrongRequest } from '../../keyspaces/strong-request.ts';
import type { ClientConnection } from './client-connection.ts';
import { MAX_RUN_BYTES, MAX_RUN_COMMANDS, type RequestOwner } from './client-request.ts';
import type { Call, PendingReply } from './reply-queue.ts';
import { type Calls, TransactionRequest } from './transaction-request.ts';

export function joinsTransactions(command: RegisteredCommand | undefined): command is RegisteredCommand {
  return command?.joinsRuns === true && !command.isOnScripts;
}

/**
 * Collects a run of transactions. It opens at an `EXEC`, and the session passes it the following commands until one
 * does not fit. They get no replies meanwhile: the run's reply includes `OK` and `QUEUED`.
 */
export class OpenTransactions {
  readonly #owner: RequestOwner;
  readonly #connection: ClientConnection;
  readonly #pending: PendingReply;
  readonly #transactions: TransactionRequest[];
  #commandCount: number;
  /** The commands of the connection's unfinished transaction. */
  #queued: RegisteredCommand[] = [];

  constructor(owner: RequestOwner, connection: ClientConnection, first: Calls) {
    const { commands } = first;
    this.#owner = owner;
    this.#connection = connection;
    this.#pending = owner.replies.defer(true, bytesOf({ commands, watched: undefined }), argumentsIn(first));
    this.#transactions = [this.#requestOf(first)];
    this.#commandCount = commands.length;
  }

  /** Adds a valid command to the connection's transaction. @returns false if it does not fit. */
  queue(command: RegisteredCommand, args: readonly Buffer[]): boolean {
    const transaction = this.#connection.transaction!;
    const bytes = transaction.bytes + queuedBytesOf(args);
    if (!joinsTransactions(command) || bytes > MAX_RUN_BYTES || this.#commandCount >= MAX_RUN_COMMANDS) return false;
    addCommand(transaction, command, args);
    transaction.bytes = bytes;
    this.#queued.push(command);
    this.#commandCount++;
    return true;
  }

  /** Adds the connection's transaction to the run, and the caller ends it. @returns false if it does not fit. */
  commit(exec: Call): boolean {
    const { commands, isRead, mayGrow } = this.#connection.transaction!;
    if (isRead) return false;
    const request = this.#requestOf({ commands, resolved: this.#queued, mayGrow });
    if (!this.#owner.replies.extend(this.#pending, exec, MAX_RUN_BYTES, bytesOf(request), argumentsIn(request)))
      return false;
    this.#transactions.push(request);
    this.#queued = [];
    return true;
  }

  /** An unfinished transaction gets its replies so far, and continues in the usual way. */
  close(): StrongRequest {
    if (this.#connection.transaction !== undefined) writeQueued(this.#owner.replies.current, this.#queued.length);
    if (this.#transactions.length === 1) return this.#transactions[0]!;
    const all = { commands: [] as (readonly Buffer[])[], resolved: [] as RegisteredCommand[], mayGrow: false };
    for (const { commands, resolved, mayGrow } of this.#transactions) {
      all.commands.push(...commands);
      all.resolved.push(...resolved);
      all.mayGrow ||= mayGrow;
    }
    return this.#requestOf(all, this.#transactions);
  }

  #requestOf(calls: Calls, transactions?: readonly TransactionRequest[]): TransactionRequest {
    return new TransactionRequest(this.#owner, this.#pending, this.#connection.selected.selection, calls, transactions);
  }
}
