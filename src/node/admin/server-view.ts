import { withRecoveryAdvice } from '../../cluster/ring-changes/requests.ts';
import { NOT_BUSY, type ServerKeyspace } from '../../commands/ports/keyspaces.ts';
import type { Server } from '../../commands/ports/server.ts';
import { changeOfImmutable } from '../../commands/server/config-set.ts';
import { CommandRenames } from '../../commands/syntax/command-renames.ts';
import { NO_DISK, notBootstrapped } from '../../commands/syntax/errors.ts';
import type { ReplicationCounters } from '../../dynamo/keyspace/counters.ts';
import { LeaderlessEngine } from '../../dynamo/leaderless-engine.ts';
import { type Database, type DatabaseKeys, describeEmpty, keysOf } from '../../engine/database.ts';
import { NO_GAUGES } from '../../engine-host/engine-stats.ts';
import type { KeyspaceEvents } from '../../engine-host/keyspace-events.ts';
import { mayEvictByAge } from '../../engine-host/policy.ts';
import { randomBelow, randomHex } from '../../lib/random.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { KEYSPACE_EVENTS, shownEventSelection } from '../../protocol/redis/keyspace-event-flags.ts';
import type { SlotRange } from '../../protocol/redis/slots.ts';
import { errorOf, type Outcome } from '../../storage/operations/outcome.ts';
import type { RdbExports } from '../export/rdb-exports.ts';
import type { Saves } from '../export/saves.ts';
import type { NodeStatus } from '../member/node-status.ts';
import type { RingChanges } from '../member/ring-changes.ts';
import type { ClusterConfig } from '../options/cluster-config.ts';
import type { NodeOptions, NodePorts } from '../options/node-options.ts';
import type { UnsavedConfig } from '../options/unsaved-config.ts';
import type { NodeStorage } from '../persistence/node-storage.ts';
import type { PubSub } from '../pubsub/pubsub.ts';
import type { NodeSentinel } from '../sentinel/node-sentinel.ts';
import type { Clients } from '../sessions/clients.ts';
import type { InitialLoad } from '../settings/initial-load.ts';
import type { SharedSettings } from '../settings/shared-settings.ts';
import type { ClusterUsers } from '../users/cluster-users.ts';
import type { ClientQueries } from './client-queries.ts';
import type { Explainer } from './explainer.ts';
import type { MemoryUsage } from './memory-usage.ts';
import type { RemoteBackups } from './remote-backups.ts';
import { remoteMembersOf } from './remote-members.ts';

/** The parts of a node that commands reach through the `Server` ports. */
interface ServerParts extends NodeStatus, Pick<Server, 'membership' | 'clusterView'> {
  readonly clients: Clients;
  readonly clientQueries: ClientQueries;
  readonly counters: ReplicationCounters;
  readonly storage: NodeStorage | undefined;
  readonly remoteBackups: RemoteBackups;
  readonly rdbExports: RdbExports;
  readonly saves: Saves | undefined;
  readonly explainer: Explainer;
  readonly memoryUsage: MemoryUsage;
  readonly users: ClusterUsers;
  readonly settings: SharedSettings;
  readonly clusterConfig: ClusterConfig;
  readonly unsavedConfig: UnsavedConfig;
  readonly initialLoad: InitialLoad;
  readonly pubsub: PubSub;
  readonly sentinel: NodeSentinel;
  readonly keyspaceEvents: KeyspaceEvents;
}

/**
 * The node and its cluster, as commands see them. The object has no getters, which would put it in V8's dictionary
 * mode.
 */
