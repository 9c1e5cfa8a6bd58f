import { maxRoundTripMs, type Peer } from '../../cluster/peers/peer.ts';
import { Fifo } from '../../lib/fifo.ts';
import { SlotCounts } from '../../protocol/redis/slot-counts.ts';
import type { InterestNotice } from '../messages/pubsub-messages.ts';
import { Interest } from './interest.ts';

/** An unacknowledged notice is retransmitted after this time, plus the round trip to another region. */
const RESEND_MS = 100;

/** How long peers keep sending messages that no local client wants any more. Clients often resubscribe. */
const PRUNE_INTERVAL_MS = 10_000;

/**
 * With channels in more slots than this, a node requests everything. It would get a quarter of all publications anyway,
 * and further subscriptions then need no notices.
 */
const MAX_SLOTS = 4096;

export interface AnnouncerHost {
  monotonicMs(): number;
  /** How long a subscription waits for the members' acknowledgements. */
  readonly timeoutMs: number;
  peers(): readonly Peer[];
  send(to: Peer, notice: InterestNotice): void;
}

/** A subscription that waits for the members' acknowledgements. */
interface Waiting {
  readonly id: number;
  readonly untilMs: number;
  readonly done: () => void;
}

interface NoticeState {
  /** The last notice sent, and the last one acknowledged. */
  sentId: number;
  confirmedId: number;
  sentMs: number;
}

/**
 * Announces to the other members which publications this node wants. A member without an announcement sends everything,
 * so it gets one only when its first publication arrives. An idle cluster exchanges no notices.
 *
 * A subscription starts once every reachable member has acknowledged it, so any message published on any node after the
 * reply to `SUBSCRIBE` is delivered. Most subscriptions need no notice, because their slot is already announced.
 */
export class Announcer {
  readonly #host: AnnouncerHost;
  /** The slots of channels with subscribers. */
  readonly #slots = new SlotCounts();
  #patterns = 0;
  /** What has been announced: a superset of what is wanted. */
  readonly #announced = new Interest();
  readonly #members = new Map<Peer, NoticeState>();
  readonly #waiting = new Fifo<Waiting>();
  /** The first notice to a member has at least this id. */
  #lastId = 1;
  #nextPruneMs = 0;

  constructor(host: AnnouncerHost) {
    this.#host = host;
  }

  // Local subscriptions

  addSlot(slot: number): void {
    this.#slots.add(slot);
  }

  removeSlot(slot: number): void {
    this.#slots.remove(slot);
  }

  addPattern(): void {
    this.#patterns++;
  }

  removePattern(): void {
    this.#patterns--;
  }

  /**
   * Announces channels, or everything for a pattern, ahead of subscribing. Calls `done` once the members have
   * acknowledged, synchronously if they already have.
   */
  announce(slots: readonly number[], everything: boolean, done: () => void): void {
    const added = [...new Set(slots)].filter(slot => !this.#announced.has(slot));
    if (added.length > 0 || (everything && !this.#announced.everything)) {
      const wantsAll = everything || this.#announced.size + added.length > MAX_SLOTS;
      const change = { replaces: false, everything: wantsAll, slots: wantsAll ? [] : added };
      this.#announced.apply(change);
      this.#lastId++;
      for (const [peer, state] of this.#members) this.#notify(peer, state, { id: this.#lastId, ...change });
    }
    const untilMs = this.#host.monotonicMs() + this.#host.timeoutMs + maxRoundTripMs(this.#host.peers());
    this.#waiting.put({ id: this.#lastId, untilMs, done });
    this.#completeReady();
  }

  // Members

  /** Called when a publication or a census query from the member arrives. */
  onPublication(peer: Peer): void {
    if (this.#members.has(peer)) return;
    const state: NoticeState = { sentId: 0, confirmedId: 0, sentMs: 0 };
    this.#members.set(peer, state);
    this.#sendFullInterest(peer, state);
  }

  /** The member may have missed notices, or restarted. */
  linkUp(peer: Peer): void {
    const state = this.#members.get(peer);
    if (state === undefined) return;
    state.confirmedId = 0;
    this.#sendFullInterest(peer, state);
  }

  confirmed(peer: Peer, id: number): void {
    const state = this.#members.get(peer);
    if (state === undefined || id > state.sentId) return;
    state.confirmedId = Math.max(state.confirmedId, id);
    this.#completeReady();
  }

  tick(): void {
    const nowMs = this.#host.monotonicMs();
    if (nowMs >= this.#nextPruneMs) this.#prune(nowMs);
    for (const [peer, state] of this.#members) {
      const isLate = state.confirmedId < state.sentId && nowMs - state.sentMs >= RESEND_MS + peer.roundTripMs;
      if (isLate && peer.reachable) this.#sendFullInterest(peer, state);
    }
    this.#completeReady();
  }

  /** Drops former members, and shrinks the announced interest to what is still wanted. */
  #prune(nowMs: number): void {
    this.#nextPruneMs = nowMs + PRUNE_INTERVAL_MS;
    const peers = this.#host.peers();
    for (const peer of this.#members.keys()) if (!peers.includes(peer)) this.#members.delete(peer);
    // Pending subscriptions are announced but not counted yet.
    if (!this.#waiting.isEmpty) return;
    const everything = this.#patterns > 0 || this.#slots.size > MAX_SLOTS;
    const announced = this.#announced.describe();
    const isUsed = announced.everything ? everything : announced.slots.every(slot => this.#slots.has(slot));
    if (isUsed) return;
    this.#announced.apply({ replaces: true, everything, slots: everything ? [] : [...this.#slots.keys()] });
    this.#lastId++;
    for (const [peer, state] of this.#members) this.#sendFullInterest(peer, state);
  }

  #sendFullInterest(peer: Peer, state: NoticeState): void {
    this.#notify(peer, state, { id: this.#lastId, ...this.#announced.describe() });
  }

  #notify(peer: Peer, state: NoticeState, notice: InterestNotice): void {
    state.sentId = notice.id;
    state.sentMs = this.#host.monotonicMs();
    this.#host.send(peer, notice);
  }

  /** Completes the subscriptions that are acknowledged or have timed out. */
  #completeReady(): void {
    for (let next = this.#waiting.peek(); next !== undefined; next = this.#waiting.peek()) {
      if (!this.#isKnown(next.id) && this.#host.monotonicMs() < next.untilMs) return;
      this.#waiting.drop();
      next.done();
    }
  }

  #isKnown(id: number): boolean {
    for (const [peer, { confirmedId }] of this.#members) if (confirmedId < id && peer.reachable) return false;
    return true;
  }
}
