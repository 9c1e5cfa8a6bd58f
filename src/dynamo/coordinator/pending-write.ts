import { NO_STAMP } from '../../cluster/clocks/hybrid-clock.ts';
import { maxRoundTripMs } from '../../cluster/peers/peer.ts';
import { milliseconds } from '../../lib/milliseconds.ts';
import type { ReplicaCount } from '../../lib/replica-count.ts';
import { transferMs } from '../../lib/transfer-ms.ts';
import { type Merge, type Mutation, needsRead, toleratesLaterWrites } from '../../storage/operations/mutation.ts';
import type { Outcome, OutcomeSink } from '../../storage/operations/outcome.ts';
import { joinTotals } from '../../storage/records/counter-crdt.ts';
import { isVersion, storedVersionOf } from '../../storage/records/versions.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { type ReplicationContext, ROUND_TRIPS_PER_STEP } from '../keyspace/replication-context.ts';
import type { UnobservedWrites } from '../wire/replica-messages.ts';
import { rebuildAdvice } from './replica-selection.ts';
import type { WriteAttempt } from './write-attempt.ts';

/** Extra timeout while a write waits for the local disk, which is more likely slow than gone. */
const DISK_TIMEOUT_MS = 5_000;

/** A write that W replicas have not acknowledged yet: the request and its deadline, which outlast a restamp. */
export class PendingWrite {
  readonly keyspace: Keyspace;
  readonly slot: number;
  readonly key: Uint8Array;
  /** What to retry with a higher timestamp if a replica is ahead. Undefined for read repair, which keeps the timestamp. */
  readonly mutation: Mutation | Merge | undefined;
  /** W as the client requested it. */
  readonly need: ReplicaCount;
  readonly outcome: Outcome;
  readonly sink: OutcomeSink;
  attempt: WriteAttempt;
  /** The number of fallback replicas to write to besides the replicas, nearest reachable first. */
  fallbacks = 0;
  startedMs = 0;
  resendAfterMs = 0;
  #timeoutMs = 0;
  /** Whether it is a `SET` that has not read the key (`overwrites.ts`), and what the replicas have reported to it. */
  readonly #isBlind: boolean;
  unobserved: UnobservedWrites | undefined;

  constructor(
    keyspace: Keyspace,
    slot: number,
    key: Uint8Array,
    mutation: Mutation | Merge | undefined,
    need: ReplicaCount,
    outcome: Outcome,
    sink: OutcomeSink,
    attempt: WriteAttempt,
  ) {
    this.keyspace = keyspace;
    this.slot = slot;
    this.key = key;
    this.mutation = mutation;
    this.need = need;
    this.outcome = outcome;
    this.sink = sink;
    this.attempt = attempt;
    this.#isBlind =
      mutation?.kind === 'set' && !mutation.isFinal && !needsRead(mutation) && attempt.record.counter === undefined;
  }

  /**
   * A large value and writers in other regions extend both the timeout and the interval of retransmissions.
   *
   * @param waitedMs how long the client has already waited.
   * @param extraMs for the records that are written together with this one.
   */
  startTimers({ clock, limits }: ReplicationContext, waitedMs: number, extraMs: number): void {
    const { record, writers, quorum } = this.attempt;
    const sendMs = transferMs((record.value?.length ?? 0) * (writers.length - 1)) + extraMs;
    const roundTripMs = quorum.excluded === 0 ? maxRoundTripMs(writers) : 0;
    this.startedMs = clock.monotonicMs();
    this.resendAfterMs = limits.resendAfterMs + sendMs + roundTripMs;
    this.#timeoutMs = Math.max(0, limits.requestTimeoutMs + sendMs + ROUND_TRIPS_PER_STEP * roundTripMs - waitedMs);
  }

  hasTimedOut(waitedMs: number): boolean {
    return waitedMs >= this.#timeoutMs + (this.attempt.awaitsDisk ? DISK_TIMEOUT_MS : 0);
  }

  timeoutOutcome(): Outcome {
    const { quorum, writers } = this.attempt;
    const { have, need } = quorum.tally;
    const counted = `${have} of ${need} replicas acknowledged in ${milliseconds(this.#timeoutMs)}`;
    const advice = rebuildAdvice(writers.filter((_, i) => (quorum.excluded & (1 << i)) === 0));
    return this.keyspace.durability.unconfirmed ?? { status: 'unavailable', reason: counted + advice };
  }

  /**
   * Whether a newer version at a replica blocks this write. It does not at W = 1, which promises no order between
   * writes: the replica counts as if the newer version had come right after.
   */
  get mustBeNewest(): boolean {
    const { mutation } = this;
    if (mutation?.kind === 'merge') return false;
    return mutation === undefined || (!toleratesLaterWrites(mutation) && !this.attempt.quorum.countsRebuilding);
  }

  /** Whether this node owns the slot and its store holds exactly this version, with its value. */
  get isStoredLocally(): boolean {
    const { placement, store } = this.keyspace;
    if (!placement.ownsSlot(this.slot)) return false;
    const ref = store.find(this.slot, store.hashOf(this.key), this.key);
    return isVersion(this.attempt.record, storedVersionOf(store, ref)) && !store.records.isTombstone(ref);
  }

  addUnobserved({ actors, clock, stamps }: ReplicationContext, { totals, fieldsStamp }: UnobservedWrites): void {
    // A write at W = 1 promises no order, so it replaces only what this node has observed.
    if (!this.#isBlind || this.attempt.quorum.countsRebuilding) return;
    const accepted = totals.filter(({ stamp }) => !clock.isTooFarAhead(stamp));
    for (const { stamp } of accepted) stamps.observe(stamp);
    this.unobserved = {
      totals: joinTotals(actors, this.unobserved?.totals ?? [], accepted),
      fieldsStamp: Math.max(fieldsStamp, this.unobserved?.fieldsStamp ?? NO_STAMP),
    };
  }
}
