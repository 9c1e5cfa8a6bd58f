import type { Actors } from '../../clock/actors.ts';
import { isOnScripts, knownCommand, replicatedCommand } from '../../data/command-lookup.ts';
import { type Databases, INTERNAL_INDEX } from '../../data/databases.ts';
import type { LocalRead } from '../../data/execution-context.ts';
import { type Executor, SLICE_SIZE } from '../../data/executor.ts';
import { FIRST_VERSION, higherVersion, LIMITS_VERSION, type LogVersion } from '../../data/log-version.ts';
import type { SharedState } from '../../data/shared-state.ts';
import { assert } from '../../lib/assert.ts';
import type { HashKey } from '../../lib/half-sip-hash.ts';
import { isSizeLimitError } from '../../lib/size-limit-error.ts';
import type { Steps } from '../../lib/steps.ts';
import type { Execution, RequestMode } from '../../scripting/scripts/execution.ts';
import { OUT_OF_MEMORY } from '../../store/operations/outcome.ts';
import { MAX_EXPECTED, RecordStore } from '../../store/record-store.ts';
import type { NodeHost } from '../engine-host.ts';
import { bytesOf, type Request } from '../strong-request.ts';
import { dropRecords } from './blocking/undoable-pops.ts';
import { CommandRunner, firstKeyOf, isRead, type RunnerPorts } from './command-runner.ts';
import { EntryBudget } from './entry-budget.ts';
import { joinReplies } from './join-replies.ts';
import { Replica } from './replica.ts';
import type { Batch } from './requests/batch.ts';
import { markScriptsChanged } from './shards/script-copies.ts';
import { NOT_SERVED, type ShardState } from './shards/shard-state.ts';
import type { SideEffects } from './side-effects.ts';

/** In log version 1: records examined for expiry, per request and per batch. */
const SWEPT_PER_REQUEST = 4;
const SWEPT_PER_BATCH = 64;

export interface StateMachinePorts extends RunnerPorts, Pick<NodeHost, 'commandFailed'> {
  /** For `OBJECT FREQ`. */
  readonly isLfu?: () => boolean;
}

const NO_COMMAND: readonly Buffer[] = [];

type Replies = readonly Buffer[];

type BatchMode = Pick<RequestMode, 'isLocal' | 'isReplying'>;

/** Reads of more keys or elements go through the log, where they can be time-sliced. */
const MAX_LOCAL_READ = 10_000;

/** Once the replies to a batch of reads reach this size, its remaining reads wait for the next batch. */
const MAX_READ_BYTES = 64 << 20;

function mayGrow({ commands }: Request): boolean {
  return commands.some(args => knownCommand(args)?.mayGrow);
}

function mayTakeLong({ commands, watched }: Request): boolean {
  for (const args of commands) {
    if (args.length > MAX_LOCAL_READ) return true;
    if (watched !== undefined && replicatedCommand(args)?.definition.scope === 'keyspace') return true;
  }
  return false;
}

/**
 * The replicated state machine of a strong keyspace. Replicas that have applied the same entries have the same keys and
 * give the same replies. So no command may depend on a clock, a random source or the order of a hash table.
 */
export class StateMachine {
  readonly replica: Replica;
  readonly databases: Databases;
  readonly effects: SideEffects;
  readonly shard: ShardState;
  readonly #shared: SharedState;
  readonly #runner: CommandRunner;
  readonly #ports: StateMachinePorts;
  #currentCommand = NO_COMMAND;
  /** The batch in progress. */
  #paused: Steps<Replies> | undefined;
  /** Whether the current transaction began with memory full, and has not written yet. */
  #isUndecided = false;

