import { deepStrictEqual, ok } from 'node:assert';
import { LUA_MODULE } from '../../../src/io/package/lua-module.ts';
import type { StateMachine } from '../../../src/keyspaces/strong/state-machine/state-machine.ts';
import type { Request } from '../../../src/keyspaces/strong-request.ts';
import type { LogVersion } from '../../../src/protocol/redis/log-version.ts';
import { ReplyWriter } from '../../../src/protocol/resp/reply-writer.ts';
import { meter } from '../../../src/scripting/compiled/meter.ts';
import { BUDGET, ScriptCompiler } from '../../../src/scripting/compiled/script-compiler.ts';
import type { Execution } from '../../../src/scripting/scripts/execution.ts';
import type { ScriptHost } from '../../../src/scripting/scripts/script-host.ts';
import { type ScriptCall, withRunner } from '../../../src/scripting/scripts/script-runner.ts';
import type { FastRun, FastTier } from '../../../src/scripting/scripts/short-runs.ts';
import { applyOn, requestOf, testMachine } from '../../keyspaces/strong/test-machine.ts';

/** A replica, with all that it does to the outside. */
class ObservedReplica {
  readonly #machine: StateMachine;
  #effects: string[] = [];
  #calls = 0;

  constructor(scriptCompiler?: FastTier) {
    const note = (...facts: unknown[]): void => void this.#effects.push(facts.join(' '));
    const log = (message: string, fields?: object): void => note(message, JSON.stringify(fields));
    this.#machine = testMachine({
      scriptCompiler,
      log: { info: log, warn: log, error: log },
      publish: note,
      countReads: note,
      refused: ({ object }) => note('refused', object),
      keyspaceEvents: { hasCommandEvents: true, has: () => true, publish: note },
      calledByScript: (db, _command, args) => note(this.#calls++, db, ...args),
    });
  }

  apply(requests: readonly Request[], limitBytes: number) {
    this.#effects = [];
    this.#calls = 0;
    const replies = applyOn(this.#machine, requests, { limitBytes });
    const { digest, version, bytes, writtenBytes } = this.#machine.databases.shared;
    const { share } = this.#machine.script as Execution;
    return { replies, calls: this.#calls, effects: this.#effects, digest, version, bytes, writtenBytes, share };
  }
}

/** Two replicas that get the same entries. One compiles every script at once, and the other none. */
export class BothTiers {
  /** The number of commands after which compiled runs fall back. */
  maxCalls = Number.POSITIVE_INFINITY;
  /** The highest ratio of a run's steps in WebAssembly to the meter's bound on them. */
  tightestBound = 0;
  readonly compiler = new ScriptCompiler(LUA_MODULE, { warmUpRuns: 0, maxCalls: () => this.maxCalls });
  readonly #plain = new ObservedReplica();
  readonly #compiling = new ObservedReplica({
    stats: this.compiler.stats,
    run: (...args) => this.#runAndMeasure(...args),
  });

  /** @throws if the replicas differ in any way. */
  apply(requests: readonly Request[], limitBytes = 0): { readonly replies: readonly string[]; readonly calls: number } {
    const expected = this.#plain.apply(requests, limitBytes);
    deepStrictEqual(this.#compiling.apply(requests, limitBytes), expected);
    return expected;
  }

  /** @returns the reply. */
  run(...args: string[]): string {
    return this.apply([requestOf(args)]).replies[0]!;
  }

  /** Repeats each complete compiled run in WebAssembly, to check the meter's bound. */
  #runAndMeasure(call: ScriptCall, version: LogVersion, host: ScriptHost, reply: ReplyWriter): FastRun | undefined {
    const replies: Buffer[] = [];
    let commandSteps = 0;
    const recording: ScriptHost = {
      get charge() {
        return host.charge;
      },
      get commandSlices() {
        return host.commandSlices;
      },
      call(args, protocol, script, named) {
        const chargeSteps = (steps: number): void => {
          commandSteps += steps;
          script.chargeSteps(steps);
        };
        const result = host.call(args, protocol, { chargeSteps }, named);
        if (result !== undefined) replies.push(result);
        return result;
      },
      proceed: script => host.proceed(script),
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
