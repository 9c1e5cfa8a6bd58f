import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import type { ByteRange } from '../../lib/byte-range.ts';
import type { DirectHandler, DirectReply } from '../direct/direct-handler.ts';

export interface StepCounter {
  /** Charges a script for a command's work, and stops it if no steps are left. */
  chargeSteps(steps: number): void;
}

/** A command's encoded reply, which is valid until the script ends. Undefined if it needs another time slice. */
export type CallResult = ByteRange | undefined;

/** What the name in a call stands for, unless commands are renamed. */
export interface Callee {
  readonly command: RegisteredCommand;
  readonly direct: DirectHandler | undefined;
}

/** Everything that a running script can reach outside Lua. */
export interface ScriptHost {
  /** A count that grows with each time slice of a command. */
  readonly commandSlices: number;
  /** What the script's commands have cost so far, if its run turns out to be short (`short-runs.ts`). */
  readonly charge: number;
  /** Starts a command, whose reply uses this RESP version. */
  call(args: readonly Buffer[], protocol: 2 | 3, script: StepCounter): CallResult;
  /** Like `call` in RESP2, for a caller that has looked the command up, and needs no encoded reply. */
  callResolved(args: readonly Buffer[], callee: Callee, script: StepCounter): CallResult | DirectReply;
  /** Runs the next time slice of the command. */
  proceed(script: StepCounter): CallResult;
  /** The 48 bits from which `math.random` starts, the same throughout a run. Undefined before log version 8. */
  randomSeed(): bigint | undefined;
  /** Whether the user may run the command; undefined if there is no such command. */
  allows(args: readonly Buffer[]): boolean | undefined;
  /** Writes a line to the node's log. */
  log(isWarning: boolean, text: string): void;
}
