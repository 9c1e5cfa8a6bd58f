import { setTimeout as sleep } from 'node:timers/promises';
import type { DatasetOffer } from '../../cluster/bootstrap/initial-dataset.ts';
import { RingCache } from '../../cluster/ring/ring-cache.ts';
import { isRetryable } from '../../cluster/ring-changes/requests.ts';
import type { ServerNode } from '../../commands/server-ports/cluster.ts';
import type { ServerKeyspace } from '../../commands/server-ports/keyspaces.ts';
import type { Config } from '../../config/config.ts';
import { StrongKeyspace } from '../../keyspaces/strong/strong-keyspace.ts';
import type { Disk } from '../../lib/ports/disk.ts';
import type { DumpFiles } from '../../lib/ports/dump-files.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { BusAddress } from '../../lib/ports/outbox.ts';
import type { Saves } from '../../node/export/saves.ts';
import type { InitialLoad } from '../../node/initial-load.ts';
import { Node } from '../../node/node.ts';
import type { ConfigChanges } from '../../node/settings/unsaved-config.ts';
import type { UsersByName } from '../../node/users/configured-users.ts';
import { ScriptCompiler } from '../../scripting/compiled/script-compiler.ts';
import { BackupDirectory } from '../backup/backup-directory.ts';
import { Bus } from '../bus/bus.ts';
import { BusGuard } from '../bus/bus-guard.ts';
import { ClientBackpressure } from '../client-port/client-backpressure.ts';
import { ClientServer } from '../client-port/client-server.ts';
import { configOriginOf } from '../config/config-origin.ts';
import { ConfigRewriter } from '../config/config-rewriter.ts';
import { LiveConfig } from '../config/live-config.ts';
import { aclFileOf } from '../config/system-acl-file.ts';
import { FlushQueue } from '../flush-queue.ts';
import { HttpServer } from '../http/http-server.ts';
import { type LoaderSession, openLoaderSession } from '../loader-session.ts';
import { LUA_MODULE } from '../package/lua-module.ts';
import { snowballStem } from '../package/stemmer.ts';
import { SYSTEM_CLOCK, SYSTEM_PROCESS, SystemRandom } from '../process/system-ports.ts';
import { SystemVitals } from '../process/system-vitals.ts';
import { startTicking } from '../process/ticker.ts';
import type { Certificates } from '../tls/certificates.ts';
import { AccidentalBootstrap } from './accidental-bootstrap.ts';
import type { DataDir } from './data-dir.ts';
import { loadNode, type Rejoining, refuseWhileOpening } from './load-node.ts';
import { NameClaim } from './name-claim.ts';
import { nodeOptionsOf } from './node-options.ts';
import { needsSeeds, SeedFinder } from './seed-finder.ts';

/** What `coterie server` adds to a node: the files of Redis. */
export interface RedisFilePorts {
  readonly datasetOffer?: DatasetOffer | undefined;
  readonly dumpFiles?: DumpFiles | undefined;
  /** Whether the operator has asked for a new cluster in place of the one that the data directory belonged to. */
  readonly isRestoring?: boolean;
}

/** A node with its sockets open. */
export interface RunningNode {
  /** The bound client address, with the actual port. With `port: none` it equals `tls`, or has port 0. */
  readonly client: BusAddress;
  /** Undefined without `tls-port`. */
  readonly tls: BusAddress | undefined;
  /** Undefined without `sentinel-port`. */
  readonly sentinel: BusAddress | undefined;
  readonly bus: BusAddress;
  /** Undefined without `http-port`. */
  readonly http: BusAddress | undefined;
  /** Resolves with the reason if this node cannot become or remain a member, e.g. because its name is taken. */
  readonly turnedAway: Promise<string>;
  /** Resolves when a client has asked the node to stop (`SHUTDOWN`). */
  readonly shutdownRequested: Promise<void>;
  readonly initialLoad: InitialLoad;
  readonly saves: Saves | undefined;
  /** Undefined until the node knows its cluster. */
  clusterId(): string | undefined;
  /** The configuration, including changes by `CONFIG SET`. */
  config(): Config;
  /** The bytes received from clients and sent to them, since the start or `CONFIG RESETSTAT`. */
  clientBytes(): number;
  /** @param onProgress see `Session`. */
  openLoaderSession(onProgress: () => void): LoaderSession;
  /** Undefined for a database of another kind. */
  strongKeyspace(db: number): StrongKeyspace | undefined;
  /** The members of the cluster, as this node sees them. */
  members(): readonly ServerNode[];
  /** This node's replicas. Empty until it knows its cluster. */
  keyspaces(): readonly ServerKeyspace[];
  /**
   * Hands off its data and leaves the cluster. Resolves when the node has left, or with the reason if it cannot leave
   * or `leave-timeout` expires.
   */
  leave(): Promise<string | undefined>;
  /**
   * Stops accepting connections, replies to pending commands, notifies the peers and closes, within `shutdown-timeout`.
   * That time starts when this call returns: it first finishes a mirror's merge, synchronously.
   *
   * @param withoutClients runs once the clients are gone, while the node still takes part in its cluster.
   */
  drain(withoutClients?: () => Promise<void>): Promise<void>;
}

