import { Actors } from '../clock/actors.ts';
import { ClockGuard } from '../clock/clock-guard.ts';
import { HybridClock, wallMsOf } from '../clock/hybrid-clock.ts';
import { notBootstrapped } from '../commands/core/errors.ts';
import type { Server } from '../commands/core/server.ts';
import { setTunable } from '../commands/server/redis-tunables.ts';
import type { ClientQueryResponse } from '../commands/server-ports/clients.ts';
import { TABLE } from '../data/command-lookup.ts';
import { IN_MEMORY } from '../keyspaces/durability.ts';
import type { NodeHost, ScriptingHost } from '../keyspaces/engine-host.ts';
import { KeyspaceEvents } from '../keyspaces/keyspace-events.ts';
import { ReplicationCounters } from '../keyspaces/leaderless/keyspace/counters.ts';
import { firstOperationId } from '../keyspaces/operation-id.ts';
import { MalformedMessageError } from '../lib/byte-reader.ts';
import { randomHex } from '../lib/random.ts';
import { inRegion, regionOf } from '../lib/region.ts';
import { Bootstrap, type BootstrapEvent } from '../membership/bootstrap/bootstrap.ts';
import { CLOCK_UNKNOWN, type ClockVerdict } from '../membership/swim/clock-skew.ts';
import type { MemberState, MembershipEvent } from '../membership/swim/member.ts';
import type { Swim } from '../membership/swim/swim.ts';
import type { SwimMessage } from '../membership/swim/swim-messages.ts';
import { NO_LIMITS, type Peer } from '../peers/peer.ts';
import type { LogFields } from '../ports/log.ts';
import type { BusFeature, NodeName, PeerIdentity } from '../ports/outbox.ts';
import { BUS_FEATURES } from '../ports/outbox.ts';
import { KEYSPACE_EVENTS } from '../redis/keyspace-event-flags.ts';
import { allMembers, type ClusterIdentity, isOwner, type Topology } from '../topology/topology.ts';
import { MessageType } from '../wire/message-type.ts';
import { featureOfQuery } from './admin/client-messages.ts';
import { ClientQueries } from './admin/client-queries.ts';
import { Explainer } from './admin/explainer.ts';
import { FaultInjector } from './admin/fault-injection.ts';
import type { FaultMessage } from './admin/fault-messages.ts';
import { HttpAuthenticator } from './admin/http-auth.ts';
import { MemoryUsage } from './admin/memory-usage.ts';
import { RemoteBackups } from './admin/remote-backups.ts';
import { serverOf } from './admin/server-view.ts';
import { Cluster } from './cluster.ts';
import { Reports } from './console/reports.ts';
import { type ControlMessage, decodeControl, encodeControl } from './control-messages.ts';
import { RdbExports } from './export/rdb-exports.ts';
import { Saves } from './export/saves.ts';
import type { TrackingPorts } from './feeds/key-tracking.ts';
import { FreeMemoryReports } from './free-memory-reports.ts';
import { HitReports } from './hit-reports.ts';
import { InitialLoad } from './initial-load.ts';
import { logBootstrap, logClock, logMembership } from './log-events.ts';
import { type EngineFactory, makeEngines } from './make-engines.ts';
import { MEMBERSHIP_TICK_MS, makeSwim } from './make-swim.ts';
import { MemoryBudget } from './memory-budget.ts';
import type { NodeOptions, NodePorts } from './node-options.ts';
import type { NodeStatus } from './node-status.ts';
import { PeerAddresses } from './peer-addresses.ts';
import { PeerLinks } from './peer-links.ts';
import { ProcessIncarnations } from './process-incarnations.ts';
import { ProcessLiveness } from './process-liveness.ts';
import { PubSub } from './pubsub/pubsub.ts';
import { RingChanges } from './ring-changes.ts';
import { recordRoundTrip, unmeasured } from './round-trips.ts';
import { NodeSentinel } from './sentinel/node-sentinel.ts';
import type { ClientSocket } from './sessions/client-connection.ts';
import { Clients } from './sessions/clients.ts';
import { requestGate } from './sessions/request-gate.ts';
import { Session, type SessionEnvironment } from './sessions/session.ts';
import { makeEnvironment } from './sessions/session-environment.ts';
import { ClusterConfig } from './settings/cluster-config.ts';
import type { SettingEntry } from './settings/setting-messages.ts';
import { SharedSettings } from './settings/shared-settings.ts';
import { UnsavedConfig } from './settings/unsaved-config.ts';
import { NodeStorage } from './storage/node-storage.ts';
import { ClusterUsers } from './users/cluster-users.ts';
import { enforceChanges, reachesMajority, refusalOfUserChanges } from './users/user-changes.ts';
import type { Vitals } from './vitals.ts';

