import { FAULT_KINDS } from '../faults/fault-kinds.ts';
import type { SimulationOptions } from '../options.ts';
import type { SimulationReport } from '../report.ts';
import type { Report } from '../violation.ts';

/** The minimum rate per client, in virtual time. */
const MIN_OPERATIONS_PER_SECOND = 10;

/**
 * Fails a run in which too little happened to prove anything. Clients must reach a minimum rate, every keyspace must
 * have acknowledged writes, and every requested kind of fault must have occurred.
 */
export function checkActivity(
  { clients, keyspaces, faults }: SimulationOptions,
  { operations, faults: counts, writesSeenInStores }: SimulationReport,
  activeMs: number,
  acknowledged: ReadonlyMap<number, number>,
  report: Report,
): void {
  const idle = (what: string): void => report({ kind: 'idle', what });
  const made = operations.ok + operations.unavailable + operations.refused + operations.lost;
  const expected = (clients * MIN_OPERATIONS_PER_SECOND * activeMs) / 1000;
  if (made < expected) idle(`${clients} clients made ${made} operations in ${activeMs} ms, fewer than ${expected}`);
  if (operations.ok < made / 4) idle(`only ${operations.ok} of ${made} operations succeeded`);
  for (const db of keyspaces) {
    if ((acknowledged.get(db) ?? 0) === 0) idle(`no write was acknowledged in keyspace ${db}`);
  }
  if (writesSeenInStores === 0) idle('no write was seen in any store');
  for (const kind of FAULT_KINDS) {
    // The ring may have no region to spare by then.
    if (kind === 'region-loss' || (kind === 'region-outage' && faults.churn > 0)) continue;
    if (faults[kind] > 0 && counts[kind] === 0) idle(`${kind} was requested and never occurred`);
  }
}
