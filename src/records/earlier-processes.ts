import type { ActorIndex } from '../cluster/clocks/actors.ts';
import { DRIFTS_OF_MARGIN } from '../cluster/clocks/clock-guard.ts';
import { MAX_STAMP, NO_STAMP, type Stamp, stampAt } from '../cluster/clocks/hybrid-clock.ts';
import type { EngineHost } from '../engine-host/engine-host.ts';
import type { RecordReplica } from './record-replica.ts';

/** How an engine finds out that its replicas have exchanged their writes. */
export interface Exchange {
  /**
   * Whether every replica has every write up to this timestamp, and durably what earlier calls have confirmed. Called
   * at each tick until it has.
   */
  hasSpread(upTo: Stamp): boolean;
}

/**
 * Decides when this process may fold the totals of its node's earlier processes (`storage/records/folding.ts`). It
 * waits twice until all writes so far have reached all replicas:
 *
 * 1. After the first time, all have the final sums of those processes. So each later reset covers all of them.
 * 2. After the second, this node has the resets from before that, which may cover only a part.
 *
 * A process needs that once for each ring, and only if it has counters and knows of a predecessor.
 */
export class EarlierProcesses {
  readonly #replica: RecordReplica;
  readonly #host: Pick<EngineHost, 'actors' | 'clock'>;
  readonly #self: ActorIndex;
  readonly #exchange: Exchange;
  /** What the first wait has covered. */
  #finalUpTo: Stamp = NO_STAMP;
  /** What the current wait must cover. */
  #awaited: Stamp = MAX_STAMP;

  constructor(replica: RecordReplica, host: Pick<EngineHost, 'actor' | 'actors' | 'clock'>, exchange: Exchange) {
    this.#replica = replica;
    this.#host = host;
    this.#self = host.actors.intern(host.actor);
    this.#exchange = exchange;
    this.restart();
  }

  /** Begins again, because the replicas have changed. A single node has nothing to wait for. */
  restart(): void {
    const { store, placement } = this.#replica;
    store.foldsUpTo = placement.isSingleNode ? MAX_STAMP : NO_STAMP;
    this.#finalUpTo = NO_STAMP;
    this.#awaited = MAX_STAMP;
  }

  get isWaiting(): boolean {
    return this.#replica.store.foldsUpTo === NO_STAMP;
  }

  tick(): void {
    const { store } = this.#replica;
    const { actors, clock } = this.#host;
    if (!this.isWaiting || !store.records.hasCounters || actors.countOfNode(this.#self) === 1) return;
    if (clock.cannotTimestampReason !== undefined) return;
    // The timestamps of all writes so far are below each of these readings.
    this.#awaited = Math.min(this.#awaited, stampAt(clock.wallMs() + DRIFTS_OF_MARGIN * clock.maxDriftMs));
    if (!this.#exchange.hasSpread(this.#awaited)) return;
    store.foldsUpTo = this.#finalUpTo;
    this.#finalUpTo = this.#awaited;
    this.#awaited = MAX_STAMP;
  }
}
