import type { Peer } from '../../cluster/peers/peer.ts';
import { isWrite, type KeyOperation, needsFirstOwner } from '../../commands/core/key-operation.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { isOfThisEpoch, type ReplicationContext } from '../keyspace/replication-context.ts';
import { STALL_MS } from '../keyspace/request-timers.ts';
import { Claim, Heartbeat } from '../wire/claim-messages.ts';
import { Handover } from './handover.ts';

/** The shortest silence after which a peer is bypassed. It exceeds `STALL_MS`, so a frozen peer notices by itself. */
const MIN_SILENCE_MS = 250;

/** A tick adds at most this to a peer's silence: after a longer iteration, its response may be waiting in the socket. */
const MAX_TICK_MS = 100;

/** The longest pause that a term can announce, and for how long after its last use it stays announced. */
export const MAX_PAUSE_MS = 10_000;

/** An announced pause is this many times the one that was too long, so that a transaction is repeated only a few times. */
const PAUSE_GROWTH = 3;

/** The coordinator of an operation; `wait` while that is being settled; undefined if any owner may coordinate. */
export type Route = Peer | 'wait' | undefined;

/** What a peer may lack of this node's writes. */
export interface Backlog {
  /** Whether hints or anti-entropy have yet to deliver writes that the link has refused or lost. */
  hasUnsent(peer: Peer): boolean;
  /** Whether the peer has yet to acknowledge a write that it may be unable to apply. */
  hasUnacknowledged(peer: Peer): boolean;
}

/**
 * The steps of a graceful shutdown. The next owner must have all acknowledged writes before it takes over.
 *
 * - `replaying`: this node coordinates on, until nothing is unsent.
 * - `draining`: operations wait, until nothing is unacknowledged either.
 * - `resigned`: it claims no slot. That claim follows all that the links have accepted.
 */
type Shutdown = 'replaying' | 'draining' | 'resigned';

/**
 * Decides which owner coordinates a slot: the first in this region that is *willing*, and has not been *bypassed*. A
 * node is willing while it has its data, a good clock and a working disk with room, and is not stopping. It bypasses a
 * peer whose link is down, or that has stopped responding.
 *
 * Two owners must not coordinate at once just because they learn of a change at different times. So each node announces
 * its willingness to every other in a numbered claim, its *term*, and coordinates only when the slot's other writers
 * have confirmed that term. A confirmation follows all that its sender has written:
 *
 *     n1 (first, returns)                n2 (has bypassed n1)
 *       │───── term 7, willing ─────────▶│  stops coordinating
 *       │◀──── its last writes ──────────│
 *       │◀──── confirms term 7 ──────────│
 *       │ coordinates
 *
 * A node begins a new term whenever another may have taken over: after a stall, a new link or ring, or when it is told
 * that it was bypassed. A peer that does not confirm in time is not waited for, so each side of a partition goes on.
 *
 * A long transaction keeps its owner silent too. One that has outlasted the term is discarded, and runs again in a term
 * that announces a *pause*, for which the others wait. Nothing fences a coordinator that is cut off, or that freezes
 * between that check and the sending of its records.
 */
export class FirstOwners {
  readonly #context: ReplicationContext;
  readonly #routesChanged: () => void;
  readonly #timeoutMs: number;
  /** With the other members of this region. */
  readonly #handovers = new Map<Peer, Handover>();
  #isWilling = false;
  /** Whether all peers had confirmed this node's term at the last tick, and no claim has been sent since. */
  #isConfirmed = false;
  #shutdown: { step: Shutdown; readonly backlog: Backlog } | undefined;
  #pauseMs = 0;
  /** Monotonic. */
  #pauseNeededMs = 0;
  #tickedMs: number;

  /** @param routesChanged is called when an operation that has to wait may have a coordinator. */
  constructor(context: ReplicationContext, routesChanged: () => void) {
    this.#context = context;
    this.#routesChanged = routesChanged;
    this.#timeoutMs = Math.max(MIN_SILENCE_MS, context.limits.requestTimeoutMs / 2);
    this.#tickedMs = context.clock.monotonicMs();
    this.#checkMembers();
  }

  routeOf(keyspace: Keyspace, operation: KeyOperation): Route {
    return isRouted(keyspace, operation) ? this.firstOwnerOf(keyspace, operation.slot) : undefined;
  }

  firstOwnerOf({ placement }: Keyspace, slot: number): Route {
    for (const owner of placement.localReplicasOf(slot)) {
      if (owner.isSelf && this.isWilling) {
        const isAwaiting = !this.#isConfirmed && placement.writersOf(slot).some(this.awaits);
        return isAwaiting || this.#shutdown?.step === 'draining' ? 'wait' : owner;
      }
      const handover = this.#handovers.get(owner);
      // A write that is sent to a peer that turns out to be frozen cannot be sent to another.
      if (handover?.isHonoured)
        return handover.silentMs || !(owner.isResponsive || handover.hasRefuted) ? 'wait' : owner;
    }
    return undefined;
  }

