import type { Actors } from '../../clock/actors.ts';
import type { AclLogEvent } from '../../commands/acl/users.ts';
import { replyingErrors } from '../../commands/core/command-error.ts';
import type { ReplicaContext } from '../../commands/core/context.ts';
import type { KeyEvent } from '../../commands/core/key-events.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import type { ChangeListener } from '../../data/changes.ts';
import { CommandEvents } from '../../data/command-events.ts';
import { isOnScripts, knownCommand, replicatedCommand } from '../../data/command-lookup.ts';
import { type CommandVersion, FIRST_VERSION, higherVersion, LIMITS_VERSION } from '../../data/command-version.ts';
import { DatabaseSelection } from '../../data/database-selection.ts';
import { type Databases, INTERNAL_INDEX } from '../../data/databases.ts';
import type { Dataset } from '../../data/dataset.ts';
import type { LocalRead } from '../../data/execution-context.ts';
import { Executor, SLICE_SIZE } from '../../data/executor.ts';
import type { SharedState } from '../../data/shared-state.ts';
import { WholeKeyspace } from '../../data/whole-keyspace.ts';
import { assert } from '../../lib/assert.ts';
import type { HashKey } from '../../lib/half-sip-hash.ts';
import type { Steps } from '../../lib/steps.ts';
import { BlockPool } from '../../resp/block-pool.ts';
import { ReplyWriter } from '../../resp/reply-writer.ts';
import { Functions } from '../../scripting/functions/functions.ts';
import { Execution, type RequestMode } from '../../scripting/scripts/execution.ts';
import { Scripts } from '../../scripting/scripts/scripts.ts';
import type { KeyWatcher } from '../../store/observers.ts';
import { OUT_OF_MEMORY } from '../../store/operations/outcome.ts';
import { MAX_EXPECTED, RecordStore } from '../../store/record-store.ts';
import type { NodeHost, ScriptingHost } from '../engine-host.ts';
import { bytesOf, type Request } from '../strong-request.ts';
import { CONFIRM, confirm, HAND_OVER, handOver, PUT_BACK, putBack } from './blocking/legacy-deliveries.ts';
import { HAS_ELEMENTS, RESOLVE, replyHasElements, replyResolved } from './blocking/readiness.ts';
import { MAY_HAVE_LOST, type RefusedPush } from './blocking/undo-pop.ts';
import { dropRecords, UNDO_POP, UNDOABLE_POP, undoablePop, undoPop } from './blocking/undoable-pops.ts';
import { EntryBudget } from './entry-budget.ts';
import { joinReplies } from './join-replies.ts';
import { REMOVE_EXPIRED_FIELDS, removeExpiredFields } from './remove-expired-fields.ts';
import { Replica } from './replica.ts';
import type { Batch } from './requests/batch.ts';
import { CallerPermissions } from './requests/caller-permissions.ts';
import { EVICT, evict } from './requests/evict-command.ts';
import { COUNT_ALL, REMOVE_EXPIRED } from './requests/internal-request.ts';
import { LIST_KEYS, listKeys } from './requests/key-listing.ts';

/** In log version 1: records examined for expiry, per request and per batch. */
const SWEPT_PER_REQUEST = 4;
const SWEPT_PER_BATCH = 64;

/** The state machine's side effects. */
export interface StateMachinePorts
  extends Pick<NodeHost, 'log' | 'commandFailed'>,
    Pick<ScriptingHost, 'lua' | 'publish'> {
  /** The number of the keyspace's first database. */
  readonly firstDb: number;
  /** Wakes blocked clients. */
  listenerOf?(dataset: Dataset): ChangeListener;
  countReads?(hits: number, misses: number): void;
  /** An entry has evicted a key. */
  evicted?(): void;
  /** For `OBJECT FREQ`. */
  readonly isLfu?: () => boolean;
  /** For `ACL LOG`. */
  refused?(refusal: AclLogEvent): void;
  /** For `MONITOR`: a script calls a command. */
  called?(db: number, command: RegisteredCommand, args: readonly Buffer[]): void;
  /** Keyspace events. */
  readonly events?: {
    readonly hasCommandEvents: boolean;
    has(event: KeyEvent): boolean;
    publish(db: number, key: Buffer, event: KeyEvent): void;
  };
}

