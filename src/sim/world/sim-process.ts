import type { RingCache } from '../../cluster/ring/ring-cache.ts';
import type { Topology } from '../../cluster/topology/topology.ts';
import type { HintOptions } from '../../dynamo/hinted-handoff/hints.ts';
import type { CollectorOptions } from '../../dynamo/tombstones/tombstone-collector.ts';
import { LUA_MODULE } from '../../io/package/lua-module.ts';
import { snowballStem } from '../../io/package/stemmer.ts';
import { assert } from '../../lib/assert.ts';
import type { Disk } from '../../lib/ports/disk.ts';
import type { Log, LogFields } from '../../lib/ports/log.ts';
import type { NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import type { Random } from '../../lib/ports/random.ts';
import { workMeter } from '../../lib/time-slices.ts';
import { MALFORMED, Node } from '../../node/node.ts';
import type { ProcessLimits } from '../../node/options/memory-plan.ts';
import { DEFAULT_HINTS, defaultNodeOptions, type NodeOptions } from '../../node/options/node-options.ts';
import { ScriptCompiler } from '../../scripting/compiled/script-compiler.ts';
import type { CacheLimits } from '../cache-limits.ts';
import { SimulatedCache } from '../disk/simulated-cache.ts';
import { type Drives, type SimulatedDrive, STORE } from '../disk/simulated-drive.ts';
import { BALLAST_KEYSPACE, NODE_KEYSPACES } from '../options.ts';
import type { Regions } from './regions.ts';
import { ServerConnection } from './server-connection.ts';
import { type Trace, TraceKind } from './trace.ts';
import type { SkewedClock, VirtualTime } from './virtual-clock.ts';
import { type Endpoint, VirtualNetwork } from './virtual-network.ts';

/** As in `io/startup/run-node.ts`. */
const TICK_MS = 20;
const REPORTED_LAG_MS = 100;
const PREPARE_CHECK_MS = 5;
const LEAVE_NOTICE_MS = 100;

/** The virtual duration of one time slice of a long command. */
const TIME_SLICE_MS = 5;

/** More frequent than the default, so that tombstone collection overlaps with faults. */
const COLLECTOR: CollectorOptions = { intervalMs: 1_000 };

/**
 * A member that is down for long is removed if tombstones take too much memory. In a simulation they never do, unless a
 * test arranges it.
 */
const HORIZON_MS = 1_000;
/** The horizon with `World.hasBallast`: longer than a node needs to reconnect after a region has come back. */
export const REGION_HORIZON_MS = 7_000;

/**
 * Limits so low that hints expire, and overflow when three peers are down at once. Every third node uses them, except
 * with sloppy quorums, where a fallback replica may hold the only copy of a write.
 */
const SCARCE_HINTS: HintOptions = { ...DEFAULT_HINTS, maxBytes: 300_000, maxAgeMs: 5_000 };

/** What a run may change in the settings of all nodes. */
export interface NodeSettings {
  /** The number of databases of a strong keyspace; by default one. */
  readonly databases?: number | undefined;
  readonly mirrorStagingBytes?: number | undefined;
  readonly mirrorSliceUnits?: number | undefined;
  readonly orderedFields?: number | undefined;
  /** Makes every keyspace a cache. */
  readonly cache?: CacheLimits | undefined;
  /** The bytes at which a connection gets backpressure; by default as in a real node. */
  readonly maxInFlightBytes?: number | undefined;
  /** The memory of the node with this index; by default unlimited. */
  readonly processLimitsOf?: ((index: number) => ProcessLimits) | undefined;
  /** The capacity of a slab; by default as in a real node. */
  readonly maxSlabPages?: number | undefined;
  /** The `leader-region` of strong keyspaces. */
  readonly leaderRegion?: string | undefined;
  /** The `reads` setting of strong keyspaces. */
  readonly reads?: 'confirmed' | 'local' | undefined;
  /** The `redelivery-window` of strong keyspaces. */
  readonly redeliveryWindowMs?: number | undefined;
}

/** What a process needs from the simulation. */
export interface World {
  readonly time: VirtualTime;
  readonly network: VirtualNetwork;
  readonly trace: Trace;
  readonly rings: RingCache;
  /** Undefined when machines have no drives. */
  readonly drives: Drives | undefined;
  /** The number of bootstrap members, and of all machines. */
  readonly nodes: number;
  readonly machineCount: number;
  /** Database numbers. */
  readonly keyspaces: readonly number[];
  readonly settings: NodeSettings;
  /** Undefined if all machines are in the default region. */
  readonly regions?: Regions | undefined;
  /** Whether nodes also have `BALLAST_KEYSPACE`. */
  readonly hasBallast?: boolean;
  log(line: string): void;
  /** A node has adopted a topology: at bootstrap, on joining, or at a new epoch. */
  adopted(process: SimProcess, topology: Topology): void;
  /** An event-loop iteration of a node has finished after this many `workMeter` units. */
  worked(who: NodeName, units: number): void;
  /** A node threw: a failed assertion or another bug. */
  threw(who: NodeName, error: unknown): void;
}

/**
 * One process of a node: the real `Node`, with virtual replacements for the sockets and timers of `io/`. A paused
 * process queues its events, and handles them in order when it resumes.
 */
export class SimProcess implements Endpoint {
  readonly index: number;
  readonly name: NodeName;
  readonly clock: SkewedClock;
  readonly #makeNode: () => Node;
  #node: Node;
  readonly #world: World;
  readonly #drive: SimulatedDrive | undefined;
  /** Connections with replies to send. */
  #ready: ServerConnection[] = [];
  /** Actions that arrived while the process was paused. */
  #delayed: (() => void)[] = [];
  #running = true;
  #isDraining = false;
  #isTicking = true;
  /** Whether other nodes can reach it, which requires that it has loaded its disk. */
  #isListening = false;
  #pausedUntilMs = 0;
  #lastTickMs: number;
  #nextConnection = 1;
  #topology: Topology | undefined;

  /** @param replaces a permanently lost member that this node replaces. */
  constructor(index: number, world: World, clock: SkewedClock, random: Random, replaces?: NodeName) {
    const { time, network, trace, drives } = world;
    this.index = index;
    this.name = nameOf(index);
    this.clock = clock;
    this.#world = world;
    this.#drive = drives?.at(index);
    this.#lastTickMs = time.nowMs;
    const later = (action: () => void): void => time.in(TIME_SLICE_MS, () => this.enter(action));
    this.#makeNode = () =>
      new Node(optionsOf(index, world, replaces), {
        clock,
        random,
        outbox: network.outboxOf(this),
        log: this.#log(),
        process: {
          id: index + 1,
          ...(world.settings.processLimitsOf && { limits: world.settings.processLimitsOf(index) }),
          machine: { os: 'simulated', memoryBytes: 0 },
          memory: () => ({ residentBytes: 0, heapUsedBytes: 0 }),
          cpuSeconds: () => ({ system: 0, user: 0 }),
        },
        soon: action => time.in(0, () => this.enter(action)),
        later,
        rings: world.rings,
        lua: LUA_MODULE,
        stemmer: snowballStem,
        // Replicas with and without compiled scripts must stay equal.
        scriptCompiler: index % 2 === 0 ? new ScriptCompiler(LUA_MODULE, { warmUpRuns: index }) : undefined,
        disk: this.#drive && this.#openDisk(this.#drive),
        graphFiles: this.#drive && new SimulatedCache(this.#drive, later),
      });
    this.#node = this.#makeNode();
    trace.record(TraceKind.start, time.nowMs, index, index);
    this.#listen();
    this.#tickIn(TICK_MS);
  }

  get node(): Node {
    return this.#node;
  }

  get running(): boolean {
    return this.#running;
  }

  get isDraining(): boolean {
    return this.#isDraining;
  }

  get isPaused(): boolean {
    return this.#world.time.nowMs < this.#pausedUntilMs;
  }

  identity(): PeerIdentity {
    return this.node.member.identity();
  }

  /**
   * Kills the process. Its memory is lost.
   *
   * @param silently its machine fails too, so no connection is closed.
   * @param isTorn the batch that is being flushed does not reach the disk.
   */
  crash(silently: boolean, isTorn = false): void {
    this.#end(silently);
    this.#drive?.crash(STORE, isTorn);
  }

  /** As `RunningNode.drain` for leaderless and mirror keyspaces, without its timeouts. @param done calls `stop`. */
  drain(done: () => void): void {
    const { time } = this.#world;
    const proceed = (): void => {
      if (this.node.clients.sessions.size > 0 || this.node.handOffWrites())
        return time.in(PREPARE_CHECK_MS, () => this.enter(proceed));
      this.node.member.leave();
      this.#isTicking = false;
      time.in(LEAVE_NOTICE_MS, done);
    };
    this.#world.log(`${this.name} drains`);
    this.#isDraining = true;
    this.enter(() => this.node.beginShutdown());
    time.in(PREPARE_CHECK_MS, () => this.enter(proceed));
  }

  /** Shuts the process down gracefully: it notifies its peers and closes its disk. */
  stop(): void {
    this.node.member.leave();
    this.#end(false);
    this.node.storage?.close(() => {});
  }

  #end(silently: boolean): void {
    const { trace, time, network } = this.#world;
    this.#running = false;
    trace.record(TraceKind.crash, time.nowMs, this.index, silently ? 1 : 0);
    network.close(this, silently);
  }

  pause(ms: number): void {
    const { time } = this.#world;
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, time.nowMs + ms);
    time.at(this.#pausedUntilMs, () => this.#resume());
  }

  enter(action: () => void): void {
    if (!this.#running) return;
    if (this.isPaused || this.#delayed.length > 0) this.#delayed.push(action);
    else this.#do(action);
  }

  linkUp(peer: PeerIdentity): void {
    this.node.linkUp(peer);
  }

  linkDown(peer: NodeName): void {
    this.node.linkDown(peer);
  }

  heard(peer: PeerIdentity): void {
    this.node.heard(peer);
  }

  receive(from: NodeName, message: Buffer): void {
    this.enter(() => this.node.receive(from, message));
  }

  /** A client has connected. Call this within `enter`. */
  accept(address: string, deliver: (replies: Buffer) => void): ServerConnection {
    const wake = (connection: ServerConnection): void => {
      if (!this.#ready.includes(connection)) this.#ready.push(connection);
    };
    return new ServerConnection(this.#nextConnection++, address, this.node, wake, deliver);
  }

  disconnect(connection: ServerConnection): void {
    this.#ready = this.#ready.filter(each => each !== connection);
    connection.close();
    this.node.clients.close(connection.id);
  }

  #resume(): void {
    if (this.isPaused) return;
    const actions = this.#delayed;
    this.#delayed = [];
    for (const action of actions) if (this.#running) this.#do(action);
  }

  /** Kills the previous process of this machine if it is still closing its disk. */
  #openDisk(drive: SimulatedDrive): Disk {
    drive.crash(STORE);
    const disk = drive.open(STORE, action => this.enter(action));
    assert(!('kind' in disk), 'Cannot open the disk of a simulated node');
    return disk;
  }

  /**
   * As `io/startup/run-node.ts`: other nodes can connect once the disk has been read, and a store that cannot be used is
   * replaced by an empty one.
   */
  #listen(): void {
    const trouble = this.#node.storage?.problem;
    assert(trouble?.found !== 'unusable', `A simulated node cannot use its disk: ${trouble?.reason}`);
    if (trouble !== undefined) {
      this.#drive!.setAside(STORE);
      this.#node = this.#makeNode();
    }
    if (this.#isListening || this.node.member.isLoading) return;
    this.#isListening = true;
    const { network, machineCount } = this.#world;
    network.open(this);
    const outbox = network.outboxOf(this);
    for (let seed = 0; seed < machineCount; seed++) outbox.dial(VirtualNetwork.addressOf(seed));
  }

  #do(action: () => void): void {
    const { units } = workMeter;
    try {
      action();
      if (!this.#isListening) this.#listen();
      this.#reportTopology();
      if (this.#ready.length > 0) this.#sendReplies();
    } catch (error) {
      this.#world.threw(this.name, error);
    }
    this.#world.worked(this.name, workMeter.units - units);
  }

  /** Sends all replies of one event-loop iteration together. */
  #sendReplies(): void {
    const connections = this.#ready;
    this.#ready = [];
    for (const connection of connections) connection.pump();
  }

  #tickIn(ms: number): void {
    this.#world.time.in(ms, () => {
      if (!this.#running || !this.#isTicking) return;
      if (this.isPaused) return this.#tickIn(this.#pausedUntilMs - this.#world.time.nowMs);
      this.#tick();
      this.#tickIn(TICK_MS);
    });
  }

  #tick(): void {
    const { time, trace } = this.#world;
    trace.record(TraceKind.tick, time.nowMs, this.index, this.index);
    const lagMs = time.nowMs - this.#lastTickMs - TICK_MS;
    this.#lastTickMs = time.nowMs;
    this.enter(() => {
      if (lagMs >= REPORTED_LAG_MS) this.node.observeLag(lagMs);
      this.node.tick();
    });
  }

  #reportTopology(): void {
    const topology = this.node.cluster?.topology;
    if (topology === undefined || topology === this.#topology) return;
    this.#topology = topology;
    this.#world.adopted(this, topology);
  }

  #log(): Log {
    const log = (event: string, fields?: LogFields): void => {
      // A node logs each epoch right after it has adopted it. So this misses none, even if one action adopts several.
      this.#reportTopology();
      this.#world.log(`${this.name} ${event}${fields === undefined ? '' : ` ${JSON.stringify(fields)}`}`);
    };
    const error = (event: string, fields?: LogFields): void => {
      log(event, fields);
      // A node survives an exception in a command, but it is a violation all the same.
      if (fields?.['stack'] !== undefined) throw new Error(String(fields['stack']));
    };
    const warn = (event: string, fields?: LogFields): void => {
      log(event, fields);
      // The network corrupts nothing, so an encoder has produced what its decoder rejects.
      if (event === MALFORMED) throw new Error(`${event}: ${JSON.stringify(fields)}`);
    };
    return { info: log, warn, error };
  }
}

