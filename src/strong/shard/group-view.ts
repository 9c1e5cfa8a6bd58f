import type { Peer } from '../../cluster/peers/peer.ts';
import { processOf } from '../../cluster/topology/group-members.ts';
import type { Topology } from '../../cluster/topology/topology.ts';
import type { ServerGroup } from '../../commands/ports/replication.ts';
import type { EngineHost } from '../../engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import type { MemberId } from '../../raft/configuration.ts';
import type { ShardMap } from '../machine/shards/shard-map.ts';
import type { Group } from '../member/group.ts';
import type { IdleGroup, Poll } from '../member/messages.ts';
import { stillApplying } from './choose-replica.ts';
import { replicasWanted, type Voters } from './voters.ts';

/** The leader polls every node twice a second. After this long without a poll it counts as out of contact. */
const SILENCE_MS = 1_500;

/** What this node knows about a group's leader and voters, whether or not it is a member. */
export class GroupView {
  topology: Topology;
  readonly #group: Group;
  readonly #voters: Voters;
  readonly #policy: KeyspacePolicy;
  readonly #host: EngineHost;
  /** As `groupName`. */
  readonly #name: () => string;
  #lastPoll: { readonly from: Peer; readonly poll: Poll; atMs: number } | undefined;

  constructor(group: Group, voters: Voters, policy: KeyspacePolicy, host: EngineHost, name: () => string) {
    this.#name = name;
    this.topology = host.topology;
    this.#group = group;
    this.#voters = voters;
    this.#policy = policy;
    this.#host = host;
  }

  // The leader

