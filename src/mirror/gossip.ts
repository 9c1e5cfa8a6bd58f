import { NO_STAMP, type Stamp } from '../cluster/clocks/hybrid-clock.ts';
import { maxRoundTripMs, type Peer } from '../cluster/peers/peer.ts';
import { lostMembers, type Topology } from '../cluster/topology/topology.ts';
import type { EngineHost } from '../engine-host/engine-host.ts';
import { firstOperationId, isStaleOperationId } from '../engine-host/operation-id.ts';
import { randomElement } from '../lib/random.ts';
import type { Steps } from '../lib/steps.ts';
import { transferMs } from '../lib/transfer-ms.ts';
import type { Digest } from '../storage/merkle/contribution.ts';
import { FIRST_POSITION } from '../storage/operations/key-page.ts';
import { stampOf } from '../storage/records/versions.ts';
import { CatchUp } from './catch-up.ts';
import type { DeltaLimits } from './delta-limits.ts';
import { GossipPeer } from './gossip-peer.ts';
import { IncomingDelta } from './incoming-delta.ts';
import type { MergeLock } from './merge-lock.ts';
import type { DeltaPart, KeyRange, MirrorMessage, MirrorMessages } from './messages.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import { OutgoingDelta } from './outgoing-delta.ts';
import type { SummaryVector } from './summary-vector.ts';

/** Each node sends its digest to a random peer ten times a second. */
const GREETING_INTERVAL_MS = 100;

/** A node with a full disk pulls this often, for deletions. A `FLUSHDB` elsewhere waits for it, and must not time out. */
const FULL_DISK_PAUSE_MS = 1_000;
/** See `remoteDelayMs`. */
const EXCHANGE_ROUND_TRIPS = 8;

/** How long a peer that requests or sends no further part still slows this node's writes, beyond the time of the transfer. */
const THROTTLE_MS = 1_000;

/** A pull in flight. */
interface Pull {
  readonly id: number;
  readonly from: Peer;
  /** The deadline for the next response. */
  untilMs: number;
  readonly delta: IncomingDelta;
  /** The number of parts received. Any but the next is ignored. */
  parts: number;
  /** Backpressure: the next part is requested only when the disk has caught up. */
  waitsForDisk: boolean;
  /**
   * The limit for this node's own writes meanwhile. Their readers are probably busy with the same delta, and slow only
   * the node that they fetch from. So all nodes together may write half of what this one fetches.
   */
  writeLimit: number;
  /** Until when that limit applies. */
  throttlesUntilMs: number;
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
  readonly #limits: () => DeltaLimits;
  readonly #lock: MergeLock;
  readonly #catchUp: CatchUp;
  #peers: readonly Peer[] = [];
  /** The peers that are not being removed as lost. */
  #sources: readonly Peer[] = [];
  readonly #states = new Map<Peer, GossipPeer>();
  #greetedMs = 0;
  /** The monotonic time at which this node last caught up with a complete member, or had no other member. */
  #caughtUpMs = 0;
  #nextId: number;
  #pull: Pull | undefined;
  #shortage: { readonly bytes: number; readonly untilMs: number } | undefined;
  /** Whether a shortage has been logged since a pull last brought changes. */
  #hasLoggedShortage = false;
  /** Members to pull from after the current pull. */
  readonly #next = new Set<Peer>();
  /** The lowest `writeLimit` of the pull and the answers in progress. */
  #writeLimit = Number.POSITIVE_INFINITY;

  constructor(
    keyspace: MirrorKeyspace,
    host: EngineHost,
    messages: MirrorMessages,
    limits: () => DeltaLimits,
    lock: MergeLock,
  ) {
    this.#keyspace = keyspace;
    this.#host = host;
    this.#messages = messages;
    this.#limits = limits;
    this.#lock = lock;
    this.#catchUp = new CatchUp(keyspace, host);
    this.setPeers(host.members.peers, host.topology);
    this.#nextId = firstOperationId(host);
  }

