import type { NamedActor } from '../../cluster/bootstrap/bootstrap-messages.ts';
import type { MemberState } from '../../cluster/failure-detector/member.ts';
import { maxRoundTripMs } from '../../cluster/peers/peer.ts';
import { TopologyAgent } from '../../cluster/ring-changes/agent.ts';
import type { TopologyCommand } from '../../cluster/ring-changes/commands.ts';
import type { TopologyMessage } from '../../cluster/ring-changes/messages.ts';
import type { GroupDisk } from '../../cluster/ring-changes/placement-group.ts';
import type { RequestDone } from '../../cluster/ring-changes/requests.ts';
import { TransferEta } from '../../cluster/ring-changes/transfer-eta.ts';
import { clusterMember } from '../../cluster/topology/cluster.ts';
import type { ProcessFacts } from '../../cluster/topology/group-members.ts';
import {
  type RegionLimit,
  regionLimitOf,
  replicaLimitOf,
  stricterLimit,
  usesRegions,
} from '../../cluster/topology/region-rules.ts';
import {
  allMembers,
  isMember,
  isOwner,
  isSameMember,
  regionConflictOf,
  STALE,
  type Topology,
  targetOf,
} from '../../cluster/topology/topology.ts';
import type { ServerMoves, ServerNode } from '../../commands/ports/cluster.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import type { Random } from '../../lib/ports/random.ts';
import { inRegion, regionOf, regionsOf } from '../../lib/region.ts';
import type { Steps } from '../../lib/steps.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { TombstoneHorizon } from './tombstone-horizon.ts';
import { UnreachableMembers } from './unreachable-members.ts';

export interface RingChangesPorts {
  readonly random: Random;
  readonly log: Log;
  /** Where this node stores its part of the placement group's log. Undefined if it has no disk. */
  readonly groupDisk?: GroupDisk | undefined;
  /** See `NodeOptions`. */
  readonly tombstoneHorizonMs: number;
  readonly keyspaces: readonly KeyspacePolicy[];
  /** Stops this process. @param isDataStale whether the next process must set the store aside. */
  halt(reason: string, isDataStale: boolean): void;
  send(to: NodeName, message: TopologyMessage): boolean;
  readonly processes: ProcessFacts;
  /** As in `Outbox`. */
  commonVersion(name: NodeName): number | undefined;
  /** What SWIM knows about the member. */
  memberOf(name: NodeName): MemberState | undefined;
  /** This node's current identity. */
  identity(): PeerIdentity;
  /** Called when the cluster learns of a topology and starts preparing for it. */
  learned(topology: Topology): void;
  /** Called when the cluster has adopted a topology. */
  adopted(topology: Topology): void;
  monotonicMs(): number;
}

/**
 * Limits on preparing an epoch in one event-loop iteration, since clients wait meanwhile: the number of steps, and the
 * milliseconds after which no new step starts.
 */
const MAX_STEPS = 16;
const MAX_STEPS_MS = 2;

/** The limit on pending join requests, and on remembered rejections. */
const MAX_JOIN_REQUESTS = 32;

/** How long the reply to a committed removal of regions waits for this node to adopt it, in monotonic ms. */
const ADOPTION_TIMEOUT_MS = 5_000;

/** A removal that is committed, but not adopted yet. */
interface RegionRemoval {
  readonly regions: readonly string[];
  readonly done: RequestDone;
  readonly untilMs: number;
}

/**
 * This node's part in ring changes: it proposes joins and removals to the placement group, and advances the cluster
 * from epoch to epoch.
 */
