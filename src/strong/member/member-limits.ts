import type { NodeName } from '../../lib/ports/outbox.ts';
import { NO_WORKING_LIMITS, type WorkingLimits, type WorkingMemory } from '../../lib/working-memory.ts';

export interface LimitPorts {
  /** The nodes in the group, including learners. */
  members(): readonly NodeName[];
  readonly workingMemory: WorkingMemory;
  /** No limits apply while the cluster loads the files of Redis, whose commands cannot be refused. */
  readonly initialLoad?: { readonly isPending: boolean } | undefined;
}

/**
 * The working memory that every member of a group has for one request. Nodes report their limits to the leader, which
 * writes the least into each entry, and announces them in its polls.
 *
 * A member that is down will apply the entries later, so it counts with its last report. One that has not reported to
 * this leader counts with what the previous leader announced. After a restart of all nodes there is neither.
 */
export class MemberLimits {
  readonly #ports: LimitPorts;
  readonly #reported = new Map<NodeName, WorkingLimits>();
  #announced = NO_WORKING_LIMITS;
  #ofMembers = NO_WORKING_LIMITS;

  constructor(ports: LimitPorts) {
    this.#ports = ports;
  }

  get least(): WorkingLimits {
    if (this.#ports.initialLoad?.isPending) return NO_WORKING_LIMITS;
    return leastOf(this.#ofMembers, this.#ports.workingMemory.limits);
  }

  get isReplicated(): boolean {
    return this.#ports.members().length > 1;
  }

  /** On the leader. Infinite limits arrive as undefined. */
  reported(node: NodeName, limits = NO_WORKING_LIMITS): void {
    this.#reported.set(node, limits);
    this.update();
  }

  /** Call this on the leader when the members may have changed. */
  update(): void {
    const limits = this.#ports.members().map(node => this.#reported.get(node) ?? this.#announced);
    this.#ofMembers = limits.reduce(leastOf, NO_WORKING_LIMITS);
  }

  /** Another node leads. */
  announced(limits = NO_WORKING_LIMITS): void {
    this.#reported.clear();
    this.#announced = limits;
    this.#ofMembers = limits;
  }
}

function leastOf(a: WorkingLimits, b: WorkingLimits): WorkingLimits {
  return { totalBytes: Math.min(a.totalBytes, b.totalBytes), heapBytes: Math.min(a.heapBytes, b.heapBytes) };
}
