/**
 * A plain `SET` does not read first, but increments and fields are removed only by a write that has observed them. So
 * each replica's acknowledgement lists what it still holds of the key: its *remnants*. W acknowledgements include every
 * write that was acknowledged before the `SET` began. If any has remnants, the coordinator removes them in a second
 * round before it replies:
 *
 *     n1 (has missed INCRBY c 5)          n2
 *       │──────── c = 0 ────────────────▶│  c is 0 + 5
 *       │◀─────── stored, remnant: 5 ────│
 *       │──────── c = 0, 5 is reset ────▶│  c is 0
 *       │◀─────── stored ────────────────│
 *
 * Exactly the reported totals are reset, so an increment that arrives later counts on top of the new value. The base
 * keeps its dot, so the second round cannot undo a later `SET`. Replicas of 0.4.0 report nothing.
 */
import { isFieldKey } from '../../../lib/field-key.ts';
import type { ActorTotal } from '../../../store/counter-crdt.ts';
import { isSameDot, type StoredRecord } from '../../../store/record.ts';
import { NO_RECORD } from '../../../store/record-store.ts';
import type { Remnants } from '../../../wire/replica-messages.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';

const NO_TOTALS: readonly ActorTotal[] = [];

/** What this replica holds of the key beyond the value that it has just merged. Undefined for an ordinary key. */
export function remnantsOf(
  keyspace: Keyspace,
  slot: number,
  key: Uint8Array,
  { dot, value, counter }: StoredRecord,
): Remnants | undefined {
  const isOverwrite = value !== undefined && (counter === undefined || isSameDot(counter.base, dot));
  if (!isOverwrite || isFieldKey(key)) return undefined;
  const { store, collections } = keyspace;
  const ref = store.hasCounters ? store.find(slot, store.hashOf(key), key) : NO_RECORD;
  const isReset = (held: ActorTotal): boolean =>
    counter?.totals.some(({ actor, replacedStamp }) => actor === held.actor && replacedStamp === held.stamp) === true;
  const totals = ref === NO_RECORD ? NO_TOTALS : (store.counterOf(ref)?.totals.filter(t => !isReset(t)) ?? NO_TOTALS);
  const hasFields = collections.fieldCount(slot, key) > 0;
  return hasFields || totals.length > 0 ? { totals, hasFields } : undefined;
}
