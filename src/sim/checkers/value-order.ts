import type { ClientOperation } from './linearizability-history.ts';

/** Two operations of one client that show which of two values is the older one. */
export interface Evidence {
  readonly earlier: ClientOperation;
  readonly later: ClientOperation;
}

/** A value of a key. Each is written once. */
export interface Version {
  readonly key: string;
  /** `nil` for a key without a value, before its first write. */
  readonly value: string;
  /** The values that must be newer than this one, and why. */
  readonly newer: Map<Version, Evidence>;
}

/** The happens-before graph of each key's values, as observed by clients. */
export class ValueOrder {
  readonly #versions = new Map<string, Version>();

  versionOf(key: string, value: string): Version {
    const id = `${key} ${value}`;
    return this.#versions.getOrInsertComputed(id, () => ({ key, value, newer: new Map() }));
  }

  /** Adds an edge: a client that has seen `newer` must not see `older` any more. */
  precedes(older: Version, newer: Version, evidence: Evidence): void {
    if (older !== newer && !older.newer.has(newer)) older.newer.set(newer, evidence);
  }

  /** A shortest cycle among the values of one key; undefined if there is none. */
  findCycle(): readonly Version[] | undefined {
    const acyclic = new Set<Version>();
    let shortest: readonly Version[] | undefined;
    for (const start of this.#versions.values()) {
      if (acyclic.has(start) || !leadsToCycle(start, acyclic)) continue;
      for (const version of reachableFrom(start)) {
        const cycle = cycleThrough(version);
        if (cycle !== undefined && cycle.length < (shortest?.length ?? Number.POSITIVE_INFINITY)) shortest = cycle;
        if (shortest?.length === 2) return shortest;
      }
      return shortest;
    }
    return undefined;
  }
}

/** Iterative depth-first search. @param acyclic versions that reach no cycle; the search adds to it. */
function leadsToCycle(start: Version, acyclic: Set<Version>): boolean {
  const path = new Set<Version>([start]);
  const stack = [{ version: start, rest: start.newer.keys() }];
  while (stack.length > 0) {
    const { version, rest } = stack.at(-1)!;
    const next = rest.next();
    if (next.done === true) {
      acyclic.add(version);
      path.delete(version);
      stack.pop();
    } else if (path.has(next.value)) return true;
    else if (!acyclic.has(next.value)) {
      path.add(next.value);
      stack.push({ version: next.value, rest: next.value.newer.keys() });
    }
  }
  return false;
}

function reachableFrom(start: Version): ReadonlySet<Version> {
  const reached = new Set([start]);
  for (const version of reached) for (const next of version.newer.keys()) reached.add(next);
  return reached;
}

/** Breadth-first search for the shortest cycle through a version. */
function cycleThrough(start: Version): readonly Version[] | undefined {
  const cameFrom = new Map<Version, Version>();
  const queue = [start];
  for (const version of queue) {
    for (const next of version.newer.keys()) {
      if (next === start) {
        const cycle = [version];
        while (cycle[0] !== start) cycle.unshift(cameFrom.get(cycle[0]!)!);
        return cycle;
      }
      if (cameFrom.has(next)) continue;
      cameFrom.set(next, version);
      queue.push(next);
    }
  }
  return undefined;
}