  constructor(actors: Actors, hashKey: HashKey, ports: StateMachinePorts) {
    this.replica = new Replica(() => new RecordStore({ actors, hashKey, hasDigests: false }));
    const { databases } = this.replica;
    this.databases = databases;
    this.#shared = databases.shared;
    if (ports.isLfu !== undefined) this.#shared.isLfu = ports.isLfu;
    this.#runner = new CommandRunner(this.replica, ports);
    this.effects = this.#runner.effects;
    this.shard = this.#runner.shard;
    this.#ports = ports;
    databases.observe(dataset => {
      // A replica is also cleared when it is discarded, perhaps with half of a snapshot.
      if (dataset.dbIndex !== INTERNAL_INDEX)
        dataset.listen({ cleared: () => this.#currentCommand !== NO_COMMAND && dropRecords(databases, dataset) });
    });
  }

  /** The keys of a database, for reading between entries. Valid until the next call. */
  keysAt(dbIndex: number): Executor {
    const { executor } = this.#runner;
    executor.dataset = this.databases.forReading(dbIndex);
    return executor;
  }

  /** The script of the entry that has yielded. */
  get script(): Pick<Execution, 'pausedRun' | 'hasWritten' | 'needsGrant' | 'grant'> {
    return this.#runner.execution;
  }

  /** The command that is running, or has thrown. */
  get currentCommand(): readonly Buffer[] {
    return this.#currentCommand;
  }

  /**
   * Rebuilds the trees of an installed snapshot.
   *
   * @returns false if unfinished: call this again in a later event-loop iteration, and nothing else before that.
   */
  open(): boolean {
    return this.databases.all.every(({ collections }) => collections.openSome());
  }

  /**
   * Starts to apply a log entry.
   *
   * @param wantsReplies whether this node proposed the batch and will reply to the clients.
   * @returns the replies, if wanted. An empty one means that the request did not run, because earlier ones took too
   * long: propose it again. Undefined if the batch has yielded: call `resume` in a later event-loop iteration, and
   * nothing else before that.
   */
  apply(batch: Batch, wantsReplies: boolean): Replies | undefined {
    assert(this.#paused === undefined, 'Cannot run an entry: the one before it has not ended');
    this.#paused = this.#runBatch(batch, wantsReplies);
    return this.resume();
  }

  /** Runs the next time slice of the batch. @returns as `apply`. */
  resume(): Replies | undefined {
    const { done, value } = this.#paused!.next();
    if (!done) return undefined;
    this.#paused = undefined;
    return value;
  }

  *#runBatch({ version, time, limitBytes, requests }: Batch, wantsReplies: boolean): Steps<Replies> {
    const { replica, databases } = this;
    const previous = this.#shared.context;
    this.#shared.enter({
      time: { ms: Math.max(previous.time.ms, time.ms), offsetMs: time.offsetMs },
      logVersion: higherVersion(previous.logVersion, version),
      limitBytes,
    });
    if (previous.logVersion === FIRST_VERSION && replica.expiresByLog) {
      // Until now each replica has deleted expired keys on its own schedule. From here on they must agree.
      this.effects.isReplying = false;
      databases.at(0).sweepExpired(Number.POSITIVE_INFINITY);
      replica.resetDigest();
    }
    const joining = yield* this.#runAll(requests, version, { isLocal: false, isReplying: wantsReplies });
    const replies = yield* joining;
    if (!replica.expiresByLog) databases.at(0).sweepExpired(SWEPT_PER_BATCH + SWEPT_PER_REQUEST * requests.length);
    return replies;
  }

