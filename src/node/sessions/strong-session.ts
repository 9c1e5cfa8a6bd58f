import type { Blocking } from '../../commands/core/blocking.ts';
import { CommandError } from '../../commands/core/command-error.ts';
import type { Transaction } from '../../commands/core/connection.ts';
import type { StrongTransactions } from '../../commands/core/context.ts';
import { WATCHED_ELSEWHERE } from '../../commands/core/errors.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import type { Server } from '../../commands/core/server.ts';
import { isOnScripts, TABLE } from '../../data/command-lookup.ts';
import type { StrongDatabase } from '../../keyspaces/database.ts';
import {
  bytesOf,
  type Caller,
  type Request,
  type RequestSource,
  type StrongRequest,
  type WatchedKey,
} from '../../keyspaces/strong-request.ts';
import { Fifo } from '../../lib/fifo.ts';
import { slotOf } from '../../redis/slots.ts';
import { COLON, MINUS, STAR } from '../../resp/ascii.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import type { ClientConnection } from './client-connection.ts';
import { writeReply } from './pending-operations.ts';
import type { ReplyQueue } from './reply-queue.ts';

/** Submits whole commands to a strong keyspace. */
export interface StrongRunner {
  submit(database: StrongDatabase, request: StrongRequest): void;
}

type StrongServer = Pick<Server, 'renames' | 'clusterEnabled' | 'membership'>;

type WriteReply = (reply: ReplyWriter, bytes: Buffer) => void;

/** One object serves the session and the keyspace. Copying it with a spread cost a seventh of the time of a `SET`. */
interface SessionRequest extends StrongRequest {
  isAfterWrite: boolean;
  readonly database: StrongDatabase;
  /** Set for a transaction after `WATCH`. It waits for all earlier replies, which carry the watched versions. */
  readonly guard: Watched | undefined;
}

/** The rest of a transaction of which the replicas run only a part. */
export interface Remainder {
  /** The number of commands in the whole transaction. */
  readonly length: number;
  /** Called once. @param replies the replicas' encoded array; undefined if `EXEC` has replied with an error or nil. */
  run(replies: Buffer | undefined): void;
}

interface Watched {
  readonly database: StrongDatabase;
  /** A WATCH adds its keys when its reply arrives, possibly while the EXEC is already waiting. */
  readonly keys: WatchedKey[];
  /** The keys in latin1, each after the index of its database. */
  readonly names: Set<string>;
  bytes: number;
  /** A `WATCH` failed, so its keys are missing. */
  hasFailed: boolean;
}

const WATCH = Buffer.from('watch');
/** Unlike `EXISTS`, it causes no `keymiss` event. It replies with an integer or nil. */
const OBJECT_REFCOUNT = [Buffer.from('object'), Buffer.from('refcount')];
const UNGUARDED = Buffer.from(
  '-EXECABORT Transaction discarded because a WATCH before it has failed: watch the keys again.\r\n',
);

/** The limit on a connection's watched keys in bytes, and the memory overhead per key. */
const MAX_WATCHED_BYTES = 128 << 20;
const WATCHED_KEY_BYTES = 100;
const TOO_MANY_WATCHED = `ERR the watched keys of a client have at most ${MAX_WATCHED_BYTES} bytes`;

/**
 * A connection's requests to strong keyspaces, executed in the order sent. A read needs no log entry unless a write is
 * in flight, and a write waits for earlier reads.
 */
export class StrongSession implements StrongTransactions {
  readonly #connection: ClientConnection;
  readonly #runner: StrongRunner;
  readonly #replies: ReplyQueue;
  readonly #source: RequestSource;
  readonly #onProgress: () => void;
  /** Requests in flight. */
  #reads = 0;
  #writes = 0;
  /** Whether the reads in flight may be stale. The two kinds have separate queues, so they do not overlap. */
  #mayBeStale = false;
  /** Requests that wait for earlier ones. */
  readonly #held = new Fifo<SessionRequest>();
  #isRunningHeld = false;
  #watched: Watched | undefined;
  readonly #server: StrongServer;
  /** As `CommandRenames.text`. */
  readonly #renames: string | undefined;
  /** Confirms the last elements delivered to the client; see `BlockingRequest.complete`. */
  #confirm: (() => void) | undefined;

  constructor(
    connection: ClientConnection,
    runner: StrongRunner,
    replies: ReplyQueue,
    source: RequestSource,
    onProgress: () => void,
    server: StrongServer,
  ) {
    this.#connection = connection;
    this.#runner = runner;
    this.#server = server;
    this.#renames = server.renames?.text;
    this.#replies = replies;
    this.#source = source;
    this.#onProgress = onProgress;
  }

  /** Whether a request other than a blocking command has no reply yet. */
  get hasInFlight(): boolean {
    return this.#reads + this.#writes > 0;
  }

