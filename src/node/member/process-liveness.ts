import type { MemberState } from '../../cluster/failure-detector/member.ts';
import type { ProcessFacts } from '../../cluster/topology/group-members.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';

/** Process liveness according to SWIM. */
export class ProcessLiveness implements ProcessFacts {
  readonly #name: NodeName;
  readonly #actor: string;
  readonly #memberOf: (name: NodeName) => MemberState | undefined;

  /** @param self the actor of this process. */
  constructor(self: string, memberOf: (name: NodeName) => MemberState | undefined) {
    this.#name = nodeOfActor(self);
    this.#actor = self;
    this.#memberOf = memberOf;
  }

  /** The actor of the node's process, if SWIM considers it alive or suspect. */
  actorOf(name: NodeName): string | undefined {
    if (name === this.#name) return this.#actor;
    const member = this.#memberOf(name);
    return member?.status === 'alive' || member?.status === 'suspect' ? member.actor : undefined;
  }

  /** Whether SWIM knows that this process has exited: it has left, or a later process has its name. */
  isGone(actor: string): boolean {
    const member = this.#memberOf(nodeOfActor(actor));
    if (actor === this.#actor || member === undefined || member.status === 'unknown') return false;
    return member.actor !== actor || member.status === 'left';
  }
}
