import { NO_STAMP } from '../../clock/hybrid-clock.ts';
import { randomElement } from '../../lib/random.ts';
import { transferMs } from '../../lib/transfer-ms.ts';
import { maxRoundTripMs, type Peer } from '../../placement/peer.ts';
import { stampOf } from '../../store/versions.ts';
import type { EngineHost } from '../engine-host.ts';
import { firstOperationId } from '../operation-id.ts';
import type { Change, MirrorMessage, MirrorMessages } from './messages.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import { OutgoingDelta } from './outgoing-delta.ts';
import { StagedChanges } from './staged-changes.ts';
import type { SummaryVector } from './summary-vector.ts';

/** Each node sends its digest to a random peer ten times a second. */
const GREETING_INTERVAL_MS = 100;
/** The timeout of a pull, beyond the round trip to another region. It doubles after each timeout, until a pull completes. */
const MIN_PULL_TIMEOUT_MS = 250;
const MAX_PULL_TIMEOUT_MS = 8_000;
/** See `remoteDelayMs`. */
const EXCHANGE_ROUND_TRIPS = 8;

/** How long a peer is not pulled from after it has sent a timestamp from the future. */
const REFUSAL_MS = 5_000;

type Delta = Extract<MirrorMessage, { kind: 'delta' }>;

/** A pull in flight. */
interface Pull {
  readonly id: number;
  readonly from: Peer;
  /** The deadline for the next response. */
  untilMs: number;
  readonly staged: StagedChanges;
  /** Backpressure: the next part is requested only when the disk has caught up. */
  waitsForDisk: boolean;
}

/**
 * Replicates a mirror keyspace by gossip (anti-entropy). Each node sends a random peer a *greeting* with the digest of
 * its summary vector. If the digests differ, each pulls exactly the writes that it lacks (R. van Renesse et al.,
 * "Efficient Reconciliation and Flow Control for Anti-Entropy Protocols", 2008).
 *
 *     n1  greeting ─────────────►  n2
 *         ◄──────── pull (summary)      n2 lacks something, or n1 does
 *         delta, summary ───────►
 *         pull (summary) ───────►       only if n1 lacks something
 *         ◄──────── delta, summary
 *
 * A node has at most one pull in flight, so it rarely receives a write twice.
 */
export class Gossip {
  readonly #keyspace: MirrorKeyspace;
  readonly #host: EngineHost;
  readonly #messages: MirrorMessages;
  #peers: readonly Peer[];
  #greetedMs = 0;
  /** The monotonic time at which this node last caught up with a member, or had no other member. */
  #caughtUpMs: number;
  /** The same for each member. */
  readonly #caughtUpWithMs = new WeakMap<Peer, number>();
  #nextId: number;
  /** The timeout of each member whose last pull has timed out. */
  readonly #backoffsMs = new WeakMap<Peer, number>();
  #pull: Pull | undefined;
  /** Members to pull from after the current pull. */
  readonly #next = new Set<Peer>();
  readonly #outgoing = new Map<Peer, OutgoingDelta>();
  /** Each member's last known summary vector. */
  readonly #known = new Map<Peer, SummaryVector>();
  /** During a full resync: the members already tried. */
  readonly #triedForResync = new Set<Peer>();
  /**
   * This node's summary vector before a full resync. The new state must include it: clients have seen those writes, and
   * this node's next write implies that it has all its earlier ones.
   */
  #former: SummaryVector | undefined;
  /** Until when to skip each member that has sent a timestamp from the future. */
  readonly #refusedUntilMs = new Map<Peer, number>();

  constructor(keyspace: MirrorKeyspace, host: EngineHost, messages: MirrorMessages) {
    this.#keyspace = keyspace;
    this.#host = host;
    this.#messages = messages;
    this.#peers = othersIn(host.members.peers);
    this.#caughtUpMs = host.clock.monotonicMs();
    this.#nextId = firstOperationId({ actors: host.actors, self: host.actors.intern(host.actor) });
  }

