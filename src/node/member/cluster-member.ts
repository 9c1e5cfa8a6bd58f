import { Bootstrap, type BootstrapEvent } from '../../cluster/bootstrap/bootstrap.ts';
import type { ClockGuard } from '../../cluster/clocks/clock-guard.ts';
import { type HybridClock, wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import { CLOCK_UNKNOWN, type ClockVerdict } from '../../cluster/failure-detector/clock-skew.ts';
import type { MemberState, MembershipEvent } from '../../cluster/failure-detector/member.ts';
import { Swim } from '../../cluster/failure-detector/swim.ts';
import type { SwimMessage } from '../../cluster/failure-detector/swim-messages.ts';
import { NO_LIMITS, type Peer } from '../../cluster/peers/peer.ts';
import { allMembers, type ClusterIdentity, isOwner, type Topology } from '../../cluster/topology/topology.ts';
import type { NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import { inRegion, regionOf } from '../../lib/region.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { NodeOptions, NodePorts } from '../options/node-options.ts';
import type { NodeStorage } from '../persistence/node-storage.ts';
import { OldCopies } from '../persistence/old-copies.ts';
import type { SharedSettings } from '../settings/shared-settings.ts';
import type { ControlMessage } from './control-messages.ts';
import { FaultInjector } from './fault-injection.ts';
import { FreeMemoryReports } from './free-memory-reports.ts';
import { logBootstrap, logClock, logMembership } from './log-events.ts';
import { PeerAddresses } from './peer-addresses.ts';
import { PeerLinks } from './peer-links.ts';
import { ProcessIncarnations } from './process-incarnations.ts';
import { ProcessLiveness } from './process-liveness.ts';
import { RingChanges } from './ring-changes.ts';
import { recordRoundTrip, unmeasured } from './round-trips.ts';

const NO_PEERS: readonly Peer[] = [];

/** The interval of SWIM's ticks. */
export const MEMBERSHIP_TICK_MS = 100;

/** The parts of the node that its membership needs. */
export interface MemberParts {
  readonly actor: string;
  readonly guard: ClockGuard;
  readonly stamps: HybridClock;
  readonly settings: SharedSettings;
  readonly storage: NodeStorage | undefined;
}

/** What the rest of the node does for its membership, and hears from it. */
export interface MemberEvents {
  makeCluster(identity: ClusterIdentity): Cluster;
  joined(identity: ClusterIdentity): void;
  /** This node has adopted a later epoch. */
  adopted(): void;
  linkUp(member: Peer): void;
  linkDown(member: Peer): void;
  /** A control message that is not about membership. */
  receive(from: Peer, control: ControlMessage): void;
}

/**
 * This node as a member of its cluster. It bootstraps or joins the cluster, and then keeps the view of it current: by
 * the links, SWIM's verdicts and the epochs of the ring.
 */
export class ClusterMember {
  /** Undefined until the cluster is bootstrapped. */
  cluster: Cluster | undefined;
  ringChanges: RingChanges | undefined;
  freeMemoryReports: FreeMemoryReports | undefined;
  /** Changes whenever the members or their states may have changed. */
  viewVersion = 0;
  /** How this node's wall clock compares with the members' clocks. */
  clockVerdict: ClockVerdict = CLOCK_UNKNOWN;
  readonly links: PeerLinks;
  /** The faults injected by fault commands. */
  readonly faults: FaultInjector;
  readonly processes: ProcessLiveness;
  readonly startedWallMs: number;
  readonly #options: NodeOptions;
  readonly #ports: NodePorts;
  readonly #parts: MemberParts;
  readonly #storage: NodeStorage | undefined;
  readonly #events: MemberEvents;
  readonly #bootstrap: Bootstrap;
  readonly #addresses: PeerAddresses;
  readonly #incarnations = new ProcessIncarnations();
  readonly #oldCopies: OldCopies;
  readonly #startedMs: number;
  #swim: Swim | undefined;
  /**
   * The cluster that this node is about to join. Building it takes a few hundred milliseconds, so it is built in
   * advance; otherwise writes would wait for this node.
   */
  #preparedCluster: Cluster | undefined;
  #rebuildingGossiped = false;

  constructor(options: NodeOptions, ports: NodePorts, parts: MemberParts, events: MemberEvents) {
    this.#options = options;
    this.#ports = ports;
    this.#parts = parts;
    this.#storage = parts.storage;
    this.#events = events;
    this.processes = new ProcessLiveness(this.#parts.actor, name => this.memberOf(name));
    this.startedWallMs = ports.clock.wallMs();
    this.#startedMs = ports.clock.monotonicMs();
    this.#addresses = new PeerAddresses(options.name, ports.outbox);
    this.faults = new FaultInjector(options.name);
    this.links = new PeerLinks(this.faults, ports.outbox, ports.log, {
      up: peer => this.#onLinkUp(peer),
      down: name => this.#onLinkDown(name),
      faultsChanged: () => this.viewVersion++,
    });
    // The link decides, because an old copy of a store also has an old version of the cluster.
    const hasLineages = (name: NodeName): boolean => (ports.outbox.commonVersion(name) ?? 0) >= SINCE.lineages;
    this.#oldCopies = new OldCopies(this.#storage?.marks, {
      log: ports.log,
      members: () => this.peers.map(({ name }) => name),
      isAlive: name => {
        const process = name === options.name ? this.identity() : this.links.linked(name);
        return process !== undefined && this.isAlive(process);
      },
      isHeldWithout: name => this.cluster!.isHeldWithout(this.cluster!.peerOf(name)!),
      hasLineages,
      send: (to, message) => {
        if (this.links.linked(to) && hasLineages(to)) this.links.send(to, { kind: 'store', message });
      },
      stop: (witness, mayRebuild) => this.#onOldCopy(witness, mayRebuild),
    });
    this.#bootstrap = new Bootstrap(
      { ...options, self: this.identity() },
      {
        random: ports.random,
        send: (to, message) => this.links.send(to, { kind: 'founding', message }),
        commonVersion: name => ports.outbox.commonVersion(name),
        dial: address => ports.outbox.dial(address),
        disconnect: address => this.#addresses.disconnectIfUnused(address),
        join: (peer, replaces, limit) => this.ringChanges!.requestJoin(peer, replaces, limit),
        event: event => this.#onBootstrap(event),
      },
    );
  }

  // Status

  /** Whether the node is still loading its data from disk. Until then it takes part in nothing. */
  get isLoading(): boolean {
    return this.#storage?.isLoading === true;
  }

  /** What this node sends in a bus handshake. The cluster id is empty before the bootstrap. */
  identity(): PeerIdentity {
    const { name, bus, client, region, zone, weight, version } = this.#options;
    const clusterId = this.cluster?.id ?? '';
    return { name, actor: this.#parts.actor, clusterId, bus, client, ...inRegion(region), zone, weight, version };
  }

  /** All members, including this node; none before the bootstrap. */
  get peers(): readonly Peer[] {
    return this.cluster?.peers ?? NO_PEERS;
  }

  /** The other members that are linked. */
  get linkedPeers(): readonly Peer[] {
    return this.peers.filter(({ isSelf, linked }) => !isSelf && linked);
  }

  /** Whether this node was a member of the cluster and no longer is. */
  get hasLeft(): boolean {
    return this.ringChanges?.hasLeft === true;
  }

  /**
   * Why this process must exit, if a later process with its name has become the member, or its settings do not fit the
   * ring. It then ignores all messages and ticks.
   */
  get supersededBecause(): string | undefined {
    return this.#incarnations.supersededBecause;
  }

  /** Why the node rejects clients' commands; undefined if it serves them. */
  get unavailableReason(): string | undefined {
    if (this.#oldCopies.isOld) return 'the data directory of this node is an old copy';
    return this.hasLeft ? 'this node has left the cluster' : this.supersededBecause;
  }

  /** How many nodes, this one included, are ready to bootstrap a cluster. */
  get candidatesSeen(): number {
    return this.#bootstrap.seen;
  }

  /** What SWIM knows about the member. */
  memberOf(name: NodeName): MemberState | undefined {
    return this.#swim?.memberOf(name);
  }

  /** The release that a connected peer runs, if it has reported one. */
  versionOf(name: NodeName): string | undefined {
    return this.links.linked(name)?.version;
  }

  /** Whether SWIM has not given up on exactly this process. A busy one is often suspected for a moment. */
  mayBeRunning({ name, actor }: PeerIdentity): boolean {
    const member = this.memberOf(name);
    return (member?.status === 'alive' || member?.status === 'suspect') && member.actor === actor;
  }

  /** Whether SWIM considers exactly this process alive. */
  isAlive({ name, actor }: PeerIdentity): boolean {
    const member = this.memberOf(name);
    return member?.status === 'alive' && member.actor === actor;
  }

  /** For a peer in another region that is no member yet, or has no estimate, it is assumed to be `request-timeout`. */
  roundTripMsTo(name: NodeName): number {
    const peer = this.links.linked(name);
    if (peer === undefined || regionOf(peer) === regionOf(this.#options)) return 0;
    return this.cluster?.peerOf(name)?.roundTripMs || this.#options.replication.requestTimeoutMs;
  }

  // Links and messages

  #onLinkUp(peer: PeerIdentity): void {
    this.viewVersion++;
    this.#oldCopies.linkUp(peer);
    // Must precede the welcome: a new member must not accept clients that the cluster would reject.
    this.#parts.settings.linkUp(peer.name);
    this.#bootstrap.linkUp(peer);
    this.#swim?.linkUp(peer, this.#nowMs());
    this.cluster?.linkUp(peer.name);
    const member = this.cluster?.peerOf(peer.name);
    if (member === undefined || member.isSelf) return;
    this.freeMemoryReports?.linkUp(member);
    this.#events.linkUp(member);
  }

  #onLinkDown(name: NodeName): void {
    this.viewVersion++;
    this.#parts.settings.linkDown(name);
    this.#bootstrap.linkDown(name);
    this.#swim?.linkDown(name, this.#nowMs());
    this.cluster?.linkDown(name);
    const member = this.cluster?.peerOf(name);
    if (member !== undefined) this.#events.linkDown(member);
  }

  /** The peer has opened a link to this node. This node dials back. */
  heard(peer: PeerIdentity): void {
    this.#incarnations.recordActor(peer, this.#swim);
    this.#oldCopies.heard(peer);
    this.#bootstrap.heard(peer);
  }

  /** Whether this peer's data messages count: it is not cut off, has no old store, and is not superseded. */
  accepts({ name, isSelf }: Peer): boolean {
    return (
      !isSelf &&
      !this.faults.isCut(name) &&
      !this.#oldCopies.refuses(name) &&
      !this.#incarnations.isSuperseded(name, this.#swim)
    );
  }

  /** Handles a control message about membership, and passes a member's other messages on. */
  receive(from: NodeName, control: ControlMessage): void {
    if (control.kind !== 'drill' && this.faults.isCut(from)) return;
    if (control.kind !== 'store' && this.#oldCopies.refuses(from)) return;
    switch (control.kind) {
      case 'store':
        return this.#oldCopies.receive(from, control.message);
      case 'drill':
        return this.#options.faultCommands ? this.links.receiveFaults(control.message) : undefined;
      case 'founding':
        return this.hasLeft ? undefined : this.#bootstrap.receive(from, control.message, this.#nowMs());
      case 'swim':
        return this.hasLeft ? undefined : this.#receiveSwim(from, control.message);
      case 'topology':
        return this.ringChanges?.agent.receive(from, control.message);
      case 'setting':
        return this.#parts.settings.receive(from, control.message);
      default: {
        const peer = this.cluster?.peerOf(from);
        if (peer !== undefined) this.#events.receive(peer, control);
      }
    }
  }

  #onOldCopy(witness: NodeName, mayRebuild: boolean): void {
    const advice = mayRebuild
      ? 'the next start sets it aside, and rebuilds from the other replicas'
      : 'it is kept, because the others may lack some of its data. Start this node again once all others are up, and it rebuilds. If it still exits, start it once with --salvage yes, although deleted keys may reappear, or with an empty data-dir';
    if (mayRebuild) this.#storage!.giveUpOldCopy();
    this.#incarnations.halt(`the data directory is an old copy, as ${witness} reports: ${advice}`);
  }

  #receiveSwim(from: NodeName, message: SwimMessage): void {
    this.#swim?.receive(from, message, this.#nowMs());
    const peer = this.cluster?.peerOf(from);
    if (peer === undefined || message.type !== 'gossip' || message.room === undefined) return;
    peer.freeBytes = new Map(message.room);
    peer.diskRoomBytes = message.disk ?? Number.POSITIVE_INFINITY;
    peer.diskRewriteBytes = message.rewrite ?? Number.POSITIVE_INFINITY;
  }

  // Time

  /** Call this every `MEMBERSHIP_TICK_MS`. */
  tick(nowMs: number): void {
    this.#oldCopies.tick(nowMs);
    this.#bootstrap.tick(nowMs);
    if (!this.hasLeft) this.#tickSwim(nowMs);
    this.#storage?.persistIncarnations(this.#swim?.members() ?? []);
    this.#addresses.tick(nowMs);
    this.ringChanges?.tick();
    this.#gossipRebuild();
    this.checkClock();
  }

  #tickSwim(nowMs: number): void {
    this.#swim?.tick(nowMs);
    for (const { name } of unmeasured(this.peers)) this.#swim!.probe(name, nowMs);
  }

  observeLag(ms: number): void {
    this.#swim?.observeLag(ms);
  }

  checkClock(): void {
    if (this.#swim === undefined) return;
    const before = this.clockVerdict;
    this.clockVerdict = this.#swim.checkClock(this.#nowMs());
    const { state, offsetMs } = this.clockVerdict;
    const status = { state, offsetMs, latestMs: this.#swim.latestMs(), majority: this.#swim.majorityClock };
    this.#parts.guard.judged(status, this.#parts.stamps.last);
    const isClockOff = this.#parts.guard.cannotTimestampReason !== undefined;
    if (this.cluster!.self.clockOff !== isClockOff) this.viewVersion++;
    this.cluster!.self.clockOff = isClockOff;
    logClock(this.#ports.log, before, this.clockVerdict);
  }

  // Joining and leaving

  #onBootstrap(event: BootstrapEvent): void {
    if (!('cluster' in event)) return logBootstrap(this.#ports.log, event);
    const { cluster } = event;
    const built = this.#clusterOf(cluster);
    this.#preparedCluster = event.type === 'expected' ? built : undefined;
    if (event.type === 'expected') return;
    this.#join(cluster, built);
    const returning = event.type === 'admitted' && event.returning && isOwner(cluster.topology, this.#options.name);
    logBootstrap(this.#ports.log, event, { returning, replaces: this.#options.replaces });
    if (returning) this.cluster!.beginRebuild();
    this.#storage?.begin(cluster, this.cluster!);
    this.#storage?.persistSettings(this.#parts.settings.entries);
    this.ringChanges!.bootstrapGroups(event.bootstrapMembers);
    this.#gossipRebuild();
  }

  /** Called when the previous process's data has been loaded. */
  restored(identity: ClusterIdentity, cluster: Cluster): void {
    this.#bootstrap.restore(identity);
    this.#join(identity, cluster);
    this.ringChanges!.agent.rebootstrapGroup();
    this.#gossipRebuild();
  }

  /** Returns the prepared cluster if its id and epoch match, otherwise a new one. */
  #clusterOf(identity: ClusterIdentity): Cluster {
    const expected = this.#preparedCluster;
    const isExpected = expected?.id === identity.id && expected.topology.epoch === identity.topology.epoch;
    return isExpected ? expected : this.#events.makeCluster(identity);
  }

  /** Creates the parts that need a known cluster: ring changes and SWIM. */
  #join(identity: ClusterIdentity, cluster: Cluster): void {
    this.viewVersion++;
    const members = allMembers(identity.topology);
    this.cluster = cluster;
    this.#events.joined(identity);
    this.ringChanges = this.#makeRingChanges(identity);
    const begun = this.#storage?.start ?? { atMs: this.startedWallMs, former: undefined };
    const start = { ...begun, waitedMs: this.#nowMs() - this.#startedMs };
    const { maxClockDriftMs, membership } = this.#options;
    const timings = { tickIntervalMs: MEMBERSHIP_TICK_MS, maxClockDriftMs, ...membership };
    this.#swim = new Swim(
      { self: this.identity(), start, members, timings },
      {
        random: this.#ports.random,
        // SWIM measures clock skew, so it gets the machine's clock, uncorrected.
        wallMs: () => this.#ports.clock.wallMs(),
        latestMs: () => Math.max(wallMsOf(this.#parts.stamps.last), this.#parts.guard.furthestMs),
        send: (to, message) => this.links.send(to, { kind: 'swim', message }),
        event: event => this.#onMembership(event),
        roundTrip: (name, ms) => recordRoundTrip(cluster.peers, cluster.peerOf(name), ms),
      },
    );
    this.freeMemoryReports = new FreeMemoryReports(cluster, this.#storage?.disk, (to, message) =>
      this.links.send(to.name, { kind: 'swim', message }),
    );
    this.#addresses.setMembers(members, this.#nowMs());
    this.faults.setMembers(new Set(members.map(({ name }) => name)));
    this.checkClock();
    this.links.reportAll();
  }

  #onMembership(event: MembershipEvent): void {
    this.viewVersion++;
    const { type, member } = event;
    this.ringChanges?.agent.processesChanged();
    if (type === 'superseded') this.#storage?.persistSuperseded();
    if (type === 'superseded') return this.#incarnations.superseded(member);
    logMembership(this.#ports.log, event);
    const peer = this.cluster?.peerOf(member.name);
    if (peer === undefined || peer.isSelf) return;
    // The new process may have a different `maxmemory` or disk. If it has limits, its report follows.
    if (type === 'restarted') {
      peer.freeBytes = NO_LIMITS;
      peer.diskRoomBytes = peer.diskRewriteBytes = Number.POSITIVE_INFINITY;
    }
    if (!peer.alive && member.status === 'alive') this.cluster!.peerReturned(peer);
    peer.updateStatus(member);
    if (member.status === 'unknown') return;
    this.#addresses.memberChanged(member);
    if (!this.links.isConnected(member.name)) this.#ports.outbox.dial(member.identity.bus);
  }

  #makeRingChanges(identity: ClusterIdentity): RingChanges {
    return new RingChanges(this.identity(), identity.topology, this.cluster!, {
      random: this.#ports.random,
      log: this.#ports.log,
      send: (to, message) => this.links.send(to, { kind: 'topology', message }),
      processes: this.processes,
      commonVersion: name => this.#ports.outbox.commonVersion(name),
      memberOf: name => this.memberOf(name),
      identity: () => this.identity(),
      learned: topology => this.#bootstrap.getReady(topology),
      adopted: topology => this.#onAdopted(topology),
      monotonicMs: () => this.#nowMs(),
      groupDisk: this.#storage?.groupDisk,
      tombstoneHorizonMs: this.#options.tombstoneHorizonMs,
      keyspaces: this.#options.keyspaces,
      halt: (reason, isDataStale) => {
        if (isDataStale) this.#storage?.persistSuperseded();
        this.#incarnations.halt(reason);
      },
    });
  }

  /** Called when this node has adopted a later epoch. */
  #onAdopted(topology: Topology): void {
    const before = new Set([...this.#swim!.members()].map(({ name }) => name));
    const members = allMembers(topology);
    this.viewVersion++;
    this.#storage?.adopted(topology);
    this.#events.adopted();
    this.#bootstrap.follow(topology, done =>
      this.#storage === undefined ? done() : this.#storage.retryUntilDurable(done),
    );
    this.#swim!.setMembers(members);
    this.faults.setMembers(new Set(members.map(({ name }) => name)));
    this.#addresses.setMembers(members, this.#nowMs());
    for (const { name } of members) {
      // The link to a new member may already be up. Report it now.
      const linked = before.has(name) ? undefined : this.links.linked(name);
      if (linked !== undefined) this.#onLinkUp(linked);
    }
    this.#gossipRebuild();
  }

  /** Gossips whether this node is rebuilding, if that has changed. */
  #gossipRebuild(): void {
    const slots = this.cluster?.rebuildingSlots ?? 0;
    if (slots > 0 === this.#rebuildingGossiped) return;
    this.viewVersion++;
    this.#rebuildingGossiped = slots > 0;
    this.cluster!.self.rebuilding = slots > 0;
    this.#swim?.setRebuilding(slots > 0);
    this.#ports.log.info(slots > 0 ? 'rebuilding from the other replicas' : 'rebuilt', { slots });
  }

  /** Notifies the other nodes that this process is about to exit. */
  leave(): void {
    this.#swim?.leave(this.#nowMs());
  }

  #nowMs(): number {
    return this.#ports.clock.monotonicMs();
  }
}
