import type { RegisteredCommand } from '../../commands/core/registered-command.ts';

export interface StepCounter {
  /** Charges a script for a command's work, and stops it if no steps are left. */
  chargeSteps(steps: number): void;
}

/** A command's encoded reply, which is valid until the script ends. Undefined if it needs another time slice. */
export type CallResult = Buffer | undefined;

/** Everything that a running script can reach outside Lua. */
export interface ScriptHost {
  /** A count that grows with each time slice of a command. */
  readonly commandSlices: number;
  /** What the script's commands have cost so far, if its run turns out to be short (`short-runs.ts`). */
  readonly charge: number;
  /** Starts a command, whose reply uses this RESP version. @param named the `knownCommand`, if the caller has it. */
  call(args: readonly Buffer[], protocol: 2 | 3, script: StepCounter, named?: RegisteredCommand): CallResult;
  /** Runs the next time slice of the command. */
  proceed(script: StepCounter): CallResult;
  /** Whether the user may run the command; undefined if there is no such command. */
  allows(args: readonly Buffer[]): boolean | undefined;
  /** Writes a line to the node's log. */
  log(isWarning: boolean, text: string): void;
}
