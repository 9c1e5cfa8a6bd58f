import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import { stampOf } from '../../storage/records/versions.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { applyRemoteRecord, isOfThisEpoch, type ReplicationContext } from '../keyspace/replication-context.ts';
import type { FallbackRequest } from '../wire/replica-messages.ts';
import type { Hints } from './hints.ts';

/** The receiving side of a sloppy quorum: holds records for replicas that their coordinators cannot reach. */
export class FallbackReplica {
  readonly #context: ReplicationContext;
  readonly #hints: Hints;
  #confirmedStamp: Stamp = NO_STAMP;

  constructor(context: ReplicationContext, hints: Hints) {
    this.#context = context;
    this.#hints = hints;
  }

  /**
   * Called when this node responds to a delivery barrier whose sender will collect tombstones up to `stamp`.
   *
   * A request already in flight to this node could carry an older record, which neither this node's response nor its
   * coordinator's covers (decision 0010). So from now on this node responds `behind` to such requests, and the
   * coordinator restamps the write.
   */
  confirm(stamp: Stamp): void {
    this.#confirmedStamp = Math.max(this.#confirmedStamp, stamp);
    this.#context.stamps.observe(stamp);
  }

  /** Whether this node acts as a fallback replica for the keyspace, whatever the coordinator's configuration says. */
  mayUseFallbacks(keyspace: Keyspace): boolean {
    return keyspace.policy.sloppy;
  }

  /**
   * If memory is short or the timestamp is too far ahead, there is no response, and the coordinator tries the next
   * member.
   */
  onRequest(from: Peer, request: FallbackRequest, slot: number): void {
    const { id, epoch, db, key, record, replicas } = request;
    const keyspace = this.#context.keyspaces.get(db);
    const peers = keyspace === undefined || !this.mayUseFallbacks(keyspace) ? [] : peersOf(keyspace, slot, replicas);
    if (keyspace === undefined || !isOfThisEpoch(this.#context, from, epoch) || peers.length === 0) {
      this.#context.counters.misdirected++;
      return;
    }
    const stamp = stampOf(record);
    if (record.dot.stamp <= this.#confirmedStamp) return this.#respondBehind(from, id, this.#confirmedStamp);
    if (this.#context.clock.isTooFarAhead(stamp) || !this.#hints.hasMemoryFor(keyspace, key, record.value)) return;
    const outcome = applyRemoteRecord(this.#context, from, keyspace, slot, key, record);
    if (outcome === 'rejected') return;
    this.#hints.keep(keyspace, slot, keyspace.store.hashOf(key), record.dot.stamp, peers);
    if (outcome === 'behind') return this.#respondBehind(from, id, keyspace.maxStamp(slot, key));
    keyspace.durability.whenMayAcknowledge(() => {
      this.#context.send(from, this.#context.messages.encodeReplicated({ id, status: 'stored', stamp }));
    });
  }

  #respondBehind(to: Peer, id: number, stamp: Stamp): void {
    this.#context.send(to, this.#context.messages.encodeReplicated({ id, status: 'behind', stamp }));
  }
}

/** The replicas that a request names; none if this node is a replica itself. */
function peersOf({ placement }: Keyspace, slot: number, bits: number): readonly Peer[] {
  if (placement.isWrittenHere(slot)) return [];
  return placement.writersOf(slot).filter((_, i) => (bits & (1 << i)) !== 0);
}
