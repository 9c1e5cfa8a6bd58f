import type { Peer } from '../../cluster/peers/peer.ts';
import { CONFIRMATION_TIMEOUT_MS } from '../../engine-host/durability.ts';
import type { HintBacklog } from '../../engine-host/engine-stats.ts';
import { DeadlineQueue } from '../../lib/deadline-queue.ts';
import { BACKGROUND_BYTES_PER_MS } from '../keyspace/large-values.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { recordsUnder } from '../keyspace/slot-pages.ts';
import { TokenBucket } from '../keyspace/token-bucket.ts';
import { HintHandoff } from '../wire/replica-messages.ts';
import type { KeyedRecord } from '../wire/sync-messages.ts';
import { dbOf, type Hint, type HintQueue, hashOfHint, slotOfHint } from './hint-queue.ts';
import type { Hints } from './hints.ts';

/** The limits on records, and on value bytes, in flight to one peer. */
const WINDOW = 128;
const WINDOW_BYTES = 1 << 20;

/** A record that is not acknowledged within this time plus its transfer time is retransmitted. */
const TIMEOUT_MS = 1000;
/** After this many timeouts the hint is requeued, so that records which the peer rejects do not block the window. */
const MAX_TIMEOUTS = CONFIRMATION_TIMEOUT_MS / TIMEOUT_MS;

/**
 * The lowest assumed link rate. Each timeout cuts the assumed rate to a quarter, because a large value that times out
 * in flight is sent over the slow link again, behind its first copy.
 */
const MIN_BYTES_PER_MS = 64;

/** The burst after a pause is limited to this much of the rate. */
const BURST_MS = 100;

/** A hint that is being handed off: one record, or several with the same slot and hash. */
interface Handoff {
  readonly peer: Peer;
  readonly hint: Hint;
  /** When the hint was created, in seconds. */
  readonly second: number;
  /** The number of unacknowledged records. */
  unanswered: number;
  isRequeued: boolean;
}

interface RecordInFlight {
  readonly handover: Handoff;
  readonly key: Uint8Array;
  readonly startedMs: number;
  timeouts: number;
  /** The value's length, the deadline and the assumed rate of the link at the last transmission. */
  bytes: number;
  untilMs: number;
  bytesPerMs: number;
}

/** What is in flight to one peer, and the assumed rate of its link. */
interface Window {
  records: number;
  bytes: number;
  bytesPerMs: number;
}

/**
 * The delivery side of hinted handoff: replays hints to peers that are reachable again, with a rate limit and a window
 * per peer. A hint is removed when the peer acknowledges the record or a newer one. After a broken link it is requeued.
 *
 * An acknowledgement waits for the peer's disk, which may be slower than the timeout. So a record is retransmitted under
 * the same id, and the acknowledgement of any copy counts. Each copy is read from the store: an old one could resurrect
 * a key.
 */
export class HintReplay {
  readonly #context: ReplicationContext;
  readonly #hints: Hints;
  readonly #inFlight: DeadlineQueue<RecordInFlight>;
  readonly #windows = new Map<Peer, Window>();
  readonly #recordsPerMs: number;
  /** Records that may be sent now. */
  readonly #tokens: TokenBucket;

  /** @param rate records per second. */
  constructor(context: ReplicationContext, hints: Hints, rate: number) {
    this.#context = context;
    this.#hints = hints;
    this.#inFlight = new DeadlineQueue(context.firstId);
    this.#recordsPerMs = rate / 1000;
    const burst = Math.max(1, (rate * BURST_MS) / 1000);
    this.#tokens = new TokenBucket(rate, burst, 0, context.clock.monotonicMs());
  }

  onHinted(from: Peer, id: number): void {
    const record = this.#inFlight.get(id);
    if (record?.handover.peer !== from) return;
    this.#remove(id, record);
    const { handover } = record;
    this.#context.counters.hintsReplayed++;
    handover.unanswered--;
    if (handover.unanswered === 0 && !handover.isRequeued) this.#hints.release(from, handover.hint);
  }

  /** Requeues all hints in flight before a ring change, after which other peers may need their records. */
  beforeRingChange(): void {
    this.#inFlight.forEachPending((record, id) => this.#requeue(id, record));
  }

