import type { NodeName } from '../../lib/ports/outbox.ts';
import { allMembers, type Topology } from '../topology/topology.ts';

/** How long a ready member waits for the others, in monotonic ms. Preparing can take this long in a large cluster. */
const MAX_WAIT_MS = 1_000;

/**
 * Lets the members adopt an epoch together, although their preparation times differ. A member that has adopted the
 * epoch rejects requests from one that has not, so clients wait while members differ. Only latency depends on this
 * barrier: after 1 s a member proceeds alone.
 */
export class EpochBarrier {
  /** The topology that this node is ready for, and since when. */
  #own: { readonly topology: Topology; readonly sinceMs: number } | undefined;
  /** The latest epoch that another member has adopted. */
  #adoptedElsewhere = 0;
  /** The latest epoch that each other member is ready for. */
  readonly #readyPeers = new Map<NodeName, number>();

  /** This node is ready for an epoch. */
  ready(topology: Topology, nowMs: number): void {
    this.#own = { topology, sinceMs: nowMs };
  }

  /** Another member is ready for an epoch. Messages may arrive out of order. */
  peerReady(name: NodeName, epoch: number): void {
    this.#readyPeers.set(name, Math.max(epoch, this.#readyPeers.get(name) ?? 0));
  }

  /** Another member has adopted this epoch. */
  adoptedElsewhere(epoch: number): void {
    this.#adoptedElsewhere = Math.max(this.#adoptedElsewhere, epoch);
  }

  /** This node has adopted an epoch. Discards the state of nodes that are not members of it. */
  adopted(topology: Topology): void {
    const names = new Set(allMembers(topology).map(({ name }) => name));
    for (const name of this.#readyPeers.keys()) if (!names.has(name)) this.#readyPeers.delete(name);
    this.#own = undefined;
  }

  /**
   * The topology to adopt now; undefined while this node has to wait.
   *
   * @param awaited returns the members that must be ready. Only the leader of the placement group knows them; others
   * pass undefined.
   */
  due(nowMs: number, awaited: (() => Iterable<NodeName>) | undefined): Topology | undefined {
    if (this.#own === undefined) return undefined;
    const { topology, sinceMs } = this.#own;
    const isDue = topology.epoch <= this.#adoptedElsewhere || nowMs - sinceMs >= MAX_WAIT_MS;
    return isDue || (awaited !== undefined && this.#areReady(awaited(), topology.epoch)) ? topology : undefined;
  }

  #areReady(names: Iterable<NodeName>, epoch: number): boolean {
    for (const name of names) if ((this.#readyPeers.get(name) ?? 0) < epoch) return false;
    return true;
  }
}