  /** @returns false if the poll comes from a deposed leader. */
  polled(from: Peer, poll: Poll): boolean {
    if (poll.term < (this.#group.raft?.term ?? 0)) return false;
    if (this.#pollingLeader !== undefined && poll.term < this.#lastPoll!.poll.term) return false;
    this.#lastPoll = { from, poll, atMs: this.#host.clock.monotonicMs() };
    return true;
  }

  /** Whether the last poll still describes a quiescent group. */
  repeatsLastPoll(from: Peer, { term, index }: IdleGroup): boolean {
    if (this.#lastPoll?.from !== from) return false;
    const { poll } = this.#lastPoll;
    return poll.term === term && poll.members[0]?.applied === index && !poll.isUnheard && !poll.isApplying;
  }

  /** Counts the last poll as received again. */
  renewPoll(nowMs: number): void {
    this.#lastPoll!.atMs = nowMs;
  }

  /** The other node that has polled this one recently. */
  get #pollingLeader(): Peer | undefined {
    const last = this.#lastPoll;
    return last !== undefined && this.#host.clock.monotonicMs() - last.atMs < SILENCE_MS ? last.from : undefined;
  }

  get leader(): NodeName | undefined {
    if (this.#group.isSilent) return this.#pollingLeader?.name;
    const leader = this.#group.leader ?? this.#voters.status.leader;
    return leader && nodeOfActor(leader);
  }

  /** A silent member may still consider itself the leader after the others have elected a new one. */
  get servesAsLeader(): boolean {
    return this.#group.leads && !this.#group.isSilent;
  }

  get leaderPeer(): Peer | undefined {
    const { leader } = this;
    return leader === undefined ? undefined : this.#host.peerOf(leader);
  }

  /** Whether messages get to the leader and back. */
  get reachesLeader(): boolean {
    if (this.servesAsLeader) return true;
    const peer = this.#pollingLeader;
    return peer?.linked === true && this.#lastPoll!.poll.isUnheard !== true && peer.name === this.leader;
  }

  /** Whether the voter's last report is likely to be current. */
  hears(voter: Peer): boolean {
    return voter.isConnected && this.hasHeardLeader && !this.#voters.isUnheard(voter.name);
  }

  /** Whether this node leads, or has recently heard from a leader. */
  get hasHeardLeader(): boolean {
    return this.#group.leads || this.#pollingLeader !== undefined;
  }

  /** Whether the group has a leader, and that had no later map at its last poll. */
  confirms({ version }: ShardMap): boolean {
    return (
      this.#group.leads || (this.#pollingLeader !== undefined && (this.#lastPoll!.poll.mapVersion ?? 0) <= version)
    );
  }

  /** Whether the leader was applying a long entry at its last poll. The other voters are then applying it too. */
  get isLeaderBusy(): boolean {
    return this.#pollingLeader !== undefined && this.#lastPoll!.poll.isApplying === true;
  }

  /** The script that the leader was running at its last poll. */
  get leaderScript(): Poll['script'] {
    const script = this.#lastPoll?.poll.script;
    return script && this.#pollingLeader && script;
  }

  get #shownLeader(): NodeName | undefined {
    if (this.#group.applier.failedIndex !== undefined) return this.#pollingLeader?.name;
    const { leader } = this.#voters.status;
    return leader && nodeOfActor(leader);
  }

  /** Whether the group has a live leader, as far as this node knows. */
  get hasLeader(): boolean {
    if (this.#group.applier.failedIndex !== undefined) return this.#pollingLeader !== undefined;
    const [leader] = this.#voters.nodes;
    return this.#group.raft === undefined
      ? leader !== undefined && this.#voters.isReachable(leader) && this.#pollingLeader !== undefined
      : this.#group.leader !== undefined;
  }

  /** Undefined unless `hasLeader`. */
  get liveLeader(): NodeName | undefined {
    return this.hasLeader ? this.#shownLeader : undefined;
  }

  // The voters

  /** Whether this node knows of any voter. */
  get isBootstrapped(): boolean {
    return this.#voters.nodes.length > 0;
  }

  get hasLearner(): boolean {
    return this.#voters.status.members.some(({ isVoter }) => !isVoter);
  }

  /** The memory that a member needs, according to the leader. */
  get memberBytes(): number {
    return this.#group.leads ? this.#group.keys.usedBytes : (this.#lastPoll?.poll.bytes ?? 0);
  }

  get voterCount(): number {
    return this.#voters.nodes.length;
  }

  voters(): readonly Peer[] {
    return this.#voters.nodes.flatMap(name => this.#host.peerOf(name) ?? []);
  }

  /** Whether half of the voters are dead or lost. A node that knows no voter goes by the members. */
  get lacksMajority(): boolean {
    const isAlive = (name: NodeName): boolean => this.#host.peerOf(name)?.alive === true;
    const members = this.topology.members.map(({ name }) => name);
    const alive = (this.isBootstrapped ? this.#survivingVoters() : members).filter(isAlive);
    return 2 * alive.length <= (this.voterCount || members.length);
  }

  reachableOthers(): readonly Peer[] {
    return this.voters().filter(({ isSelf, reachable }) => !isSelf && reachable);
  }

  /**
   * A member is permanently lost if its process has exited without a disk, or its node was removed from the cluster.
   */
  #isLost(id: MemberId): boolean {
    const hasEnded = !this.#group.isDurable && this.#host.processes.isGone(processOf(id));
    return hasEnded || this.#isForgotten(nodeOfActor(id));
  }

  #isForgotten(name: NodeName): boolean {
    return this.#host.peerOf(name) === undefined || this.topology.change?.lost.includes(name) === true;
  }

  // For clients and operators

  /** Why requests cannot run now, for error replies. */
  unavailableReason(): string {
    const { lifeCycle } = this.#group;
    const { failedIndex } = this.#group.applier;
    if (lifeCycle.isBootstrapping) return stillApplying(this.#host.self.name);
    if (failedIndex !== undefined && !this.hasLeader)
      return `the keyspace has stopped at log entry ${failedIndex} because of an internal error: see the log of this node`;
    const { refusal } = this.#host.durabilityOf(this.#policy.durability);
    if (refusal !== undefined && this.#group.isOnlyVoter) return refusal.replace(/^\w+ /, '');
    const voters = this.#voters.status.members.filter(({ isVoter }) => isVoter);
    if (voters.length === 0)
      return `this node knows no voter of the keyspace: if there is none, run COTERIE GROUPS BOOTSTRAP ${this.#name()}`;
    const reachable = voters.filter(({ id }) => !this.#isLost(id) && this.#voters.isReachable(nodeOfActor(id)));
    const lost = voters.filter(({ id }) => this.#isLost(id));
    const bootstrap = `COTERIE GROUPS BOOTSTRAP ${this.#name()} restarts the group from the best replica that is left`;
    let advice = '';
    if (lost.length * 2 >= voters.length) advice = `; ${lost.length} are lost for good, and ${bootstrap}`;
    else if (!this.hasLeader && reachable.length * 2 > voters.length)
      advice = `; if a majority has lost its data, ${bootstrap}`;
    return `${this.hasLeader ? 'no answer in time' : 'no leader'}: ${reachable.length} of ${voters.length} voters reachable${advice}`;
  }

  /** The nodes whose voters still have their logs, as far as this node knows. */
  #survivingVoters(): readonly string[] {
    const { members } = this.#voters.status;
    return members.filter(({ id, isVoter }) => isVoter && !this.#isLost(id)).map(({ id }) => nodeOfActor(id));
  }

  get #hasVacancy(): boolean {
    const voters = this.#survivingVoters();
    const isShort = voters.length < replicasWanted(this.#policy, this.topology.members.length);
    return isShort && this.voterCount > 0 && !voters.includes(this.#host.self.name);
  }

  describe(): Omit<ServerGroup, 'localReads'> {
    const { raft, id } = this.#group;
    const { members } = this.#voters.status;
    return {
      db: this.#policy.db,
      name: this.#policy.name,
      leader: this.#shownLeader,
      failedIndex: this.#group.applier.failedIndex,
      term: raft?.term ?? 0,
      logVersion: this.#group.versions.known,
      ...(this.#hasVacancy && { hasVacancy: true }),
      commit: raft?.log.commit ?? 0,
      logBytes: raft?.log.bytes ?? 0,
      lastEntry: { term: raft?.log.lastTerm ?? 0, index: raft?.log.last ?? 0 },
      members: members.map(member => ({
        node: nodeOfActor(member.id),
        isVoter: member.isVoter,
        applied: member.id === id ? (raft?.log.applied ?? 0) : member.applied,
      })),
    };
  }
}
