/**
 * A quorum `SET` must replace every increment and field that was acknowledged before it began, but those are removed
 * only by a write that has observed them. If the coordinator has a counter for the key, it therefore reads first, and
 * the `SET` is an ordinary one.
 *
 * Any other `SET` is *blind*, so that an ordinary key takes one round trip. Each replica's acknowledgement lists what it
 * held of the key before the `SET` reached it: the *unobserved* writes. W acknowledgements include every write that was
 * acknowledged before the `SET` began. If any lists some, the coordinator removes them before it replies:
 *
 *     n1 (has missed INCRBY c 5)          n2
 *       │──────── c = 0 ────────────────▶│  c is 0 + 5
 *       │◀───── stored, unobserved: 5 ───│
 *       │──────── c = 0, 5 is reset ────▶│  c is 0
 *       │◀─────── stored ────────────────│
 *
 * An increment that was made on top of the new value is never listed (`EarlierTotals`). The second round has no
 * timestamp of its own, so it cannot undo a later write.
 */
import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { isFieldKey } from '../../lib/field-key.ts';
import { NO_RECORD } from '../../storage/record-store.ts';
import type { ActorTotal } from '../../storage/records/counter-crdt.ts';
import { isSameDot, type StoredRecord } from '../../storage/records/record.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { UnobservedWrites } from '../wire/replica-messages.ts';

const NO_TOTALS: readonly ActorTotal[] = [];

/** The key's totals in this node's store; undefined if it has no counter. */
export function heldTotals({ store }: Keyspace, slot: number, key: Uint8Array): readonly ActorTotal[] | undefined {
  const ref = store.records.hasCounters ? store.find(slot, store.hashOf(key), key) : NO_RECORD;
  return ref === NO_RECORD ? undefined : store.records.counterOf(ref)?.totals;
}

/** What the `SET` that this replica has just merged has not replaced. Undefined for an ordinary key. */
export function unobservedBy(
  keyspace: Keyspace,
  slot: number,
  key: Uint8Array,
  { dot, value, counter }: StoredRecord,
): UnobservedWrites | undefined {
  const isOverwrite = value !== undefined && (counter === undefined || isSameDot(counter.base, dot));
  if (!isOverwrite || isFieldKey(key)) return undefined;
  const held = heldTotals(keyspace, slot, key);
  const isMissed = (total: ActorTotal): boolean =>
    !counter?.totals.some(
      ({ actor, since, replacedStamp }) =>
        actor === total.actor && since === total.since && replacedStamp >= total.stamp,
    );
  const totals = held === undefined ? NO_TOTALS : keyspace.earlierTotals.before(dot, held).filter(isMissed);
  const fieldsStamp = newestFieldStamp(keyspace, slot, key);
  return fieldsStamp !== NO_STAMP || totals.length > 0 ? { totals, fieldsStamp } : undefined;
}

function newestFieldStamp({ collections }: Keyspace, slot: number, key: Uint8Array): Stamp {
  if (collections.fieldCount(slot, key) === 0) return NO_STAMP;
  const stats = collections.records.index!.statsOf(key)!;
  // Too many to visit. A deletion register is about to follow the `SET`, if its coordinator has them.
  if (stats.isOrdered) return stats.newest;
  const fields = collections.records.fieldsOf(Buffer.from(key));
  return fields.reduce((newest, { dot }) => Math.max(newest, dot.stamp), NO_STAMP);
}
