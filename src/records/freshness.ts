import type { Peer } from '../cluster/peers/peer.ts';
import type { Clock } from '../lib/ports/clock.ts';

/** A longer gap between ticks is a stall of the process, during which the peers may have dropped writes for it. */
const STALL_MS = 1_000;
/** A longer stall also counts as isolation, although the peers still look connected. */
const LONG_STALL_MS = 2_000;
/** For this long after a long stall, messages may be old ones from the sockets' buffers. */
const DRAIN_MS = 1_000;
/** How long a process that has started or stalled waits for its links. */
export const LINK_TIMEOUT_MS = 1_000;

/** What an engine provides for `Freshness`. */
export interface FreshnessPorts {
  /** All members, including this node. */
  peers(): readonly Peer[];
  /** Whether this node takes replicated writes, which it does not while its disk queue is full. */
  canStore(): boolean;
  /** The time before which this node has the writes of all connected members, if there are any. */
  caughtUpMs(): number;
  /** Makes `caughtUpMs` pass this time soon. */
  catchUp(missedMs: number): void;
}

interface Lag {
  /** Whether the merge in progress began after the writes were missed. */
  isMerging: boolean;
  /** Whether such a merge has failed. The peer may refuse all of them, for example during a ring change. */
  hasFailed: boolean;
}

/**
 * Whether a replica may have missed acknowledged writes. Commands act on the records that their node has: on stale ones
 * a `DEL` would spare the fields that it has missed, and an `INCR` would restart a counter whose TTL has been extended.
 *
 * - A *lag* behind one peer begins with a stall, or when the engine reports it. It ends with a merge from that peer that
 *   began afterwards. The engine's subclass decides what a command does meanwhile.
 * - *Isolation* is a start, a long stall, a full disk queue, or the loss of most members or of another region. It lasts
 *   until this node has caught up with all connected members. Only eviction heeds it: a key that still has an expiry here
 *   may have been persisted, and evicting it would delete it on all replicas.
 *
 * All times are monotonic.
 */
export abstract class Freshness<Ports extends FreshnessPorts = FreshnessPorts> {
  protected readonly clock: Clock;
  protected readonly ports: Ports;
  protected readonly lags = new Map<Peer, Lag>();
  protected tickedMs = Number.POSITIVE_INFINITY;
  /** The last time at which this node was isolated; undefined once it has caught up. */
  #isolatedMs: number | undefined;
  #isStillIsolated = false;
  /** Whether there are other members, but none to catch up with. */
  #isAlone = false;
  #drainedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, ports: Ports) {
    this.clock = clock;
    this.ports = ports;
    this.#isolatedMs = clock.monotonicMs();
  }

  /** Whether clients had better use another node. */
  abstract get isCatchingUp(): boolean;

  /** This node may have missed the writes of all peers. */
  protected abstract stalled(nowMs: number): void;

  /** Whether the process has stalled since the last tick. Commands from the sockets may come before the next. */
  protected get hasStalled(): boolean {
    return this.clock.monotonicMs() - this.tickedMs > STALL_MS;
  }

  protected recordStall(): void {
    const nowMs = this.clock.monotonicMs();
    this.interrupted(nowMs - this.tickedMs);
    this.tickedMs = nowMs;
    this.stalled(nowMs);
  }

  tick(): void {
    if (this.hasStalled) this.recordStall();
    const nowMs = this.clock.monotonicMs();
    this.tickedMs = nowMs;
    const peers = this.ports.peers();
    let connected = 0;
    for (const { isConnected } of peers) if (isConnected) connected++;
    this.#isStillIsolated = !this.ports.canStore() || 2 * connected < peers.length || isRegionAway(peers);
    this.#isAlone = connected === 1 && peers.length > 1;
    if (this.#isStillIsolated || nowMs < this.#drainedMs) this.#isolatedMs = nowMs;
    else if (this.#isolatedMs !== undefined && this.ports.caughtUpMs() > this.#isolatedMs) this.#isolatedMs = undefined;
  }

  // Lags

  /** The peer may have writes that this node lacks. */
  fellBehind(peer: Peer): void {
    this.lags.set(peer, { isMerging: false, hasFailed: false });
  }

  isBehind(peer: Peer): boolean {
    return this.lags.has(peer);
  }

  mergeBegan(peer: Peer): void {
    const lag = this.lags.get(peer);
    if (lag !== undefined) lag.isMerging = true;
  }

  mergeEnded(peer: Peer, isComplete: boolean): void {
    if (!this.lags.get(peer)?.isMerging) return;
    if (isComplete) this.lags.delete(peer);
    else this.lags.set(peer, { isMerging: false, hasFailed: true });
  }

  // Isolation

  /** This node has handled no message for this long. */
  interrupted(durationMs: number): void {
    if (durationMs <= LONG_STALL_MS) return;
    this.#isolatedMs = this.clock.monotonicMs();
    this.#drainedMs = this.#isolatedMs + DRAIN_MS;
  }

  /** Whether this node has been isolated, and has yet to catch up. */
  get wasIsolated(): boolean {
    if (this.ports.peers().length === 1) return false;
    return this.#isolatedMs !== undefined || this.clock.monotonicMs() - this.tickedMs > LONG_STALL_MS;
  }

  /** How long this node has been able to catch up after its isolation; infinite while it is not. */
  get recoveryMs(): number {
    if (this.#isStillIsolated || this.#isAlone) return Number.POSITIVE_INFINITY;
    return this.#isolatedMs === undefined ? 0 : this.clock.monotonicMs() - this.#isolatedMs;
  }

  /** Requests the merges that end `wasIsolated`, if they can. Call it at each tick. */
  expediteRecovery(): void {
    if (this.#isolatedMs !== undefined && !this.#isStillIsolated && this.tickedMs >= this.#drainedMs)
      this.ports.catchUp(this.#isolatedMs);
  }
}

/** Another region acknowledges writes at the local levels while it is cut off, however small it is. */
function isRegionAway(peers: readonly Peer[]): boolean {
  if (!peers.some(({ isRemote }) => isRemote)) return false;
  const regions = [...Map.groupBy(peers, ({ region }) => region).values()];
  return regions.some(members => !members.some(({ isConnected }) => isConnected));
}
