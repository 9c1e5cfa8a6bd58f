import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import { DRIFTS_OF_MARGIN } from '../../cluster/clocks/clock-guard.ts';
import { NO_STAMP, type Stamp, stampAt, TICKS_PER_MS } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import { bisect } from '../../lib/bisect.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import { EVERY_SLOT, type VectorEntry } from '../../storage/records/slot-vector.ts';
import type { Loss, MarkReport } from '../wire/session-messages.ts';
import type { NodeView, ReplicaView } from './replica-view.ts';

/** A write that is this much older than a mark may still have been in flight. A later arrival counts as a repair. */
const IN_FLIGHT = 1_000 * TICKS_PER_MS;
/** How many ended processes, and how many losses, are remembered. */
const MAX_ENDED = 16;

/** A complete round of anti-entropy, and what was known when it was opened. */
export interface MergedRound {
  readonly epoch: number;
  /** From `SyncMarks.nextFloor`. */
  readonly floor: Stamp;
  /** Undefined for a peer of release 0.8.0. */
  readonly report: MarkReport | undefined;
}

interface Mark extends Pick<MarkReport, 'isHeir'> {
  readonly stamp: Stamp;
  readonly slots: Uint16Array;
}

/**
 * What anti-entropy has proved about a replica.
 *
 * - A *mark* of a process: this replica has all that it held of their common slots when its clock read that timestamp.
 * - The *floor*: this replica has every older record that still exists, because it has merged all other owners since.
 *   That also covers processes which have ended.
 * - A *loss*: what a node held in that time may exist no longer, so the floor does not prove that it is here.
 */
export class SyncMarks {
  floor: Stamp = NO_STAMP;
  readonly #context: NodeView;
  readonly #keyspace: ReplicaView;
  /** For the latest lists of common slots, which differ during a ring change. The latest process comes last. */
  readonly #marks = new Map<ActorIndex, readonly Mark[]>();
  /** By the other owners: this node's last mark of each, each one's last report, and the floor of the last round. */
  readonly #owners = new Map<Peer, { mark?: Dot; report?: MarkReport; floor: Stamp }>();
  /** The latest mark that this process has reported, and the lowest that all other owners have. */
  #reported: Stamp = NO_STAMP;
  #shared: Stamp = NO_STAMP;
  #losses: readonly Loss[] = [];
  #hasRecordedOwnLoss = false;

  constructor(context: NodeView, keyspace: ReplicaView) {
    this.#context = context;
    this.#keyspace = keyspace;
    this.#setOwners();
  }

  /** A timestamp that no mark reported so far covers, and every later one does. */
  now(): Stamp {
    const { stamps } = this.#context;
    return stamps.last > this.#reported ? stamps.last : stamps.next(0);
  }

  markOf(actor: ActorIndex, slot: number): Stamp {
    return this.#find(actor, slot)?.stamp ?? NO_STAMP;
  }