  /** @returns the steps that join the replies. Other requests may run between them. */
  *#runAll(requests: readonly Request[], version: LogVersion, mode: BatchMode): Steps<Steps<Replies>> {
    const runner = this.#runner;
    const { reply, execution, executor, selection, slots } = runner;
    slots.beginBatch();
    execution.beginBatch(version);
    const ends: number[] = [];
    const budget = new EntryBudget(mode.isLocal);
    const chargesCommands = version >= LIMITS_VERSION && !mode.isLocal && requests.length > 1;
    const shared = this.#shared;
    // Indexes, because V8 allocates an iterator for each `for…of` in a generator.
    for (let r = 0; r < requests.length; r++) {
      const request = requests[r]!;
      if (r % MAX_EXPECTED === 0) this.#prefetch(requests, r);
      const hasTurn = !budget.isSpent && !slots.endsBatch && !(mode.isLocal && reply.byteLength >= MAX_READ_BYTES);
      const isDue = hasTurn && slots.admits(request);
      if (hasTurn && !isDue) reply.raw(NOT_SERVED);
      if (isDue && slots.changesSharedScripts) markScriptsChanged(this.shard, shared.nowMs);
      if (isDue && chargesCommands) this.#chargeReads(budget, request);
      // Other replicas skip reads, except scripts: these count towards the budget, and may be new to the cache.
      if (isDue && (mode.isReplying || !request.isRead || isOnScripts(request))) {
        const requestStart = reply.byteLength;
        const changesBefore = shared.version;
        const commands = this.#begin(request, version, mode);
        for (let c = 0; c < commands.length; c++) {
          const args = commands[c]!;
          // Start on a fresh time slice: such a command sorts its keys without yielding.
          if (args.length > MAX_LOCAL_READ && !mode.isLocal) yield;
          const command = replicatedCommand(args);
          const replyStart = reply.byteLength;
          const { selected } = selection;
          const { visited } = shared.work;
          const changes = shared.version;
          this.#currentCommand = args;
          try {
            if (command === undefined) yield* runner.runInternal(args);
            else runner.start(command, args);
            if (runner.mustPause) yield* runner.runToEnd();
          } catch (error) {
            // A command only gets an error if this replica stays equal to the others: if it is a read, or fails on all
            // of them before its first change.
            const isWrite = !request.isRead && !(command !== undefined && isRead(command));
            if (isWrite && !isSizeLimitError(error)) throw error;
            runner.abandon(replyStart);
            if (isWrite && shared.version !== changes) throw error;
            reply.error(this.#ports.commandFailed(args, error));
          }
          this.#currentCommand = NO_COMMAND;
          // The errors of reads may differ between replicas.
          if (c + 1 < commands.length && command !== undefined && !isRead(command))
            runner.request.hasFailedWrite ||= reply.isErrorAt(replyStart);
          const isScript = command?.definition.scope === 'scripts';
          // As in Redis, a script's SELECT ends with the script.
          if (isScript) selection.select(selected);
          if (chargesCommands && (isScript || (!request.isRead && command?.isWrite !== false)))
            budget.chargeWork(reply.byteLength - replyStart, isScript ? 0 : shared.work.visited - visited);
          else if (mode.isLocal) budget.chargeWork(0, shared.work.visited - visited);
          while (runner.freeOverdue()) if (runner.mustPause) yield* runner.runToEnd();
          if (!this.#isUndecided) continue;
          const hasChangedLibraries = isScript && command.has('write') && !reply.isErrorAt(replyStart);
          if (shared.version !== changesBefore || hasChangedLibraries || command?.isPublication) this.#admitRest();
          else if (isScript && execution.wasRefusedMemory && reply.isErrorAt(replyStart)) {
            reply.truncate(requestStart);
            reply.error(OUT_OF_MEMORY.error);
            break;
          }
        }
        budget.chargeScripts(execution.share);
      }
      ends.push(reply.byteLength);
    }
    executor.endRequest();
    slots.endBatch();
    const segments = reply.takeSegments();
    const replies = mode.isReplying ? joinReplies(segments, ends) : joinReplies([], []);
    reply.recycle();
    return replies;
  }

  #chargeReads(budget: EntryBudget, { commands, selection }: Request): void {
    for (const args of commands) {
      const command = replicatedCommand(args);
      if (command !== undefined && isRead(command))
        budget.chargeRead(this.databases.forReading(selection?.dbIndex ?? 0), command, args);
    }
  }

