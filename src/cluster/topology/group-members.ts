import { nodeOfActor } from '../../lib/identifier.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { inRegion, regionOf, regionsOf } from '../../lib/region.ts';
import type { Configuration, MemberId } from '../../raft/configuration.ts';
import { regionQuotas } from '../../raft/host/region-quotas.ts';
import { type VoterCandidate, type VoterPool, type VoterRegions, votersWanted } from '../../raft/host/voters.ts';
import { allMembers, isMember, type Topology, targetOf } from './topology.ts';

/** What a process reports about its Raft member. */
interface MemberReport {
  readonly actor: string;
  readonly member: MemberId;
  readonly keepsLog: boolean;
  /** The node's `leader-region`, if it has one. */
  readonly leaderRegion?: string | undefined;
}

export interface ProcessFacts {
  /** The actor of the node's current process, if it is alive. */
  actorOf(name: NodeName): string | undefined;
  /** Whether SWIM considers the process dead or restarted. */
  isGone(actor: string): boolean;
}

/**
 * Maps nodes to the member ids of a Raft group, from their reports to the leader. After a restart only the new process
 * knows its id: the old one if it found the log on its disk, and a new one otherwise.
 */
export class GroupMembers {
  readonly #facts: ProcessFacts;
  readonly #keepsLog: boolean;
  readonly #reports = new Map<NodeName, MemberReport>();
  /** The processes that have had their immediate first poll. */
  readonly #polled = new Map<NodeName, string>();

  /** @param keepsLog whether this node persists its own log. */
  constructor(facts: ProcessFacts, keepsLog: boolean) {
    this.#facts = facts;
    this.#keepsLog = keepsLog;
  }

  /** Ignores late reports from earlier processes. */
  reported(name: NodeName, report: MemberReport): void {
    if (report.actor === this.#facts.actorOf(name)) this.#reports.set(name, report);
  }

  /** The live nodes whose processes have not reported yet. Returns each process only once. */
  takeUnreported(topology: Topology): NodeName[] {
    const names = allMembers(topology).map(({ name }) => name);
    const here = new Set(names);
    for (const known of [this.#reports, this.#polled])
      for (const name of known.keys()) if (!here.has(name)) known.delete(name);
    return names.filter(name => {
      const actor = this.#facts.actorOf(name);
      if (actor === undefined || this.#hasReported(name, actor) || this.#polled.get(name) === actor) return false;
      this.#polled.set(name, actor);
      return true;
    });
  }

  /**
   * The candidates for voting. Leaving nodes are excluded, and so are joining ones, whose join may be aborted and the
   * node switched off at once.
   *
   * @param wantedOf the number of voters for a cluster of the given size.
   */
  voterPool(topology: Topology, configuration: Configuration, wantedOf = votersWanted): VoterPool {
    const staying = stayingMembers(topology);
    // Joining nodes do not count yet: a cluster of two that is waiting for a third would get two voters, and could
    // lose neither. Leaving nodes count until they have left, so that the group tolerates as many failures as before.
    const count = wantedOf(topology.members.length);
    const { wanted, byRegion } = regionQuotas(staying, count, this.leaderRegion(topology));
    return {
      wanted,
      living: staying.flatMap(({ name, region, zone }): VoterCandidate[] =>
        this.#idsOf(name, configuration).map(id => ({ name, ...inRegion(region), zone, id })),
      ),
      isGone: id => !isMember(topology, nodeOfActor(id)) || this.isGone(id),
      regions: byRegion && this.#voterRegions(topology, byRegion),
    };
  }

  #voterRegions(topology: Topology, quotas: ReadonlyMap<string, number>): VoterRegions {
    const regions = new Map(allMembers(topology).map(member => [member.name, regionOf(member)]));
    const isKnown = (name: NodeName): boolean => this.#reports.has(name) || this.#facts.actorOf(name) === undefined;
    return {
      quotas,
      areFinal: topology.members.every(({ name }) => isKnown(name)),
      regionOf: id => regions.get(nodeOfActor(id)) ?? '',
    };
  }

  /** The distinct values of `leader-region` that the members have reported, sorted. */
  reportedLeaderRegions(): readonly string[] {
    return [...new Set([...this.#reports.values()].flatMap(({ leaderRegion }) => leaderRegion ?? []))].sort();
  }

  /**
   * The region that should have the leader and the most voters. It is undefined unless all members that name a region
   * name the same, existing one. So every leader comes to the same result, and none undoes the work of the last.
   */
  leaderRegion(topology: Topology): string | undefined {
    const [region, other] = this.reportedLeaderRegions();
    return region !== undefined && other === undefined && regionsOf(topology.members).includes(region)
      ? region
      : undefined;
  }

  /** A live process that has not reported is assumed to be its node's existing member, if there is one. */
  #idsOf(name: NodeName, configuration: Configuration): readonly MemberId[] {
    const actor = this.#facts.actorOf(name);
    if (actor === undefined) return [];
    if (this.#hasReported(name, actor)) return [this.#reports.get(name)!.member];
    return configuration.members().filter(id => nodeOfActor(id) === name && !this.isGone(id));
  }

  /** The live process that is known to have this member's log, because it has reported so or has created the log. */
  hostOf(id: MemberId): string | undefined {
    const name = nodeOfActor(id);
    const actor = this.#facts.actorOf(name);
    const member = actor !== undefined && this.#hasReported(name, actor) ? this.#reports.get(name)!.member : actor;
    return member === id ? actor : undefined;
  }

  #hasReported(name: NodeName, actor: string): boolean {
    return this.#reports.get(name)?.actor === actor;
  }

  /** Whether the node persists its log. Without a report, it is assumed to if this node does. */
  keepsLog(name: NodeName): boolean {
    return this.#reports.get(name)?.keepsLog ?? this.#keepsLog;
  }

  /** Whether the member can never return. A node that is down may come back with its log, unless that was in memory. */
  isGone(id: MemberId): boolean {
    const name = nodeOfActor(id);
    const report = this.#reports.get(name);
    const actor = this.#facts.actorOf(name);
    if (actor !== undefined && report?.member !== id) return this.#hasReported(name, actor);
    return !this.keepsLog(name) && this.#facts.isGone(processOf(id));
  }
}

/** The members that are neither joining nor leaving. */
export function stayingMembers(topology: Topology): Topology['members'] {
  const stay = new Set(targetOf(topology).map(({ name }) => name));
  return topology.members.filter(({ name }) => stay.has(name));
}

/** The actor of the process that created the member's log. */
export function processOf(member: MemberId): string {
  return member.split('~', 1)[0]!;
}
