import type { Peer } from '../cluster/peers/peer.ts';
import { removalCommand } from '../cluster/peers/peer.ts';
import type { EngineHost } from '../engine-host/engine-host.ts';
import { SLOT_COUNT } from '../protocol/redis/slots.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import { SummaryVector } from './summary-vector.ts';

const REPORT_INTERVAL_MS = 10_000;

/**
 * Tracks the sources of a replica that is catching up, and ends the catch-up if none can complete it: the missing
 * writes were lost with their node, or the whole cluster has lost its data.
 */
export class CatchUp {
  readonly #keyspace: MirrorKeyspace;
  readonly #host: EngineHost;
  /** The members whose whole delta has not completed this replica, although it already lacked all of `#gap`. */
  readonly #exhausted = new Set<Peer>();
  /** The members that were catching up themselves when they last sent a part. */
  readonly #incomplete = new Set<Peer>();
  /** `ReplicaState.gap` at the end of the last delta. */
  #gap = new SummaryVector();
  /** The number of unreachable members at the last tick. */
  #unreachable = 0;
  /** When to log the progress; undefined while the replica is complete. */
  #reportMs: number | undefined;
  #hasReported = false;

  constructor(keyspace: MirrorKeyspace, host: EngineHost) {
    this.#keyspace = keyspace;
    this.#host = host;
  }

  /** Call before each part of a delta that has its sender's state. */
  senderSeen(from: Peer, isComplete: boolean): void {
    if (isComplete || this.#keyspace.isComplete) this.#incomplete.delete(from);
    else this.#incomplete.add(from);
  }

  /**
   * Whether to ask the other sources before taking anything from this member. One that is catching up relays pages. If
   * their source is dead, this replica would have to wait for it too, although a complete member is available.
   */
  isPostponed(peer: Peer, sources: readonly Peer[]): boolean {
    if (!this.#incomplete.has(peer)) return false;
    // A node that started empty may not have all its links yet. It cannot finish without the live members anyway.
    const startedEmpty = this.#keyspace.state.coverage === 'partial';
    return this.#untried(sources).some(
      other => !this.#incomplete.has(other) && (startedEmpty ? other.alive : other.reachable),
    );
  }

  /** Call after each part of a delta. */
  partArrived(from: Peer, isLast: boolean): void {
    if (!isLast || this.#keyspace.isComplete) return void this.#exhausted.delete(from);
    // A member that is itself catching up relays pages, whose writes another member may have made since its own delta.
    const { gap } = this.#keyspace.state;
    if (!this.#gap.includes(gap)) this.#exhausted.clear();
    this.#gap = gap;
    this.#exhausted.add(from);
  }

  /** The peer may have passed its writes to any other member before it failed, so all are asked again. */
  linkDown(): void {
    this.#exhausted.clear();
  }

  /** Whether a pull from the member is pointless. Once it is complete and has more, its greeting starts one. */
  isExhausted(peer: Peer): boolean {
    return this.#exhausted.has(peer);
  }

  /** @param others the other members, without those that are being removed as lost. */
  tick(others: readonly Peer[]): void {
    const keyspace = this.#keyspace;
    if (keyspace.isComplete) return this.#end();
    // Before it was removed or came back empty, an unreachable member may have sent pages to those already asked.
    const unreachable = others.filter(({ reachable }) => !reachable).length;
    if (unreachable < this.#unreachable) this.#exhausted.clear();
    this.#unreachable = unreachable;
    const untried = this.#untried(others);
    const needsDead = untried.every(({ alive }) => !alive);
    if (needsDead && untried.length <= this.#dispensable(others.length + 1)) return keyspace.declareComplete();
    this.#report(needsDead ? untried : [], others);
  }

  #untried(members: readonly Peer[]): readonly Peer[] {
    return members.filter(peer => !this.#exhausted.has(peer));
  }

  /** How many dead members the replica does not wait for. */
  #dispensable(members: number): number {
    const { hasGap, coverage } = this.#keyspace.state;
    // A dead member may have the causes of the merged pages.
    if (hasGap) return 0;
    // Where most members seem dead, an empty node is probably cut off. `DigestCheck` restores a corrupt entry later.
    return coverage === 'partial' ? Math.ceil(members / 2) - 1 : members;
  }

  #report(awaited: readonly Peer[], others: readonly Peer[]): void {
    const { clock, log, self } = this.#host;
    const nowMs = clock.monotonicMs();
    this.#reportMs ??= nowMs + REPORT_INTERVAL_MS;
    if (nowMs < this.#reportMs) return;
    this.#reportMs = nowMs + REPORT_INTERVAL_MS;
    this.#hasReported = true;
    const { policy, slotsLeft } = this.#keyspace;
    const fields = { db: policy.db, percent: Math.floor((100 * (SLOT_COUNT - slotsLeft)) / SLOT_COUNT) };
    if (awaited.length === 0) return log.info('catching up in a mirror keyspace', fields);
    const command = removalCommand(awaited, [...others, self]);
    log.warn(`a mirror keyspace needs down nodes to catch up: restart them, or remove them with ${command}`, fields);
  }

  #end(): void {
    if (this.#reportMs === undefined && this.#exhausted.size + this.#incomplete.size === 0) return;
    if (this.#hasReported) this.#host.log.info('caught up in a mirror keyspace', { db: this.#keyspace.policy.db });
    this.#exhausted.clear();
    this.#incomplete.clear();
    this.#reportMs = undefined;
    this.#hasReported = false;
  }
}
