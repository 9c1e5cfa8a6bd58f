import { statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DatasetOffer } from '../../cluster/bootstrap/initial-dataset.ts';
import { RingCache } from '../../cluster/ring/ring-cache.ts';
import { isRetryable } from '../../cluster/ring-changes/requests.ts';
import type { ServerKeyspace } from '../../commands/ports/keyspaces.ts';
import type { Config } from '../../config/config.ts';
import { keyspaceSettingsOf } from '../../config/keyspace-settings.ts';
import type { Disk } from '../../lib/ports/disk.ts';
import type { DumpFiles } from '../../lib/ports/dump-files.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { BusAddress } from '../../lib/ports/outbox.ts';
import { Node } from '../../node/node.ts';
import type { NodePorts } from '../../node/options/node-options.ts';
import type { ConfigOrigin } from '../../node/settings/config-edits.ts';
import { ScriptCompiler } from '../../scripting/compiled/script-compiler.ts';
import { StrongKeyspace } from '../../strong/keyspace/strong-keyspace.ts';
import type { Archiver } from '../archive/archiver.ts';
import { BackupDirectory } from '../backup-directory.ts';
import { Bus, type BusEvents } from '../bus/bus.ts';
import { BusGuard, type GuardedNode } from '../bus/bus-guard.ts';
import { ClientBackpressure } from '../client-port/client-backpressure.ts';
import { type ClientAddresses, ClientServer } from '../client-port/client-server.ts';
import { ConfigRewriter } from '../config/config-rewriter.ts';
import { LiveConfig } from '../config/live-config.ts';
import { aclFileOf } from '../config/system-acl-file.ts';
import { CacheDirectory } from '../disk/cache-directory.ts';
import type { FileDisk } from '../disk/file-disk.ts';
import { FlushQueue } from '../flush-queue.ts';
import { HttpServer } from '../http/http-server.ts';
import type { NodeAddresses } from '../listen.ts';
import { type LoaderSession, openLoaderSession } from '../loader-session.ts';
import { LUA_MODULE } from '../package/lua-module.ts';
import { snowballStem } from '../package/stemmer.ts';
import { SYSTEM_CLOCK, SYSTEM_PROCESS, SystemRandom } from '../process/system-ports.ts';
import { SystemVitals } from '../process/system-vitals.ts';
import { startTicking } from '../process/ticker.ts';
import type { Certificates } from '../tls/certificates.ts';
import { AccidentalBootstrap } from './accidental-bootstrap.ts';
import { busSecretOf } from './bus-secret.ts';
import type { DataDir } from './data-dir.ts';
import { LimitWatcher } from './limit-watcher.ts';
import { loadNode, type Rejoining, refuseWhileOpening } from './load-node.ts';
import { NameClaim } from './name-claim.ts';
import { busOptionsOf, clientOptionsOf, httpLimitsOf, nodeOptionsOf } from './node-options.ts';
import { DescriptorBudget } from './open-files.ts';
import { needsSeeds, SeedFinder } from './seed-finder.ts';
import { startArchiver } from './start-archiver.ts';

/** What `coterie server` adds to a node: the files of Redis. */
export interface RedisFilePorts {
  readonly datasetOffer?: DatasetOffer | undefined;
  readonly dumpFiles?: (DumpFiles & { disk: FileDisk | undefined }) | undefined;
  /** The value of `restore`, if it asks for a new cluster in place of the one that the data directory belonged to. */
  readonly restoreId?: string;
}

/** How often to poll whether a leaving node has left. */
const LEAVE_CHECK_MS = 50;
/** How long a stopping node waits for `Node.prepareShutdown`. */
const PREPARE_TIMEOUT_MS = 1_000;
const PREPARE_CHECK_MS = 5;
/** After announcing its exit, a node keeps its links for this long to finish the operations already forwarded to it. */
const LEAVE_NOTICE_MS = 100;

