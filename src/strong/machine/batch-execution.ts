import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { commandsOf, isOnScripts } from '../../commands/execution/command-lookup.ts';
import type { NodeHost } from '../../engine-host/engine-host.ts';
import { isRun, isTransaction, type Request } from '../../engine-host/strong-request.ts';
import { assert } from '../../lib/assert.ts';
import { isSizeLimitError } from '../../lib/size-limit-error.ts';
import type { Steps } from '../../lib/steps.ts';
import { errorReply } from '../../protocol/resp/encoded-reply.ts';
import { OUT_OF_MEMORY, PAST_DEADLINE } from '../../storage/operations/outcome.ts';
import type { SharedState } from '../../types/dataset/shared-state.ts';
import { BatchPrefetcher } from './batch-prefetcher.ts';
import { type BatchMode, type CommandRunner, mayGrow } from './command-runner.ts';
import { EntryBudget } from './entry-budget.ts';
import { joinReplies } from './requests/join-replies.ts';
import { ReplyEnds } from './requests/run-reply.ts';
import { isScriptRun, scriptOf } from './requests/script-run.ts';
import { NOT_SERVED } from './shards/shard-state.ts';
import { TransactionProgress } from './transaction-progress.ts';

/** Undefined for an internal command. */
type Command = RegisteredCommand | undefined;

/** Reads of more keys or elements go through the log, where they can be time-sliced. */
export const MAX_LOCAL_READ = 10_000;

const NO_COMMAND: readonly Buffer[] = [];

/**
 * Runs the requests of one batch at a time on a replica, until the batch has spent its `EntryBudget`.
 *
 *     batch     begin · each request · publish the events of change feeds · end
 *     request   admit · each command · charge
 *     command   publish the events that it could read · prefetch · call · charge · free what it has replaced
 */
export class BatchExecution {
  /** The command that is running, or has thrown. Empty if there is none. */
  currentCommand = NO_COMMAND;
  readonly #runner: CommandRunner;
  readonly #shared: SharedState;
  readonly #host: Pick<NodeHost, 'commandFailed'>;
  readonly #budget: EntryBudget;
  /** The current command: whether it counts as a read, and the state at its start. */
  readonly #start = { isReadOnly: false, replyBytes: 0, changes: 0, db: 0 };

  constructor(runner: CommandRunner, host: Pick<NodeHost, 'commandFailed'>) {
    this.#runner = runner;
    this.#shared = runner.shared;
    this.#host = host;
    this.#budget = new EntryBudget(runner);
  }

  /** @returns the steps that join the replies. Other batches may run between them. */
  *run(requests: readonly Request[], mode: BatchMode): Steps<Steps<readonly Buffer[]>> {
    const { reply, feeds } = this.#runner;
    const prefetcher = this.#beginBatch(requests, mode);
    const ends = mode.isReplying ? new ReplyEnds(reply) : undefined;
    // Indexes, because V8 allocates an iterator for each `for…of` in a generator.
    for (let r = 0; r < requests.length; r++) {
      const request = requests[r]!;
      const hasTurn = this.#hasTurn(r);
      const refusal = hasTurn ? this.#admit(request) : undefined;
      ends?.beginRequest(request);
      if (hasTurn && refusal === undefined) {
        yield* isTransaction(request)
          ? this.#runTransaction(request, r, prefetcher)
          : this.#runCommands(request, r, prefetcher, ends);
        this.#budget.chargeRequest(request, r);
      }
      ends?.endRequest(refusal);
    }
    if (feeds.recorder.pendingBytes > 0) yield* this.#runner.publishEvents();
    this.#endBatch();
    return joinReplies(reply, ends?.offsets ?? []);
  }

