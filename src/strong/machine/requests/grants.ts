import type { Request } from '../../../engine-host/strong-request.ts';
import { runAllSteps } from '../../../lib/steps.ts';
import type { Entry } from '../../../raft/entry.ts';
import { decodeBatch } from './batch.ts';
import { internalRequest } from './internal-request.ts';

/*
 * All replicas must stop a killed script at the same step, whatever their speed. So a long script proceeds by grants.
 * When it has used up its steps, every replica pauses it, and looks ahead in the committed log for the next grant. The
 * leader appends one when its own replica gets there. A grant of 0 steps kills the script.
 *
 *     index   7          8          9                10               11
 *             EVAL …     SET k v    grant 7 #0 50M   grant 7 #1 50M   grant 7 #2 0
 *             └─ runs 20M + 50M + 50M steps and is killed; then entry 8 is applied
 *
 * The first grant for a pause counts, so leaders may repeat or contradict each other. The outcome depends only on the
 * log, and a replay after a restart has the same one. When the turn of a grant's own entry comes, it has no effect.
 */

/** `grant-steps index number steps`: an internal command, alone in its entry. From log version 5 on. */
export const GRANT_STEPS = 'grant-steps';

/** A pause at which a script needs a grant. */
export interface GrantPoint {
  /** The script's log entry. */
  readonly index: number;
  /** How many grants the scripts of that entry have had. */
  readonly number: number;
}

/** About a quarter of a second, and so the delay of a kill. Each grant costs the script one commit. */
export const STEPS_PER_GRANT = 50_000_000;
/** Grants double after this many. Their proposals stay undecided until the script ends, and Raft limits those. */
const GRANTS_PER_DOUBLING = 256;

/** No longer entry is a grant. */
const MAX_GRANT_BYTES = 128;

/** The request that lets the script continue, or kills it. */
export function grantRequest({ index, number }: GrantPoint, kills: boolean): Request {
  const steps = kills ? 0 : STEPS_PER_GRANT * 2 ** Math.floor(number / GRANTS_PER_DOUBLING);
  const args = [GRANT_STEPS, index, number, steps].map(each => Buffer.from(String(each)));
  return internalRequest('write', 0, args);
}

/** Reads the grants for one entry from the log after it. A leader appends each only after the previous one. */
export class GrantReader {
  /** The pause that the next grant is for. */
  point: GrantPoint;
  readonly #entryAt: (index: number) => Entry | undefined;
  #next: number;

  /** @param entryAt returns undefined for an entry that is not available yet. */
  constructor(index: number, entryAt: (index: number) => Entry | undefined) {
    this.point = { index, number: 0 };
    this.#entryAt = entryAt;
    this.#next = index + 1;
  }

  /** @returns the steps of the next grant; undefined if the log does not have it yet. */
  take(): number | undefined {
    for (let entry = this.#entryAt(this.#next); entry !== undefined; entry = this.#entryAt(this.#next)) {
      this.#next++;
      const [index, number, steps] = grantIn(entry);
      if (index !== this.point.index || number !== this.point.number) continue;
      this.point = { index, number: number + 1 };
      return steps;
    }
    return undefined;
  }
}

/** The arguments of the entry's grant; empty if it is none. */
function grantIn(entry: Entry): readonly number[] {
  if (entry.kind !== 'command' || entry.data.length > MAX_GRANT_BYTES) return [];
  const { requests } = runAllSteps(decodeBatch(entry.data));
  const [name, ...args] = requests[0]?.commands[0] ?? [];
  return String(name) === GRANT_STEPS ? args.map(Number) : [];
}
