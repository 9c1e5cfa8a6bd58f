import type { Users } from '../../commands/acl/users.ts';
import type { ClientAnswer, ClientQuestion } from '../../commands/client-questions.ts';
import type { Tracking } from '../../commands/client-tracking.ts';
import { changeOfImmutable } from '../../commands/config-set.ts';
import type { Connection } from '../../commands/context.ts';
import { NO_DISK } from '../../commands/errors.ts';
import type { LatencySpikes } from '../../commands/latency-spikes.ts';
import type { Monitoring } from '../../commands/monitor.ts';
import type {
  ExplainWhat,
  PausedCommands,
  QuarantinedRecord,
  ReplicaVersion,
  Server,
  ServerDisk,
  ServerGroup,
  ServerKeyspace,
  ServerMemory,
  ServerMoves,
  ServerNode,
  ServerSlotRange,
  SettingProblem,
  SlowCommands,
} from '../../commands/server.ts';
import type { Channels } from '../../commands/subscriptions.ts';
import {
  type ConvergenceResult,
  type Database,
  describeEmpty,
  type Engine,
  type EngineGauges,
  NO_GAUGES,
  type Unavailable,
} from '../../keyspaces/engine.ts';
import { drawBelow } from '../../lib/draw.ts';
import { KEYSPACE_EVENTS, shownEventSelection } from '../../lib/event-selection.ts';
import { type HashKey, halfSipHash } from '../../lib/half-sip-hash.ts';
import type { Histogram } from '../../lib/histogram.ts';
import { allMembers } from '../../membership/topology.ts';
import type { Peer } from '../../placement/peer.ts';
import type { MadeBackup } from '../../ports/disk.ts';
import type { NodeName, PeerIdentity } from '../../ports/outbox.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import { END_OF_KEYS, type KeyPage, type KeyPlace } from '../../store/key-page.ts';
import type { Outcome } from '../../store/outcome.ts';
import type { Cluster } from '../cluster.ts';
import type { Node } from '../node.ts';
import type { NodeOptions, NodePorts } from '../node-options.ts';
import { errorOf } from '../sessions/awaited-operations.ts';
import type { AclLog } from '../users/acl-log.ts';

const GAUGES = Object.keys(NO_GAUGES) as (keyof EngineGauges)[];

/** The node and its cluster, as commands see them. */
export class ServerView implements Server {
  readonly runId: string;
  readonly startedWallMs: number;
  readonly #node: Node;
  readonly #options: NodeOptions;
  readonly #ports: NodePorts;
  #cluster: Server['cluster'];
  /** The last view of each keyspace. It is valid while `Node.viewVersion` stays the same. */
  readonly #views = new Map<number, KeyspaceView>();
  /** Ids for Redis Cluster's commands, by node name. */
  readonly #nodeIds = new Map<NodeName, string>();

  constructor(node: Node, options: NodeOptions, ports: NodePorts, startedWallMs: number, runId: string) {
    this.#node = node;
    this.#options = options;
    this.#ports = ports;
    this.runId = runId;
    this.startedWallMs = startedWallMs;
  }

  get version(): string {
    return this.#options.version;
  }

  get processId(): number {
    return this.#ports.process.id;
  }

  get port(): number {
    return this.#options.client.port;
  }

  wallMs(): number {
    return this.#ports.clock.wallMs();
  }

