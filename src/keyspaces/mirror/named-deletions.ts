import type { KeyCall } from '../../commands/core/key-operation.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import { isErrorReply } from '../../protocol/resp/encoded-reply.ts';
import type { StringsAndCollections } from '../crdt/all-keys.ts';
import type { Effect } from '../crdt/crdt-collections.ts';
import { idOfName } from '../crdt/field-names.ts';
import type { KeyState } from '../crdt/field-records.ts';
import { MAX_COLLECTION_KEY_BYTES } from '../crdt/limits.ts';
import { namesDeletedBy } from '../crdt/named-fields.ts';
import type { RecordChange } from '../crdt/record-changes.ts';

/**
 * Makes `HDEL`, `SREM` and `ZREM` write a new tombstone for each named field that is missing, deleted or expired here.
 * Another node may have acknowledged a write of it that is still on its way, and that an observed remove would spare.
 */
export function withNamedDeletions(
  call: KeyCall,
  effect: Effect,
  keyspace: StringsAndCollections,
  nowMs: number,
): Effect {
  const { outcome } = effect;
  const names = call.isWrite ? namesDeletedBy(call) : undefined;
  if (names === undefined || outcome.status !== 'replied' || isErrorReply(outcome.reply)) return effect;
  const state = keyspace.collections.stateOf(call.key, nowMs);
  return { ...effect, changes: withDeletionsOf(names, state, effect.changes, keyspace) };
}

/** Like `withNamedDeletions`, for the changes of one key. A field that they write again is not deleted. */
export function withDeletionsOf(
  names: readonly Buffer[],
  { key, visible }: KeyState,
  changes: readonly RecordChange[],
  { collections: { records } }: StringsAndCollections,
): readonly RecordChange[] {
  if (names.length === 0 || key.length > MAX_COLLECTION_KEY_BYTES) return changes;
  const written = new Set(
    changes.filter(({ mutation }) => mutation.kind !== 'expire').map(change => idOfName(change.key)),
  );
  const deletions = new Map<string, RecordChange>();
  for (const name of names) {
    const fieldKey = fieldKeyOf(key, name);
    const field = records.liveField(key, name);
    const hasField = field !== undefined && records.isVisible(field, visible);
    if (!hasField && !written.has(idOfName(fieldKey)))
      deletions.set(idOfName(fieldKey), { key: fieldKey, mutation: { kind: 'delete' } });
  }
  return [...changes.filter(change => !deletions.has(idOfName(change.key))), ...deletions.values()];
}
