import { z } from 'zod';
import { SCRIPT_KINDS } from '../../commands/ports/keyspaces.ts';
import { list, natural, type Parsed } from '../../lib/message-schemas.ts';
import type { StateMachine } from '../machine/state-machine.ts';
import type { RunningScript } from './applier.ts';

/** Every poll carries the command, so it is truncated to this many arguments of this length. */
const MAX_ARGUMENTS = 32;
const MAX_ARGUMENT_BYTES = 256;

export const scriptStatus = z.object({
  /** Its log entry. */
  index: natural,
  kind: z.enum(SCRIPT_KINDS),
  /** For how long it has run. */
  ms: z.number(),
  /** The start of a function's command, in latin1. Empty for `EVAL`. */
  command: list(z.string().max(MAX_ARGUMENT_BYTES), MAX_ARGUMENTS),
  libraryCount: natural,
  functionCount: natural,
});

/** A long script, as `BUSY` and `FUNCTION STATS` need it on any node. */
export type ScriptStatus = Parsed<typeof scriptStatus>;

interface ScriptHost {
  readonly applier: { readonly script: RunningScript | undefined };
  readonly isAdvancing: boolean;
  readonly machine: StateMachine;
}

/** Undefined unless the member is making progress with a script. */
export function scriptStatusOf({ applier: { script }, isAdvancing, machine }: ScriptHost): ScriptStatus | undefined {
  if (script === undefined || !isAdvancing) return undefined;
  const { index, kind, ms } = script;
  const args = kind === 'function' ? machine.currentCommand.slice(0, MAX_ARGUMENTS) : [];
  const command = args.map(arg => arg.toString('latin1', 0, MAX_ARGUMENT_BYTES));
  const { count: libraryCount, functionCount } = machine.replica.libraries;
  return { index, kind, ms, command, libraryCount, functionCount };
}
