import type { NodeName } from '../../lib/ports/outbox.ts';
import type { ObservedNode } from '../admin/observed-node.ts';

/** A member is unreachable or has clock skew, or this node's disk rejects writes. */
type Condition = `away ${NodeName}` | `clock ${NodeName}` | 'disk';

/** Tracks when this node first observed each current problem. */
export class ProblemDurations {
  #sinceMs: ReadonlyMap<Condition, number> = new Map();

  /** Call this once a second. */
  observe({ cluster, server }: Pick<ObservedNode, 'cluster' | 'server'>, nowMs: number): void {
    const conditions: Condition[] = server.disk?.refusal === undefined ? [] : ['disk'];
    for (const { name, reachable, clockOff } of cluster?.peers ?? []) {
      if (!reachable) conditions.push(`away ${name}`);
      if (clockOff) conditions.push(`clock ${name}`);
    }
    this.#sinceMs = new Map(conditions.map(condition => [condition, this.#sinceMs.get(condition) ?? nowMs]));
  }

  /** Undefined if the condition did not hold a second ago. */
  msSince(condition: Condition, nowMs: number): number | undefined {
    const sinceMs = this.#sinceMs.get(condition);
    return sinceMs === undefined ? undefined : nowMs - sinceMs;
  }
}
