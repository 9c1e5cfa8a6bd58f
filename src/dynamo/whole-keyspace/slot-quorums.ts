import type { Peer } from '../../cluster/peers/peer.ts';
import { NO_LOCAL_REPLICAS } from '../coordinator/replica-selection.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';

/**
 * Checks that every slot in the range has a read quorum.
 *
 * @param counts whether the member has responded for the slot and has all its data.
 * @returns an error text for the first slot without a quorum; undefined if there is none.
 */
export function missingReadQuorum(
  keyspace: Keyspace,
  fromSlot: number,
  toSlot: number,
  counts: (peer: Peer, slot: number) => boolean,
): string | undefined {
  const { readNeed } = keyspace;
  let checked: readonly Peer[] | undefined;
  for (let slot = fromSlot; slot <= toSlot; slot++) {
    const owners = keyspace.readersOf(slot);
    if (owners.length === 0) return NO_LOCAL_REPLICAS;
    // Neighbouring slots mostly share their owners.
    if (owners === checked && keyspace.rebuild.slotsLeft === 0) continue;
    checked = owners;
    const missing = owners.filter(peer => !counts(peer, slot));
    const have = owners.length - missing.length;
    if (have >= readNeed) continue;
    const names = missing.map(({ name }) => name).toSorted();
    return `${have} of ${readNeed} replicas of slot ${slot} have answered: missing ${names.join(', ')}`;
  }
  return undefined;
}
