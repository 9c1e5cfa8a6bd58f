import type { Executor } from '../../commands/execution/executor.ts';
import type { ScriptKind } from '../../commands/ports/keyspaces.ts';
import { COST } from '../../lib/time-slices.ts';
import { NO_WORKING_LIMITS } from '../../lib/working-memory.ts';
import { type LogVersion, NEWEST_VERSION, SINCE } from '../../protocol/redis/log-version.ts';
import { markPartial } from '../../protocol/resp/partial-errors.ts';
import { MAX_BUFFER_BYTES, MIN_BUFFER_BYTES } from '../lua/lua.ts';
import { CommandCalls, LOG_ONLY, type ScriptPorts } from './command-calls.ts';
import type { ScriptHost } from './script-host.ts';
import {
  acquireRunner,
  type LoadedLibrary,
  releaseRunner,
  type ScriptCall,
  type ScriptRunner,
  type ScriptSource,
  withRunner,
} from './script-runner.ts';
import type { ScriptFlags } from './shebang.ts';
import { chargeOfRun, type FastTier, isShort, MAX_SHORT_STEPS } from './short-runs.ts';

/**
 * The default step limit of a request from log version 4 on: about twice what a loop of `SCAN` and `DEL` over ten million
 * keys takes. Entries do not carry it, so changing it needs a new log version.
 */
export const DEFAULT_SCRIPT_STEPS = 20_000_000_000;

/**
 * Step limits for scripts: per request, and per log entry before its remaining requests are deferred to the next entry.
 * All other commands of the keyspace wait for a script. A version 1 script cannot pause, so it must finish before the
 * election timeout: 15 million steps take up to 0.15 s. Versions 2 and 3 get about a second.
 */
const LIMITS = { request: DEFAULT_SCRIPT_STEPS, entry: 20_000_000 };
const FORMER_LIMITS = { request: 100_000_000, entry: 20_000_000 };
const UNPAUSED_LIMITS = { request: 15_000_000, entry: 15_000_000 };

/**
 * From log version 4 on, a script may use this share of its limit without calling a command, but at least the limit of
 * version 3. So most endless loops end after seconds instead of minutes.
 */
const SHARE_BETWEEN_COMMANDS = 1 / 100;

/** The steps that a script may take before it needs a grant. Changing it needs a new log version. */
const STEPS_WITHOUT_GRANT = 20_000_000;

/** The limit for a script that runs outside the log, and so cannot pause. If it needs more, it is rerun as an entry. */
const MAX_LOCAL_STEPS = 15_000_000;

/** The limit for a library's code: enough for 700 kB. */
const MAX_STEPS_TO_LOAD = 5_000_000;

/** `Lua.maxBufferBytes` as a share of the working memory. Lua may take half of that, and a buffer has up to four copies. */
const BUFFER_SHARE = 1 / 8;

const NEEDS_ALLOW_OOM = "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'";

/** How the current request runs. */
export interface RequestMode {
  /** Whether it runs only on this replica, outside the log, and so must not change any state. */
  readonly isLocal: boolean;
  /** Whether this replica replies to the client. */
  readonly isReplying: boolean;
  /** Whether the keyspace is out of memory, so that a script's first write must not be a `denyoom` command. */
  readonly isOutOfMemory: boolean;
  /** As `Request.scriptSteps`. */
  readonly scriptSteps?: number | undefined;
}

/** One run of a script or function. */
export interface ScriptRun {
  readonly kind: ScriptKind;
  /** Whether it proceeds by grants, and so can be killed. */
  readonly takesGrants: boolean;
}

/** Runs a replica's scripts and functions, one at a time and within their limits. */
export class Execution {
  readonly #executor: Executor;
  readonly #lua: Uint8Array;
  readonly calls: CommandCalls;
  readonly #fastTier: FastTier | undefined;
  /** That of the current script: `calls`, or what the fast tier has put before it. */
  #host: ScriptHost;
  #version: LogVersion = NEWEST_VERSION;
  #limits = LIMITS;
  #paused: ScriptRunner | undefined;
  #mode: RequestMode = { isLocal: false, isReplying: false, isOutOfMemory: false };
  /** The steps left for the current request. */
  #steps = 0;
  /** What the short runs of the current request cost its entry. They do not count towards its own limit. */
  #shortRunSteps = 0;
  /** The current script, if its run can count as short. */
  #candidate: ScriptCall | undefined;
  /** The SHA-1s of the libraries that the current entry has called. They count as loaded for further calls. */
  readonly #loaded = new Set<string>();
  /** The steps that the current function is not charged for: those of reloading its library. */
  #freeSteps = 0;
  #needsEntry = false;
  /** The offset of the current script's reply. */
  #replyStart = 0;
  /** The steps that the paused script had left when it last ran a command. */
  #stepsAtCommand = 0;
  #run: ScriptRun | undefined;
  /** The script needs a grant at its first pause with no more than this many steps left. */
  #grantedDownTo = 0;