  /** Loads the records of the next requests into the CPU cache, which overlaps their cache misses. */
  #prefetch(requests: readonly Request[], from: number): void {
    if (requests.length - from < 2) return;
    const dbIndex = requests[from]!.selection?.dbIndex ?? 0;
    const keys = requests
      .slice(from, from + MAX_EXPECTED)
      .map(({ commands }) => commands[0] && firstKeyOf(commands[0]));
    this.databases.forReading(dbIndex).store.lookAhead(keys);
  }

  /** Skips the rest of an entry that has thrown or yielded. Its changes so far remain. */
  abandonEntry(): void {
    this.#paused = undefined;
    this.#currentCommand = NO_COMMAND;
    this.#runner.abandon(0);
  }

  /**
   * Runs read-only requests outside the log.
   *
   * @returns the steps that join the replies (see `apply`), or undefined if the requests must go through the log. That
   * is the case if they need time slicing, or read a key that has expired by the local clock but not by the log's: it
   * could be missing in one reply, and back in a later one from another node.
   */
  read(requests: readonly Request[], local: LocalRead, version: LogVersion): Steps<Replies> | undefined {
    assert(this.#paused === undefined, 'Cannot read: an entry has not ended');
    if (requests.some(mayTakeLong)) return undefined;
    const { time, logVersion, limitBytes } = this.#shared.context;
    this.#shared.enter({ time, logVersion, limitBytes, local });
    this.effects.events.isDeferred = true;
    const replies = this.#readNow(requests, version);
    this.#shared.enter({ time, logVersion, limitBytes });
    this.effects.events.isDeferred = false;
    if (replies === undefined) this.effects.events.drop();
    else this.effects.events.publish();
    return replies;
  }

  #readNow(requests: readonly Request[], version: LogVersion): Steps<Replies> | undefined {
    const steps = this.#runAll(requests, version, { isLocal: true, isReplying: true });
    let step = steps.next();
    while (!step.done && !this.#isLongRead) step = steps.next();
    if (step.done) return this.#shared.hasReadExpiring || this.#runner.execution.needsEntry ? undefined : step.value;
    this.#runner.abandon(0);
    return undefined;
  }

  /** Whether a command outside a script has exceeded `MAX_LOCAL_READ`. */
  get #isLongRead(): boolean {
    const { executor, execution } = this.#runner;
    return executor.isRunning && executor.slices * SLICE_SIZE >= MAX_LOCAL_READ && !execution.isPaused;
  }

  /** @returns the commands to run: none if memory is full, or a watched key has changed. */
  #begin(request: Request, version: LogVersion, mode: BatchMode): Request['commands'] {
    const { commands, watched, scriptSteps } = request;
    const { reply, execution } = this.#runner;
    this.#runner.beginRequest(request, mode.isReplying);
    const isOutOfMemory = this.#checkMemory(request, version);
    execution.begin({ isLocal: mode.isLocal, isReplying: mode.isReplying, isOutOfMemory, scriptSteps });
    this.#isUndecided = isOutOfMemory && version >= LIMITS_VERSION && watched !== undefined;
    if (watched === undefined) return commands;
    if (this.#isUndecided && mayGrow(request)) {
      reply.error(OUT_OF_MEMORY.error);
      return [];
    }
    if (watched.some(({ dbIndex = 0, key, version }) => this.databases.at(dbIndex).versionOf(key) !== version)) {
      reply.nullArray();
      return [];
    }
    reply.array(commands.length);
    return commands;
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
    if (version < LIMITS_VERSION || shared.context.limitBytes === 0) return wasFull;
    if (request.watched === undefined && !isOnScripts(request)) return wasFull;
    const isFull = wasFull || !shared.hasMemoryFor(mayGrow(request) ? bytesOf(request) : 0);
    shared.isAdmitted = true;
    return isFull;
  }

  #admitRest(): void {
    this.#isUndecided = false;
    this.#runner.execution.ignoreMemoryLimit();
  }
}