const NO_PEERS: readonly Peer[] = [];

/** How long a change of a shared setting waits for unresponsive members, in multiples of `request-timeout`. */
const SETTING_TIMEOUT_FACTOR = 5;

/**
 * A complete node without its sockets. Messages, link events and ticks come in through its methods, and all effects go
 * out through the ports. Both `io/` and the simulator run this class.
 */
export class Node implements NodeStatus {
  readonly counters = new ReplicationCounters();
  readonly clients: Clients;
  readonly rdbExports: RdbExports;
  /** Undefined except under `coterie server`. */
  readonly saves: Saves | undefined;
  readonly runner: SessionEnvironment['runner'];
  readonly actor: string;
  /** The node and its cluster, as commands see them. */
  readonly server: Server;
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
  /** The faults injected by fault commands. */
  readonly faults: FaultInjector;
  readonly #options: NodeOptions;
  readonly #ports: NodePorts;
  /** The machine's clock, corrected while it is skewed. */
  readonly #guard: ClockGuard;
  readonly #stamps = new HybridClock();
  /** The ports with the corrected clock. Everything uses them except SWIM, which measures the machine's clock skew. */
  readonly #guarded: NodePorts;
  readonly #makeEngines: EngineFactory;
  readonly #actors = new Actors();
  readonly #bootstrap: Bootstrap;
  readonly #links: PeerLinks;
  readonly #addresses: PeerAddresses;
  readonly #environment: SessionEnvironment;
  readonly #incarnations = new ProcessIncarnations();
  readonly #processes: ProcessLiveness;
  readonly #startedWallMs: number;
  readonly #startedMs: number;
  /** The node's data on disk. Undefined if it keeps everything in memory. */
  readonly storage: NodeStorage | undefined;
  #swim: Swim | undefined;
  #cluster: Cluster | undefined;
  /**
   * The cluster that this node is about to join. Building it takes a few hundred milliseconds, so it is built in
   * advance; otherwise writes would wait for this node.
   */
  #preparedCluster: Cluster | undefined;
  #explainer: Explainer | undefined;
  #ringChanges: RingChanges | undefined;
  #freeMemoryReports: FreeMemoryReports | undefined;
  readonly #memoryBudget: MemoryBudget;
  readonly #hitReports = new HitReports(({ name }, message) => {
    if (this.#ports.outbox.supports(name, 'eviction')) this.#sendControl(name, { kind: 'hits', message });
  });
  #viewVersion = 0;
  /** When this node was last unable to reach a majority of the members. */
  #cutOffMs = Number.NEGATIVE_INFINITY;
  #nextMembershipTickMs = 0;
  #rebuildingGossiped = false;
  #clock: ClockVerdict = CLOCK_UNKNOWN;

  /** @param engines replaces the built-in engines, to test the interface. */
  constructor(options: NodeOptions, ports: NodePorts, engines: EngineFactory = makeEngines) {
    this.#makeEngines = engines;
    this.#options = options;
    this.#ports = ports;
    this.#memoryBudget = new MemoryBudget(
      options.keyspaces,
      () => options.maxMemoryTotalBytes?.() ?? 0,
      () => this.initialLoad.isPending,
    );
    this.#guard = new ClockGuard(
      ports.clock,
      options.maxClockDriftMs,
      () => this.#checkClock(),
      () => this.clients.pause.isOn,
    );
    this.actor = `${options.name}.${randomHex(ports.random, 8)}`;
    this.#processes = new ProcessLiveness(this.actor, name => this.memberOf(name));
    const { preset, region, keyspaces } = options;
    const storageOptions = { ...options.disk, actor: this.actor, preset, region, keyspaces };
    this.storage = ports.disk && new NodeStorage(ports.disk, storageOptions, ports);
    this.#guarded = { ...ports, clock: this.#guard };
    this.#startedWallMs = ports.clock.wallMs();
    this.#startedMs = ports.clock.monotonicMs();
    this.#addresses = new PeerAddresses(options.name, ports.outbox);
    this.faults = new FaultInjector(options.name);
    this.#links = new PeerLinks(this.faults, {
      up: peer => this.#onLinkUp(peer),
      down: name => this.#onLinkDown(name),
      sendFaults: (name, message) => this.#sendControl(name, { kind: 'drill', message }),
    });
    this.#bootstrap = new Bootstrap(
      { ...options, self: this.identity() },
      {
        random: ports.random,
        send: (to, message) => this.#sendControl(to, { kind: 'founding', message }),
        dial: address => ports.outbox.dial(address),
        disconnect: address => this.#addresses.disconnectIfUnused(address),
        supportsRegions: name => ports.outbox.supports(name, 'regions'),
        join: (peer, replaces, limit) => this.#ringChanges!.requestJoin(peer, replaces, limit),
        event: event => this.#onBootstrap(event),
      },
    );
    this.pubsub = new PubSub({
      clock: ports.clock,
      firstId: this.#firstOperationId,
      log: ports.log,
      timeoutMs: options.replication.requestTimeoutMs,
      peers: () => this.#cluster?.peers ?? NO_PEERS,
      canSend: ({ name, linked }) => linked && ports.outbox.supports(name, 'pubsub'),
      countsReceivers: ({ name }) => ports.outbox.supports(name, 'commands-4'),
      send: ({ name }, { head, body }) => ports.outbox.send(name, head, body),
    });
    this.keyspaceEvents = new KeyspaceEvents((space, channel, payload) => this.pubsub.publish(space, channel, payload));
    this.keyspaceEvents.select(options.keyspaceEvents);
    this.settings = new SharedSettings({
      self: options.name,
      clock: this.#guard,
      timeoutMs: SETTING_TIMEOUT_FACTOR * options.replication.requestTimeoutMs,
      isAwaited: name => this.#cluster?.peerOf(name)?.alive === true,
      roundTripMs: name => this.#roundTripMsTo(name),
      overridesConfig: name => name === KEYSPACE_EVENTS || this.users.isConfigured(name),
      send: (to, message) => void this.#sendControl(to, { kind: 'setting', message }),
      changed: entries => this.#onSettings(entries),
      whenDurable: done => (this.storage === undefined ? done() : this.storage.whenDurable(done)),
    });
    this.initialLoad = new InitialLoad(this.settings, ports.log);
    this.users = this.#makeUsers();
    const feedPorts: TrackingPorts = {
      cluster: () => this.#cluster,
      clock: this.#guard,
      firstId: this.#firstOperationId,
      timeoutMs: options.replication.requestTimeoutMs,
      peers: () => this.#peersSupporting('feeds'),
      send: ({ name }, message) => this.#sendControl(name, { kind: 'feed', message }, true),
      soon: action => ports.soon(action),
    };
    this.clients = new Clients(feedPorts, ports.log);
    this.rdbExports = new RdbExports(this, ports);
    this.saves = ports.dumpFiles && new Saves(this, options, ports.dumpFiles, ports);
    this.runner = requestGate(this, this.keyspaceEvents, this.#guard);
    this.sentinel = new NodeSentinel(options, {
      clock: ports.clock,
      log: ports.log,
      cluster: () => this.#cluster,
      membership: () => this.server.membership,
      addressOf: ({ name, isSelf }) => (isSelf ? options.client : this.memberOf(name)?.identity.client),
      sessions: () => this.clients.sessions.values(),
      publish: (channel, payload) => this.pubsub.publishLocally(channel, payload),
    });
    this.server = serverOf(this, options, this.#guarded, this.#startedWallMs);
    for (const [name, value] of options.tunables ?? []) setTunable(this.server, name, value);
    this.clusterConfig = new ClusterConfig(options, this.settings, this.server.reconfigure, ports.log);
    this.unsavedConfig = new UnsavedConfig(this.server, ports.rewriteConfig);
    this.memoryUsage = new MemoryUsage(ports.process, this.server, options.preset !== undefined);
    this.clientQueries = new ClientQueries(
      {
        self: options.name,
        clock: ports.clock,
        firstId: this.#firstOperationId,
        timeoutMs: options.replication.requestTimeoutMs,
        peers: () => this.#cluster?.peers ?? NO_PEERS,
        canRead: ({ name }, query) => ports.outbox.supports(name, featureOfQuery(query)),
        send: (to, message, isOrdered) => this.#sendControl(to, { kind: 'clients', message }, isOrdered),
        later: action => ports.later(action),
      },
      this.server,
    );
    this.remoteBackups = new RemoteBackups({
      clock: ports.clock,
      firstId: this.#firstOperationId,
      peerOf: name => this.#cluster?.peerOf(name),
      canRead: ({ name }) => ports.outbox.supports(name, 'backup'),
      send: (to, message) => this.#sendControl(to, { kind: 'backup', message }),
      backUp: (name, done) => this.server.backup(name, done),
    });
    this.reports = new Reports(this, options, {
      clock: this.#guard,
      firstId: this.#firstOperationId,
      peers: () => this.#peersSupporting('reports'),
      send: ({ name }, message) => this.#sendControl(name, { kind: 'report', message }),
    });
    this.httpAuth = new HttpAuthenticator(this.users);
    this.#environment = makeEnvironment(this, this.#guard, options);
    // No client may authenticate until the users on disk are loaded.
    if (this.storage !== undefined) this.clients.pause.begin('all', Number.POSITIVE_INFINITY);
    this.storage?.load(
      settings => this.#onStoredSettings(settings),
      identity => this.#makeCluster(identity),
      (identity, cluster) => this.#onRestored(identity, cluster),
    );
  }

  get vitals(): Vitals | undefined {
    return this.#ports.vitals;
  }

  get isLoading(): boolean {
    return this.storage?.isLoading === true;
  }

  identity(): PeerIdentity {
    const { name, bus, client, region, zone, weight, version } = this.#options;
    const clusterId = this.#cluster?.id ?? '';
    return { name, actor: this.actor, clusterId, bus, client, ...inRegion(region), zone, weight, version };
  }

  #peersSupporting(feature: BusFeature): readonly Peer[] {
    const peers = this.#cluster?.peers ?? NO_PEERS;
    return peers.filter(({ name, isSelf, linked }) => !isSelf && linked && this.#ports.outbox.supports(name, feature));
  }

  get cluster(): Cluster | undefined {
    return this.#cluster;
  }

  get ringChanges(): RingChanges | undefined {
    return this.#ringChanges;
  }

  /** Whether this node was a member of the cluster and no longer is. */
  get hasLeft(): boolean {
    return this.#ringChanges?.hasLeft === true;
  }

  /**
   * Why this process must exit, if a later process with its name has become the member, or its settings do not fit the
   * ring. It then ignores all messages and ticks.
   */
  get supersededBecause(): string | undefined {
    return this.#incarnations.supersededBecause;
  }

  get viewVersion(): number {
    return this.#viewVersion;
  }

  get explainer(): Explainer | undefined {
    return this.#explainer;
  }

  get candidatesSeen(): number {
    return this.#bootstrap.seen;
  }

  memberOf(name: NodeName): MemberState | undefined {
    return this.#swim?.memberOf(name);
  }

  versionOf(name: NodeName): string | undefined {
    return this.#links.linked(name)?.version;
  }

  /** Whether SWIM considers exactly this process alive. */
  isAlive({ name, actor }: PeerIdentity): boolean {
    const member = this.memberOf(name);
    return member?.status === 'alive' && member.actor === actor;
  }

  get clockVerdict(): ClockVerdict {
    return this.#clock;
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
    this.#links.connected(peer);
  }

  /** Called when this node's link to the peer breaks. */
  linkDown(name: NodeName): void {
    this.#links.disconnected(name);
  }

  #onLinkUp(peer: PeerIdentity): void {
    this.#viewVersion++;
    // Must precede the welcome: a new member must not accept clients that the cluster would reject.
    if (this.#ports.outbox.supports(peer.name, 'setting')) this.settings.linkUp(peer.name);
    this.#bootstrap.linkUp(peer);
    this.#swim?.linkUp(peer, this.#nowMs());
    this.#cluster?.linkUp(peer.name);
    const member = this.#cluster?.peerOf(peer.name);
    if (member === undefined || member.isSelf) return;
    this.#freeMemoryReports?.linkUp(member);
    this.pubsub.linkUp(member);
  }

  #onLinkDown(name: NodeName): void {
    this.#viewVersion++;
    this.settings.linkDown(name);
    this.#bootstrap.linkDown(name);
    this.#swim?.linkDown(name, this.#nowMs());
    this.#cluster?.linkDown(name);
    const member = this.#cluster?.peerOf(name);
    if (member !== undefined) this.clients.tracking.linkDown(member);
  }

  /** Called when the peer opens a link to this node. This node dials back. */
  heard(peer: PeerIdentity): void {
    this.#incarnations.recordActor(peer, this.#swim);
    this.#bootstrap.heard(peer);
    const member = this.#cluster?.peerOf(peer.name);
    if (member !== undefined) this.pubsub.heard(member);
  }

  /** Handles a message from an authenticated peer. The node may retain the buffer. */
  receive(from: NodeName, message: Buffer): void {
    if (this.supersededBecause !== undefined || this.isLoading) return;
    if (message[0] === MessageType.control) return this.#receiveControl(from, message);
    const peer = this.#cluster?.senderOf(from, message);
    if (peer === undefined && PubSub.receives(message)) this.pubsub.missed();
    if (peer === undefined || peer.isSelf || this.faults.isCut(from)) return;
    if (this.#incarnations.isSuperseded(from, this.#swim)) return;
    try {
      if (PubSub.receives(message)) this.pubsub.receive(peer, message);
      else this.#cluster!.receive(peer, message);
    } catch (error) {
      if (!(error instanceof MalformedMessageError)) throw error;
      this.#ports.log.warn('a peer sent a malformed message', { peer: from, reason: error.message });
    }
  }

  /** Call this every few tens of milliseconds. */
  tick(): void {
    if (this.supersededBecause !== undefined) return;
    const nowMs = this.#nowMs();
    if (this.isLoading) return this.storage!.tick(nowMs);
    this.#environment.tickedMs = nowMs;
    this.memoryUsage.tick(nowMs);
    if (this.#cluster !== undefined && !reachesMajority(this.#cluster.peers)) this.#cutOffMs = nowMs;
    this.clients.tick(nowMs);
    this.rdbExports.tick(nowMs);
    this.saves?.tick(nowMs);
    if (nowMs >= this.#nextMembershipTickMs) {
      this.#nextMembershipTickMs = nowMs + MEMBERSHIP_TICK_MS;
      this.#bootstrap.tick(nowMs);
      if (!this.hasLeft) this.#tickSwim(nowMs);
      this.storage?.persistIncarnations(this.#swim?.members() ?? []);
      if (this.storage && this.#cluster) this.storage.features = BUS_FEATURES.filter(f => this.#cluster!.allSupport(f));
      this.#addresses.tick(nowMs);
      this.#ringChanges?.tick();
      this.#gossipRebuild();
      this.#checkClock();
      this.sentinel.tick();
    }
    this.#ringChanges?.prepareNext();
    if (this.#cluster !== undefined) {
      this.#memoryBudget.tick(this.#cluster.databases);
      this.#cluster.tick();
      this.#hitReports.tick(nowMs, this.#cluster.databases, this.#cluster.peers.length);
    }
    this.#freeMemoryReports?.tick(nowMs);
    this.pubsub.tick();
    this.settings.tick();
    this.storage?.tick(nowMs);
    this.#explainer?.tick();
    this.clientQueries.tick();
    this.remoteBackups.tick();
    this.reports.tick();
    this.clients.monitors.feed.tick();
    this.clients.tracking.tick();
  }

  #tickSwim(nowMs: number): void {
    this.#swim?.tick(nowMs);
    for (const { name } of unmeasured(this.#cluster?.peers ?? NO_PEERS)) this.#swim!.probe(name, nowMs);
  }

  /** For a peer in another region that is no member yet, or has no estimate, it is assumed to be `request-timeout`. */
  #roundTripMsTo(name: NodeName): number {
    const peer = this.#links.linked(name);
    if (peer === undefined || regionOf(peer) === regionOf(this.#options)) return 0;
    return this.#cluster?.peerOf(name)?.roundTripMs || this.#options.replication.requestTimeoutMs;
  }

  /** Reports that the event loop was blocked for `ms`. */
  observeLag(ms: number): void {
    this.#swim?.observeLag(ms);
    this.clients.spikes.add('event-loop', ms, this.#guard.wallMs());
  }

  /** Call this before closing the clients. @returns see `StrongCommands.stopDelivering`. */
  stopDelivering(): boolean {
    const databases = [...(this.cluster?.databases.values() ?? [])];
    return databases.map(({ commands }) => commands?.stopDelivering()).includes(true);
  }

  /** Call this before `leave`. @returns see `StrongCommands.prepareShutdown`. */
  prepareShutdown(): boolean {
    const databases = [...(this.#cluster?.databases.values() ?? [])];
    return databases.map(({ commands }) => commands?.prepareShutdown()).includes(true);
  }

  /** Call this before `leave`, once no client can write. @returns see `Engine.handOffWrites`. */
  handOffWrites(): boolean {
    const engines = this.hasLeft ? [] : (this.#cluster?.engines ?? []);
    return engines.map(engine => engine.handOffWrites?.()).includes(true);
  }

  /** Notifies the other nodes that this process is about to exit. */
  leave(): void {
    this.#swim?.leave(this.#nowMs());
  }

  get unavailableReason(): string | undefined {
    return this.hasLeft ? 'this node has left the cluster' : this.supersededBecause;
  }

  #receiveControl(from: NodeName, bytes: Buffer): void {
    const control = decodeControl(bytes);
    if (control === undefined) return this.#ports.log.warn('a peer sent a malformed message', { peer: from });
    if (control.kind === 'drill') return this.#receiveFaults(control.message);
    if (this.faults.isCut(from)) return;
    switch (control.kind) {
      case 'founding':
        return this.hasLeft ? undefined : this.#bootstrap.receive(from, control.message, this.#nowMs());
      case 'swim':
        if (!this.hasLeft) this.#receiveSwim(from, control.message);
        return;
      case 'topology':
        return this.#ringChanges?.agent.receive(from, control.message);
      case 'setting':
        return this.settings.receive(from, control.message);
      default: {
        const peer = this.#cluster?.peerOf(from);
        if (peer !== undefined) this.#receiveFromMember(peer, control);
      }
    }
  }

  #receiveFromMember(from: Peer, control: ControlMessage): void {
    const { monitors, tracking } = this.clients;
    switch (control.kind) {
      case 'explain':
        return this.#explainer?.receive(from, control.message);
      case 'clients':
        return this.clientQueries.receive(from, control.message);
      case 'backup':
        return this.remoteBackups.receive(from, control.message);
      case 'hits':
        return this.#hitReports.receive(this.#cluster!.databases, control.message);
      case 'report':
        return this.reports.receive(from, control.message);
      case 'feed':
        return (control.message.feed === 'commands' ? monitors : tracking).feed.receive(from, control.message);
    }
  }

  #receiveSwim(from: NodeName, message: SwimMessage): void {
    this.#swim?.receive(from, message, this.#nowMs());
    const peer = this.#cluster?.peerOf(from);
    if (peer !== undefined && message.type === 'gossip' && message.room !== undefined)
      peer.freeBytes = new Map(message.room);
  }

  #sendControl(to: NodeName, message: ControlMessage, isOrdered = false): boolean {
    if (message.kind !== 'drill' && this.faults.isCut(to)) return false;
    const { outbox } = this.#ports;
    const { head } = encodeControl(message);
    return isOrdered ? outbox.sendOrdered(to, head) : outbox.send(to, head);
  }

  #onBootstrap(event: BootstrapEvent): void {
    if (!('cluster' in event)) return logBootstrap(this.#ports.log, event);
    const { cluster } = event;
    const built = this.#clusterOf(cluster);
    this.#preparedCluster = event.type === 'expected' ? built : undefined;
    if (event.type === 'expected') return;
    this.#join(cluster, built);
    const returning = event.type === 'admitted' && event.returning && isOwner(cluster.topology, this.#options.name);
    logBootstrap(this.#ports.log, event, { returning, replaces: this.#options.replaces });
    if (returning) this.#cluster!.beginRebuild();
    this.storage?.begin(cluster, this.#cluster!);
    this.storage?.persistSettings(this.settings.entries);
    this.#ringChanges!.bootstrapGroups(event.bootstrapMembers);
    this.#gossipRebuild();
  }

  /** Called when the previous process's data has been loaded. */
  #onRestored(identity: ClusterIdentity, cluster: Cluster): void {
    this.#bootstrap.restore(identity);
    this.#join(identity, cluster);
    this.#ringChanges!.agent.rebootstrapGroup();
    this.#gossipRebuild();
  }

  /** Returns the prepared cluster if its id and epoch match, otherwise a new one. */
  #clusterOf(identity: ClusterIdentity): Cluster {
    const expected = this.#preparedCluster;
    const isExpected = expected?.id === identity.id && expected.topology.epoch === identity.topology.epoch;
    return isExpected ? expected : this.#makeCluster(identity);
  }

  #makeCluster(identity: ClusterIdentity): Cluster {
    const { name, replication } = this.#options;
    const { requestTimeoutMs } = replication;
    const host: NodeHost & ScriptingHost = {
      clock: this.#guard,
      stamps: this.#stamps,
      random: this.#ports.random,
      actors: this.#actors,
      processes: this.#processes,
      actor: this.actor,
      log: this.#ports.log,
      lua: this.#ports.lua,
      keyspaceEvents: this.keyspaceEvents,
      publish: (space, channel, payload) => this.pubsub.publish(space, channel, payload),
      calledByScript: (db, command, args) => this.clients.calledByScript(db, command, args),
      commandFailed: (args, error) => this.clients.failures.report(args, error),
      countReads: (hits, misses) => this.clients.counters.countReads(hits, misses),
      refused: refusal => this.users.log.add(refusal),
      soon: action => this.#ports.soon(action),
      later: action => this.#ports.later(action),
      durabilityOf: mode => this.storage?.durabilityOf(mode) ?? IN_MEMORY,
      whenDurable: done => (this.storage === undefined ? done() : this.storage.whenDurable(done)),
      sawEpoch: (from, epoch) => this.#ringChanges?.agent.sawEpoch(from.name, epoch),
    };
    const ports = { ...this.#guarded, stamps: this.#stamps, storedFeatures: () => this.storage?.features ?? [] };
    return new Cluster(identity, { name, requestTimeoutMs }, ports, clusterHost =>
      this.#makeEngines(
        { ...this.#options, keyspaces: this.#memoryBudget.keyspaces },
        { ...host, ...clusterHost },
        this.counters,
      ),
    );
  }

  /** Creates the parts that need a known cluster: ring changes, SWIM and the explainer. */
  #join(identity: ClusterIdentity, cluster: Cluster): void {
    this.#viewVersion++;
    const members = allMembers(identity.topology);
    this.#cluster = cluster;
    this.initialLoad.joined(identity.dataset);
    this.#ringChanges = this.#makeRingChanges(identity);
    const begun = this.storage?.start ?? { atMs: this.#startedWallMs, former: undefined };
    const start = { ...begun, waitedMs: this.#nowMs() - this.#startedMs };
    this.#swim = makeSwim(this.identity(), start, identity.topology, this.#options, this.#ports, {
      latestMs: () => Math.max(wallMsOf(this.#stamps.last), this.#guard.furthestMs),
      send: (to, message) => this.#sendControl(to, { kind: 'swim', message }),
      event: event => this.#onMembership(event),
      roundTrip: (name, ms) => recordRoundTrip(cluster.peers, cluster.peerOf(name), ms),
    });
    this.#freeMemoryReports = new FreeMemoryReports(cluster, (to, message) =>
      this.#sendControl(to.name, { kind: 'swim', message }),
    );
    this.#explainer = new Explainer({
      clock: this.#guard,
      databaseOf: db => cluster.databaseOf(db),
      firstId: this.#firstOperationId,
      timeoutMs: this.#options.replication.requestTimeoutMs,
      send: (to, message) => this.#sendControl(to, { kind: 'explain', message }),
    });
    this.#addresses.setMembers(members, this.#nowMs());
    this.faults.setMembers(new Set(members.map(({ name }) => name)));
    this.#checkClock();
    this.#links.reportAll();
  }

  #onMembership(event: MembershipEvent): void {
    this.#viewVersion++;
    const { type, member } = event;
    this.#ringChanges?.agent.processesChanged();
    if (type === 'superseded') this.storage?.persistSuperseded();
    if (type === 'superseded') return this.#incarnations.superseded(member);
    logMembership(this.#ports.log, event);
    const peer = this.#cluster?.peerOf(member.name);
    if (peer === undefined || peer.isSelf) return;
    // The new process may have a different `maxmemory`. If it has one, its report follows.
    if (type === 'restarted') peer.freeBytes = NO_LIMITS;
    if (!peer.alive && member.status === 'alive') this.#cluster!.peerReturned(peer);
    peer.updateStatus(member);
    if (member.status === 'unknown') return;
    this.#addresses.memberChanged(member);
    if (!this.#links.isConnected(member.name)) this.#ports.outbox.dial(member.identity.bus);
  }

  // Shared settings and users

  #onSettings(entries: readonly SettingEntry[]): void {
    const events = entries.find(({ name }) => name === KEYSPACE_EVENTS);
    if (events !== undefined) this.keyspaceEvents.select(events.value);
    this.storage?.persistSettings(this.settings.entries);
    this.users.adopt(entries);
    this.clusterConfig.adopt(entries, this.#cluster === undefined);
    this.initialLoad.update();
  }

  #onStoredSettings(entries: readonly SettingEntry[]): void {
    this.settings.merge(entries);
    this.users.warnOfOverridden();
    this.clients.resume();
  }

  #makeUsers(): ClusterUsers {
    const { aclFile, log, outbox } = this.#ports;
    return new ClusterUsers({
      self: this.#options.name,
      clock: this.#guard,
      log,
      table: TABLE,
      password: this.#options.password,
      file: aclFile,
      settings: this.settings,
      refusalOfChanges: () =>
        this.#cluster === undefined
          ? notBootstrapped(this.server.membership)
          : refusalOfUserChanges(this.#cluster.peers, ({ name }) => outbox.supports(name, 'setting')),
      refusalOfPasswords: () => this.#ports.refusalOfPasswords?.(),
      memberCount: () => this.#cluster?.peers.length ?? 1,
      queryFiles: (action, done) => {
        const responses: string[] = [];
        const take = ({ texts }: ClientQueryResponse) => responses.push(...texts);
        this.clientQueries.query({ about: 'aclfile', action }, take, error => done(error ?? responses));
      },
      changed: users => enforceChanges(users, this.#cutOffMs, this.users, this.clients.sessions.values()),
    });
  }

  // The ring

  #makeRingChanges(identity: ClusterIdentity): RingChanges {
    return new RingChanges(this.identity(), identity.topology, this.#cluster!, {
      random: this.#ports.random,
      log: this.#ports.log,
      send: (to, message) => this.#sendControl(to, { kind: 'topology', message }),
      processes: this.#processes,
      memberOf: name => this.memberOf(name),
      identity: () => this.identity(),
      learned: topology => this.#bootstrap.getReady(topology),
      adopted: topology => this.#onAdopted(topology),
      monotonicMs: () => this.#nowMs(),
      groupDisk: this.storage?.groupDisk,
      tombstoneHorizonMs: this.#options.tombstoneHorizonMs,
      keyspaces: this.#options.keyspaces,
      halt: (reason, isDataStale) => {
        if (isDataStale) this.storage?.persistSuperseded();
        this.#incarnations.halt(reason);
      },
    });
  }

  /** Called when this node has adopted a later epoch. */
  #onAdopted(topology: Topology): void {
    const before = new Set([...this.#swim!.members()].map(({ name }) => name));
    const members = allMembers(topology);
    this.#viewVersion++;
    this.storage?.adopted(topology);
    this.clients.tracking.clients.changedAll();
    this.#bootstrap.follow(topology, done =>
      this.storage === undefined ? done() : this.storage.retryUntilDurable(done),
    );
    this.#swim!.setMembers(members);
    this.faults.setMembers(new Set(members.map(({ name }) => name)));
    this.#addresses.setMembers(members, this.#nowMs());
    for (const { name } of members) {
      // The link to a new member may already be up. Report it now.
      const linked = before.has(name) ? undefined : this.#links.linked(name);
      if (linked !== undefined) this.#onLinkUp(linked);
    }
    this.#gossipRebuild();
  }

  // Fault injection

  /** Isolates a node or cuts the link between two, or undoes that, and notifies the other nodes. */
  injectFault(about: readonly NodeName[], down: boolean): void {
    this.faults.issue(about, down, this.#guard.wallMs());
    this.#applyFaults({ about, down });
  }

  #receiveFaults(message: FaultMessage): void {
    if (this.#options.faultCommands && this.faults.merge(message)) this.#applyFaults({ by: 'another node' });
  }

  #applyFaults(fields: LogFields): void {
    this.#viewVersion++;
    this.#ports.log.warn('a fault command has changed the injected faults', {
      ...fields,
      inForce: this.faults.activeCount,
    });
    this.#links.applyOrders();
  }

  /** Gossips whether this node is rebuilding, if that has changed. */
  #gossipRebuild(): void {
    const slots = this.#cluster?.rebuildingSlots ?? 0;
    if (slots > 0 === this.#rebuildingGossiped) return;
    this.#viewVersion++;
    this.#rebuildingGossiped = slots > 0;
    this.#cluster!.self.rebuilding = slots > 0;
    this.#swim?.setRebuilding(slots > 0);
    this.#ports.log.info(slots > 0 ? 'rebuilding from the other replicas' : 'rebuilt', { slots });
  }

  #checkClock(): void {
    if (this.#swim === undefined) return;
    const before = this.#clock;
    this.#clock = this.#swim.checkClock(this.#nowMs());
    const { state, offsetMs } = this.#clock;
    this.#guard.judged({ state, offsetMs, latestMs: this.#swim.latestMs() }, this.#stamps.last);
    const isClockOff = this.#guard.cannotTimestampReason !== undefined;
    if (this.#cluster!.self.clockOff !== isClockOff) this.#viewVersion++;
    this.#cluster!.self.clockOff = isClockOff;
    logClock(this.#ports.log, before, this.#clock);
  }

  get #firstOperationId(): number {
    return firstOperationId({ actors: this.#actors, self: this.#actors.intern(this.actor) });
  }

  #nowMs(): number {
    return this.#ports.clock.monotonicMs();
  }
}
