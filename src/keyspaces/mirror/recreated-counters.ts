/**
 * Members collect a tombstone at different times, so a recreated counter may meet its deleted predecessor. The two must not
 * merge (`recreated-keys.ts`).
 */
import { type Stamp, wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import { NEVER, type StoredRecord } from '../../storage/records/record.ts';
import { beginningOf } from '../../storage/records/recreated-keys.ts';
import { stampOf } from '../../storage/records/versions.ts';

/** One replica's record of a key. */
export interface ReplicaRecord {
  readonly record: StoredRecord;
  /** The record reflects all writes up to this timestamp. Unknown for the pages of a replica that started empty. */
  readonly base: Stamp | undefined;
}

/** Whether the replica of `later` has had `earlier`, and collected it. */
export function wasCollected(earlier: ReplicaRecord, later: ReplicaRecord): boolean {
  const [last, beginning] = [stampOf(earlier.record), beginningOf(later.record)];
  if (last >= beginning) return false;
  if (later.base !== undefined) return last <= later.base;
  // Nothing is collected above any member's base. Below it, this errs towards keeping the later record whole. If the two
  // were concurrent after all, `DigestCheck` makes the replicas agree.
  return last <= (earlier.base ?? last) && hadEnded(earlier.record, wallMsOf(beginning));
}

function hadEnded({ value, expiry }: StoredRecord, wallMs: number): boolean {
  const atMs = expiry?.atMs ?? NEVER;
  return atMs === NEVER ? value === undefined : atMs <= wallMs;
}
