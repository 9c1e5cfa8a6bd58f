import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { assert } from '../../lib/assert.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { DetachedValue } from '../../storage/operations/detached-value.ts';
import { TOO_MANY_COUNTER_ACTORS, unitsOf } from '../../storage/operations/increment.ts';
import { conditionHolds, type Mutation, refusalOf } from '../../storage/operations/mutation.ts';
import type { LiveValue, Outcome } from '../../storage/operations/outcome.ts';
import type { RecordRef, RecordStore } from '../../storage/record-store.ts';
import { NEVER } from '../../storage/records/record.ts';

/** The outcome that a mutation by `actor` will have, given the key's live value. Nothing is written. */
export function checkMutation(
  store: RecordStore,
  slot: number,
  key: Uint8Array,
  mutation: Mutation,
  before: LiveValue | undefined,
  actor: ActorIndex,
): Extract<Outcome, { status: 'written' | 'refused' }> {
  const refusal = refusalOf(mutation, before);
  if (refusal !== undefined) return refusal;
  if (mutation.kind === 'add' && !store.canIncrement(slot, store.hashOf(key), key, actor))
    return TOO_MANY_COUNTER_ACTORS;
  const applied = conditionHolds(mutation, before);
  return { status: 'written', applied, before: before && DetachedValue.copyOf(before, mutation.returnBefore === true) };
}

/** Stores a mutation whose condition has been checked, under a new timestamp of `actor`. */
export function storeMutation(
  store: RecordStore,
  slot: number,
  hash: number,
  key: Uint8Array,
  mutation: Mutation,
  stamp: Stamp,
  actor: ActorIndex,
  clock: Clock,
): RecordRef {
  switch (mutation.kind) {
    case 'set':
      assert(mutation.expiry !== 'keep', 'Cannot timestamp a SET: KEEPTTL was not resolved');
      return store.putValue(slot, hash, key, mutation.value, stamp, actor, mutation.expiry);
    case 'delete':
      return store.putValue(slot, hash, key, undefined, stamp, actor, NEVER);
    case 'add':
      return store.addUnits(slot, hash, key, unitsOf(mutation), { actor, stamp }, mutation.readAtMs ?? clock.wallMs());
    case 'raise':
      return store.raise(slot, hash, key, mutation.value, { actor, stamp }, mutation.readAtMs ?? clock.wallMs());
    case 'expire':
      return store.setExpiry(slot, hash, key, mutation.atMs, stamp, actor);
  }
}
