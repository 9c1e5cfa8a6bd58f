import { GroupMembers, stayingMembers } from '../../cluster/topology/group-members.ts';
import { allMembers, type Topology } from '../../cluster/topology/topology.ts';
import type { EngineHost } from '../../engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { regionOf, regionsOf } from '../../lib/region.ts';
import type { ConfigurationChange, MemberId } from '../../raft/configuration.ts';
import { nextStep, type VoterCandidate, type VoterPool, votersWanted } from '../../raft/host/voters.ts';
import { compareGenerations, FIRST_GENERATION } from '../machine/generation.ts';
import type { Group } from '../member/group.ts';
import { HANDOVER_MARGIN_BYTES } from '../member/member-space.ts';
import type { GroupStatus, MemberStatus, Poll, Report, StrongMessage, TransferRequest } from '../member/messages.ts';
import { scriptStatusOf } from '../member/script-status.ts';
import { Absences } from './absences.ts';
import { LeaderRegion } from './leader-region.ts';
import { plannedStep } from './planned-step.ts';
import { VoterDrain } from './voter-drain.ts';

const POLL_MS = 500;
const MAX_UNANSWERED_POLLS = 2;
/** A transfer that fails delays writes for an election timeout. So one on request leaves this long to the next. */
const REQUESTED_TRANSFER_MS = 2_000;

/**
 * The number of voters in a cluster of this size. An even number tolerates no more failures than the next lower one,
 * but two are better than one: every acknowledged write is then on both nodes.
 */
export function replicasWanted({ replicas }: KeyspacePolicy, members: number): number {
  const limit = replicas === 'all' ? members : Math.min(replicas, members);
  return limit === 2 ? 2 : votersWanted(limit);
}

/**
 * Membership changes: keeps as many voters as the keyspace has replicas. The leader polls all nodes for their member ids,
 * and changes one voter at a time. It adds a learner, promotes it, and only then removes the voter that it replaces. It
 * also moves the leadership into `leader-region`.
 *
 * With several shards, the shard map alone says which nodes vote (`Balancer`). Otherwise the leader chooses them.
 */
export class Voters {
  /** The version of this node's shard map, for polls. */
  mapVersion = 0;
  readonly #group: Group;
  readonly #policy: KeyspacePolicy;
  readonly #host: EngineHost;
  /** What the nodes have reported in `#term`. */
  #members: GroupMembers;
  /** The last term in which this node was the leader. */
  #term = 0;
  readonly #send: (to: NodeName, message: StrongMessage) => void;
  /** The voters that `transferLeadership` has sent `TimeoutNow`. */
  readonly #transferTargets = new Set<MemberId>();
  #absences: Absences;
  #leaderRegion = new LeaderRegion();
  /** The values of `leader-region` that this node has last warned of. */
  #warnedOf = '';
  #nextPollMs = 0;
  /** On the leader: the polls since each node's last report. */
  readonly #unanswered = new Map<NodeName, number>();
  /** The group's status according to the leader's last poll. */
  #polled: GroupStatus = { generation: FIRST_GENERATION, term: 0, isSettled: false, members: [] };
  /** On the leader: each member's applied index. */
  readonly #applied = new Map<MemberId, number>();
  /** The nodes that should vote, the leader first. Empty if any will do. */
  #planned: readonly NodeName[] = [];
  /**
   * Whether the planned leader takes over without a probation. That holds for one attempt after the plan has named it.
   * If it does not lead later on, it has failed.
   */
  #isHandoverDue = false;
  /** On the leader: the commit index at the last poll of all nodes. */
  #polledCommit = 0;
  /** On the leader: whether the members had to change at the last tick. */
  #hasStep = false;
  /** On the leader: each node's last report. */
  readonly #reports = new Map<NodeName, Report>();
  /** Until the next tick. */
  #transferRequest: TransferRequest | undefined;
  #nextRequestedTransferMs = 0;
  #drain: VoterDrain | undefined;
  /** Set while the leader is removing this node's member. */
  #draining: MemberId | undefined;

  constructor(
    group: Group,
    policy: KeyspacePolicy,
    host: EngineHost,
    send: (to: NodeName, message: StrongMessage) => void,
  ) {
    this.#group = group;
    this.#policy = policy;
    this.#host = host;
    this.#members = new GroupMembers(host.processes, group.isDurable);
    this.#absences = new Absences(host.processes, policy.replaceVoterAfterMs);
    this.#send = send;
  }

  /** The nodes of the voters, as far as this node knows; the leader first. */
  get nodes(): readonly NodeName[] {
    return this.status.members.filter(({ isVoter }) => isVoter).map(({ id }) => nodeOfActor(id));
  }

