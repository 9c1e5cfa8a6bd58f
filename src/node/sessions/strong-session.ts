import type { Blocking } from '../../commands/core/blocking.ts';
import type { Caller } from '../../commands/core/caller.ts';
import type { StrongTransactions } from '../../commands/core/context.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { isOnScripts, knownCommand } from '../../commands/execution/command-lookup.ts';
import type { Transaction } from '../../commands/ports/connection.ts';
import type { Server } from '../../commands/ports/server.ts';
import { WATCHED_ELSEWHERE } from '../../commands/syntax/errors.ts';
import type { QueuedTransaction } from '../../commands/transactions/multi-exec.ts';
import type { StrongDatabase } from '../../engine/database.ts';
import {
  ABANDONED,
  argumentsIn,
  bytesOf,
  type ClientQueue,
  lengthOf,
  type RequestSource,
  type SearchCall,
  type StrongCommands,
  type WatchedKey,
} from '../../engine-host/strong-request.ts';
import type { WorkingMemory } from '../../lib/working-memory.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import {
  elementsIn,
  errorIn,
  integerIn,
  isArrayReply,
  isErrorReply,
  isIntegerReply,
  writeReply,
} from '../../protocol/resp/encoded-reply.ts';
import { withSettings } from '../../search/query-settings.ts';
import { internalRequest } from '../../strong/machine/requests/internal-request.ts';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { CommandLatency } from '../connection/command-latencies.ts';
import type { ReplyQueue } from '../connection/reply-queue.ts';
import { ClientRequest, type Remainder, type RequestOwner } from './client-request.ts';
import { HeldArguments } from './held-arguments.ts';
import { IndexWait } from './index-wait.ts';

type StrongServer = Pick<Server, 'renames' | 'clusterEnabled' | 'clusterView' | 'membership' | 'setting' | 'wallMs'>;

interface Watched {
  readonly database: StrongDatabase;
  /** A WATCH adds its keys when its reply arrives, which EXEC waits for. */
  readonly keys: WatchedKey[];
  /** The keys in latin1, each after the index of its database. */
  readonly names: Set<string>;
  bytes: number;
  readonly held: HeldArguments;
  /** A `WATCH` failed, so its keys are missing. */
  hasFailed: boolean;
}

/** A run is a connection's turn in the queue, so it is short. */
const MAX_RUN_COMMANDS = 32;
const MAX_RUN_BYTES = 16 << 10;

const WATCH = Buffer.from('watch');
/** Unlike `EXISTS`, it causes no `keymiss` event. It replies with an integer or nil. */
const OBJECT_REFCOUNT = [Buffer.from('object'), Buffer.from('refcount')];
const UNGUARDED = 'EXECABORT Transaction discarded because a WATCH before it has failed: watch the keys again.';

/**
 * A client that has closed its side may still read replies, as `nc` does. If its search takes longer than this, it has
 * probably given up. The search would then delay others, and a transaction's late writes would replace newer ones.
 */
const HALF_CLOSED_WAIT_MS = 1_000;

/** The limit on a connection's watched keys in bytes, and the memory overhead per key. */
const MAX_WATCHED_BYTES = 128 << 20;
const WATCHED_KEY_BYTES = 100;
const TOO_MANY_WATCHED = `ERR the watched keys of a client have at most ${MAX_WATCHED_BYTES} bytes`;

/** The objects of a watched key. */
const WATCHED_HEAP_BYTES = 300;
const NO_MEMORY_TO_WATCH =
  'OOM this node has no working memory left to watch these keys: watch fewer, or give it more memory';

/** Turns a connection's commands in strong keyspaces into requests. */
export class StrongSession implements StrongTransactions, RequestOwner {
  readonly replies: ReplyQueue;
  readonly #source: RequestSource;
  readonly #connection: ClientConnection;
  readonly #onProgress: () => void;
  /** The commands and transactions without a reply. */
  #inFlight = 0;
  readonly #queues = new Map<StrongCommands, ClientQueue>();
  /** The entry of `#queues` that was used last. */
  #lastKeyspace: StrongCommands | undefined;
  #lastQueue: ClientQueue | undefined;
  /** The last command until it is submitted. Others may join it, and make it a run. */
  #open: ClientRequest | undefined;
  #watched: Watched | undefined;
  #indexWait: IndexWait | undefined;
  readonly #server: StrongServer;
  readonly #memory: WorkingMemory;
  /** As `CommandRenames.text`. */
  readonly #renames: string | undefined;
  /** Confirms the last elements delivered to the client; see `BlockingRequest.complete`. */
  #confirm: (() => void) | undefined;

