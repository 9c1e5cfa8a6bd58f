import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import { newestStampOf } from '../../storage/records/versions.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { isOfThisEpoch, type ReplicationContext } from '../keyspace/replication-context.ts';
import { type Collected, CollectReply, type CollectRequest } from '../wire/tombstone-messages.ts';
import type { DeliveryBarrier } from './delivery-barrier.ts';
import { collectTombstone, holdsTombstone } from './tombstones.ts';

/** A replica's part in tombstone garbage collection (`tombstone-collector.ts`). It keeps no state between steps. */
export class CollectingReplica {
  readonly #context: ReplicationContext;
  readonly #barrier: DeliveryBarrier;

  constructor(context: ReplicationContext, barrier: DeliveryBarrier) {
    this.#context = context;
    this.#barrier = barrier;
  }

  onRequest(from: Peer, request: CollectRequest): void {
    const keyspace = this.#context.keyspaces.get(request.db);
    if (keyspace === undefined || !isOfThisEpoch(this.#context, from, request.epoch)) return;
    this.performStep(keyspace, request, reply => {
      this.#context.send(from, this.#context.codec.encode(CollectReply, reply));
    });
  }

  /** Another replica has already collected a tombstone that this node sent it, so this node may remove it too. */
  onCollected(from: Peer, { epoch, db, entry }: Collected): void {
    const keyspace = this.#context.keyspaces.get(db);
    if (keyspace === undefined || !isOfThisEpoch(this.#context, from, epoch)) return;
    if (collectTombstone(keyspace, entry)) this.#context.counters.tombstonesCollected++;
  }

  /** @param respond may be called later, and is not called if the delivery barrier is aborted. */
  performStep(keyspace: Keyspace, request: CollectRequest, respond: (reply: CollectReply) => void): void {
    const { id, step, entries, lowWatermark } = request;
    switch (step) {
      case 'propose': {
        const { clock } = this.#context;
        const wallMs = clock.wallMs();
        // While this node's clock is `doubtful`, no value counts as expired.
        const upToMs = clock.mayDropExpired ? wallMs : 0;
        const held = Uint8Array.from(entries, entry => (holdsTombstone(keyspace, entry, upToMs) ? 1 : 0));
        // Once other replicas have removed the tombstone, an older value must not reappear from this node's disk.
        return keyspace.durability.whenDurable(() => respond({ id, step, lowWatermark, held }));
      }
      case 'barrier':
        return this.#barrier.raise(reached => {
          if (reached === undefined) return;
          this.#onLowWatermark(reached);
          respond({ id, step, lowWatermark: reached, held: NOTHING });
        });
      case 'remove': {
        for (const entry of entries) {
          if (newestStampOf(entry) < lowWatermark && collectTombstone(keyspace, entry)) {
            this.#context.counters.tombstonesCollected++;
          }
        }
        return respond({ id, step, lowWatermark, held: NOTHING });
      }
    }
  }

  /** If slots have moved, runs a barrier to find out whether any member still has records to hand off. */
  findUnownedRecords(): void {
    const keyspaces = [...this.#context.keyspaces.values()];
    if (keyspaces.every(({ mayHaveUnownedRecords }) => mayHaveUnownedRecords.isEmpty)) return;
    this.#barrier.raise(lowWatermark => {
      if (lowWatermark !== undefined) this.#onLowWatermark(lowWatermark);
    });
  }

  /** A member with records to hand off reports the low watermark 0. During a ring change the result proves nothing. */
  #onLowWatermark(lowWatermark: Stamp): void {
    if (lowWatermark <= NO_STAMP || !this.#context.isSettled) return;
    for (const { mayHaveUnownedRecords } of this.#context.keyspaces.values()) mayHaveUnownedRecords.clear();
  }
}

const NOTHING = new Uint8Array(0);
