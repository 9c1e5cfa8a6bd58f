import { cacheLimitsOf, evictedKeysOf } from '../cache-limits.ts';
import { QuorumOrder } from '../checkers/quorum-order.ts';
import { toSimKey } from '../checkers/stored-key.ts';
import { DEFAULT_SIMULATION } from '../options.ts';
import { Simulation } from '../simulation.ts';
import type { Violation } from '../violation.ts';
import { History } from '../workloads/history.ts';
import { keyNames, StringRequests } from '../workloads/string-requests.ts';
import { beginRequest } from '../workloads/string-workload.ts';
import type { Workload } from '../workloads/workload.ts';
import { RaftTarget } from './raft-group.ts';
import { DEFAULT_STRONG_SIMULATION, type StrongSimulationOptions, strongWorld } from './simulate-strong.ts';
import { EAGER_PACE } from './strong-workload.ts';

export interface StrongCacheReport {
  /** The first violation, which ended the run. */
  readonly violation: Violation | undefined;
  readonly answersChecked: number;
}

/**
 * Runs the workload `cache` on a strong keyspace, with faults. No read may return a value that an acknowledged write or
 * deletion has replaced, and the replicas' digests must agree.
 */
export function simulateStrongCache(
  options: Partial<Pick<StrongSimulationOptions, 'seed' | 'durationMs' | 'db' | 'faults'>> = {},
): StrongCacheReport {
  const all = { ...DEFAULT_STRONG_SIMULATION, ...options };
  const { db, seed } = all;
  const keys = keyNames(DEFAULT_SIMULATION.keys, 'cache').map(name => toSimKey(db, name));
  const { world, faults } = strongWorld(all, { cache: cacheLimitsOf(seed, keys.length) });
  const order = new QuorumOrder(new Set([db]), new Set([db]), world.report, true);
  const history = new History([order]);
  let hasEvicted = false;
  const workload: Workload = {
    keys: [],
    target: new RaftTarget(world),
    checker: {
      inspect() {
        hasEvicted ||= evictedKeysOf(world.machines, db) > 0;
      },
      checkConverged() {
        if (!hasEvicted) world.report({ kind: 'idle', what: `nothing was evicted in keyspace ${db}` });
      },
    },
    behaviourOf(index, random) {
      const requests = new StringRequests(random, keys, `c${index}`, false, true);
      return {
        db,
        pace: EAGER_PACE,
        next: connection => [beginRequest(history, world.time, { index, db, connection }, requests.next())],
      };
    },
  };
  new Simulation(world, { ...all, faults }, workload).run();
  return { violation: world.violation, answersChecked: order.checked };
}
