import type { NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import type { ProposalId } from './bootstrap-messages.ts';

export interface GrantedVote extends ProposalId {
  readonly proposer: NodeName;
}

/** The number of proposers tracked. Beyond it, the least recently active one is evicted. */
const MAX_PROPOSERS = 4_096;

/**
 * A candidate's promise, to its own proposal or another's. It holds at most one at a time, and never promises the same
 * proposal twice: a number that was promised or withdrawn is *past*. `bootstrap.ts` explains why.
 */
export class BootstrapVote {
  #held: GrantedVote | undefined;
  /** The highest past number of each proposer, by actor. */
  readonly #past = new Map<string, number>();

  get held(): GrantedVote | undefined {
    return this.#held;
  }

  get isFree(): boolean {
    return this.#held === undefined;
  }

  isOf({ actor, number }: ProposalId): boolean {
    return this.#held?.actor === actor && this.#held.number === number;
  }

  isPast({ actor, number }: ProposalId): boolean {
    return number <= (this.#past.get(actor) ?? 0);
  }

  grant(binding: GrantedVote): void {
    this.#held = binding;
    this.#remember(binding);
  }

  release(): void {
    this.#held = undefined;
  }

  /** The proposer has withdrawn its proposals up to this number. */
  withdrawn(actor: string, number: number): void {
    this.#remember({ actor, number });
    if (this.#held?.actor === actor && this.#held.number <= number) this.release();
  }

  /** A new process under the proposer's name means that the proposer has exited, which voids its proposal. */
  met({ name, actor }: PeerIdentity): void {
    if (this.#held?.proposer === name && this.#held.actor !== actor) this.release();
  }

  #remember({ actor, number }: ProposalId): void {
    const past = this.#past.get(actor) ?? 0;
    this.#past.delete(actor);
    this.#past.set(actor, Math.max(past, number));
    if (this.#past.size <= MAX_PROPOSERS) return;
    const [oldest] = this.#past.keys();
    this.#past.delete(oldest!);
  }
}
