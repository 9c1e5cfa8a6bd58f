import { PROPOSAL_WINDOW } from './proposals.ts';
import type { ProposalRefusal } from './refusal.ts';

/** The limit on origin processes that a leader tracks in one term. */
const MAX_ORIGINS = 1_024;

/** The leader's response to a command when it first arrived. */
export type ForwardOutcome = 'appended' | ProposalRefusal;

interface Origin {
  floor: number;
  readonly outcomes: Map<number, ForwardOutcome>;
}

/**
 * Deduplicates the commands that followers forward to this leader: a retransmitted command is appended once, and a
 * refused one stays refused.
 *
 * This state need not be persisted. A forwarded command is addressed to the leader of one term, and a restarted process
 * can lead only in a later term.
 */
export class ForwardedCommands {
  readonly #origins = new Map<string, Origin>();

  /**
   * The earlier response to this command; undefined if it is new. `decided`: the origin already knows the outcome (the
   * number is below `floor`), or the number is beyond the origin's `PROPOSAL_WINDOW`.
   */
  outcomeOf(origin: string, floor: number, number: number): ForwardOutcome | 'decided' | undefined {
    const known = this.#origins.get(origin);
    if (known === undefined) return this.#origins.size < MAX_ORIGINS ? undefined : 'too-many-origins';
    if (floor > known.floor) {
      known.floor = floor;
      for (const old of known.outcomes.keys()) if (old < floor) known.outcomes.delete(old);
    }
    if (number < known.floor || number >= known.floor + PROPOSAL_WINDOW) return 'decided';
    return known.outcomes.get(number);
  }

  remember(origin: string, floor: number, number: number, outcome: ForwardOutcome): void {
    const known = this.#origins.getOrInsertComputed(origin, () => ({ floor, outcomes: new Map() }));
    known.outcomes.set(number, outcome);
  }
}
