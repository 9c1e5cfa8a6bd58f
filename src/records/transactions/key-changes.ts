import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import type { Mutation } from '../../storage/operations/mutation.ts';
import { NEVER } from '../../storage/records/record.ts';
import { idOfName } from '../crdt/field-names.ts';
import { NOTHING_VISIBLE } from '../crdt/field-records.ts';
import { MAX_COLLECTION_KEY_BYTES, MAX_RECORDS_OF_TRANSACTION, TOO_MANY_RECORDS } from '../crdt/limits.ts';
import { observedDeletions } from '../crdt/observed-fields.ts';
import { deletionOf, type RecordChange } from '../crdt/record-changes.ts';
import type { AccessedKey } from './accessed-key.ts';
import type { Rules } from './effect.ts';
import { withHiddenExpiries } from './hidden-expiries.ts';

/**
 * Compares what a transaction has left of a key with what its records hold.
 *
 * @param lastStamp the changes get the timestamps that follow it.
 * @returns an error if they exceed a limit.
 */
export function changesOfKey(accessed: AccessedKey, lastStamp: Stamp, rules: Rules): readonly RecordChange[] | string {
  const changes = differenceOf(accessed, lastStamp, rules);
  if (typeof changes === 'string') return changes;
  const all = withHiddenExpiries(accessed, rules.deletesMissingFields ? withMissingFields(accessed, changes) : changes);
  if (!rules.repeatsDeletions || !accessed.history.isDeleted) return all;
  return [...accessed.collections.records.deletedOf(accessed.state.key).map(deletionOf), ...all];
}

/** Like `changesOfKey`, for an `HDEL`, `SREM` or `ZREM` that removes only the versions in `observed`. */
export function observedChangesOfKey(
  { collections, state, edits }: AccessedKey,
  observed: Buffer,
): readonly RecordChange[] {
  const names = edits.fields.values().map(({ name }) => name);
  return observedDeletions(collections.records, state.key, names, observed);
}

function differenceOf(
  accessed: AccessedKey,
  lastStamp: Stamp,
  { deletesMissingKeys }: Rules,
): readonly RecordChange[] | string {
  const { collections, state, type: before, history, edits } = accessed;
  const { key, nowMs, visible } = state;
  const found = collections.cache.find(key);
  /** The first of the mutations also deletes the key's fields. */
  const ofKey = (mutations: readonly Mutation[]): readonly RecordChange[] =>
    mutations.flatMap((mutation, i) =>
      i === 0 && state.stats ? collections.changesFor(key, mutation, undefined, nowMs) : { key, mutation },
    );
  if (found?.type === 'string') {
    const heldAtMs = before === 'string' ? accessed.expiryAtMs : NEVER;
    return ofKey(history.mutationsTo(found, heldAtMs, accessed.wallMs));
  }
  const { isReplaced } = edits;
  const isOverwrite = isReplaced && accessed.mayBeOverwritten;
  const leavesTombstone = history.isDeleted && deletesMissingKeys;
  if (found === undefined && (before === undefined ? leavesTombstone : isOverwrite)) return ofKey([{ kind: 'delete' }]);
  if (isReplaced && accessed.size > MAX_RECORDS_OF_TRANSACTION) return TOO_MANY_RECORDS;
  const isNew = isReplaced || before === undefined;
  // A string that a fast clock has expired would hide the new fields. Without the string, its hidden ones would return.
  const isUnderString =
    before === 'string' ||
    (before === undefined && found !== undefined && collections.records.stringCutoffOf(key) > nowMs);
  const deletesString = isUnderString || leavesTombstone;
  const deletesHidden = deletesString && state.stats?.hasHiddenFields === true;
  const edited = {
    isReplaced: isReplaced || deletesHidden,
    edits: collections.cache.editsOf(edits),
    size: accessed.size,
    isOverwrite: isOverwrite || deletesHidden,
    expiryAtMs: isNew || found?.expiryAtMs !== accessed.expiryAtMs ? found?.expiryAtMs : undefined,
  };
  const base = before === 'string' ? { ...state, visible: { ...NOTHING_VISIBLE, cutoffMs: visible.cutoffMs } } : state;
  const changes = collections.changes.of(base, edited, lastStamp);
  if (deletesString && typeof changes !== 'string') changes.push({ key, mutation: { kind: 'delete' } });
  return changes;
}

/**
 * Adds a new tombstone for each field that `HDEL`, `SREM` or `ZREM` has named, and that is missing, deleted or expired
 * here. Another node may have acknowledged a write of it that is still on its way, and that an observed remove would
 * spare. A field that the changes write again is not deleted.
 */
function withMissingFields(
  { collections: { records }, removedNames, state }: AccessedKey,
  changes: readonly RecordChange[],
): readonly RecordChange[] {
  const { key, visible } = state;
  if (removedNames.length === 0 || key.length > MAX_COLLECTION_KEY_BYTES) return changes;
  const written = new Set(
    changes.filter(({ mutation }) => mutation.kind !== 'expire').map(change => idOfName(change.key)),
  );
  const deletions = new Map<string, RecordChange>();
  for (const name of removedNames) {
    const fieldKey = fieldKeyOf(key, name);
    const field = records.liveField(key, name);
    const hasField = field !== undefined && records.isVisible(field, visible);
    if (!hasField && !written.has(idOfName(fieldKey)))
      deletions.set(idOfName(fieldKey), { key: fieldKey, mutation: { kind: 'delete' } });
  }
  return [...changes.filter(change => !deletions.has(idOfName(change.key))), ...deletions.values()];
}