  /**
   * Whether this node still decides an operation that it has run, and will until it has stored and sent the changes.
   *
   * @param commitMs how long that may take.
   * @returns `repeat` if a new term has announced a longer pause, and `never` if none would be long enough.
   */
  mayCommit(keyspace: Keyspace, operation: KeyOperation, commitMs: number): 'yes' | 'repeat' | 'never' {
    const nowMs = this.#context.clock.monotonicMs();
    const silentMs = nowMs - this.#tickedMs + commitMs;
    if (silentMs <= STALL_MS || !isRouted(keyspace, operation)) return 'yes';
    // Nodes of 0.8.0 would bypass every run.
    const isAnnounced = this.#context.clusterVersion() >= SINCE.announcedPauses;
    if (!isAnnounced || keyspace.placement.localReplicasOf(operation.slot).length === 1) return 'yes';
    if (silentMs > STALL_MS + MAX_PAUSE_MS) return 'never';
    this.#pauseNeededMs = nowMs;
    if (silentMs <= STALL_MS + this.#pauseMs) return 'yes';
    this.#announcePause(Math.min(MAX_PAUSE_MS, Math.ceil(PAUSE_GROWTH * silentMs)));
    return 'repeat';
  }

  #announcePause(pauseMs: number): void {
    this.#pauseMs = pauseMs;
    this.#renew();
  }

  get pauseMs(): number {
    return this.#pauseMs;
  }

  get isWilling(): boolean {
    this.#checkSelf();
    return this.#isWilling;
  }

  /** Whether the peer may still be coordinating in this node's place, and is expected to confirm that it has stopped. */
  readonly awaits = (peer: Peer): boolean => {
    const handover = peer.isSelf ? undefined : this.#handovers.get(peer);
    if (handover?.isConfirmed !== false) return false;
    return handover.unconfirmedMs < this.#timeoutMs + handover.peerPauseMs && (peer.linked || peer.alive);
  };

  /** For a graceful shutdown: hands this node's slots to the next owners. */
  resign(backlog: Backlog): void {
    this.#shutdown ??= { step: 'replaying', backlog };
    this.#continueShutdown();
  }

  #continueShutdown(): void {
    const shutdown = this.#shutdown;
    if (shutdown === undefined || shutdown.step === 'resigned') return;
    const { backlog } = shutdown;
    const heirs = [...this.#handovers].filter(([peer, { isHonoured }]) => isHonoured && peer.isResponsive);
    if (heirs.some(([peer]) => backlog.hasUnsent(peer))) return;
    shutdown.step = heirs.some(([peer]) => backlog.hasUnacknowledged(peer)) ? 'draining' : 'resigned';
    this.#context.timers.standStill();
    this.#checkSelf();
  }