  /** @returns undefined if there is only one command or transaction. */
  #beginBatch(requests: readonly Request[], mode: BatchMode): BatchPrefetcher | undefined {
    const runner = this.#runner;
    assert(this.currentCommand === NO_COMMAND, 'Cannot run a batch: a command of the last one has not ended');
    assert(
      runner.reply.byteLength === 0,
      'Cannot run a batch: the last one has left replies, which other clients would get',
    );
    const isAlone = requests.length === 1 && !isRun(requests[0]!);
    runner.beginBatch(mode);
    this.#budget.beginBatch(requests, isAlone);
    return isAlone ? undefined : new BatchPrefetcher(requests);
  }

  #endBatch(): void {
    const { executor, execution, slots, feeds } = this.#runner;
    assert(!executor.isRunning && !execution.isPaused, 'Cannot end a batch: a command or script is unfinished');
    assert(feeds.recorder.pendingBytes === 0, 'Cannot end a batch: clients would see changes without their events');
    executor.keys.endRequest();
    slots.endBatch();
  }

  /** Gives up a batch that has thrown or yielded. Its changes so far remain. */
  abandon(): void {
    this.currentCommand = NO_COMMAND;
    this.#runner.abandon(0);
  }

  /** Whether the request at this position may start its next command. */
  #hasTurn(position: number): boolean {
    return !this.#budget.isSpentAt(position) && !this.#runner.slots.endsBatch;
  }

  /** Admits the request. @returns the reply if it is late, or this shard does not serve its slots. */
  #admit(request: Request): Buffer | undefined {
    const { slots, shard } = this.#runner;
    if (request.deadlineMs !== undefined && this.#isAfter(request.deadlineMs)) return errorReply(PAST_DEADLINE.error);
    if (!slots.admits(request)) return NOT_SERVED;
    if (slots.changesSharedScripts) shard.markScriptsChanged();
    return undefined;
  }

  #isAfter(unixMs: number): boolean {
    const { ms, offsetMs } = this.#shared.context.time;
    return ms + offsetMs > unixMs;
  }

  // Requests

  /** Runs one command, or those of a run. */
  *#runCommands(
    request: Request,
    position: number,
    prefetcher: BatchPrefetcher | undefined,
    ends: ReplyEnds | undefined,
  ): Steps<void> {
    const { reply, mode, feeds } = this.#runner;
    const { commands } = request;
    const resolved = commandsOf(request);
    // What the runner is set up for, if the next command can share that.
    let setUp: 'none' | 'read' | 'write' = 'none';
    const areScripts = commands.length > 1 && isScriptRun(request);
    if (!areScripts) this.#runner.checkMemory(request);
    for (let c = 0; c < commands.length && this.#hasTurn(position); c++) {
      const command = resolved[c];
      if (feeds.recorder.pendingBytes > 0 && feeds.areDueBefore(command, commands[c]!)) {
        setUp = 'none';
        yield* this.#runner.publishEvents();
      }
      if (areScripts) this.#beginScript(scriptOf(request, c));
      const isReadOnly = commands.length === 1 ? request.isRead : !command!.isWrite;
      prefetcher?.advance(this.#runner.databases, request);
      this.#budget.chargeRead(request, command, commands[c]!);
      // Other replicas skip reads, except scripts: these count towards the budget, and may be new to the cache.
      if (isReadOnly && !mode.isReplying && !command?.isOnScripts) continue;
      const replyStart = reply.byteLength;
      const needed = isReadOnly ? 'read' : 'write';
      if (setUp === needed) this.#runner.continueRun(position, c);
      else this.#runner.beginRequest(request, isReadOnly, position, c);
      const rest = this.#call(command, commands[c]!, isReadOnly);
      setUp = areScripts || rest !== undefined ? 'none' : needed;
      if (rest !== undefined) yield* rest;
      if (areScripts && c + 1 < commands.length) this.#budget.chargeRequest(request, position);
      ends?.endCommand(replyStart);
    }
  }

  /** Each script of a run has its own slot, step limit and memory check. */
  #beginScript(script: Request): void {
    this.#runner.slots.admits(script);
    this.#runner.checkMemory(script);
  }

  *#runTransaction(request: Request, position: number, prefetcher: BatchPrefetcher | undefined): Steps<void> {
    const { reply, feeds } = this.#runner;
    const { commands } = request;
    const resolved = commandsOf(request);
    if (feeds.recorder.pendingBytes > 0) yield* this.#runner.publishEvents();
    const progress = this.#beginTransaction(request, resolved, position);
    if (progress === undefined) return;
    reply.array(commands.length);
    for (let c = 0; c < commands.length; c++) {
      const replyStart = reply.byteLength;
      const skipError = progress.beginCommand(resolved[c]);
      prefetcher?.advance(this.#runner.databases, request);
      if (feeds.recorder.hasCleared) yield* this.#runner.runSteps(feeds.copyBackFor(commands[c]!));
      const rest = skipError ? void reply.error(skipError) : this.#call(resolved[c], commands[c]!, request.isRead);
      if (rest !== undefined) yield* rest;
      if (!progress.endCommand(resolved[c], replyStart)) return;
    }
  }

  /** @returns undefined if this replica skips the transaction, or has replied that it does not run. */
  #beginTransaction(request: Request, resolved: readonly Command[], position: number): TransactionProgress | undefined {
    const runner = this.#runner;
    const { commands, watched, isRead } = request;
    assert(runner.feeds.recorder.pendingBytes === 0, 'Cannot begin a transaction: it would miss the events of a feed');
    const isMemoryFull = runner.checkMemory(request);
    for (let c = 0; c < commands.length; c++) this.#budget.chargeRead(request, resolved[c], commands[c]!);
    if (isRead && !runner.mode.isReplying && !isOnScripts(request)) return undefined;
    const progress = new TransactionProgress(runner, request, isMemoryFull);
    runner.beginRequest(request, isRead, position, 0);
    if (isMemoryFull && mayGrow(request)) return void runner.reply.error(OUT_OF_MEMORY.error);
    if (watched!.some(({ dbIndex = 0, key, version }) => runner.databases.at(dbIndex).versionOf(key) !== version))
      return void runner.reply.nullArray();
    return progress;
  }

  // Commands

  /** Runs a command. @returns its remaining steps, if it needs more than the current time slice. */
  #call(known: Command, args: readonly Buffer[], isReadOnly: boolean): Steps<void> | undefined {
    const runner = this.#runner;
    const command = known?.isReplicable ? known : undefined;
    const start = this.#start;
    start.isReadOnly = isReadOnly;
    start.replyBytes = runner.reply.byteLength;
    start.changes = this.#shared.version;
    start.db = runner.selection.selected;
    this.#budget.beginCommand(start.replyBytes);
    this.currentCommand = args;
    if (command === undefined || args.length > MAX_LOCAL_READ) return this.#callInSlices(command, false);
    try {
      runner.start(command, args);
      if (runner.mustPause) return this.#callInSlices(command, true);
    } catch (error) {
      this.#failed(command, error);
    }
    return this.#end(command);
  }

  *#callInSlices(command: Command, hasStarted: boolean): Steps<void> {
    const args = this.currentCommand;
    // Start on a fresh time slice: such a command sorts its keys without yielding.
    if (args.length > MAX_LOCAL_READ) yield;
    try {
      if (command === undefined) yield* this.#runner.runInternal(args);
      else if (!hasStarted) this.#runner.start(command, args);
      yield* this.#runner.runToEnd();
    } catch (error) {
      this.#failed(command, error);
    }
    yield* this.#end(command) ?? [];
  }

  /**
   * A command that throws only gets an error if this replica stays equal to the others: if it is a read, or fails on
   * all of them before its first change.
   */
  #failed(command: Command, error: unknown): void {
    const isWrite = !this.#start.isReadOnly && !command?.isPureRead;
    if (isWrite && !isSizeLimitError(error)) throw error;
    this.#runner.abandon(this.#start.replyBytes);
    if (isWrite && this.#shared.version !== this.#start.changes) throw error;
    this.#runner.reply.error(this.#host.commandFailed(this.currentCommand, error));
  }

  /** Charges the command. @returns the steps that free what it has replaced, if there is any. */
  #end(command: Command): Steps<void> | undefined {
    this.currentCommand = NO_COMMAND;
    // As in Redis, a script's SELECT ends with the script.
    if (command?.isOnScripts) this.#runner.selection.select(this.#start.db);
    this.#budget.chargeCommand(command, this.#start.isReadOnly);
    return this.#runner.freeOverdue() ? this.#freeOverdue() : undefined;
  }

  *#freeOverdue(): Steps<void> {
    do yield* this.#runner.runToEnd();
    while (this.#runner.freeOverdue());
  }
}