export function nameOf(index: number): NodeName {
  return `n${index + 1}`;
}

/** The inverse of `nameOf`. */
export function indexOf(name: NodeName): number {
  return Number(name.slice(1)) - 1;
}

/** A node that joins later must never bootstrap a cluster: it would have to see this many nodes first. */
const NEVER_BOOTSTRAPS = 1_000;

function optionsOf(index: number, world: World, replaces: NodeName | undefined): NodeOptions {
  const { nodes, keyspaces: dbs, regions, hasBallast } = world;
  const {
    databases = 1,
    cache,
    maxInFlightBytes,
    maxSlabPages,
    mirrorStagingBytes,
    mirrorSliceUnits,
    orderedFields,
    leaderRegion,
    reads,
    redeliveryWindowMs = 0,
  } = world.settings;
  const keyspaces = NODE_KEYSPACES.filter(({ db }) => dbs.includes(db)).map(policy => ({
    ...policy,
    ...cache,
    ...(policy.policy === 'strong' && { lastDb: policy.db + databases - 1, leaderRegion, reads, redeliveryWindowMs }),
  }));
  return {
    ...defaultNodeOptions(),
    name: nameOf(index),
    region: regions?.ofMachines[index],
    zone: '',
    bus: VirtualNetwork.addressOf(index),
    client: { host: '10.0.0.1', port: 6379 + index },
    expectNodes: index < nodes ? nodes : NEVER_BOOTSTRAPS,
    alone: nodes === 1,
    replaces,
    keyspaces: hasBallast ? [...keyspaces, BALLAST_KEYSPACE] : keyspaces,
    defaultKeyspace: dbs[0]!,
    maxPendingReplies: 1024,
    ...(maxInFlightBytes !== undefined && { maxInFlightBytes }),
    maxSlabPages,
    mirrorStagingBytes,
    mirrorSliceUnits,
    orderedFields,
    hints: index % 3 === 2 && !keyspaces.some(({ sloppy }) => sloppy) ? SCARCE_HINTS : DEFAULT_HINTS,
    collector: COLLECTOR,
    tombstoneHorizonMs: hasBallast ? REGION_HORIZON_MS : HORIZON_MS,
    version: 'simulated',
  };
}
