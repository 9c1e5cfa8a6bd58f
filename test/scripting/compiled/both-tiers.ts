import { deepStrictEqual, ok } from 'node:assert';
import type { RegisteredCommand } from '../../../src/commands/core/registered-command.ts';
import type { Request } from '../../../src/engine-host/strong-request.ts';
import { LUA_MODULE } from '../../../src/io/package/lua-module.ts';
import { rangeOf } from '../../../src/lib/byte-range.ts';
import type { LogVersion } from '../../../src/protocol/redis/log-version.ts';
import { ReplyWriter } from '../../../src/protocol/resp/reply-writer.ts';
import { meter } from '../../../src/scripting/compiled/meter.ts';
import { BUDGET, ScriptCompiler } from '../../../src/scripting/compiled/script-compiler.ts';
import { DirectReply } from '../../../src/scripting/direct/direct-handler.ts';
import type { Execution } from '../../../src/scripting/scripts/execution.ts';
import type { CallResult, ScriptHost, StepCounter } from '../../../src/scripting/scripts/script-host.ts';
import { type ScriptCall, withRunner } from '../../../src/scripting/scripts/script-runner.ts';
import type { FastRun, FastTier } from '../../../src/scripting/scripts/short-runs.ts';
import type { StateMachine } from '../../../src/strong/machine/state-machine.ts';
import { applyOn, type EntryOptions, requestOf, testMachine } from '../../strong/test-machine.ts';

/** A replica, with all that it does to the outside. */
class ObservedReplica {
  readonly #machine: StateMachine;
  #effects: string[] = [];
  #calls = 0;

  constructor(hasEvents: () => boolean, scriptCompiler?: FastTier) {
    const note = (...facts: unknown[]): void => void this.#effects.push(facts.join(' '));
    const log = (message: string, fields?: object): void => note(message, JSON.stringify(fields));
    this.#machine = testMachine({
      scriptCompiler,
      log: { info: log, warn: log, error: log },
      publish: note,
      countReads: note,
      wouldRefuse: note,
      refused: ({ object }) => note('refused', object),
      keyspaceEvents: {
        get hasCommandEvents() {
          return hasEvents();
        },
        has: () => true,
        publish: note,
      },
      calledByScript: (db, _command, args) => note(this.#calls++, db, ...args),
    });
  }

  apply(requests: readonly Request[], options: EntryOptions) {
    this.#effects = [];
    this.#calls = 0;
    const replies = applyOn(this.#machine, requests, options);
    const { digest, version, bytes, writtenBytes, rewrittenBytes, work } = this.#machine.databases.shared;
    const { share } = this.#machine.script as Execution;
    return {
      replies,
      calls: this.#calls,
      effects: this.#effects,
      digest,
      version,
      bytes,
      writtenBytes,
      rewrittenBytes,
      visited: work.visited,
      share,
    };
  }
}

/** Two replicas that get the same entries. One compiles every script at once, and the other none. */
export class BothTiers {
  /** The number of commands after which compiled runs fall back. */
  maxCalls = Number.POSITIVE_INFINITY;
  /** The highest ratio of a run's steps in WebAssembly to the meter's bound on them. */
  tightestBound = 0;
  /** Keyspace events turn direct handlers off. */
  hasEvents = false;
  /** Those that a direct handler has run. */
  readonly directCommands = new Set<RegisteredCommand>();
  readonly compiler = new ScriptCompiler(LUA_MODULE, { warmUpRuns: 0, maxCalls: () => this.maxCalls });
  readonly #plain = new ObservedReplica(() => this.hasEvents);
  readonly #compiling = new ObservedReplica(() => this.hasEvents, {
    stats: this.compiler.stats,
    run: (...args) => this.#runAndMeasure(...args),
  });

  /** @throws if the replicas differ in any way. */
  apply(
    requests: readonly Request[],
    options: EntryOptions = {},
  ): { readonly replies: readonly string[]; readonly calls: number } {
    const expected = this.#plain.apply(requests, options);
    deepStrictEqual(this.#compiling.apply(requests, options), expected);
    return expected;
  }

  /** @returns the reply. */
  run(...args: string[]): string {
    return this.apply([requestOf(args)]).replies[0]!;
  }

  /** Repeats each complete compiled run in WebAssembly, to check the meter's bound. */
  #runAndMeasure(call: ScriptCall, version: LogVersion, host: ScriptHost, reply: ReplyWriter): FastRun | undefined {
    const replies: CallResult[] = [];
    let commandSteps = 0;
    const recorded = <Result extends CallResult | DirectReply>(
      script: StepCounter,
      run: (counter: StepCounter) => Result,
    ): Result => {
      const chargeSteps = (steps: number): void => {
        commandSteps += steps;
        script.chargeSteps(steps);
      };
      const result = run({ chargeSteps });
      if (result !== undefined) replies.push(result instanceof DirectReply ? rangeOf(result.encode()) : result);
      return result;
    };
    const recording: ScriptHost = {
      get charge() {
        return host.charge;
      },
      get commandSlices() {
        return host.commandSlices;
      },
      call: (args, protocol, script) => recorded(script, counter => host.call(args, protocol, counter)),
      callResolved: (args, callee, script) => {
        const result = recorded(script, counter => host.callResolved(args, callee, counter));
        if (result instanceof DirectReply) this.directCommands.add(callee.command);
        return result;
      },
      proceed: script => host.proceed(script),
      randomSeed: () => host.randomSeed(),
      allows: args => host.allows(args),
      log: (isWarning, text) => host.log(isWarning, text),
    };
    const fast = this.compiler.run(call, version, recording, reply);
    if (fast === undefined || fast.fallback !== undefined) return fast;
    const steps = withRunner(version, LUA_MODULE, runner => {
      let taken = runner.run(call, 100 * BUDGET, { ...recording, call: () => replies.shift() }, new ReplyWriter());
      while (taken === undefined) taken = runner.resume();
      return taken + commandSteps - runner.check(call, BUDGET).steps;
    });
    const bound = BUDGET - meter.left;
    ok(steps <= bound, `The run takes ${steps} steps, but the meter's bound is ${bound}`);
    this.tightestBound = Math.max(this.tightestBound, steps / bound);
    return fast;
  }
}