export function serverOf(node: ServerParts, options: NodeOptions, ports: NodePorts, startedWallMs: number): Server {
  const { clock } = ports;
  const { storage, membership } = node;
  /** Only leaderless keyspaces have a quarantine. */
  const leaderless = () => node.cluster?.engines.find(engine => engine instanceof LeaderlessEngine);
  /** Undefined until the cluster is known. */
  const databaseOf = (db: number): Database | undefined => node.cluster?.databaseOf(db);
  const whyNoShards = (db: number): string =>
    keyspaceWith(options.keyspaces, db)?.policy === 'strong'
      ? `UNAVAILABLE ${membership.bootstrapStatus}`
      : notStrong(db);
  const keysIn = (db: number): DatabaseKeys => keysOf(databaseOf(db)!, db);
  const keyspaces: Server['keyspaces'] = () =>
    options.keyspaces.map(policy => databaseOf(policy.db)?.describe() ?? describeEmpty(policy));
  const changeRing = (refuse: (error: string) => void, change: (ring: RingChanges) => void): void =>
    node.member.ringChanges ? change(node.member.ringChanges) : refuse(membership.bootstrapStatus);
  const count = (
    target: () => Pick<DatabaseKeys, 'countKeys'>,
    done: Parameters<Server['countKeys']>[1],
    slots?: readonly SlotRange[],
  ): void => {
    const unavailable = node.member.unavailableReason;
    if (unavailable === undefined) target().countKeys(done, slots);
    else done({ unavailable });
  };
  const flush = (
    target: () => Pick<DatabaseKeys, 'flush'>,
    done: (error: string | undefined) => void,
    slots?: readonly SlotRange[],
  ): void => {
    const complete = (outcome: Outcome): void => done(outcome.status === 'written' ? undefined : errorOf(outcome));
    const reason = node.member.unavailableReason;
    if (reason === undefined) target().flush({ complete }, slots);
    else complete({ status: 'unavailable', reason });
  };
  return {
    // The process
    version: options.version,
    runId: randomHex(ports.random, 20),
    processId: ports.process.id,
    executable: ports.process.executable ?? '',
    configFile: options.configFile ?? '',
    machine: ports.process.machine,
    port: options.client.port,
    startedWallMs,
    wallMs: () => clock.wallMs(),
    wallMicros: () => Math.floor(clock.wallMs() * 1000),
    monotonicMs: () => clock.monotonicMs(),
    random: bound => randomBelow(ports.random, bound),
    shutDown: () => ports.stop?.(),

    // The disk
    isLoading: () => node.member.isLoading || node.initialLoad.isPending,
    disk: storage?.disk,
    saves: node.saves,
    archive: ports.archive,
    backup(name, done) {
      if (storage === undefined) return done({ error: NO_DISK });
      storage.backup(name, cachesAmong(keyspaces()), done);
    },
    backupMember: (member, name, done) => node.remoteBackups.request(member, name, done),
    sendRdb: (connection, request) => node.rdbExports.begin(connection, request),

    // The members
    membership,
    clusterView: node.clusterView,
    clusterEnabled: options.clusterEnabled,
    movesOf: name => node.member.ringChanges?.movesOf(name),
    placementFault: () => node.member.ringChanges?.agent.fault,
    remoteMembers: () => remoteMembersOf(node.cluster),
    leave: (name, done) => changeRing(done, ring => ring.leave(name, withRecoveryAdvice(done))),
    forget: (name, done) => changeRing(done, ring => ring.forget(name, withRecoveryAdvice(done))),
    bootstrapPlacementGroup: (isForced, done) => changeRing(done, ring => ring.bootstrapPlacementGroup(isForced, done)),
    forgetRegions: (regions, isForced, done) => changeRing(done, ring => ring.forgetRegions(regions, isForced, done)),
    faultCommands: options.faultCommands,
    injectFault: (about, down) => node.member.links.injectFault(about, down, clock.wallMs()),

    // The keyspaces
    keyspaces,
    sizesIn(db, slots) {
      const database = databaseOf(db);
      return database?.commands === undefined ? [] : database.sizesIn(slots);
    },
    keysInSlot: (db, slot) => (node.cluster === undefined ? 0 : keysIn(db).keysInSlot(slot)),
    listKeys(db, from, limit, done, type) {
      const unavailable = node.member.unavailableReason;
      if (unavailable === undefined) keysIn(db).listKeys(from, limit, done, type);
      else done({ unavailable });
    },
    countKeys: (db, done, slots) => count(() => keysIn(db), done, slots),
    countKeyspace: (db, done) => count(() => databaseOf(db)!, done),
    flush: (db, done, slots) => flush(() => keysIn(db), done, slots),
    flushKeyspace: (db, done, slots) => flush(() => databaseOf(db)!, done, slots),
    explain(db, key, what, done) {
      if (databaseOf(db) === undefined) done([]);
      else node.explainer.explain(db, key, what, done);
    },
    converged(db, done) {
      const database = databaseOf(db);
      if (database === undefined) done({ unavailable: membership.bootstrapStatus });
      else if (database.converged === undefined) done({ differing: 0 });
      else database.converged(done);
    },
    sync(db, done) {
      const database = databaseOf(db);
      if (database === undefined) done(membership.bootstrapStatus);
      else if (database.sync === undefined) done();
      else database.sync(done);
    },
    groups: () => options.keyspaces.flatMap(({ db }) => databaseOf(db)?.commands?.describeGroups() ?? []),
    bootstrapGroup(db, shard, isForced, done) {
      const commands = databaseOf(db)?.commands;
      if (commands === undefined) done(notStrong(db));
      else commands.recovery.begin(shard, isForced, done);
    },
    failOver: ({ db, shard }, to, timeoutMs, done) => databaseOf(db)!.commands!.failOver(shard, to, timeoutMs, done),
    abortFailovers(error) {
      for (const { db } of options.keyspaces) databaseOf(db)?.commands?.abortFailovers(error);
    },
    shards: db => databaseOf(db)?.commands?.describeShards() ?? whyNoShards(db),
    reshard(db, count, done) {
      const commands = databaseOf(db)?.commands;
      if (commands === undefined) done(whyNoShards(db));
      else commands.reshard(count, done);
    },
    longScripts: node.clients.longScripts,
    killScripts(db, target, done) {
      const commands = databaseOf(db)?.commands;
      if (commands === undefined) done(NOT_BUSY);
      else commands.killScripts(target, done);
    },
    quarantined: () => leaderless()?.quarantined() ?? [],
    dropQuarantined: of => leaderless()?.dropQuarantined(of) ?? 0,

    // The clients
    users: node.users,
    sentinel: node.sentinel,
    channels: node.pubsub,
    monitors: node.clients.monitors,
    tracking: node.clients.tracking,
    maxReplyBytes: options.maxReplyBytes,
    renames: options.renames === undefined ? undefined : CommandRenames.parse(options.renames),
    deferReply: connection => node.clients.sessionOf(connection)?.defer() ?? (() => {}),
    resizeReply: (connection, fromBytes, toBytes) =>
      node.clients.sessionOf(connection)?.account.resizeReply(fromBytes, toBytes) ?? false,
    runLater: (connection, slice) => node.clients.sessionOf(connection)?.context.keys.pause(slice),
    idleSeconds: key => node.clients.accessTimes.idleSeconds(key),
    *connections() {
      for (const session of node.clients.sessions.values()) yield session.connection;
    },
    queryAllNodes: (query, take, done, portOf) => node.clientQueries.query(query, take, done, portOf),
    disconnect({ id }) {
      const session = node.clients.sessions.get(id);
      node.clients.close(id);
      session?.disconnect();
    },
    pauseClients: (commands, forMs, done) => node.clients.pause.begin(commands, clock.monotonicMs() + forMs, done),
    resumeClients: () => node.clients.resume(),

    // Settings
    settings: () =>
      new Map([...options.settings, [KEYSPACE_EVENTS, shownEventSelection(node.keyspaceEvents.selection)]]),
    setting: name => options.settings.get(name),
    tuning: new Map(),
    reconfigure: ports.reconfigure ?? (values => changeOfImmutable(values, options.settings)),
    refusalOfSetting(name) {
      if (!node.clusterConfig.isClusterWide(name)) return undefined;
      // The stored users are loaded before the keys.
      if (node.member.isLoading) return undefined;
      // Until it joins, a node may not know that its cluster needs a password.
      if (node.cluster === undefined) return notBootstrapped(membership);
      return node.member.unavailableReason && `UNAVAILABLE ${node.member.unavailableReason}`;
    },
    rememberPassword(password) {
      node.unsavedConfig.password = password;
    },
    shareSettings: (names, done) => node.clusterConfig.share(names, done),
    rewriteConfig: () => node.unsavedConfig.save(),
    selectKeyspaceEvents(selection, done) {
      // Applications set this at every startup, usually to the current value.
      if (selection === node.settings.entries.get(KEYSPACE_EVENTS)?.value) done();
      else node.settings.set(new Map([[KEYSPACE_EVENTS, selection]]), done);
    },

    // Statistics
    slowCommands: node.clients.slowLog,
    hotKeys: node.clients.hotKeys,
    spikes: node.clients.spikes,
    latencyByCommand: () => node.clients.latencies.byCommand,
    errorsByCommand: () => node.clients.latencies.errorsByCommand,
    errorsByCode: () => node.clients.counters.errorsByCode,
    memory: () => node.memoryUsage.measure(),
    statistics: () => statisticsOf(node, ports),
    resetStatistics() {
      node.clients.counters.reset();
      node.clients.rates.reset();
      node.clients.latencies.reset();
      node.users.log.resetCounts();
    },
  };
}

