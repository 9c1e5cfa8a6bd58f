/**
 * A read response carries a digest of the key's fields. If it differs from the local one, `FieldComparisons` finds the
 * fields that differ, and each is read like a key of its own.
 */

import type { SessionRequirement } from '../../../commands/core/key-operation.ts';
import { forEachLimit } from '../../../lib/for-each-limit.ts';
import { nodeOfActor } from '../../../lib/identifier.ts';
import { isSameDigest } from '../../crdt/field-buckets.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { OtherFields } from './field-comparisons.ts';
import { type KeyRead, MOVED, type PendingRead, type ReadContinuation, type ReadResult } from './pending-read.ts';
import type { ReadPurpose } from './read-quorum.ts';
import { witnessesOf } from './session-guarantees.ts';

/** The limit on concurrent field reads per key. */
const MAX_FIELD_READS = 1_000;

/** Records an owner whose fields match the local ones neither now nor at the start of the read. */
export function recordDifferingFields(read: PendingRead, answer: OtherFields): void {
  const { keyspace, key } = read.here;
  const digest = answer.summary?.digest;
  if (isSameDigest(digest, read.knownFields)) return;
  if (isSameDigest(digest, keyspace.collections.digestOf(key))) return;
  read.otherFields = [...read.otherFields.filter(({ peer }) => peer !== answer.peer), answer];
}

/**
 * Reads the fields, and completes the read with their first failure, or else with the result for the key itself.
 *
 * @param session from `sessionOfFields`.
 */
export function readFields(
  read: PendingRead,
  session: SessionRequirement | undefined,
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
    readKey({ slot, key, need: request.need, ...(session && { session }) }, purpose, ofField => {
      if (ofField.status !== 'found') failure ??= ofField;
      next();
    });
  };
  forEachLimit(fieldKeys, MAX_FIELD_READS, readOne, () => done(failure ?? { ...ofKey, didFieldsDiffer: true }));
}

/** The session's requirement for each field: the processes that it relies on, and whose fields differ, must respond. */
export function sessionOfFields(context: ReplicationContext, read: PendingRead): SessionRequirement | undefined {
  const { session } = read.request;
  if (session === undefined) return undefined;
  const { minimum, holders } = session;
  const differing = read.otherFields.map(({ peer }) => peer.name);
  const witnesses = witnessesOf(context, read).filter(
    actor =>
      differing.includes(nodeOfActor(context.actors.nameOf(actor))) &&
      (minimum !== undefined || holders.includes(actor)),
  );
  return { ...session, minimum: undefined, holders: witnesses };
}