  constructor(
    connection: ClientConnection,
    replies: ReplyQueue,
    source: RequestSource,
    onProgress: () => void,
    server: StrongServer,
    memory: WorkingMemory,
  ) {
    this.#memory = memory;
    this.#connection = connection;
    this.#server = server;
    this.#renames = server.renames?.text;
    this.replies = replies;
    this.#source = source;
    this.#onProgress = onProgress;
  }

  /** Whether a request other than a blocking command has no reply yet. */
  get hasInFlight(): boolean {
    return this.#inFlight > 0;
  }

  get isAwaitingIndexes(): boolean {
    return this.#indexWait?.isOver === false;
  }

  get isWatching(): boolean {
    return this.#watched !== undefined;
  }

  /** Whether a run has yet to be submitted, and has space for another command. */
  get hasOpenRun(): boolean {
    return this.#open !== undefined && this.#open.commands.length < MAX_RUN_COMMANDS;
  }

  /** Starts a command or script. If others may `join` it, it waits for `submitOpenRun`. */
  run(args: readonly Buffer[], command: RegisteredCommand): void {
    if (command.isOnIndexes) return this.#search(args, command);
    const timeoutMs = command.blocking && timeoutIn(args, command.blocking);
    if (timeoutMs !== undefined) return this.#block(args, command, timeoutMs);
    const request = new ClientRequest(this, [args], [command], command);
    request.caller = command.isOnScripts ? this.#callerOfScript(args, command) : this.#callerOf(false);
    request.mayBeStale = request.isRead && this.#mayBeStale(args);
    this.#begin(request);
    if (!command.joinsRuns) return this.#queue.submit(request);
    request.mayShare = command.isWrite && command.hasOneKey && !request.caller && request.deadlineMs === undefined;
    this.#open = request;
  }