/** `INFO` shows `hintsPending` as `hints_pending`. */
function statisticsOf(node: ServerParts, ports: NodePorts): Record<string, string | number> {
  const denied = node.users.log.counts;
  const { clients } = node.clients.tracking;
  const { errorsByCode: _, ...clientCounters } = node.clients.counters;
  const cpu = ports.process.cpuSeconds();
  const compiled = ports.scriptCompiler?.stats;
  return {
    ...node.counters,
    ...(node.cluster?.gauges() ?? NO_GAUGES),
    ...clientCounters,
    ...node.clients.rates.perSecond(),
    // Named as in Redis 7.2 and Valkey.
    aclAccessDeniedAuth: denied.auth,
    aclAccessDeniedCmd: denied.command,
    aclAccessDeniedKey: denied.key,
    aclAccessDeniedChannel: denied.channel,
    aclAccessDeniedDb: denied.db,
    trackingTotalKeys: clients.keys.size,
    trackingTotalItems: clients.keys.items,
    trackingTotalPrefixes: clients.prefixCount,
    compiledScriptRuns: compiled?.runs ?? 0,
    compiledScriptFallbacks: compiled?.fallbacks ?? 0,
    compiledScriptBytes: compiled?.bytes ?? 0,
    usedCpuSys: cpu.system,
    usedCpuUser: cpu.user,
    clockState: node.member.clockVerdict.state,
    clockOffsetMs: node.member.clockVerdict.offsetMs,
    drills: node.member.faults.activeCount,
    internalErrors: node.clients.failures.count,
  };
}

function notStrong(db: number): string {
  return `ERR there is no strong keyspace ${db}`;
}

/** The databases in which a flush may be an eviction by age. Strong keyspaces evict key by key. */
export function cachesAmong(keyspaces: readonly ServerKeyspace[]): readonly number[] {
  return keyspaces.filter(each => each.policy !== 'strong' && mayEvictByAge(each)).map(({ db }) => db);
}