const NO_COMMAND: readonly Buffer[] = [];

type Replies = readonly Buffer[];

type BatchMode = Pick<RequestMode, 'isLocal' | 'isReplying'>;

/** Reads of more keys or elements go through the log, where they can be time-sliced. */
const MAX_LOCAL_READ = 10_000;

/** Once the replies to a batch of reads reach this size, its remaining reads wait for the next batch. */
const MAX_READ_BYTES = 64 << 20;

/** Once the replies to a log entry reach this size, further reads in it are rejected. A single transaction can do that. */
const MAX_REPLY_BYTES = 1 << 30;
const REPLIES_TOO_LONG = `ERR the replies to these commands have more than ${MAX_REPLY_BYTES} bytes: send fewer at once`;

/** Whether the command leaves the replica unchanged. Even a read-only script may be added to the cache. */
function isRead({ definition }: RegisteredCommand): boolean {
  return definition.scope !== 'scripts' && definition.flags.includes('readonly');
}

function mayGrow({ commands }: Request): boolean {
  return commands.some(args => knownCommand(args)?.mayGrow);
}

function firstKeyOf(args: readonly Buffer[], command = knownCommand(args)): Buffer | undefined {
  return command?.keys.first === 1 ? args[1] : undefined;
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
  readonly #shared: SharedState;
  readonly #executor: Executor;
  readonly #selection: DatabaseSelection;
  #currentCommand = NO_COMMAND;
  readonly #execution: Execution;
  readonly #reply = new ReplyWriter(new BlockPool());
  readonly #request = { hasFailedWrite: false };
  /** For replies that an internal command inspects first. */
  readonly #innerReply = new ReplyWriter();
  /** The part of a command's context that never changes. */
  readonly #services: Omit<ReplicaContext, 'args' | 'reply' | 'keys'>;
  /** The batch in progress. */
  #paused: Steps<Replies> | undefined;
  /** Whether this replica replies to the current request. Only that replica may publish. */
  #isReplying = false;
  /** The lookups of the current command that have found nothing. */
  #misses = 0;
  /** Whether the current transaction began with memory full, and has not written yet. */
  #isUndecided = false;
  #watcher: KeyWatcher | undefined;
  readonly #events: CommandEvents;
  readonly #ports: StateMachinePorts;
  readonly #permissions = new CallerPermissions(
    () => this.#selection.selected,
    refusal => this.#isReplying && this.#ports.refused?.(refusal),
    () => this.databases.shared.context.logVersion,
  );

  constructor(actors: Actors, hashKey: HashKey, ports: StateMachinePorts) {
    const replica = new Replica(() => new RecordStore({ actors, hashKey, hasDigests: false }));
    const { databases } = replica;
    const { shared } = databases;
    const executor = new Executor(databases.at(0), this.#reply);
    const selection = new DatabaseSelection(databases, executor, ports.firstDb, () => dropRecords(databases));
    this.replica = replica;
    this.databases = databases;
    this.#shared = shared;
    if (ports.isLfu !== undefined) shared.isLfu = ports.isLfu;
    this.#executor = executor;
    this.#selection = selection;
    this.#ports = ports;
    this.#events = new CommandEvents(
      ({ db, key, event }) => ports.events!.publish(db, key, event),
      () => selection.selected,
    );
    databases.observe(dataset => dataset.dbIndex !== INTERNAL_INDEX && this.#listenTo(dataset));
    const run = (command: RegisteredCommand, args: readonly Buffer[]): void => {
      if (this.#isReplying) ports.called?.(selection.selected, command, args);
      // A script may replace large collections many times before it ends.
      while (this.#freeOverdue());
      this.#run(command, args);
    };
    const { log, lua } = ports;
    this.#execution = new Execution({ executor, permissions: this.#permissions, run, log, lua });
    this.#services = {
      request: this.#request,
      databases: selection,
      keyspace: new WholeKeyspace(executor),
      scripts: new Scripts(executor, replica.scripts, this.#execution),
      functions: new Functions(executor, replica.libraries, this.#execution),
      server: { wallMs: () => shared.nowMs, wallMicros: () => shared.nowMs * 1_000 },
      channels: {
        publish: (space, channel, payload) => {
          this.#execution.published(payload.length);
          if (this.#isReplying) ports.publish(space, channel, payload);
        },
      },
    };
  }

  #listenTo(dataset: Dataset): void {
    const { listenerOf, events, firstDb } = this.#ports;
    const changed = (slot: number, key: Buffer): void =>
      this.#watcher?.changed(slot, key, this.#permissions.clientId, dataset.dbIndex);
    if (listenerOf !== undefined) dataset.listen(listenerOf(dataset));
    dataset.listen({
      missed: key => {
        this.#misses++;
        this.#executor.events?.missed(key);
      },
      expired: key => {
        if (this.replica.expiresByLog && this.#isReplying) events?.publish(firstDb + dataset.dbIndex, key, 'expired');
      },
      changed: ({ slot, key, previous, value }) => (previous ?? value) !== undefined && changed(slot, key),
      expiryChanged: changed,
      cleared: () => {
        this.#watcher?.changedAll();
        // A replica is also cleared when it is discarded, perhaps with half of a snapshot.
        if (this.#currentCommand !== NO_COMMAND) dropRecords(this.databases, dataset);
      },
      swapped: () => this.#watcher?.changedAll(),
    });
  }

  /** The keys of a database, for reading between entries. Valid until the next call. */
  keysAt(dbIndex: number): Executor {
    this.#executor.dataset = this.databases.forReading(dbIndex);
    return this.#executor;
  }

  /** The command that is running, or has thrown. */
  get currentCommand(): readonly Buffer[] {
    return this.#currentCommand;
  }

  get isWatched(): boolean {
    return this.#watcher !== undefined;
  }

  /** Reports every change to the watcher, with the client that made it. */
  watch(watcher: KeyWatcher | undefined): void {
    this.#watcher = watcher;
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
      this.#isReplying = false;
      databases.at(0).sweepExpired(Number.POSITIVE_INFINITY);
      replica.resetDigest();
    }
    const joining = yield* this.#runAll(requests, version, { isLocal: false, isReplying: wantsReplies });
    const replies = yield* joining;
    if (!replica.expiresByLog) databases.at(0).sweepExpired(SWEPT_PER_BATCH + SWEPT_PER_REQUEST * requests.length);
    return replies;
  }

  /** @returns the steps that join the replies. Other requests may run between them. */
  *#runAll(requests: readonly Request[], version: CommandVersion, mode: BatchMode): Steps<Steps<Replies>> {
    this.#execution.beginBatch(version);
    const ends: number[] = [];
    const budget = new EntryBudget();
    const chargesCommands = version >= LIMITS_VERSION && !mode.isLocal && requests.length > 1;
    const shared = this.#shared;
    // Indexes, because V8 allocates an iterator for each `for…of` in a generator.
    for (let r = 0; r < requests.length; r++) {
      const request = requests[r]!;
      if (r % MAX_EXPECTED === 0) this.#prefetch(requests, r);
      const isDue = !budget.isSpent && !(mode.isLocal && this.#reply.byteLength >= MAX_READ_BYTES);
      if (isDue && chargesCommands) this.#chargeReads(budget, request);
      // Other replicas skip reads, except scripts: these count towards the budget, and may be new to the cache.
      if (isDue && (mode.isReplying || !request.isRead || isOnScripts(request))) {
        const requestStart = this.#reply.byteLength;
        const changesBefore = shared.version;
        const commands = this.#begin(request, version, mode);
        for (let c = 0; c < commands.length; c++) {
          const args = commands[c]!;
          // Start on a fresh time slice: such a command sorts its keys without yielding.
          if (args.length > MAX_LOCAL_READ && !mode.isLocal) yield;
          const command = replicatedCommand(args);
          const replyStart = this.#reply.byteLength;
          const { selected } = this.#selection;
          const { visited } = shared.work;
          this.#currentCommand = args;
          try {
            if (command === undefined) yield* this.#runInternal(args);
            else this.#runUnlessRefused(command, args);
            if (this.#mustPause) yield* this.#runToEnd();
          } catch (error) {
            // A failed read leaves this replica equal to the others, so it only gets an error.
            if (!request.isRead && !(command !== undefined && isRead(command))) throw error;
            this.#abandonCommand(replyStart);
            this.#reply.error(this.#ports.commandFailed(args, error));
          }
          this.#currentCommand = NO_COMMAND;
          // The errors of reads may differ between replicas.
          if (c + 1 < commands.length && command !== undefined && !isRead(command))
            this.#request.hasFailedWrite ||= this.#reply.isErrorAt(replyStart);
          const isScript = command?.definition.scope === 'scripts';
          // As in Redis, a script's SELECT ends with the script.
          if (isScript) this.#selection.select(selected);
          if (chargesCommands && (isScript || (!request.isRead && command?.isWrite !== false)))
            budget.chargeWrite(this.#reply.byteLength - replyStart, isScript ? 0 : shared.work.visited - visited);
          while (this.#freeOverdue()) if (this.#mustPause) yield* this.#runToEnd();
          if (!this.#isUndecided) continue;
          if (shared.version !== changesBefore || command?.isPublication) this.#admitRest();
          else if (isScript && this.#execution.wasRefusedMemory && this.#reply.isErrorAt(replyStart)) {
            this.#reply.truncate(requestStart);
            this.#reply.error(OUT_OF_MEMORY.error);
            break;
          }
        }
        budget.chargeScripts(this.#execution.share);
      }
      ends.push(this.#reply.byteLength);
    }
    this.#executor.endRequest();
    const segments = this.#reply.takeSegments();
    const replies = mode.isReplying ? joinReplies(segments, ends) : joinReplies([], []);
    this.#reply.recycle();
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

  /** @returns as `Dataset.freeOverdue`. */
  #freeOverdue(): boolean {
    // In that kind of read, pages may be half-way to the disk, and must not be freed.
    if (this.#shared.context.local?.expiresKeys) return false;
    for (const dataset of this.databases.all) if (dataset.freeOverdue()) return true;
    return false;
  }

  /** Whether the current command is unfinished, or the time slice is used up. */
  get #mustPause(): boolean {
    return this.#execution.isPaused || this.#executor.isRunning || this.#shared.work.isSpent;
  }

  *#runToEnd(reply = this.#reply): Steps<void> {
    while (this.#mustPause) {
      yield;
      this.#shared.work.renew();
      if (this.#execution.isPaused) this.#execution.resume();
      else if (this.#executor.isRunning) this.#executor.redirected(reply, () => this.#executor.proceed());
    }
  }

  /** Aborts the current command and discards its partial reply. */
  #abandonCommand(replyStart: number): void {
    this.#execution.abandon();
    this.#executor.abandon();
    this.#reply.truncate(replyStart);
    this.#innerReply.truncate(0);
  }

  /** Skips the rest of an entry that has thrown. Its changes so far remain. */
  abandonEntry(): void {
    this.#paused = undefined;
    this.#currentCommand = NO_COMMAND;
    this.#abandonCommand(0);
  }

  #runUnlessRefused(command: RegisteredCommand, args: readonly Buffer[]): void {
    const denied = this.#permissions.check(command, args, 'multi');
    if (denied !== undefined) this.#reply.errorBytes(denied);
    else if (!this.#hasMemoryFor(command, args)) this.#reply.error(OUT_OF_MEMORY.error);
    else if (this.#reply.byteLength >= MAX_REPLY_BYTES && isRead(command)) this.#reply.error(REPLIES_TOO_LONG);
    else this.#run(command, args);
  }

  /** Checks a single command, and before log version 4 each command of a transaction. */
  #hasMemoryFor(command: RegisteredCommand, args: readonly Buffer[]): boolean {
    if (this.#shared.context.limitBytes === 0 || !command.mayGrow) return true;
    return this.#shared.hasMemoryFor(args.reduce((bytes, { length }) => bytes + length, 0));
  }

  /**
   * Runs read-only requests outside the log.
   *
   * @returns the steps that join the replies (see `apply`), or undefined if the requests must go through the log. That
   * is the case if they need time slicing, or read a key that has expired by the local clock but not by the log's: it
   * could be missing in one reply, and back in a later one from another node.
   */
  read(requests: readonly Request[], local: LocalRead, version: CommandVersion): Steps<Replies> | undefined {
    assert(this.#paused === undefined, 'Cannot read: an entry has not ended');
    if (requests.some(mayTakeLong)) return undefined;
    const { time, logVersion, limitBytes } = this.#shared.context;
    this.#shared.enter({ time, logVersion, limitBytes, local });
    this.#events.isDeferred = true;
    const replies = this.#readNow(requests, version);
    this.#shared.enter({ time, logVersion, limitBytes });
    this.#events.isDeferred = false;
    if (replies === undefined) this.#events.drop();
    else this.#events.publish();
    return replies;
  }

  #readNow(requests: readonly Request[], version: CommandVersion): Steps<Replies> | undefined {
    const steps = this.#runAll(requests, version, { isLocal: true, isReplying: true });
    let step = steps.next();
    while (!step.done && !this.#isLongRead) step = steps.next();
    if (step.done) return this.#shared.hasReadExpiring || this.#execution.needsEntry ? undefined : step.value;
    this.#abandonCommand(0);
    return undefined;
  }

  /** Whether a command outside a script has exceeded `MAX_LOCAL_READ`. */
  get #isLongRead(): boolean {
    return (
      this.#executor.isRunning && this.#executor.slices * SLICE_SIZE >= MAX_LOCAL_READ && !this.#execution.isPaused
    );
  }

  /** @returns the commands to run: none if memory is full, or a watched key has changed. */
  #begin(request: Request, version: CommandVersion, mode: BatchMode): Request['commands'] {
    const { protocol, isRead, commands, watched, caller, selection, scriptSteps } = request;
    this.#selection.begin(selection?.dbIndex ?? 0, selection?.count ?? 1, isRead);
    this.#permissions.begin(caller);
    this.#request.hasFailedWrite = false;
    this.#shared.defaultTtlMs = request.ttlMs ?? 0;
    this.#reply.protocol = protocol;
    this.#isReplying = mode.isReplying;
    const events =
      mode.isReplying && selection?.dbIndex !== INTERNAL_INDEX && this.#ports.events?.hasCommandEvents
        ? this.#events
        : undefined;
    events?.begin(undefined, []);
    this.#executor.beginRequest({ isLocal: isRead && !isOnScripts(request), events });
    const isOutOfMemory = this.#checkMemory(request, version);
    this.#execution.begin({ isLocal: mode.isLocal, isReplying: mode.isReplying, isOutOfMemory, scriptSteps });
    this.#isUndecided = isOutOfMemory && version >= LIMITS_VERSION && watched !== undefined;
    if (watched === undefined) return commands;
    if (this.#isUndecided && mayGrow(request)) {
      this.#reply.error(OUT_OF_MEMORY.error);
      return [];
    }
    if (watched.some(({ dbIndex = 0, key, version }) => this.databases.at(dbIndex).versionOf(key) !== version)) {
      this.#reply.nullArray();
      return [];
    }
    this.#reply.array(commands.length);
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
  #checkMemory(request: Request, version: CommandVersion): boolean {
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
    this.#execution.ignoreMemoryLimit();
  }

  #run(command: RegisteredCommand, args: readonly Buffer[]): void {
    const executor = this.#executor;
    const { databases, keyspace, scripts, functions, server, channels, request } = this.#services;
    const context = {
      args,
      reply: executor.reply,
      keys: executor,
      databases,
      keyspace,
      scripts,
      functions,
      server,
      channels,
      request,
    };
    executor.events?.begin(command.event, this.#ports.events!.has('keymiss') ? command.keysRead(args) : []);
    this.#misses = 0;
    executor.run(() => command.runOnReplica(context), firstKeyOf(args, command));
    if (!command.isWrite && this.#isReplying) this.#countReads(command, args);
  }

  /** A command may look up a key more than once. One that needs several time slices is not counted. */
  #countReads(command: RegisteredCommand, args: readonly Buffer[]): void {
    if (command.definition.scope === 'scripts' || this.#executor.isRunning) return;
    const keys = command.keyIndexes(args).length;
    const misses = Math.min(keys, this.#misses);
    this.#ports.countReads?.(keys - misses, misses);
  }

  /** Runs a command to completion. @returns its reply. */
  *#runInner(args: readonly Buffer[]): Steps<Buffer> {
    this.#innerReply.protocol = this.#reply.protocol;
    this.#executor.redirected(this.#innerReply, () => this.#run(replicatedCommand(args)!, args));
    yield* this.#runToEnd(this.#innerReply);
    const reply = Buffer.concat(this.#innerReply.takeSegments());
    this.#innerReply.recycle();
    return reply;
  }

  /** Runs an internal command, which clients cannot send. */
  *#runInternal(args: readonly Buffer[]): Steps<void> {
    const name = args[0]!.toString('latin1');
    const run = (command: readonly Buffer[]): Steps<Buffer> => this.#runInner(command);
    if (name === 'watch') this.#replyVersions(args);
    else if (name === REMOVE_EXPIRED) yield* this.#removeExpired(args);
    else if (name === REMOVE_EXPIRED_FIELDS) yield* removeExpiredFields(this.#executor, args.slice(1));
    else if (name === EVICT) this.#evict(args);
    else if (name === COUNT_ALL) this.#executor.reply.integer(this.databases.keyCount);
    else if (name === HAS_ELEMENTS) replyHasElements(this.#executor, args.slice(1));
    else if (name === RESOLVE) replyingErrors(this.#executor.reply, () => replyResolved(this.#executor, args.slice(1)));
    else if (name === LIST_KEYS) this.#executor.reply.bulk(listKeys(this.#executor.dataset, args));
    else if (name === HAND_OVER) yield* handOver(this.#executor, args, run);
    else if (name === PUT_BACK) yield* putBack(this.#executor, this.databases, args, run, push => this.#logLost(push));
    else if (name === CONFIRM) yield* confirm(this.#executor, this.databases, args, run);
    else if (name === UNDOABLE_POP) yield* undoablePop(this.#executor, this.databases, args, run);
    else if (name === UNDO_POP) this.#logLost(yield* undoPop(this.#executor, this.databases, args, run));
    // Replying with an error instead would make this replica diverge.
    else assert(false, `Cannot run ${name}: a later version of this program has put it into the log`);
  }

  #logLost(refused: RefusedPush | undefined): void {
    if (refused === undefined || !this.#isReplying) return;
    const db = this.#ports.firstDb + this.#executor.dataset.dbIndex;
    this.#ports.log.warn(MAY_HAVE_LOST, { db, key: refused.key.toString(), reason: refused.error });
  }

  *#removeExpired(args: readonly Buffer[]): Steps<void> {
    for (let i = 1; i < args.length; i++) {
      this.#executor.dataset.removeExpired(args[i]!);
      this.#shared.work.spend(1);
      if (this.#mustPause) yield* this.#runToEnd();
    }
    this.#executor.reply.ok();
  }

  #evict(args: readonly Buffer[]): void {
    const { dataset, reply } = this.#executor;
    const { evicted, events, firstDb } = this.#ports;
    evict(dataset, args, key => {
      evicted?.();
      if (this.#isReplying) events?.publish(firstDb + dataset.dbIndex, key, 'evicted');
    });
    reply.ok();
  }

  /** For `WATCH`. The session keeps the versions. */
  #replyVersions([, ...keys]: readonly Buffer[]): void {
    const { reply } = this.#executor;
    reply.array(keys.length);
    for (const key of keys) reply.integer(this.#executor.dataset.versionOf(key));
  }
}