  #find(actor: ActorIndex, slot: number): Mark | undefined {
    for (const mark of this.#marks.get(actor) ?? []) {
      const { slots } = mark;
      if (slot === EVERY_SLOT || slots[bisect(slots.length, i => slots[i]! >= slot)] === slot) return mark;
    }
    return undefined;
  }

  /**
   * Whether this process has all that still exists of its node's earlier ones. With `durability: sync` it does not
   * rebuild after a crash, although its predecessor's last writes may have reached only the disks of other owners.
   */
  get isHeir(): boolean {
    return this.#keyspace.policy.durability !== 'sync' || this.lowestMark > NO_STAMP;
  }

  /** The lowest mark of the other owners. */
  get lowestMark(): Stamp {
    return Math.min(...this.#owners.values().map(({ mark }) => mark?.stamp ?? NO_STAMP));
  }

  /** Whether this replica has all of the entry's records in the slot that still exist. */
  hasSurvivorsOf({ kind, actor, stamp }: VectorEntry, slot: number): boolean {
    const { actors, processes, here } = this.#context;
    if (stamp <= this.floor) return true;
    // A later process of a node has what is left of its predecessors' records. The rounds tell of losses.
    const node = nodeOfActor(actors.nameOf(actor));
    if (node === here.name) return this.lowestMark > NO_STAMP;
    const successor = processes.actorOf(node);
    const mark = successor === undefined ? undefined : this.#find(actors.intern(successor), slot);
    if (mark?.isHeir && stamp <= mark.stamp) return true;
    // A round that gives a floor follows all handoffs, so after those of this epoch only owners can have more.
    if (kind === 'flush' || slot === EVERY_SLOT || this.#lowestFloor === NO_STAMP) return false;
    return !this.#keyspace.placement.writersOf(slot).some(({ name }) => name === node);
  }

  /**
   * The connected owners from which a round may still bring the entry's records: its own node, or else those that have
   * not been merged since the records were in flight.
   */
  sourcesOf({ actor, stamp }: VectorEntry, slot: number): readonly Peer[] {
    const { placement } = this.#keyspace;
    const sources = (slot === EVERY_SLOT ? [...this.#owners.keys()] : placement.replicasOf(slot)).filter(peer => {
      const mark = this.#owners.get(peer)?.mark;
      const isMerged = mark !== undefined && this.markOf(mark.actor, slot) > stamp + IN_FLIGHT;
      return !peer.isSelf && peer.isConnected && !peer.rebuilding && !isMerged;
    });
    const own = sources.find(({ name }) => name === nodeOfActor(this.#context.actors.nameOf(actor)));
    return own === undefined ? sources : [own];
  }

  /** The floor that the rounds of this epoch give. */
  get #lowestFloor(): Stamp {
    return Math.min(...this.#owners.values().map(({ floor }) => floor));
  }

  /** The lowest floor of all owners, as far as they have reported. Infinite if there is no other. */
  get commonFloor(): Stamp {
    return Math.min(this.#lowestFloor, ...this.#owners.values().map(({ report }) => report?.floor ?? NO_STAMP));
  }

  /** The peer, or by default every other owner, has all that this replica has up to this timestamp. */
  sharedUpTo(peer?: Peer): Stamp {
    if (this.#owners.size === 0) return Number.POSITIVE_INFINITY;
    const ofPeer = peer === undefined ? NO_STAMP : this.#markAt(this.#owners.get(peer)?.report);
    return Math.max(this.#shared, ofPeer, IN_FLIGHT) - IN_FLIGHT;
  }

  #markAt(report: MarkReport | undefined): Stamp {
    return report?.merged?.actor === this.#context.self ? report.merged.stamp : NO_STAMP;
  }

  /** Whether `sharedUpTo` may pass this timestamp although its write arrives only now. */
  isLate(stamp: Stamp): boolean {
    return stamp <= this.#reported - IN_FLIGHT;
  }

  /** Whether the node of this process has lost its data, or has been removed with it, soon after this timestamp. */
  mayBeLost({ actor, stamp }: Dot): boolean {
    const name = nodeOfActor(this.#context.actors.nameOf(actor));
    return this.#allLosses().some(({ node, from, to }) => node === name && from < stamp && stamp <= to);
  }

  /** The floor that a round establishes if it opens now. A former owner's records would escape the rounds. */
  nextFloor(): Stamp {
    const { clock } = this.#context;
    const isKnown = this.#hasOnlyOwners && clock.cannotTimestampReason === undefined;
    return isKnown ? stampAt(clock.wallMs() - DRIFTS_OF_MARGIN * clock.maxDriftMs) : NO_STAMP;
  }

  get #hasOnlyOwners(): boolean {
    return this.#context.isSettled && this.#keyspace.mayHaveUnownedRecords.isEmpty;
  }

  /** For the response to a peer that opens a round. */
  reportTo(peer: Peer): MarkReport {
    const { self, stamps } = this.#context;
    this.#reported = stamps.last;
    const mark = { actor: self, stamp: this.#reported };
    const { floor, isHeir } = this;
    return { mark, merged: this.#owners.get(peer)?.mark, floor, losses: this.#allLosses(), isHeir };
  }

  received(from: Peer, report: MarkReport): void {
    const owner = this.#owners.get(from);
    if (owner !== undefined) owner.report = report;
    const marks = this.#owners.values().map(({ report }) => this.#markAt(report));
    if (owner !== undefined && this.#hasOnlyOwners) this.#shared = Math.max(this.#shared, Math.min(...marks));
  }

  /** This replica has merged all that a complete peer held of these slots. */
  merged(peer: Peer, slots: Uint16Array, { epoch, floor, report }: MergedRound): void {
    const owner = this.#owners.get(peer);
    if (owner === undefined) return;
    if (report !== undefined) {
      const { actor, stamp } = report.mark;
      const earlier = this.#marks.get(actor)?.filter(mark => mark.slots !== slots) ?? [];
      this.#marks.delete(actor);
      this.#marks.set(actor, [{ stamp, slots, isHeir: report.isHeir }, ...earlier.slice(0, 2)]);
      if (this.#marks.size > this.#owners.size + MAX_ENDED) this.#marks.delete(this.#marks.keys().next().value!);
      owner.mark = report.mark;
      for (const loss of report.losses) this.#addLoss(loss);
    }
    if (epoch === this.#context.epoch) owner.floor = floor;
    this.floor = Math.max(this.floor, this.#lowestFloor);
  }

  ringChanged(): void {
    const { placement } = this.#keyspace;
    if (this.#owners.size === 0) this.#shared = this.#context.stamps.last;
    for (const { name } of placement.lost) this.#addLoss(this.#lossOf(name, this.floor));
    if (placement.gainedSlots.length > 0) this.floor = NO_STAMP;
    this.#setOwners();
  }

  #setOwners(): void {
    const before = new Map(this.#owners);
    this.#owners.clear();
    for (const peer of this.#keyspace.placement.sharedSlots().keys())
      this.#owners.set(peer, { ...before.get(peer), floor: NO_STAMP });
  }

  /** This node's own loss begins after what the other owners have. That stands still until it has rebuilt its slots. */
  #allLosses(): readonly Loss[] {
    const { hasLostData, rebuild } = this.#keyspace;
    if (!hasLostData || this.#hasRecordedOwnLoss) return this.#losses;
    const kept = [...this.#owners.values()].map(({ report }) =>
      Math.max(report?.floor ?? NO_STAMP, report?.merged?.stamp ?? NO_STAMP),
    );
    const own = this.#lossOf(this.#context.here.name, kept.length === 0 ? NO_STAMP : Math.min(...kept));
    if (rebuild.slotsLeft > 0) return [...this.#losses, own];
    this.#hasRecordedOwnLoss = true;
    this.#addLoss(own);
    return this.#losses;
  }

  #lossOf(node: string, from: Stamp): Loss {
    const { clock, stamps } = this.#context;
    return { node, from, to: Math.max(stamps.last, stampAt(clock.wallMs() + DRIFTS_OF_MARGIN * clock.maxDriftMs)) };
  }

  #addLoss(loss: Loss): void {
    const overlapping = this.#losses.filter(
      ({ node, from, to }) => node === loss.node && from <= loss.to && loss.from <= to,
    );
    const from = Math.min(loss.from, ...overlapping.map(each => each.from));
    const to = Math.max(loss.to, ...overlapping.map(each => each.to));
    const others = this.#losses.filter(each => !overlapping.includes(each));
    this.#losses = [...others, { node: loss.node, from, to }].sort((a, b) => a.to - b.to).slice(-MAX_ENDED);
  }
}