  setPeers(peers: readonly Peer[], topology: Topology): void {
    if (this.#peers.length === 0) this.#caughtUpMs = this.#host.clock.monotonicMs();
    this.#peers = peers.filter(({ isSelf }) => !isSelf);
    this.#sources = this.#peers.filter(({ name }) => !lostMembers(topology).includes(name));
    for (const peer of [...this.#states.keys()]) {
      if (peers.includes(peer)) continue;
      this.#states.delete(peer);
      this.linkDown(peer);
    }
  }

  #stateOf(peer: Peer): GossipPeer {
    return this.#states.getOrInsertComputed(peer, () => new GossipPeer());
  }

  /** Backpressure: whether writes must wait, because this node writes faster than a peer fetches. */
  get isOutrunningPeer(): boolean {
    return this.#keyspace.writtenBytes > this.#writeLimit;
  }

  /**
   * This node has caught up with each connected member since this monotonic time. One is not enough: it may have been on
   * the same side of a partition. -Infinity if there are other members, but none is connected.
   */
  get caughtUpMs(): number {
    if (this.#peers.length === 0) return Number.POSITIVE_INFINITY;
    const times = this.#peers.filter(({ isConnected }) => isConnected).map(peer => this.#stateOf(peer).caughtUpMs);
    return times.length === 0 ? Number.NEGATIVE_INFINITY : Math.min(this.#caughtUpMs, ...times);
  }

  /** Makes `caughtUpMs` pass this time. Greetings do not suffice: a member that is catching up sends none. */
  catchUp(missedMs: number): void {
    if (this.#keyspace.isComplete)
      this.pullFromAny(this.#peers.filter(peer => this.#stateOf(peer).caughtUpMs <= missedMs));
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

  /**
   * Tombstones up to this timestamp may be collected. A pull that began before a deletion was stable may still bring an
   * older record of its key.
   */
  get collectableUpTo(): Stamp {
    return (this.#pull?.delta ?? this.#keyspace).stableUpTo;
  }

  get hasReachablePeer(): boolean {
    return this.linkedPeers().length > 0;
  }

  /** Whether a reachable one of these members has all writes in `summary`. */
  isHeld(summary: SummaryVector, peers = this.#peers): boolean {
    return peers.some(peer => peer.reachable && this.has(peer, summary));
  }

  /**
   * Whether the member is known to have all writes in `summary`. During a merge nothing is known, because a `linkDown`
   * may be waiting.
   */
  has(peer: Peer, summary: SummaryVector): boolean {
    return !this.#lock.isHeld && this.#states.get(peer)?.summary?.includes(summary) === true;
  }

  tick(): void {
    const nowMs = this.#host.clock.monotonicMs();
    if (this.#pull?.waitsForDisk === true) this.#requestNextPart(this.#pull);
    else if (this.#pull !== undefined && nowMs > this.#pull.untilMs) {
      this.#stateOf(this.#pull.from).pullTimedOut();
      this.#endPull();
    }
    this.#updateWriteLimit();
    this.#catchUp.tick(this.#sources);
    if (nowMs - this.#greetedMs < GREETING_INTERVAL_MS) return;
    this.#greetedMs = nowMs;
    if (this.#keyspace.isComplete) this.#greetAny();
    else this.pullFromAny();
  }

  receive(from: Peer, message: MirrorMessage): void {
    switch (message.kind) {
      case 'greeting': {
        this.#keyspace.markStable(message.stableUpTo);
        const state = this.#stateOf(from);
        state.greeted();
        const [low, high] = this.#digest();
        // Only complete members greet, and a node that started empty needs the delta of one, even an empty delta.
        const startedEmpty = this.#keyspace.state.coverage === 'partial';
        if (startedEmpty || low !== message.digest[0] || high !== message.digest[1]) return this.pullFrom(from);
        state.summary = this.#keyspace.summary.copy();
        return this.#markCaughtUp(from);
      }
      case 'pull':
        return this.#onPull(from, message.id, message.summary, []);
      case 'pullRanges':
        return this.#onPull(from, message.id, message.summary, message.ranges);
      case 'next':
        return this.#sendPart(from, message.id);
    }
  }

  /** Requests the writes that this node lacks from the peer, after any pull in flight. */
  pullFrom(peer: Peer): void {
    if (this.#pull !== undefined) return void this.#next.add(peer);
    if (this.#isRefused(peer) || !this.#keyspace.durability.hasBufferSpace || this.#lacksSpace()) return;
    const id = this.#nextId++;
    const { summary } = this.#keyspace;
    const state = this.#stateOf(peer);
    const { repairs } = state;
    state.repairs = undefined;
    const ranges = repairs ?? this.#fetchedRange();
    if (!this.send(peer, ranges ? { kind: 'pullRanges', id, summary, ranges } : { kind: 'pull', id, summary })) return;
    this.#keyspace.freshness.mergeBegan(peer);
    const delta = new IncomingDelta(
      this.#keyspace,
      this.#host.workingMemory,
      this.#limits().stagedBytes,
      repairs !== undefined,
    );
    const writeLimit = this.#keyspace.writtenBytes + this.#limits().writeAllowanceBytes;
    this.#pull = {
      id,
      from: peer,
      untilMs: this.#deadlineMs(peer, 0),
      delta,
      parts: 0,
      waitsForDisk: false,
      writeLimit,
      throttlesUntilMs: 0,
    };
  }

  /** Pulls from a random one of these members, unless a pull is in flight. */
  pullFromAny(peers = this.#peers): void {
    if (this.#pull !== undefined) return;
    const useful = this.linkedPeers(peers).filter(peer => !this.#catchUp.isExhausted(peer) && !this.#isPostponed(peer));
    // A pull from a member that cannot respond blocks all others until it times out. A catch-up may need each member.
    const responding = this.#keyspace.isComplete ? useful.filter(peer => this.#stateOf(peer).isResponding) : [];
    const peer = randomElement(this.#host.random, responding.length > 0 ? responding : useful);
    if (peer !== undefined) this.pullFrom(peer);
  }

  /** Fetches ranges of keys again, whatever the summary vector says. */
  repairFrom(peer: Peer, ranges: readonly KeyRange[]): void {
    this.#stateOf(peer).repairs = ranges;
    this.pullFrom(peer);
  }

  /**
   * The keys that an interrupted delta has covered. Any member can continue from there. A range also requests the pages
   * of the member's own catch-up, so a replica with a gap always names one.
   */
  #fetchedRange(): readonly KeyRange[] | undefined {
    const { progress, hasGap } = this.#keyspace.state;
    if (progress === undefined && !hasGap) return undefined;
    const summary = this.#keyspace.summary.copy();
    if (progress === undefined) return [{ from: FIRST_POSITION, to: FIRST_POSITION + 1, summary }];
    summary.join(progress.summary);
    return [{ from: FIRST_POSITION, to: progress.position, summary }];
  }

  linkDown(peer: Peer): void {
    this.#states.get(peer)?.linkDown();
    this.#catchUp.linkDown();
    this.#next.delete(peer);
    if (this.#pull?.from === peer) this.#endPull();
  }

  /** @param bytes the size of an announced large value. */
  #deadlineMs(peer: Peer, bytes: number): number {
    return this.#host.clock.monotonicMs() + this.#stateOf(peer).pullTimeoutMs + peer.roundTripMs + transferMs(bytes);
  }

  linkedPeers(peers = this.#peers): readonly Peer[] {
    return peers.filter(peer => !peer.isSelf && peer.reachable);
  }

  #greetAny(): void {
    const { stableUpTo } = this.#keyspace;
    const peer = randomElement(this.#host.random, this.linkedPeers());
    if (peer !== undefined) this.send(peer, { kind: 'greeting', digest: this.#digest(), stableUpTo });
  }

  #digest(): Digest {
    return this.#keyspace.summary.digest(this.#host.actors);
  }

  #onPull(from: Peer, id: number, known: SummaryVector, ranges: readonly KeyRange[]): void {
    const state = this.#stateOf(from);
    // A pull is answered once. The receiver could not tell the parts of two answers apart, and would miss writes.
    if (isStaleOperationId(id, state.answeredId)) return;
    state.answeredId = id;
    state.summary = known;
    const delta = new OutgoingDelta(id, this.#keyspace, this.#limits(), known, ranges);
    const previous = state.answer;
    // The peer is still behind, or has timed out and merged nothing. Neither earns a new allowance.
    if (previous !== undefined && this.#host.clock.monotonicMs() < previous.untilMs)
      delta.writeLimit = Math.min(delta.writeLimit, previous.delta.writeLimit);
    state.answer = { delta, untilMs: 0 };
    this.#sendPart(from, id);
    if (this.#keyspace.isComplete && !this.#keyspace.summary.includes(known)) this.pullFrom(from);
  }

  #sendPart(to: Peer, id: number): void {
    const state = this.#stateOf(to);
    const { answer } = state;
    if (answer?.delta.id !== id) return;
    const part = answer.delta.makePart();
    const encoded = this.#messages.encode(this.#keyspace.policy.db, { kind: 'delta', ...part });
    const bytes = encoded.head.length + (encoded.body?.length ?? 0);
    answer.untilMs = this.#host.clock.monotonicMs() + THROTTLE_MS + to.roundTripMs + transferMs(bytes);
    // The peer takes a while to merge a large delta, so the limit outlasts the last part.
    if (part.isLast && !answer.delta.isLarge) state.answer = undefined;
    this.#updateWriteLimit();
    this.#host.send(to, encoded);
  }

  #updateWriteLimit(): void {
    const nowMs = this.#host.clock.monotonicMs();
    const pull = this.#pull;
    this.#writeLimit = pull !== undefined && nowMs < pull.throttlesUntilMs ? pull.writeLimit : Number.POSITIVE_INFINITY;
    for (const [peer, { answer }] of this.#states) {
      if (answer === undefined) continue;
      if (this.has(peer, this.#keyspace.summary)) answer.untilMs = 0;
      if (nowMs < answer.untilMs) this.#writeLimit = Math.min(this.#writeLimit, answer.delta.writeLimit);
    }
  }

  /** Run this under the `MergeLock`. @param bytes the size of the part. */
  *receiveDelta(from: Peer, part: DeltaPart, bytes: number): Steps<void> {
    const pull = this.#pull;
    if (pull?.id !== part.id || pull.from !== from || (part.index ?? pull.parts) !== pull.parts) return;
    pull.parts++;
    if (this.#isFromFuture(from, part)) return this.#endPull();
    const sender = part.status?.sender;
    if (sender !== undefined) this.#catchUp.senderSeen(from, sender.isComplete);
    if (this.#isPostponed(from)) return this.#endPull();
    const needsMore = yield* pull.delta.add(part, bytes);
    this.#catchUp.partArrived(from, part.isLast);
    pull.untilMs = this.#deadlineMs(from, part.nextBytes);
    pull.writeLimit += bytes / (2 * (this.#peers.length + 1));
    pull.throttlesUntilMs =
      this.#host.clock.monotonicMs() + THROTTLE_MS + from.roundTripMs + transferMs(part.nextBytes);
    if (needsMore) return this.#requestNextPart(pull);
    if (pull.delta.refusedBytes > 0) {
      this.#shortage = { bytes: pull.delta.refusedBytes, untilMs: this.#host.clock.monotonicMs() + FULL_DISK_PAUSE_MS };
      if (part.isLast) this.#reportShortage(pull.delta.refusedBytes);
      return this.#endPull();
    }
    const state = this.#stateOf(from);
    if (part.isLast) {
      // Only now: a timeout discards the staged parts, so the next attempt needs the longer one throughout.
      state.pullCompleted();
      this.#keyspace.freshness.mergeEnded(from, true);
      if (part.changes.length > 0) this.#hasLoggedShortage = false;
    }
    if (sender !== undefined) state.summary = sender.summary;
    if (sender !== undefined && this.#keyspace.isComplete) {
      if (sender.isComplete) this.#markCaughtUp(from);
      else if (!this.#keyspace.summary.includes(sender.summary))
        state.refuse('catching-up', this.#host.clock.monotonicMs());
      else state.caughtUpMs = this.#host.clock.monotonicMs();
    }
    this.#endPull();
  }

  #markCaughtUp(peer: Peer): void {
    this.#caughtUpMs = this.#host.clock.monotonicMs();
    this.#stateOf(peer).caughtUpMs = this.#caughtUpMs;
  }

  #requestNextPart(pull: Pull): void {
    pull.waitsForDisk = !this.#keyspace.durability.hasBufferSpace;
    if (pull.waitsForDisk) return;
    pull.untilMs = Math.max(pull.untilMs, this.#deadlineMs(pull.from, 0));
    this.send(pull.from, { kind: 'next', id: pull.id });
  }

  #endPull(): void {
    this.#pull?.delta.release();
    this.#pull = undefined;
    for (const peer of this.#next) {
      this.#next.delete(peer);
      this.pullFrom(peer);
      if (this.#pull !== undefined) return;
    }
  }

  /**
   * A timestamp from the future would win over all later writes, so the sender's deltas are rejected until that time.
   */
  #isFromFuture(from: Peer, { changes, status }: DeltaPart): boolean {
    const { clock, log } = this.#host;
    const stamps = [...changes.map(({ record }) => stampOf(record)), status?.sender.summary.flushedUpTo ?? NO_STAMP];
    const ahead = stamps.find(stamp => clock.isTooFarAhead(stamp));
    if (ahead === undefined) return false;
    this.#stateOf(from).refuse('future', clock.monotonicMs());
    log.warn('a peer has sent a timestamp from the future: its writes are rejected until that time', {
      peer: from.name,
      db: this.#keyspace.policy.db,
      aheadMs: clock.aheadMs(ahead),
    });
    return true;
  }

  #reportShortage(bytes: number): void {
    const { durability, policy } = this.#keyspace;
    if (durability.space.isReclaiming) return;
    durability.space.owe(bytes);
    if (this.#hasLoggedShortage) return;
    this.#hasLoggedShortage = true;
    this.#host.log.warn('a mirror keyspace is stale, because the disk has no space for the writes of other nodes', {
      db: policy.db,
      bytes,
    });
  }

  /** Whether the last delta that did not fit is too recent to try another. */
  #lacksSpace(): boolean {
    if (this.#shortage === undefined) return false;
    const { space } = this.#keyspace.durability;
    const { bytes, untilMs } = this.#shortage;
    if (space.fits(bytes) || (!space.isReclaiming && this.#host.clock.monotonicMs() >= untilMs))
      this.#shortage = undefined;
    return this.#shortage !== undefined;
  }

  #isRefused(peer: Peer): boolean {
    return this.#stateOf(peer).isRefused(this.#host.clock.monotonicMs());
  }

  #isPostponed(peer: Peer): boolean {
    if (this.#keyspace.isComplete) return false;
    const usable = this.#sources.filter(source => !this.#isRefused(source));
    return this.#catchUp.isPostponed(peer, usable);
  }

  /** Sends any message of this keyspace. @returns false if it was certainly not sent. */
  send(to: Peer, message: MirrorMessage): boolean {
    return this.#host.send(to, this.#messages.encode(this.#keyspace.policy.db, message));
  }
}
