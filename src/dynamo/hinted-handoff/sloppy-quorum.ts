import type { Peer } from '../../cluster/peers/peer.ts';
import { isFieldMapKey } from '../../lib/field-key.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { FallbackRequest } from '../wire/replica-messages.ts';

/** The parts of a pending write that concern fallback replicas. */
interface WriteToKeep {
  readonly keyspace: Keyspace;
  readonly slot: number;
  readonly key: Uint8Array;
  readonly attempt: {
    readonly record: StoredRecord;
    /** Bit i: writer i has acknowledged the version; the fallback replicas' bits follow the writers'. */
    readonly answered: number;
  };
  /** The number of fallback replicas to write to, nearest reachable first. */
  readonly fallbacks: number;
}

/**
 * The coordinator's side of a sloppy quorum (Dynamo §4.6): which fallback replicas it writes to, in ring order, and
 * whether they count.
 */
export class SloppyQuorum {
  readonly #context: ReplicationContext;

  constructor(context: ReplicationContext) {
    this.#context = context;
  }

  /** Whether fallback replicas' acknowledgements count towards W. They never do in a strict keyspace. */
  mayUseFallbacks(keyspace: Keyspace): boolean {
    return keyspace.policy.sloppy;
  }

  /** The number of reachable fallback replicas, this node included if it is one. */
  reachable(keyspace: Keyspace, slot: number): number {
    if (!this.mayUseFallbacks(keyspace)) return 0;
    return keyspace.placement.fallbacksOf(slot).filter(peer => peer.isResponsive).length;
  }

  /**
   * The number of fallback replicas to write to from the start, because too few replicas are expected to acknowledge.
   */
  missing(keyspace: Keyspace, slot: number, need: number): number {
    return this.mayUseFallbacks(keyspace) ? Math.max(0, need - expectedAcks(keyspace, slot)) : 0;
  }

  /** The bit of a fallback replica in `answered`, or −1. */
  indexOf(peer: Peer, keyspace: Keyspace, slot: number): number {
    if (!this.mayUseFallbacks(keyspace)) return -1;
    const { placement } = keyspace;
    const index = placement.fallbacksOf(slot).indexOf(peer);
    return index < 0 ? -1 : placement.writersOf(slot).length + index;
  }

  /** Sends the version to the fallback replicas that have not responded, to hold for the replicas that lack it. */
  send(write: WriteToKeep, id: number): void {
    // A fallback replica could not promote a map. There are some if the keyspace has not always been sloppy.
    if (write.fallbacks === 0 || isFieldMapKey(write.key)) return;
    const { keyspace, slot, key } = write;
    const { record, answered } = write.attempt;
    const { length } = keyspace.placement.writersOf(slot);
    const { epoch, counters } = this.#context;
    const replicas = unacknowledged(keyspace, slot, answered);
    const message = this.#context.codec.encode(FallbackRequest, { id, epoch, db: keyspace.db, replicas, key, record });
    let left = write.fallbacks;
    for (const [i, peer] of keyspace.placement.fallbacksOf(slot).entries()) {
      if (peer.isSelf || !peer.isResponsive) continue;
      if (left-- === 0) return;
      if ((answered & (1 << (length + i))) !== 0) continue;
      if (this.#context.send(peer, message)) counters.standInsAsked++;
    }
  }
}

/** The number of the slot's replicas that are expected to acknowledge a write of this node. */
export function expectedAcks({ placement, rebuild }: Keyspace, slot: number): number {
  const others = placement.replicasOf(slot).filter(peer => !peer.isSelf && peer.isResponsive && !peer.rebuilding);
  return others.length + (rebuild.isPending(slot) ? 0 : 1);
}

/** Bit i: writer i is another node and has not acknowledged the write. */
export function unacknowledged({ placement }: Keyspace, slot: number, answered: number): number {
  let bits = 0;
  for (const [i, peer] of placement.writersOf(slot).entries()) {
    if (!peer.isSelf && (answered & (1 << i)) === 0) bits |= 1 << i;
  }
  return bits;
}
