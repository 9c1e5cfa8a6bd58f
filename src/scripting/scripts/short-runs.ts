import { totalLength } from '../../lib/sum.ts';
import type { LogVersion } from '../../protocol/redis/log-version.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { ScriptHost } from './script-host.ts';
import type { ScriptCall } from './script-runner.ts';

/*
 * Only WebAssembly can count a script's steps exactly. So a short run is charged by its arguments and commands instead,
 * and a replica may execute it in another way. All numbers in this file are part of log version 5.
 */

/** The limit of a short run, including the compilation of its script. */
export const MAX_SHORT_STEPS = 1_500_000;
/** A short run takes at most this many times its charge, which bounds the time of a log entry. */
const MAX_UNDERCHARGE = 16;
const STEPS_PER_RUN = 15_000;
const STEPS_PER_COMMAND = 1_000;
const STEPS_PER_BYTE = 4;

/** What the run has cost its log entry so far, if it is short. */
export function chargeOfRun({ args }: ScriptCall, host: ScriptHost): number {
  return STEPS_PER_RUN + STEPS_PER_BYTE * totalLength(args) + host.charge;
}

/** The charge for a command, without the elements that it visits. */
export function chargeOfCommand(replyBytes: number): number {
  return STEPS_PER_COMMAND + STEPS_PER_BYTE * replyBytes;
}

/** @param steps those of the run itself, without `compileSteps`. */
export function isShort(compileSteps: number, steps: number, charge: number): boolean {
  return compileSteps + steps <= MAX_SHORT_STEPS && steps <= MAX_UNDERCHARGE * charge;
}

export interface FastRun {
  /** The time that it took, in steps. This differs between replicas. */
  readonly steps: number;
  /** If set, there is no reply yet: run the script in WebAssembly with this host. */
  readonly fallback: ScriptHost | undefined;
}

/** A faster way to execute short runs, with exactly the same results. */
export interface FastTier {
  /** The runs that it has completed and given up, and the size of its code. */
  readonly stats: { readonly runs: number; readonly fallbacks: number; readonly bytes: number };
  /** @returns undefined if it has done nothing. */
  run(call: ScriptCall, version: LogVersion, host: ScriptHost, reply: ReplyWriter): FastRun | undefined;
}