  get isWatching(): boolean {
    return this.#watched !== undefined;
  }

  /** Runs one command on keys. */
  run(args: readonly Buffer[], command: RegisteredCommand): void {
    const { protocol, selection } = this.#connection;
    const timeoutMs = command.blocking && timeoutIn(args, command.blocking);
    if (timeoutMs !== undefined) return this.#block(args, command, timeoutMs);
    const isScript = command.definition.scope === 'scripts';
    const caller = this.#callerOf(isScript, isScript);
    const request = { protocol, isRead: !command.isWrite, commands: [args], watched: undefined, caller, selection };
    this.#submit(request, command.mayGrow, writeReply);
  }

  /** @param hasCommands whether the request contains nested commands, whose permissions only the replicas can check. */
  #callerOf(hasCommands: boolean, hasScripts = false): Caller | undefined {
    const { user, tracking } = this.#connection;
    const renames = hasScripts && !this.#connection.isLoader ? this.#renames : undefined;
    if (renames === undefined && !tracking?.isNoLoop && (!hasCommands || user.rules.permissions.isUnrestricted))
      return undefined;
    const { id, db } = this.#connection;
    return { clientId: id, db, user: user.name, permissions: user.rules.permissions.text, renames };
  }

  /** Runs a blocking command. The connection has no other request in flight, and starts none until it returns. */
  #block(args: readonly Buffer[], command: RegisteredCommand, timeoutMs: number): void {
    const connection = this.#connection;
    const { protocol, strong, selection } = connection;
    if (connection.hasEndedInput) return connection.closeAfterReply();
    const pending = this.#replies.defer(false, 0);
    let hasEnded = false;
    const complete = (bytes: Buffer, confirm?: () => void): void => {
      hasEnded = true;
      this.#confirm = confirm;
      connection.blocked = undefined;
      pending.fill(reply => writeReply(reply, bytes));
      this.#onProgress();
    };
    const request = {
      protocol,
      selection,
      args,
      blocking: command.blocking!,
      timeoutMs,
      isRead: !command.isWrite,
      mayGrow: command.mayGrow,
      complete,
    };
    const blocked = strong!.commands.wait(request);
    if (!hasEnded) connection.blocked = blocked;
  }

  /** Called when the client sends data, which shows that it has received the previously delivered elements. */
  onInput(): void {
    this.#confirm?.();
    this.#confirm = undefined;
  }

  /** Called when the client disconnects. */
  close(): void {
    // If this node closed the connection, it may be about to exit, and the client has confirmed nothing.
    if (!this.#connection.isClosing) this.onInput();
    this.#connection.blocked?.abandon();
  }

  /** With a `remainder`, a successful reply is only the header of the array. */
  transact(
    { commands, isRead, mayGrow }: Pick<Transaction, 'isRead' | 'mayGrow'> & Pick<Request, 'commands'>,
    remainder?: Remainder,
  ): void {
    const { protocol, strong: database, selection } = this.#connection;
    const watched = this.#watched;
    this.#watched = undefined;
    if (watched !== undefined && watched.database !== database) {
      this.#replies.current.error(WATCHED_ELSEWHERE);
      return remainder?.run(undefined);
    }
    const request = {
      protocol,
      isRead,
      commands,
      watched: watched?.keys ?? [],
      caller: this.#callerOf(true, this.#renames !== undefined && isOnScripts({ commands })),
      selection,
    };
    if (remainder === undefined) return this.#submit(request, mayGrow, writeReply, watched);
    const write: WriteReply = (reply, bytes) =>
      isArray(bytes) ? reply.array(remainder.length) : writeReply(reply, bytes);
    this.#submit(request, mayGrow, write, watched, remainder);
  }

  watch(keys: readonly Buffer[]): void {
    const database = this.#connection.strong!;
    this.#watched ??= { database, keys: [], names: new Set(), bytes: 0, hasFailed: false };
    const watched = this.#watched;
    if (watched.database !== database) {
      watched.hasFailed = true;
      return this.#replies.current.error(WATCHED_ELSEWHERE);
    }
    const { selection } = this.#connection;
    const dbIndex = selection?.dbIndex ?? 0;
    const request: Request = { protocol: 2, isRead: true, commands: [[WATCH, ...keys]], watched: undefined, selection };
    const write: WriteReply = (reply, bytes) => {
      const isError = bytes[0] === MINUS;
      watched.hasFailed ||= isError || watched.bytes >= MAX_WATCHED_BYTES;
      if (isError) return writeReply(reply, bytes);
      if (watched.bytes >= MAX_WATCHED_BYTES) return reply.error(TOO_MANY_WATCHED);
      for (const [i, version] of versionsIn(bytes).entries()) addTo(watched, dbIndex, keys[i]!, version);
      reply.ok();
    };
    this.#submit(request, false, write);
  }

  /** As in `CommandContext`. */
  exists(key: Buffer, done: (result: boolean | string) => void): void {
    const { strong, selection } = this.#connection;
    this.#runner.submit(strong!, {
      protocol: 2,
      isRead: true,
      commands: [[...OBJECT_REFCOUNT, key]],
      watched: undefined,
      selection,
      source: this.#source,
      isAfterWrite: false,
      mayGrow: false,
      complete: bytes => done(bytes[0] === MINUS ? bytes.toString('latin1', 1, bytes.length - 2) : bytes[0] === COLON),
    });
  }

  /** @returns whether keys were watched. */
  unwatch(): boolean {
    const wasWatching = this.isWatching;
    this.#watched = undefined;
    return wasWatching;
  }

  #submit(request: Request, mayGrow: boolean, write: WriteReply, guard?: Watched, remainder?: Remainder): void {
    const { protocol, isRead, commands, watched, caller, selection } = request;
    const pending = this.#replies.defer(true, bytesOf(request));
    const complete = (bytes: Buffer): void => {
      this.#count(own, -1);
      pending.fillWith(write, bytes);
      remainder?.run(isArray(bytes) ? bytes : undefined);
      this.#runHeld();
      this.#onProgress();
    };
    const database = this.#connection.strong!;
    const own: SessionRequest = {
      protocol,
      isRead,
      commands,
      watched,
      caller,
      selection,
      source: this.#source,
      isAfterWrite: false,
      // A read that is older than the WATCH before it would let the transaction overwrite a change.
      mayBeStale: this.#connection.isReadOnly && !this.isWatching && guard === undefined && !this.#isMasterFor(request),
      mayGrow,
      complete,
      database,
      guard,
    };
    this.#held.put(own);
    this.#runHeld();
  }

  /** Some cluster clients send `READONLY` on every connection, and expect current data from a slot's master. */
  #isMasterFor({ commands }: Request): boolean {
    const { clusterEnabled, membership } = this.#server;
    const isMasterOf = (key: Buffer): boolean => membership.isMasterOf(this.#connection.db, slotOf(key));
    return (
      clusterEnabled &&
      commands.some(args =>
        TABLE.lookupCall(args)
          ?.keyIndexes(args)
          .some(i => isMasterOf(args[i]!)),
      )
    );
  }

  #runHeld(): void {
    // A rejected request completes synchronously, and thousands in a row would overflow the stack.
    if (this.#isRunningHeld) return;
    this.#isRunningHeld = true;
    try {
      for (let held = this.#held.peek(); held !== undefined && !this.#mustWait(held); held = this.#held.peek()) {
        this.#held.drop();
        this.#run(held);
      }
    } finally {
      this.#isRunningHeld = false;
    }
  }

  #mustWait({ isRead, mayBeStale, guard }: SessionRequest): boolean {
    if (guard !== undefined) return this.hasInFlight;
    return this.#reads > 0 && (!isRead || mayBeStale !== this.#mayBeStale);
  }

  #run(request: SessionRequest): void {
    request.isAfterWrite = this.#writes > 0;
    this.#mayBeStale = request.mayBeStale === true;
    this.#count(request, 1);
    if (request.guard?.hasFailed) request.complete(UNGUARDED);
    else this.#runner.submit(request.database, request);
  }

  #count({ isRead, isAfterWrite }: SessionRequest, change: 1 | -1): void {
    if (isRead && !isAfterWrite) this.#reads += change;
    else this.#writes += change;
  }
}

/** Whether the reply is an array, and not an error or nil. */
function isArray(reply: Buffer): boolean {
  return reply[0] === STAR && reply[1] !== MINUS;
}

/** Returns undefined if the command does not block, or has an invalid argument, which its handler then reports. */
function timeoutIn(args: readonly Buffer[], blocking: Blocking): number | undefined {
  try {
    blocking.awaited(args);
    return blocking.timeoutMsOf(args);
  } catch (error) {
    if (error instanceof CommandError) return undefined;
    throw error;
  }
}

/** An already watched key keeps its version. */
function addTo(watched: Watched, dbIndex: number, key: Buffer, version: number): void {
  const name = `${dbIndex}:${key.toString('latin1')}`;
  if (watched.names.has(name)) return;
  watched.names.add(name);
  watched.keys.push({ dbIndex, key: Buffer.from(key), version });
  watched.bytes += key.length + WATCHED_KEY_BYTES;
}

/** Parses an encoded array of integers. */
function versionsIn(bytes: Buffer): readonly number[] {
  return bytes.toString('latin1').split('\r\n:').slice(1).map(Number.parseFloat);
}
