import type { Peer } from '../cluster/peers/peer.ts';
import { isOwner, lostMembers, type Topology, targetOf } from '../cluster/topology/topology.ts';
import type { Outcome, OutcomeSink } from '../storage/operations/outcome.ts';
import type { Gossip } from './gossip.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import type { Stability } from './stability.ts';
import { SummaryVector } from './summary-vector.ts';

interface WaitingWrite {
  readonly outcome: Outcome;
  readonly sink: OutcomeSink;
  /** This node's summary vector right after the write. */
  readonly summary: SummaryVector;
  readonly untilMs: number;
}

/**
 * Hands off the writes of a node that is leaving the cluster or shutting down. Only a member that stays counts as a
 * copy, because the nodes of a region leave together.
 *
 * A leaving node may be gone before the next gossip round, so it acknowledges a write only once such a member has it,
 * durably if the keyspace is on disk. It does not wait for writes that it receives meanwhile: under load, no member ever
 * has all of those.
 *
 * A joining node acknowledges in the same way until the cutover, because a cancelled join has no handoff.
 */
export class Departure {
  readonly #keyspace: MirrorKeyspace;
  readonly #gossip: Gossip;
  readonly #stability: Stability;
  readonly #timeoutMs: number;
  #staying: readonly Peer[] = [];
  /** The members whose copy of a write counts. */
  #holders: readonly Peer[] = [];
  #isLeaving = false;
  #needsCopy = false;
  /** The writes to hand off: those that this node had when it began to leave, and those it has acknowledged since. */
  #owed: SummaryVector | undefined;
  #waiting: WaitingWrite[] = [];
  /** The writes that holders have reported as durable. */
  #durable = new SummaryVector();

  constructor(keyspace: MirrorKeyspace, gossip: Gossip, stability: Stability, timeoutMs: number) {
    this.#keyspace = keyspace;
    this.#gossip = gossip;
    this.#stability = stability;
    this.#timeoutMs = timeoutMs;
  }

  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /** Whether a write's acknowledgement must go through `add`. */
  get needsCopy(): boolean {
    return this.#needsCopy;
  }

  /** Whether this node may depart. One that started empty has nothing to hand off until it is complete. */
  get isHandedOff(): boolean {
    const { coverage } = this.#keyspace.state;
    if (coverage !== 'complete') return coverage === 'partial';
    this.#owed ??= this.#keyspace.summary.copy();
    return this.#isHeld(this.#owed);
  }

  /** See `Engine.handOffWrites`. One member is not enough, because it may be shutting down too. */
  handOff(): boolean {
    if (this.#keyspace.state.coverage !== 'complete') return false;
    this.#owed ??= this.#keyspace.summary.copy();
    // Without a disk this may be the only copy, so a suspect is waited for too.
    const { isOnDisk } = this.#keyspace.durability;
    const awaited = this.#staying.filter(peer => !peer.isSelf && (isOnDisk ? peer.reachable : peer.isAwaited));
    const lacking = awaited.filter(peer => !this.#gossip.has(peer, this.#owed!));
    this.#gossip.pullFromAny(lacking);
    return lacking.length > 0;
  }

  adopt(topology: Topology, peers: readonly Peer[]): void {
    const names = new Set(targetOf(topology).map(({ name }) => name));
    this.#staying = peers.filter(({ name }) => names.has(name));
    this.#isLeaving = !this.#staying.some(({ isSelf }) => isSelf);
    // A joining node may have the name of a lost owner.
    const owners = peers.filter(({ name }) => isOwner(topology, name) && !lostMembers(topology).includes(name));
    this.#holders = this.#staying.filter(peer => owners.includes(peer));
    // All owners are being replaced. A write that is on an old node and a new one survives either outcome.
    if (this.#holders.length === 0) this.#holders = this.#isLeaving ? this.#staying : owners;
    this.#needsCopy = !this.#holders.some(({ isSelf }) => isSelf);
    this.#owed = undefined;
    this.#durable = new SummaryVector();
  }

  /** The member has these writes on its disk, if it has one. */
  onDurable(from: Peer, summary: SummaryVector): void {
    if (this.#holders.includes(from)) this.#durable.join(summary);
  }

  /** Delays the acknowledgement of a write. */
  add(outcome: Outcome, sink: OutcomeSink, nowMs: number): void {
    const summary = this.#keyspace.summary.copy();
    this.#waiting.push({ outcome, sink, summary, untilMs: nowMs + this.#timeoutMs + this.#gossip.remoteDelayMs });
  }

  tick(nowMs: number): void {
    if (this.#isLeaving && this.#owed !== undefined) this.#requestDurable(this.#owed);
    if (this.#waiting.length === 0) return;
    this.#requestDurable(this.#waiting[0]!.summary);
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const write of waiting) {
      if (!this.#needsCopy) this.#keyspace.durability.complete(write.outcome, write.sink);
      else if (this.#isHeld(write.summary)) {
        this.#owed?.join(write.summary);
        write.sink.complete(write.outcome);
      } else if (nowMs >= write.untilMs) write.sink.complete(UNCONFIRMED);
      else this.#waiting.push(write);
    }
    // A pull announces this node's writes, and the response to the next pull shows whether the peer has them.
    if (this.#waiting.length > 0) this.#gossip.pullFromAny(this.#holders);
  }

  #requestDurable(summary: SummaryVector): void {
    if (this.#isDurable(summary)) return;
    for (const peer of this.#holders) if (this.#gossip.has(peer, summary)) this.#stability.requestDurable(peer);
  }

  #isHeld(summary: SummaryVector): boolean {
    return this.#gossip.isHeld(summary, this.#holders) && this.#isDurable(summary);
  }

  #isDurable(summary: SummaryVector): boolean {
    return !this.#keyspace.durability.isOnDisk || this.#durable.includes(summary);
  }
}

const UNCONFIRMED: Outcome = {
  status: 'unavailable',
  reason: 'this node is joining or leaving the cluster, and no other one has confirmed the write',
};
