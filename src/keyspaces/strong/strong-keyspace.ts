import { nodeOfActor } from '../../clock/actors.ts';
import { describeFailure } from '../../commands/core/command-failures.ts';
import type { ServerKeyspace } from '../../commands/server-ports/keyspaces.ts';
import type { ServerGroup } from '../../commands/server-ports/replication.ts';
import { isOnScripts, TABLE } from '../../data/command-lookup.ts';
import {
  BLOCKING_VERSION,
  type CommandVersion,
  DATABASES_VERSION,
  FIRST_VERSION,
  HIGH_DATABASES_VERSION,
  LIMITS_VERSION,
  NEWEST_VERSION,
} from '../../data/command-version.ts';
import type { Peer } from '../../peers/peer.ts';
import type { NodeName } from '../../ports/outbox.ts';
import type { MemberId } from '../../raft/configuration.ts';
import { processOf } from '../../raft-host/group-members.ts';
import { chooseVoters, type VoterCandidate } from '../../raft-host/voters.ts';
import { lastDbOf } from '../../redis/databases.ts';
import { isLfu } from '../../redis/eviction-policy.ts';
import { DEFAULT_SCRIPT_STEPS } from '../../scripting/scripts/execution.ts';
import type { KeyWatcher } from '../../store/observers.ts';
import { OUT_OF_MEMORY, type OutcomeSink, outOfMemoryOn } from '../../store/operations/outcome.ts';
import { allMembers, BOOTSTRAP_EPOCH, isMember, type Topology } from '../../topology/topology.ts';
import { describeEmpty, type StrongDatabase } from '../database.ts';
import type { Durability } from '../durability.ts';
import type { EngineHost, ScriptingHost } from '../engine-host.ts';
import type { KeyspacePolicy } from '../policy.ts';
import {
  type BlockedRequest,
  type BlockingRequest,
  bytesOf,
  type StrongCommands,
  type StrongRequest,
} from '../strong-request.ts';
import { BlockedClients } from './blocking/blocked-clients.ts';
import { Redelivery } from './blocking/redelivery.ts';
import { MAY_HAVE_LOST, UNDO_VERSION } from './blocking/undo-pop.ts';
import { WaitQueue } from './blocking/wait-queue.ts';
import { WaitReports } from './blocking/wait-reports.ts';
import { Evictor } from './group/evictor.ts';
import { Expiry } from './group/expiry.ts';
import { Group, type GroupPorts, TICK_MS } from './group/group.ts';
import { GroupLogger } from './group/group-logger.ts';
import { mayUseHighDatabase, namesHighDatabase, withoutHighDatabases } from './group/high-databases.ts';
import { LeaderContact } from './group/leader-contact.ts';
import { LeadershipTransfer } from './group/leadership-transfer.ts';
import type { LogLimits } from './group/log-limits.ts';
import { needsLargeEntry, sizeErrorOf } from './group/request-size.ts';
import { fitsVersion, versionByFeatures } from './group/version-negotiation.ts';
import { replicasWanted, Voters } from './group/voters.ts';
import { encodeStrong, type Poll, type Report, type StrongMessage } from './messages.ts';
import { isHighDatabase } from './placements.ts';
import { CommandQueue } from './requests/command-queue.ts';
import { COUNT_ALL, errorReply, internalRequest } from './requests/internal-request.ts';
import { RequestRouter } from './requests/request-router.ts';
import { VersionGate } from './requests/version-gate.ts';
import { ReplicaCopy } from './snapshot/replica-copy.ts';
import { REPLICAS_DIFFER } from './state-digests.ts';
import { StateMachine } from './state-machine.ts';
import { type CountDone, countRequest, flushRequest, StrongDatabaseKeys } from './strong-database.ts';

/** A request's timeout, as a multiple of `request-timeout`. It outlasts an election. */
const TIMEOUT_FACTOR = 5;

const TOO_NEW = 'UNAVAILABLE a voter runs a version that cannot run this command or transaction: upgrade it first';

