import type { ReplicaContext } from '../../commands/core/context.ts';
import { ANY_LENGTH, type Call, type KeyCopy, type Transaction } from '../../commands/core/key-operation.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { SLICE_SIZE } from '../../commands/core/time-slicing.ts';
import { errorInKeys } from '../../commands/dispatch/command-table.ts';
import { CommandEvents } from '../../commands/execution/command-events.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import type { Census } from '../../commands/ports/census.ts';
import { needsStrong } from '../../commands/syntax/errors.ts';
import { CallerPermissions } from '../../engine-host/caller-permissions.ts';
import type { TransactionHost } from '../../engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import { LOADED_COPIES, REPLY_COPIES } from '../../lib/copy-factors.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { COST, workMeter } from '../../lib/time-slices.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { NEWEST_VERSION } from '../../protocol/redis/log-version.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { errorIn } from '../../protocol/resp/encoded-reply.ts';
import { DECLINED } from '../../scripting/direct/direct-handler.ts';
import { Execution } from '../../scripting/scripts/execution.ts';
import { Scripts } from '../../scripting/scripts/scripts.ts';
import { exceedsReplyLimit } from '../../storage/operations/outcome.ts';
import type { ValueType } from '../../storage/records/value-type.ts';
import type { ChangeListener, ElementChange } from '../../types/dataset/changes.ts';
import { LimitError } from '../../types/dataset/command-memory.ts';
import { type CollectionCache, MAX_STORED_BYTES } from '../crdt/collection-cache.ts';
import { typeOfName } from '../crdt/field-names.ts';
import { KeyEdits } from '../crdt/key-edits.ts';
import {
  MAX_ELEMENTS_OF_COMMAND,
  MAX_FIELDS,
  MAX_KEYS_OF_TRANSACTION,
  MAX_RECORDS_OF_TRANSACTION,
  TOO_MANY_ELEMENTS,
  TOO_MANY_RECORDS,
  tooLittleMemory,
} from '../crdt/limits.ts';
import { changesOnlyFields, isSizeQuery, namesDeletedBy, namesIn } from '../crdt/named-fields.ts';
import { observedFieldsOf, VERSIONS } from '../crdt/observed-fields.ts';
import type { AccessedKey } from './accessed-key.ts';
import { argumentsOf, followUpsOf, withFollowUps } from './follow-ups.ts';
import { noteAskedExpiries, noteChangedKey } from './hidden-expiries.ts';
import { MAX_STEPS, TOO_MANY_KEYS, TOO_MANY_STEPS, TOO_MUCH_WORK } from './limit-errors.ts';
import type { Publication } from './publisher.ts';

/** Like `MAX_STEPS`, for the commands of a transaction, in estimated nanoseconds. */
const MAX_WORK_NS = 400_000_000;

/** A command iterates over its elements up to three times: to read, to store and to reply. */
const MAX_SLICES = (3 * MAX_ELEMENTS_OF_COMMAND) / SLICE_SIZE;

const OTHER_SLOT = 'ERR Script attempted to access a non local key in a cluster node';

/** What a transaction has done. It has changed only the cache. */
export interface Run {
  /** Encoded. */
  reply: Buffer;
  /** In the order of their first access. */
  readonly keys: AccessedKey[];
  readonly publications: Publication[];
  /** The keys that its reading commands have found and missed. */
  hits: number;
  misses: number;
  /** Why it was aborted. */
  error: string | undefined;
  /** The length of its reply, or an estimate, if it was aborted for that. */
  refusedReplyBytes: number | undefined;
  /** Set if that is because it needs this large collection in the cache. */
  awaited: AccessedKey | undefined;
}

/** The run in progress. */
interface OpenRun extends Run {
  /** The keys after the first, by `keyName`. Most runs have none, and a name costs as much as a lookup. */
  laterKeys: Map<string, AccessedKey> | undefined;
  /** The first key that the transaction declares. */
  readonly declared: Buffer | undefined;
  readonly load: (key: Buffer) => AccessedKey;
  /** The edits of each copy, by `keyName`. */
  copied: ReadonlyMap<string, KeyEdits> | undefined;
  readonly census: Census | undefined;
  readonly maxReplyBytes: number;
  /** The cache's size and work at the start, without what the run has dropped from it. */
  startBytes: number;
  readonly startNs: number;
  /** What the fields that it has loaded take in the cache. */
  loadedBytes: number;
  /** The bytes that it has copied for its messages and for the calls of its scripts. */
  copiedBytes: number;
}