/** A node on real sockets, clocks and randomness. Its life is `start`, `#supervise` before every tick, and `drain`. */
export class RunningNode {
  /** As at the start. `#live` has the changes by `CONFIG SET`. */
  readonly #config: Config;
  readonly #live: LiveConfig;
  readonly #rewriter: ConfigRewriter;
  readonly #log: Log;
  readonly #dataDir: DataDir | undefined;
  readonly #certificates: Certificates | undefined;
  /** One for clients and peers, so that a reply from a `soon` action is written in the same event-loop iteration. */
  readonly #flushQueue = new FlushQueue();
  readonly #clients: ClientServer;
  readonly #http: HttpServer | undefined;
  readonly #bus: Bus;
  readonly #busGuard: BusGuard;
  readonly #vitals: SystemVitals;
  readonly #limitWatcher: LimitWatcher;
  readonly #random = new SystemRandom();
  readonly #pressure = new ClientBackpressure(on => this.#clients.setPaused(on));
  readonly #claim = new NameClaim();
  readonly #accidentalBootstrap = new AccidentalBootstrap();
  readonly #turnedAway = Promise.withResolvers<string>();
  readonly #shutdownRequested = Promise.withResolvers<void>();
  #join: readonly BusAddress[];
  #isMarkedAsMember = false;
  #graphFiles: CacheDirectory | undefined;
  #archiver: Archiver | undefined;
  #diskClosed: Promise<void> | undefined;
  // Set by `start`.
  #node!: Node;
  #seeds!: SeedFinder;
  #ticker!: { stop(): void };
  addresses!: NodeAddresses;

  /** Resolves with the reason if this node cannot become or remain a member, e.g. because its name is taken. */
  readonly turnedAway = this.#turnedAway.promise;
  /** Why the last changes could not be written when the disk was closed. */
  closeFailure: string | undefined;
  /** Resolves when a client has asked the node to stop (`SHUTDOWN`). */
  readonly shutdownRequested = this.#shutdownRequested.promise;