  onLinkDown(peer: Peer): void {
    this.#inFlight.forEachPending((record, id) => {
      if (record.handover.peer === peer) this.#requeue(id, record);
    });
    this.#windows.delete(peer);
  }

  tick(): void {
    if (this.#hints.queues.size === 0 && this.#inFlight.size === 0) return;
    const nowMs = this.#context.clock.monotonicMs();
    this.#tokens.refill(nowMs);
    const ready = [...this.#hints.queues].filter(([peer]) => peer.reachable);
    const share = this.#tokens.available / ready.length;
    for (const [peer, queue] of ready) this.#handOffTo(peer, queue, Math.max(1, share), nowMs);
    // Last, so that a peer which acknowledges nothing cannot use up the rate.
    this.#inFlight.forEachOlderThan(nowMs, TIMEOUT_MS, (record, id) => {
      if (nowMs >= record.untilMs && this.#tokens.available >= 1) this.#retransmit(id, record, nowMs);
    });
  }

  /** Whether any hint for a reachable peer is queued or in flight. */
  get hasDeliverable(): boolean {
    return this.#inFlight.size > 0 || [...this.#hints.queues].some(([peer, { size }]) => peer.reachable && size > 0);
  }

  /** The backlog of each other member: its queued hints and those in flight. */
  backlogs(): readonly HintBacklog[] {
    const inFlight = new Set<Handoff>();
    this.#inFlight.forEachPending(({ handover }) => {
      if (!handover.isRequeued) inFlight.add(handover);
    });
    const byPeer = Map.groupBy(inFlight, ({ peer }) => peer);
    const nowSeconds = Math.floor(this.#context.clock.monotonicMs() / 1000);
    const others = this.#context.peers.filter(({ isSelf }) => !isSelf);
    return others.map(peer => {
      const queue = this.#hints.queues.get(peer);
      const seconds = byPeer.get(peer)?.map(({ second }) => second) ?? [];
      const oldest = Math.min(nowSeconds, queue?.oldestSecond ?? nowSeconds, ...seconds);
      return { peer: peer.name, hints: (queue?.size ?? 0) + seconds.length, ageSeconds: nowSeconds - oldest };
    });
  }

  #handOffTo(peer: Peer, queue: HintQueue, share: number, nowMs: number): void {
    const window = this.#windowOf(peer);
    // A link to another region must be kept busy for a whole round trip.
    const maxRecords = WINDOW + this.#recordsPerMs * peer.roundTripMs;
    for (let left = share; left >= 1 && this.#tokens.available >= 1 && queue.size > 0; left--) {
      if (!queue.isFirstChecked || window.records >= maxRecords || window.bytes >= WINDOW_BYTES) return;
      if (!this.#handOff(peer, queue, nowMs)) return;
    }
  }

  /** @returns false if the link accepted no more. */
  #handOff(peer: Peer, queue: HintQueue, nowMs: number): boolean {
    const second = queue.firstSecond;
    const hint = queue.take();
    const records = this.#recordsOf(hint);
    if (records.length === 0) this.#hints.release(peer, hint);
    const handover = { peer, hint, second, unanswered: records.length, isRequeued: false };
    return records.every(keyed => {
      const inFlight = { handover, key: keyed.key, startedMs: nowMs, timeouts: 0, bytes: 0, untilMs: 0, bytesPerMs: 0 };
      this.#windowOf(peer).records++;
      return this.#send(this.#inFlight.add(inFlight), inFlight, keyed, nowMs);
    });
  }

  #retransmit(id: number, inFlight: RecordInFlight, nowMs: number): void {
    const { peer, hint } = inFlight.handover;
    this.#windowOf(peer).bytesPerMs = Math.max(MIN_BYTES_PER_MS, inFlight.bytesPerMs / 4);
    const keyed = this.#recordsOf(hint).find(({ key }) => Buffer.compare(key, inFlight.key) === 0);
    if (keyed === undefined || !peer.reachable || ++inFlight.timeouts >= MAX_TIMEOUTS) this.#requeue(id, inFlight);
    else this.#send(id, inFlight, keyed, nowMs);
  }

  /** The timeout covers all bytes in flight to the peer. @returns false if the link refused the record. */
  #send(id: number, inFlight: RecordInFlight, { key, record }: KeyedRecord, nowMs: number): boolean {
    const { codec, epoch, send } = this.#context;
    const { peer, hint } = inFlight.handover;
    const window = this.#windowOf(peer);
    const bytes = record.value?.length ?? 0;
    window.bytes += bytes - inFlight.bytes;
    inFlight.bytes = bytes;
    inFlight.bytesPerMs = window.bytesPerMs;
    inFlight.untilMs = nowMs + TIMEOUT_MS + peer.roundTripMs + window.bytes / window.bytesPerMs;
    this.#tokens.spend(1);
    const isSent = send(peer, codec.encode(HintHandoff, { id, epoch, db: dbOf(hint), key, record }));
    if (!isSent) this.#requeue(id, inFlight);
    return isSent;
  }

  #recordsOf(hint: Hint): readonly KeyedRecord[] {
    const slot = slotOfHint(hint);
    return recordsUnder(this.#context.keyspaces.get(dbOf(hint))!.storeOf(slot), slot, [hashOfHint(hint)]);
  }

  #requeue(id: number, record: RecordInFlight): void {
    this.#remove(id, record);
    const { handover } = record;
    if (handover.isRequeued) return;
    handover.isRequeued = true;
    this.#hints.requeue(handover.peer, handover.hint, handover.second);
  }

  #remove(id: number, { handover, bytes }: RecordInFlight): void {
    this.#inFlight.remove(id);
    const window = this.#windowOf(handover.peer);
    window.records--;
    window.bytes -= bytes;
  }

  #windowOf(peer: Peer): Window {
    return this.#windows.getOrInsertComputed(peer, () => ({
      records: 0,
      bytes: 0,
      bytesPerMs: BACKGROUND_BYTES_PER_MS,
    }));
  }
}
