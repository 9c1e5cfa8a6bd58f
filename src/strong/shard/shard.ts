import type { Peer } from '../../cluster/peers/peer.ts';
import { BOOTSTRAP_EPOCH, type Topology } from '../../cluster/topology/topology.ts';
import { describeFailure } from '../../commands/dispatch/command-failures.ts';
import { TABLE } from '../../commands/execution/command-lookup.ts';
import { groupName } from '../../commands/ports/replication.ts';
import type { Durability } from '../../engine-host/durability.ts';
import type { EngineHost, ScriptingHost } from '../../engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import { assert } from '../../lib/assert.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import { type Log, withFields } from '../../lib/ports/log.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { isLfu } from '../../protocol/redis/eviction-policy.ts';
import type { MemberId } from '../../raft/configuration.ts';
import { chooseVoters, type VoterCandidate } from '../../raft/host/voters.ts';
import { isSharded, ROOT_SHARD, runsOf, type ShardId, type ShardMap } from '../machine/shards/shard-map.ts';
import { NOT_SERVED } from '../machine/shards/shard-state.ts';
import { StateMachine } from '../machine/state-machine.ts';
import { Group, type GroupPorts, TICK_MS } from '../member/group.ts';
import { type LogLimits, maxLogBytes } from '../member/log-limits.ts';
import { encodeStrong, type Poll, type Report, type StrongMessage } from '../member/messages.ts';
import { REPLICAS_DIFFER } from '../member/state-digests.ts';
import { Redelivery } from './blocked-clients/redelivery.ts';
import { WaitQueue } from './blocked-clients/wait-queue.ts';
import { WaitReports } from './blocked-clients/wait-reports.ts';
import { Evictor, type KeyspaceMemory } from './evictor.ts';
import { Expiry } from './expiry.ts';
import { GroupLogger } from './group-logger.ts';
import { GroupView } from './group-view.ts';
import { BusyScript } from './long-scripts/busy-script.ts';
import { ScriptSupervisor } from './long-scripts/script-supervisor.ts';
import { MapAdoption } from './map-adoption.ts';
import { PlannedFailover } from './planned-failover.ts';
import { Quiescence } from './quiescence.ts';
import { Reads } from './reads.ts';
import { Admission } from './requests/admission.ts';
import { Batcher } from './requests/batcher.ts';
import { DiskAdmission } from './requests/disk-admission.ts';
import type { ShardContext } from './requests/shard-context.ts';
import { VoterRouter } from './requests/voter-router.ts';
import { LocalSnapshot } from './snapshot/shard-snapshot.ts';
import { replicasWanted, Voters } from './voters.ts';

/** What a shard needs from its keyspace. */
export interface ShardPorts {
  /** The timeout of a request. */
  readonly timeoutMs: number;
  readonly logLimits: LogLimits;
  /** The latest map that this node has heard of. */
  map(): ShardMap;
  /** Whether the leader of the root shard has no later one. */
  isMapConfirmed(): boolean;
  memory(): KeyspaceMemory;
  /** This node's member has applied entries. */
  applied(shard: Shard): void;
  searchQueued(shard: Shard): void;
  /** As `BlockedClients.wake`. */
  wake(ids: readonly number[]): void;
  evicted(): void;
  wouldRefuse(command: string): void;
}

/** A node may have dozens of shards besides the root. Their heartbeats at every tick would take much of its CPU. */
const SPARSE_HEARTBEAT_TICKS = 3;

const ENTRY_FAILED =
  'a log entry has failed with an internal error, and this voter of a strong keyspace has stopped: see "A log entry fails" in docs/using/strong.md';

/**
 * Short messages may overtake long ones, which keeps heartbeats flowing during a large transfer. But Raft rejects
 * entries that arrive out of order, and they would have to be resent.
 */
function mayOvertake(message: StrongMessage): boolean {
  if (message.type !== 'raft') return message.type !== 'run' && message.type !== 'ran';
  const { type } = message.message;
  return type !== 'append' && type !== 'forward' && type !== 'snapshot' && type !== 'timeout-now';
}

