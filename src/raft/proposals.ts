import type { Decision } from './effects.ts';
import type { Entry } from './entry.ts';
import type { ForwardedCommand } from './messages.ts';
import type { ProposalRefusal } from './refusal.ts';

/**
 * The limit on one process's undecided proposals, counted from the lowest. It also bounds the leader's deduplication
 * state.
 */
export const PROPOSAL_WINDOW = 4_096;

/** A large command gets one more tick per this many bytes before it is retransmitted. */
const BYTES_PER_TICK = 1 << 20;

interface Pending {
  /** The term whose leader may append the proposal. */
  readonly term: number;
  /** The command to forward; undefined if this member appended it as the leader. */
  readonly data: Uint8Array | undefined;
  ticksSinceSent: number;
}

/**
 * The proposals of this process whose outcome is not known yet.
 *
 * Only the leader of a proposal's term can append it, and terms never fall along a log. So when an entry of a later
 * term is committed before the proposal is, the proposal never will be: it is *dropped*, and is safe to propose again.
 * Until then a follower forwards the command repeatedly, and the leader appends it once (`forwarded-commands.ts`).
 */
export class Proposals {
  readonly #origin: string;
  /** By number, ascending. */
  readonly #pending = new Map<number, Pending>();
  #last = 0;
  #forwardedBytes = 0;
  /** The highest term of a committed entry. */
  #committedTerm = 0;
  readonly #decisions: Decision[] = [];

  constructor(origin: string) {
    this.#origin = origin;
  }

  /** The lowest undecided number. */
  get floor(): number {
    const [lowest] = this.#pending.keys();
    return lowest ?? this.#last + 1;
  }

  get isFull(): boolean {
    return this.#last + 1 - this.floor >= PROPOSAL_WINDOW;
  }

  /** The bytes of all forwarded commands that are undecided. */
  get forwardedBytes(): number {
    return this.#forwardedBytes;
  }

  get nextNumber(): number {
    return this.#last + 1;
  }

  /** Registers a proposal to the leader of `term`. Without `data` this member is that leader and has appended it. */
  begin(term: number, data?: Uint8Array): number {
    this.#pending.set(++this.#last, { term, data, ticksSinceSent: Number.POSITIVE_INFINITY });
    this.#forwardedBytes += data?.length ?? 0;
    return this.#last;
  }

  tick(): void {
    for (const pending of this.#pending.values()) pending.ticksSinceSent++;
  }

  /**
   * The commands to forward now to the leader of `term`: those not sent for `repeatTicks`, up to `maxBytes` but at
   * least one.
   */
  takeDue(term: number, repeatTicks: number, maxBytes: number): ForwardedCommand[] {
    const due: ForwardedCommand[] = [];
    let bytes = 0;
    for (const [number, pending] of this.#pending) {
      const { data } = pending;
      if (data === undefined || pending.term !== term) continue;
      if (pending.ticksSinceSent < repeatTicks + Math.floor(data.length / BYTES_PER_TICK)) continue;
      bytes += data.length;
      if (bytes > maxBytes && due.length > 0) break;
      pending.ticksSinceSent = 0;
      due.push({ number, data });
    }
    return due;
  }

  /**
   * Stops forwarding a proposal that the caller has abandoned.
   *
   * @returns whether it was never forwarded, and so will never be committed.
   */
  withdraw(number: number): boolean {
    const pending = this.#pending.get(number);
    if (pending?.data === undefined) return false;
    this.#discard(number);
    return pending.ticksSinceSent === Number.POSITIVE_INFINITY;
  }

  /** The leader of `term` refused the proposal and will never append it. */
  refused(number: number, term: number, reason: ProposalRefusal): void {
    if (this.#pending.get(number)?.term === term) this.#decide({ number, outcome: 'refused', reason });
  }

  /** Decides the proposals among these committed entries. */
  committed(entries: readonly Entry[]): void {
    for (const entry of entries) {
      if (entry.term > this.#committedTerm) this.#dropBefore(entry.term);
      if (entry.kind === 'empty' || entry.proposal.origin !== this.#origin) continue;
      const { number } = entry.proposal;
      if (this.#pending.has(number)) this.#decide({ number, outcome: 'committed', index: entry.index });
    }
  }

  /** A snapshot replaced all entries up to this term, so the outcome of proposals in it is unknown. */
  snapshotInstalled(term: number): void {
    this.#committedTerm = Math.max(this.#committedTerm, term);
    for (const [number, pending] of this.#pending)
      if (pending.term <= term) this.#decide({ number, outcome: 'unknown' });
  }

  takeDecisions(): Decision[] {
    return this.#decisions.length === 0 ? [] : this.#decisions.splice(0);
  }

  #dropBefore(term: number): void {
    this.#committedTerm = term;
    for (const [number, pending] of this.#pending)
      if (pending.term < term) this.#decide({ number, outcome: 'dropped' });
  }

  #decide(decision: Decision): void {
    this.#discard(decision.number);
    this.#decisions.push(decision);
  }

  #discard(number: number): void {
    this.#forwardedBytes -= this.#pending.get(number)?.data?.length ?? 0;
    this.#pending.delete(number);
  }
}
