import { type Stamp, stampAt } from '../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../cluster/peers/peer.ts';
import { Polls } from '../cluster/peers/polls.ts';
import { CONFIRMATION_TIMEOUT_MS } from '../engine-host/durability.ts';
import type { EngineHost } from '../engine-host/engine-host.ts';
import { firstOperationId } from '../engine-host/operation-id.ts';
import type { Exchange } from '../records/earlier-processes.ts';
import type { Gossip } from './gossip.ts';
import type { MergeLock } from './merge-lock.ts';
import type { MirrorMessage } from './messages.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import { SummaryVector } from './summary-vector.ts';

const INTERVAL_MS = 5_000;
/** The interval while a cache needs the memory of its tombstones. */
const URGENT_INTERVAL_MS = 500;
/**
 * The first member runs the surveys, but needs links to all others. After this long without progress, the second one
 * tries too, after twice as long the third, and so on.
 */
const TAKEOVER_MS = 30_000;
/** A survey that reports a write which is lost with its node stays pending until a later one replaces it. */
const MAX_PENDING = 64;
const RESEND_MS = 1_000;
/**
 * A restarted node does not know its earlier timestamps, so a survey covers only writes of at least this age. No clock
 * is set back further across a restart, and a node whose clock is off does not write (`ClockGuard`).
 */
const MIN_AGE_MS = 10_000;

interface SurveyResponse {
  readonly summary: SummaryVector;
  readonly laterAbove: Stamp;
}

interface Survey {
  /** The join of all members' summary vectors. */
  readonly all: SummaryVector;
  /** All future writes of all members have higher timestamps. */
  laterAbove: Stamp;
  /** All members durably have every write up to this timestamp. */
  stableUpTo: Stamp;
}

/**
 * Computes the *stable* timestamp, up to which all members have every write (causal stability). Tombstones and summary
 * vector entries up to it can be discarded.
 *
 * In a *survey*, a member polls all for their summary vectors and a lower bound of their future timestamps. Every write
 * below the lowest bound is in one of those vectors. Once this node has them all, it has every write below that bound,
 * so it raises its `base`, which spreads by gossip. When all members report that base, it is stable.
 *
 * While a member is down, no survey completes, and tombstones are kept.
 */
export class Stability implements Exchange {
  readonly #keyspace: MirrorKeyspace;
  readonly #host: EngineHost;
  readonly #gossip: Gossip;
  readonly #lock: MergeLock;
  readonly #polls: Polls<SurveyResponse>;
  #peers: readonly Peer[];
  #nextMs = 0;
  /** The stable timestamp, and since when this node has needed a higher one. */
  #stall: { readonly at: Stamp; readonly sinceMs: number } | undefined;
  #awaited: Stamp = 0;
  /** This node surveys out of turn until its base has this timestamp. */
  #unresolved: Stamp = 0;
  #causallyStableUpTo: Stamp = 0;
  /** The surveys whose writes this node does not all have yet, oldest first. Gossip may take longer than an interval. */
  #surveyed: readonly Survey[] = [];

  constructor(keyspace: MirrorKeyspace, host: EngineHost, gossip: Gossip, lock: MergeLock) {
    this.#keyspace = keyspace;
    this.#host = host;
    this.#gossip = gossip;
    this.#lock = lock;
    this.#peers = host.members.peers;
    this.#polls = new Polls({ clock: lock.clock, firstId: firstOperationId(host) });
  }

  /**
   * A stable timestamp S for which this node also has every write that a member made before that member caught up with
   * S.
   */
  get causallyStableUpTo(): Stamp {
    return this.#causallyStableUpTo;
  }

  /** Discards surveys after a membership change, since they do not cover all members. */
  setPeers(peers: readonly Peer[]): void {
    this.#peers = peers;
    this.#polls.abort('the members have changed');
    this.#surveyed = [];
  }

  /** Keeps surveying until this timestamp is stable, even without writes. */
  reach(stamp: Stamp): void {
    this.#awaited = Math.max(this.#awaited, stamp);
  }