  /**
   * @param dataDir absent if the node keeps everything in memory.
   * @param certificates loaded from `config.tls`.
   */
  constructor(config: Config, log: Log, dataDir?: DataDir, certificates?: Certificates) {
    this.#config = config;
    this.#log = log;
    this.#dataDir = dataDir;
    this.#certificates = certificates;
    this.#join = config.join;
    this.#live = new LiveConfig(config, log, certificates);
    const shared = { flushQueue: this.#flushQueue, log };
    const descriptors = new DescriptorBudget(
      () => this.#live.current.maxclients,
      () => this.#bus.linkSockets,
    );
    this.#clients = new ClientServer(clientOptionsOf(this.#live, descriptors, certificates, shared));
    this.#http = config.http && new HttpServer(config.http, log, httpLimitsOf(descriptors));
    if (config.tls?.http) this.#http?.secure(certificates!);
    this.#vitals = new SystemVitals(dataDir?.path, () => certificates?.current.expiries ?? []);
    this.#limitWatcher = new LimitWatcher(() => this.#live.current, log);
    this.#busGuard = new BusGuard(config, this.#guardedNode(), log);
    this.#rewriter = new ConfigRewriter(config, this.#busGuard);
    const busPorts = { ...shared, random: this.#random, identity: () => this.#node.member.identity() };
    this.#bus = new Bus(busOptionsOf(config, this.#busGuard, descriptors, certificates, busPorts), this.#busEvents());
  }

  /** Binds the ports, loads the disk, and then admits other nodes. @throws the system error if a port is taken. */
  async start(redisFiles: RedisFilePorts = {}): Promise<this> {
    const clients = await this.#orClose(this.#clients.listen(), this.#dataDir);
    this.#live.listensOn(clients);
    const bus = await this.#orClose(this.#bus.listen(), this.#dataDir);
    const http = this.#http && (await this.#orClose(this.#http.listen(), this.#dataDir));
    const { plain, tls, sentinel } = clients;
    this.addresses = { client: plain ?? tls ?? { host: this.#config.bind, port: 0 }, tls, sentinel, bus, http };

    const makeNode = this.#makeNode.bind(this, clients, redisFiles);
    if (this.#dataDir === undefined) makeNode(undefined, { onlyJoins: false });
    else {
      refuseWhileOpening(this.#dataDir, error => this.#clients.refuseEarly(error));
      const { restoreId } = redisFiles;
      const options = { hasSeeds: this.#join.length > 0, isRestoring: restoreId !== undefined, log: this.#log };
      await this.#orClose(loadNode(this.#dataDir, makeNode, options));
      const disk = await this.#dataDir.disk;
      if (redisFiles.dumpFiles !== undefined) redisFiles.dumpFiles.disk = disk;
      this.#archiver = startArchiver(this.#config, disk, this.#node, this.#log, restoreId);
    }

    if (this.#config.isBusClosed) await this.#orClose(this.#reopenBusForMembers());
    if (this.#config.redisConf?.acceptsNoNodes)
      this.#log.info('no other node can join this one until it is restarted with a cluster-secret', {});
    this.#bus.open();
    this.#seeds = new SeedFinder(this.#join, this.#log, address => this.#bus.dialSeed(address));
    this.#ticker = startTicking((nowMs, lagMs) => this.#supervise(nowMs, lagMs), this.#node);
    this.#logAddresses(clients);
    return this;
  }

  /** A node whose disk lists other members is treated like one with `join`. @throws Failure as `busSecretOf` does. */
  async #reopenBusForMembers(): Promise<void> {
    if (!this.#needsPeers()) {
      this.#log.warn('clients are restricted, so no node can join until this one has a cluster-secret', {});
      return;
    }
    try {
      await busSecretOf({ ...this.#config, clusterSecret: '' }, false);
    } catch (error) {
      await this.#closeDisk();
      throw error;
    }
    this.#busGuard.open();
    this.#log.warn('this node has other members, so any node may join the cluster; set COTERIE_CLUSTER_SECRET', {});
  }

  /** Runs a second time if the store cannot be used, and is replaced by an empty one. */
  #makeNode(
    clients: ClientAddresses,
    { datasetOffer, dumpFiles }: RedisFilePorts,
    disk: Disk | undefined,
    { onlyJoins, formerCluster = [] }: Rejoining,
  ): Node {
    // A node that bootstrapped without --join must not bootstrap a second cluster after it was removed from the first.
    if (this.#config.join.length === 0) this.#join = formerCluster;
    const spareBytes = (): number => this.#node.storage!.spareBytes;
    this.#graphFiles ??= this.#dataDir && new CacheDirectory(this.#dataDir.graphsPath, spareBytes);
    const ports = this.#nodePorts(disk, dumpFiles);
    const options = nodeOptionsOf(this.#live, clients, this.addresses.bus);
    this.#node = new Node({ ...options, alone: this.#join.length === 0, onlyJoins, datasetOffer }, ports);
    this.#clients.serve(this.#node);
    this.#http?.serve(this.#node);
    return this.#node;
  }

  #supervise(nowMs: number, lagMs: number): void {
    const node = this.#node;
    this.#vitals.tick(nowMs, lagMs);
    this.#limitWatcher.tick(nowMs);
    this.#archiver?.tick(nowMs);
    this.#graphFiles?.tick();
    this.#certificates?.tick(nowMs);
    this.#clients.tick(nowMs);
    this.#pressure.tick();
    if (!this.#isMarkedAsMember && node.cluster !== undefined) this.#markAsMember();
    this.#pressure.set(node, node.storage?.disk.isBehind === true);
    const others = node.cluster?.peers.filter(peer => !peer.isSelf);
    const isLinked = others?.some(peer => peer.linked) === true;
    if (needsSeeds(others) && !node.member.hasLeft) this.#seeds.start();
    else this.#seeds.stop();
    if (others === undefined && node.member.candidatesSeen <= 1 && !node.member.isLoading) this.#seeds.sawNoNode(nowMs);
    // One accepted link proves that this node owns its name, even if a third node disagrees.
    if (isLinked) this.#claim.accepted();
    if (this.#isSingleNodeCluster()) this.#accidentalBootstrap.alone(nowMs);
    this.#stopIfTurnedAway(nowMs);
  }

  #stopIfTurnedAway(nowMs: number): void {
    const node = this.#node;
    const mistake = this.#claim.lostBecause(nowMs) ?? this.#accidentalBootstrap.exitReason;
    const lost = node.member.supersededBecause ?? node.storage?.lostBecause ?? node.member.ringChanges?.droppedBecause;
    const reason = lost ?? mistake ?? this.#busGuard.check();
    if (reason === undefined) return;
    this.#ticker.stop();
    this.#pressure.set(node, false);
    // The next process must not use this data: the cluster was bootstrapped by accident, or another process has the
    // name and newer data.
    if (mistake !== undefined && node.cluster !== undefined) node.storage?.persistSuperseded();
    this.#closeDisk().then(() => this.#turnedAway.resolve(reason));
  }

  /**
   * Hands off its data and leaves the cluster. Resolves when the node has left, or with the reason if it cannot leave
   * or `leave-timeout` expires.
   */
  leave(): Promise<string | undefined> {
    const [node, config] = [this.#node, this.#config];
    return new Promise(resolve => {
      const { ringChanges } = node.member;
      if (ringChanges === undefined) return resolve('it is not a member of a cluster');
      const startedMs = SYSTEM_CLOCK.monotonicMs();
      let reason: string | undefined;
      const check = setInterval(() => {
        if (node.member.hasLeft) return end(undefined);
        if (SYSTEM_CLOCK.monotonicMs() - startedMs >= config['leave-timeout'])
          return end(`leave-timeout expired${reason === undefined ? '' : `: ${reason}`}`);
        if (reason !== undefined) request();
      }, LEAVE_CHECK_MS);
      function end(reason: string | undefined): void {
        clearInterval(check);
        resolve(reason);
      }
      function request(): void {
        reason = undefined;
        ringChanges!.leave(config.name, error => {
          if (error !== undefined && !isRetryable(error)) end(error);
          else reason = error;
        });
      }
      request();
    });
  }

  /**
   * Stops accepting connections, replies to pending commands, notifies the peers and closes, within `shutdown-timeout`.
   * That time starts when this call returns: it first finishes a mirror's merge, synchronously.
   *
   * @param withoutClients runs once the clients are gone, while the node still takes part in its cluster.
   */
  async drain(withoutClients?: () => Promise<void>): Promise<void> {
    const node = this.#node;
    node.beginShutdown();
    const deadlineMs = this.#live.current['shutdown-timeout'] / 2;
    const closeUntilMs = SYSTEM_CLOCK.monotonicMs() + deadlineMs;
    const handOffUntilMs = closeUntilMs + deadlineMs / 4;
    this.#http?.close();
    // A client that is closed before it has confirmed an element makes the leader deliver that again.
    await repeatWhile(() => node.stopDelivering(), deadlineMs / 2);
    const prepare = (ms: number) => repeatWhile(() => node.prepareShutdown(), Math.min(PREPARE_TIMEOUT_MS, ms));
    await Promise.all([
      this.#clients.close(Math.max(0, closeUntilMs - SYSTEM_CLOCK.monotonicMs())),
      prepare(deadlineMs),
    ]);
    node.graphs.saveAll();
    const [isPrepared, isHandedOff] = await Promise.all([
      // The last clients may have disconnected while elements were being popped for them.
      prepare(deadlineMs / 4),
      repeatWhile(() => node.handOffWrites(), handOffUntilMs - SYSTEM_CLOCK.monotonicMs()),
      repeatWhile(() => node.graphs.isSaving, deadlineMs / 4),
    ]);
    if (!isPrepared)
      this.#log.warn('stopping before a strong keyspace has transferred leadership or resolved its pops', {});
    if (!isHandedOff) this.#log.warn('stopping before the last writes are replicated: raise shutdown-timeout', {});
    await withoutClients?.();
    if (node.storage?.isDamaged) this.#log.error('stopping before the data directory is repaired', {});
    node.member.leave();
    this.#ticker.stop();
    this.#seeds.stop();
    if (node.cluster?.peers.some(({ isSelf, reachable }) => !isSelf && reachable))
      await sleep(Math.min(LEAVE_NOTICE_MS, deadlineMs / 8));
    await Promise.all([this.#bus.close(deadlineMs / 2), this.#archiver?.finish(deadlineMs / 2)]);
    await this.#closeDisk();
  }

  get core(): Pick<Node, 'initialLoad' | 'saves' | 'storage' | 'clients' | 'server'> {
    return this.#node;
  }

  get mayHaveBlockedThread(): boolean {
    return this.#archiver?.mayBeBlocked === true;
  }

  /** Undefined until the node knows its cluster. */
  clusterId(): string | undefined {
    return this.#node.cluster?.id;
  }

  /** This node's replicas. Empty until it knows its cluster. */
  keyspaces(): readonly ServerKeyspace[] {
    return Array.from(this.#node.cluster?.databases.values() ?? [], each => each.describe());
  }

  /** Undefined for a database of another kind. */
  strongKeyspace(db: number): StrongKeyspace | undefined {
    return [this.#node.cluster?.databaseOf(db)].find(each => each instanceof StrongKeyspace);
  }

  /** The configuration, including changes by `CONFIG SET`. */
  config(): Config {
    return this.#live.current;
  }

  /** @param onProgress see `Session`. */
  openLoaderSession(onProgress: () => void): LoaderSession {
    return openLoaderSession(this.#node, this.#clients.takeId(), onProgress);
  }

  #nodePorts(disk: Disk | undefined, dumpFiles: DumpFiles | undefined): NodePorts {
    const config = this.#config;
    const limitWatcher = this.#limitWatcher;
    return {
      clock: SYSTEM_CLOCK,
      random: this.#random,
      outbox: this.#bus,
      log: this.#log,
      process: {
        ...SYSTEM_PROCESS,
        get limits() {
          return limitWatcher.limits;
        },
      },
      vitals: this.#vitals,
      soon: action => this.#flushQueue.before(action),
      // The node must not run after its disk is closed.
      later: action => void setImmediate(() => this.#diskClosed === undefined && action()),
      rings: new RingCache(),
      lua: LUA_MODULE,
      stemmer: snowballStem,
      scriptCompiler: config['compile-scripts'] ? new ScriptCompiler(LUA_MODULE) : undefined,
      stop: this.#shutdownRequested.resolve,
      reconfigure: values => this.#live.change(values),
      rewriteConfig: changes => this.#rewriter.rewrite(this.#live.current, changes, this.#hasPeers()),
      configOrigin: configOriginOf(config),
      aclFile: aclFileOf(config),
      refusalOfAclSave: () =>
        this.#rewriter.refusalOfAclSave(this.#live.current, this.#node.users.default.rules, this.#hasPeers()),
      refusalOfUsers: proposed => this.#busGuard.refusalOfUsers(proposed),
      disk,
      graphFiles: this.#graphFiles,
      dumpFiles,
      archive: () => this.#archiver?.status,
      backups: disk && new BackupDirectory(disk, config.name, this.#dataDir!.path, config['backup-dir']),
    };
  }

  #busEvents(): BusEvents {
    return {
      linkUp: peer => {
        this.#claim.accepted();
        this.#node.linkUp(peer);
      },
      linkDown: name => this.#node.linkDown(name),
      heard: peer => this.#node.heard(peer),
      message: (from, message) => this.#node.receive(from, message),
      refused: (_, reason) => this.#claim.refused(reason, SYSTEM_CLOCK.monotonicMs()),
      mayBeRunning: peer => this.#node.member.mayBeRunning(peer),
      isMember: name => this.#node.cluster?.peers.some(peer => peer.name === name) === true,
      // The bus ticks before the node exists.
      clusterVersion: () => (this.#node as Node | undefined)?.cluster?.version,
      expectedElsewhere: reason => {
        // A cluster that was loaded from disk is no accident: clients may have used it for a long time.
        if (this.#isSingleNodeCluster() && this.#node.storage?.start.former === undefined)
          this.#accidentalBootstrap.expectedElsewhere(reason, SYSTEM_CLOCK.monotonicMs());
      },
      pressure: on => this.#pressure.set(this.#bus, on),
    };
  }

  #guardedNode(): GuardedNode {
    return {
      access: () => ({ defaultUser: this.#node.users.default.rules, needsPassword: this.#node.users.needsPassword }),
      configuredDefault: () => this.#node.users.configuredDefault,
      settings: () => this.#node.settings,
      needsPeers: () => this.#needsPeers(),
      hasCluster: () => this.#node.cluster !== undefined,
    };
  }

  #logAddresses({ plain, tls, sentinel, replicaPorts = [] }: ClientAddresses): void {
    const { bus, http } = this.addresses;
    const { unixsocket } = this.#config;
    this.#log.info('listening', {
      ...(plain && { clients: `${plain.host}:${plain.port}` }),
      ...(tls && { tls: `${tls.host}:${tls.port}` }),
      ...(sentinel && { sentinel: `${sentinel.host}:${sentinel.port}` }),
      ...(replicaPorts.length > 0 && { 'replica-ports': replicaPorts.join() }),
      ...(unixsocket && { unixsocket }),
      bus: `${bus.host}:${bus.port}`,
      ...(http && { http: `${http.host}:${http.port}` }),
    });
  }

  /**
   * Closes the sockets if a startup step fails, because an embedding application may keep running.
   *
   * @param unused a data directory that this step leaves open.
   */
  async #orClose<T>(step: Promise<T>, unused?: DataDir): Promise<T> {
    try {
      return await step;
    } catch (error) {
      // Not awaited: another process may hold the store's lock for seconds.
      unused?.disk.then(disk => disk.close(() => {})).catch(() => {});
      this.#http?.close();
      await Promise.all([this.#clients.close(0), this.#bus.close(0)]);
      throw error;
    }
  }

  /** The store gets the cluster's identity first. Otherwise a crash would look like the loss of the store. */
  #markAsMember(): void {
    this.#isMarkedAsMember = true;
    this.#node.storage?.retryUntilDurable(() =>
      this.#dataDir!.setMember(true).catch((error: Error) =>
        this.#log.warn('cannot mark the data directory', { reason: error.message }),
      ),
    );
  }

  #hasPeers(): boolean {
    return (this.#node.cluster?.peers.length ?? 1) > 1;
  }

  #needsPeers(): boolean {
    return this.#join.length > 0 || this.#hasPeers();
  }

  /** Whether this node bootstrapped its cluster alone and is still the only member. */
  #isSingleNodeCluster(): boolean {
    return this.#config.expectNodes === 1 && this.#node.cluster?.peers.length === 1;
  }

  /** Idempotent: called both when the node must exit and when it drains. */
  #closeDisk(): Promise<void> {
    this.#diskClosed ??= new Promise(resolve => {
      if (this.#node.storage === undefined) return resolve();
      this.#archiver?.stop();
      const graphsClosed = this.#graphFiles?.close();
      this.#node.storage.close(failure => {
        if (failure !== undefined) this.#log.error('stopped with data that is not on disk', { reason: failure });
        this.closeFailure = failure;
        resolve(graphsClosed);
      });
    });
    return this.#diskClosed;
  }
}

/** Repeats the step until it returns false. @returns whether it did so in time. */
async function repeatWhile(step: () => boolean, timeoutMs: number): Promise<boolean> {
  const lastMs = SYSTEM_CLOCK.monotonicMs() + timeoutMs;
  while (step()) {
    if (SYSTEM_CLOCK.monotonicMs() >= lastMs) return false;
    await sleep(PREPARE_CHECK_MS);
  }
  return true;
}

/** Implements `NodePorts.configOrigin`. */
function configOriginOf(config: Config): ConfigOrigin {
  const { redisConf } = config;
  return {
    overridden: new Set([...(redisConf?.elsewhere ?? []), ...keyspaceSettingsOf(config).map(([name]) => name)]),
    modifiedMs() {
      try {
        return redisConf?.file === undefined ? undefined : statSync(redisConf.file).mtimeMs;
      } catch {
        return undefined;
      }
    },
  };
}
