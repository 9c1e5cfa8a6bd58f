import { type Peer, removalCommand } from '../../cluster/peers/peer.ts';
import type { RequestDone } from '../../cluster/ring-changes/requests.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';

/** What the cluster knows about its members and tombstones. */
export interface HorizonCluster {
  readonly peers: readonly Peer[];
  /** Whether tombstones, whose collection waits for every member, use too much memory. */
  readonly hasTooManyTombstones: boolean;
  /** Whether removing this member loses no write acknowledged by W ≥ 2 replicas. */
  isHeldWithout(lost: Peer): boolean;
}

export interface HorizonPorts {
  readonly log: Log;
  /** Proposes the removal of a permanently lost member to the placement group. */
  forget(name: NodeName, done: RequestDone): void;
}

/** The check interval, and the retry delay after a rejected removal. */
const INTERVAL_MS = 1_000;
const RETRY_MS = 60_000;
/** A gap this long between two checks means that this process was stalled and observed nothing. */
const STALL_MS = 10_000;

/**
 * Bounds the cost of a dead member. Tombstone garbage collection waits for every member, so while one is down,
 * tombstones fill the memory. When they use too much on a node, and the member has been down for `tombstone-horizon`,
 * that node proposes the member's removal to the placement group, like `COTERIE NODE FORGET`. Collection then resumes.
 *
 * **Why the member resurrects nothing.** Its removal is an epoch, and tombstones are collected only among the members
 * of one settled epoch, so the removal commits first. Members ignore records from non-members. When the removed node
 * learns of the epoch it exits; its next process sets the store aside and joins with an empty one.
 *
 * **When no member is removed.** While a second member is down, unreachable or missing data, the dead one may hold the
 * only copy of an acknowledged write. The placement group needs a majority, so a minority cannot remove the others. In
 * these cases an operator decides, and the log and the `OOM` error name the members. Nor is the last member of a region
 * removed: it alone may hold the writes that the region has acknowledged at local levels.
 *
 * **What counts as downtime.** Only time in which the member is the only one down and could have been removed. A second
 * down member resets the count. Otherwise, when a long partition heals, the last member to reconnect would look like
 * the only one down, and down for hours. Lesser obstacles, such as a suspicion or a ring change, only pause the count,
 * so that they cannot postpone a removal forever.
 *
 * A write that only the removed member acknowledged (W = 1) is lost: it exists only in that member's old store.
 */
export class TombstoneHorizon {
  readonly #horizonMs: number;
  readonly #cluster: HorizonCluster;
  readonly #ports: HorizonPorts;
  /** The only member that is down, and how much of its horizon has passed. */
  #outage: { readonly peer: Peer; countedMs: number } | undefined;
  #checkedMs = 0;
  #dueMs = 0;
  #hasWarned = false;
  #isRemoving = false;

  /** @param horizonMs 0 disables removal. */
  constructor(horizonMs: number, cluster: HorizonCluster, ports: HorizonPorts) {
    this.#horizonMs = horizonMs;
    this.#cluster = cluster;
    this.#ports = ports;
  }

  tick(nowMs: number): void {
    const elapsedMs = nowMs - this.#checkedMs;
    if (elapsedMs < INTERVAL_MS) return;
    this.#checkedMs = nowMs;
    const down = this.#cluster.peers.filter(({ alive }) => !alive);
    const overdue = this.#countDowntime(down, elapsedMs);
    if (down.length === 0 || !this.#cluster.hasTooManyTombstones) {
      this.#hasWarned = false;
      return;
    }
    this.#warn(down);
    if (overdue !== undefined && !this.#isRemoving && nowMs >= this.#dueMs) this.#remove(overdue);
  }

  /** @returns the member whose horizon has passed, if it can be removed now. */
  #countDowntime(down: readonly Peer[], elapsedMs: number): Peer | undefined {
    const peer = down.length === 1 && this.#horizonMs > 0 ? down[0] : undefined;
    if (peer === undefined || peer !== this.#outage?.peer || elapsedMs >= STALL_MS) {
      this.#outage = peer && { peer, countedMs: 0 };
      return undefined;
    }
    const isLastOfRegion = !this.#cluster.peers.some(other => other !== peer && other.region === peer.region);
    if (isLastOfRegion || !this.#cluster.isHeldWithout(peer)) return undefined;
    this.#outage.countedMs += elapsedMs;
    return this.#outage.countedMs >= this.#horizonMs ? peer : undefined;
  }

  #warn(down: readonly Peer[]): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#ports.log.warn(
      `tombstones are filling the memory until all nodes are back: restart the down nodes, or remove them with ${removalCommand(down, this.#cluster.peers)}`,
      { down: down.map(({ name }) => name) },
    );
  }

  #remove({ name }: Peer): void {
    this.#isRemoving = true;
    this.#ports.log.warn(
      'asking the placement group to remove a dead node, because tombstones are filling the memory',
      {
        node: name,
        tombstoneHorizonMs: this.#horizonMs,
      },
    );
    this.#ports.forget(name, error => {
      this.#isRemoving = false;
      if (error === undefined) return;
      this.#dueMs = this.#checkedMs + RETRY_MS;
      this.#ports.log.error('cannot remove the dead node', { node: name, reason: error });
    });
  }
}
