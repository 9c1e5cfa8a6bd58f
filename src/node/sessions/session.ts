import { authorize } from '../../commands/acl/authorization.ts';
import { keyspaceOf } from '../../commands/connection/keyspace-of-connection.ts';
import { isKeyword } from '../../commands/core/arguments.ts';
import type { CommandFailures } from '../../commands/core/command-failures.ts';
import type { Transaction } from '../../commands/core/connection.ts';
import type { CommandContext, KeyspaceAccess } from '../../commands/core/context.ts';
import { redact } from '../../commands/core/redaction.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import type { Server } from '../../commands/core/server.ts';
import type { LatencySpikes } from '../../commands/server/latency-spikes.ts';
import type { RequestSource } from '../../keyspaces/strong-request.ts';
import type { WorkingMemory } from '../../lib/working-memory.ts';
import type { BlockPool } from '../../protocol/resp/block-pool.ts';
import { writeReply } from '../../protocol/resp/encoded-reply.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { KeyTracking } from '../feeds/key-tracking.ts';
import type { Monitors } from '../feeds/monitors.ts';
import type { PubSub } from '../pubsub/pubsub.ts';
import type { AccessTimes } from './access-times.ts';
import { ClientConnection, type ClientSocket, type InitialState } from './client-connection.ts';
import type { ClientPause } from './client-pause.ts';
import type { CommandLatencies, CommandLatency } from './command-latencies.ts';
import { HeldArguments } from './held-arguments.ts';
import type { HotKeys } from './hot-keys.ts';
import type { KeyspaceDirectory } from './observed-versions.ts';
import type { PartialReplies } from './partial-replies.ts';
import { QueuedCommands } from './queued-commands.ts';
import type { ReplyMemory } from './reply-memory.ts';
import { ReplyQueue, type ReplyTimer } from './reply-queue.ts';
import type { RequestMemory } from './request-memory.ts';
import { type KeysEnvironment, SessionKeys } from './session-keys.ts';
import { SessionSubscriptions } from './session-subscriptions.ts';
import type { SlowLog } from './slow-log.ts';
import { SplitTransaction } from './split-transaction.ts';
import { type StrongRunner, StrongSession } from './strong-session.ts';

/** The node's working memory, and the parts that its clients' traffic holds. */
export interface ClientMemory {
  readonly workingMemory: WorkingMemory;
  readonly requestMemory: RequestMemory;
  readonly replyMemory: ReplyMemory;
}

/** What all sessions of a node share. */
export interface SessionEnvironment extends KeysEnvironment, ClientMemory {
  readonly runner: KeysEnvironment['runner'] & StrongRunner;
  readonly server: Server;
  readonly keyspaces: KeyspaceDirectory;
  readonly pubsub: PubSub;
  readonly pause: ClientPause;
  readonly accessTimes: AccessTimes;
  readonly slowLog: SlowLog;
  readonly hotKeys: HotKeys;
  readonly failures: CommandFailures;
  readonly latencies: CommandLatencies;
  readonly spikes: LatencySpikes;
  readonly monitors: Monitors;
  readonly tracking: KeyTracking;
  readonly pool: BlockPool;
  /** For replies that cannot be sent yet. */
  readonly sidePool: BlockPool;
  readonly initial: InitialState;
  readonly maxPendingReplies: number;
  /** The monotonic time of the node's last tick. */
  tickedMs: number;
}

/** The limit on reply bytes buffered after a pending reply. Above it, the next command waits. */
const MAX_HELD_REPLY_BYTES = 1024 * 1024;
/** Backpressure: a transaction continues only while the client has fewer unread bytes than this. */
const MAX_UNREAD_BYTES = 1024 * 1024;

/** Requests that are queued for a strong keyspace wait while their client has this many unread bytes. */
const CONGESTED_BYTES = 32 << 20;

const NO_ARGUMENTS: readonly Buffer[] = [];

/**
 * One client connection: executes commands and writes their replies in order. It does no socket I/O.
 *
 *     execute → #begin: is it valid? must it wait? → #run → its handler, `SessionKeys` or `StrongSession`
 *        └────→ #join the run of the previous command
 */
