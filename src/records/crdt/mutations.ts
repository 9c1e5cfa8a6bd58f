import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { assert } from '../../lib/assert.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { unitsOf } from '../../storage/operations/increment.ts';
import type { Mutation } from '../../storage/operations/mutation.ts';
import type { RecordRef, RecordStore } from '../../storage/record-store.ts';
import { withDeletionOf } from '../../storage/records/counter-writes.ts';
import { NEVER } from '../../storage/records/record.ts';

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
    case 'expire': {
      if (mutation.observed === undefined) return store.setExpiry(slot, hash, key, mutation.atMs, stamp, actor);
      const held = store.records.read(store.find(slot, hash, key));
      store.merge(slot, hash, key, withDeletionOf(store.actors, held, mutation.observed, { actor, stamp }));
      return store.find(slot, hash, key);
    }
  }
}
