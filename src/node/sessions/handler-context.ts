import { keyspaceOf } from '../../commands/connection/keyspace-of-connection.ts';
import type { CommandContext, KeyspaceAccess } from '../../commands/core/context.ts';
import type { Server } from '../../commands/ports/server.ts';
import type { QueuedTransaction } from '../../commands/transactions/multi-exec.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { ClientConnection } from '../connection/client-connection.ts';
import { SessionSubscriptions } from '../connection/session-subscriptions.ts';
import { QueuedCommands } from './queued-commands.ts';
import type { SessionEnvironment } from './session-environment.ts';
import type { SessionKeys } from './session-keys.ts';
import type { SessionParts, SlotTransactions } from './slot-transactions.ts';
import { SplitTransaction } from './split-transaction.ts';
import type { StrongSession } from './strong-session.ts';

export const NO_ARGUMENTS: readonly Buffer[] = [];

interface HandlerParts extends SessionParts {
  readonly strong: StrongSession;
  readonly transactions: SlotTransactions;
  progressed(): void;
}

/** A session as the handlers of commands see it. */
export class HandlerContext implements CommandContext {
  readonly connection: ClientConnection;
  readonly keys: SessionKeys;
  readonly server: Server;
  /** The current command. Empty once all commands have replied, so that an idle connection holds no large value. */
  args = NO_ARGUMENTS;
  /** The commands that an `EXEC` has left for the session to run, until all have replied. */
  exec: QueuedCommands | undefined;
  readonly #environment: SessionEnvironment;
  readonly #parts: HandlerParts;

  constructor(environment: SessionEnvironment, parts: HandlerParts) {
    this.connection = parts.connection;
    this.keys = parts.keys;
    this.server = environment.server;
    this.#environment = environment;
    this.#parts = parts;
  }

  get strong(): StrongSession | undefined {
    return this.connection.selected.database?.commands && this.#parts.strong;
  }

  get subscriptions(): SessionSubscriptions {
    this.connection.subscriptions ??= new SessionSubscriptions(
      this.#environment.pubsub,
      this.#parts.replies,
      this.#environment.replyMemory,
      this.#parts.progressed,
      () => this.connection.user.rules.permissions,
      (db, key) => this.server.clusterView.showsEvents(this.connection, db, key),
    );
    return this.connection.subscriptions;
  }

  get keyspace(): KeyspaceAccess {
    return keyspaceOf(this.server, this.connection, this.connection.selected.sessionState);
  }

  get isInExec(): boolean {
    return this.exec !== undefined;
  }

  get reply(): ReplyWriter {
    return this.#parts.replies.current;
  }

  exists(key: Buffer, done: (result: boolean | string) => void): void {
    (this.strong ?? this.keys).exists(key, done);
  }

  unwatch(): boolean {
    return this.#parts.strong.unwatch();
  }

  holdForTransaction(heapBytes: number, externalBytes: number): boolean {
    return this.#parts.account.holdForTransaction(heapBytes, externalBytes);
  }

  runQueued(commands: readonly (readonly Buffer[])[]): void {
    this.#parts.replies.current.array(commands.length);
    this.exec = QueuedCommands.of(this.#parts.transactions.stepsOfMulti(commands));
  }

  runSplit(transaction: QueuedTransaction): void {
    const { commands } = transaction;
    const split = new SplitTransaction(transaction);
    if (split.replicated.commands.length === 0 && !this.#parts.strong.isWatching) return this.runQueued(commands);
    const queued = new QueuedCommands();
    const run = (replies: Buffer | undefined): void => {
      queued.start(replies === undefined ? [] : split.stepsAfter(replies));
      // Not left to `Session.resume`, so that the transactions of this node's clients publish in commit order.
      this.#parts.continueExec();
    };
    this.#parts.strong.transact({ ...transaction, ...split.replicated }, { length: commands.length, run });
    this.exec = queued;
  }
}