const ENTRY_FAILED =
  'a log entry has failed with an internal error, and this voter of a strong keyspace has stopped: see "A log entry fails" in docs/using/strong.md';

const PING = Buffer.from('ping');

/**
 * Short messages may overtake long ones, which keeps heartbeats flowing during a large transfer. But Raft rejects
 * entries that arrive out of order, and they would have to be resent.
 */
function mayOvertake(message: StrongMessage): boolean {
  if (message.type !== 'raft') return message.type !== 'run' && message.type !== 'ran';
  const { type } = message.message;
  return type !== 'append' && type !== 'forward' && type !== 'snapshot' && type !== 'timeout-now';
}

/** One strong keyspace on this node: its clients' requests, and its Raft member if it has one. */
export class StrongKeyspace implements StrongDatabase, StrongCommands {
  readonly policy: KeyspacePolicy;
  readonly durability: Durability;
  readonly group: Group;
  readonly eviction: Evictor;
  readonly #host: EngineHost;
  readonly #replicas: number;
  readonly #queue: CommandQueue;
  readonly #gate: VersionGate;
  readonly #expiry: Expiry;
  readonly #redelivery: Redelivery;
  readonly #voters: Voters;
  readonly #router: RequestRouter;
  readonly #transfer: LeadershipTransfer;
  readonly #logger: GroupLogger;
  readonly #contact: LeaderContact;
  /** On the leader: the blocked clients of all nodes. */
  readonly #waits: WaitQueue;
  readonly #blocked: BlockedClients;
  /** Members that have been reported as diverged. */
  readonly #diverged = new Set<MemberId>();
  #watcher: KeyWatcher | undefined;
  #topology: Topology;
  #hasLeft = false;
  #nextTickMs = 0;
  /** The least free memory that any voter has reported, in bytes. Cached at each tick, to keep writes cheap. */
  #leastFreeBytes = Number.POSITIVE_INFINITY;

