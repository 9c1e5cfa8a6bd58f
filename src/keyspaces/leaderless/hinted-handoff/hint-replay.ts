import type { Peer } from '../../../cluster/peers/peer.ts';
import { DeadlineQueue } from '../../../lib/deadline-queue.ts';
import { getOrCreate } from '../../../lib/get-or-create.ts';
import type { HintBacklog } from '../../engine-stats.ts';
import { firstOperationId } from '../../operation-id.ts';
import { HintHandoff } from '../../wire/replica-messages.ts';
import { BACKGROUND_BYTES_PER_MS } from '../keyspace/large-values.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { recordsUnder } from '../keyspace/slot-pages.ts';
import { TokenBucket } from '../keyspace/token-bucket.ts';
import { dbOf, type Hint, type HintQueue, hashOfHint, slotOfHint } from './hint-queue.ts';
import type { Hints } from './hints.ts';

/** The limits on records, and on value bytes, in flight to one peer. */
const WINDOW = 128;
const WINDOW_BYTES = 1 << 20;

/** A record that is not acknowledged within this time plus its transfer time is requeued. */
const TIMEOUT_MS = 1000;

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
  readonly bytes: number;
  readonly startedMs: number;
  readonly timeoutMs: number;
  /** The assumed rate of the link when the record was sent. */
  readonly bytesPerMs: number;
}

/** What is in flight to one peer, and the assumed rate of its link. */
interface Window {
  records: number;
  bytes: number;
  bytesPerMs: number;
}

/**
 * The delivery side of hinted handoff: replays hints to peers that are reachable again, with a rate limit and a window
 * per peer. A hint is removed when the peer acknowledges the record or a newer one. After a timeout or a broken link it
 * is requeued.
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
    this.#inFlight = new DeadlineQueue(firstOperationId(context));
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
    this.#inFlight.forEachOlderThan(nowMs, TIMEOUT_MS, (record, id) => {
      if (nowMs - record.startedMs < record.timeoutMs) return;
      this.#windowOf(record.handover.peer).bytesPerMs = Math.max(MIN_BYTES_PER_MS, record.bytesPerMs / 4);
      this.#requeue(id, record);
    });
    const ready = [...this.#hints.queues].filter(([peer]) => peer.reachable);
    const share = this.#tokens.available / ready.length;
    for (const [peer, queue] of ready) this.#handOffTo(peer, queue, Math.max(1, share), nowMs);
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
    const { keyspaces, epoch } = this.#context;
    const second = queue.firstSecond;
    const hint = queue.take();
    const slot = slotOfHint(hint);
    const keyspace = keyspaces.get(dbOf(hint))!;
    const records = recordsUnder(keyspace.storeOf(slot), slot, [hashOfHint(hint)]);
    if (records.length === 0) this.#hints.release(peer, hint);
    const handover = { peer, hint, second, unanswered: records.length, isRequeued: false };
    for (const { key, record } of records) {
      const inFlight = this.#reserve(handover, record.value?.length ?? 0, nowMs);
      const id = this.#inFlight.add(inFlight);
      this.#tokens.spend(1);
      if (
        this.#context.send(peer, this.#context.codec.encode(HintHandoff, { id, epoch, db: keyspace.db, key, record }))
      )
        continue;
      this.#requeue(id, inFlight);
      return false;
    }
    return true;
  }

  /** Adds the record to the peer's window. Its timeout covers all bytes in flight before it. */
  #reserve(handover: Handoff, bytes: number, startedMs: number): RecordInFlight {
    const window = this.#windowOf(handover.peer);
    window.records++;
    window.bytes += bytes;
    const { bytesPerMs } = window;
    const timeoutMs = TIMEOUT_MS + handover.peer.roundTripMs + window.bytes / bytesPerMs;
    return { handover, bytes, startedMs, timeoutMs, bytesPerMs };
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
    return getOrCreate(this.#windows, peer, () => ({ records: 0, bytes: 0, bytesPerMs: BACKGROUND_BYTES_PER_MS }));
  }
}