export class Session implements CommandContext, ReplyTimer, RequestSource {
  readonly connection: ClientConnection;
  readonly keys: SessionKeys;
  readonly server: Server;
  /** The current command. Empty once all commands have replied, so that an idle connection holds no large value. */
  args = NO_ARGUMENTS;
  latency: CommandLatency | undefined;
  readonly #environment: SessionEnvironment;
  readonly #replies: ReplyQueue;
  readonly #strong: StrongSession;
  readonly #onProgress: () => void;
  /**
   * A reply written while its command executes is not reported as progress, since the caller of `execute` continues
   * anyway.
   */
  #isExecuting = false;
  /** The last command that has started. The next one may have to wait for it. */
  #last: RegisteredCommand | undefined;
  /** The commands of a transaction, until all have replied. */
  #queued: QueuedCommands | undefined;
  /** The memory of a large transaction that is being queued. */
  #held: HeldArguments | undefined;
  #isClosed = false;
  /** Whether a command has thrown. Its operations may then be counted as in flight forever. */
  #hasFailed = false;
  readonly #socket: ClientSocket;

  /**
   * @param onProgress called outside `execute` when a reply is ready or a waiting command may be able to run, and
   * whenever `resume` must be called.
   */
  constructor(environment: SessionEnvironment, socket: ClientSocket, onProgress: () => void) {
    const { clock, pool, sidePool, counters, keyspaces, initial, runner, server } = environment;
    this.#environment = environment;
    this.#onProgress = onProgress;
    this.#socket = socket;
    this.server = server;
    this.#replies = new ReplyQueue(pool, sidePool, counters, this, environment.requestMemory);
    this.connection = new ClientConnection(socket, this.#replies, keyspaces, initial, clock.monotonicMs());
    this.keys = new SessionKeys(this.connection, this.#replies, environment, onProgress);
    this.#strong = new StrongSession(
      this.connection,
      runner,
      this.#replies,
      this,
      this.#progressed,
      server,
      environment.workingMemory,
    );
  }

  readonly #progressed = (): void => {
    if (!this.#isExecuting) this.#onProgress();
  };

  get strong(): StrongSession | undefined {
    return this.connection.database?.commands && this.#strong;
  }

  get subscriptions(): SessionSubscriptions {
    this.connection.subscriptions ??= new SessionSubscriptions(
      this.#environment.pubsub,
      this.#replies,
      this.#environment.replyMemory,
      this.#progressed,
      () => this.connection.user.rules.permissions,
      (db, key) => this.server.clusterView.showsEvents(this.connection, db, key),
    );
    return this.connection.subscriptions;
  }

  get keyspace(): KeyspaceAccess {
    return keyspaceOf(this.server, this.connection, this.connection.sessionState);
  }

  get memory(): ClientMemory {
    return this.#environment;
  }

  get partialReplies(): PartialReplies {
    return this.keys.partialReplies;
  }

  get isLoader(): boolean {
    return this.connection.isLoader;
  }

  get isInExec(): boolean {
    return this.#queued !== undefined;
  }

  get reply(): ReplyWriter {
    return this.#replies.current;
  }

  /** The replies that can be sent. */
  get output(): ReplyWriter {
    return this.#replies.ready;
  }

  /** Bytes of `output`, and of the replies that wait for an earlier one. */
  get replyBytes(): number {
    return this.#replies.ready.byteLength + this.#replies.heldBytes;
  }

  /** Bytes of published messages that are not in `output` yet. */
  get unsentBytes(): number {
    const { subscriptions } = this.connection;
    return subscriptions === undefined ? 0 : subscriptions.unsentBytes;
  }

  /** Whether published messages may be sent now. They must not appear inside a transaction's reply array. */
  get maySendMessages(): boolean {
    return !this.isInTransaction;
  }

  /** Moves published messages to `output`, until it has at least `maxBytes` or there are no more. */
  sendMessages(maxBytes: number): void {
    if (this.maySendMessages) this.connection.subscriptions?.send(maxBytes);
  }

  /** Whether a reply is pending. */
  get isWaiting(): boolean {
    return this.#hasPending() || this.isInTransaction;
  }

  #hasPending(): boolean {
    return this.#replies.length > 0 || this.connection.subscriptions?.isSubscribing === true;
  }

