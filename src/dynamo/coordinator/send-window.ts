import type { Peer } from '../../cluster/peers/peer.ts';
import { BODY_THRESHOLD_BYTES } from '../../engine-host/wire/message-type.ts';
import type { OutcomeSink } from '../../storage/operations/outcome.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { BACKGROUND_BYTES_PER_MS } from '../keyspace/large-values.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';

/** A shorter value costs no more than its client's `OperationWindow` has counted for the command. */
export const LARGE_BYTES = BODY_THRESHOLD_BYTES;

/** The bytes that may wait for one replica behind the oldest value. */
const WINDOW_BYTES = 1 << 20;

interface Link {
  /** The unacknowledged values by write id, oldest first. One counts as lost after `untilMs`, which is monotonic. */
  readonly inFlight: Map<number, { readonly bytes: number; readonly untilMs: number }>;
  bytes: number;
  /** Whether a value has been lost since the last acknowledgement. */
  isStalled: boolean;
}

interface Waiting {
  readonly keyspace: Keyspace;
  readonly slot: number;
  readonly sink: OutcomeSink;
  readonly resume: () => void;
  readonly startedMs: number;
  /** The extension that the forwarding node has been sent. */
  extendedMs: number;
}

/**
 * Flow control by what a write sends. Its arguments do not tell: a `SETBIT` of 40 bytes may create a string of megabytes.
 * Replicas therefore acknowledge each large value, whatever the W, and the next large write waits at its coordinator
 * while one of them has a full window. That also holds back the client, on whichever node it is.
 *
 * No write waits for a replica that is unresponsive, has stalled or is in another region. Those get hints once their
 * link is full.
 */
export class SendWindow {
  readonly #context: ReplicationContext;
  readonly #expectResponse: (peer: Peer) => void;
  readonly #links = new Map<Peer, Link>();
  readonly #waiting = new Set<Waiting>();

  /** @param expectResponse makes the peer unresponsive soon if it is frozen. */
  constructor(context: ReplicationContext, expectResponse: (peer: Peer) => void) {
    this.#context = context;
    this.#expectResponse = expectResponse;
  }

  sent(to: Peer, id: number, bytes: number): void {
    const { clock, limits } = this.#context;
    const link = this.#links.getOrInsertComputed(to, () => ({ inFlight: new Map(), bytes: 0, isStalled: false }));
    link.bytes += bytes;
    const untilMs = clock.monotonicMs() + limits.requestTimeoutMs + link.bytes / BACKGROUND_BYTES_PER_MS;
    link.inFlight.set(id, { bytes: bytes + (link.inFlight.get(id)?.bytes ?? 0), untilMs });
  }

  acknowledged(from: Peer, id: number): void {
    const link = this.#links.size === 0 ? undefined : this.#links.get(from);
    const sent = link?.inFlight.get(id);
    if (link === undefined || sent === undefined) return;
    link.inFlight.delete(id);
    link.bytes -= sent.bytes;
    link.isStalled = false;
    if (link.inFlight.size === 0) this.#links.delete(from);
    if (!this.#isFull(from)) this.#resumeSome();
  }

  hasUnacknowledged(peer: Peer): boolean {
    return this.#links.has(peer);
  }

  /** Whether a large write to the slot has to `wait`. */
  isFull({ placement }: Keyspace, slot: number): boolean {
    return this.#links.size > 0 && placement.writersOf(slot).some(this.#isFull);
  }

  /** Calls `resume` when the slot's replicas have room. */
  wait(keyspace: Keyspace, slot: number, sink: OutcomeSink, resume: () => void): void {
    const { clock, limits, counters } = this.#context;
    if (this.#waiting.size < limits.maxPendingOperations)
      return void this.#waiting.add({ keyspace, slot, sink, resume, startedMs: clock.monotonicMs(), extendedMs: 0 });
    counters.unavailable++;
    sink.complete({ status: 'unavailable', reason: `${this.#waiting.size} large writes are queued` });
  }

  tick(): void {
    const nowMs = this.#context.clock.monotonicMs();
    for (const [peer, link] of this.#links) {
      for (const [id, { bytes, untilMs }] of link.inFlight) {
        if (nowMs < untilMs) break;
        link.inFlight.delete(id);
        link.bytes -= bytes;
        link.isStalled = true;
      }
      if (link.inFlight.size === 0) this.#links.delete(peer);
      else if (this.#isFull(peer)) this.#expectResponse(peer);
    }
    this.#resumeSome();
    for (const waiting of this.#waiting) {
      const waitedMs = nowMs - waiting.startedMs;
      if (waitedMs < waiting.extendedMs) continue;
      waiting.extendedMs = Math.ceil(2 * waitedMs) + this.#context.limits.requestTimeoutMs;
      waiting.sink.extendDeadline?.(waiting.extendedMs);
    }
  }

  readonly #isFull = (peer: Peer): boolean => {
    const link = this.#links.get(peer);
    if (link === undefined || link.isStalled || peer.isRemote || !peer.isResponsive) return false;
    const [oldest] = link.inFlight.values();
    return link.bytes - (oldest?.bytes ?? 0) >= WINDOW_BYTES;
  };

  #resumeSome(): void {
    for (const waiting of this.#waiting) {
      if (this.isFull(waiting.keyspace, waiting.slot)) continue;
      this.#waiting.delete(waiting);
      waiting.resume();
    }
  }
}
