import type { ReplicaContext } from '../../commands/core/context.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { commandsOf, isOnScripts, replicatedCommand } from '../../commands/execution/command-lookup.ts';
import { DatabaseSelection } from '../../commands/execution/database-selection.ts';
import { Executor } from '../../commands/execution/executor.ts';
import type { Census } from '../../commands/ports/census.ts';
import { CallerPermissions } from '../../engine-host/caller-permissions.ts';
import type { ScriptingHost } from '../../engine-host/engine-host.ts';
import { bytesOf, isTransaction, type Request } from '../../engine-host/strong-request.ts';
import { assert } from '../../lib/assert.ts';
import { REPLY_COPIES } from '../../lib/copy-factors.ts';
import { runAllSteps, type Steps } from '../../lib/steps.ts';
import { totalLength } from '../../lib/sum.ts';
import { type LogVersion, NEWEST_VERSION, SINCE } from '../../protocol/redis/log-version.ts';
import { BlockPool } from '../../protocol/resp/block-pool.ts';
import { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { DECLINED, type DirectHandler, type DirectResult, tryDirect } from '../../scripting/direct/direct-handler.ts';
import { Functions } from '../../scripting/functions/functions.ts';
import { MAX_MEMORY_BYTES as LUA_BYTES } from '../../scripting/lua/machine.ts';
import { Execution, type RequestMode } from '../../scripting/scripts/execution.ts';
import { Scripts } from '../../scripting/scripts/scripts.ts';
import { OUT_OF_MEMORY } from '../../storage/operations/outcome.ts';
import type { Databases } from '../../types/dataset/databases.ts';
import { CHANGE_BYTES, DiskQuotaError } from '../../types/dataset/disk-quota.ts';
import { STORED_COPIES } from '../../types/dataset/require-memory.ts';
import type { SharedState } from '../../types/dataset/shared-state.ts';
import { dropRecords } from './blocked-clients/undoable-pops.ts';
import { FeedAdmin } from './change-feeds/feed-admin.ts';
import { ReplicaFeeds } from './change-feeds/replica-feeds.ts';
import { INTERNAL_COMMANDS, type InternalContext } from './internal-commands.ts';
import type { Replica } from './replica.ts';
import { ReplicaSearch, type ReplicaSearchPorts } from './search/replica-search.ts';
import { ShardKeyspace } from './shards/shard-keyspace.ts';
import type { ShardId } from './shards/shard-map.ts';
import { ShardState } from './shards/shard-state.ts';
import { SlotGuard } from './shards/slot-guard.ts';
import { type SideEffectPorts, SideEffects } from './side-effects.ts';

export interface RunnerPorts
  extends SideEffectPorts,
    ReplicaSearchPorts,
    Pick<ScriptingHost, 'lua' | 'scriptCompiler'> {
  /** By default the root shard. */
  readonly shardId?: ShardId;
  /** A script of this node's client has made a call that a sharded keyspace would refuse. */
  wouldRefuse?(command: string): void;
  hasDiskBacklog?(): boolean;
}

export interface BatchMode extends Pick<RequestMode, 'isLocal' | 'isReplying'> {
  readonly version: LogVersion;
  readonly census?: Census | undefined;
}

/** Once the replies to a log entry reach this size, further reads in it are rejected. A single transaction can do that. */
const MAX_REPLY_BYTES = 1 << 30;
const REPLIES_TOO_LONG = `ERR the replies to these commands have more than ${MAX_REPLY_BYTES} bytes: send fewer at once`;

/** Replies up to this length may differ between replicas, like that of `OBJECT FREQ`, so later commands ignore them. */
const SHORT_REPLY_BYTES = 256;

const NO_ARGUMENTS: readonly Buffer[] = [];

/** Runs single commands on a replica, with their client's permissions and in time slices. */
export class CommandRunner {
  mode: BatchMode = { version: NEWEST_VERSION, isLocal: false, isReplying: false };
  readonly reply = new ReplyWriter(new BlockPool());
  readonly request = { hasFailedWrite: false };
  readonly executor: Executor;
  readonly selection: DatabaseSelection;
  readonly execution: Execution;
  readonly effects: SideEffects;
  readonly shard: ShardState;
  readonly slots: SlotGuard;
  readonly search: ReplicaSearch;
  readonly feeds: ReplicaFeeds;
  readonly databases: Databases;
  readonly shared: SharedState;
  readonly #permissions: CallerPermissions;
  /** For replies that an internal command inspects first. */
  readonly #innerReply = new ReplyWriter();
  /** Reused for all commands. Those that a script calls replace its `args` and `reply`. */
  readonly #context: { -readonly [K in keyof ReplicaContext]: ReplicaContext[K] };
  readonly #callHandler = (command: RegisteredCommand): void => {
    const { memory } = this.executor;
    if (memory.usedBytes > memory.maxBytes) memory.exceeded();
    const { quota } = this.shared;
    if (quota.limits !== undefined && !this.#fitsQuota(command, this.#context.args, this.executor.keys.isInScript))
      throw new DiskQuotaError();
    command.runOnReplica(this.#context);
  };
  readonly #internalContext: InternalContext;
  /** The replies so far to the current transaction, as far as they are the same on all replicas. */
  #repliedBytes = 0;
  /** The size of the keyspace before the current transaction or script first ran a command that may grow it. */
  #bytesBefore: number | undefined;
  /** `SharedState.version` at the start of the current request. */
  #versionBefore = 0;
  #isTransaction = false;

  constructor(replica: Replica, ports: RunnerPorts) {
    const { databases } = replica;
    const { shared } = databases;
    const executor = new Executor(databases.at(0), this.reply);
    const { keys } = executor;
    const selection = new DatabaseSelection(databases, keys, ports.firstDb, () => {
      dropRecords(databases);
      this.search.flushed();
    });
    const effects = new SideEffects(replica, executor, selection, ports);
    this.executor = executor;
    this.selection = selection;
    this.effects = effects;
    this.databases = databases;
    this.shared = shared;
    this.#permissions = new CallerPermissions(
      () => selection.selected,
      refusal => effects.denied(refusal),
      () => shared.context.logVersion,
    );
    const { log, lua, scriptCompiler } = ports;
    this.shard = new ShardState(databases, ports.shardId);
    this.slots = new SlotGuard(this.shard, command => ports.wouldRefuse?.(command));
    this.feeds = new ReplicaFeeds(databases, this.shard);
    this.search = new ReplicaSearch(
      databases,
      this.shard,
      { executor, effects, permissions: this.#permissions },
      ports,
    );
    this.execution = new Execution({
      executor,
      permissions: this.#permissions,
      checkSlots: (command, args) => this.slots.checkCall(command, args, effects.isReplying),
      beginCall: (command, args, direct) => this.#beginCall(command, args, direct),
      run: (command, args) => this.#run(command, args, executor.memory.usedBytes),
      log,
      lua,
      scriptCompiler,
    });
    const scripts = new Scripts(keys, replica.scripts, this.execution);
    const feedAdmin = new FeedAdmin({
      feeds: this.feeds,
      shard: this.shard,
      keys,
      permissions: this.#permissions,
      firstDb: ports.firstDb,
    });
    this.#context = {
      args: NO_ARGUMENTS,
      reply: this.reply,
      keys,
      request: this.request,
      databases: selection,
      keyspace: new ShardKeyspace(executor, this.shard, dataset => this.search.flushed(dataset)),
      indexes: this.search,
      feeds: feedAdmin,
      scripts,
      functions: new Functions(executor, replica.libraries, this.execution, () => this.slots.mayBeRepeated),
      server: { wallMs: () => shared.nowMs, wallMicros: () => shared.nowMs * 1_000 },
      channels: {
        publish: (space, channel, payload) => {
          this.execution.calls.published(payload.length);
          effects.publish(space, channel, payload);
          return this.mode.census?.receiversOf(space, channel.toString('latin1')) ?? 0;
        },
        census: () => {
          if (this.mode.isLocal) this.execution.requireEntry();
          return this.mode.census;
        },
      },
    };
    this.#internalContext = {
      hasDiskBacklog: () => ports.hasDiskBacklog?.() === true,
      executor,
      keys,
      replica,
      shard: this.shard,
      search: this.search,
      feeds: this.feeds,
      feedAdmin,
      scripts,
      databases,
      effects,
      run: args => this.#runWaived(args),
      runPop: args => this.#runInner(args, this.shared.quota.leftBytes),
      pause: () => this.runToEnd(),
    };
  }

  beginBatch(mode: BatchMode): void {
    this.mode = mode;
    this.slots.beginBatch();
    this.execution.beginBatch(mode.version);
  }

  /**
   * Decides once whether memory is full for a transaction or script, as Redis does. If not, all of it runs, whatever it
   * allocates. If so, a transaction with a `denyoom` command is rejected. What a script calls is unknown, so there the
   * first write decides: a `denyoom` command fails, and any other admits the rest of the request.
   *
   * The limit comes from the entry and the size from the content, so all replicas decide alike.
   *
   * @returns whether memory is full, and the log version decides for the request as a whole.
   */
  checkMemory(request: Request): boolean {
    const shared = this.shared;
    const { version, isLocal, isReplying } = this.mode;
    const checksWhole = version >= SINCE.limits;
    let isOutOfMemory = request.isOutOfMemory === true;
    shared.isAdmitted = false;
    if (checksWhole && shared.context.limitBytes !== 0 && (isTransaction(request) || isOnScripts(request))) {
      isOutOfMemory ||= !shared.hasMemoryFor(mayGrow(request) ? bytesOf(request) : 0);
      shared.isAdmitted = true;
    }
    this.execution.begin({ isLocal, isReplying, isOutOfMemory, scriptSteps: request.scriptSteps });
    return checksWhole && isOutOfMemory;
  }

  /**
   * Call this for each command of a run, unless `continueRun` is enough.
   *
   * @param isRead as in `Request`, but for that command.
   * @param position of the request in its batch.
   * @param indexInRun of the command.
   */
  beginRequest(request: Request, isRead: boolean, position: number, indexInRun: number): void {
    const { protocol, caller, selection, ttlMs = 0 } = request;
    this.selection.begin(selection?.dbIndex ?? 0, selection?.count ?? 1, isRead);
    this.#permissions.begin(caller);
    this.request.hasFailedWrite = false;
    this.#repliedBytes = 0;
    this.#bytesBefore = undefined;
    this.#versionBefore = this.shared.version;
    this.#isTransaction = isTransaction(request);
    this.shared.defaultTtlMs = ttlMs;
    this.reply.protocol = protocol;
    const events = this.effects.beginRequest(request, this.mode.isReplying);
    this.executor.keys.beginRequest(
      isRead && (!isTransaction(request) || !isOnScripts(request)),
      events,
      positionInEntry(position, indexInRun),
    );
  }

  /** Like `beginRequest` with the same request and `isRead` as for the previous command. Not for scripts. */
  continueRun(position: number, indexInRun: number): void {
    const { keys } = this.executor;
    keys.beginRequest(keys.isSkippedByOthers, keys.events, positionInEntry(position, indexInRun));
  }

  /** Starts a client's command, or rejects it. If `mustPause` afterwards, `runToEnd` finishes it. */
  start(command: RegisteredCommand, args: readonly Buffer[]): void {
    const denied = this.#permissions.check(command, args, 'multi');
    const runsOnlyHere = this.executor.keys.isSkippedByOthers
      ? !command.isOnScripts
      : this.#isTransaction && isQuery(command);
    if (denied !== undefined) this.reply.errorBytes(denied);
    else if (!this.#hasMemoryFor(command, args)) this.reply.error(OUT_OF_MEMORY.error);
    else if (this.reply.byteLength >= MAX_REPLY_BYTES && command.isPureRead) this.reply.error(REPLIES_TOO_LONG);
    // No other replica depends on the outcome, so the replies that only this one holds can count too.
    else if (runsOnlyHere) this.#run(command, args, REPLY_COPIES * this.reply.byteLength);
    else this.#run(command, args, this.#isTransaction ? this.#requestBytes(command) : 0);
  }

  /** Call this after each command of a transaction. */
  replied(command: RegisteredCommand, bytes: number): void {
    if (bytes > SHORT_REPLY_BYTES && !isQuery(command)) this.#repliedBytes += bytes;
  }

  /** The working memory that the current transaction or script holds. What it has stored limits only further growth. */
  #requestBytes(command: RegisteredCommand): number {
    const replyBytes = REPLY_COPIES * this.#repliedBytes;
    if (!command.mayGrow) return replyBytes;
    const { bytes } = this.shared;
    this.#bytesBefore ??= bytes;
    return replyBytes + STORED_COPIES * Math.max(0, bytes - this.#bytesBefore);
  }

  /** About the working memory of the batch that has yielded. */
  get heldBytes(): number {
    return Math.max(this.executor.memory.usedBytes, this.reply.byteLength + this.execution.memoryBytes);
  }

  /** Checks a single command, and before log version 4 each command of a transaction. */
  #hasMemoryFor(command: RegisteredCommand, args: readonly Buffer[]): boolean {
    return this.shared.context.limitBytes === 0 || !command.mayGrow || this.shared.hasMemoryFor(totalLength(args));
  }

  /**
   * Whether the disk quota takes the cost that a command's arguments show: each may name an element to change. Those of a
   * script's call have not been admitted either. As at `maxmemory`, its first write must not grow a full dataset.
   */
  #fitsQuota(command: RegisteredCommand, args: readonly Buffer[], isInScript: boolean): boolean {
    if (!command.isWrite) return true;
    const { quota, version } = this.shared;
    if (isInScript) {
      const bytes = totalLength(args);
      const isFirstGrowth = command.mayGrow && version === this.#versionBefore;
      if (!quota.fits(bytes) || (isFirstGrowth && !quota.mayGrowBy(bytes))) return false;
    }
    // The arguments of a push become adjacent elements.
    if (!command.hasOneKey || command.definition.group === 'list') return true;
    return this.executor.keys.fitsRewrite(args[1]!, CHANGE_BYTES * args.length);
  }

  /** As in `ScriptPorts`. */
  #beginCall(command: RegisteredCommand, args: readonly Buffer[], direct?: DirectHandler): DirectResult {
    const { keys, memory } = this.executor;
    this.effects.calledByScript(command, args);
    // A script may replace large collections many times before it ends.
    while (this.freeOverdue());
    if (this.feeds.recorder.hasCleared) runAllSteps(this.feeds.copyBackFor(args));
    memory.begin(
      this.shared.context.workingLimits,
      this.#requestBytes(command) + Math.min(LUA_BYTES, memory.maxBytes / 2),
    );
    if (direct === undefined) return DECLINED;
    if (this.shared.quota.limits !== undefined && !this.#fitsQuota(command, args, true)) return DECLINED;
    this.effects.beginCommand(command, args);
    const value = tryDirect(direct, keys, args);
    if (value !== DECLINED) this.effects.endCommand(command, args);
    return value;
  }

  /**
   * @param heldBytes the part of the working memory that is not available to the command.
   * @param maxStoredBytes limits a reply that will be stored.
   */
  #run(command: RegisteredCommand, args: readonly Buffer[], heldBytes: number, maxStoredBytes?: number): void {
    const executor = this.executor;
    const context = this.#context;
    context.args = args;
    context.reply = executor.keys.reply;
    if (command.isOnScripts) executor.keys.isSkippedByOthers = false;
    executor.memory.begin(this.shared.context.workingLimits, heldBytes);
    if (maxStoredBytes !== undefined)
      executor.memory.restrict(REPLY_COPIES * maxStoredBytes, () => new DiskQuotaError());
    // Scripts and queries limit their own replies.
    executor.countsReply = !command.isOnScripts && !command.isOnIndexes;
    this.effects.beginCommand(command, args);
    executor.run(this.#callHandler, command);
    // The arguments would keep their log entry in memory.
    if (!executor.isRunning) context.args = NO_ARGUMENTS;
    this.effects.endCommand(command, args);
  }

  /** Runs a command that only the keyspace itself can send. */
  *runInternal(args: readonly Buffer[]): Steps<void> {
    this.executor.memory.begin();
    const name = args[0]!.toString('latin1');
    const handler = INTERNAL_COMMANDS.get(name);
    // Replying with an error instead would make this replica diverge.
    assert(handler !== undefined, `Cannot run ${name}: a later version of this program has put it into the log`);
    const steps = handler(this.#internalContext, args);
    if (steps !== undefined) yield* steps;
  }

  /** `#runInner` for a command that a full disk must not stop, such as one that puts popped elements back. */
  *#runWaived(args: readonly Buffer[]): Steps<Buffer> {
    this.shared.quota.isWaived = true;
    const reply = yield* this.#runInner(args);
    this.shared.quota.isWaived = false;
    return reply;
  }

  /** Runs a command to completion. @param maxStoredBytes as for `#run`. @returns its reply. */
  *#runInner(args: readonly Buffer[], maxStoredBytes?: number): Steps<Buffer> {
    this.#innerReply.protocol = this.reply.protocol;
    // The other half is for what the caller makes of the reply, such as an undo record.
    const heldBytes = Math.min((this.shared.context.workingLimits?.totalBytes ?? 0) / 2, MAX_REPLY_BYTES);
    this.executor.redirected(this.#innerReply, () =>
      this.#run(replicatedCommand(args)!, args, heldBytes, maxStoredBytes),
    );
    yield* this.runToEnd(this.#innerReply);
    const reply = this.#innerReply.takeCopy();
    return reply;
  }

  /** Stores the pending events of change feeds. Call this between requests, or the commands of a run. */
  *publishEvents(): Steps<void> {
    this.executor.keys.endRequest();
    this.effects.endRequest();
    yield* this.runSteps(this.feeds.publish());
  }

  /** @param steps each shorter than a time slice. */
  *runSteps(steps: Steps<void>): Steps<void> {
    for (const _ of steps) if (this.mustPause) yield* this.runToEnd();
  }

  /** @returns as `Dataset.freeOverdue`. */
  freeOverdue(): boolean {
    // In that kind of read, pages may be half-way to the disk, and must not be freed.
    if (this.shared.context.local?.expiresKeys) return false;
    for (const dataset of this.databases.all) if (dataset.freeOverdue()) return true;
    return false;
  }

  /** Whether the current command is unfinished, or the time slice is used up. */
  get mustPause(): boolean {
    return this.execution.isPaused || this.executor.isRunning || this.shared.work.isSpent;
  }

  *runToEnd(reply = this.reply): Steps<void> {
    while (this.mustPause) {
      yield;
      this.shared.work.renew();
      if (this.execution.isPaused) this.execution.resume();
      else if (this.executor.isRunning) this.executor.redirected(reply, () => this.executor.proceed());
    }
    this.#context.args = NO_ARGUMENTS;
  }

  /** Aborts the current command and discards its partial reply. */
  abandon(replyStart: number): void {
    this.shared.quota.isWaived = false;
    this.execution.abandon();
    this.executor.abandon();
    this.search.abandon();
    this.reply.truncate(replyStart);
    this.#innerReply.truncate(0);
  }
}

function positionInEntry(request: number, indexInRun: number): number {
  return request * 2 ** 16 + indexInRun;
}

export function mayGrow(request: Request): boolean {
  return commandsOf(request).some(command => command?.mayGrow);
}

/** Whether the command reads an index, which may differ between replicas. */
export function isQuery({ definition, isWrite }: RegisteredCommand): boolean {
  return definition.scope === 'indexes' && !isWrite;
}
