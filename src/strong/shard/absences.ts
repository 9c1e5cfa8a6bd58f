import type { ProcessFacts } from '../../cluster/topology/group-members.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';

/** The default of `replace-voter-after`. It outlasts the restart of a machine. */
export const REPLACE_VOTER_AFTER_MS = 300_000;

/** On a leader: which members are down, but not for long enough to copy their replicas elsewhere. */
export class Absences {
  readonly #processes: ProcessFacts;
  readonly #limitMs: number;
  /** On the monotonic clock. */
  #downSinceMs: ReadonlyMap<NodeName, number> = new Map();
  #nowMs = 0;

  constructor(processes: ProcessFacts, limitMs = REPLACE_VOTER_AFTER_MS) {
    this.#processes = processes;
    this.#limitMs = limitMs;
  }

  /** Call this regularly with all members. */
  observe(names: readonly NodeName[], nowMs: number): void {
    const down = names.filter(name => this.#processes.actorOf(name) === undefined);
    this.#downSinceMs = new Map(down.map(name => [name, this.#downSinceMs.get(name) ?? nowMs]));
    this.#nowMs = nowMs;
  }

  isBrief(name: NodeName): boolean {
    if (this.#processes.actorOf(name) !== undefined) return false;
    return this.#nowMs - (this.#downSinceMs.get(name) ?? this.#nowMs) < this.#limitMs;
  }
}
