import type { NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import type { NamedActor } from './bootstrap-messages.ts';

/** Counts the promises to one proposal of this node. `Bootstrap` sends the messages and decides when to withdraw. */
export class Proposal {
  readonly number: number;
  readonly startedMs: number;
  /** The processes that must promise, sorted by name. The first is the proposer, which already has. */
  readonly members: readonly PeerIdentity[];
  readonly #missing: Map<NodeName, string>;

  constructor(number: number, members: readonly PeerIdentity[], startedMs: number) {
    this.number = number;
    this.members = members;
    this.startedMs = startedMs;
    this.#missing = new Map(members.slice(1).map(({ name, actor }) => [name, actor]));
  }

  get isAgreed(): boolean {
    return this.#missing.size === 0;
  }

  get missing(): Iterable<NodeName> {
    return this.#missing.keys();
  }

  /** Ignores the promise of a process that is not listed. */
  promisedBy({ name, actor }: PeerIdentity): void {
    if (this.#missing.get(name) === actor) this.#missing.delete(name);
  }

  namedActors(): NamedActor[] {
    return this.members.map(({ name, actor }) => [name, actor]);
  }
}
