import { type Stamp, stampAt } from '../../cluster/clocks/hybrid-clock.ts';
import type { Exchange } from '../../records/earlier-processes.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { DeliveryBarrier } from '../tombstones/delivery-barrier.ts';

const RETRY_MS = 1_000;

/**
 * Proves that the writes up to a timestamp have reached all owners of this node's slots:
 *
 * 1. A delivery barrier shows that they are all in the owners' stores: none is pending, or with a fallback replica or
 *    a former owner. Members respond to it once their stores are durable.
 * 2. The owners' floors (`SyncMarks`) show that each has merged all others since.
 */
export class ReplicaExchange implements Exchange {
  readonly #context: ReplicationContext;
  readonly #keyspace: Keyspace;
  readonly #barrier: DeliveryBarrier;
  /** The low watermark of the last barrier, and the time of its end as a timestamp. */
  #delivered: { readonly below: Stamp; readonly at: Stamp } | undefined;
  /** Infinite while a barrier runs. */
  #nextBarrierMs = 0;

  constructor(context: ReplicationContext, keyspace: Keyspace, barrier: DeliveryBarrier) {
    this.#context = context;
    this.#keyspace = keyspace;
    this.#barrier = barrier;
  }

  hasSpread(upTo: Stamp): boolean {
    const { clock, stamps, quarantine, isSettled } = this.#context;
    if (!isSettled || quarantine.size > 0 || stampAt(clock.wallMs()) <= upTo) return false;
    if (this.#delivered !== undefined && this.#delivered.below > upTo)
      return this.#keyspace.vectors.marks.commonFloor >= this.#delivered.at;
    if (clock.monotonicMs() < this.#nextBarrierMs) return false;
    this.#nextBarrierMs = Number.POSITIVE_INFINITY;
    // A barrier covers only the timestamps that this node has reached.
    stamps.observe(upTo);
    this.#barrier.raise(below => {
      this.#nextBarrierMs = clock.monotonicMs() + RETRY_MS;
      this.#delivered = below === undefined ? undefined : { below, at: stampAt(clock.wallMs()) };
    });
    return false;
  }
}