  constructor(
    policy: KeyspacePolicy,
    host: EngineHost & ScriptingHost,
    requestTimeoutMs: number,
    logLimits: LogLimits,
  ) {
    const { clock, random, actors, hashKey } = host;
    const timeoutMs = TIMEOUT_FACTOR * requestTimeoutMs;
    this.policy = policy;
    this.#host = host;
    this.#topology = host.topology;
    this.durability = host.durabilityOf(policy.durability);
    this.#contact = new LeaderContact(clock);
    this.#waits = new WaitQueue({
      clock,
      isBusy: () => this.group.isApplying,
      keysAt: dbIndex => this.group.machine.keysAt(dbIndex),
      wake: (to, ids) => this.#deliver(to, { type: 'call', ids }),
    });
    const reports = new WaitReports({
      soon: host.soon,
      wait: (clients, areAll) => this.#sendToLeader({ type: 'wait', actor: host.actor, areAll, clients }),
      leave: ids => this.#sendToLeader({ type: 'leave', actor: host.actor, ids }),
    });
    this.#blocked = new BlockedClients({
      clock,
      actor: host.actor,
      windowMs: policy.redeliveryWindowMs ?? 0,
      leader: () => this.#leader,
      reachesLeader: () => this.#reachesLeader,
      version: () => this.group.commandVersion,
      mayHaveLost: (dbIndex, key, reason) =>
        host.log.warn(MAY_HAVE_LOST, { db: policy.db + dbIndex, key: key.toString(), reason }),
      admit: (request, done) => this.#admit(request, done),
      wait: (clients, areAll) => reports.wait(clients, areAll),
      leave: ids => reports.leave(ids),
      submit: request => this.submit(request),
      submitInternal: request => this.#queue.submit(request),
    });
    const limitBytes = (): number => this.eviction.limitBytes;
    const groupPorts: GroupPorts = {
      clock,
      random,
      get limitBytes() {
        return limitBytes();
      },
      makeMachine: () =>
        new StateMachine(actors, hashKey, {
          log: host.log,
          lua: host.lua,
          publish: (space, channel, payload) => host.publish(space, channel, payload),
          firstDb: policy.db,
          listenerOf: dataset => this.#waits.listenerOf(dataset),
          countReads: host.countReads,
          evicted: () => this.eviction.evictedKeys++,
          isLfu: () => isLfu(policy.evictionPolicy),
          commandFailed: host.commandFailed,
          refused: refusal => host.refused(refusal),
          called: (db, command, args) => host.calledByScript(db, command, args),
          events: {
            get hasCommandEvents() {
              return host.keyspaceEvents.hasCommandEvents;
            },
            has: event => host.keyspaceEvents.has(event),
            publish: (db, key, event) => host.keyspaceEvents.publish(db, key, event),
          },
        }),
      applied: () => {
        this.#waits.serve();
        this.eviction.check();
      },
      failed: ({ index, args, error }) =>
        host.log.error(ENTRY_FAILED, { db: policy.db, index, ...describeFailure(TABLE, args, error) }),
      later: action => host.later(action),
      members: () => this.group.configuration?.members().map(nodeOfActor) ?? this.#voters.nodes,
      versionOf: name => this.#versionOf(name),
      send: (to, message) => void this.#sendTo(to, { type: 'raft', generation: this.group.generation, message }),
    };
    this.group = new Group(host.actor, groupPorts, logLimits);
    this.#expiry = new Expiry(this.group);
    this.eviction = new Evictor(this.group, policy, host, () =>
      this.#leader === undefined ? undefined : host.peerOf(this.#leader),
    );
    this.#redelivery = new Redelivery(this.group, {
      clock,
      isPresent: actor => host.processes.actorOf(nodeOfActor(actor)) === actor && this.#isReachable(nodeOfActor(actor)),
    });
    this.#replicas = policy.replicas === 'all' ? Number.POSITIVE_INFINITY : policy.replicas;
    this.#voters = new Voters(
      this.group,
      this.#replicas,
      host.processes,
      (to, message) => void this.#sendTo(to, message),
      () => this.#transferLeadership(),
      (event, fields) => host.log.warn(event, { db: policy.db, ...fields }),
    );
    this.#router = new RequestRouter(this.group, {
      actor: host.actor,
      clock,
      timeoutMs,
      unavailableReason: () => this.#unavailableReason(),
      isLeaderBusy: () => this.#contact.isLeaderBusy,
      eviction: this.eviction,
      otherVoters: () => this.#otherVoters(),
      peerOf: name => host.peerOf(name),
      send: (to, message) => this.#send(to, message),
    });
    this.#transfer = new LeadershipTransfer(this.group);
    this.#logger = new GroupLogger(this.group, policy.db, host.log);
    this.#queue = new CommandQueue(this.#router, clock, timeoutMs, host.soon);
    this.#gate = new VersionGate({
      clock,
      timeoutMs,
      knowsLeader: () => this.group.leads || this.#contact.leader !== undefined,
      canRise: () => this.group.versions.canRise,
      probe: done => this.#queue.submit(internalRequest('write', 0, [PING], done)),
    });
  }

  // The group

  /**
   * Bootstraps the group if this process is one of the first voters, which are chosen from the cluster's bootstrap
   * members.
   */
  bootstrapped(bootstrapMembers: readonly VoterCandidate[]): void {
    const voters = chooseVoters(bootstrapMembers, replicasWanted(this.#replicas, bootstrapMembers.length));
    if (this.#topology.epoch !== BOOTSTRAP_EPOCH || !voters.includes(this.#host.actor)) return;
    this.group.bootstrap(voters);
    // The version cannot rise while a voter is down, and the newer commands would be unavailable for that long.
    this.#gate.isEager = true;
    if (!this.durability.isOnDisk) {
      this.#host.log.info(
        'a strong keyspace is in memory only: it is lost if a majority of its voters stop at the same time',
        {
          db: this.policy.db,
          voters: voters.length,
        },
      );
    }
  }

  receive(from: Peer, message: StrongMessage): void {
    switch (message.type) {
      case 'raft':
        return this.group.isCurrent(message.generation) ? this.#router.receiveRaft(message.message) : undefined;
      case 'poll':
        return this.#polled(from, message);
      case 'report':
        this.#compare(message);
        return this.#voters.reported(from.name, message);
      case 'run':
        return this.#router.runFor(from, message);
      case 'ran':
        return this.#router.ran(from, message.id, message.outcome);
      case 'wait':
        if (this.#servesAsLeader) this.#waits.wait(from, message.actor, message.clients, message.areAll);
        return;
      case 'call':
        return this.#blocked.wake(message.ids);
      case 'leave':
        this.#waits.leave(message.actor, message.ids);
        // Elements that were reserved for these clients are free for others.
        return this.#waits.serve();
    }
  }

  get #leader(): NodeName | undefined {
    if (this.group.isSilent) return this.#contact.leader?.name;
    const leader = this.group.leader ?? this.#voters.status.leader;
    return leader && nodeOfActor(leader);
  }

  /** A silent member may still consider itself the leader after the others have elected a new one. */
  get #servesAsLeader(): boolean {
    return this.group.leads && !this.group.isSilent;
  }

  get #reachesLeader(): boolean {
    const { leader, isTwoWay } = this.#contact;
    return this.#servesAsLeader || (isTwoWay && leader!.name === this.#leader);
  }

  get reachableLeader(): NodeName | undefined {
    return this.#reachesLeader ? this.#leader : undefined;
  }

  #polled(from: Peer, poll: Poll): void {
    if (!this.group.isCurrent(poll.generation)) return;
    this.group.learnMembers(poll);
    this.#voters.polled(poll);
    const isFromLeader = poll.term >= (this.group.raft?.term ?? 0) && this.#contact.polled(from, poll);
    if (isFromLeader) this.group.versions.learn(poll.commandVersion ?? FIRST_VERSION);
    if (isFromLeader && poll.time !== undefined && !this.group.leads) this.group.clock.synchronize(poll.time);
    this.#send(from, this.#report());
  }

  #sendToLeader(message: StrongMessage): void {
    const leader = this.#leader === undefined ? undefined : this.#host.peerOf(this.#leader);
    if (leader !== undefined) this.#deliver(leader, message);
  }

  /** Sends a message about blocked clients. The receiver may be this node. */
  #deliver(to: Peer, message: StrongMessage): void {
    if (to.isSelf) this.receive(to, message);
    else this.#send(to, message);
  }

  /** On the leader: checks a follower's digest against its own. */
  #compare({ member, checkpoint }: Report): void {
    if (checkpoint === undefined || !this.group.leads || this.#diverged.has(member)) return;
    if (!this.group.digests.differFrom(checkpoint)) return;
    this.#diverged.add(member);
    this.#host.log.error(
      `${REPLICAS_DIFFER}, although both have run the same commands: compare keys with COTERIE EXPLAIN, then start the wrong node with an empty data-dir`,
      { db: this.policy.db, node: nodeOfActor(member), index: checkpoint.index },
    );
  }

  adopt(topology: Topology): void {
    this.#topology = topology;
    this.#hasLeft = !isMember(topology, this.#host.self.name);
    this.#router.membersChanged();
  }

  linkDown(peer: Peer): void {
    this.#router.linkDown(peer);
  }

  tick(): void {
    const nowMs = this.#host.clock.monotonicMs();
    if (nowMs >= this.#nextTickMs) {
      this.#nextTickMs = nowMs + TICK_MS;
      this.group.tick();
      this.#logger.tick();
      this.#router.groupTick();
      const freeBytes = this.replicasOf().map(peer => peer.freeBytes.get(this.policy.db) ?? Number.POSITIVE_INFINITY);
      this.#leastFreeBytes = Math.min(...freeBytes);
      this.#voters.tick(this.#report(), this.#topology, nowMs);
    }
    this.#watchNewKeys();
    if (!this.#host.clock.isExpiryPaused()) this.#expiry.tick();
    this.eviction.check();
    this.#redelivery.tick();
    if (this.#servesAsLeader) this.#waits.tick();
    else this.#waits.clear();
    const departureError = this.#departureError;
    if (departureError !== undefined) this.#blocked.unblockAll(departureError);
    this.#blocked.tick();
    this.group.compact();
    this.#router.tick();
    this.#gate.tick();
    this.#queue.tick();
  }

  prepareShutdown(): boolean {
    // A former member hears of no leader, so it would wait in vain for its successor.
    return (!this.#hasLeft && this.#transferLeadership()) || !this.#blocked.arePopsSettled;
  }

  stopDelivering(): boolean {
    return this.#blocked.stopDelivering();
  }

  /** Whether a leaving node must stay: the group has yet to remove it, or its last pops are unsettled. */
  get delaysDeparture(): boolean {
    return this.#hasMember || (this.#departureError !== undefined && !this.#blocked.isIdle);
  }

  /**
   * The error for blocking commands once this node is about to leave the cluster. Afterwards no leader would wake its
   * clients, and it could neither learn the outcome of a pop nor undo it.
   */
  get #departureError(): string | undefined {
    if (this.#hasLeft) return 'UNAVAILABLE this node has left the cluster';
    const { name } = this.#host.self;
    const isDeparting = !this.#hasMember && this.#topology.departing.some(member => member.name === name);
    return isDeparting ? 'UNAVAILABLE this node is leaving the cluster' : undefined;
  }

  #transferLeadership(): boolean {
    const { members } = this.#voters.status;
    return this.#transfer.proceed(
      members.filter(({ id }) => id !== this.group.id && this.#isReachable(nodeOfActor(id))),
    );
  }

  #report(): StrongMessage & { readonly type: 'report' } {
    const { id, isDurable, raft } = this.group;
    const applied = raft?.log.applied ?? 0;
    const { latest } = this.group.digests;
    const { leaderRegion } = this.policy;
    const member = { member: id, keepsLog: isDurable, ...(leaderRegion !== undefined && { leaderRegion }) };
    return { type: 'report', actor: this.#host.actor, ...member, applied, checkpoint: latest };
  }

  #sendTo(name: string, message: StrongMessage): boolean {
    const peer = this.#host.peerOf(name);
    return peer !== undefined && this.#send(peer, message);
  }

  #send(to: Peer, message: StrongMessage): boolean {
    const encoded = encodeStrong(this.policy.db, message);
    return mayOvertake(message) ? this.#host.send(to, encoded) : this.#host.sendOrdered(to, encoded);
  }

  // Requests

  get commands(): StrongCommands {
    return this;
  }

  rebootstrap(isForced: boolean): string | undefined {
    if (this.hasLeader) return `ERR the keyspace has a leader, ${this.#shownLeader}: it needs no new group`;
    if (this.group.hasDiscardedKeys && this.group.isDurable)
      return 'ERR this node was receiving a snapshot, and has its data only on disk: restart it first';
    if (this.group.hasDiscardedKeys && !isForced)
      return 'ERR this node was receiving a snapshot, and has none of the data: run the command on another voter, or add the word FORCE to start empty';
    const unreachable = isForced ? [] : this.#mayReturn();
    if (unreachable.length > 0)
      return `ERR ${unreachable.join(' and ')} may come back, with later writes: to give those up, add the word FORCE`;
    const voters = isForced || this.group.raft !== undefined ? [] : this.#survivingVoters();
    if (voters.length > 0)
      return `ERR this node has none of the data: run the command on ${voters.join(' or ')}, or add the word FORCE to start empty`;
    this.#host.log.warn('a client has bootstrapped a strong keyspace again from the data of this node', {
      db: this.policy.db,
      keys: this.group.machine.databases.keyCount,
    });
    this.group.rebootstrap();
    return undefined;
  }

  /** The nodes whose voters still have their logs, as far as this node knows. */
  #survivingVoters(): readonly string[] {
    const { members } = this.#voters.status;
    return members.filter(({ id, isVoter }) => isVoter && !this.#isLost(id)).map(({ id }) => nodeOfActor(id));
  }

  /** The unreachable nodes that could still restore the group, as far as this node knows. */
  #mayReturn(): readonly string[] {
    const left = this.#survivingVoters();
    if (left.length * 2 > this.#voters.nodes.length) return left.filter(name => name !== this.#host.self.name);
    // The voters may have changed since, and any unreachable node could be one: a leader polls all nodes that it
    // reaches.
    return allMembers(this.#topology).flatMap(({ name }) =>
      this.#isReachable(name) || this.#isForgotten(name) ? [] : name,
    );
  }

  submit(given: StrongRequest): void {
    const request = this.#withSettings(given);
    const version = this.group.commandVersion;
    const mayNeedMore =
      !fitsVersion(version, request) ||
      needsLargeEntry(version, request) ||
      (version < HIGH_DATABASES_VERSION && mayUseHighDatabase(this.policy.db, request)) ||
      (version < DATABASES_VERSION && request.selection !== undefined && isOnScripts(request));
    if (mayNeedMore) this.#submitWhenSettled(() => request);
    else if (this.#gate.isHolding) this.#gate.whenSettled(() => this.#submitNow(request));
    else this.#submitNow(request);
  }

  /** Adds the settings that a request's effect depends on, because other replicas may have different ones. */
  #withSettings(given: StrongRequest): StrongRequest {
    const { ttlMs, scriptSteps = DEFAULT_SCRIPT_STEPS } = this.policy;
    const request = ttlMs && !given.isRead ? { ...given, ttlMs } : given;
    return scriptSteps !== DEFAULT_SCRIPT_STEPS && isOnScripts(given) ? { ...request, scriptSteps } : request;
  }

  /** For a request whose meaning depends on the log version. It must not run while that is unknown. */
  #submitWhenSettled(request: () => StrongRequest): void {
    this.#gate.whenSettled(isSettled => {
      if (isSettled) this.#submitNow(request());
      else request().complete(errorReply(`UNAVAILABLE ${this.#unavailableReason()}`));
    });
  }

  #submitNow(given: StrongRequest): void {
    const version = this.group.commandVersion;
    const hasHighDatabases = version >= HIGH_DATABASES_VERSION;
    if (!hasHighDatabases && namesHighDatabase(this.policy.db, given)) return given.complete(this.#tooNew());
    const request = hasHighDatabases ? given : withoutHighDatabases(this.policy.db, given);
    if (version < LIMITS_VERSION && request.scriptSteps !== undefined)
      return this.#submitNow({ ...request, scriptSteps: undefined });
    if (!fitsVersion(version, request)) return request.complete(this.#tooNew());
    if (version < DATABASES_VERSION && request.selection !== undefined)
      return this.#submitNow({ ...request, selection: undefined });
    const mayGrowByScript = !request.mayGrow && !request.isRead && isOnScripts(request);
    const bytes = bytesOf(request);
    const sizeError = sizeErrorOf(version, request, bytes);
    if (sizeError !== undefined) return request.complete(errorReply(sizeError));
    const error = request.mayGrow || mayGrowByScript ? this.#checkMemory(bytes) : undefined;
    if (error === undefined) this.#queue.submit(request);
    // A script may free memory, so it runs, restricted.
    else if (mayGrowByScript) this.#queue.submit({ ...request, isOutOfMemory: true });
    else request.complete(errorReply(error));
  }

  #tooNew(): Buffer {
    return errorReply(this.hasLeader ? TOO_NEW : `UNAVAILABLE ${this.#unavailableReason()}`);
  }

  abortRequests(): void {
    this.#gate.abort();
    this.#queue.abort();
  }

  #versionOf(name: NodeName): CommandVersion {
    const peer = this.#host.peerOf(name);
    if (peer === undefined) return FIRST_VERSION;
    if (peer.isSelf) return NEWEST_VERSION;
    // A member that is down counts with its last release. Otherwise it would hold back eviction and the newer commands.
    const { linked, features = [] } = peer;
    return versionByFeatures(feature => (linked ? this.#host.supports(peer, feature) : features.includes(feature)));
  }

  /** The `OOM` error if a voter cannot take this many more bytes. */
  #checkMemory(bytes: number): string | undefined {
    const { maxMemoryBytes, db } = this.policy;
    if (this.group.isVoter && maxMemoryBytes > 0 && this.group.machine.databases.usedBytes + bytes > maxMemoryBytes)
      if (bytes > maxMemoryBytes || !this.eviction.canEvict) return OUT_OF_MEMORY.error;
    if (bytes < this.#leastFreeBytes) return undefined;
    const full = this.replicasOf().filter(peer => peer.lacksMemoryFor(db, bytes));
    return full.length === 0 ? undefined : outOfMemoryOn(full.map(({ name }) => name)).error;
  }

  wait(request: BlockingRequest): BlockedRequest {
    return this.#blocked.wait(request);
  }

  /** An older voter does not know the messages about blocked clients, their databases, or how to undo a pop. */
  #admit({ selection, blocking }: BlockingRequest, done: (error: Buffer | undefined) => void): void {
    const needed = Math.max(
      selection?.dbIndex ? DATABASES_VERSION : BLOCKING_VERSION,
      isHighDatabase(this.policy.db, selection?.dbIndex ?? 0) ? HIGH_DATABASES_VERSION : 0,
      blocking.undo ? UNDO_VERSION : 0,
    );
    const isSupported = (): boolean => this.group.commandVersion >= needed;
    const departureError = this.#departureError;
    if (departureError !== undefined) done(errorReply(departureError));
    else if (isSupported()) done(undefined);
    else this.#gate.whenSettled(() => done(isSupported() ? undefined : this.#tooNew()));
  }

  #otherVoters(): readonly Peer[] {
    return this.#voters.nodes.flatMap(name => {
      const peer = this.#host.peerOf(name);
      return peer === undefined || peer.isSelf || !peer.reachable ? [] : [peer];
    });
  }

  /** Why requests cannot run now, for error replies. */
  #unavailableReason(): string {
    const { failedIndex } = this.group;
    if (failedIndex !== undefined && !this.hasLeader)
      return `the keyspace has stopped at log entry ${failedIndex} because of an internal error: see the log of this node`;
    const voters = this.#voters.status.members.filter(({ isVoter }) => isVoter);
    if (voters.length === 0)
      return `this node knows no voter of the keyspace: if there is none, run COTERIE GROUPS BOOTSTRAP ${this.policy.db}`;
    const reachable = voters.filter(({ id }) => !this.#isLost(id) && this.#isReachable(nodeOfActor(id)));
    const lost = voters.filter(({ id }) => this.#isLost(id));
    const advice =
      lost.length * 2 < voters.length
        ? ''
        : `; ${lost.length} are lost for good, and COTERIE GROUPS BOOTSTRAP ${this.policy.db} restarts the group from one node's data`;
    return `${this.hasLeader ? 'no answer in time' : 'no leader'}: ${reachable.length} of ${voters.length} voters reachable${advice}`;
  }

  /**
   * A member is permanently lost if its process has exited without a disk, or its node was removed from the cluster.
   */
  #isLost(id: MemberId): boolean {
    const hasEnded = !this.group.isDurable && this.#host.processes.isGone(processOf(id));
    return hasEnded || this.#isForgotten(nodeOfActor(id));
  }

  #isForgotten(name: NodeName): boolean {
    return this.#host.peerOf(name) === undefined || this.#topology.change?.lost.includes(name) === true;
  }

  #isReachable(name: string): boolean {
    const peer = this.#host.peerOf(name);
    return peer?.isSelf === true || peer?.reachable === true;
  }

  // Client tracking

  watch(watcher: KeyWatcher | undefined): void {
    this.#watcher = watcher;
    this.group.machine.watch(watcher);
  }

  /** Invalidates all keys if the state machine has been replaced, by a snapshot or an empty one. */
  #watchNewKeys(): void {
    if (this.#watcher === undefined || this.group.machine.isWatched) return;
    this.watch(this.#watcher);
    this.#watcher.changedAll();
  }

  get lags(): boolean {
    return this.group.isVoter && !this.#router.canRunHere;
  }

  // For operators

  get replicaCount(): number {
    return Math.max(1, this.#voters.nodes.length);
  }

  replicasOf(): readonly Peer[] {
    return this.#voters.nodes.flatMap(name => this.#host.peerOf(name) ?? []);
  }

  describe(): ServerKeyspace {
    const { databases, replica } = this.group.machine;
    const majority = Math.floor(this.replicaCount / 2) + 1;
    return {
      ...describeEmpty(this.policy),
      replicas: this.replicaCount,
      readNeed: majority,
      writeNeed: majority,
      keys: databases.keyCount,
      expiring: databases.sum(({ store }) => store.expiringCount),
      usedBytes: databases.usedBytes,
      evictedKeys: this.eviction.evictedKeys,
      reservedBytes: databases.sum(({ reservedBytes }) => reservedBytes),
      databases: databases.filled.map(({ dbIndex, store }) => ({
        db: this.policy.db + dbIndex,
        keys: store.keyCount,
        expiring: store.expiringCount,
      })),
      lua: {
        scripts: replica.scripts.count,
        functions: replica.libraries.functionCount,
        libraries: replica.libraries.count,
      },
    };
  }

  keysOf(db: number): StrongDatabaseKeys {
    const dbIndex = db - this.policy.db;
    return new StrongDatabaseKeys(dbIndex, {
      node: this.#host.self.name,
      dataset: () => this.group.machine.databases.forReading(dbIndex),
      submit: request => this.submit(request),
    });
  }

  copy(done: (copy: ReplicaCopy | undefined) => void): void {
    const begin = (isUpToDate: boolean): void =>
      done(isUpToDate ? new ReplicaCopy(this.group.machine.replica, this.policy.db) : undefined);
    if (!this.#router.canRunHere || !this.group.whenUpToDate(begin)) done(undefined);
  }

  countKeys(done: CountDone): void {
    this.#submitForAll(hasSeveral => countRequest(hasSeveral ? COUNT_ALL : 'dbsize', 0, done));
  }

  flush(sink: OutcomeSink): void {
    this.#submitForAll(hasSeveral => flushRequest(hasSeveral ? 'flushall' : 'flushdb', 0, sink));
  }

  /** Submits a request on all databases. In earlier log versions only the first one can have keys. */
  #submitForAll(requestFor: (hasSeveral: boolean) => StrongRequest): void {
    if (lastDbOf(this.policy) === this.policy.db) return this.submit(requestFor(false));
    const isSupported = (): boolean => this.group.commandVersion >= DATABASES_VERSION;
    if (isSupported()) this.submit(requestFor(true));
    else this.#submitWhenSettled(() => requestFor(isSupported()));
  }

  whenReadable(action: () => void): void {
    this.group.whenIdle(action);
  }

  describeGroup(): ServerGroup {
    const { raft, id } = this.group;
    const { members } = this.#voters.status;
    return {
      db: this.policy.db,
      name: this.policy.name,
      leader: this.#shownLeader,
      failedIndex: this.group.failedIndex,
      term: raft?.term ?? 0,
      logVersion: this.group.commandVersion,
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

  get #shownLeader(): NodeName | undefined {
    if (this.group.failedIndex !== undefined) return this.#contact.leader?.name;
    const { leader } = this.#voters.status;
    return leader && nodeOfActor(leader);
  }

  /** Whether the group has a live leader, as far as this node knows. */
  get hasLeader(): boolean {
    if (this.group.failedIndex !== undefined) return this.#contact.leader !== undefined;
    const [leader] = this.#voters.nodes;
    return this.group.raft === undefined
      ? leader !== undefined && this.#isReachable(leader)
      : this.group.leader !== undefined;
  }

  /** Whether this node knows of any voter. */
  get isBootstrapped(): boolean {
    return this.#voters.nodes.length > 0;
  }

  get isOnlyVoter(): boolean {
    return this.group.isOnlyVoter;
  }

  /** Whether this node has a member that has not been removed. */
  get #hasMember(): boolean {
    return this.group.raft !== undefined;
  }
}
