import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import type { Executor } from '../../commands/execution/executor.ts';
import { KEY_TOO_LONG } from '../../commands/syntax/errors.ts';
import type { Log } from '../../lib/ports/log.ts';
import { MAX_KEY_BYTES } from '../../protocol/redis/key-limits.ts';
import { FIRST_VERSION, type LogVersion, NEWEST_VERSION, SINCE } from '../../protocol/redis/log-version.ts';
import { BlockPool } from '../../protocol/resp/block-pool.ts';
import { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { OUT_OF_MEMORY } from '../../storage/operations/outcome.ts';
import { KEY_BYTES } from '../../types/dataset/dataset.ts';
import { STEPS_PER_ELEMENT } from '../../types/dataset/shared-state.ts';
import { DECLINED, type DirectHandler, DirectReply, type DirectResult } from '../direct/direct-handler.ts';
import { isError } from './reply-to-lua.ts';
import type { Callee, CallResult, ScriptHost, StepCounter } from './script-host.ts';
import { chargeOfCommand, type FastTier } from './short-runs.ts';

/**
 * Forbidden in version 1 scripts: each replica removed expired keys at a different time, and these commands counted
 * them.
 */
const NOT_IN_FIRST_VERSION: ReadonlySet<string> = new Set(['dbsize', 'randomkey']);

/** These were no-ops in version 1, but scripts could call them. */
const FOUND_IN_FIRST_VERSION: ReadonlySet<string> = new Set(['function|list', 'function|flush']);

const NOT_ALLOWED = 'ERR This Redis command is not allowed from script';

type Access = 'allowed' | 'forbidden' | 'unknown';

/** A cache, by command id. It has no holes, which V8 would read with a generic lookup. */
const inNewestVersion: (Access | undefined)[] = [];

/** Whether scripts of this version can call the command. */
function accessTo(command: RegisteredCommand, version: LogVersion): Access {
  if (version !== NEWEST_VERSION) return decide(command, version);
  while (inNewestVersion.length <= command.id) inNewestVersion.push(undefined);
  inNewestVersion[command.id] ??= decide(command, version);
  return inNewestVersion[command.id]!;
}

function decide(command: RegisteredCommand, version: LogVersion): Access {
  if (!command.existsIn(version) || isTooNew(command, version)) return 'unknown';
  const isNoScript = command.isNoScript || (command.definition.formerly?.isNoScript && version < SINCE.redis72);
  const wasExcluded = version < SINCE.genericCommands && NOT_IN_FIRST_VERSION.has(command.name);
  return isNoScript || wasExcluded || !command.isReplicableIn(version) ? 'forbidden' : 'allowed';
}

/** Whether replicas of the version lack the command. Others with a `logVersion` were already callable in scripts. */
function isTooNew({ fullName, definition }: RegisteredCommand, version: LogVersion): boolean {
  const { scope, logVersion = FIRST_VERSION } = definition;
  const isNew =
    scope === 'dataset' || scope === 'keys' || (scope === 'scripts' && !FOUND_IN_FIRST_VERSION.has(fullName));
  return isNew && logVersion > version;
}

/**
 * Once a script has written too much, further writes fail: an endless loop would otherwise exhaust the memory of all
 * replicas, and again after each restart. This is the limit before log version 4, and the lowest one since.
 */
const MIN_WRITE_LIMIT = 64 << 20;
/** The write limit in a keyspace without `maxmemory`. */
const DEFAULT_WRITE_LIMIT = 1 << 30;

/** What the script may do. */
export interface CallPolicy {
  readonly version: LogVersion;
  readonly mayWrite: boolean;
  readonly mayGrow: boolean;
  /** Whether this replica replies to the client. Only one replica may log. */
  readonly isReplying: boolean;
}

/** The policy while a library's code is loading: it can only log. */
export const LOG_ONLY: CallPolicy = { version: FIRST_VERSION, mayWrite: false, mayGrow: false, isReplying: false };

/** The ACL permissions of the client that runs a script. */
export interface ScriptPermissions {
  /** @returns the call with the command's original name; undefined if `rename-command` has taken its name away. */
  translate(args: readonly Buffer[]): readonly Buffer[] | undefined;
  allow(command: RegisteredCommand, args: readonly Buffer[]): boolean;
  /** Logs a denial. @returns the error if the client may not run the command. */
  check(command: RegisteredCommand, args: readonly Buffer[], context: 'lua'): string | undefined;
}

export interface ScriptPorts {
  readonly executor: Executor;
  readonly permissions: ScriptPermissions;
  readonly log: Log;
  /** Lua as a WebAssembly module. */
  readonly lua: Uint8Array;
  readonly scriptCompiler?: FastTier | undefined;
  /** The error if the call leaves the script's slot in a sharded keyspace. */
  checkSlots?(command: RegisteredCommand, args: readonly Buffer[]): string | undefined;
  /** Hears of each call that is refused although Redis allows it in scripts. */
  unsupported?(error: string): void;
  /** Accounts for a call, and tries its direct handler. If that declines, `run` must follow. */
  beginCall(command: RegisteredCommand, args: readonly Buffer[], direct?: DirectHandler): DirectResult;
  /** Runs a command, which writes its reply to `executor.keys.reply`. */
  readonly run: (command: RegisteredCommand, args: readonly Buffer[]) => void;
}

/** Executes the commands that a script calls, on this replica's dataset. */
export class CommandCalls implements ScriptHost {
  readonly #ports: ScriptPorts;
  readonly #executor: Executor;
  readonly #reply = new ReplyWriter(new BlockPool());
  #policy = LOG_ONLY;
  /** Whether the current command must not be interrupted by the step limit. */
  #isAtomic = false;
  #hasWritten = false;
  #hasFailedCall = false;
  #randomSeed: bigint | undefined;
  #changesBefore = 0;
  #writtenBytesBefore = 0;
  /** The size of the keyspace when the script started. */
  #bytesBefore = 0;
  /** Whether the script was denied a command for lack of memory. */
  wasRefusedMemory = false;
  commandSlices = 0;
  charge = 0;
  readonly #addCharge = (steps: number): void => {
    this.charge += steps;
  };
  readonly #refuse = (error: string): void => this.#reply.error(error);
  readonly #proceed = (): void => this.#executor.proceed();

  constructor(ports: ScriptPorts) {
    this.#ports = ports;
    this.#executor = ports.executor;
  }

  /** Counts a message that the script publishes towards its write limit. */
  published(bytes: number): void {
    this.#writtenBytesBefore -= bytes;
  }

  /** Call this before each script. */
  begin(policy: CallPolicy): this {
    this.#policy = policy;
    this.charge = 0;
    this.#hasWritten = false;
    this.#hasFailedCall = false;
    this.#randomSeed = undefined;
    this.#changesBefore = this.#executor.keys.dataset.shared.version;
    this.#writtenBytesBefore = this.#writtenBytes();
    this.#bytesBefore = this.#executor.keys.dataset.shared.bytes;
    return this;
  }

  /** Whether the script has called a write command, even one that changed nothing. */
  get hasWritten(): boolean {
    return this.#hasWritten;
  }

  /** Whether the script has changed data, and one of its calls has returned an error. */
  get hasRunPartly(): boolean {
    return (
      this.#hasFailedCall && this.#hasWritten && this.#executor.keys.dataset.shared.version !== this.#changesBefore
    );
  }

  randomSeed(): bigint | undefined {
    if (this.#policy.version < SINCE.entrySeeds) return undefined;
    const half = (): bigint => BigInt(this.#executor.keys.random(2 ** 24));
    this.#randomSeed ??= (half() << 24n) | half();
    return this.#randomSeed;
  }

  /** From log version 4 on every change counts, even a deletion, because it is buffered for the disk. */
  #writtenBytes(): number {
    const { writtenBytes, version } = this.#executor.keys.dataset.shared;
    return this.#policy.version >= SINCE.limits ? writtenBytes + KEY_BYTES * version : writtenBytes;
  }

  /** Negative if the keyspace has shrunk. Unlike `#writtenBytes`, it counts the elements of large collections. */
  grownBytes(): number {
    return this.#policy.version < SINCE.limits ? 0 : this.#executor.keys.dataset.shared.bytes - this.#bytesBefore;
  }

  /** Enough to fill the keyspace, or to rewrite all of it. */
  #writeLimit(): number {
    if (this.#policy.version < SINCE.limits) return MIN_WRITE_LIMIT;
    const { limitBytes } = this.#executor.keys.dataset.context;
    return Math.max(MIN_WRITE_LIMIT, limitBytes || DEFAULT_WRITE_LIMIT, 2 * this.#bytesBefore);
  }

  call(given: readonly Buffer[], protocol: 2 | 3, script: StepCounter): CallResult {
    const translated = this.#ports.permissions.translate(given);
    const command = translated && knownCommand(translated);
    const args = translated ?? given;
    const error = this.#admit(command, args);
    if (error === undefined) this.#ports.beginCall(command!, args);
    return this.#start(error ?? command!, args, protocol, script);
  }

  callResolved(args: readonly Buffer[], { command, direct }: Callee, script: StepCounter): CallResult | DirectReply {
    if (this.#ports.permissions.translate(args) !== args) return this.call(args, 2, script);
    const { work } = this.#executor.keys.dataset;
    const { visited } = work;
    const error = this.#admit(command, args);
    const value = error === undefined ? this.#ports.beginCall(command, args, direct) : DECLINED;
    if (value === DECLINED) return this.#start(error ?? command, args, 2, script);
    const reply = new DirectReply(value);
    const steps = STEPS_PER_ELEMENT * (work.visited - visited);
    this.commandSlices++;
    this.charge += steps + chargeOfCommand(reply.length);
    script.chargeSteps(steps);
    return reply;
  }

  proceed(script = STOPPED_SCRIPT): CallResult {
    return this.#runSlice(script, this.#proceed, undefined, undefined);
  }

  /** Whether a write command has started and must finish, even if its script was stopped. If so, call `proceed`. */
  get mustProceed(): boolean {
    return this.#isAtomic && this.#executor.isRunning;
  }

  /** Call this when the script has ended. Discards the reply of a command that it did not wait for. */
  end(): void {
    this.#isAtomic = false;
    this.#reply.discard();
  }

  /**
   * Runs a time slice of a command with the script's reply writer. `chargeSteps` throws when the script runs out of steps, so
   * the command is charged after the slice, never between two related changes. Old log versions stop some in the middle.
   */
  #runSlice<A, B>(script: StepCounter, slice: (a: A, b: B) => void, a: A, b: B): CallResult {
    const { charge } = this;
    const isChargedAfter = this.#isAtomic || this.#policy.version >= SINCE.shortScripts;
    this.commandSlices++;
    this.#executor.redirected(this.#reply, slice, isChargedAfter ? this.#addCharge : chargerOf(script), a, b);
    script.chargeSteps(this.charge - charge);
    if (this.#executor.isRunning) return undefined;
    const reply = this.#reply.takeRange();
    this.charge += chargeOfCommand(reply.end - reply.start);
    this.#hasFailedCall ||= isError(reply);
    return reply;
  }

  /** @returns the error if the script may not make this call. */
  #admit(command: RegisteredCommand | undefined, args: readonly Buffer[]): string | undefined {
    const error = this.#refusalOf(command, args);
    this.#isAtomic = command?.isWrite === true && this.#policy.version >= SINCE.atomicCalls;
    if (error === undefined) this.#hasWritten ||= command!.isWrite;
    else this.wasRefusedMemory ||= error === OUT_OF_MEMORY.error;
    return error;
  }

  /** Runs the first time slice of a command, or replies with an error. */
  #start(
    command: RegisteredCommand | string,
    args: readonly Buffer[],
    protocol: 2 | 3,
    script: StepCounter,
  ): CallResult {
    this.#reply.protocol = protocol;
    if (typeof command === 'string') return this.#runSlice(script, this.#refuse, command, undefined);
    return this.#runSlice(script, this.#ports.run, command, args);
  }

  /** The error texts are Redis's (script.c, `scriptCall`). */
  #refusalOf(command: RegisteredCommand | undefined, args: readonly Buffer[]): string | undefined {
    const { version } = this.#policy;
    const access = command && accessTo(command, version);
    if (command === undefined || access === 'unknown') return 'ERR Unknown Redis command called from script';
    if (!command.acceptsArgumentCountIn(version, args.length))
      return 'ERR Wrong number of args calling Redis command from script';
    if (access === 'forbidden') {
      if (!command.isNoScript) this.#ports.unsupported?.(NOT_ALLOWED);
      return NOT_ALLOWED;
    }
    const denied = this.#ports.permissions.check(command, args, 'lua') ?? this.#ports.checkSlots?.(command, args);
    if (denied !== undefined) return denied;
    for (let i = 1; i < args.length; i++)
      if (args[i]!.length > MAX_KEY_BYTES && command.keyIndexes(args).includes(i)) return KEY_TOO_LONG;
    // As in Redis, a read-only script may not publish either.
    if (!command.isWrite && !command.isPublication) return undefined;
    if (!this.#policy.mayWrite) return 'ERR Write commands are not allowed from read-only scripts.';
    // As in Redis, a script that has already written may continue to write.
    if (command.mayGrow && !this.#policy.mayGrow && !this.#hasWritten) return OUT_OF_MEMORY.error;
    const bytes = Math.max(this.#writtenBytes() - this.#writtenBytesBefore, this.grownBytes());
    return bytes > MIN_WRITE_LIMIT && bytes > this.#writeLimit()
      ? `ERR the script has written more than ${Math.floor(this.#writeLimit() / 2 ** 20)} MiB`
      : undefined;
  }

  allows(given: readonly Buffer[]): boolean | undefined {
    const args = this.#ports.permissions.translate(given);
    if (args === undefined) return undefined;
    const command = knownCommand(args);
    const { version } = this.#policy;
    if (!command?.existsIn(version)) return undefined;
    return !command.acceptsArgumentCountIn(version, args.length) || this.#ports.permissions.allow(command, args);
  }

  log(isWarning: boolean, text: string): void {
    if (!this.#policy.isReplying) return;
    const fields = { text: text.slice(0, MAX_LOGGED_LENGTH) };
    if (isWarning) this.#ports.log.warn('a script logged a message', fields);
    else this.#ports.log.info('a script logged a message', fields);
  }
}

function chargerOf(script: StepCounter): (steps: number) => void {
  return steps => script.chargeSteps(steps);
}

const STOPPED_SCRIPT: StepCounter = { chargeSteps: () => {} };

/** As in Redis. */
const MAX_LOGGED_LENGTH = 1_024;
