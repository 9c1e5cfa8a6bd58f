export const SCRIPT_KINDS = ['script', 'function'] as const;

/** Whether `EVAL` or `FCALL` has started a script. */
export type ScriptKind = (typeof SCRIPT_KINDS)[number];

/** What a kill may stop: a script of one kind that has not written, or any script. */
export type KillTarget = ScriptKind | 'any';

export const NOT_BUSY = 'NOTBUSY No scripts in execution right now.';

/** `busy-reply-threshold`. */
export interface LongScripts {
  /** After this long a script can be killed. */
  busyAfterMs: number;
  /** Whether other commands then get `BUSY`. Unless the threshold has been set, they wait. */
  refusesCommands: boolean;
}

/** Redis's error for other commands while a script exceeds `busy-reply-threshold`. */
export function busyError(kind: ScriptKind): string {
  return `BUSY Redis is busy running a script. You can only call ${kind.toUpperCase()} KILL or SHUTDOWN NOSAVE.`;
}

/** Called once: without an error if a script has been killed. */
export type KillDone = (error: string | undefined) => void;

/** One callback for several kills. It succeeds if any does, and reports `NOTBUSY` only if all do. */
export function joinKills(count: number, done: KillDone): KillDone {
  const errors: (string | undefined)[] = [];
  if (count === 0) done(NOT_BUSY);
  return error => {
    if (errors.push(error) < count) return;
    done(errors.includes(undefined) ? undefined : (errors.find(each => each !== NOT_BUSY) ?? NOT_BUSY));
  };
}

/** Long scripts in strong keyspaces. */
export interface ScriptsPort {
  readonly longScripts: LongScripts;
  /** Kills the long scripts in all shards of the keyspace. */
  killScripts(db: number, target: KillTarget, done: KillDone): void;
}
