import type { KeyCall } from '../../commands/core/key-operation.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import { isErrorReply } from '../../protocol/resp/encoded-reply.ts';
import { NO_RECORD } from '../../storage/record-store.ts';
import type { StringsAndCollections } from '../crdt/all-keys.ts';
import type { Effect } from '../crdt/crdt-collections.ts';
import { idOfName } from '../crdt/field-names.ts';
import { MAX_COLLECTION_KEY_BYTES } from '../crdt/limits.ts';
import { namesDeletedBy } from '../crdt/named-fields.ts';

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
  const names = call.isWrite && call.key.length <= MAX_COLLECTION_KEY_BYTES ? namesDeletedBy(call) : undefined;
  if (names === undefined || outcome.status !== 'replied' || isErrorReply(outcome.reply)) return effect;
  const { store, collections } = keyspace;
  const { records } = collections;
  const { visible } = collections.stateOf(call.key, nowMs);
  const changes = new Map(effect.changes.map(change => [idOfName(change.key), change]));
  for (const name of names) {
    const key = fieldKeyOf(call.key, name);
    const ref = records.find(key);
    const hasField = ref !== NO_RECORD && !store.records.isTombstone(ref) && records.isVisible({ name, ref }, visible);
    if (!hasField) changes.set(idOfName(key), { key, mutation: { kind: 'delete' } });
  }
  return { ...effect, changes: [...changes.values()] };
}