  setPeers(peers: readonly Peer[]): void {
    if (this.#peers.length === 0) this.#caughtUpMs = this.#host.clock.monotonicMs();
    this.#peers = othersIn(peers);
    for (const peer of [...this.#known.keys()]) if (!peers.includes(peer)) this.linkDown(peer);
  }

  /** Whether another member has everything that this node has. */
  get isHeldByOthers(): boolean {
    return this.isHeld(this.#keyspace.summary);
  }

  /**
   * Whether the delta in flight has outgrown its buffer. This node must then not write, so that others can catch up with
   * it, which a full resync requires.
   */
  get lagsTooFar(): boolean {
    return this.#pull?.staged.exceedsLimit === true;
  }

  /**
   * This node has caught up with each connected member since this monotonic time. One is not enough: it may have been on
   * the same side of a partition. -Infinity if there are other members, but none is connected.
   */
  get caughtUpMs(): number {
    const connected = this.#peers.filter(({ isConnected }) => isConnected);
    const times = connected.map(peer => this.#caughtUpWithMs.get(peer) ?? Number.NEGATIVE_INFINITY);
    return times.length === 0 && this.#peers.length > 0 ? Number.NEGATIVE_INFINITY : Math.min(...times);
  }

  /** See `MirrorLag`. */
  get sinceCaughtUpMs(): number {
    return this.#peers.length === 0 ? 0 : this.#host.clock.monotonicMs() - this.#caughtUpMs;
  }

  /**
   * How much longer an exchange of writes with any member may take because of other regions. A pull waits for those
   * before it, and so does the peer's; a further pull shows the result.
   */
  get remoteDelayMs(): number {
    return EXCHANGE_ROUND_TRIPS * maxRoundTripMs(this.#peers);
  }

  get hasReachablePeer(): boolean {
    return this.#linkedPeers().length > 0;
  }

  /** Whether a reachable one of these members has all writes in `summary`. */
  isHeld(summary: SummaryVector, peers = this.#peers): boolean {
    return peers.some(peer => peer.reachable && this.has(peer, summary));
  }

  /** Whether the member is known to have all writes in `summary`. */
  has(peer: Peer, summary: SummaryVector): boolean {
    return this.#known.get(peer)?.includes(summary) === true;
  }

  tick(): void {
    const nowMs = this.#host.clock.monotonicMs();
    if (this.#pull?.waitsForDisk === true) this.#requestNextPart(this.#pull);
    else if (this.#pull !== undefined && nowMs > this.#pull.untilMs) {
      this.#backoffsMs.set(this.#pull.from, Math.min(2 * this.#timeoutMs(this.#pull.from), MAX_PULL_TIMEOUT_MS));
      this.#endPull();
    }
    if (!this.#keyspace.isComplete) return this.#resync(nowMs);
    if (nowMs - this.#greetedMs < GREETING_INTERVAL_MS) return;
    this.#greetedMs = nowMs;
    const peer = randomElement(this.#host.random, this.#linkedPeers());
    if (peer !== undefined) this.#greet(peer);
  }

  receive(from: Peer, message: MirrorMessage, bytes: number): void {
    switch (message.kind) {
      case 'greeting': {
        this.#keyspace.markStable(message.stableUpTo);
        const [low, high] = this.#keyspace.summary.digest(this.#host.actors);
        if (low !== message.digest[0] || high !== message.digest[1]) return this.pullFrom(from);
        this.#known.set(from, this.#keyspace.summary.copy());
        return this.#markCaughtUp(from);
      }
      case 'pull':
        return this.#onPull(from, message.id, message.summary);
      case 'next':
        return this.#sendPart(from, message.id);
      case 'delta':
        return this.#onDelta(from, message, bytes);
    }
  }

  /** Requests the writes that this node lacks from the peer, after any pull in flight. */
  pullFrom(peer: Peer): void {
    if (this.#pull !== undefined) return void this.#next.add(peer);
    const isRefused = this.#host.clock.monotonicMs() < (this.#refusedUntilMs.get(peer) ?? 0);
    // Waiting clients would otherwise restart the pull at once, and `#resync` would never run between pulls.
    const wasTried = !this.#keyspace.isComplete && this.#triedForResync.has(peer);
    if (isRefused || wasTried || !this.#keyspace.durability.hasBufferSpace) return;
    const id = this.#nextId++;
    const { summary } = this.#keyspace;
    if (!this.#send(peer, { kind: 'pull', id, summary })) return;
    this.#pull = {
      id,
      from: peer,
      untilMs: this.#deadlineMs(peer, 0),
      staged: new StagedChanges(),
      waitsForDisk: false,
    };
  }

  /** Pulls from a random one of these members, because clients are waiting. */
  pullFromAny(peers = this.#peers): void {
    const peer = this.#pull === undefined ? randomElement(this.#host.random, this.#linkedPeers(peers)) : undefined;
    if (peer !== undefined) this.pullFrom(peer);
  }

  /** The peer may restart without its keys. */
  linkDown(peer: Peer): void {
    this.#known.delete(peer);
    this.#refusedUntilMs.delete(peer);
    this.#outgoing.delete(peer);
    this.#next.delete(peer);
    if (this.#pull?.from === peer) this.#endPull();
  }

  /** @param bytes the size of an announced large value. */
  #deadlineMs(peer: Peer, bytes: number): number {
    return this.#host.clock.monotonicMs() + this.#timeoutMs(peer) + peer.roundTripMs + transferMs(bytes);
  }

  #timeoutMs(peer: Peer): number {
    return this.#backoffsMs.get(peer) ?? MIN_PULL_TIMEOUT_MS;
  }

  #linkedPeers(peers = this.#peers): readonly Peer[] {
    return peers.filter(peer => !peer.isSelf && peer.reachable && this.#host.supports(peer, 'mirror'));
  }

  #greet(peer: Peer): void {
    const { summary, stableUpTo } = this.#keyspace;
    this.#send(peer, { kind: 'greeting', digest: summary.digest(this.#host.actors), stableUpTo });
  }

  /**
   * Full resync: fetches all keys from a member with a complete replica. If there is none, as after the loss of the
   * whole cluster, this node declares itself complete once it has tried every live member.
   */
  #resync(nowMs: number): void {
    if (this.#pull !== undefined) return;
    // A node of version 0.1.0 has no mirror keyspaces.
    const mayHaveKeys = (peer: Peer): boolean =>
      peer.alive && !(peer.linked && !this.#host.supports(peer, 'mirror')) && !this.#triedForResync.has(peer);
    const left = this.#peers.filter(mayHaveKeys);
    if (left.length === 0) {
      this.#triedForResync.clear();
      if (this.#keyspace.isRepairing) return this.#keyspace.endRepair();
      if (this.#former === undefined) return this.#keyspace.declareComplete();
      // The members that had the former writes are dead. Accept what the others have.
      this.#former = undefined;
      return;
    }
    if (nowMs - this.#greetedMs < GREETING_INTERVAL_MS) return;
    this.#greetedMs = nowMs;
    const linked = left.filter(peer => peer.linked);
    const peer = randomElement(this.#host.random, linked);
    if (peer !== undefined) this.pullFrom(peer);
  }

  #onPull(from: Peer, id: number, lacking: SummaryVector): void {
    this.#known.set(from, lacking);
    this.#outgoing.set(from, new OutgoingDelta(id, this.#keyspace, lacking, this.#messages));
    this.#sendPart(from, id);
    if (this.#keyspace.isComplete && !this.#keyspace.summary.includes(lacking)) this.pullFrom(from);
  }

  #sendPart(to: Peer, id: number): void {
    const delta = this.#outgoing.get(to);
    if (delta?.id !== id) return;
    this.#host.send(to, delta.makePart());
    if (delta.isDone) this.#outgoing.delete(to);
  }

  #onDelta(from: Peer, delta: Delta, bytes: number): void {
    const { id, changes, summary, isComplete, nextBytes } = delta;
    const pull = this.#pull;
    if (pull?.id !== id || pull.from !== from) return;
    // Only at the end: one slow page discards all earlier ones, so the next attempt needs the longer timeout throughout.
    if (summary !== undefined) this.#backoffsMs.delete(from);
    pull.untilMs = this.#deadlineMs(from, nextBytes);
    if (this.#isFromFuture(from, changes, summary)) return this.#endPull();
    if (!this.#keyspace.isComplete) return this.#load(pull, delta, bytes);
    pull.staged.add(changes, bytes);
    if (summary !== undefined) {
      this.#pull = undefined;
      this.#known.set(from, summary);
      // A sender that lost its keys during the pull has sent an incomplete delta.
      if (isComplete) {
        this.#keyspace.merge(pull.staged.all, summary);
        this.#markCaughtUp(from);
      }
      this.#pullFromNext();
    } else if (pull.staged.exceedsLimit && this.#mayResyncFrom(from)) {
      this.#host.log.warn('this node lags too far behind in a mirror keyspace, and starts a full resync', {
        db: this.#keyspace.policy.db,
        from: from.name,
      });
      this.#pull = undefined;
      this.#former = this.#keyspace.summary;
      this.#keyspace.beginResync();
      this.pullFrom(from);
    } else this.#requestNextPart(pull);
  }

  /**
   * A full resync discards all keys, so the source and one more member must have them. That member must be strictly
   * ahead: after a burst of writes all other nodes lag equally, and would each rely on another.
   */
  #mayResyncFrom(source: Peer): boolean {
    const { summary } = this.#keyspace;
    const isAhead = (peer: Peer): boolean => this.has(peer, summary) && !summary.includes(this.#known.get(peer)!);
    return this.has(source, summary) && this.#peers.some(peer => peer !== source && peer.reachable && isAhead(peer));
  }

  #markCaughtUp(peer: Peer): void {
    this.#caughtUpMs = this.#host.clock.monotonicMs();
    this.#caughtUpWithMs.set(peer, this.#caughtUpMs);
  }

  #requestNextPart(pull: Pull): void {
    pull.waitsForDisk = !this.#keyspace.durability.hasBufferSpace;
    if (pull.waitsForDisk) return;
    pull.untilMs = Math.max(pull.untilMs, this.#deadlineMs(pull.from, 0));
    this.#send(pull.from, { kind: 'next', id: pull.id });
  }

  #pullFromNext(): void {
    for (const peer of this.#next) {
      this.#next.delete(peer);
      this.pullFrom(peer);
      if (this.#pull !== undefined) return;
    }
  }

  /** Stores a part of a full resync or a repair at once, except for the changes that need the summary vector. */
  #load(pull: Pull, { changes, summary, isComplete }: Delta, bytes: number): void {
    const { from, staged } = pull;
    const deferred: Change[] = [];
    for (const change of changes) {
      if (this.#keyspace.mayBeRecreated(change)) deferred.push(change);
      else this.#keyspace.load([change]);
    }
    if (deferred.length > 0) staged.add(deferred, bytes);
    if (summary === undefined) return this.#requestNextPart(pull);
    if (isComplete) this.#keyspace.load(staged.all, summary);
    if (this.#keyspace.isRepairing) {
      this.#pull = undefined;
      this.#triedForResync.add(from);
      if (isComplete) this.#keyspace.markRepaired(summary);
      if (this.#keyspace.isComplete) this.#triedForResync.clear();
    } else if (isComplete && (this.#former === undefined || summary.includes(this.#former))) {
      this.#pull = undefined;
      this.#former = undefined;
      this.#triedForResync.clear();
      this.#known.set(from, summary);
      this.#keyspace.endLoading(summary.copy());
    } else {
      this.#triedForResync.add(from);
      this.#endPull();
    }
  }

  /**
   * Aborts the pull. A partial resync is discarded, because it may lack later deletions. A partial repair is kept: this
   * node has not reported those deletions as stable, so the others keep their tombstones.
   */
  #endPull(): void {
    this.#pull = undefined;
    if (this.#keyspace.isComplete) this.#pullFromNext();
    else if (!this.#keyspace.isRepairing) this.#keyspace.beginResync();
  }

  /**
   * A timestamp from the future would win over all later writes, so the sender's deltas are rejected until that time.
   */
  #isFromFuture(from: Peer, changes: readonly Change[], summary: SummaryVector | undefined): boolean {
    const { clock, log } = this.#host;
    const stamps = [...changes.map(({ record }) => stampOf(record)), summary?.flushedUpTo ?? NO_STAMP];
    const ahead = stamps.find(stamp => clock.isTooFarAhead(stamp));
    if (ahead === undefined) return false;
    this.#refusedUntilMs.set(from, clock.monotonicMs() + REFUSAL_MS);
    log.warn('a peer has sent a timestamp from the future: its writes are rejected until that time', {
      peer: from.name,
      db: this.#keyspace.policy.db,
      aheadMs: clock.aheadMs(ahead),
    });
    return true;
  }

  #send(to: Peer, message: Exclude<MirrorMessage, Delta>): boolean {
    return this.#host.send(to, this.#messages.encode(this.#keyspace.policy.db, message));
  }
}

function othersIn(peers: readonly Peer[]): readonly Peer[] {
  return peers.filter(({ isSelf }) => !isSelf);
}
