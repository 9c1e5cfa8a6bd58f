import { nodeOfActor } from '../../lib/identifier.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import type { MemberId } from '../../raft/configuration.ts';
import { DEPARTED_AFTER_MS } from './change-driver.ts';

/**
 * A live member that is silent for this long is partitioned from the leader: a dead one is detected sooner. Monotonic
 * ms.
 */
const SILENT_MS = 10_000;
/**
 * The minimum time between transfers, and the wait for a target to take over. So even if no voter reaches all members,
 * each leads long enough to find that a departing member is dead.
 */
const MIN_LEADERSHIP_MS = DEPARTED_AFTER_MS + 15_000;

/**
 * Decides when the leader of the placement group transfers leadership, and to which voter. Members report only to the
 * leader, so a live member that cannot reach it delays every ring change. A member that responds never causes a
 * transfer, however long its merge takes.
 *
 * Leadership rotates in the order of voter ids, skipping unresponsive voters. So a voter that reaches all members
 * eventually leads, if there is one.
 */
export class LeadershipTransfer {
  readonly #self: MemberId;
  /** When each member last responded, or was first seen alive. */
  readonly #respondedMs = new Map<NodeName, number>();
  /** When this node became the leader, or last chose a target. */
  #sinceMs: number | undefined;
  #target: MemberId;

  constructor(self: MemberId) {
    this.#self = self;
    this.#target = self;
  }

  responded(name: NodeName, nowMs: number): void {
    this.#respondedMs.set(name, nowMs);
  }

  /** Called when this node loses leadership. */
  reset(): void {
    this.#respondedMs.clear();
    this.#sinceMs = undefined;
    this.#target = this.#self;
  }

  /**
   * The voter to transfer leadership to now, if any. The leader calls this at least every few seconds.
   *
   * @param live the other members that are alive.
   */
  nextLeader(voters: readonly MemberId[], live: ReadonlySet<NodeName>, nowMs: number): MemberId | undefined {
    this.#sinceMs ??= nowMs;
    for (const name of this.#respondedMs.keys()) if (!live.has(name)) this.#respondedMs.delete(name);
    for (const name of live) if (!this.#respondedMs.has(name)) this.#respondedMs.set(name, nowMs);
    const isHeard = (name: NodeName) => nowMs - (this.#respondedMs.get(name) ?? Number.NEGATIVE_INFINITY) < SILENT_MS;
    if (nowMs - this.#sinceMs < MIN_LEADERSHIP_MS || [...live].every(isHeard)) return undefined;
    const able = voters.filter(id => isHeard(nodeOfActor(id))).toSorted();
    const next = able.find(id => id > this.#target) ?? able[0];
    if (next === undefined) return undefined;
    this.#sinceMs = nowMs;
    this.#target = next;
    return next;
  }
}