  /**
   * For writes that a session has seen, and gossip does not bring. If they are lost, only a higher base covers them, and
   * no other member knows that one is needed.
   */
  resolve(stamp: Stamp): void {
    if (!this.#host.clock.isTooFarAhead(stamp)) this.#unresolved = Math.max(this.#unresolved, stamp);
  }

  hasSpread(upTo: Stamp): boolean {
    this.reach(upTo);
    const { isComplete, stableUpTo, summary } = this.#keyspace;
    return isComplete && Math.min(stableUpTo, summary.base) >= upTo;
  }

  tick(): void {
    const nowMs = this.#host.clock.monotonicMs();
    this.#polls.tick();
    this.#raiseBase();
    if (nowMs < this.#nextMs || this.#polls.size > 0) return;
    this.#nextMs = nowMs + (this.#keyspace.evictor.needsCollection ? URGENT_INTERVAL_MS : INTERVAL_MS);
    const { stableUpTo } = this.#keyspace;
    if (!this.#isNeeded || this.#stall?.at !== stableUpTo) this.#stall = { at: stableUpTo, sinceMs: nowMs };
    const isTurn = this.#isNeeded && nowMs - this.#stall.sinceMs >= this.#rank * TAKEOVER_MS;
    if (isTurn || this.#keyspace.summary.base < this.#unresolved) this.#begin();
  }

  /** Requests a member's summary vector, which it sends once that is durable. The id belongs to no survey. */
  requestDurable(peer: Peer): void {
    this.#gossip.send(peer, { kind: 'survey', id: 0 });
  }

  onSurvey(from: Peer, id: number): void {
    const response = this.#response();
    if (response === undefined) return;
    this.#keyspace.durability.whenDurable(() => this.#gossip.send(from, { kind: 'surveyed', id, ...response }));
  }

  onSurveyed(from: Peer, message: Extract<MirrorMessage, { kind: 'surveyed' }>): void {
    this.#polls.receive(from, message.id, message);
  }

  get #isNeeded(): boolean {
    const { summary, stableUpTo } = this.#keyspace;
    return summary.entries.size > 0 || stableUpTo < Math.max(summary.base, this.#awaited);
  }

  /** This node's index among the members; infinite once it has left. */
  get #rank(): number {
    const index = this.#peers.findIndex(({ isSelf }) => isSelf);
    return index < 0 ? Number.POSITIVE_INFINITY : index;
  }

  #begin(): void {
    const own = this.#response();
    const others = this.#peers.filter(peer => !peer.isSelf);
    if (own === undefined || others.some(({ reachable }) => !reachable)) return;
    const { self } = this.#host;
    const survey: Survey = {
      all: new SummaryVector(),
      laterAbove: Number.POSITIVE_INFINITY,
      stableUpTo: Number.POSITIVE_INFINITY,
    };
    const id = this.#polls.begin({
      members: [...others, self],
      timeoutMs: CONFIRMATION_TIMEOUT_MS,
      resendMs: RESEND_MS,
      send: (peer, id) => peer === self || this.#gossip.send(peer, { kind: 'survey', id }),
      onResponse: response => this.#count(survey, response),
      done: failure => {
        if (failure === undefined) this.#conclude(survey);
      },
    });
    this.#keyspace.durability.whenDurable(() => this.#lock.whenFree(() => this.#polls.receive(self, id, own)));
  }

  /** This node's survey response; undefined during a catch-up, and while its clock may be wrong. */
  #response(): SurveyResponse | undefined {
    const { clock, stamps } = this.#host;
    if (!this.#keyspace.isComplete || clock.cannotTimestampReason !== undefined) return undefined;
    const laterAbove = stampAt(clock.stampMs() - MIN_AGE_MS);
    // Guarantees higher timestamps from now on, even if the clock is set back.
    stamps.observe(laterAbove);
    return { summary: this.#keyspace.summary.copy(), laterAbove };
  }

  #count(survey: Survey, response: SurveyResponse): void {
    survey.all.join(response.summary);
    survey.laterAbove = Math.min(survey.laterAbove, response.laterAbove);
    survey.stableUpTo = Math.min(survey.stableUpTo, response.summary.base);
  }

  #conclude(survey: Survey): void {
    this.#surveyed = [...this.#surveyed, survey].slice(-MAX_PENDING);
    this.#keyspace.markStable(survey.stableUpTo);
    this.#raiseBase();
  }

  #raiseBase(): void {
    const index = this.#surveyed.findLastIndex(({ all }) => this.#keyspace.summary.includes(all));
    if (index < 0) return;
    const { stableUpTo, laterAbove } = this.#surveyed[index]!;
    this.#surveyed = this.#surveyed.slice(index + 1);
    this.#causallyStableUpTo = Math.max(this.#causallyStableUpTo, stableUpTo);
    this.#keyspace.raiseBase(laterAbove);
  }
}
