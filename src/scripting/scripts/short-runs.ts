import type { LogVersion } from '../../data/log-version.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import type { ScriptHost } from './script-host.ts';
import type { ScriptCall } from './script-runner.ts';

/**
 * The limits of a short run of a script; the steps include its compilation. Only WebAssembly can count steps exactly. So
 * a short run is charged by its inputs and commands instead, and a replica may execute it in another way. All numbers in
 * this file are part of log version 5.
 */
export const SHORT_RUN = { steps: 1_500_000, instructions: 20_000 } as const;

const STEPS_PER_RUN = 15_000;
const STEPS_PER_COMMAND = 1_000;
const STEPS_PER_BYTE = 4;

/** What a short run costs its log entry, without its commands. */
export function chargeOfRun({ args }: ScriptCall): number {
  let bytes = 0;
  for (let i = 0; i < args.length; i++) bytes += args[i]!.length;
  return STEPS_PER_RUN + STEPS_PER_BYTE * bytes;
}

/** What a command adds to that, without the elements that it visits. */
export function chargeOfCommand(reply: Buffer): number {
  return STEPS_PER_COMMAND + STEPS_PER_BYTE * reply.length;
}

export interface FastRun {
  /** The time that it took, in steps. This differs between replicas. */
  readonly steps: number;
  /** If set, there is no reply yet: run the script in WebAssembly with this host. */
  readonly fallback: ScriptHost | undefined;
}

/** A faster way to execute short runs, with exactly the same results. */
export interface FastTier {
  /** @returns undefined if it has done nothing. */
  run(call: ScriptCall, version: LogVersion, host: ScriptHost, reply: ReplyWriter): FastRun | undefined;
}