export class RingChanges {
  readonly agent: TopologyAgent;
  readonly #self: PeerIdentity;
  readonly #cluster: Cluster;
  readonly #ports: RingChangesPorts;
  readonly #joinRequests = new Set<NodeName>();
  /** Why join requests were rejected, by requesting actor. Oldest first. */
  readonly #rejections = new Map<string, string>();
  readonly #regionRemovals = new Set<RegionRemoval>();
  readonly #pace = new TransferEta();
  readonly #horizon: TombstoneHorizon;
  readonly #unreachable = new UnreachableMembers(
    peer => this.#cluster.isLinkedBothWays(peer),
    ({ name }) => this.#ports.memberOf(name)?.status === 'unknown',
  );
  /** The epoch being prepared. Once `steps` is undefined, it is ready and the node waits to adopt it. */
  #preparing: { readonly topology: Topology; steps: Steps<void> | undefined } | undefined;
  #hasLeft = false;
  #hasLoggedSplit = false;
  #droppedBecause: string | undefined;
  /** True if this process started while its name was already being removed, and was not itself asked to leave. */
  #wantsToStay: boolean;
  /** Whether a request to correct this node's entry in the member list is pending. */
  #isCorrecting = false;
  /**
   * The last topology in which this node's entry was correct or absent. The settings are immutable, so it needs no
   * recheck.
   */
  #checkedTopology: Topology | undefined;

  constructor(self: PeerIdentity, topology: Topology, cluster: Cluster, ports: RingChangesPorts) {
    this.#self = self;
    this.#cluster = cluster;
    this.#ports = ports;
    this.agent = new TopologyAgent(self.actor, topology, {
      random: ports.random,
      groupDisk: ports.groupDisk,
      leaderRegion: ports.keyspaces.find(({ leaderRegion }) => leaderRegion !== undefined)?.leaderRegion,
      send: (to, message) => ports.send(to, message),
      actorOf: name => ports.processes.actorOf(name),
      commonVersion: name => ports.commonVersion(name),
      isGone: actor => ports.processes.isGone(actor),
      receivers: () => cluster.receivers(),
      mayEnd: adopted => cluster.mayEnd(adopted),
      progress: () => ({ name: self.name, ...cluster.progress() }),
      learned: topology => this.#onLearned(topology),
      adopted: topology => this.#onAdopted(topology),
      roundTripMs: () => maxRoundTripMs(cluster.peers),
      ignored: topology => this.#logSplit(topology),
      monotonicMs: () => ports.monotonicMs(),
    });
    this.#horizon = new TombstoneHorizon(ports.tombstoneHorizonMs, cluster, {
      log: ports.log,
      forget: (name, done) => this.forget(name, done),
    });
    this.#wantsToStay = ['leaving', 'departing'].includes(this.ringStatusOf(self.name));
  }

  /** Whether this node was a member and no longer is. Read on every operation. */
  get hasLeft(): boolean {
    return this.#hasLeft;
  }

  /**
   * Why this process must exit after its removal from the ring. Undefined if it was asked to leave and has handed off
   * its data.
   */
  get droppedBecause(): string | undefined {
    return this.#droppedBecause;
  }

  /** Bootstraps the placement group and the strong keyspaces' Raft groups, where this process is an initial voter. */
  bootstrapGroups(bootstrapMembers: readonly NamedActor[]): void {
    const members = new Map(this.agent.topology.members.map(member => [member.name, member]));
    const candidates = bootstrapMembers.map(([name, actor]) => {
      const { region, zone = '' } = members.get(name) ?? {};
      return { name, id: actor, ...inRegion(region), zone };
    });
    this.agent.bootstrapGroup(candidates);
    for (const engine of this.#cluster.engines) engine.membership.bootstrapped?.(candidates);
  }

  /** The node's ring status in the current epoch. */
  ringStatusOf(name: NodeName): ServerNode['ring'] {
    const { members, change, departing } = this.agent.topology;
    const has = (list: readonly { readonly name: NodeName }[]) => list.some(member => member.name === name);
    if (has(departing)) return 'departing';
    if (!has(members)) return change !== undefined && has(change.members) ? 'joining' : 'none';
    return change === undefined || has(change.members) ? 'member' : 'leaving';
  }

  /**
   * The data that the member still has to move, as last reported by the leader of the placement group. Undefined if it
   * has none.
   */
  movesOf(name: NodeName): ServerMoves | undefined {
    const progress = this.agent.progress.find(each => each.name === name);
    if (progress === undefined) return undefined;
    const { left, all, leftovers, bytes } = progress;
    const secondsLeft = this.#pace.secondsLeft(name, left, this.#ports.monotonicMs());
    return { slotsToMerge: left, slotsOfAll: all, slotsToHandOver: leftovers, bytes, secondsLeft };
  }

  /** Call this every few tens of milliseconds. Continues preparing the next epoch, and adopts it once it can. */
  prepareNext(): void {
    if (this.#preparing === undefined) return;
    if (this.#preparing.steps === undefined) this.agent.tryAdopt();
    else this.#runSteps(MAX_STEPS);
  }

  /** Call this every 100 ms. */
  tick(): void {
    this.agent.tick();
    this.#pace.record(this.agent.topology.epoch, this.agent.progress, this.#ports.monotonicMs());
    this.#unreachable.tick(this.#cluster.peers, this.#ports.monotonicMs());
    if (!this.#hasLeft) this.#horizon.tick(this.#ports.monotonicMs());
    this.#correctOwnEntry();
    this.#finishRegionRemovals();
  }

  /**
   * Removes a member from the ring after it has handed off its data. Calls `done` when the change is committed, not
   * when it completes.
   */
  leave(name: NodeName, done: RequestDone): void {
    if (name === this.#self.name) this.#wantsToStay = false;
    this.#request({ type: 'leave', name, epoch: this.agent.topology.epoch }, done);
  }

  /** Removes a permanently lost member. */
  forget(name: NodeName, done: RequestDone): void {
    if (this.#ports.processes.actorOf(name) !== undefined)
      return done(`${name} is alive: let it leave, or stop it first`);
    this.#request({ type: 'forget', name, epoch: this.agent.topology.epoch }, done);
  }

  /**
   * Removes all members of permanently lost regions. Calls `done` when this node has adopted the removal, so that the
   * operator's next command sees it.
   *
   * @param isForced see `ForcedRemoval`.
   */
  forgetRegions(regions: readonly string[], isForced: boolean, done: RequestDone): void {
    if (this.#hasLeft) return done('this node has left the cluster');
    this.agent.forgetRegions(regions, isForced, error => {
      if (error !== undefined) return done(error);
      const fields = { regions, isForced };
      this.#ports.log.warn('a client has forgotten a region: the writes that it had not sent are lost', fields);
      this.#regionRemovals.add({ regions, done, untilMs: this.#ports.monotonicMs() + ADOPTION_TIMEOUT_MS });
    });
  }

  /** See `TopologyAgent.bootstrapNewGroup`. */
  bootstrapPlacementGroup(isForced: boolean, done: RequestDone): void {
    if (this.#hasLeft) return done('this node has left the cluster');
    this.agent.bootstrapNewGroup(isForced, error => {
      if (error === undefined) this.#ports.log.warn('a client has bootstrapped a new placement group', { isForced });
      done(error);
    });
  }

  #finishRegionRemovals(): void {
    for (const removal of this.#regionRemovals) {
      const isAdopted = !targetOf(this.agent.topology).some(member => removal.regions.includes(regionOf(member)));
      if (!isAdopted && this.#ports.monotonicMs() < removal.untilMs) continue;
      this.#regionRemovals.delete(removal);
      removal.done(undefined);
    }
  }

  #logSplit({ forced }: Topology): void {
    if (this.#hasLoggedSplit) return;
    this.#hasLoggedSplit = true;
    this.#ports.log.error(
      'two parts of the cluster have forgotten each other, and both are running: stop the nodes of one, and let them join with an empty data-dir',
      { otherPart: forced!.by },
    );
  }

  #request(command: TopologyCommand, done: RequestDone): void {
    if (this.#hasLeft) done('this node has left the cluster');
    else this.agent.request(command, done);
  }

  /**
   * Proposes the node's join to the placement group.
   *
   * @returns the reason for rejection, if known. The placement group's decision is returned when the node retries.
   */
  requestJoin(peer: PeerIdentity, replaces: NodeName | undefined, limit: RegionLimit): string | undefined {
    const { name, actor } = peer;
    const reason = this.#rejections.get(actor);
    this.#rejections.delete(actor);
    if (replaces !== undefined && this.#ports.processes.actorOf(replaces) !== undefined)
      return `${replaces} is alive, so ${name} cannot replace it`;
    if (reason === undefined && !this.#joinRequests.has(name) && this.#joinRequests.size < MAX_JOIN_REQUESTS) {
      this.#joinRequests.add(name);
      this.agent.request(this.#joinOf(peer, replaces, limit), error => {
        this.#joinRequests.delete(name);
        if (error !== undefined && error !== STALE) this.#recordRejection(actor, error);
      });
    }
    return reason;
  }

  /** At the limit, the oldest rejection is evicted: its process may never retry. */
  #recordRejection(actor: string, reason: string): void {
    const [oldest] = this.#rejections.keys();
    if (this.#rejections.size >= MAX_JOIN_REQUESTS) this.#rejections.delete(oldest!);
    this.#rejections.set(actor, reason);
  }

  #joinOf(peer: PeerIdentity, replaces: NodeName | undefined, limit: RegionLimit): TopologyCommand {
    const regionLimit = limit && stricterLimit(limit, regionLimitOf(this.#ports.keyspaces));
    return { type: 'join', member: clusterMember(peer), replaces, epoch: this.agent.topology.epoch, regionLimit };
  }

  /** A node that has left adopts no later epoch: another process with its name may be a member by then. */
  #onLearned(topology: Topology): void {
    if (this.#preparing !== undefined || this.#hasLeft) return;
    if (this.#hasRejoined(topology))
      return this.#ports.halt(
        'it was removed from the ring while it was unreachable, and another node has joined with its name',
        true,
      );
    // Members may disagree on their keyspaces, so the placement group can admit a region that this node cannot place.
    const conflict = regionConflictOf(topology, this.#self, replicaLimitOf(this.#ports.keyspaces));
    if (conflict !== undefined) return this.#ports.halt(conflict, false);
    this.#preparing = { topology, steps: this.#cluster.prepare(topology) };
    this.#ports.learned(topology);
    // If the ring is unchanged, this completes the preparation.
    this.#runSteps(1);
  }

  /**
   * Whether this node has missed its removal, and a later join under its name. The nodes of a forgotten region confirm
   * each other's membership until they hear from the cluster, while their replacements may already have joined.
   */
  #hasRejoined(next: Topology): boolean {
    const { topology } = this.#cluster;
    const [own, later] = [topology, next].map(each => allMembers(each).find(({ name }) => name === this.#self.name));
    if (own === undefined || later === undefined || next.epoch === topology.epoch + 1) return false;
    return own.joinedAt !== later.joinedAt && usesRegions([...allMembers(topology), later]);
  }

  #runSteps(maxSteps: number): void {
    const { topology, steps } = this.#preparing!;
    const endMs = this.#ports.monotonicMs() + MAX_STEPS_MS;
    for (let left = maxSteps; left > 0; left--) {
      if (steps!.next().done === true) {
        this.#preparing!.steps = undefined;
        return this.agent.ready(topology);
      }
      if (this.#ports.monotonicMs() >= endMs) return;
    }
  }

  #onAdopted(topology: Topology): void {
    const { name } = this.#self;
    this.#hasLeft = !isMember(topology, name);
    if (this.#hasLeft) this.#droppedBecause = this.#dropReason(topology);
    if (this.#droppedBecause !== undefined) this.#logLostChanges();
    this.#cluster.adopt(topology);
    for (const peer of this.#cluster.peers) {
      const member = this.#ports.memberOf(peer.name);
      if (!peer.isSelf && member !== undefined) peer.updateStatus(member);
    }
    this.#ports.adopted(topology);
    this.#logEpoch(topology);
    this.#preparing = undefined;
    const { latest } = this.agent;
    if (latest !== topology) this.#onLearned(latest);
  }

  /** Reads the cluster's topology, which is still the one before the removal. */
  #dropReason(next: Topology): string | undefined {
    const hasHandedOver = this.#cluster.topology.departing.some(({ name }) => name === this.#self.name);
    if (!hasHandedOver && !isOwner(this.#cluster.topology, this.#self.name))
      return 'its join was cancelled: restart it to join again';
    const region = regionOf(this.#self);
    if (!hasHandedOver && !regionsOf(allMembers(next)).includes(region))
      return `its region, ${region}, was removed from the cluster while it was unreachable: restart it to rejoin without its data`;
    if (!hasHandedOver) return 'it was removed from the ring while it was unreachable: restart it to rejoin';
    return this.#wantsToStay ? 'it was started while it was leaving the cluster: restart it to rejoin' : undefined;
  }

  /**
   * The pending hints are the changes that this node failed to replicate. They exist until the cluster adopts the
   * removal.
   */
  #logLostChanges(): void {
    const changes = this.#cluster.gauges().hintsPending;
    if (changes === 0) return;
    this.#ports.log.error(
      'the cluster lacks the changes that this node could not replicate before its removal: with a data-dir they remain in the store that the next start sets aside',
      { changes },
    );
  }

  #logEpoch({ epoch, members, change, departing }: Topology): void {
    const names = (list: readonly { readonly name: NodeName }[]) => list.map(({ name }) => name);
    this.#ports.log.info('the ring is at a new epoch', {
      epoch,
      members: names(members),
      ...(change && { phase: change.phase, nextMembers: names(change.members) }),
      ...(departing.length > 0 && { departing: names(departing) }),
    });
    if (this.hasLeft) this.#ports.log.warn('this node has left the cluster', { epoch });
  }

  /** Corrects this node's entry in the member list if its settings have changed since its last start. */
  #correctOwnEntry(): void {
    const { latest } = this.agent;
    if (this.#isCorrecting || latest === this.#checkedTopology) return;
    const own = clusterMember(this.#ports.identity());
    const entry = targetOf(latest).find(({ name }) => name === own.name);
    if (entry === undefined || isSameMember(entry, { ...own, place: entry.place })) {
      this.#checkedTopology = latest;
      return;
    }
    this.#isCorrecting = true;
    this.agent.request(this.#joinOf(this.#ports.identity(), undefined, regionLimitOf(this.#ports.keyspaces)), () => {
      this.#isCorrecting = false;
    });
  }
}
