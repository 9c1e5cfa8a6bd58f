import type { Log } from '../../lib/ports/log.ts';
import type { NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import { type Lineage, lacks, lastMarkOf, type Mark, type StoreMessage } from './lineage.ts';
import type { StoreMarks } from './store-marks.ts';

/** How long an old copy waits for the other members to link and to elect leaders, before it is told to keep its store. */
const VERDICT_TIMEOUT_MS = 5_000;

export interface OldCopyPorts {
  readonly log: Log;
  /** All members, including this node. */
  members(): readonly NodeName[];
  /** Whether this is the node itself, or a linked process of which SWIM has heard that it is alive. */
  isAlive(name: NodeName): boolean;
  /** As in `EngineMembership`. */
  isHeldWithout(name: NodeName): boolean;
  /** Whether the peer's release has lineages. */
  hasLineages(name: NodeName): boolean;
  send(to: NodeName, message: StoreMessage): void;
  /** This node's own store is an old copy. @param mayRebuild as in `StoreMessage`. */
  stop(witness: NodeName, mayRebuild: boolean): void;
}

interface Refused {
  readonly actor: string;
  /** The time of the first tick since. */
  sinceMs?: number;
}

/**
 * Finds a member that runs on an old copy of its store. Such a store has forgotten what it had confirmed: tombstones that
 * are collected by now, acknowledged writes, and the votes and entries of its Raft members.
 *
 * A node sends its `Lineage` as the first message on each link, and again whenever a new mark is durable. The others
 * remember its last mark. If a lineage lacks that mark, they ignore all further messages of that process, and tell it to
 * stop. They also send that mark at the start of each link, so that the process ignores all members from then on.
 *
 * A crash loses only what was not durable, and so no mark that was sent. A copy goes unnoticed if the store had made no
 * later mark, and while no member is up that has heard of one.
 */
export class OldCopies {
  readonly #own: StoreMarks | undefined;
  readonly #ports: OldCopyPorts;
  readonly #marks: Map<NodeName, Mark>;
  /** The processes that have an old copy, by name. */
  readonly #refused = new Map<NodeName, Refused>();
  #announced: Lineage | undefined;

  /** @param own undefined if this node has no disk. */
  constructor(own: StoreMarks | undefined, ports: OldCopyPorts) {
    this.#own = own;
    this.#ports = ports;
    this.#marks = own?.others ?? new Map();
  }

  /** Whether this node's own store is an old copy. */
  get isOld(): boolean {
    return this.#own?.isOld === true;
  }

  refuses(name: NodeName): boolean {
    return this.isOld || this.#refused.has(name);
  }

  /** Call this before anything else is sent on the link. */
  linkUp(peer: PeerIdentity): void {
    this.heard(peer);
    this.#announce(peer.name);
    // An earlier release is trusted with whatever store it has, so its next upgrade starts afresh.
    if (!this.#ports.hasLineages(peer.name) && this.#marks.delete(peer.name)) this.#own?.forget(peer.name);
    const mark = this.#marks.get(peer.name);
    if (mark !== undefined) this.#ports.send(peer.name, { type: 'mark', mark });
  }

  /** Another process may have an empty store, and so no lineage to send. */
  heard({ name, actor }: PeerIdentity): void {
    if (this.#refused.get(name)?.actor !== actor) this.#refused.delete(name);
  }

  receive(from: NodeName, message: StoreMessage): void {
    if (message.type === 'lineage') return this.#check(from, message.lineage);
    // A mark from any sender is proof: an old copy does not know the members that have joined since.
    const own = this.#own?.durable;
    if (own !== undefined && message.mark !== undefined && lacks(own, message.mark)) this.#own!.setOld();
    if (message.type === 'mark') return;
    if (this.isOld) this.#ports.stop(from, message.mayRebuild);
    // The sender has judged a lineage that a later one had overtaken.
    else this.#announce(from);
  }

  tick(nowMs: number): void {
    if (this.#announced !== this.#own?.durable) {
      this.#announced = this.#own!.durable;
      for (const name of this.#ports.members()) this.#announce(name);
    }
    for (const [name, refused] of this.#refused) {
      refused.sinceMs ??= nowMs;
      if (this.#ports.members().includes(name)) this.#report(name, nowMs - refused.sinceMs >= VERDICT_TIMEOUT_MS);
      else this.#refused.delete(name);
    }
  }

  #announce(to: NodeName): void {
    const lineage = this.#own?.durable;
    if (lineage !== undefined) this.#ports.send(to, { type: 'lineage', lineage });
  }

  #check(from: NodeName, lineage: Lineage): void {
    if (!this.#ports.members().includes(from)) return;
    const [known, mark] = [this.#marks.get(from), lastMarkOf(lineage)];
    if (!lineage.isOld && (known === undefined || !lacks(lineage, known))) {
      this.#refused.delete(from);
      this.#marks.set(from, mark);
      return this.#own?.persist(mark);
    }
    if (this.#refused.get(from)?.actor === mark.actor) return;
    this.#ports.log.warn('ignoring a member that runs on an old copy of its data directory', { node: from });
    this.#refused.set(from, { actor: mark.actor });
  }

  #report(name: NodeName, hasWaited: boolean): void {
    const mayRebuild = this.#isDispensable(name);
    const mark = this.#marks.get(name);
    if (mayRebuild || hasWaited) this.#ports.send(name, { type: 'outdated', ...(mark && { mark }), mayRebuild });
  }

  /**
   * Whether the member's store has nothing that the others lack. One that is down, or old as well, may share slots or a
   * majority of voters with it. A single other member is no majority, and may itself have been rolled back.
   */
  #isDispensable(name: NodeName): boolean {
    const others = this.#ports.members().filter(each => each !== name);
    const areCurrent = others.every(each => !this.refuses(each) && this.#ports.isAlive(each));
    return others.length > 1 && areCurrent && this.#ports.isHeldWithout(name);
  }
}
