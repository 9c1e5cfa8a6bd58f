import { isKeyword } from '../../../commands/core/arguments.ts';
import type { RegisteredCommand } from '../../../commands/core/registered-command.ts';
import { DEL_IF_FAILED } from '../../../commands/coterie/del-if-failed.ts';
import { commandsOf, isOnScripts } from '../../../commands/execution/command-lookup.ts';
import { isSizeLimitError } from '../../../lib/size-limit-error.ts';
import type { Steps } from '../../../lib/steps.ts';
import { type LogVersion, NEWEST_VERSION, SINCE } from '../../../protocol/redis/log-version.ts';
import type { RequestMode } from '../../../scripting/scripts/execution.ts';
import { READ_INDEX } from '../../../search/shard-operations.ts';
import { OUT_OF_MEMORY } from '../../../storage/operations/outcome.ts';
import { MAX_EXPECTED } from '../../../storage/record-store.ts';
import type { Databases } from '../../../types/dataset/databases.ts';
import type { SharedState } from '../../../types/dataset/shared-state.ts';
import type { NodeHost } from '../../engine-host.ts';
import { bytesOf, isRun, type Request } from '../../strong-request.ts';
import { joinReplies } from '../join-replies.ts';
import { writeIndex } from '../requests/run-reply.ts';
import { IN_SLOTS } from '../shards/shard-commands.ts';
import { NOT_SERVED } from '../shards/shard-state.ts';
import { type CommandRunner, isQuery } from './command-runner.ts';
import { EntryBudget } from './entry-budget.ts';

interface BatchMode extends Pick<RequestMode, 'isLocal' | 'isReplying'> {
  readonly version: LogVersion;
}

/** Undefined for an internal command. */
type Command = RegisteredCommand | undefined;

/** Reads of more keys or elements go through the log, where they can be time-sliced. */
export const MAX_LOCAL_READ = 10_000;

const SKIPPED_WRITE = 'OOM skipped, because an earlier command of the transaction needed too much working memory';

const NO_COMMAND: readonly Buffer[] = [];

/** Runs the requests of one batch at a time on a replica, until the batch has spent its `EntryBudget`. */
export class BatchExecution {
  /** The command that is running, or has thrown. Empty if there is none. */
  currentCommand = NO_COMMAND;
  readonly #runner: CommandRunner;
  readonly #databases: Databases;
  readonly #shared: SharedState;
  readonly #host: Pick<NodeHost, 'commandFailed'>;
  #mode: BatchMode = { version: NEWEST_VERSION, isLocal: false, isReplying: false };
  #budget = new EntryBudget(false);
  /** Whether the commands of an entry count towards its budget. Scripts always do. */
  #chargesCommands = false;
  /** Whether other replicas skip the rest of the batch, so that this one may end it by the real size of its replies. */
  #doOthersSkipRest = false;
  /** The current command: whether it counts as a read, and the counters at its start. */
  readonly #start = { isReadOnly: false, replyBytes: 0, changes: 0, visited: 0, storedBytes: 0, db: 0 };
  /** The first key of each command outside transactions, and how many of them have had their turn. */
  #keys: readonly (Buffer | undefined)[] = [];
  #position = 0;

  constructor(runner: CommandRunner, databases: Databases, host: Pick<NodeHost, 'commandFailed'>) {
    this.#runner = runner;
    this.#databases = databases;
    this.#shared = databases.shared;
    this.#host = host;
  }

  /** @returns the steps that join the replies. Other batches may run between them. */
  *run(requests: readonly Request[], mode: BatchMode): Steps<Steps<readonly Buffer[]>> {
    const { reply, execution, executor, slots, shard } = this.#runner;
    const isAlone = requests.length === 1 && !isRun(requests[0]!);
    this.#mode = mode;
    this.#budget = new EntryBudget(mode.isLocal, this.#shared.context.workingLimits, shard.map.shards.length);
    this.#chargesCommands = mode.version >= SINCE.limits && !mode.isLocal && !isAlone;
    this.#keys = isAlone ? NO_COMMAND : firstKeysOf(requests);
    this.#position = 0;
    slots.beginBatch();
    execution.beginBatch(mode.version);
    const ends: number[] = [];
    const lastReplicated = mode.isLocal ? -1 : requests.findLastIndex(each => !each.isRead || isOnScripts(each));
    // Indexes, because V8 allocates an iterator for each `for…of` in a generator.
    for (let r = 0; r < requests.length; r++) {
      const request = requests[r]!;
      this.#doOthersSkipRest = r > lastReplicated;
      if (this.#hasTurn() && this.#serves(request)) {
        yield* request.watched === undefined ? this.#runCommands(request) : this.#runTransaction(request);
        this.#budget.chargeScripts(execution.share);
        if (!mode.isLocal && isSearch(request)) this.#chargeSearch(this.#doOthersSkipRest && !request.watched);
      }
      ends.push(reply.byteLength);
    }
    this.#keys = NO_COMMAND;
    executor.endRequest();
    slots.endBatch();
    return joinReplies(reply, mode.isReplying ? ends : []);
  }