/**
 * One Raft group of a strong keyspace, as this node takes part in it: its member if it has one, its clients' requests,
 * and the leader's background work. This class wires those parts together, and passes messages and ticks to them.
 *
 *     Batcher → VoterRouter → Group (Raft) → Applier → StateMachine
 *                         └→ another node's voter
 */
export class Shard implements ShardContext {
  readonly id: ShardId;
  readonly policy: KeyspacePolicy;
  readonly host: EngineHost & ScriptingHost;
  readonly timeoutMs: number;
  readonly disk: DiskAdmission;
  readonly batcher: Batcher;
  readonly router: VoterRouter;
  readonly waitReports: WaitReports;
  readonly group: Group;
  readonly reads: Reads;
  readonly voters: Voters;
  readonly view: GroupView;
  readonly admission: Admission;
  readonly eviction: Evictor;
  readonly quiescence: Quiescence;
  readonly busyScript: BusyScript;
  readonly failover: PlannedFailover;
  readonly #durability: Durability;
  readonly #log: Log;
  readonly #ports: ShardPorts;
  readonly #adoption: MapAdoption;
  readonly #expiry: Expiry;
  readonly #redelivery: Redelivery;
  readonly #supervisor: ScriptSupervisor;
  readonly #logger: GroupLogger;
  /** On the leader: the blocked clients of all nodes. */
  readonly #waits: WaitQueue;
  /** Members that have been reported as diverged. */
  readonly #diverged = new Set<MemberId>();
  /** Those of saves and exports. */
  readonly #snapshots = new Set<LocalSnapshot>();
  #nextTickMs = 0;
  #isStopping = false;