  constructor(ports: ScriptPorts) {
    this.#executor = ports.executor;
    this.#lua = ports.lua;
    this.calls = new CommandCalls(ports);
    this.#fastTier = ports.scriptCompiler;
    this.#host = this.calls;
  }

  /** Call this before each batch of requests. @param version determines the Lua libraries and step limits. */
  beginBatch(version: LogVersion): void {
    this.#version = version;
    this.#limits = version >= SINCE.limits ? LIMITS : version >= SINCE.scriptPauses ? FORMER_LIMITS : UNPAUSED_LIMITS;
    this.#needsEntry = false;
    this.#loaded.clear();
  }

  /** Whether a read-only script of this batch must be rerun through the log. */
  get needsEntry(): boolean {
    return this.#needsEntry;
  }

  requireEntry(): void {
    this.#needsEntry = true;
  }

  /** Call this before each request that may run a script. */
  begin(mode: RequestMode): void {
    this.#mode = mode;
    this.#steps = this.#limit();
    this.#shortRunSteps = 0;
    this.calls.wasRefusedMemory = false;
  }

  /** The request has written, so the rest of it may use memory above the limit. */
  ignoreMemoryLimit(): void {
    this.#mode = { ...this.#mode, isOutOfMemory: false };
  }

  #limit(): number {
    return this.isLocal ? Math.min(this.#limitInEntry(), MAX_LOCAL_STEPS) : this.#limitInEntry();
  }