  /**
   * Adds the connection's next command to the open run, if it fits there. A write cannot join a run of reads: they would
   * then need a log entry, and fail if it failed.
   */
  join(args: readonly Buffer[], command: RegisteredCommand, latency: CommandLatency): boolean {
    const run = this.#open!;
    if (command.isOnScripts !== run.resolved[0]!.isOnScripts) return false;
    // Scripts share their caller, which depends on their keys if clients are redirected.
    if (command.isOnScripts && (command.isWrite === run.isRead || this.#server.clusterView.mayRedirect)) return false;
    if (run.isRead && (command.isWrite || run.mayBeStale !== this.#mayBeStale(args))) return false;
    if (!this.replies.extend(run.pending, { args, latency }, MAX_RUN_BYTES)) return false;
    run.add(args, command);
    this.#inFlight++;
    return true;
  }

  submitOpenRun(): void {
    const run = this.#open;
    this.#open = undefined;
    if (run !== undefined) this.#queue.submit(run);
  }

  #begin(request: ClientRequest): ClientRequest {
    request.selection = this.#connection.selected.selection;
    if (!request.isRead) request.deadlineMs = this.#connection.selected.deadlineMs;
    request.pending = this.replies.defer(true, bytesOf(request), argumentsIn(request));
    this.#inFlight++;
    return request;
  }

  completed(request: ClientRequest, reply: Buffer): void {
    this.#inFlight -= lengthOf(request);
    this.replies.fill(request.pending, request.write, reply);
    request.remainder?.run(isArrayReply(reply) ? reply : undefined);
    this.#onProgress();
  }

  /** The connection's queue in the selected keyspace. */
  get #queue(): ClientQueue {
    const { commands } = this.#connection.selected.strong!;
    if (commands !== this.#lastKeyspace) this.#lastQueue = this.#queues.getOrInsertComputed(commands, this.#openQueue);
    this.#lastKeyspace = commands;
    return this.#lastQueue!;
  }

  readonly #openQueue = (commands: StrongCommands): ClientQueue => commands.openQueue(this.#source);

  #callerOfScript(args: readonly Buffer[], command: RegisteredCommand): Caller | undefined {
    const { clusterView } = this.#server;
    const isKeyless = clusterView.mayRedirect && command.keyIndexes(args).length === 0;
    const endpoint = isKeyless ? clusterView.endpointOf(this.#connection) : undefined;
    if (endpoint === undefined) return this.#callerOf(true, true);
    const isOnlyMaster = clusterView.endpoints().every(each => each === endpoint || each.master !== undefined);
    if (isOnlyMaster && this.#connection.selected.strong!.commands.shardCount === 1) return this.#callerOf(true, true);
    return { ...this.#callerOf(true, true, endpoint.shards)!, isOnReplica: endpoint.master !== undefined };
  }

  /** @param hasCommands whether the request contains nested commands, whose permissions only the replicas can check. */
  #callerOf(hasCommands: boolean, hasScripts = false, shards?: Caller['shards']): Caller | undefined {
    const { user, tracking } = this.#connection;
    const renames = hasScripts && !this.#connection.isLoader ? this.#renames : undefined;
    if (
      renames === undefined &&
      shards === undefined &&
      !tracking?.isNoLoop &&
      (!hasCommands || user.rules.permissions.isUnrestricted)
    )
      return undefined;
    const { id, db } = this.#connection;
    return { clientId: id, db, user: user.name, permissions: user.rules.permissionsText, renames, shards };
  }

  #search(args: readonly Buffer[], { name, mayGrow }: RegisteredCommand): void {
    const pending = this.replies.defer();
    this.#inFlight++;
    this.#connection.selected.strong!.commands.searches.start({
      ...this.#searchClient(),
      args: withSettings(args, name, this.#server.setting),
      mayGrow,
      complete: reply => {
        this.#inFlight--;
        this.replies.fill(pending, writeReply, reply);
        this.#onProgress();
      },
    });
  }

  #searchClient(): Omit<SearchCall, 'args' | 'complete'> {
    const connection = this.#connection;
    const { selection } = connection.selected;
    const queue = this.#queue;
    const untilMs = this.#server.wallMs() + HALF_CLOSED_WAIT_MS;
    return {
      protocol: connection.protocol,
      selection,
      mayGrow: false,
      caller: this.#callerOf(true),
      user: connection.user.name,
      submit: request => queue.submit(request),
      isAbandoned: () =>
        connection.isClosing || connection.isClosed || (connection.hasEndedInput && this.#server.wallMs() > untilMs),
    };
  }

  /** Runs a blocking command. It `isBarrier`, so the connection has no other request in flight until it returns. */
  #block(args: readonly Buffer[], command: RegisteredCommand, timeoutMs: number): void {
    const connection = this.#connection;
    const { protocol } = connection;
    const { strong, selection, deadlineMs } = connection.selected;
    if (connection.hasEndedInput) return connection.closeAfterReply();
    const pending = this.replies.defer(false, 0, 0);
    let hasEnded = false;
    const complete = (bytes: Buffer, confirm?: () => void): void => {
      hasEnded = true;
      this.#confirm = confirm;
      connection.blocked = undefined;
      pending.fill(reply => writeReply(reply, bytes));
      this.#onProgress();
    };
    const { blocking, isWrite, mayGrow } = command;
    const request = { protocol, selection, args, blocking: blocking!, timeoutMs, isRead: !isWrite, mayGrow, complete };
    const blocked = strong!.commands.blocked.wait({ ...request, deadlineMs: isWrite ? deadlineMs : undefined });
    if (!hasEnded) connection.blocked = blocked;
  }

  /** Called when the client sends data, which shows that it has received the previously delivered elements. */
  onInput(): void {
    this.#confirm?.();
    this.#confirm = undefined;
  }

  /** Called when the client disconnects. */
  close(): void {
    this.unwatch();
    // If this node closed the connection, it may be about to exit, and the client has confirmed nothing.
    if (!this.#connection.isClosing) this.onInput();
    this.#connection.blocked?.abandon();
  }

  /** Submits a transaction as one request. With a `remainder`, a successful reply is only the header of the array. */
  transact({ commands, resolved, isRead, mayGrow, isOnIndexes }: QueuedTransaction, remainder?: Remainder): void {
    const watched = this.#watched;
    const waitError = this.#indexWait?.error;
    // The client's later commands would be just as late.
    if (waitError === ABANDONED) this.#connection.closeAfterReply();
    const mayIgnore =
      isRead && this.#connection.isReadOnly && waitError !== ABANDONED && !waitError?.startsWith('EXECABORT');
    const error =
      (watched && errorOfWatch(watched, this.#connection.selected.strong)) ?? (mayIgnore ? undefined : waitError);
    this.unwatch();
    if (error !== undefined) {
      this.replies.current.error(error);
      return remainder?.run(undefined);
    }
    const calls = isOnIndexes
      ? commands.map((args, i) => withSettings(args, resolved[i]!.name, this.#server.setting))
      : commands;
    const request = new ClientRequest(this, calls, resolved, { isWrite: !isRead, mayGrow });
    // Even an empty list marks the request as a transaction.
    request.watched = watched?.keys ?? [];
    request.caller = this.#callerOf(true, this.#renames !== undefined && isOnScripts(request));
    request.mayBeStale = watched === undefined && this.#connection.isReadOnly && commands.every(this.#mayBeStale, this);
    request.remainder = remainder;
    if (remainder !== undefined)
      request.write = (reply, bytes) =>
        isArrayReply(bytes) ? reply.array(remainder.length) : writeReply(reply, bytes);
    this.#queue.submit(this.#begin(request));
  }

  /** Whether `EXEC` has to wait, for a transaction that `isOnIndexes`. */
  awaitsIndexes(transaction: Transaction): boolean {
    const { strong } = this.#connection.selected;
    // A sharded keyspace refuses the transaction.
    if (strong?.commands.shardCount !== 1 || transaction.isAborted) return false;
    // A stale read must not need a leader.
    if (transaction.isRead && this.#connection.isReadOnly && strong.commands.reachableLeader === undefined)
      return false;
    this.#indexWait ??= new IndexWait(transaction, strong, this.#searchClient(), this.#onProgress);
    return this.isAwaitingIndexes;
  }

  watch(keys: readonly Buffer[]): void {
    const database = this.#connection.selected.strong!;
    this.#watched ??= {
      database,
      keys: [],
      names: new Set(),
      bytes: 0,
      held: new HeldArguments(this.#memory),
      hasFailed: false,
    };
    const watched = this.#watched;
    if (watched.database !== database) {
      watched.hasFailed = true;
      return this.replies.current.error(WATCHED_ELSEWHERE);
    }
    const dbIndex = this.#connection.selected.selection?.dbIndex ?? 0;
    const args = [WATCH, ...keys];
    const request = new ClientRequest(this, [args], [knownCommand(args)], { isWrite: false, mayGrow: false });
    request.protocol = 2;
    request.write = (reply, bytes) => {
      const isError = isErrorReply(bytes);
      watched.hasFailed ||= isError || watched.bytes >= MAX_WATCHED_BYTES;
      if (isError) return writeReply(reply, bytes);
      if (watched.bytes >= MAX_WATCHED_BYTES) return reply.error(TOO_MANY_WATCHED);
      // After UNWATCH or a failure, no transaction needs the versions.
      const isNeeded = watched === this.#watched && !watched.hasFailed;
      if (!isNeeded || elementsIn(bytes).every((version, i) => addTo(watched, dbIndex, keys[i]!, integerIn(version))))
        return reply.ok();
      watched.hasFailed = true;
      watched.keys.length = 0;
      watched.names.clear();
      reply.error(NO_MEMORY_TO_WATCH);
    };
    this.#queue.submit(this.#begin(request));
  }

  /** As in `CommandContext`. */
  exists(key: Buffer, done: (result: boolean | string) => void): void {
    const complete = (reply: Buffer): void => done(errorIn(reply) ?? isIntegerReply(reply));
    const dbIndex = this.#connection.selected.selection?.dbIndex ?? 0;
    this.#queue.submit(internalRequest('read', dbIndex, [...OBJECT_REFCOUNT, key], complete));
  }

  /** Also called whenever a transaction ends. @returns whether keys were watched. */
  unwatch(): boolean {
    const wasWatching = this.isWatching;
    this.#watched?.held.release();
    this.#watched = undefined;
    this.#indexWait = undefined;
    return wasWatching;
  }

  #mayBeStale(args: readonly Buffer[]): boolean {
    const { isReadOnly, db } = this.#connection;
    // A read that is older than the WATCH before it would let the transaction overwrite a change.
    if (!isReadOnly || this.isWatching) return false;
    // Some cluster clients send `READONLY` on every connection, and expect current data from a slot's master.
    const { clusterEnabled, clusterView, membership } = this.#server;
    // A replica of `cluster-view: redis` may have been a master a moment ago, and still be one in the client's map.
    if (clusterView.mayRedirect && clusterView.endpointOf(this.#connection) !== undefined) return false;
    const indexes = clusterEnabled ? knownCommand(args)?.keyIndexes(args) : undefined;
    return !indexes?.some(i => membership.isMasterOf(db, slotOf(args[i]!)));
  }
}

function errorOfWatch({ database, hasFailed }: Watched, selected: StrongDatabase | undefined): string | undefined {
  if (database !== selected) return WATCHED_ELSEWHERE;
  return hasFailed ? UNGUARDED : undefined;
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

/** An already watched key keeps its version. @returns false if memory is lacking. */
function addTo(watched: Watched, dbIndex: number, key: Buffer, version: number): boolean {
  const name = `${dbIndex}:${key.toString('latin1')}`;
  if (watched.names.has(name)) return true;
  if (!watched.held.tryGrow(WATCHED_HEAP_BYTES + name.length, key.length)) return false;
  watched.names.add(name);
  watched.keys.push({ dbIndex, key: Buffer.from(key), version });
  watched.bytes += key.length + WATCHED_KEY_BYTES;
  return true;
}
