import { type ClientOperation, type PartialHistory, splitHistory } from './linearizability-history.ts';
import { explain } from './linearizability-report.ts';
import { LinearizabilitySearch, type Obstacle, type SearchPenalties } from './linearizability-search.ts';

export type { ClientOperation } from './linearizability-history.ts';
export type { Command, Reply } from './redis-commands/command.ts';

/** Enough for thousands of moderately concurrent operations; takes a few seconds at most. */
const DEFAULT_MAX_STEPS = 1_000_000;

/** The precision of `PEXPIRE`, plus clock drift. */
const DEFAULT_EARLY_MS = 5;

/**
 * Some histories have many uncertain operations that took effect together when a paused node resumed; others have few.
 * No penalties suit both, so the search restarts with different ones.
 */
const PENALTIES: readonly SearchPenalties[] = [
  { uncertain: 20, missed: 5 },
  { uncertain: 3, missed: 0 },
  { uncertain: 60, missed: 20 },
  { uncertain: 200, missed: 0 },
];

/** The fraction of the step budget for each search in the first and second round. Good penalties finish early. */
const ROUNDS = [0.02, 0.23] as const;

export interface LinearizabilityResult {
  /** `undecided`: the search has tried `maxSteps` operations without a result. */
  readonly verdict: 'linearizable' | 'not linearizable' | 'undecided';
  /** Empty for a linearizable history. Otherwise lines of text: why no order works, or how far the search got. */
  readonly explanation: string;
}

/**
 * Checks that a history is linearizable with respect to a single Redis server, using only what clients saw.
 *
 * @param history ordered by request time.
 * @param maxSteps the search budget for each group of keys that are used together.
 * @param earlyMs how early a key may expire.
 */
export function checkLinearizability(
  history: readonly ClientOperation[],
  maxSteps: number = DEFAULT_MAX_STEPS,
  earlyMs: number = DEFAULT_EARLY_MS,
): LinearizabilityResult {
  let undecided: string | undefined;
  for (const part of splitHistory(history, earlyMs)) {
    const { isLinearizable, obstacle } = search(part, maxSteps);
    if (isLinearizable === true) continue;
    const explanation = explain(history, part, obstacle, isLinearizable === false);
    if (isLinearizable === false) return { verdict: 'not linearizable', explanation };
    undecided ??= `No result for ${part.keys.join(', ')} after ${maxSteps} steps.\n${explanation}`;
  }
  return undecided === undefined
    ? { verdict: 'linearizable', explanation: '' }
    : { verdict: 'undecided', explanation: undecided };
}

interface SearchResult {
  readonly isLinearizable: boolean | undefined;
  readonly obstacle: Obstacle;
}

function search(part: PartialHistory, maxSteps: number): SearchResult {
  let result: SearchResult | undefined;
  for (const { penalties, share } of ROUNDS.flatMap(share => PENALTIES.map(penalties => ({ penalties, share })))) {
    const search = new LinearizabilitySearch(part, penalties, maxSteps * share);
    const isLinearizable = search.run();
    if (isLinearizable !== undefined) return { isLinearizable, obstacle: search.obstacle };
    if (result === undefined || search.obstacle.position > result.obstacle.position)
      result = { isLinearizable, obstacle: search.obstacle };
  }
  return result!;
}
