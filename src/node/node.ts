import { Actors } from '../cluster/clocks/actors.ts';
import { ClockGuard } from '../cluster/clocks/clock-guard.ts';
import { HybridClock } from '../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../cluster/peers/peer.ts';
import type { ClusterIdentity } from '../cluster/topology/topology.ts';
import { setTunable } from '../commands/core/redis-tunables.ts';
import { TABLE } from '../commands/execution/command-lookup.ts';
import type { ClientQueryResponse } from '../commands/ports/clients.ts';
import type { Server } from '../commands/ports/server.ts';
import { notBootstrapped } from '../commands/syntax/errors.ts';
import { ReplicationCounters } from '../dynamo/keyspace/counters.ts';
import { IN_MEMORY } from '../engine-host/durability.ts';
import type { NodeHost, ScriptingHost } from '../engine-host/engine-host.ts';
import { KeyspaceEvents, type OriginOf } from '../engine-host/keyspace-events.ts';
import { firstOperationId } from '../engine-host/operation-id.ts';
import { MessageType } from '../engine-host/wire/message-type.ts';
import { MalformedMessageError } from '../lib/byte-reader.ts';
import type { NodeName, PeerIdentity } from '../lib/ports/outbox.ts';
import { randomHex } from '../lib/random.ts';
import { WorkingMemory } from '../lib/working-memory.ts';
import { KEYSPACE_EVENTS, parseEventSelection } from '../protocol/redis/keyspace-event-flags.ts';
import { ScriptCache } from '../scripting/scripts/script-cache.ts';
import { GraphCache } from '../search/vector/graph-cache.ts';
import { ClientQueries } from './admin/client-queries.ts';
import { Explainer } from './admin/explainer.ts';
import { HttpAuthenticator } from './admin/http-auth.ts';
import { MembershipView } from './admin/membership-view.ts';
import { MemoryUsage } from './admin/memory-usage.ts';
import { RemoteBackups } from './admin/remote-backups.ts';
import { serverOf } from './admin/server-view.ts';
import { Cluster } from './cluster/cluster.ts';
import { NodeClusterView } from './cluster-view/node-cluster-view.ts';
import type { ClientSocket } from './connection/client-connection.ts';
import { RdbExports } from './export/rdb-exports.ts';
import { Saves } from './export/saves.ts';
import type { TrackingPorts } from './feeds/key-tracking.ts';
import { ClusterMember, MEMBERSHIP_TICK_MS } from './member/cluster-member.ts';
import { type ControlMessage, decodeControl } from './member/control-messages.ts';
import { HitReports } from './member/hit-reports.ts';
import { type EngineFactory, makeEngines } from './member/make-engines.ts';
import { MemoryBudget } from './member/memory-budget.ts';
import type { NodeStatus } from './member/node-status.ts';
import { compareStamps, type SettingEntry } from './messages/setting-messages.ts';
import { ClusterConfig } from './options/cluster-config.ts';
import type { NodeOptions, NodePorts } from './options/node-options.ts';
import { type ConfigChanges, UnsavedConfig } from './options/unsaved-config.ts';
import type { Vitals } from './options/vitals.ts';
import { NodeStorage } from './persistence/node-storage.ts';
import { HeldMessages } from './pubsub/held-messages.ts';
import { PubSub } from './pubsub/pubsub.ts';
import { Reports } from './reporting/reports.ts';
import { NodeSentinel } from './sentinel/node-sentinel.ts';
import { Clients, makeEnvironment } from './sessions/clients.ts';
import { Session } from './sessions/session.ts';
import type { SessionEnvironment } from './sessions/session-environment.ts';
import { enforceChanges, reachesMajority, refusalOfUserChanges } from './sessions/user-changes.ts';
import { ConfigEdits } from './settings/config-edits.ts';
import { InitialLoad } from './settings/initial-load.ts';
import { SharedSettings } from './settings/shared-settings.ts';
import { ClusterUsers } from './users/cluster-users.ts';

export const MALFORMED = 'a peer sent a malformed message';

/** How long a change of a shared setting waits for unresponsive members, in multiples of `request-timeout`. */
const SETTING_TIMEOUT_FACTOR = 5;