  constructor(id: ShardId, policy: KeyspacePolicy, host: EngineHost & ScriptingHost, ports: ShardPorts) {
    const { clock, actor } = host;
    const { timeoutMs, logLimits } = ports;
    this.id = id;
    this.#log = id === ROOT_SHARD ? host.log : withFields(host.log, { shard: id });
    this.#ports = ports;
    this.policy = policy;
    this.host = host;
    this.timeoutMs = timeoutMs;
    this.#durability = host.durabilityOf(policy.durability);
    this.#waits = new WaitQueue({
      clock,
      unixMs: () => this.group.clock.unixMs(),
      isBusy: () => this.group.isApplying,
      keysAt: dbIndex => this.group.machine.keysAt(dbIndex),
      wake: (to, ids) => this.deliver(to, { type: 'call', ids }),
    });
    const group = new Group(actor, this.#groupPorts(), logLimits);
    this.group = group;
    this.reads = new Reads(group, host, () => ports.searchQueued(this));
    this.#adoption = new MapAdoption(group, ports.map, ports.isMapConfirmed);
    this.voters = new Voters(group, policy, host, (to, message) => this.#sendTo(to, message));
    const view = new GroupView(group, this.voters, policy, host, () =>
      groupName({ db: policy.db, shard: isSharded(ports.map()) ? id : undefined }),
    );
    this.view = view;
    this.eviction = new Evictor(group, policy, host, () => this.#evictors, ports.memory);
    this.disk = new DiskAdmission(group, view, this.#durability);
    this.router = new VoterRouter(this);
    this.batcher = new Batcher(this.router, clock, timeoutMs, host.soon);
    this.admission = new Admission(this, this.batcher);
    this.#supervisor = new ScriptSupervisor(this);
    this.busyScript = new BusyScript(this, this.router);
    this.failover = new PlannedFailover(this);
    this.quiescence = new Quiescence(
      this,
      () => !this.batcher.isEmpty || this.busyScript.isKilling || this.failover.isInProgress,
    );
    this.waitReports = new WaitReports(this);
    this.#redelivery = new Redelivery(this);
    this.#expiry = new Expiry(group, host.later);
    this.#logger = new GroupLogger(group, policy.db, this.#log);
  }

  #groupPorts(): GroupPorts {
    const { host } = this;
    const { db, reads } = this.policy;
    const usesLeases = reads === 'local';
    return {
      ...host,
      usesLeases,
      heartbeatTicks: this.id === ROOT_SHARD || usesLeases ? 1 : SPARSE_HEARTBEAT_TICKS,
      limitBytes: () => this.eviction.limitBytes,
      disk: this.#durability,
      leaderBytes: () => this.view.memberBytes,
      diskLimits: () => this.disk.limits,
      makeMachine: () =>
        new StateMachine(host.actors, host.hashKey, {
          ...host,
          firstDb: db,
          listenerOf: dataset => this.#waits.listenerOf(dataset),
          shardId: this.id,
          evicted: this.#ports.evicted,
          wouldRefuse: this.#ports.wouldRefuse,
          hasDiskBacklog: () => this.#durability.hasBacklog,
          monotonicMs: () => host.clock.monotonicMs(),
          headroom: () => this.#ports.memory().headroom,
          mayBuildIndex: () => this.#ports.memory().hasRoomForIndexes,
          canEvict: () => this.#ports.memory().canEvict && !this.group.isStuckOnDisk,
          isLfu: () => isLfu(this.policy.evictionPolicy),
        }),
      applied: () => {
        this.#ports.applied(this);
        this.#adoption.check();
        this.#waits.serve();
        this.eviction.check();
      },
      failed: ({ index, args, error }) =>
        this.#log.error(ENTRY_FAILED, { db, index, ...describeFailure(TABLE, args, error) }),
      needsGrant: () => this.#supervisor.check(),
      killed: script => this.#supervisor.killed(script),
      appliedBy: member => this.voters.appliedBy(member),
      members: () => this.group.configuration?.members().map(nodeOfActor) ?? this.voters.nodes,
      clusterVersion: () => this.host.clusterVersion(),
      send: (to, message) => this.#sendTo(to, { type: 'raft', generation: this.group.lifeCycle.generation, message }),
    };
  }

  /** With shards, nodes fill at different times, so any voter may have to choose victims. */
  get #evictors(): readonly Peer[] {
    if (isSharded(this.#ports.map())) return this.view.voters();
    const { leaderPeer } = this.view;
    return leaderPeer === undefined ? [] : [leaderPeer];
  }

  // Requests

  abortRequests(): void {
    this.batcher.abort();
    this.busyScript.abort();
    this.failover.end('UNAVAILABLE this node no longer reaches the shard, whose leader may yet change');
  }

  /** As in `ServerShards`. */
  get isDown(): boolean {
    return this.router.isDown || this.view.lacksMajority;
  }

  get lags(): boolean {
    return this.group.isVoter && !this.router.isVoterCurrent;
  }

  get keptBytes(): number {
    const { databases } = this.group.machine;
    if (this.lags || !this.view.reachesLeader || this.#durability.refusal !== undefined) return 0;
    const bytes = databases.sum(dataset =>
      dataset.collections.pages.hasReleased ? dataset.bytes + dataset.indexBytes : dataset.usedBytes,
    );
    return bytes - this.#ports.memory().transitBytesOf(this.id);
  }

  snapshot(done: (snapshot: LocalSnapshot | undefined) => void): void {
    const begin = (isUpToDate: boolean): void => {
      const snapshot = isUpToDate ? new LocalSnapshot(this.group.machine) : undefined;
      if (snapshot !== undefined) this.#snapshots.add(snapshot);
      done(snapshot);
    };
    if (this.reads.isCurrentWithoutDisk) begin(true);
    else if (this.router.canRunHere) this.group.whenUpToDate(begin);
    else done(undefined);
  }

  // Bootstrap

  /**
   * Bootstraps the group if this process is one of the first voters, which are chosen from the cluster's bootstrap
   * members.
   */
  bootstrapped(bootstrapMembers: readonly VoterCandidate[]): void {
    const voters = chooseVoters(bootstrapMembers, replicasWanted(this.policy, bootstrapMembers.length));
    if (this.view.topology.epoch !== BOOTSTRAP_EPOCH || !voters.includes(this.host.actor)) return;
    this.group.bootstrap(voters);
    if (!this.#durability.isOnDisk) {
      this.#log.info(
        'a strong keyspace is in memory only: it is lost if a majority of its voters stop at the same time',
        {
          db: this.policy.db,
          voters: voters.length,
        },
      );
    }
  }

  // Messages and ticks

  receive(from: Peer, message: StrongMessage): void {
    this.quiescence.observe(message);
    switch (message.type) {
      case 'raft':
        return this.group.lifeCycle.isCurrent(message.generation)
          ? this.router.receiveRaft(message.message)
          : undefined;
      case 'poll':
        return this.#polled(from, message);
      case 'report':
        this.#compare(message);
        return this.voters.reported(from.name, message);
      case 'run':
        return this.router.runFor(from, message);
      case 'running':
        return this.router.remote.running(from, message.id);
      case 'ran':
        if (message.outcome.status === 'applied') this.busyScript.ended();
        return this.router.remote.ran(from, message.id, message.outcome);
      case 'kill':
        return this.#supervisor.kill(from, message);
      case 'killed':
        return this.busyScript.killed(message.id, message.error);
      case 'transfer':
        return this.voters.requestTransfer(message);
      case 'wait':
        if (this.view.servesAsLeader) this.#waits.wait(from, message.actor, message.clients, message.areAll);
        return;
      case 'call':
        return this.#ports.wake(message.ids);
      case 'leave':
        this.#waits.leave(message.actor, message.ids);
        // Elements that were reserved for these clients are free for others.
        return this.#waits.serve();
    }
  }

  #polled(from: Peer, poll: Poll): void {
    if (!this.group.lifeCycle.isCurrent(poll.generation)) return;
    this.group.lifeCycle.learnMembers(poll);
    this.voters.polled(poll);
    const isFromLeader = this.view.polled(from, poll);
    if (isFromLeader) this.group.versions.learn(poll.commandVersion);
    if (isFromLeader && !this.group.leads) this.group.memberLimits.announced(poll.workingLimits);
    if (isFromLeader && poll.time !== undefined && !this.group.leads) this.group.clock.synchronize(poll.time);
    this.send(from, { ...this.#report(), ...(this.group.lifeCycle.isSettingAside && { isFull: true }) });
  }

  deliver(to: Peer, message: StrongMessage): void {
    if (to.isSelf) this.receive(to, message);
    else this.send(to, message);
  }

  /** On the leader: checks a follower's digest against its own. */
  #compare({ member, checkpoint }: Report): void {
    if (checkpoint === undefined || !this.group.leads || this.#diverged.has(member)) return;
    if (!this.group.digests.differFrom(checkpoint)) return;
    this.#diverged.add(member);
    this.#log.error(
      `${REPLICAS_DIFFER}, although both have run the same commands: compare keys with COTERIE EXPLAIN, then start the wrong node with an empty data-dir`,
      { db: this.policy.db, node: nodeOfActor(member), index: checkpoint.index },
    );
  }

  adopt(topology: Topology): void {
    this.quiescence.resume();
    this.view.topology = topology;
    this.router.membersChanged();
  }

  mapChanged(): void {
    const { shards, version } = this.#ports.map();
    this.voters.mapVersion = version;
    const planned = shards.find(({ id }) => id === this.id)?.voters ?? [];
    if (this.voters.plan(planned)) this.quiescence.resume();
    this.#adoption.check();
  }

  tick(): void {
    for (const snapshot of this.#snapshots) {
      if (snapshot.hasEnded) this.#snapshots.delete(snapshot);
      else snapshot.checkMemory(this.host.workingMemory);
    }
    this.disk.tick();
    if (this.quiescence.isQuiescent) return this.#expire();
    const nowMs = this.host.clock.monotonicMs();
    const isDue = nowMs >= this.#nextTickMs;
    if (isDue) {
      this.#nextTickMs = nowMs + TICK_MS;
      this.group.tick();
      this.#logger.tick();
      this.router.groupTick(isSharded(this.#ports.map()));
      this.admission.tick();
      this.#supervisor.check();
      this.busyScript.tick();
      this.failover.tick();
      if (this.group.leads) this.voters.tick(this.#report(), this.view.topology, nowMs);
      this.disk.handOver();
    }
    this.#expire();
    if (isDue || this.id === ROOT_SHARD || !this.batcher.isEmpty) this.maintain();
  }

  #expire(): void {
    if (this.group.leads && !this.host.clock.isExpiryPaused()) this.#expiry.tick();
  }

  /** One step of background work and of the requests' timers. */
  maintain(): void {
    this.eviction.check();
    this.#redelivery.tick();
    if (this.view.servesAsLeader) this.#waits.tick();
    else this.#waits.clear();
    this.#adoption.check();
    this.group.compact();
    this.#trimLog();
    this.router.remote.tick();
    this.batcher.tick();
  }

  /**
   * The logs of all shards together get the memory of one. Beyond its share of `compactAfter`, a log keeps only what
   * live members lack and, up to its share of `maxLogBytes`, what a stalled snapshot needs to resume.
   */
  #trimLog(): void {
    const { length } = this.#ports.map().shards;
    const log = this.group.raft?.log;
    if (length === 1 || log === undefined) return;
    const { compactAfter, compactAfterEntries } = this.#ports.logLimits;
    if (length * log.bytes < compactAfter && length * (log.last - log.first) < compactAfterEntries) return;
    const live = this.voters.status.members.filter(({ id }) => this.voters.isReachable(nodeOfActor(id)));
    const upTo = Math.min(log.applied, ...live.map(({ applied }) => applied));
    const maxBytes = maxLogBytes(this.#ports.logLimits, length * this.group.machine.databases.usedBytes);
    const mayRetain = this.group.leads && length * log.bytes < maxBytes;
    this.group.trimLog(mayRetain ? Math.min(upTo, this.group.retention.inMemoryAfter) : upTo);
  }

  #report(): StrongMessage & { readonly type: 'report' } {
    const { id, isDurable, raft } = this.group;
    const applied = raft?.log.applied ?? 0;
    const { leaderRegion, maxMemoryBytes } = this.policy;
    const member = { member: id, keepsLog: isDurable, ...(leaderRegion !== undefined && { leaderRegion }) };
    const isDrained = this.voters.isDraining && !this.group.isAwaited;
    return {
      type: 'report',
      actor: this.host.actor,
      ...member,
      maxMemoryBytes,
      workingLimits: this.host.workingMemory.limits,
      ...(this.#isStopping && { isStopping: true }),
      ...(isDrained && { isDrained }),
      applied,
      checkpoint: raft && this.group.digests.nextToReport(),
    };
  }

  #sendTo(name: NodeName, message: StrongMessage): void {
    const peer = this.host.peerOf(name);
    if (peer !== undefined) this.send(peer, message);
  }

  send(to: Peer, message: StrongMessage): boolean {
    this.quiescence.observe(message);
    const encoded = encodeStrong(this.policy.db, message, this.id);
    return mayOvertake(message) ? this.host.send(to, encoded) : this.host.sendOrdered(to, encoded);
  }

  // Shutdown and departure

  /** @returns as `StrongCommands.prepareShutdown`. */
  prepareShutdown(hasLeft: boolean): boolean {
    this.#isStopping = true;
    this.quiescence.resume();
    const holdsLease = this.group.releaseLease();
    // A former member hears of no leader, so it would wait in vain for its successor.
    return (!hasLeft && this.voters.transferLeadership()) || holdsLease;
  }

  /**
   * The map no longer has this shard. It gets no further message or tick.
   *
   * @param isEmptied whether other shards have taken its slots. A recovered root shard may simply not know of it.
   */
  retire(isEmptied: boolean): void {
    assert(
      this.id !== ROOT_SHARD && runsOf(this.#ports.map(), this.id).length === 0,
      `Cannot retire shard ${this.id}: it is in use`,
    );
    if (isEmptied) this.group.lifeCycle.dropMember();
    else this.group.lifeCycle.setMemberAside();
    this.batcher.recall(NOT_SERVED);
    this.abortRequests();
  }

  /** Whether this node has a member that has not been removed. */
  get hasMember(): boolean {
    return this.group.raft !== undefined;
  }
}
