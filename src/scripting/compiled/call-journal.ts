import { assert } from '../../lib/assert.ts';
import { rangeOf } from '../../lib/byte-range.ts';
import { keepShape } from '../../lib/keep-shape.ts';
import { DirectReply } from '../direct/direct-handler.ts';
import type { Callee, CallResult, ScriptHost, StepCounter } from '../scripts/script-host.ts';
import { fallBack } from './meter.ts';

interface RecordedCall {
  readonly args: readonly Buffer[];
  readonly result: CallResult | DirectReply;
  readonly steps: number;
}

const MISMATCH =
  'A compiled script has called other commands than Lua does: set compile-scripts to no, and report the script';

/**
 * Records the commands of a compiled run. After a fallback, the script starts again in WebAssembly, and gets the
 * recorded replies until it has caught up. So each command runs once, and costs the same steps either way.
 */
export class CallJournal implements ScriptHost {
  readonly #host: ScriptHost;
  readonly #calls: RecordedCall[] = [];
  readonly #maxCalls: number;
  /** How many calls have been replayed; undefined while they are recorded. */
  #replayed: number | undefined;
  #steps = 0;

  /** @param maxCalls forces a fallback after this many calls. */
  constructor(host: ScriptHost, maxCalls: number) {
    this.#host = host;
    this.#maxCalls = maxCalls;
  }

  /** Call this before the script starts again. */
  rewind(): this {
    this.#replayed = 0;
    return this;
  }

  get charge(): number {
    return this.#host.charge;
  }

  get commandSlices(): number {
    return this.#host.commandSlices + (this.#replayed ?? 0);
  }

  call(args: readonly Buffer[], protocol: 2 | 3, script: StepCounter): CallResult {
    if (this.#replayed === undefined) return this.#record(args, this.#host.call(args, protocol, this), script);
    const recorded = this.#calls[this.#replayed];
    if (recorded === undefined) return this.#host.call(args, protocol, script);
    assert(args.length === recorded.args.length && args.every((arg, i) => arg.equals(recorded.args[i]!)), MISMATCH);
    this.#replayed++;
    script.chargeSteps(recorded.steps);
    return recorded.result instanceof DirectReply ? rangeOf(recorded.result.encode()) : recorded.result;
  }

  /** Only compiled code calls this, so there is nothing to replay. */
  callResolved(args: readonly Buffer[], callee: Callee, script: StepCounter): CallResult | DirectReply {
    return this.#record(args, this.#host.callResolved(args, callee, this), script);
  }

  #record<Result extends RecordedCall['result']>(args: readonly Buffer[], result: Result, script: StepCounter): Result {
    const steps = this.#steps;
    this.#steps = 0;
    this.#calls.push({ args, result, steps });
    // Only WebAssembly can wait for a command that takes several time slices.
    if (result === undefined || this.#calls.length >= this.#maxCalls) return fallBack();
    script.chargeSteps(steps);
    return result;
  }

  /** Holds back the steps of the current command until it is recorded. */
  chargeSteps(steps: number): void {
    this.#steps += steps;
  }

  proceed(script: StepCounter): CallResult {
    return this.#host.proceed(script);
  }

  randomSeed(): bigint | undefined {
    return this.#host.randomSeed();
  }

  /** This depends on the selected database, which later calls may change before a replay. */
  allows(args: readonly Buffer[]): boolean | undefined {
    return this.#replayed === undefined ? fallBack() : this.#host.allows(args);
  }

  log(isWarning: boolean, text: string): void {
    if (this.#replayed === undefined) fallBack();
    this.#host.log(isWarning, text);
  }
}

keepShape(new CallJournal({} as ScriptHost, Number.POSITIVE_INFINITY));