  /** Whether a transaction's reply is incomplete. */
  get isInTransaction(): boolean {
    if (this.#queued?.allStarted && !this.#hasPending()) {
      this.#queued = undefined;
      this.#endCommand(false);
    }
    return this.#queued !== undefined;
  }

  /** Whether a transaction is paused until the client reads its replies. Call `resume` once it has. */
  get waitsForReader(): boolean {
    return this.#queued?.waitsForReader === true;
  }

  /** Whether a transaction or a command on keys is still running. Both continue after the client has disconnected. */
  get isRunning(): boolean {
    return this.isInTransaction || ((this.keys.hasInFlight || this.#strong.hasInFlight) && !this.#hasFailed);
  }

  #unreadBytes(): number {
    return this.#isClosed ? 0 : this.output.byteLength + this.#socket.unreadBytes;
  }

  get hasReplyBacklog(): boolean {
    return this.#replies.heldBytes >= this.#environment.replyMemory.backlogLimit(CONGESTED_BYTES);
  }

  get isCongested(): boolean {
    const { replyMemory } = this.#environment;
    const bytes = this.#unreadBytes();
    if (bytes > 0 && bytes >= replyMemory.backlogLimit(CONGESTED_BYTES)) return true;
    // Replies that wait for an earlier one can be read, and freed, only if that request runs.
    return replyMemory.isFull && !this.hasReplyBacklog;
  }

  /**
   * Records bytes received from the client. Uses the last tick's time instead of reading the clock, because idle time
   * is only shown in seconds.
   */
  received(bytes: number): void {
    this.#environment.counters.totalNetInputBytes += bytes;
    this.#strong.onInput();
    this.connection.lastHeardMs = Math.max(this.connection.openedMs, this.#environment.tickedMs);
  }

  /** Records bytes sent to the client. */
  sent(bytes: number): void {
    this.#environment.counters.totalNetOutputBytes += bytes;
  }

  /** Reserves the next position in the reply order. The returned function fills it. */
  defer(): (fill: (reply: ReplyWriter) => void) => void {
    const pending = this.#replies.defer();
    return fill => {
      pending.fill(fill);
      this.#progressed();
    };
  }

  /**
   * Executes a command. Returns false if it must wait, because too much is in flight, an earlier command is
   * paused, or it would overtake an operation of this connection (`SessionKeys.mustWait`, `isBarrier`). The caller then
   * retries it after `onProgress`, before any other command.
   */
  execute(args: readonly Buffer[]): boolean {
    const hasBegun = this.executePipelined(args);
    this.#isExecuting = true;
    this.flush();
    this.#isExecuting = false;
    return hasBegun;
  }

  /** Like `execute`, but the command may form a run with the next ones. Call `flush` after the last. */
  executePipelined(given: readonly Buffer[]): boolean {
    if (this.#queued !== undefined && this.isInTransaction) return false;
    const { renames } = this.#environment.server;
    const translated = renames === undefined || this.connection.isLoader ? given : renames.translate(given);
    const args = translated ?? given;
    if (this.#environment.pause.isOn && this.#isPaused(args)) return false;
    if (!(translated && this.#join(args)) && !this.#begin(args, translated === undefined)) return false;
    if (this.#queued !== undefined) this.#runQueued();
    else this.#endCommand(this.connection.tracking !== undefined && isKeyword(args[0]!, 'client'));
    return true;
  }

  /** Replies to a command that could not be decoded. @returns as `execute`. */
  reject(error: string): boolean {
    if (this.isInTransaction || this.#isBusy()) return false;
    const { transaction } = this.connection;
    if (transaction !== undefined) transaction.isAborted = true;
    this.#replies.current.error(error);
    this.#endCommand(false);
    return true;
  }

  holdForTransaction(heapBytes: number, externalBytes: number): boolean {
    this.#held ??= new HeldArguments(this.#environment.workingMemory);
    return this.#held.tryGrow(heapBytes, externalBytes);
  }

  /** Submits the commands that wait for others to join them. */
  flush(): void {
    this.#submitRun();
    this.#releaseArguments();
  }

  #submitRun(): void {
    try {
      this.#strong.flush();
    } catch (error) {
      this.#replies.failPending(this.failed(this.args, error));
    }
  }

  /** `CLIENT REPLY SKIP` and `CLIENT CACHING` apply to the next command or transaction, even if that is rejected. */
  #endCommand(isClientCommand: boolean): void {
    const { tracking, transaction } = this.connection;
    this.#replies.next();
    if (this.#held !== undefined && transaction === undefined) {
      this.#replies.whenReady(this.#held.release.bind(this.#held));
      this.#held = undefined;
    }
    if (tracking !== undefined && transaction === undefined && !isClientCommand) tracking.isNextOverridden = false;
  }

  #releaseArguments(): void {
    if (!this.#hasPending() && !this.keys.hasPaused) this.args = NO_ARGUMENTS;
  }

  exists(key: Buffer, done: (result: boolean | string) => void): void {
    (this.strong ?? this.keys).exists(key, done);
  }

  unwatch(): boolean {
    return this.#strong.unwatch();
  }

  runQueued(commands: readonly (readonly Buffer[])[]): void {
    this.#replies.current.array(commands.length);
    this.#queued = new QueuedCommands();
    this.#queued.start(commands);
  }

  runSplit({ commands, isRead, mayGrow }: Transaction): void {
    const split = new SplitTransaction(commands, this.#environment.table);
    if (split.replicated.length === 0 && !this.#strong.isWatching) return this.runQueued(commands);
    const queued = new QueuedCommands();
    const run = (replies: Buffer | undefined): void => {
      queued.start(replies === undefined ? [] : split.stepsAfter(replies));
      // Not left to `resume`, so that the transactions of this node's clients publish in commit order.
      if (!this.#isExecuting) this.#runQueued();
    };
    this.#strong.transact({ commands: split.replicated, isRead, mayGrow }, { length: commands.length, run });
    this.#queued = queued;
  }

  #runQueued(): void {
    const queued = this.#queued!;
    queued.waitsForReader = false;
    const isUnfinished = queued.run(step => {
      queued.waitsForReader = this.#unreadBytes() >= MAX_UNREAD_BYTES;
      if (queued.waitsForReader) return false;
      if (!Buffer.isBuffer(step)) return this.#begin(step);
      writeReply(this.#replies.current, step);
      return true;
    });
    if (isUnfinished) this.#onProgress();
  }

  /** Adds a valid command to the open run. The state of the connection was checked for the run's first command. */
  #join(args: readonly Buffer[]): boolean {
    const { table, latencies, maxPendingReplies } = this.#environment;
    if (!this.#strong.hasOpenRun || this.#replies.length >= maxPendingReplies || this.#replies.isSaturated)
      return false;
    // `HOTKEYS` needs the size of each reply.
    if (this.#environment.hotKeys.isActive) return false;
    const command = table.lookupValid(args, this);
    if (!command?.joinsRuns || !this.#strong.join(args, latencies.of(this.connection.firstDb, command))) return false;
    this.#record(command, args);
    if (this.connection.tracking !== undefined) this.#environment.tracking.clients.trim();
    return true;
  }

  #begin(args: readonly Buffer[], isRenamed = false): boolean {
    const { connection } = this;
    const { table, tracking } = this.#environment;
    if (this.#isBusy()) return false;
    this.args = args;
    const errorsBefore = this.errorReplies;
    const command = table.resolve(this, isRenamed);
    if (command === undefined) return isRenamed || this.#countRejected(errorsBefore);
    if (this.#wouldOvertake(command) || this.#hasBackpressure(command)) return false;
    this.#last = command;
    this.#record(command, args);
    if (command.isWrite || connection.transaction?.isRead === false) connection.willWrite();
    const isTracking = connection.tracking !== undefined;
    if (isTracking) tracking.runningId = connection.id;
    this.#run(command, args);
    tracking.runningId = 0;
    if (isTracking) tracking.clients.trim();
    return true;
  }

  /** Whether any command has to wait. */
  #isBusy(): boolean {
    const { length, isSaturated, heldBytes } = this.#replies;
    if (length >= this.#environment.maxPendingReplies || isSaturated || heldBytes >= MAX_HELD_REPLY_BYTES) return true;
    // A message is sent before its command returns, so later commands need not wait for the reply.
    return this.keys.hasPaused || (this.#last?.isBarrier === true && !this.#last.isPublication && this.#hasPending());
  }

  /** Whether the command has to wait for earlier ones. */
  #wouldOvertake(command: RegisteredCommand): boolean {
    // After a publication, all pending replies are only counts of receivers.
    if (command.isBarrier && this.#hasPending() && !(command.isPublication && this.#last?.isPublication)) return true;
    // The reply to WATCH carries the versions that the transaction needs.
    if (this.#strong.isWatching && this.#strong.hasInFlight && command.fullName === 'exec') return true;
    if (!this.keys.hasInFlight) return false;
    if (this.#hasFailed) return this.#replies.length > 0;
    if (this.keys.isSaturated || command.definition.waitsForAll === true) return true;
    return command.keyIndexes(this.args).some(index => this.keys.mustWait(this.args[index]!));
  }

  /** Whether the command has to wait for its keyspace, for eviction, or for published messages to be sent. */
  #hasBackpressure(command: RegisteredCommand): boolean {
    const { pubsub } = this.#environment;
    if (command.usesKeyspace && this.connection.keyed?.delaysCommand?.(this.#onProgress)) return true;
    if (command.mayGrow && this.connection.database?.eviction?.delaysWrite?.(this.#onProgress)) return true;
    if (!pubsub.hasBacklog || !(command.isPublication || command.isOnScripts || command.fullName === 'exec'))
      return false;
    pubsub.afterBacklog(this.#onProgress);
    return true;
  }

  /** Reports a command to the statistics, `MONITOR` and client tracking. */
  #record(command: RegisteredCommand, args: readonly Buffer[]): void {
    const { connection } = this;
    const { accessTimes, counters, monitors, table, tracking } = this.#environment;
    const { transaction, noTouch } = connection;
    counters.totalCommandsProcessed++;
    connection.lastCommand = command.fullName;
    accessTimes.record(command, args, noTouch);
    if (transaction === undefined && !monitors.isOn && connection.tracking === undefined) return;
    // The replicas of a strong keyspace execute a transaction's commands together, at its EXEC.
    const queued = command.fullName === 'exec' && transaction?.isAborted === false ? transaction.commands : [];
    if (transaction?.isAtomic) for (const call of queued) accessTimes.record(table.lookupCall(call)!, call, noTouch);
    if (monitors.isOn && !this.isInExec)
      for (const call of [...queued, args])
        monitors.show(connection.db, connection.address, table.lookupCall(call)!, call);
    if (connection.tracking !== undefined)
      for (const call of transaction?.isAtomic ? queued : [args])
        tracking.clients.willRun(connection, table.lookupCall(call)!, call);
  }

  /** Counts the current command as rejected, unless a transaction has queued it. */
  #countRejected(errorsBefore: number): true {
    const { table, latencies } = this.#environment;
    const command = this.errorReplies > errorsBefore ? table.lookupCall(this.args) : undefined;
    if (command !== undefined) latencies.of(this.connection.db, command).rejectedCalls++;
    return true;
  }

  get errorReplies(): number {
    return this.#environment.counters.totalErrorReplies;
  }

  /** Runs the action once the replies to all commands so far can be sent. Does not wait for a blocking command. */
  whenReplied(action: () => void): void {
    if (this.connection.blocked === undefined) this.#replies.whenReady(action);
    else action();
  }

  #run(command: RegisteredCommand, args: readonly Buffer[]): void {
    const { clock, hotKeys, latencies, slowLog, spikes } = this.#environment;
    const latency = latencies.of(this.connection.firstDb, command);
    this.#isExecuting = true;
    this.#submitRun();
    // CONFIG SET may lower the threshold so far that it counts as slow itself.
    const isTimed =
      latencies.takesSample() || slowLog.timesAll || spikes.thresholdMs > 0 || hotKeys.isActive || command.isAdmin;
    const sinceMs = isTimed ? clock.monotonicMs() : 0;
    this.latency = latency;
    this.#replies.markCurrent();
    const errorsBefore = this.errorReplies;
    try {
      if (command.isReplicated && this.strong !== undefined) this.#strong.run(args, command);
      else if (command.isOnFields) this.keys.call(args, command);
      else command.run(this);
    } catch (error) {
      this.#replies.failCurrent(this.failed(args, error));
    } finally {
      this.#isExecuting = false;
    }
    const { deferral } = this.#replies;
    if (deferral === undefined && this.errorReplies > errorsBefore) latency.failedCalls++;
    if (deferral === 'timed') return;
    if (!isTimed) return latency.add(latency.sampleMs);
    latency.sampleMs = clock.monotonicMs() - sinceMs;
    this.answered(args, latency, latency.sampleMs, deferral === undefined ? this.#replies.currentBytes : 0);
  }

  /** Handles a command that threw. The session's state is unknown, so the error is its last reply. */
  failed(args: readonly Buffer[], error: unknown): string {
    this.#hasFailed = true;
    this.connection.closeAfterReply();
    return this.#environment.failures.report(args, error);
  }

  monotonicMs(): number {
    return this.#environment.clock.monotonicMs();
  }

  /** Records a completed command's latency, also in `SLOWLOG` if it was slow. */
  answered(args: readonly Buffer[], latency: CommandLatency, ms: number, replyBytes: number): void {
    const { clock, hotKeys, slowLog, spikes } = this.#environment;
    const { command } = latency;
    latency.add(ms);
    if (hotKeys.isActive) hotKeys.record(this.connection.db, command, args, ms, replyBytes);
    if (spikes.thresholdMs > 0) spikes.add(command.has('fast') ? 'fast-command' : 'command', ms, clock.wallMs());
    // An EXEC's commands are logged instead of it, except in a strong keyspace, which runs them as one.
    if (slowLog.isSlow(ms) && (!command.has('skip_slowlog') || this.strong !== undefined))
      slowLog.add(redact(command.fullName, args), ms, clock.wallMs(), this.connection);
  }

  #isPaused(args: readonly Buffer[]): boolean {
    const command = this.#environment.table.lookupCall(args);
    return command !== undefined && this.#environment.pause.holds(command, this.connection.transaction);
  }

  /** Called when `CLIENT PAUSE` ends, so that a held command can run. */
  endPause(): void {
    this.#progressed();
  }

  /** Whether the client has disconnected or been killed. The socket can then close even with replies pending. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * Called on the client's FIN. Its commands still run, up to a blocking one. As in Redis, that closes the connection,
   * because an element delivered to a vanished client would be lost.
   */
  endInput(): void {
    const { connection } = this;
    connection.hasEndedInput = true;
    if (connection.blocked === undefined) return;
    connection.closeAfterReply();
    connection.blocked.abandon();
  }

  /** For a graceful shutdown: pending commands still reply, a blocked one is cancelled, and no new ones run. */
  drain(): void {
    this.connection.closeAfterReply();
    this.connection.blocked?.cancel();
  }

  /** Called when the client disconnects. */
  close(): void {
    this.#isClosed = true;
    this.#environment.monitors.end(this.connection);
    this.#environment.tracking.end(this.connection);
    this.connection.subscriptions?.close();
    this.#strong.close();
    this.keys.partialReplies.close();
    this.#held?.release();
    // A transaction that has started runs to completion.
    if (this.#queued !== undefined) this.#onProgress();
  }

  /** Replies to a malformed request with an error, then closes the connection. */
  fail(error: string): void {
    this.#replies.current.error(error);
    this.connection.closeAfterReply();
  }

  /** Called after `close`, when another client has killed this one. */
  disconnect(): void {
    this.connection.closeAfterReply();
    this.#onProgress();
  }

  /** Unblocks the client with an error if the user may no longer run its blocking command. */
  checkBlockedCommand(): void {
    const error = this.connection.blocked && authorize(this, this.latency!.command, this.args);
    if (error !== undefined) this.connection.blocked!.unblock(error);
  }

  /** Disconnects the client. If its own command caused this, it gets the reply first. */
  kick(): void {
    if (this.#isExecuting) this.connection.closeAfterReply();
    else this.server.disconnect(this.connection);
  }

  /** Runs a slice of a long command in a later event-loop iteration. */
  runLater(slice: () => void): void {
    this.keys.pause(slice);
  }

  /** Resumes a time-sliced command. Call this once in the event-loop iteration after `onProgress`. */
  resume(): void {
    try {
      this.keys.resume();
    } catch (error) {
      this.#replies.failPending(this.failed(this.args, error));
    }
    if (this.#queued !== undefined) this.#runQueued();
    this.#releaseArguments();
    if (!this.#isClosed) return;
    this.output.takeSegments();
    this.output.recycle();
  }
}