/**
 * A complete node without its sockets. Messages, link events and ticks come in through its methods, and all effects go
 * out through the ports. Both `io/` and the simulator run this class.
 */
export class Node implements NodeStatus {
  readonly counters = new ReplicationCounters();
  readonly workingMemory = new WorkingMemory();
  readonly member: ClusterMember;
  readonly clients: Clients;
  readonly rdbExports: RdbExports;
  readonly graphs: GraphCache;
  readonly #scripts = new ScriptCache();
  /** Undefined except under `coterie server`. */
  readonly saves: Saves | undefined;
  readonly actor: string;
  /** The node and its cluster, as commands see them. */
  readonly server: Server;
  readonly membership: MembershipView;
  readonly clusterView: NodeClusterView;
  readonly pubsub: PubSub;
  readonly sentinel: NodeSentinel;
  readonly memoryUsage: MemoryUsage;
  /** Queries the clients of all nodes. */
  readonly clientQueries: ClientQueries;
  readonly remoteBackups: RemoteBackups;
  readonly reports: Reports;
  readonly httpAuth: HttpAuthenticator;
  readonly keyspaceEvents: KeyspaceEvents;
  readonly settings: SharedSettings;
  readonly clusterConfig: ClusterConfig;
  readonly unsavedConfig: UnsavedConfig;
  readonly initialLoad: InitialLoad;
  readonly users: ClusterUsers;
  readonly explainer: Explainer;
  readonly #held: HeldMessages;
  readonly #options: NodeOptions;
  readonly #ports: NodePorts;
  /** The machine's clock, corrected while it is skewed. */
  readonly #guard: ClockGuard;
  readonly #stamps = new HybridClock();
  /** The ports with the corrected clock. Everything uses them except SWIM, which measures the machine's clock skew. */
  readonly #guarded: NodePorts;
  readonly #makeEngines: EngineFactory;
  readonly #actors = new Actors();
  readonly #environment: SessionEnvironment;
  /** The node's data on disk. Undefined if it keeps everything in memory. */
  readonly storage: NodeStorage | undefined;
  readonly #memoryBudget: MemoryBudget;
  readonly #configEdits: ConfigEdits | undefined;
  readonly #hitReports = new HitReports(({ name }, message) => {
    this.member.links.send(name, { kind: 'hits', message });
  });
  /** When this node was last unable to reach a majority of the members. */
  #cutOffMs = Number.NEGATIVE_INFINITY;
  #nextMembershipTickMs = 0;

  /** @param engines replaces the built-in engines, to test the interface. */
  constructor(options: NodeOptions, ports: NodePorts, engines: EngineFactory = makeEngines) {
    this.#makeEngines = engines;
    this.#options = options;
    this.#ports = ports;
    this.graphs = new GraphCache(ports.graphFiles, ports.log);
    this.#memoryBudget = new MemoryBudget(options, () => this.initialLoad.isPending);
    this.#guard = new ClockGuard(
      ports.clock,
      options.maxClockDriftMs,
      () => this.member.checkClock(),
      () => this.clients.pause.isOn,
    );
    this.actor = `${options.name}.${randomHex(ports.random, 8)}`;
    const { preset, region, keyspaces } = options;
    const storageOptions = { ...options.disk, actor: this.actor, preset, region, keyspaces };
    this.storage = ports.disk && new NodeStorage(ports.disk, storageOptions, ports);
    this.#guarded = { ...ports, clock: this.#guard };
    this.settings = new SharedSettings({
      self: options.name,
      clock: this.#guard,
      timeoutMs: SETTING_TIMEOUT_FACTOR * options.replication.requestTimeoutMs,
      isAwaited: name => this.cluster?.peerOf(name)?.alive === true,
      roundTripMs: name => member.roundTripMsTo(name),
      overridesConfig: name => name === KEYSPACE_EVENTS || this.users.isConfigured(name),
      send: (to, message) => void links.send(to, { kind: 'setting', message }),
      changed: entries => this.#onSettings(entries),
      whenDurable: done => (this.storage === undefined ? done() : this.storage.whenDurable(done)),
    });
    const { actor, settings, storage } = this;
    const member = new ClusterMember(
      options,
      ports,
      { actor, guard: this.#guard, stamps: this.#stamps, settings, storage },
      {
        makeCluster: identity => this.#makeCluster(identity),
        joined: ({ dataset }) => this.initialLoad.joined(dataset),
        adopted: () => this.clients.tracking.clients.changedAll(),
        linkUp: peer => this.pubsub.linkUp(peer),
        linkDown: peer => this.clients.tracking.linkDown(peer),
        receive: (from, control) => this.#receiveControl(from, control),
      },
    );
    this.member = member;
    const { links } = member;
    const timeoutMs = options.replication.requestTimeoutMs;
    const firstId = firstOperationId({ actors: this.#actors, actor });
    this.#held = new HeldMessages({
      clock: ports.clock,
      log: ports.log,
      workingMemory: this.workingMemory,
      timeoutMs: options.replication.sessionTimeoutMs,
      cluster: () => this.cluster,
      soon: action => ports.soon(action),
    });
    this.pubsub = new PubSub({
      held: this.#held,
      hasEvents: () => this.keyspaceEvents.hasCommandEvents,
      workingMemory: this.workingMemory,
      clock: ports.clock,
      firstId,
      log: ports.log,
      timeoutMs,
      peers: () => member.peers,
      isDraining: ({ name }) => ports.outbox.isDraining?.(name) === true,
      send: ({ name }, { head, body }) => ports.outbox.send(name, head, body),
    });
    this.keyspaceEvents = new KeyspaceEvents(this.pubsub.publish.bind(this.pubsub), this.#originOf);
    this.keyspaceEvents.select(options.keyspaceEvents);
    this.initialLoad = new InitialLoad(this.settings, ports.log);
    this.users = this.#makeUsers();
    const feedPorts: TrackingPorts = {
      workingMemory: this.workingMemory,
      held: this.#held,
      originOf: this.#originOf,
      cluster: () => this.cluster,
      clock: this.#guard,
      firstId,
      timeoutMs,
      peers: () => member.linkedPeers,
      send: ({ name }, message) => links.send(name, { kind: 'feed', message }, true),
      soon: action => ports.soon(action),
    };
    this.clients = new Clients(feedPorts, ports.log, () => ports.process.cpuSeconds(), options.maxInFlightBytes);
    this.rdbExports = new RdbExports(this, ports);
    this.saves = ports.dumpFiles && new Saves(this, options, ports.dumpFiles, ports);
    this.sentinel = new NodeSentinel(options, {
      clock: ports.clock,
      log: ports.log,
      cluster: () => this.cluster,
      membership: () => this.server.membership,
      addressOf: ({ name, isSelf }) => (isSelf ? options.client : member.memberOf(name)?.identity.client),
      sessions: () => this.clients.sessions.values(),
      publish: (channel, payload) => this.pubsub.publishLocally(channel, payload),
    });
    this.membership = new MembershipView(member, options);
    this.clusterView = new NodeClusterView(this, options, ports);
    this.server = serverOf(this, options, this.#guarded, member.startedWallMs);
    for (const [name, value] of options.tunables ?? []) setTunable(this.server, name, value);
    this.clusterConfig = new ClusterConfig(options, this.settings, this.server.reconfigure, ports.log);
    this.unsavedConfig = new UnsavedConfig(this.server, this.users, changes => this.#rewriteConfig(changes));
    this.#configEdits =
      ports.configOrigin &&
      new ConfigEdits({
        self: options.name,
        clock: this.#guard,
        log: ports.log,
        origin: ports.configOrigin,
        settings,
        parts: [this.clusterConfig, this.users],
      });
    this.memoryUsage = new MemoryUsage(ports.process, this.server, this.workingMemory, options);
    this.clientQueries = new ClientQueries(
      {
        scripts: this.#scripts,
        self: options.name,
        clock: ports.clock,
        firstId,
        timeoutMs,
        peers: () => member.peers,
        send: (to, message, isOrdered) => links.send(to, { kind: 'clients', message }, isOrdered),
        later: action => ports.later(action),
      },
      this.server,
    );
    this.remoteBackups = new RemoteBackups({
      clock: ports.clock,
      firstId,
      peerOf: name => this.cluster?.peerOf(name),
      send: (to, message) => links.send(to, { kind: 'backup', message }),
      backUp: (name, done) => this.server.backup(name, done),
    });
    this.reports = new Reports(this, options, {
      clock: this.#guard,
      firstId,
      peers: () => member.linkedPeers,
      send: ({ name }, message) => links.send(name, { kind: 'report', message }),
    });
    this.explainer = new Explainer({
      clock: this.#guard,
      databaseOf: db => this.cluster?.databaseOf(db),
      firstId,
      timeoutMs,
      send: (to, message) => links.send(to, { kind: 'explain', message }),
    });
    this.httpAuth = new HttpAuthenticator(this.users);
    this.#environment = makeEnvironment(this, this.#guard, options);
    // No client may authenticate until the users on disk are loaded.
    if (this.storage !== undefined) this.clients.pause.begin('all', Number.POSITIVE_INFINITY);
    this.storage?.load(
      settings => this.#onStoredSettings(settings),
      identity => this.#makeCluster(identity),
      (identity, cluster) => member.restored(identity, cluster),
    );
  }

  get vitals(): Vitals | undefined {
    return this.#ports.vitals;
  }

  /** Undefined until the cluster is bootstrapped. */
  get cluster(): Cluster | undefined {
    return this.member.cluster;
  }

  /**
   * The id of this process's first client. Later ids count up and stay below 2^53. They are unique across processes,
   * because the start is 52 random bits of the actor.
   */
  get firstClientId(): number {
    return Number.parseInt(this.actor.slice(-13), 16) + 1;
  }

  /** Called when a client connects. @param onProgress see `Session`. */
  openSession(socket: ClientSocket, onProgress: () => void): Session {
    const session = new Session(this.#environment, socket, onProgress);
    this.clients.add(session);
    return session;
  }

  /** Called when this node's link to the peer is ready to send. */
  linkUp(peer: PeerIdentity): void {
    this.member.links.connected(peer);
  }

  /** Called when this node's link to the peer breaks. */
  linkDown(name: NodeName): void {
    this.member.links.disconnected(name);
  }

  /** Called when the peer opens a link to this node. This node dials back. */
  heard(peer: PeerIdentity): void {
    this.member.heard(peer);
    const member = this.cluster?.peerOf(peer.name);
    if (member !== undefined) this.pubsub.heard(member);
  }

  /** Handles a message from an authenticated peer. The node may retain the buffer. */
  receive(from: NodeName, message: Buffer): void {
    const { member } = this;
    if (member.supersededBecause !== undefined || member.isLoading) return;
    if (message[0] === MessageType.control) {
      const control = decodeControl(message);
      return control === undefined ? this.#ports.log.warn(MALFORMED, { peer: from }) : member.receive(from, control);
    }
    const peer = member.cluster?.senderOf(from, message);
    if (peer === undefined && PubSub.receives(message)) this.pubsub.missed();
    if (peer === undefined || !member.accepts(peer)) return;
    try {
      if (PubSub.receives(message)) this.pubsub.receive(peer, message);
      else this.cluster!.receive(peer, message);
      this.#held.recheck();
    } catch (error) {
      if (!(error instanceof MalformedMessageError)) throw error;
      this.#ports.log.warn(MALFORMED, { peer: from, reason: error.message });
    }
  }

  /** Call this every few tens of milliseconds. */
  tick(): void {
    const { member } = this;
    if (member.supersededBecause !== undefined) return;
    const nowMs = this.#ports.clock.monotonicMs();
    if (member.isLoading) return this.storage!.tick(nowMs);
    this.#environment.tickedMs = nowMs;
    this.memoryUsage.tick(nowMs);
    if (this.cluster !== undefined && !reachesMajority(this.cluster.peers)) this.#cutOffMs = nowMs;
    this.clients.tick(nowMs);
    this.rdbExports.tick(nowMs);
    this.saves?.tick(nowMs);
    const isSlowTick = nowMs >= this.#nextMembershipTickMs;
    if (isSlowTick) {
      this.#nextMembershipTickMs = nowMs + MEMBERSHIP_TICK_MS;
      member.tick(nowMs);
      this.sentinel.tick();
      this.clusterView.tick();
    }
    member.ringChanges?.prepareNext();
    if (this.cluster !== undefined) {
      this.#memoryBudget.tick(nowMs, this.cluster.databases);
      this.storage?.disk.countLiveData(this.cluster.databases, this.workingMemory.usedBytes);
      this.cluster.tick(isSlowTick);
      if (!member.hasLeft) this.#configEdits?.tick(name => this.cluster!.peerOf(name) !== undefined);
      this.#hitReports.tick(nowMs, this.cluster.databases, this.cluster.peers.length);
    }
    member.freeMemoryReports?.tick(nowMs);
    this.#held.tick();
    this.pubsub.tick();
    this.settings.tick();
    this.storage?.tick(nowMs);
    this.explainer.tick();
    this.clientQueries.tick();
    this.remoteBackups.tick();
    this.reports.tick();
    this.clients.monitors.feed.tick();
    this.clients.tracking.tick();
  }

  /** Reports that the event loop was blocked for `ms`. */
  observeLag(ms: number): void {
    this.member.observeLag(ms);
    this.clients.spikes.add('event-loop', ms, this.#guard.wallMs());
  }

  /** Call this before the deadlines of a graceful shutdown start. See `EngineMembership.beginShutdown`. */
  beginShutdown(): void {
    for (const { membership } of this.cluster?.engines ?? []) membership.beginShutdown?.();
  }

  /** Call this before closing the clients. @returns see `BlockedClients.stopDelivering` and `HeldMessages.drain`. */
  stopDelivering(): boolean {
    const databases = [...(this.cluster?.databases.values() ?? [])];
    return [this.#held.drain(), ...databases.map(({ commands }) => commands?.blocked.stopDelivering())].includes(true);
  }

  /** Call this before `ClusterMember.leave`. @returns see `StrongCommands.prepareShutdown`. */
  prepareShutdown(): boolean {
    const databases = [...(this.cluster?.databases.values() ?? [])];
    return databases.map(({ commands }) => commands?.prepareShutdown()).includes(true);
  }

  /** Call this before `ClusterMember.leave`, once no client can write. @returns see `EngineMembership.handOffWrites`. */
  handOffWrites(): boolean {
    const engines = this.member.hasLeft ? [] : (this.cluster?.engines ?? []);
    return engines.map(engine => engine.membership.handOffWrites?.()).includes(true);
  }

  /** Reads of a strong keyspace miss no committed write, so its messages have no causes. */
  readonly #originOf: OriginOf = (db, slots, seen) => {
    const database = this.cluster?.databaseOf(db);
    return database?.commands === undefined ? database?.originOf?.(slots, seen) : undefined;
  };

  #receiveControl(from: Peer, control: ControlMessage): void {
    const { monitors, tracking } = this.clients;
    switch (control.kind) {
      case 'explain':
        return this.explainer.receive(from, control.message);
      case 'clients':
        return this.clientQueries.receive(from, control.message);
      case 'backup':
        return this.remoteBackups.receive(from, control.message);
      case 'hits':
        return this.#hitReports.receive(this.cluster!.databases, control.message);
      case 'report':
        return this.reports.receive(from, control.message);
      case 'feed':
        return (control.message.feed === 'commands' ? monitors : tracking).feed.receive(from, control.message);
    }
  }

  #makeCluster(identity: ClusterIdentity): Cluster {
    const { name, replication } = this.#options;
    const { requestTimeoutMs } = replication;
    const host: NodeHost & ScriptingHost = {
      clock: this.#guard,
      stamps: this.#stamps,
      random: this.#ports.random,
      actors: this.#actors,
      processes: this.member.processes,
      actor: this.actor,
      log: this.#ports.log,
      lua: this.#ports.lua,
      scripts: this.#scripts,
      stemmer: this.#ports.stemmer,
      graphs: this.graphs,
      scriptCompiler: this.#ports.scriptCompiler,
      keyspaceEvents: this.keyspaceEvents,
      originOf: this.#originOf,
      publish: (space, channel, payload, origin) => this.pubsub.publish(space, channel, payload, origin),
      publishAndConfirm: (space, channel, payload, done, origin) => {
        this.pubsub.publishAndCount(space, channel, payload, done, origin);
        return this.pubsub.countTimeoutMs;
      },
      takeCensus: (query, done) => this.pubsub.takeCensus(query, done),
      orderedFields: this.#options.orderedFields,
      calledByScript: (db, command, args) => this.clients.calledByScript(db, command, args),
      longScripts: () => this.clients.longScripts,
      initialLoad: this.initialLoad,
      workingMemory: this.workingMemory,
      commandFailed: (args, error) => this.clients.failures.report(args, error),
      countReads: (hits, misses) => this.clients.counters.countReads(hits, misses),
      refused: refusal => this.users.log.add(refusal),
      soon: action => this.#ports.soon(action),
      later: action => this.#ports.later(action),
      durabilityOf: mode => this.storage?.durabilityOf(mode) ?? IN_MEMORY,
      whenDurable: done => (this.storage === undefined ? done() : this.storage.whenDurable(done)),
      isSalvaged: () => this.storage?.isSalvaged === true,
      unavailableReason: () => this.member.unavailableReason,
      sawEpoch: (from, epoch) => this.member.ringChanges?.agent.sawEpoch(from.name, epoch),
    };
    const ports = { ...this.#guarded, stamps: this.#stamps };
    return new Cluster(identity, { name, requestTimeoutMs }, ports, clusterHost =>
      this.#makeEngines(
        { ...this.#options, keyspaces: this.#memoryBudget.keyspaces },
        { ...host, ...clusterHost },
        this.counters,
      ),
    );
  }

  // Shared settings and users

  #onSettings(adopted: readonly SettingEntry[]): void {
    this.#configEdits?.apply();
    const entries = adopted.filter(entry => compareStamps(entry, this.settings.entries.get(entry.name)) >= 0);
    const events = entries.find(({ name }) => name === KEYSPACE_EVENTS);
    if (events !== undefined) this.keyspaceEvents.select(events.value);
    this.storage?.persistSettings(this.settings.entries);
    this.users.adopt(entries);
    this.clusterConfig.adopt(entries, this.cluster === undefined);
    this.initialLoad.update();
  }

  #onStoredSettings(entries: readonly SettingEntry[]): void {
    this.settings.merge(entries);
    this.#configEdits?.ignoreLaterRecord();
    this.users.warnOfOverridden();
    this.clients.resume();
  }

  #rewriteConfig(changes: ConfigChanges): string | undefined {
    const { rewriteConfig } = this.#ports;
    const failure =
      rewriteConfig === undefined ? 'The server is running without a config file' : rewriteConfig(changes);
    if (failure !== undefined) return failure;
    const shared = [...changes.settings].filter(([name]) => this.clusterConfig.isClusterWide(name));
    const values = new Map([...shared, ...this.users.directivesOf(changes.users)]);
    if (values.has(KEYSPACE_EVENTS)) values.set(KEYSPACE_EVENTS, parseEventSelection(values.get(KEYSPACE_EVENTS)!));
    this.#configEdits?.rewritten(values);
    return undefined;
  }

  #makeUsers(): ClusterUsers {
    const { aclFile, log } = this.#ports;
    return new ClusterUsers({
      self: this.#options.name,
      clock: this.#guard,
      log,
      table: TABLE,
      password: this.#options.password,
      file: aclFile,
      settings: this.settings,
      refusalOfChanges: () =>
        this.cluster === undefined ? notBootstrapped(this.server.membership) : refusalOfUserChanges(this.cluster.peers),
      refusalOfUsers: proposed => this.#ports.refusalOfUsers?.(proposed),
      refusalOfSave: () => this.#ports.refusalOfAclSave?.(),
      memberCount: () => this.cluster?.peers.length ?? 1,
      queryFiles: (action, done) => {
        const responses: string[] = [];
        const take = ({ texts }: ClientQueryResponse) => responses.push(...texts);
        this.clientQueries.query({ about: 'aclfile', action }, take, error => done(error ?? responses));
      },
      changed: users => enforceChanges(users, this.#cutOffMs, this.users, this.clients.sessions.values()),
    });
  }
}
