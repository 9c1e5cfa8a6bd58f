import { assert } from '../../lib/assert.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { regionOf, regionsOf } from '../../lib/region.ts';
import { allMembers, isOwner, type Topology, targetOf } from '../topology/topology.ts';
import { applyCommand } from './commands.ts';
import type { TopologyMessage } from './messages.ts';
import type { RequestDone } from './requests.ts';

/** More epochs than a cut-off placement group commits. */
const EPOCH_GAP = 100_000;
/** Epochs have 32 bits, and half of them are left for ordinary steps. */
const MAX_FORCED_EPOCH = 2 ** 31;

/** Monotonic milliseconds. */
const SURVEY_INTERVAL_MS = 1_000;
const SURVEY_TIMEOUT_MS = 5_000;

export interface ForcedRemovalPorts {
  latest(): Topology;
  isAlive(name: NodeName): boolean;
  /** The leader of the placement group, if it has polled this node lately. */
  leader(): NodeName | undefined;
  send(to: NodeName, message: TopologyMessage): void;
  /** Bootstraps a new placement group from this topology, with this node as its only voter. */
  rebootstrap(topology: Topology): void;
}

interface Survey {
  readonly id: number;
  readonly regions: readonly string[];
  readonly done: RequestDone;
  readonly untilMs: number;
  sendAtMs: number;
  /** The latest epoch of each member that has agreed. */
  readonly agreed: Map<NodeName, number>;
}

/**
 * Replaces a placement group that has lost its majority, and removes the regions, if any, that were lost with it. One
 * member surveys all other live ones, to make sure that none reaches those regions or a leader, and none knows a later
 * epoch. It then applies the removal itself, and bootstraps a new group from the result. That topology has `forced`
 * set, and each node that learns it deletes its log of the old group.
 *
 * **If the missing voters were only cut off**, the old group may go on committing. So the forced epoch is `EPOCH_GAP` ahead:
 * the survivors ignore the old group's epochs as past ones, and its members adopt the new topology when they hear of
 * it, and exit if it removes them. The exception is an old group that has removed the survivors in turn
 * (`isFromRemovedMember`). The two sides then ignore each other.
 *
 * **If several members force a recovery at once**, each skips a different multiple of the gap. So no two groups share an
 * epoch (invariant 9), and the highest replaces the others.
 */
export class ForcedRemoval {
  readonly #self: NodeName;
  readonly #ports: ForcedRemovalPorts;
  #survey: Survey | undefined;
  #lastId = 0;

  constructor(self: NodeName, ports: ForcedRemovalPorts) {
    this.#self = self;
    this.#ports = ports;
  }

  /** @param done is called once. */
  begin(regions: readonly string[], done: RequestDone, nowMs: number): void {
    if (this.#survey !== undefined) return done('this node is already replacing the placement group');
    const untilMs = nowMs + SURVEY_TIMEOUT_MS;
    this.#survey = { id: ++this.#lastId, regions, done, untilMs, sendAtMs: nowMs, agreed: new Map() };
  }

  /** Call this every 100 ms. */
  tick(nowMs: number): void {
    const survey = this.#survey;
    if (survey === undefined) return;
    const { id, regions, agreed } = survey;
    const latest = this.#ports.latest();
    const objection = this.#objectionTo(regions) ?? this.#otherRegionAway(regions);
    if (objection !== undefined) return this.#end(objection);
    const awaited = allMembers(latest)
      .map(({ name }) => name)
      .filter(name => name !== this.#self && this.#ports.isAlive(name) && agreed.get(name) !== latest.epoch);
    if (awaited.length === 0) return this.#end(this.#force(latest, regions));
    if (nowMs >= survey.untilMs)
      return this.#end(`${awaited.join(', ')} did not confirm the epoch in time: run the command again`);
    if (nowMs < survey.sendAtMs) return;
    survey.sendAtMs = nowMs + SURVEY_INTERVAL_MS;
    for (const name of awaited) this.#ports.send(name, { type: 'survey', id, regions });
  }

  onSurvey(from: NodeName, { id, regions }: TopologyMessage & { type: 'survey' }): void {
    const { epoch } = this.#ports.latest();
    this.#ports.send(from, { type: 'surveyed', id, epoch, objection: this.#objectionTo(regions) });
  }

  onSurveyed(from: NodeName, { id, epoch, objection }: TopologyMessage & { type: 'surveyed' }): void {
    if (id !== this.#survey?.id) return;
    if (objection === undefined) this.#survey.agreed.set(from, epoch);
    else this.#end(objection);
  }

  #objectionTo(regions: readonly string[]): string | undefined {
    const leader = this.#ports.leader();
    if (leader !== undefined) return `the placement group has a leader: run the command on ${leader}`;
    return liveMemberIn(this.#ports.latest(), regions, name => this.#ports.isAlive(name));
  }

  /** A region that is cut off but stays a member might have gone on with the old group. */
  #otherRegionAway(regions: readonly string[]): string | undefined {
    const others = allMembers(this.#ports.latest()).filter(member => !regions.includes(regionOf(member)));
    const live = regionsOf(others.filter(({ name }) => this.#ports.isAlive(name)));
    const away = regionsOf(others).find(region => !live.includes(region));
    if (away === undefined) return undefined;
    return regions.length === 0
      ? `region ${away} cannot be reached: bring it back, or run COTERIE REGION FORGET ${away} FORCE`
      : `region ${away} cannot be reached either: bring it back, or name it in the same command`;
  }

  /** @returns the reason if the removal is impossible. */
  #force(latest: Topology, regions: readonly string[]): string | undefined {
    const { topology, error } = applyCommand(latest, { type: 'forget-regions', regions, epoch: latest.epoch });
    if (error !== undefined) return error;
    const staying = targetOf(topology).filter(({ name }) => isOwner(topology, name));
    const rank = staying.findIndex(({ name }) => name === this.#self);
    if (rank < 0) return 'this node is joining or leaving: run the command on another one';
    const epoch = latest.epoch + (rank + 1) * EPOCH_GAP;
    if (epoch > MAX_FORCED_EPOCH) return 'the cluster has run out of epochs: copy its data into a new one';
    const forced = { epoch, by: this.#self, joinedAt: staying[rank]!.joinedAt };
    this.#ports.rebootstrap({ ...topology, epoch, removedAt: epoch, forced });
    return undefined;
  }

  #end(error: string | undefined): void {
    assert(this.#survey !== undefined, 'Cannot end a survey: it has ended already');
    const { done } = this.#survey;
    this.#survey = undefined;
    done(error);
  }
}

/** The refusal to forget these regions, if one of their members is alive. */
export function liveMemberIn(
  topology: Topology,
  regions: readonly string[],
  isAlive: (name: NodeName) => boolean,
): string | undefined {
  const member = allMembers(topology).find(each => regions.includes(regionOf(each)) && isAlive(each.name));
  return (
    member && `${member.name} in region ${regionOf(member)} is alive: let the region's nodes leave, or stop them first`
  );
}

/** Whether `next` comes from a placement group that has replaced the one behind `known`. */
export function isOfNewGroup(next: Topology, known: Topology | undefined): boolean {
  return next.forced !== undefined && next.forced.epoch > (known?.epoch ?? 0);
}

/** Whether `next` was forced by a member that `known` has removed: each side of a partition has forgotten the other. */
export function isFromRemovedMember(next: Topology, known: Topology): boolean {
  if (!isOfNewGroup(next, known)) return false;
  const { by, joinedAt } = next.forced!;
  return joinedAt <= known.epoch && !targetOf(known).some(member => member.name === by && member.joinedAt === joinedAt);
}
