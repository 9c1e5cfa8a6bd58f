import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { writeQueued } from '../../commands/transactions/multi-exec.ts';
import type { RequestSource, Selection, StrongRequest, WatchedKey } from '../../keyspaces/strong-request.ts';
import { isErrorReply, writeReply } from '../../protocol/resp/encoded-reply.ts';
import type { RequestOwner } from './client-request.ts';
import type { PendingReply } from './reply-queue.ts';

export interface Calls {
  readonly commands: readonly (readonly Buffer[])[];
  readonly resolved: readonly RegisteredCommand[];
  readonly mayGrow: boolean;
}

const NO_KEYS: readonly WatchedKey[] = [];

/** A transaction that writes, and has only commands on keys and no `WATCH`; or a run of those. */
export class TransactionRequest implements StrongRequest {
  readonly protocol: 2 | 3;
  readonly isRead = false;
  readonly commands: Calls['commands'];
  readonly resolved: Calls['resolved'];
  readonly mayGrow: boolean;
  readonly watched: readonly WatchedKey[] | undefined;
  readonly transactions: readonly TransactionRequest[] | undefined;
  readonly source: RequestSource;
  readonly selection: Selection | undefined;
  ttlMs: number | undefined;
  mayBeStale = false;
  readonly #owner: RequestOwner;
  #pending: PendingReply;
  /** Whether its `MULTI` and queued commands have no replies yet. */
  #owesQueued = false;

  constructor(
    owner: RequestOwner,
    pending: PendingReply,
    selection: Selection | undefined,
    { commands, resolved, mayGrow }: Calls,
    transactions?: readonly TransactionRequest[],
  ) {
    this.protocol = pending.protocol;
    this.commands = commands;
    this.resolved = resolved;
    this.mayGrow = mayGrow;
    this.watched = transactions === undefined ? NO_KEYS : undefined;
    this.transactions = transactions;
    this.source = owner.source;
    this.selection = selection;
    this.#owner = owner;
    this.#pending = pending;
  }

  complete(reply: Buffer): void {
    if (this.transactions !== undefined && isErrorReply(reply))
      for (const single of this.split()) single.complete(reply);
    else if (!this.#owesQueued) this.#owner.completed(this.#pending, this.transactions?.length ?? 1, reply);
    else
      this.#owner.completed(this.#pending, 1, reply, out => {
        writeQueued(out, this.commands.length);
        writeReply(out, reply);
      });
  }

  split(): readonly TransactionRequest[] {
    return this.#owner.replies.split(this.#pending).map((pending, i) => {
      const single = this.transactions![i]!;
      single.#pending = pending;
      single.#owesQueued = i > 0;
      return single;
    });
  }
}