  /** Gives up a batch that has thrown or yielded. Its changes so far remain. */
  abandon(): void {
    this.currentCommand = NO_COMMAND;
    this.#keys = NO_COMMAND;
    this.#runner.abandon(0);
  }

  /** Whether another request, or another command of a run, may start. */
  #hasTurn(): boolean {
    const { slots, reply } = this.#runner;
    return (
      !this.#budget.isSpent &&
      !slots.endsBatch &&
      !(this.#doOthersSkipRest && reply.byteLength >= this.#budget.maxReplyBytes)
    );
  }

  /** Turns the request away unless this shard serves its slots. */
  #serves(request: Request): boolean {
    const { slots, reply, shard } = this.#runner;
    const isServed = slots.admits(request);
    if (!isServed) reply.raw(NOT_SERVED);
    else if (slots.changesSharedScripts) shard.markScriptsChanged();
    return isServed;
  }

  // Requests

  /** Runs one command, or those of a run. */
  *#runCommands(request: Request): Steps<void> {
    const { reply } = this.#runner;
    const { commands } = request;
    const resolved = commandsOf(request);
    const lengths: number[] = [];
    let hasErrors = false;
    this.#begin(request);
    for (let c = 0; c < commands.length && this.#hasTurn(); c++) {
      const command = resolved[c];
      const isReadOnly = commands.length === 1 ? request.isRead : !command!.isWrite;
      this.#prefetch(request);
      this.#chargeRead(request, command, commands[c]!);
      // Other replicas skip reads, except scripts: these count towards the budget, and may be new to the cache.
      if (isReadOnly && !this.#mode.isReplying && !command?.isOnScripts) continue;
      const replyStart = reply.byteLength;
      this.#runner.beginRequest(request, this.#mode.isReplying, isReadOnly);
      const rest = this.#call(command, commands[c]!, isReadOnly);
      if (rest !== undefined) yield* rest;
      if (commands.length === 1) return;
      hasErrors ||= reply.isErrorAt(replyStart);
      lengths.push(reply.byteLength - replyStart);
    }
    if (this.#mode.isReplying && (hasErrors || lengths.length < commands.length)) writeIndex(reply, lengths);
  }

  *#runTransaction(request: Request): Steps<void> {
    const { reply, execution, executor } = this.#runner;
    const { commands, watched } = request;
    const resolved = commandsOf(request);
    // Whether the transaction began with memory full, and has not written yet.
    let isUndecided = this.#begin(request) && this.#mode.version >= SINCE.limits;
    for (let c = 0; c < commands.length; c++) this.#chargeRead(request, resolved[c], commands[c]!);
    if (request.isRead && !this.#mode.isReplying && !isOnScripts(request)) return;
    const [requestStart, changes] = [reply.byteLength, this.#shared.version];
    this.#runner.beginRequest(request, this.#mode.isReplying, request.isRead);
    if (isUndecided && mayGrow(request)) return reply.error(OUT_OF_MEMORY.error);
    if (watched!.some(({ dbIndex = 0, key, version }) => this.#databases.at(dbIndex).versionOf(key) !== version))
      return reply.nullArray();
    // Redis would have run a refused command. Later writes may rely on it, as a DEL does on the LRANGE before it.
    let skipsWrites = false;
    reply.array(commands.length);
    for (let c = 0; c < commands.length; c++) {
      const command = resolved[c];
      const replyStart = reply.byteLength;
      const { memoryRefusals } = executor;
      const isSkipped = skipsWrites && command?.isWrite && command.definition !== DEL_IF_FAILED;
      const rest = isSkipped ? void reply.error(SKIPPED_WRITE) : this.#call(command, commands[c]!, request.isRead);
      if (rest !== undefined) yield* rest;
      if (command !== undefined) this.#runner.replied(command, reply.byteLength - replyStart);
      const isError = reply.isErrorAt(replyStart);
      if (isError && executor.memoryRefusals > memoryRefusals && command && !isQuery(command)) skipsWrites = true;
      // The other errors of reads may differ between replicas.
      if (isError && command?.isReplicable && !command.isPureRead) this.#runner.request.hasFailedWrite = true;
      if (!isUndecided) continue;
      const hasChangedLibraries = command?.isOnScripts && command.has('write') && !isError;
      if (this.#shared.version !== changes || hasChangedLibraries || command?.isPublication) {
        isUndecided = false;
        execution.ignoreMemoryLimit();
      } else if (command?.isOnScripts && execution.wasRefusedMemory && isError) {
        reply.truncate(requestStart);
        return reply.error(OUT_OF_MEMORY.error);
      }
    }
  }

  /** @returns whether memory is full. */
  #begin(request: Request): boolean {
    const { version, isLocal, isReplying } = this.#mode;
    const isOutOfMemory = this.#checkMemory(request, version);
    this.#runner.execution.begin({ isLocal, isReplying, isOutOfMemory, scriptSteps: request.scriptSteps });
    return isOutOfMemory;
  }

  /**
   * Decides once whether memory is full for a transaction or script, as Redis does. If not, all of it runs, whatever it
   * allocates. If so, a transaction with a `denyoom` command is rejected. What a script calls is unknown, so there the
   * first write decides: a `denyoom` command fails, and any other admits the rest of the request.
   *
   * The limit comes from the entry and the size from the content, so all replicas decide alike.
   *
   * @returns whether memory is full.
   */
  #checkMemory(request: Request, version: LogVersion): boolean {
    const shared = this.#shared;
    const wasFull = request.isOutOfMemory === true;
    shared.isAdmitted = false;
    if (version < SINCE.limits || shared.context.limitBytes === 0) return wasFull;
    if (request.watched === undefined && !isOnScripts(request)) return wasFull;
    const isFull = wasFull || !shared.hasMemoryFor(mayGrow(request) ? bytesOf(request) : 0);
    shared.isAdmitted = true;
    return isFull;
  }

  /** Loads the records of the next commands into the CPU cache, which overlaps their cache misses. */
  #prefetch({ selection }: Request): void {
    const at = this.#position++;
    if (at % MAX_EXPECTED === 0 && at + 1 < this.#keys.length)
      this.#databases
        .forReading(selection?.dbIndex ?? 0)
        .store.prefetcher.lookAhead(this.#keys.slice(at, at + MAX_EXPECTED));
  }

  #chargeRead({ selection }: Request, command: Command, args: readonly Buffer[]): void {
    if (this.#chargesCommands && command?.isReplicable && command.isPureRead)
      this.#budget.chargeRead(this.#databases.forReading(selection?.dbIndex ?? 0), command, args);
  }

  /**
   * Only the replica that replies knows what a search has cost. It may end the entry for that reason if the others
   * skip the rest anyway. Otherwise, and after a transaction, all replicas end it here.
   */
  #chargeSearch(doOthersSkipRest: boolean): void {
    const { replyBytes, visited } = this.#start;
    if (!doOthersSkipRest) this.#budget.exhaust();
    else if (this.#mode.isReplying)
      this.#budget.chargeWork(this.#runner.reply.byteLength - replyBytes, this.#shared.work.visited - visited);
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
    start.visited = this.#shared.work.visited;
    start.storedBytes = this.#storedBytes;
    start.db = runner.selection.selected;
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
    const { reply, selection } = this.#runner;
    const start = this.#start;
    const isScript = command?.isOnScripts === true;
    const visited = this.#shared.work.visited - start.visited;
    this.currentCommand = NO_COMMAND;
    // As in Redis, a script's SELECT ends with the script.
    if (isScript) selection.select(start.db);
    if (this.#chargesCommands && (isScript || (!start.isReadOnly && command?.isWrite !== false)))
      this.#budget.chargeWork(reply.byteLength - start.replyBytes, isScript ? 0 : visited);
    else if (this.#mode.isLocal) this.#budget.chargeWork(0, visited);
    if (this.#mode.version >= SINCE.storedBytesBudget) this.#budget.chargeStored(this.#storedBytes - start.storedBytes);
    return this.#runner.freeOverdue() ? this.#freeOverdue() : undefined;
  }

  get #storedBytes(): number {
    return this.#shared.writtenBytes + this.#shared.rewrittenBytes;
  }

  *#freeOverdue(): Steps<void> {
    do yield* this.#runner.runToEnd();
    while (this.#runner.freeOverdue());
  }
}

function isSearch(request: Request): boolean {
  if (request.watched !== undefined)
    return commandsOf(request).some(command => command !== undefined && isQuery(command));
  const args = request.commands[0];
  if (!request.isRead || args === undefined || commandsOf(request)[0] !== undefined) return false;
  return isKeyword(args[isKeyword(args[0]!, IN_SLOTS) ? 2 : 0]!, READ_INDEX);
}

function mayGrow(request: Request): boolean {
  return commandsOf(request).some(command => command?.mayGrow);
}

function firstKeysOf(requests: readonly Request[]): readonly (Buffer | undefined)[] {
  const keys: (Buffer | undefined)[] = [];
  for (const request of requests) {
    if (request.watched !== undefined) continue;
    const resolved = commandsOf(request);
    for (let c = 0; c < resolved.length; c++)
      keys.push(resolved[c]?.keys.first === 1 ? request.commands[c]![1] : undefined);
  }
  return keys;
}