  /** The group's status: from the log on a member, and from the leader's last poll on other nodes. */
  get status(): GroupStatus & { readonly leader: MemberId | undefined } {
    const { leader, raft, id } = this.#group;
    const { generation } = this.#group.lifeCycle;
    // The committed configuration. The next leader may not have a later one.
    const configuration = raft?.log.configurations.at(raft.log.commit);
    const members = configuration?.members() ?? [];
    if (raft === undefined || members.length === 0) return { ...this.#polled, leader: this.#polled.members[0]?.id };
    const statusOf = (member: MemberId): MemberStatus => ({
      id: member,
      isVoter: configuration!.isVoter(member),
      applied: member === id ? raft.log.applied : this.appliedBy(member),
    });
    const leaderFirst = [...members].sort((a, b) => Number(b === leader) - Number(a === leader));
    const isSettled = !raft.log.configurations.hasUncommitted(raft.log.commit);
    return { generation, term: raft.term, isSettled, members: leaderFirst.map(statusOf), leader };
  }

  /** Another member's last applied entry, according to its report or the leader's poll. */
  appliedBy(member: MemberId): number {
    return this.#applied.get(member) ?? this.#polled.members.find(({ id }) => id === member)?.applied ?? 0;
  }

  /** On the leader: whether the group is as planned, and all voters have applied the whole log. */
  get isSettled(): boolean {
    const { raft, id, configuration } = this.#group;
    if (this.#planned.some(name => !this.nodes.includes(name))) return false;
    if (this.#hasStep || raft!.transferTarget !== undefined || nodeOfActor(id) !== this.#planned[0]) return false;
    return configuration!.voters.every(
      voter => this.#applied.get(voter) === raft!.log.last && !this.isUnheard(nodeOfActor(voter)),
    );
  }

  /** On the leader: whether the node is down, but expected back with its replicas. */
  awaits(name: NodeName): boolean {
    return this.#absences.isBrief(name) && this.#members.keepsLog(name);
  }

  /** On the leader: the node's `maxmemory` for the keyspace. Without a report, it is assumed to be that of this node. */
  maxMemoryOf(name: NodeName): number {
    return this.#reports.get(name)?.maxMemoryBytes ?? this.#policy.maxMemoryBytes;
  }

  /** Whether this node's voter is about to be removed, and so must take no new requests. */
  get isDraining(): boolean {
    return this.#draining === this.#group.id;
  }

  /** On the leader: the `leader-region` on which the nodes agree. */
  leaderRegionIn(topology: Topology): string | undefined {
    return this.#members.leaderRegion(topology);
  }

  /** @returns whether the plan has changed. */
  plan(nodes: readonly NodeName[]): boolean {
    if (nodes.join() === this.#planned.join()) return false;
    if (nodes[0] !== this.#planned[0]) this.#isHandoverDue = true;
    this.#planned = nodes;
    return true;
  }

  polled({ generation, term, isSettled, members, draining }: Poll): void {
    const isSame = compareGenerations(generation, this.#polled.generation) === 0;
    if (isSame && term < this.#polled.term) return;
    this.#polled = { generation, term, isSettled, members };
    this.#applied.clear();
    if (isSettled && members.some(({ id }) => id === this.#group.id)) this.#draining = draining;
    const voters = members.flatMap(({ id, isVoter }) => (isVoter ? nodeOfActor(id) : []));
    // With the planned voters, the present leader has no reason to step down before it has made that attempt.
    const areInPlace = voters.toSorted().join() === this.#planned.toSorted().join();
    if (areInPlace || voters[0] === this.#planned[0]) this.#isHandoverDue = false;
  }

  reported(from: NodeName, report: Report): void {
    this.#unanswered.delete(from);
    this.#members.reported(from, report);
    this.#reports.set(from, report);
    if (!this.#group.leads) return;
    this.#group.memberLimits.reported(from, report.workingLimits);
    this.#applied.set(report.member, report.applied);
    this.#leaderRegion.reported(report.member, report.applied);
    this.#drain?.reported(report);
  }

  /** For a `PlannedFailover`, which repeats its request. The leader ignores it unless the transfer can begin now. */
  requestTransfer(request: TransferRequest): void {
    this.#transferRequest = request;
  }

  /** Call this often. It does nothing except on the leader. */
  tick(self: Report, topology: Topology, nowMs: number): void {
    const { leads, configuration, raft } = this.#group;
    const request = this.#transferRequest;
    this.#transferRequest = undefined;
    if (!leads || this.#group.isSilent) return;
    if (this.#term !== raft!.term) {
      // A node may have a new member id since this node's last term. With a stale report, that member would count as
      // gone.
      this.#term = raft!.term;
      this.#members = new GroupMembers(this.#host.processes, this.#group.isDurable);
      this.#absences = new Absences(this.#host.processes, this.#policy.replaceVoterAfterMs);
      this.#nextPollMs = nowMs;
      this.#unanswered.clear();
      this.#leaderRegion = new LeaderRegion();
      this.#transferTargets.clear();
      this.#nextRequestedTransferMs = 0;
      this.#drain = undefined;
      this.#draining = undefined;
    }
    const isDue = nowMs >= this.#nextPollMs || this.#hasUnannouncedMove;
    const unreported = this.#members.takeUnreported(topology);
    const names = isDue ? allMembers(topology).map(({ name }) => name) : unreported;
    const selfName = nodeOfActor(self.actor);
    if (names.includes(selfName)) this.reported(selfName, self);
    if (names.length > 0) this.#poll(names.filter(name => name !== selfName));
    if (isDue) {
      this.#nextPollMs = nowMs + POLL_MS;
      this.#polledCommit = raft!.log.commit;
      this.#absences.observe(names, nowMs);
    }
    // On every tick, not only on polls: until a dead voter is replaced, one more failure stops the group.
    const wantedOf = (members: number): number => replicasWanted(this.#policy, members);
    const electorate = this.#members.voterPool(topology, configuration!, wantedOf);
    const members = configuration!.members();
    const living = electorate.living.filter(({ id, name }) => members.includes(id) || !this.#reports.get(name)?.isFull);
    const step = this.#nextStep({ ...electorate, living }, topology);
    this.#hasStep = step !== undefined;
    if (step?.member !== this.#drain?.member) this.#drain = undefined;
    if (this.#planned.length > 0 && !this.#prepare(step, nowMs)) return;
    if (step === undefined) return this.#moveLeader(living, topology, request, nowMs);
    // A leader transfers leadership instead of removing itself, which would cost an election timeout.
    if (step.member !== this.#group.id || !this.transferLeadership()) this.#group.changeMembers(step);
    this.#group.memberLimits.update();
  }

  #nextStep(pool: VoterPool, topology: Topology): ConfigurationChange | undefined {
    const configuration = this.#group.configuration!;
    if (this.#planned.length > 0)
      return plannedStep(configuration, this.#planned, pool, id => this.isReachable(nodeOfActor(id)));
    const step = nextStep(configuration, pool);
    if (step?.type !== 'add-learner') return step;
    // A voter that is expected back leaves no vacancy.
    const voters = stayingMembers(topology).filter(({ name }) =>
      configuration.voters.some(id => nodeOfActor(id) === name),
    );
    const awaited = voters.filter(({ name }) => this.awaits(name));
    const voting = pool.living.filter(({ id }) => configuration.isVoter(id));
    return awaited.length > 0 && awaited.length + voting.length >= pool.wanted ? undefined : step;
  }

  /** A plan may replace all voters between two regular polls, and the other nodes would know none of them. */
  get #hasUnannouncedMove(): boolean {
    const { configurations, commit } = this.#group.raft!.log;
    const { latestIndex } = configurations;
    return this.#planned.length > 0 && latestIndex > this.#polledCommit && latestIndex <= commit;
  }

  /** @returns whether the step can be taken now without failing any request. */
  #prepare(step: ConfigurationChange | undefined, nowMs: number): boolean {
    const { id, raft, configuration } = this.#group;
    if (raft!.log.configurations.hasUncommitted(raft!.log.commit)) return false;
    if (step?.type !== 'remove' || step.member === id || !configuration!.isVoter(step.member)) return true;
    const name = nodeOfActor(step.member);
    if (!this.isReachable(name) || this.#members.isGone(step.member)) return true;
    this.#drain ??= new VoterDrain(step.member, nowMs);
    if (this.#drain.isOver(nowMs)) return true;
    if (!this.#unanswered.has(name)) this.#poll([name]);
    return false;
  }

  /**
   * Transfers leadership (Ongaro's thesis, §3.10) to the most up-to-date voter, so that clients need not wait for an
   * election timeout. If it does not take over within one, the next voter is tried.
   *
   * @returns whether a transfer is in progress, for which this process should wait a little longer.
   */
  transferLeadership(): boolean {
    const { leads, leader } = this.#group;
    const tried = this.#transferTargets;
    // This member's vote may be needed until a new leader is elected.
    if (!leads) return tried.size > 0 && leader === undefined;
    const others = this.status.members.filter(({ id, isVoter }) => isVoter && id !== this.#group.id && !tried.has(id));
    const [next] = others.filter(({ id }) => this.isReachable(nodeOfActor(id))).sort((a, b) => b.applied - a.applied);
    if (next !== undefined && this.#group.transferLeadership(next.id)) tried.add(next.id);
    return this.#group.raft?.transferTarget !== undefined;
  }

  /** Whether this node leads, and the node does not answer its polls. */
  isUnheard(name: NodeName): boolean {
    return this.#group.leads && (this.#unanswered.get(name) ?? 0) >= MAX_UNANSWERED_POLLS;
  }

  isReachable(name: NodeName): boolean {
    const peer = this.#host.peerOf(name);
    return peer?.isSelf === true || peer?.reachable === true;
  }

  #moveLeader(
    living: readonly VoterCandidate[],
    topology: Topology,
    request: TransferRequest | undefined,
    nowMs: number,
  ): void {
    const { id, configuration, raft } = this.#group;
    // Only the sender can throttle writes to the pace of its snapshot.
    if (this.#group.keys.outgoing.isSending) return;
    const mayLead = (name: NodeName): boolean =>
      !this.#reports.get(name)?.isStopping && (this.#host.peerOf(name)?.diskRoomBytes ?? 0) > HANDOVER_MARGIN_BYTES;
    const voting = living.filter(each => configuration!.isVoter(each.id) && mayLead(each.name));
    if (request?.term === raft!.term) return this.#transferOnRequest(voting, request.to, nowMs);
    const planned = voting.find(({ name }) => name === this.#planned[0]);
    if (planned !== undefined && this.#isHandoverDue && this.#isCurrent(planned)) {
      this.#isHandoverDue = false;
      if (planned.id !== id) return void this.#group.transferLeadership(planned.id);
    }
    const votersThere = (): readonly MemberId[] => {
      const region = this.#checkedLeaderRegion(topology);
      const there = planned === undefined ? voting.filter(each => regionOf(each) === region) : [planned];
      return there.some(voter => voter.id === id) ? [] : there.map(voter => voter.id);
    };
    const next = this.#leaderRegion.nextLeader(votersThere, raft!.log.commit, nowMs);
    if (next !== undefined) this.#group.transferLeadership(next);
  }

  /** Prefers this node's region, and then the longest log. */
  #transferOnRequest(voting: readonly VoterCandidate[], to: NodeName | undefined, nowMs: number): void {
    const { id, raft } = this.#group;
    const isRemote = ({ name }: VoterCandidate): number => Number(this.#host.peerOf(name)!.isRemote);
    const [next] = voting
      .filter(voter => voter.id !== id && voter.name === (to ?? voter.name) && this.#isCurrent(voter))
      .sort((a, b) => isRemote(a) - isRemote(b) || raft!.matchOf(b.id) - raft!.matchOf(a.id));
    if (next === undefined || nowMs < this.#nextRequestedTransferMs) return;
    if (this.#group.transferLeadership(next.id)) this.#nextRequestedTransferMs = nowMs + REQUESTED_TRANSFER_MS;
  }

  /** Writes pause until the target of a transfer has the whole log, so it must not be far behind. */
  #isCurrent({ id, name }: VoterCandidate): boolean {
    return this.isReachable(name) && !this.#unanswered.has(name) && this.#group.raft!.matchOf(id) >= this.#polledCommit;
  }

  /** Warns once if the setting has no effect. */
  #checkedLeaderRegion(topology: Topology): string | undefined {
    const region = this.#members.leaderRegion(topology);
    const named = region === undefined ? this.#members.reportedLeaderRegions() : [];
    if (named.length > 0 && named.join() !== this.#warnedOf)
      this.#host.log.warn('leader-region is ignored: set it to the same, existing region on every node', {
        db: this.#policy.db,
        named,
        regions: regionsOf(topology.members),
      });
    this.#warnedOf = named.join();
    return region;
  }

  #poll(names: readonly NodeName[]): void {
    const { generation, term, isSettled, members } = this.status;
    const { clock, isAdvancing } = this.#group;
    const script = scriptStatusOf(this.#group);
    const time = clock.isRunning ? clock.now() : undefined;
    const poll = { generation, term, isSettled, members, time, isApplying: isAdvancing };
    const bytes = this.#group.keys.usedBytes;
    for (const name of names) {
      const isUnheard = this.isUnheard(name);
      this.#unanswered.set(name, (this.#unanswered.get(name) ?? 0) + 1);
      this.#send(name, {
        type: 'poll',
        ...poll,
        bytes,
        ...(script && { script }),
        ...(this.mapVersion > 0 && { mapVersion: this.mapVersion }),
        commandVersion: this.#group.versions.known,
        workingLimits: this.#group.memberLimits.least,
        isUnheard,
        ...(this.#drain && { draining: this.#drain.member }),
      });
    }
  }
}