  /** Whether some peer may not know of the resignation yet. A slow link is waited for, as long as heartbeats pass. */
  get isResigning(): boolean {
    if (this.#shutdown?.step !== 'resigned') return this.#shutdown !== undefined;
    return [...this.#handovers].some(
      ([peer, { isConfirmed, isBypassed }]) => peer.linked && !isConfirmed && !isBypassed,
    );
  }

  /** An operation is waiting for this peer. It is bypassed unless it responds, to that or to a heartbeat. */
  expectResponse(peer: Peer): void {
    const handover = this.#handovers.get(peer);
    if (handover === undefined || handover.isBypassed || handover.silentMs !== undefined || !peer.linked) return;
    handover.silentMs = 0;
    this.#sendHeartbeat(peer, false);
  }

  responded(peer: Peer): void {
    const handover = this.#handovers.get(peer);
    if (handover?.silentMs === undefined) return;
    const wasAwaited = handover.silentMs > 0 || !(peer.isResponsive || handover.hasRefuted);
    handover.silentMs = undefined;
    handover.hasRefuted = !peer.isResponsive;
    if (wasAwaited) this.#routesChanged();
  }

  onHeartbeat(from: Peer, { isReply }: Heartbeat): void {
    if (isReply) this.responded(from);
    else this.#sendHeartbeat(from, true);
  }

  onClaim(from: Peer, claim: Claim): void {
    const handover = this.#handovers.get(from);
    if (handover === undefined || !from.linked || !isOfThisEpoch(this.#context, from, claim.epoch)) return;
    this.#checkSelf();
    const { isHonoured } = handover;
    if (claim.isBypassing) for (const { freshness } of this.#context.keyspaces.values()) freshness.fellBehind(from);
    if (handover.receive(claim)) this.#sendClaim(from, handover);
    if (!handover.isBypassed) from.isSilent = false;
    from.isUnwilling = !handover.isHonoured;
    if (isHonoured && !handover.isHonoured) this.#prepareTakeover();
    this.#routesChanged();
  }

  linkUp(peer: Peer): void {
    peer.isSilent = false;
    const handover = this.#handovers.get(peer);
    if (handover === undefined) return;
    handover.linkUp();
    this.#sendClaim(peer, handover);
  }

  linkDown(peer: Peer): void {
    const handover = this.#handovers.get(peer);
    if (handover !== undefined) this.#bypass(handover);
  }

  /** The first owners may have changed. */
  ringChanged(): void {
    this.#checkMembers();
    this.#renew();
  }

  tick(): void {
    const { clock, limits } = this.#context;
    this.#continueShutdown();
    this.#checkSelf();
    const nowMs = clock.monotonicMs();
    const passedMs = Math.min(nowMs - this.#tickedMs, MAX_TICK_MS);
    this.#tickedMs = nowMs;
    if (this.#pauseMs > 0 && nowMs - this.#pauseNeededMs > MAX_PAUSE_MS) this.#announcePause(0);
    for (const [peer, handover] of this.#handovers) {
      if (!handover.isConfirmed) handover.unconfirmedMs += passedMs;
      if (peer.isResponsive) handover.hasRefuted = false;
      if (handover.silentMs !== undefined) this.#checkSilence(peer, handover, passedMs);
      else if (!handover.isConfirmed || !peer.isResponsive || this.isResigning) this.expectResponse(peer);
      if (handover.isOpen && peer.linked && nowMs - handover.sentMs >= limits.resendAfterMs)
        this.#sendClaim(peer, handover);
    }
    this.#isConfirmed = this.#handovers.values().every(({ isConfirmed }) => isConfirmed);
  }

  #checkSilence(peer: Peer, handover: Handover, passedMs: number): void {
    handover.silentMs! += passedMs;
    if (handover.silentMs! < handover.peerPauseMs) this.#context.timers.standStill();
    if (handover.silentMs! < (peer.reachable ? this.#timeoutMs : MIN_SILENCE_MS) + handover.peerPauseMs)
      return this.#sendHeartbeat(peer, false);
    peer.isSilent = true;
    this.#bypass(handover);
    this.#sendClaim(peer, handover);
  }

  #bypass(handover: Handover): void {
    if (handover.isHonoured) this.#prepareTakeover();
    handover.bypass();
  }

  /** The last writes of a former coordinator may have reached only some of the other owners. */
  #prepareTakeover(): void {
    for (const { policy, freshness } of this.#context.keyspaces.values())
      if (policy.coordinator === 'first') for (const peer of this.#handovers.keys()) freshness.fellBehind(peer);
  }

  /** After a stall, commands from the sockets may come before the next tick. */
  #checkSelf(): void {
    const { clock, keyspaces } = this.#context;
    let isWilling = this.#shutdown?.step !== 'resigned' && clock.cannotTimestampReason === undefined;
    for (const keyspace of keyspaces.values()) {
      const { rebuild, durability, defersToPeers } = keyspace;
      isWilling &&= rebuild.slotsLeft === 0 && durability.refusal === undefined;
      isWilling &&= !defersToPeers || this.#mayLackOwnerWithRoom(keyspace);
    }
    const nowMs = clock.monotonicMs();
    const hasStalled = nowMs - this.#tickedMs > STALL_MS;
    if (hasStalled) this.#tickedMs = nowMs;
    if (!hasStalled && isWilling === this.#isWilling) return;
    this.#isWilling = isWilling;
    this.#renew();
  }

  /** Then full nodes stay willing: deletions and pops need a first owner too. */
  #mayLackOwnerWithRoom({ placement }: Keyspace): boolean {
    const unable = this.#context.peers.filter(peer => !peer.isRemote && (peer.isDiskFull || !peer.alive));
    return unable.length >= placement.ownerCounts.local;
  }

  #renew(): void {
    for (const [peer, handover] of this.#handovers) {
      handover.renew();
      this.#sendClaim(peer, handover);
    }
  }

  #checkMembers(): void {
    const { keyspaces, peers } = this.#context;
    const others = new Set(keyspaces.size > 0 ? peers.filter(({ isSelf, isRemote }) => !isSelf && !isRemote) : []);
    for (const peer of others) this.#handovers.getOrInsertComputed(peer, () => new Handover());
    for (const peer of this.#handovers.keys()) {
      if (others.has(peer)) continue;
      this.#handovers.delete(peer);
      peer.isSilent = peer.isUnwilling = false;
    }
  }

  #sendClaim(to: Peer, handover: Handover): void {
    const { clock, codec, epoch, sendOrdered } = this.#context;
    this.#isConfirmed = false;
    handover.sentMs = clock.monotonicMs();
    sendOrdered(to, codec.encode(Claim, handover.claim(epoch, this.#isWilling, this.#pauseMs)));
  }

  #sendHeartbeat(to: Peer, isReply: boolean): void {
    this.#context.send(to, this.#context.codec.encode(Heartbeat, { isReply }));
  }
}

function isRouted({ policy }: Keyspace, operation: KeyOperation): boolean {
  return (policy.coordinator === 'first' && isWrite(operation)) || needsFirstOwner(operation);
}