  #limitInEntry(): number {
    return this.#mode.scriptSteps ?? this.#limits.request;
  }

  /** The share of an entry's step budget that the current request has used. At 1, the entry runs no further request. */
  get share(): number {
    const { entry } = this.#limits;
    const limit = this.#limit();
    return (1 - this.#steps / limit) * (limit / entry) + this.#shortRunSteps / entry;
  }

  /** The steps that the current request has left, once its scripts have ended. */
  get stepsLeft(): number {
    return this.#steps;
  }

  /** See `RequestMode.isLocal`. */
  get isLocal(): boolean {
    return this.#mode.isLocal;
  }

  /** Whether a script is paused until `resume`. The dataset must not change meanwhile. */
  get isPaused(): boolean {
    return this.#paused !== undefined || this.calls.mustProceed;
  }

  /** The memory of the paused script, if any. */
  get memoryBytes(): number {
    return this.#paused?.machine.memoryBytes ?? 0;
  }

  /** The script that is paused. */
  get pausedRun(): ScriptRun | undefined {
    return this.#paused && this.#run;
  }

  /** Whether to call `grant` before `resume`. That happens at the same pauses on all replicas. */
  get needsGrant(): boolean {
    return this.pausedRun?.takesGrants === true && this.#paused!.machine.stepsLeft <= this.#grantedDownTo;
  }

  /** Lets the paused script take this many more steps. 0 kills it, though a write command in progress is finished. */
  grant(steps: number): void {
    const runner = this.#paused!;
    if (steps > 0) this.#grantedDownTo = runner.machine.stepsLeft - steps;
    else this.#ran(runner, runner.kill());
  }

  resume(): void {
    const runner = this.#paused;
    if (runner !== undefined) return this.#resumeScript(runner);
    this.calls.proceed();
    this.#endCalls();
  }

  #resumeScript(runner: ScriptRunner): void {
    const { commandSlices } = this.#host;
    const allowed = Math.max(SHARE_BETWEEN_COMMANDS * this.#limit(), FORMER_LIMITS.request);
    if (this.#version >= SINCE.limits && this.#stepsAtCommand - runner.machine.stepsLeft > allowed)
      runner.machine.exhaust();
    const steps = runner.resume();
    if (steps === undefined && this.#host.commandSlices > commandSlices)
      this.#stepsAtCommand = runner.machine.stepsLeft;
    this.#ran(runner, steps);
  }

  /** Abandons a script that threw. Its runner is in an unknown state and is not reused. */
  abandon(): void {
    this.#paused = undefined;
    this.#candidate = undefined;
    this.#host = this.calls;
    this.calls.end();
  }

  #endCalls(): void {
    if (this.calls.mustProceed) return;
    this.#executor.abandon();
    this.calls.end();
  }

  /** Compiles a script. @returns the error if it failed. */
  check(script: ScriptSource): string | undefined {
    const { steps, error } = withRunner(this.#version, this.#lua, runner => runner.check(script, this.#steps));
    if (error !== undefined) this.#steps -= steps;
    return error;
  }

  /** Runs a library's code, which registers its functions. */
  load(library: ScriptSource): LoadedLibrary {
    const host = this.calls.begin({ ...LOG_ONLY, version: this.#version, isReplying: this.#mode.isReplying });
    const loaded = withRunner(this.#version, this.#lua, runner =>
      runner.load(library, Math.min(this.#steps, MAX_STEPS_TO_LOAD), host),
    );
    this.#steps -= loaded.steps;
    this.#executor.keys.dataset.work.add(COST.luaStep * loaded.steps);
    return loaded;
  }

  /**
   * Runs or starts a script or function, and writes its reply.
   *
   * @param stepsToLoad the steps to load a function's library. They are charged once per entry.
   */
  run(call: ScriptCall, flags: ScriptFlags, isReadOnly: boolean, stepsToLoad = 0): void {
    const { reply } = this.#executor.keys;
    const error = this.#refusalOf(flags, isReadOnly);
    this.calls.wasRefusedMemory = error === NEEDS_ALLOW_OOM;
    if (error !== undefined) return reply.error(error);
    this.#replyStart = reply.byteLength;
    const host = this.calls.begin({
      version: this.#version,
      mayWrite: !isReadOnly && !flags.has('no-writes'),
      mayGrow: !this.#isOutOfMemory() || flags.has('allow-oom'),
      isReplying: this.#mode.isReplying,
    });
    const mayBeShort =
      this.#version >= SINCE.shortScripts && call.function === undefined && this.#steps > MAX_SHORT_STEPS;
    this.#candidate = mayBeShort ? call : undefined;
    const fast = mayBeShort ? this.#fastTier?.run(call, this.#version, host, reply) : undefined;
    if (fast === undefined) return this.#start(call, host, stepsToLoad);
    if (fast.fallback === undefined) return this.#end(fast.steps, chargeOfRun(call, host));
    this.#spendTime(fast.steps);
    this.#start(call, fast.fallback, stepsToLoad);
  }

  /** Starts a script in WebAssembly. */
  #start(call: ScriptCall, host: ScriptHost, stepsToLoad: number): void {
    this.#host = host;
    this.#freeSteps = this.#loaded.has(call.sha) ? stepsToLoad : 0;
    if (call.function !== undefined) this.#loaded.add(call.sha);
    const runner = acquireRunner(this.#version, this.#lua);
    this.#stepsAtCommand = this.#steps + this.#freeSteps;
    this.#run = {
      kind: call.function === undefined ? 'script' : 'function',
      takesGrants: this.#version >= SINCE.grants,
    };
    this.#grantedDownTo = this.#stepsAtCommand - STEPS_WITHOUT_GRANT;
    const { reply } = this.#executor.keys;
    this.#ran(runner, runner.run(call, this.#steps + this.#freeSteps, host, reply, this.#maxBufferBytes));
  }

  /** What the script has deleted is extra, so that it can return whatever it has popped. */
  readonly #maxBufferBytes = (): number => {
    const { totalBytes } = this.#executor.keys.dataset.shared.context.workingLimits ?? NO_WORKING_LIMITS;
    const bytes = Math.max(BUFFER_SHARE * totalBytes, MIN_BUFFER_BYTES);
    if (bytes >= MAX_BUFFER_BYTES) return MAX_BUFFER_BYTES;
    return Math.min(bytes + Math.max(0, -this.calls.grownBytes()), MAX_BUFFER_BYTES);
  };

  /** @param steps the steps that the script has used; undefined if it has paused. */
  #ran(runner: ScriptRunner, steps: number | undefined): void {
    this.#paused = steps === undefined ? runner : undefined;
    if (steps === undefined) return;
    const { compileSteps } = runner.machine;
    const charge = this.#candidate && chargeOfRun(this.#candidate, this.calls);
    if (charge !== undefined && isShort(compileSteps, steps - compileSteps, charge)) this.#end(steps, charge);
    else this.#end(steps - this.#freeSteps);
    releaseRunner(runner);
  }

  /** @param charge only for a short run, whose `steps` may differ between replicas. */
  #end(steps: number, charge?: number): void {
    this.#endCalls();
    if (this.calls.hasRunPartly && this.#version >= SINCE.partialErrors)
      markPartial(this.#executor.keys.reply, this.#replyStart);
    this.#host = this.calls;
    this.#candidate = undefined;
    if (charge !== undefined && !this.isLocal) {
      this.#shortRunSteps += charge;
      return this.#spendTime(steps);
    }
    this.#steps -= steps;
    // An entry may have a higher limit, and does not count short runs.
    if (this.isLocal && this.#steps <= 0) this.requireEntry();
  }

  /** Counts work that the entry's budget does not bound: towards the time slice, or the budget of a local batch. */
  #spendTime(steps: number): void {
    if (this.isLocal) this.#shortRunSteps += steps;
    else this.#executor.keys.dataset.work.add(COST.luaStep * steps);
  }

  #isOutOfMemory(): boolean {
    return this.#mode.isOutOfMemory || !this.#executor.keys.hasMemoryFor(0);
  }

  /** Only scripts with declared flags are rejected up front. Others fail at the forbidden command. */
  #refusalOf(flags: ScriptFlags, isReadOnly: boolean): string | undefined {
    if (!flags.isDeclared || flags.has('no-writes')) return undefined;
    if (isReadOnly) return 'ERR Can not execute a script with write flag using *_ro command.';
    return this.#isOutOfMemory() && !flags.has('allow-oom') ? NEEDS_ALLOW_OOM : undefined;
  }
}