/** How often to poll whether a leaving node has left. */
const LEAVE_CHECK_MS = 50;
/** How long a stopping node waits for `Node.prepareShutdown`. */
const PREPARE_TIMEOUT_MS = 1_000;
const PREPARE_CHECK_MS = 5;
/** After announcing its exit, a node keeps its links for this long to finish the operations already forwarded to it. */
const LEAVE_NOTICE_MS = 100;

/**
 * Runs a node on real sockets, clocks and randomness.
 *
 * @param dataDir absent if the node keeps everything in memory.
 * @param certificates loaded from `config.tls`.
 * @throws the system error if a port is taken.
 */
export async function runNode(
  config: Config,
  log: Log,
  dataDir?: DataDir,
  certificates?: Certificates,
  { datasetOffer, dumpFiles, isRestoring = false }: RedisFilePorts = {},
): Promise<RunningNode> {
  const { tls, tlsPort, unixsocket } = config;
  const live = new LiveConfig(config, log, certificates);
  // One for clients and peers, so that a reply from a `soon` action is written in the same event-loop iteration.
  const flushQueue = new FlushQueue();
  const clients = new ClientServer({
    flushQueue,
    host: config.bind,
    port: config.port,
    tls:
      tls && tlsPort !== undefined
        ? { port: tlsPort, certificates: certificates!, authClients: tls.authClients }
        : undefined,
    sentinelPort: config.sentinelPort,
    replicaPorts: config.replicaPorts,
    alsoBind: config.redisConf?.alsoBind,
    unixSocket:
      unixsocket === undefined ? undefined : { path: unixsocket, mode: Number.parseInt(config.unixsocketperm, 8) },
    get isProtected() {
      return live.current['protected-mode'];
    },
    get idleTimeoutMs() {
      return live.current.timeout * 1000;
    },
    get maxClients() {
      return live.current.maxclients;
    },
    limits: {
      request: live.requestLimits,
      get outputBufferLimitBytes() {
        return live.current['output-buffer-limit'];
      },
      get classLimits() {
        return live.current.outputLimits;
      },
      get queryBufferLimitBytes() {
        return live.current['query-buffer-limit'];
      },
      unreadTimeoutMs: 60_000,
      authTimeoutMs: config['auth-timeout'],
      get keepAliveMs() {
        return live.current['tcp-keepalive'] * 1000;
      },
    },
    log,
  });
  const http = config.http && new HttpServer(config.http, log);
  if (tls?.http) http?.secure(certificates!);
  const vitals = new SystemVitals(dataDir?.path, () => certificates?.current.expiries ?? []);
  const pressure = new ClientBackpressure(on => clients.setPaused(on));
  const random = new SystemRandom();
  const claim = new NameClaim();
  const shutdownRequested = Promise.withResolvers<void>();
  const accidentalBootstrap = new AccidentalBootstrap();
  let node: Node;
  let diskClosed: Promise<void> | undefined;
  const busGuard = new BusGuard(
    config,
    {
      access: () => ({ defaultUser: node.users.default.rules, needsPassword: node.users.needsPassword }),
      configuredDefault: () => node.users.configuredDefault,
      settings: () => node.settings,
      needsPeers: () => join.length > 0 || hasPeers(),
      hasOlderMembers: () => node.cluster?.allSupport('commands-5') === false,
      hasCluster: () => node.cluster !== undefined,
    },
    log,
  );
  const rewriter = new ConfigRewriter(config, busGuard);
  const bus = new Bus(
    {
      flushQueue,
      listen: { host: config.busBind, port: config.busPort },
      identity: () => node.member.identity(),
      get secret() {
        return busGuard.secret;
      },
      get otherSecrets() {
        return busGuard.otherSecrets;
      },
      isSecretOptional: config['cluster-secret-optional'],
      tls:
        tls && tls.cluster !== 'no'
          ? { certificates: certificates!, isOptional: tls.cluster === 'optional' }
          : undefined,
      limits: {
        maxQueueBytes: config['bus-queue-limit'],
        highWaterBytes: config['bus-queue-high-water'],
        lowWaterBytes: config['bus-queue-low-water'],
        stallTimeoutMs: config['bus-stall-timeout'],
      },
      random,
      log,
    },
    {
      linkUp: peer => {
        claim.accepted();
        node.linkUp(peer);
      },
      linkDown: name => node.linkDown(name),
      heard: peer => node.heard(peer),
      message: (from, message) => node.receive(from, message),
      refused: (_, reason) => claim.refused(reason, SYSTEM_CLOCK.monotonicMs()),
      isAlive: peer => node.member.isAlive(peer),
      isMember: name => node.cluster?.peers.some(peer => peer.name === name) === true,
      expectedElsewhere: reason => {
        if (isSingleNodeCluster() && !isRestored())
          accidentalBootstrap.expectedElsewhere(reason, SYSTEM_CLOCK.monotonicMs());
      },
      pressure: on => pressure.set(bus, on),
    },
  );
  const clientAddresses = await orClose(clients.listen(), dataDir);
  live.listensOn(clientAddresses);
  const busAddress = await orClose(bus.listen(), dataDir);
  const httpAddress = http && (await orClose(http.listen(), dataDir));
  let { join } = config;
  const makeNode = (disk: Disk | undefined, { onlyJoins, formerCluster = [] }: Rejoining): Node => {
    // A node that bootstrapped without --join must not bootstrap a second cluster after it was removed from the first.
    if (config.join.length === 0) join = formerCluster;
    const ports = {
      clock: SYSTEM_CLOCK,
      random,
      outbox: bus,
      log,
      process: SYSTEM_PROCESS,
      vitals,
      soon: (action: () => void) => flushQueue.before(action),
      // The node must not run after its disk is closed.
      later: (action: () => void) => void setImmediate(() => diskClosed === undefined && action()),
      rings: new RingCache(),
      lua: LUA_MODULE,
      stemmer: snowballStem,
      scriptCompiler: config['compile-scripts'] ? new ScriptCompiler(LUA_MODULE) : undefined,
      stop: shutdownRequested.resolve,
      reconfigure: (values: ReadonlyMap<string, string>) => live.change(values),
      rewriteConfig: (changes: ConfigChanges) => rewriter.rewrite(live.current, changes, hasPeers()),
      configOrigin: configOriginOf(config),
      aclFile: aclFileOf(config),
      refusalOfAclSave: () => rewriter.refusalOfAclSave(live.current, node.users.default.rules, hasPeers()),
      refusalOfUsers: (proposed: () => UsersByName) => busGuard.refusalOfUsers(proposed),
      disk,
      dumpFiles,
      backups: disk && new BackupDirectory(disk, config.name, dataDir!.path, config['backup-dir']),
    };
    const made = new Node(
      { ...nodeOptionsOf(live, clientAddresses, busAddress), alone: join.length === 0, onlyJoins, datasetOffer },
      ports,
    );
    node = made;
    clients.serve(made);
    http?.serve(made);
    return made;
  };
  if (dataDir !== undefined) refuseWhileOpening(dataDir, error => clients.refuseEarly(error));
  const loadOptions = { hasSeeds: config.join.length > 0, isRestoring, log };
  node =
    dataDir === undefined
      ? makeNode(undefined, { onlyJoins: false })
      : await orClose(loadNode(dataDir, makeNode, loadOptions));
  let isMarkedAsMember = false;
  bus.open();
  const seeds = new SeedFinder(join, log, address => bus.dialSeed(address));
  const turnedAway = Promise.withResolvers<string>();
  const ticker = startTicking((nowMs, lagMs) => {
    vitals.tick(nowMs, lagMs);
    certificates?.tick(nowMs);
    clients.tick(nowMs);
    pressure.tick();
    if (!isMarkedAsMember && node.cluster !== undefined) markAsMember();
    pressure.set(node, node.storage?.disk.isBehind === true);
    const others = node.cluster?.peers.filter(peer => !peer.isSelf);
    const isLinked = others?.some(peer => peer.linked) === true;
    if (needsSeeds(others) && !node.member.hasLeft) seeds.start();
    else seeds.stop();
    // One accepted link proves that this node owns its name, even if a third node disagrees.
    if (isLinked) claim.accepted();
    if (isSingleNodeCluster()) accidentalBootstrap.alone(nowMs);
    const mistake = claim.lostBecause(nowMs) ?? accidentalBootstrap.exitReason;
    const lost = node.member.supersededBecause ?? node.storage?.lostBecause ?? node.member.ringChanges?.droppedBecause;
    const reason = lost ?? mistake ?? busGuard.check();
    if (reason === undefined) return;
    ticker.stop();
    pressure.set(node, false);
    // The next process must not use this data: the cluster was bootstrapped by accident, or another process has the
    // name and newer data.
    if (mistake !== undefined && node.cluster !== undefined) node.storage?.persistSuperseded();
    closeDisk().then(() => turnedAway.resolve(reason));
  }, node);
  const { plain, tls: secure, sentinel, replicaPorts = [] } = clientAddresses;
  log.info('listening', {
    ...(plain && { clients: `${plain.host}:${plain.port}` }),
    ...(secure && { tls: `${secure.host}:${secure.port}` }),
    ...(sentinel && { sentinel: `${sentinel.host}:${sentinel.port}` }),
    ...(replicaPorts.length > 0 && { 'replica-ports': replicaPorts.join() }),
    ...(unixsocket && { unixsocket }),
    bus: `${busAddress.host}:${busAddress.port}`,
    ...(httpAddress && { http: `${httpAddress.host}:${httpAddress.port}` }),
  });
  return {
    client: plain ?? secure ?? { host: config.bind, port: 0 },
    tls: secure,
    sentinel,
    bus: busAddress,
    http: httpAddress,
    turnedAway: turnedAway.promise,
    shutdownRequested: shutdownRequested.promise,
    initialLoad: node.initialLoad,
    keyspaces: () => Array.from(node.cluster?.databases.values() ?? [], each => each.describe()),
    saves: node.saves,
    clusterId: () => node.cluster?.id,
    config: () => live.current,
    clientBytes: () => node.clients.counters.totalNetInputBytes + node.clients.counters.totalNetOutputBytes,
    openLoaderSession: onProgress => openLoaderSession(node, clients.takeId(), onProgress),
    strongKeyspace: db => [node.cluster?.databaseOf(db)].find(each => each instanceof StrongKeyspace),
    members: () => node.server.membership.nodes(config['default-keyspace']),
    leave,
    drain,
  };

  /**
   * Closes the sockets if a startup step fails, because an embedding application may keep running.
   *
   * @param unused a data directory that this step leaves open.
   */
  async function orClose<T>(step: Promise<T>, unused?: DataDir): Promise<T> {
    try {
      return await step;
    } catch (error) {
      // Not awaited: another process may hold the store's lock for seconds.
      unused?.disk.then(disk => disk.close(() => {})).catch(() => {});
      http?.close();
      await Promise.all([clients.close(0), bus.close(0)]);
      throw error;
    }
  }

  /** The store gets the cluster's identity first. Otherwise a crash would look like the loss of the store. */
  function markAsMember(): void {
    isMarkedAsMember = true;
    node.storage?.retryUntilDurable(() =>
      dataDir!
        .setMember(true)
        .catch((error: Error) => log.warn('cannot mark the data directory', { reason: error.message })),
    );
  }

  function hasPeers(): boolean {
    return (node.cluster?.peers.length ?? 1) > 1;
  }

  /** Whether this node bootstrapped its cluster alone and is still the only member. */
  function isSingleNodeCluster(): boolean {
    return config.expectNodes === 1 && node.cluster?.peers.length === 1;
  }

  /** Whether the node loaded its cluster from disk, in which case clients may have used it for a long time. */
  function isRestored(): boolean {
    return node.storage?.start.former !== undefined;
  }

  function leave(): Promise<string | undefined> {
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

  async function drain(withoutClients?: () => Promise<void>): Promise<void> {
    node.beginShutdown();
    const deadlineMs = live.current['shutdown-timeout'] / 2;
    const closeUntilMs = SYSTEM_CLOCK.monotonicMs() + deadlineMs;
    const handOffUntilMs = closeUntilMs + deadlineMs / 4;
    http?.close();
    // A client that is closed before it has confirmed an element makes the leader deliver that again.
    await repeatWhile(() => node.stopDelivering(), deadlineMs / 2);
    const prepare = (ms: number) => repeatWhile(() => node.prepareShutdown(), Math.min(PREPARE_TIMEOUT_MS, ms));
    await Promise.all([clients.close(Math.max(0, closeUntilMs - SYSTEM_CLOCK.monotonicMs())), prepare(deadlineMs)]);
    const [isPrepared, isHandedOff] = await Promise.all([
      // The last clients may have disconnected while elements were being popped for them.
      prepare(deadlineMs / 4),
      repeatWhile(() => node.handOffWrites(), handOffUntilMs - SYSTEM_CLOCK.monotonicMs()),
    ]);
    if (!isPrepared) log.warn('stopping before a strong keyspace has transferred leadership or resolved its pops', {});
    if (!isHandedOff) log.warn('stopping before the last writes are replicated: raise shutdown-timeout', {});
    await withoutClients?.();
    node.member.leave();
    ticker.stop();
    seeds.stop();
    if (node.cluster?.peers.some(({ isSelf, reachable }) => !isSelf && reachable))
      await sleep(Math.min(LEAVE_NOTICE_MS, deadlineMs / 8));
    await bus.close(deadlineMs / 2);
    await closeDisk();
  }

  /** Idempotent: called both when the node must exit and when it drains. */
  function closeDisk(): Promise<void> {
    diskClosed ??= new Promise(resolve => {
      if (node.storage === undefined) return resolve();
      node.storage.close(failure => {
        if (failure !== undefined) log.error('stopped with data that is not on disk', { reason: failure });
        resolve();
      });
    });
    return diskClosed;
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
