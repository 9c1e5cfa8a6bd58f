import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { STEPS_PER_GRANT } from '../../src/strong/machine/requests/grants.ts';

/** A log entry, and what a release made of it. */
export interface RecordedEntry {
  /** In base64. */
  readonly entry: string;
  readonly outcome: EntryOutcome;
}

export interface EntryOutcome {
  /** A hash of the replies. */
  readonly replies: string;
  /** The replica's digest afterwards. */
  readonly digest: number;
  /** The steps of its scripts. */
  readonly steps: number;
}

/** Gzipped JSON, by log version. From version 3 on, they include a log at the limits of memory, scripts and replies. */
export const RECORDINGS = {
  1: new URL('../strong/logs-0.5.0-version-1.json.gz', import.meta.url),
  2: new URL('../strong/logs-0.3.0.json.gz', import.meta.url),
  3: new URL('../strong/logs-0.4.0.json.gz', import.meta.url),
  4: new URL('../strong/logs-0.5.0.json.gz', import.meta.url),
  5: new URL('../strong/logs-0.6.0.json.gz', import.meta.url),
  7: new URL('../strong/logs-0.8.0.json.gz', import.meta.url),
};

/** A list of logs, each of which starts from an empty replica. */
export function readRecording(version: keyof typeof RECORDINGS): readonly (readonly RecordedEntry[])[] {
  return JSON.parse(gunzipSync(readFileSync(RECORDINGS[version])).toString());
}

type Run = (...args: never[]) => number | undefined;

interface Machine<Batch> {
  apply(batch: Batch, wantsReplies: true): readonly Buffer[] | undefined;
  resume(): readonly Buffer[] | undefined;
  /** From 0.6.0 on. */
  readonly script?: { readonly needsGrant: boolean; grant(steps: number): void };
}

/** Applies a batch to a state machine of either version. @param runner the prototype of its `ScriptRunner`. */
export function applyAndObserve<Batch>(
  machine: Machine<Batch>,
  batch: Batch,
  runner: Record<'run' | 'resume', Run>,
): Omit<EntryOutcome, 'digest'> {
  const original = { run: runner.run, resume: runner.resume };
  let steps = 0;
  for (const name of ['run', 'resume'] as const)
    runner[name] = function (this: unknown, ...args) {
      const taken = original[name].apply(this, args);
      steps += taken ?? 0;
      return taken;
    };
  try {
    let replies = machine.apply(batch, true);
    while (replies === undefined) {
      if (machine.script?.needsGrant) machine.script.grant(STEPS_PER_GRANT);
      replies = machine.resume();
    }
    return { replies: createHash('sha1').update(Buffer.concat(replies)).digest('base64').slice(0, 8), steps };
  } finally {
    Object.assign(runner, original);
  }
}
