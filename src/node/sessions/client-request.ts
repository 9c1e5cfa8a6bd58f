import type { Caller } from '../../commands/core/caller.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { isRun, type Selection, type StrongRequest, type WatchedKey } from '../../engine-host/strong-request.ts';
import { isErrorReply, writeReply } from '../../protocol/resp/encoded-reply.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { PendingReply, ReplyQueue } from '../connection/reply-queue.ts';

/** The rest of a transaction of which the replicas run only a part. */
export interface Remainder {
  /** The number of commands in the whole transaction. */
  readonly length: number;
  /** Called once. @param replies the replicas' encoded array; undefined if `EXEC` has replied with an error or nil. */
  run(replies: Buffer | undefined): void;
}

export interface RequestOwner {
  readonly replies: ReplyQueue;
  completed(request: ClientRequest, reply: Buffer): void;
}

/** A client's run of commands or scripts, or its transaction, in a strong keyspace. */
export class ClientRequest implements StrongRequest {
  protocol: 2 | 3;
  readonly isRead: boolean;
  mayGrow: boolean;
  readonly commands: (readonly Buffer[])[];
  readonly resolved: (RegisteredCommand | undefined)[];
  watched: readonly WatchedKey[] | undefined;
  caller: Caller | undefined;
  selection: Selection | undefined;
  ttlMs: number | undefined;
  scriptSteps: number | undefined;
  deadlineMs: number | undefined;
  isOutOfMemory = false;
  mayBeStale = false;
  mayShare = false;
  /** Its position in the connection's reply order. */
  pending!: PendingReply;
  /** Turns the keyspace's reply into the client's. */
  write: (reply: ReplyWriter, bytes: Buffer) => void = writeReply;
  remainder: Remainder | undefined;
  readonly #owner: RequestOwner;

  constructor(
    owner: RequestOwner,
    commands: ClientRequest['commands'],
    resolved: ClientRequest['resolved'],
    { isWrite, mayGrow }: Pick<RegisteredCommand, 'isWrite' | 'mayGrow'>,
  ) {
    this.#owner = owner;
    this.protocol = owner.replies.protocol;
    this.commands = commands;
    this.resolved = resolved;
    this.isRead = !isWrite;
    this.mayGrow = mayGrow;
  }

  add(args: readonly Buffer[], command: RegisteredCommand): void {
    this.commands.push(args);
    this.resolved.push(command);
    this.mayGrow ||= command.mayGrow;
    this.mayShare &&= command.hasOneKey;
  }

  complete(reply: Buffer): void {
    if (isRun(this) && isErrorReply(reply)) for (const single of this.split()) single.complete(reply);
    else this.#owner.completed(this, reply);
  }

  split(): readonly ClientRequest[] {
    const { protocol, caller, selection, scriptSteps, mayBeStale } = this;
    return this.#owner.replies.split(this.pending).map((pending, i) => {
      const command = this.resolved[i]!;
      const single = new ClientRequest(this.#owner, [this.commands[i]!], [command], command);
      if (!single.isRead) single.deadlineMs = this.deadlineMs;
      const ttlMs = single.isRead ? undefined : this.ttlMs;
      return Object.assign(single, { protocol, pending, caller, selection, ttlMs, scriptSteps, mayBeStale });
    });
  }
}
