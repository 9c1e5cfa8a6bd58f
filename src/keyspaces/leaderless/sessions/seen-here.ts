import { NEVER } from '../../../store/record.ts';
import { type SeenVersion, seenIn } from '../../../store/seen-version.ts';
import { pendingExpiryOf } from '../../fields/field-names.ts';
import { collectionTime } from '../../fields/merging-collections.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';

/**
 * What a session has seen when this node has answered it: the version of the key's record, or of its fields if these are
 * newer. Undefined if there is no record.
 *
 * No single dot stands for all fields. So their version is their greatest stamp with this process as its actor: another
 * node then asks this one before it answers the session.
 */
export function versionSeenHere(
  { clock, stamps, self }: ReplicationContext,
  keyspace: Keyspace,
  slot: number,
  key: Uint8Array,
): SeenVersion | undefined {
  const store = keyspace.storeOf(slot);
  const ofRecord = seenIn(store, store.find(slot, store.hashOf(key), key));
  if (!keyspace.collections.has(slot, key)) return ofRecord;
  const { tally, shown, nowMs } = keyspace.collections.stateOf(key, collectionTime(clock, stamps));
  const { newest } = tally!;
  const isString = ofRecord !== undefined && ofRecord.goneAtMs > nowMs;
  if (isString || newest < (ofRecord?.expiryStamp ?? 0)) return ofRecord;
  const expiryAtMs = pendingExpiryOf(tally!, nowMs);
  const goneAtMs = shown.type === undefined ? 0 : expiryAtMs === NEVER ? Number.POSITIVE_INFINITY : expiryAtMs;
  return { stamp: newest, actor: self, expiryStamp: newest, goneAtMs };
}
