import type { Peer } from '../../cluster/peers/peer.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';

/** After a longer gap between ticks, the peers may have dropped writes for this node. */
const FROZEN_MS = 1_000;

/** How long a new process expects its first link to come up. */
const FIRST_LINK_MS = 1_000;

/** A peer that may have writes of a keyspace that this node lacks. */
interface Lag {
  /** Whether the round of anti-entropy in progress began after the writes were missed. */
  isMerging: boolean;
  /** Whether such a round has failed. The peer may refuse all of them, for example during a ring change. */
  hasFailed: boolean;
}

/**
 * Tracks the owners whose writes this node may have missed: from a start, a stall or a lost link, until a round of
 * anti-entropy has merged them. Meanwhile a command reads those owners before it decides anything. Otherwise a `DEL`
 * would spare the fields that it has missed, and an `INCR` would restart a counter whose TTL has been extended.
 *
 * Neither end of a link knows which of them was away, so each catches up with the other.
 */
export class CatchUp {
  readonly #context: ReplicationContext;
  readonly #requestRound: (keyspace: Keyspace, peer: Peer) => boolean;
  readonly #lags = new Map<Keyspace, Map<Peer, Lag>>();
  /** Whether this node itself has been down, stalled or cut off from most of its region, and has yet to catch up. */
  #wasAway = true;
  /** The first and the last tick. Monotonic. */
  #startedMs = Number.POSITIVE_INFINITY;
  #tickedMs = Number.POSITIVE_INFINITY;

  /** @param requestRound starts anti-entropy with the peer soon. It returns false if the two share no slot. */
  constructor(context: ReplicationContext, requestRound: (keyspace: Keyspace, peer: Peer) => boolean) {
    this.#context = context;
    this.#requestRound = requestRound;
  }

  /** Whether clients had better use another node. Those that have not been away stay ready while a peer returns. */
  get isCatchingUp(): boolean {
    this.#detectStall();
    return this.#wasAway && (this.#awaitsFirstLink || this.#localLags.some(({ hasFailed }) => !hasFailed));
  }

  get #awaitsFirstLink(): boolean {
    const { clock, peers } = this.#context;
    const isUnlinked = peers.length > 1 && peers.every(({ isSelf, linked }) => isSelf || !linked);
    return isUnlinked && clock.monotonicMs() - this.#startedMs < FIRST_LINK_MS;
  }

  get #localLags(): readonly Lag[] {
    const all = [...this.#lags.values()].flatMap(lags => [...lags]);
    return all.filter(([peer]) => !peer.isRemote && isSource(peer)).map(([, lag]) => lag);
  }

  /**
   * Which of the slot's owners must be read before a decision. Other regions count only if this one has no other
   * source, because the local levels do not wait for them.
   */
  ownersToRead(keyspace: Keyspace, slot: number): 'none' | 'local' | 'all' {
    this.#detectStall();
    const lags = this.#lags.get(keyspace);
    if (lags === undefined) return 'none';
    const sources = keyspace.placement.replicasOf(slot).filter(isSource);
    const local = sources.filter(({ isRemote }) => !isRemote);
    if (local.length > 0) return local.some(peer => lags.has(peer)) ? 'local' : 'none';
    return sources.some(peer => lags.has(peer)) ? 'all' : 'none';
  }

  /**
   * Whether a plain `SET` must read too, to replace the increments and fields that this node has missed. If any owner
   * coordinates, one that has not been away keeps its speed instead.
   */
  delaysBlindWrites(keyspace: Keyspace, slot: number): boolean {
    // Saves every `SET` a reading of the clock.
    if (keyspace.isSoleReplica) return false;
    return this.ownersToRead(keyspace, slot) !== 'none' && (this.#wasAway || keyspace.policy.coordinator === 'first');
  }

  isBehind(keyspace: Keyspace, peer: Peer): boolean {
    return this.#lags.get(keyspace)?.has(peer) === true;
  }

  /** The peer may have writes that this node lacks. */
  fellBehind(peer: Peer, keyspaces: Iterable<Keyspace> = this.#context.keyspaces.values()): void {
    for (const keyspace of keyspaces)
      if (this.#requestRound(keyspace, peer))
        this.#lags.getOrInsertComputed(keyspace, () => new Map()).set(peer, { isMerging: false, hasFailed: false });
  }

  roundOpened(keyspace: Keyspace, peer: Peer): void {
    const lag = this.#lags.get(keyspace)?.get(peer);
    if (lag !== undefined) lag.isMerging = true;
  }

  roundEnded(keyspace: Keyspace, peer: Peer, isComplete: boolean): void {
    const lag = this.#lags.get(keyspace)?.get(peer);
    if (!lag?.isMerging) return;
    if (isComplete) return this.#forget(keyspace, peer);
    lag.isMerging = false;
    lag.hasFailed = true;
  }

  ringChanged(): void {
    for (const [keyspace, lags] of this.#lags)
      for (const peer of lags.keys()) if (!this.#requestRound(keyspace, peer)) this.#forget(keyspace, peer);
  }

  tick(): void {
    const { clock, peers } = this.#context;
    this.#detectStall();
    this.#tickedMs = clock.monotonicMs();
    this.#startedMs = Math.min(this.#startedMs, this.#tickedMs);
    let surplus = 0;
    for (const { isRemote, isResponsive } of peers) if (!isRemote) surplus += isResponsive ? 1 : -1;
    this.#wasAway = surplus < 0 || (this.#wasAway && (this.#awaitsFirstLink || this.#localLags.length > 0));
  }

  /** After a stall, commands from the sockets may come before the next tick. */
  #detectStall(): void {
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs - this.#tickedMs <= FROZEN_MS) return;
    this.#tickedMs = nowMs;
    this.#wasAway = true;
    for (const peer of this.#context.peers) this.fellBehind(peer);
  }

  #forget(keyspace: Keyspace, peer: Peer): void {
    const lags = this.#lags.get(keyspace)!;
    lags.delete(peer);
    if (lags.size === 0) this.#lags.delete(keyspace);
  }
}

/** A rebuilding peer has lost its data, and sends what it still has in rounds of its own. */
function isSource(peer: Peer): boolean {
  return !peer.isSelf && peer.isResponsive && !peer.rebuilding;
}