/**
 * Runs a transaction to completion on a keyspace's cache, with the ordinary handlers and one reading of the clock. Each
 * key is loaded before the first command that names it. No record changes, so a run can be discarded or repeated.
 */
export class TransactionRunner implements ChangeListener {
  readonly cache: CollectionCache;
  readonly scripts: Scripts;
  readonly #policy: KeyspacePolicy;
  readonly #host: TransactionHost;
  readonly #permissions: CallerPermissions;
  readonly #execution: Execution;
  readonly #events: CommandEvents;
  /** The parts of the context that `inSlotTransaction` commands use. */
  readonly #context: { -readonly [K in keyof ReplicaContext]: ReplicaContext[K] };
  #run: OpenRun | undefined;
  /** Undefined while keys are loaded. */
  #command: RegisteredCommand | undefined;
  /** The reply to the next command, if it asks for the size of a collection. The cache may lack its fields. */
  #size: number | undefined;

  constructor(cache: CollectionCache, policy: KeyspacePolicy, host: TransactionHost) {
    const { executor, dataset, reply } = cache;
    const { db } = policy;
    this.cache = cache;
    this.#policy = policy;
    this.#host = host;
    this.#permissions = new CallerPermissions(
      () => db,
      host.refused,
      () => NEWEST_VERSION,
    );
    this.#events = new CommandEvents(({ key, event }) => {
      if (!this.#isCopy(key)) this.#run!.publications.push(() => host.keyspaceEvents.publish(db, key, event));
    });
    this.#execution = new Execution({
      executor,
      permissions: this.#permissions,
      log: host.log,
      lua: host.lua,
      scriptCompiler: host.scriptCompiler,
      checkSlots: (command, args) => (needsNoKeys(command) ? this.#run!.error : this.#prepare(command, args, true)),
      unsupported: error => void this.#abort(error),
      beginCall: (command, args) => {
        host.calledByScript(db, command, args);
        return DECLINED;
      },
      run: (command, args) => this.#start(command, command.isPureRead ? args : this.#copyOf(args)),
    });
    this.#execution.beginBatch(NEWEST_VERSION);
    executor.keys.unsupported = error => void (this.#run && this.#abort(error));
    this.scripts = new Scripts(executor.keys, host.scripts, this.#execution);
    const context: Partial<Record<keyof ReplicaContext, unknown>> = {
      args: [],
      reply,
      keys: executor.keys,
      scripts: this.scripts,
      keyspace: { countSteps: () => {} },
      server: { wallMs: () => dataset.shared.nowMs, wallMicros: () => 1000 * dataset.shared.nowMs },
      channels: {
        publish: (...[space, channel, payload]: Parameters<TransactionHost['publish']>) => {
          const { census, publications } = this.#run!;
          publications.push({ space, channel, payload });
          return census?.receiversOf(space, channel.toString('latin1')) ?? 0;
        },
        census: () => this.#run!.census,
      },
    };
    this.#context = context as ReplicaContext;
    dataset.listen(this);
  }

  /** @param load puts a key into the cache. The caller must release each of the run's keys. */
  run(transaction: Transaction, wallMs: number, load: OpenRun['load'], maxReplyBytes: number): Run {
    const { commands, protocol, isMulti, keys, caller, copies, census } = transaction;
    const { executor, dataset, reply } = this.cache;
    const run: OpenRun = {
      reply: NO_BYTES,
      keys: [],
      publications: [],
      hits: 0,
      misses: 0,
      error: undefined,
      refusedReplyBytes: undefined,
      awaited: undefined,
      laterKeys: undefined,
      declared: keys[0],
      load,
      copied: undefined,
      census,
      maxReplyBytes,
      startBytes: dataset.bytes,
      startNs: dataset.work.totalNs,
      loadedBytes: 0,
      copiedBytes: 0,
    };
    this.#run = run;
    this.#permissions.begin(caller);
    this.#begin(wallMs);
    reply.protocol = protocol;
    const { lastRefusal } = executor;
    try {
      if (copies !== undefined) this.#restore(copies);
      if (isMulti) reply.array(commands.length);
      for (const args of commands) if (run.error === undefined) this.#runToEnd(args);
      if (reply.byteLength > maxReplyBytes) this.#refuseReply(reply.byteLength);
      if (run.error === undefined) run.reply = copies ? this.#takeWithFollowUps() : reply.takeCopy();
      if (this.#execution.stepsLeft <= 0) run.error ??= TOO_MANY_STEPS;
      // Such a command may have reported edits that the executor has discarded.
      if (executor.lastRefusal !== lastRefusal) run.error ??= tooLittleMemory(undefined, executor.memory.maxBytes);
    } catch (error) {
      run.error = this.#host.commandFailed(this.#context.args, error);
      this.#abandon();
    }
    for (const { key } of copies ?? []) this.cache.drop(key);
    const ns = Math.max(dataset.work.totalNs - run.startNs, COST.luaStep * (MAX_STEPS - this.#execution.stepsLeft));
    workMeter.units += Math.ceil(ns / COST.lookup);
    if (run.error !== undefined) reply.truncate(0);
    this.#end();
    return run;
  }

  /** Caches a script that another node will run, if it is valid. */
  cacheScript(source: Buffer, wallMs: number): void {
    this.#begin(wallMs);
    this.cache.executor.run(() => this.scripts.cache(source));
    this.cache.reply.truncate(0);
    this.#end();
  }

  #restore(copies: readonly KeyCopy[]): void {
    const { dataset } = this.cache;
    const unedited = (): OpenRun['copied'] => new Map(copies.map(({ key }) => [keyName(key), new KeyEdits(key)]));
    this.#run!.copied = unedited();
    for (const { key } of copies) this.cache.drop(key);
    this.#run!.startBytes = dataset.bytes;
    for (const { key, payload, expiryAtMs } of copies) {
      const args = argumentsOf('restore', key, expiryAtMs, payload, 'absttl');
      if (payload.length > 0) dataset.shared.withoutDefaultTtl(() => this.#replyTo(args));
    }
    this.#run!.copied = unedited();
  }

  #isCopy(key: Buffer): boolean {
    return this.#run!.copied?.has(keyName(key)) === true;
  }

  /** Runs a command on a copy. An error aborts the run. */
  #replyTo(args: readonly Buffer[]): Buffer {
    if (this.#run!.error === undefined) this.#runToEnd(args);
    const reply = this.cache.reply.takeCopy();
    this.#run!.error ??= errorIn(reply);
    return reply;
  }

  #takeWithFollowUps(): Buffer {
    const reply = this.cache.reply.takeCopy();
    const ofCopies = [...this.#run!.copied!.values()].filter(({ isReplaced, fields }) => isReplaced || fields.size > 0);
    const writes = followUpsOf(this.cache, ofCopies, args => this.#replyTo(args));
    return withFollowUps(this.cache.reply, writes, reply);
  }

  #begin(wallMs: number): void {
    const { executor, dataset } = this.cache;
    const workingLimits = this.#host.workingMemory.limits;
    const time = { ms: Math.floor(wallMs), offsetMs: 0 };
    dataset.shared.enter({
      time,
      logVersion: NEWEST_VERSION,
      limitBytes: dataset.bytes + MAX_STORED_BYTES,
      workingLimits,
    });
    dataset.shared.defaultTtlMs = this.#policy.ttlMs ?? 0;
    executor.memory.begin(workingLimits);
    executor.keys.beginRequest(true, this.#host.keyspaceEvents.hasCommandEvents ? this.#events : undefined);
    this.#execution.begin({ isLocal: false, isReplying: true, isOutOfMemory: false, scriptSteps: MAX_STEPS });
  }

  #end(): void {
    const { executor, dataset } = this.cache;
    this.#run = this.#command = this.#size = undefined;
    this.#context.args = [];
    dataset.shared.defaultTtlMs = 0;
    executor.countsReply = true;
    executor.keys.endRequest();
    // Only strong keyspaces store their scripts.
    const { unsaved } = this.#host.scripts;
    if (unsaved.size > 0) unsaved.clear();
  }

  #runToEnd(args: readonly Buffer[]): void {
    const { executor, dataset, reply } = this.cache;
    const command = knownCommand(args);
    const dumped = command?.name === 'dump' && args[2]?.equals(VERSIONS) ? this.#accessed(args[1]!) : undefined;
    if (dumped !== undefined) return reply.bulk(observedFieldsOf(dumped.collections.records, dumped.state));
    if (!command?.acceptsArgumentCount(args.length)) return reply.error('ERR this node does not know the command');
    const error = this.#prepare(command, args);
    if (error !== undefined) return reply.error(error);
    this.#start(command, args, command.isWrite || command.isOnScripts ? ANY_LENGTH : this.#run!.maxReplyBytes);
    while (this.#execution.isPaused || executor.isRunning) {
      if (command.isOnFields && executor.slices >= MAX_SLICES) this.#abort(TOO_MANY_ELEMENTS);
      if (this.#exceedsLimits()) return this.#abandon();
      dataset.work.renew();
      if (this.#execution.isPaused) this.#execution.resume();
      else executor.proceed();
    }
  }

  /** @param maxReplyBytes stops the command early, so that a run with too long a reply costs little. */
  #start(command: RegisteredCommand, args: readonly Buffer[], maxReplyBytes = ANY_LENGTH): void {
    const { executor } = this.cache;
    this.#command = command;
    this.#context.args = args;
    this.#context.reply = executor.keys.reply;
    executor.memory.begin(this.#host.workingMemory.limits, this.#heldBytes);
    if (maxReplyBytes < ANY_LENGTH) executor.memory.restrict(REPLY_COPIES * maxReplyBytes, this.#stopReply);
    // Scripts limit their own replies.
    executor.countsReply = !command.isOnScripts;
    executor.keys.events?.begin(command.event, []);
    const size = this.#size;
    this.#size = undefined;
    executor.run(() => (size === undefined ? command.runOnReplica(this.#context) : executor.keys.reply.integer(size)));
  }

  /**
   * Fails the whole run for a command that one Redis server would have run. A script may catch the error, but it was
   * not written to do without that command, so its other writes must not stay.
   */
  #abort(error: string): string {
    this.#run!.error ??= error;
    return error;
  }

  #refuseReply(bytes: number): string {
    if (this.#run!.error === undefined) this.#run!.refusedReplyBytes = bytes;
    return this.#abort(exceedsReplyLimit(bytes).error);
  }

  /** The whole reply may be as long as the keys. */
  readonly #stopReply = (): LimitError => {
    const { keys, maxReplyBytes } = this.#run!;
    const bytes = keys.reduce((sum, { state }) => sum + this.cache.executor.keys.bytesOf(state.key), 0);
    return new LimitError(this.#refuseReply(maxReplyBytes + 1 + bytes));
  };

  #abandon(): void {
    this.#execution.abandon();
    this.cache.executor.abandon();
  }

  /** A script's arguments are valid only during its call, but edits, events and messages refer to them. */
  #copyOf(args: readonly Buffer[]): readonly Buffer[] {
    for (const { length } of args) this.#run!.copiedBytes += length;
    return args.map(argument => Buffer.from(argument));
  }

  /**
   * Loads what the command needs of its keys.
   *
   * @param isOfScript whether the arguments are valid only during the call.
   * @returns an error if it may not run.
   */
  #prepare(command: RegisteredCommand, args: readonly Buffer[], isOfScript = false): string | undefined {
    const run = this.#run!;
    const { dataset } = this.cache;
    if (command.inSlotTransaction === 'never')
      return this.#abort(needsStrong(command.fullName.replace('|', ' ').toUpperCase()));
    dataset.work.add(COST.command);
    const error = errorInKeys(command, args);
    if (error !== undefined) return this.#abort(error);
    this.#command = this.#size = undefined;
    for (const index of command.isOnScripts ? [] : command.keyIndexes(args)) {
      const key = args[index]!;
      if (this.#isCopy(key) || this.#exceedsLimits()) continue;
      const accessed = this.#access(key, isOfScript);
      if (accessed === undefined) return this.#abort(OTHER_SLOT);
      dataset.shared.withoutDefaultTtl(() => this.#load(accessed, { command, args }));
    }
    return this.#exceedsLimits() ? run.error : undefined;
  }

  /** Undefined for a key of another slot. */
  #access(key: Buffer, isOfScript: boolean): AccessedKey | undefined {
    const run = this.#run!;
    const known = this.#accessed(key);
    if (known !== undefined) return known;
    const first = run.declared ?? run.keys[0]?.state.key ?? key;
    if (key !== first && slotOf(key) !== slotOf(first)) return undefined;
    const accessed = run.load(isOfScript ? Buffer.from(key) : key);
    if (run.keys.push(accessed) > 1) run.laterKeys = (run.laterKeys ?? new Map()).set(keyName(key), accessed);
    return accessed;
  }

  #accessed(key: Buffer): AccessedKey | undefined {
    const { keys, laterKeys } = this.#run!;
    return keys[0]?.state.key.equals(key) ? keys[0] : laterKeys?.get(keyName(key));
  }

  #load(accessed: AccessedKey, call: Call & { readonly command: RegisteredCommand }): void {
    const run = this.#run!;
    const { command } = call;
    const type = accessed.incompleteType;
    if (type !== undefined) {
      // Other commands need only the key's type and expiry, except for those that describe its encoding.
      const needsFields = !isSizeQuery(call, type) && (command.definition.crdt || command.fullName.includes('|'));
      const names = needsFields ? namesIn(call, type) : [];
      const bytes = accessed.bytesToLoad(names);
      if (this.#exceedsLimits(bytes)) return;
      if (names === undefined && accessed.state.visible.size > MAX_FIELDS) {
        run.awaited = accessed;
        return void this.#abort(tooLittleMemory(undefined, this.#host.workingMemory.limits.totalBytes));
      }
      if (run.keys.length === 1) this.cache.makeRoom(bytes);
      const { dataset } = this.cache;
      const before = dataset.bytes;
      run.startBytes = Math.min(run.startBytes, before);
      dataset.work.add(COST.record * accessed.loadFields(names));
      run.loadedBytes += dataset.bytes - before;
    }
    const found = this.cache.find(accessed.state.key);
    if (isSizeQuery(call, found?.type)) this.#size = accessed.size;
    if (!command.isWrite) return void (found ? run.hits++ : run.misses++);
    accessed.mayHaveChanged = true;
    accessed.mayBeOverwritten ||= !changesOnlyFields(call);
    accessed.history.willRun(command, found);
    noteAskedExpiries(accessed, call);
    for (const field of namesDeletedBy(call) ?? [])
      if (found === undefined || found.type === typeOfName(field)) accessed.removedNames.push(field);
  }

  /** The working memory that the run holds: what it has loaded, written and replied. */
  get #heldBytes(): number {
    const { dataset, reply } = this.cache;
    const { startBytes, loadedBytes, copiedBytes } = this.#run!;
    const writtenBytes = Math.max(0, dataset.bytes - startBytes - loadedBytes);
    return loadedBytes + LOADED_COPIES * writtenBytes + REPLY_COPIES * reply.byteLength + copiedBytes;
  }

  /** Aborts the run if it has reached a limit. A script may catch the error, but then all its calls fail. */
  #exceedsLimits(bytesToLoad = 0): boolean {
    const run = this.#run!;
    const { totalBytes } = this.#host.workingMemory.limits;
    const bytes = this.#heldBytes + LOADED_COPIES * bytesToLoad;
    if (bytes > totalBytes) run.error ??= tooLittleMemory(bytes, totalBytes);
    if (this.cache.dataset.work.totalNs - run.startNs > MAX_WORK_NS) run.error ??= TOO_MUCH_WORK;
    if (run.keys.length > MAX_KEYS_OF_TRANSACTION) run.error ??= TOO_MANY_KEYS;
    return run.error !== undefined;
  }

  #editsOf(key: Buffer): KeyEdits | undefined {
    return this.#accessed(key)?.edits ?? this.#run!.copied?.get(keyName(key));
  }

  replaced(key: Buffer): void {
    this.#editsOf(key)?.replaced(false);
  }

  elementChanged(change: ElementChange): void {
    const edits = this.#editsOf(change.key);
    if (edits === undefined) return;
    if (edits.fields.size > MAX_RECORDS_OF_TRANSACTION && !this.#isCopy(change.key)) this.#abort(TOO_MANY_RECORDS);
    // Edits that are not recorded cannot be undone.
    if (this.#run!.error === undefined) edits.add(change);
    else edits.isReplaced = true;
  }

  /** The two methods above hear of what the commands on collections change. This notices everything else. */
  changed(_slot: number, key: Buffer, previous: ValueType | undefined, type: ValueType | undefined): void {
    const command = this.#command;
    const accessed = command && this.#accessed(key);
    if (command === undefined || accessed === undefined) return;
    if (command.definition.crdt && previous !== 'string' && type !== 'string') return;
    accessed.history.changed(command, type !== undefined);
    noteChangedKey(accessed, command, this.#context.args);
    accessed.dropUnloaded();
    const isCollection = type !== undefined && type !== 'string';
    if (!isCollection) accessed.edits.replaced(true);
  }
}

/** Whether a script can call the command, although in a `MULTI` it runs on the client's node. */
function needsNoKeys({ isPublication, fullName }: RegisteredCommand): boolean {
  return isPublication || fullName === 'info' || fullName === 'wait' || fullName.startsWith('pubsub|');
}
