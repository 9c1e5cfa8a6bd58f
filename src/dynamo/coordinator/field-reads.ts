/**
 * A read response carries a digest of the key's fields. If it differs from the local one, `FieldComparisons` finds the
 * fields that differ, and each is read like a key of its own.
 */

import { forEachLimit } from '../../lib/for-each-limit.ts';
import { isSameDigest } from '../../records/crdt/field-buckets.ts';
import type { OtherFields } from './field-comparisons.ts';
import { type KeyRead, MOVED, type PendingRead, type ReadContinuation, type ReadResult } from './pending-read.ts';
import type { Owner, ReadPurpose } from './read-quorum.ts';
import { isReady } from './replica-selection.ts';

/** The limit on concurrent field reads per key. */
const MAX_FIELD_READS = 1_000;

/**
 * Records an owner whose fields match the local ones neither now nor at the start of the read. One that merely lags in a
 * large collection is left to catch up, except by a deletion and at `all`, which must repair it.
 *
 * @param isNeeded whether the result depends on this response. Otherwise a large collection is not compared.
 */
export function recordDifferingFields(read: PendingRead, answer: OtherFields, isNeeded: boolean): void {
  const { keyspace, slot, key } = read.here;
  if (!isNeeded && keyspace.collections.isLarge(slot, key)) return;
  const digest = answer.summary?.digest;
  if (isSameDigest(digest, read.knownFields)) return;
  if (isSameDigest(digest, keyspace.collections.digestOf(key))) return;
  const writes = read.purpose === 'removal' || read.request.need === 'all' ? undefined : answer.summary?.writes;
  if (writes && writes.othersStamp <= keyspace.vectors.marks.floor && keyspace.hasWritesUpTo(slot, writes)) return;
  read.otherFields = [...read.otherFields.filter(({ peer }) => peer !== answer.peer), answer];
}

/** Whether the read could reach its quorum without the one replica that differs, and wait for no other. */
export function hasSpareReplica({ request, purpose, quorum, otherFields }: PendingRead): boolean {
  if (purpose !== 'value' || otherFields.length !== 1 || request.avoided || request.witnesses) return false;
  const isUsable = (owner: Owner): boolean =>
    owner.peer !== otherFields[0]!.peer && isReady(owner.peer) && !owner.peer.isRemote;
  return quorum.need > 1 && quorum.owners.filter(isUsable).length >= quorum.need;
}

/** Reads the fields, and completes the read with their first failure, or else with the result for the key itself. */
export function readFields(
  read: PendingRead,
  ofKey: ReadResult,
  fieldKeys: readonly Buffer[],
  readKey: (request: KeyRead, purpose: ReadPurpose, done: ReadContinuation) => void,
): void {
  const { request, quorum, done } = read;
  const { keyspace, slot } = read.here;
  const purpose = quorum.need === 1 || read.purpose === 'newest' ? 'newest' : 'value';
  let failure: ReadResult | undefined;
  const readOne = (key: Buffer, next: () => void): void => {
    if (!keyspace.placement.ownsSlot(slot)) failure ??= MOVED;
    if (failure !== undefined) return next();
    readKey({ slot, key, need: request.need, witnesses: request.witnesses }, purpose, ofField => {
      if (ofField.status !== 'found') failure ??= ofField;
      next();
    });
  };
  forEachLimit(fieldKeys, MAX_FIELD_READS, readOne, () => done(failure ?? { ...ofKey, didFieldsDiffer: true }));
}
