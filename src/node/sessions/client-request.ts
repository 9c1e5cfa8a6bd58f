import type { Caller } from '../../commands/core/caller.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import type { RequestSource, Selection, StrongRequest, WatchedKey } from '../../keyspaces/strong-request.ts';
import { isErrorReply } from '../../protocol/resp/encoded-reply.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { PendingReply, ReplyQueue } from './reply-queue.ts';

/** A run is a connection's turn in the queue, so it is short. */
export const MAX_RUN_COMMANDS = 32;
export const MAX_RUN_BYTES = 16 << 10;

export type WriteReply = (reply: ReplyWriter, bytes: Buffer) => void;

export interface RequestOwner {
  readonly source: RequestSource;
  readonly replies: ReplyQueue;
  /** @param count the `lengthOf` the request. */
  completed(pending: PendingReply, count: number, reply: Buffer, write?: WriteReply): void;
}

/** A client's command in a strong keyspace, and those that have joined it to form a run. */
export class ClientRequest implements StrongRequest {
  readonly protocol: 2 | 3;
  readonly isRead: boolean;
  readonly commands: (readonly Buffer[])[];
  readonly resolved: RegisteredCommand[];
  readonly watched: readonly WatchedKey[] | undefined;
  readonly source: RequestSource;
  caller: Caller | undefined;
  selection: Selection | undefined;
  ttlMs: number | undefined;
  scriptSteps: number | undefined;
  isOutOfMemory = false;
  mayBeStale = false;
  mayGrow: boolean;
  readonly pending: PendingReply;
  readonly #owner: RequestOwner;

  constructor(owner: RequestOwner, pending: PendingReply, args: readonly Buffer[], command: RegisteredCommand) {
    this.protocol = pending.protocol;
    this.isRead = !command.isWrite;
    this.commands = [args];
    this.resolved = [command];
    this.source = owner.source;
    this.mayGrow = command.mayGrow;
    this.pending = pending;
    this.#owner = owner;
  }

  add(args: readonly Buffer[], command: RegisteredCommand): void {
    this.commands.push(args);
    this.resolved.push(command);
    this.mayGrow ||= command.mayGrow;
  }

  complete(reply: Buffer): void {
    if (this.commands.length > 1 && isErrorReply(reply)) for (const single of this.split()) single.complete(reply);
    else this.#owner.completed(this.pending, this.commands.length, reply);
  }

  split(): readonly ClientRequest[] {
    return this.#owner.replies.split(this.pending).map((pending, i) => {
      const single = new ClientRequest(this.#owner, pending, this.commands[i]!, this.resolved[i]!);
      single.caller = this.caller;
      single.selection = this.selection;
      single.ttlMs = single.isRead ? undefined : this.ttlMs;
      single.scriptSteps = this.scriptSteps;
      single.mayBeStale = this.mayBeStale;
      return single;
    });
  }
}