  wallMicros(): number {
    return Math.floor(this.#ports.clock.wallMs() * 1000);
  }

  monotonicMs(): number {
    return this.#ports.clock.monotonicMs();
  }

  get cluster(): Server['cluster'] {
    const cluster = this.#node.cluster;
    if (cluster === undefined) return undefined;
    const { epoch, members } = cluster.topology;
    if (this.#cluster?.epoch !== epoch) this.#cluster = { id: cluster.id, epoch, size: members.length };
    return this.#cluster;
  }

  get isLoading(): boolean {
    return this.#node.isLoading;
  }

  get disk(): ServerDisk | undefined {
    return this.#node.storage?.disk;
  }

  backup(name: string, done: (made: MadeBackup) => void): void {
    const { storage } = this.#node;
    if (storage === undefined) done({ error: NO_DISK });
    else storage.backup(name, done);
  }

  get unfoundedReason(): string {
    const { candidatesSeen } = this.#node;
    const { expectNodes } = this.#options;
    return `${candidatesSeen} of ${expectNodes} members seen${candidatesSeen < expectNodes ? '' : ', looking for more'}`;
  }

  get self(): ServerNode {
    const self = this.nodes(this.#options.defaultKeyspace).find(node => node.isSelf);
    // A node that has left is not on the list, but still answers.
    return self ?? this.#describe(this.#node.identity(), undefined, 0, 0);
  }

  nodes(db: number): readonly ServerNode[] {
    return this.#viewOf(db).nodes;
  }

  /** Returns the same array until something in it changes, so that the reply made from it can be cached. */
  slotRanges(db: number): readonly ServerSlotRange[] {
    const view = this.#viewOf(db);
    view.ranges ??= this.#rangesOf(db, view.nodes);
    return view.ranges;
  }

  replicasOf(db: number, slot: number): readonly ServerNode[] {
    const nodes = this.nodes(db);
    const replicas = this.#databaseOf(db)?.replicasOf(slot) ?? [];
    return replicas.map(peer => nodes.find(({ name }) => name === peer.name)!);
  }

  keyspaces(): readonly ServerKeyspace[] {
    return this.#options.keyspaces.map(policy => this.#databaseOf(policy.db)?.describe() ?? describeEmpty(policy));
  }

  keysInSlot(db: number, slot: number): number {
    return this.#databaseOf(db)?.keysInSlot(slot) ?? 0;
  }

  listKeys(
    db: number,
    from: KeyPlace,
    limit: number,
    done: (page: KeyPage | Unavailable) => void,
    type?: string,
  ): void {
    const unavailable = this.#node.isOutBecause;
    if (unavailable !== undefined) return done({ unavailable });
    const database = this.#databaseOf(db)!;
    const mayHaveType = type === undefined || type === 'string' || database.commands !== undefined;
    if (mayHaveType) database.listKeys(from, limit, done, type);
    else done({ keys: [], next: END_OF_KEYS });
  }

  countKeys(db: number, done: (result: { readonly count: number } | Unavailable) => void): void {
    const unavailable = this.#node.isOutBecause;
    if (unavailable === undefined) this.#databaseOf(db)!.countKeys(done);
    else done({ unavailable });
  }

  flush(db: number, done: (error: string | undefined) => void): void {
    const complete = (outcome: Outcome): void => done(outcome.status === 'written' ? undefined : errorOf(outcome));
    const reason = this.#node.isOutBecause;
    if (reason === undefined) this.#databaseOf(db)!.flush({ complete });
    else complete({ status: 'unavailable', reason });
  }

  random(bound: number): number {
    return drawBelow(this.#ports.random, bound);
  }

  get maxReplyBytes(): number {
    return this.#options.maxReplyBytes;
  }

  explain(db: number, key: Buffer, what: ExplainWhat, done: (versions: readonly ReplicaVersion[]) => void): void {
    const database = this.#databaseOf(db);
    if (database === undefined) done([]);
    else this.#node.explainer!.explain(database, key, what, done);
  }

  converged(db: number, done: (result: ConvergenceResult) => void): void {
    const database = this.#databaseOf(db);
    if (database === undefined) done({ unavailable: this.unfoundedReason });
    else database.converged(done);
  }

  sync(db: number, done: (unavailable?: string) => void): void {
    const database = this.#databaseOf(db);
    if (database === undefined) done(this.unfoundedReason);
    else database.sync(done);
  }

  groups(): readonly ServerGroup[] {
    return this.#engines.flatMap(engine => engine.groups());
  }

  foundGroup(db: number, isForced: boolean): string | undefined {
    const commands = this.#databaseOf(db)?.commands;
    return commands === undefined ? `ERR there is no strong keyspace ${db}` : commands.beginAnew(isForced);
  }

  quarantined(): readonly QuarantinedRecord[] {
    return this.#engines.flatMap(engine => engine.quarantined());
  }

  dropQuarantined(of: { readonly db: number; readonly key: Buffer } | 'all'): number {
    return this.#engines.reduce((sum, engine) => sum + engine.dropQuarantined(of), 0);
  }

  movesOf(name: NodeName): ServerMoves | undefined {
    return this.#node.ringChanges?.movesOf(name);
  }

  leave(name: NodeName, done: (error: string | undefined) => void): void {
    const { ringChanges } = this.#node;
    if (ringChanges === undefined) done(this.unfoundedReason);
    else ringChanges.leave(name, done);
  }

  forget(name: NodeName, done: (error: string | undefined) => void): void {
    const { ringChanges } = this.#node;
    if (ringChanges === undefined) done(this.unfoundedReason);
    else ringChanges.forget(name, done);
  }

  get faultCommands(): boolean {
    return this.#options.faultCommands;
  }

  drill(about: readonly NodeName[], down: boolean): void {
    this.#node.drill(about, down);
  }

  deferReply(connection: Connection): (fill: (reply: ReplyWriter) => void) => void {
    // A client may have gone while its transaction runs on.
    return this.#node.sessions.get(connection.id)?.defer() ?? (() => {});
  }

  runLater(connection: Connection, piece: () => void): void {
    this.#node.sessions.get(connection.id)?.runLater(piece);
  }

  *connections(): Iterable<Connection> {
    for (const session of this.#node.sessions.values()) yield session.connection;
  }

  askAllNodes(question: ClientQuestion, take: (answer: ClientAnswer) => void, done: (error?: string) => void): void {
    this.#node.allClients.ask(question, take, done);
  }

  get channels(): Channels {
    return this.#node.pubsub;
  }

  disconnect({ id }: Connection): void {
    const session = this.#node.sessions.get(id);
    this.#node.closeSession(id);
    session?.disconnect();
  }

  get slowCommands(): SlowCommands {
    return this.#node.slowLog;
  }

  get spikes(): LatencySpikes {
    return this.#node.spikes;
  }

  latencyByCommand(): ReadonlyMap<string, Histogram> {
    return this.#node.latencies.byCommand;
  }

  get monitors(): Monitoring {
    return this.#node.monitors;
  }

  get tracking(): Tracking {
    return this.#node.tracking;
  }

  pauseClients(commands: PausedCommands, forMs: number, done?: () => void): void {
    this.#node.pause.begin(commands, this.monotonicMs() + forMs, done);
  }

  resumeClients(): void {
    this.#node.resumeClients();
  }

  shutDown(): void {
    this.#ports.stop?.();
  }

  get users(): Users {
    return this.#node.users;
  }

  selectKeyspaceEvents(selection: string, done: () => void): void {
    const { settings } = this.#node;
    // Programs set it at each start, mostly to what it is.
    if (selection === settings.entries.get(KEYSPACE_EVENTS)?.value) done();
    else settings.set(new Map([[KEYSPACE_EVENTS, selection]]), done);
  }

  settings(): ReadonlyMap<string, string> {
    return new Map([
      ...this.#options.settings,
      [KEYSPACE_EVENTS, shownEventSelection(this.#node.keyspaceEvents.selection)],
    ]);
  }

  reconfigure(values: ReadonlyMap<string, string>): SettingProblem | undefined {
    const { reconfigure } = this.#ports;
    return reconfigure === undefined ? changeOfImmutable(values, this.#options.settings) : reconfigure(values);
  }

  statistics(): Readonly<Record<string, string | number>> {
    const gauges: Record<keyof EngineGauges, number> = { ...NO_GAUGES };
    for (const engine of this.#engines) {
      const own = engine.gauges();
      for (const name of GAUGES) gauges[name] += own[name];
    }
    const { state, offsetMs } = this.#node.clockVerdict;
    const { clients } = this.#node.tracking;
    const cpu = this.#ports.process.cpuSeconds();
    return {
      ...this.#node.counters,
      ...gauges,
      ...this.#node.clientCounters,
      ...this.#node.clientRates.perSecond(),
      ...deniedCounts(this.#node.users.log.counts),
      trackingTotalKeys: clients.keys.size,
      trackingTotalItems: clients.keys.items,
      trackingTotalPrefixes: clients.prefixCount,
      usedCpuSys: cpu.system,
      usedCpuUser: cpu.user,
      clockState: state,
      clockOffsetMs: offsetMs,
      drills: this.#node.drills.inForce,
    };
  }

  resetStatistics(): void {
    this.#node.clientCounters.reset();
    this.#node.clientRates.reset();
    this.#node.latencies.reset();
    this.#node.users.log.resetCounts();
  }

  errorsByCode(): ReadonlyMap<string, number> {
    return this.#node.clientCounters.errorsByCode;
  }

  memory(): ServerMemory {
    return this.#node.memoryUse.measure();
  }

  get machine(): Server['machine'] {
    return this.#ports.process.machine;
  }

  get #engines(): readonly Engine[] {
    return this.#node.cluster?.engines ?? [];
  }

  /** Undefined until the cluster is known. */
  #databaseOf(db: number): Database | undefined {
    return this.#node.cluster?.databases.get(db);
  }

  #viewOf(db: number): KeyspaceView {
    const version = this.#node.viewVersion;
    let view = this.#views.get(db);
    if (view?.version !== version) {
      view = { version, nodes: this.#nodesOf(db), ranges: undefined };
      this.#views.set(db, view);
    }
    return view;
  }

  #nodesOf(db: number): readonly ServerNode[] {
    const cluster = this.#node.cluster;
    if (cluster === undefined) return [this.#describe(this.#node.identity(), undefined, 0, 0)];
    const counts = this.#slotCounts(cluster, db);
    const places = allMembers(cluster.topology);
    return cluster.peers.map(peer => {
      const place = places.find(member => member.name === peer.name)!;
      const believed = this.#node.memberOf(peer.name)?.identity;
      const identity = peer.isSelf ? this.#node.identity() : (believed ?? { ...place, actor: '', clusterId: '' });
      const { primary, replica } = counts.get(peer)!;
      return this.#describe(identity, peer, primary, replica);
    });
  }

  #rangesOf(db: number, nodes: readonly ServerNode[]): readonly ServerSlotRange[] {
    const cluster = this.#node.cluster;
    const database = this.#databaseOf(db);
    if (cluster === undefined || database === undefined) return [];
    const { owners } = cluster;
    const byName = new Map(nodes.map(node => [node.name, node]));
    return cluster.ring.slotRanges(database.replicaCount).map(({ first, last, members }) => {
      const replicas = members.map(index => byName.get(owners[index]!.name)!);
      const live = replicas.filter(isUp);
      return { first, last, nodes: [...live, ...replicas.filter(node => !isUp(node))] };
    });
  }

  #describe(identity: PeerIdentity, peer: Peer | undefined, primarySlots: number, replicaSlots: number): ServerNode {
    const { name, actor, client, bus, zone, weight } = identity;
    const isSelf = name === this.#options.name;
    const member = this.#node.memberOf(name);
    return {
      name,
      clusterNodeId: this.#nodeId(name),
      actor,
      client,
      bus,
      zone,
      weight,
      isSelf,
      status: isSelf ? 'alive' : (member?.status ?? 'unknown'),
      linked: isSelf || (peer?.linked ?? false),
      refilling: peer?.rebuilding ?? false,
      heldDown: this.#node.drills.isDown(name),
      clockOff: peer?.clockOff ?? false,
      ring: this.#node.ringChanges?.placeOf(name) ?? 'none',
      primarySlots,
      replicaSlots,
      version: isSelf ? this.version : this.#node.versionOf(name),
    };
  }

  #slotCounts(cluster: Cluster, db: number): Map<Peer, { primary: number; replica: number }> {
    const counts = new Map(cluster.peers.map(peer => [peer, { primary: 0, replica: 0 }]));
    const replicas = this.#databaseOf(db)?.replicaCount ?? 1;
    const table = cluster.ring.table(replicas);
    for (const [list, slots] of table.slotsByList().entries()) {
      for (const [rank, index] of table.lists[list]!.entries()) {
        const count = counts.get(cluster.owners[index]!)!;
        count.replica += slots;
        if (rank === 0) count.primary += slots;
      }
    }
    return counts;
  }

  /**
   * A 160-bit hash of the name. Clients of Redis Cluster identify a node by such an id, and it must survive a restart.
   */
  #nodeId(name: NodeName): string {
    let id = this.#nodeIds.get(name);
    if (id === undefined) {
      const bytes = Buffer.from(name);
      const words = [0, 1, 2, 3, 4].map(word => halfSipHash(bytes, [word, 0x636f7465] satisfies HashKey));
      id = words.map(word => word.toString(16).padStart(8, '0')).join('');
      this.#nodeIds.set(name, id);
    }
    return id;
  }
}

interface KeyspaceView {
  readonly version: number;
  readonly nodes: readonly ServerNode[];
  ranges: readonly ServerSlotRange[] | undefined;
}

/** As Redis 7.2 and Valkey name them. */
function deniedCounts({ auth, command, key, channel, db }: AclLog['counts']): Record<string, number> {
  return {
    aclAccessDeniedAuth: auth,
    aclAccessDeniedCmd: command,
    aclAccessDeniedKey: key,
    aclAccessDeniedChannel: channel,
    aclAccessDeniedDb: db,
  };
}

function isUp(node: ServerNode): boolean {
  return node.status === 'alive' || node.status === 'suspect';
}
