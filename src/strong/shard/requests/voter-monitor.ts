import { type Group, TICK_MS } from '../../member/group.ts';
import type { RemoteVoter } from './remote-voter.ts';

/** Ticks without a response from the local voter before another voter is probed. An election may take this long. */
const PROBE_AFTER_TICKS = 20;
/** After an election, another voter may respond this many ticks before the local one. */
const LEAD_TICKS = 5;
/** The share of a request's timeout for which its voter may stall, before the queue moves on without its outcome. */
const STALL_SHARE = 0.4;

/**
 * Detects that the local voter has fallen behind, so that clients' requests can go to another one.
 *
 * Its disk may hang, its link to the leader may be broken in one direction, or it may be receiving a snapshot. The
 * symptom is always that a linearizable read (ReadIndex) does not complete. That also happens during an election, but
 * then no voter responds. So the local voter is behind if another one responds and it still does not.
 *
 * A pending write may yet be applied, so it is not failed while the voter is still applying entries.
 */
export class VoterMonitor {
  readonly #group: Group;
  readonly #remote: RemoteVoter;
  readonly #maxStalledTicks: number;
  #isBehind = true;
  #isReadingHere = false;
  #isReadingElsewhere = false;
  /** Ticks since the current local probe began. */
  #ticks = 0;
  /** The value of `#ticks` when another voter responded. */
  #otherVoterRespondedAt: number | undefined;
  #applied: number | undefined;
  #ticksSinceApplied = 0;

  constructor(group: Group, remote: RemoteVoter, timeoutMs: number) {
    this.#maxStalledTicks = Math.max(PROBE_AFTER_TICKS, (STALL_SHARE * timeoutMs) / TICK_MS);
    this.#group = group;
    this.#remote = remote;
  }

  /** Whether requests should go to other voters. A new voter is behind until its first successful probe. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** This node has no voter. */
  reset(): void {
    this.#isBehind = true;
    this.#restart();
  }

  /** Call this at each tick of the group. */
  tick(): void {
    const { isAwaited, isAdvancing, raft } = this.#group;
    const applied = isAdvancing ? undefined : raft?.log.applied;
    const isAtWork = applied === undefined || applied !== this.#applied;
    this.#applied = applied;
    this.#ticksSinceApplied = isAtWork ? 0 : this.#ticksSinceApplied + 1;
    if (!isAwaited && !this.#isBehind) return this.#restart();
    if (!this.#isReadingHere) this.#readHere();
    this.#ticks++;
    if (this.#isBehind) {
      if (this.#ticksSinceApplied >= this.#maxStalledTicks) this.#group.failProposals();
    } else if (this.#otherVoterRespondedAt === undefined) {
      if (this.#ticks >= PROBE_AFTER_TICKS && !this.#isReadingElsewhere) this.#readElsewhere();
    } else if (this.#ticks - this.#otherVoterRespondedAt >= LEAD_TICKS) {
      this.#isBehind = true;
      this.#group.failReads();
    }
  }

  #readHere(): void {
    this.#isReadingHere = true;
    this.#group.whenUpToDate(isUpToDate => {
      this.#isReadingHere = false;
      if (!isUpToDate) return;
      this.#isBehind = false;
      this.#restart();
    });
  }

  #readElsewhere(): void {
    this.#isReadingElsewhere = true;
    this.#remote.run(true, [], ({ status }) => {
      this.#isReadingElsewhere = false;
      if (status === 'applied' && this.#ticks >= PROBE_AFTER_TICKS) this.#otherVoterRespondedAt = this.#ticks;
    });
  }

  #restart(): void {
    this.#ticks = 0;
    this.#otherVoterRespondedAt = undefined;
  }
}
