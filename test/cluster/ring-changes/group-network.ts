import { TopologyAgent } from '../../../src/cluster/ring-changes/agent.ts';
import type { Progress, TopologyMessage } from '../../../src/cluster/ring-changes/messages.ts';
import { type GroupDisk, PLACEMENT_LOG } from '../../../src/cluster/ring-changes/placement-group.ts';
import type { ClusterMember } from '../../../src/cluster/topology/cluster.ts';
import { bootstrapTopology, type Topology } from '../../../src/cluster/topology/topology.ts';
import { nodeOfActor } from '../../../src/lib/identifier.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { NEWEST_VERSION } from '../../../src/protocol/redis/log-version.ts';
import { restoreGroup } from '../../../src/raft/host/group-log.ts';
import type { SimulatedDisk } from '../../../src/sim/disk/simulated-disk.ts';
import { type DiskFaultRates, NO_DISK_FAULTS, SimulatedDrive } from '../../../src/sim/disk/simulated-drive.ts';
import { VirtualTime } from '../../../src/sim/world/virtual-clock.ts';

export function member(name: string): ClusterMember {
  const at = { host: name, port: 1 };
  return { name, place: name, joinedAt: 1, zone: 'z', weight: 1, bus: at, client: at };
}

export interface TestAgent {
  readonly name: string;
  agent: TopologyAgent;
  actor: string;
  isUp: boolean;
  /** The node's reported progress, which a test may change. */
  progress: Omit<Progress, 'name'>;
  readonly adopted: Topology[];
}

/** A message in flight to a process. */
export interface Sent {
  readonly from: string;
  readonly to: string;
  readonly message: TopologyMessage;
}

export interface NetworkOptions {
  readonly seed?: number;
  /** If given, every node has a disk with these faults, and keeps its log there. */
  readonly disks?: Partial<DiskFaultRates>;
}

const TICK_MS = 100;
/** How often a failed flush is retried. */
export const RETRY_MS = 200;
const STORE = 'node';
/** How long it takes to read a disk with little data. */
const RESTORED_MS = 20;

/**
 * The agents of several nodes on one virtual clock. Each knows at once which nodes are alive. Messages arrive in order,
 * unless their link is cut.
 */
export class GroupNetwork {
  readonly nodes = new Map<string, TestAgent>();
  readonly drives = new Map<string, SimulatedDrive>();
  readonly sent: Sent[] = [];
  readonly time = new VirtualTime();
  /** The members that have slots to merge, and whether enough members have adopted the cutover. */
  mustMerge: ReadonlySet<string> = new Set();
  isTurned = true;
  /** Nodes that do not get ready for an epoch until the test calls `getReady`. */
  readonly slow = new Set<string>();
  /** The reasons for which logs were discarded. */
  readonly voids: string[] = [];
  /** Nodes that announced their shutdown before they stopped. */
  readonly left = new Set<string>();
  isCut: (from: string, to: string) => boolean = () => false;
  /** How a message is delivered: at once, unless a test replaces this. */
  transit: (sent: Sent, deliver: () => void) => void = (_, deliver) => void this.#queue.push(deliver);
  readonly random: SeededRandom;
  readonly #faults: Partial<DiskFaultRates> | undefined;
  readonly #disks = new Map<string, SimulatedDisk>();
  #queue: (() => void)[] = [];
  #starts = 0;

  /** Bootstraps the placement group of these nodes. */
  constructor(names: readonly string[], { seed = 1, disks }: NetworkOptions = {}) {
    this.random = new SeededRandom(seed);
    this.#faults = disks;
    const topology = bootstrapTopology(names.map(member));
    for (const name of names) this.start(name, topology);
    this.skip(disks === undefined ? 0 : RESTORED_MS);
    const bootstrapMembers = names.map(name => ({ name, zone: 'z', id: this.node(name).actor }));
    for (const { agent } of this.nodes.values()) agent.bootstrapGroup(bootstrapMembers);
  }

  get nowMs(): number {
    return this.time.nowMs;
  }

  node(name: string): TestAgent {
    return this.nodes.get(name)!;
  }

  /** Starts a process that knows this topology. With a disk, it is up when it has read it. */
  start(name: string, topology: Topology): void {
    const disk = this.#open(name);
    if (disk === undefined) return this.#run(name, topology, undefined);
    restoreGroup(disk, PLACEMENT_LOG, restored => {
      if ('kind' in restored) throw new Error(restored.message);
      if (restored.discardReason !== undefined) this.voids.push(restored.discardReason);
      this.#run(name, topology, { disk, restored: restored.stored });
    });
  }

  #open(name: string): SimulatedDisk | undefined {
    if (this.#faults === undefined) return undefined;
    const made = () => new SimulatedDrive(this.random.fork(), this.time, { ...NO_DISK_FAULTS, ...this.#faults });
    const drive = this.drives.get(name) ?? made();
    this.drives.set(name, drive);
    const disk = drive.open(STORE);
    if ('kind' in disk) throw new Error(disk.message);
    this.#disks.set(name, disk);
    return disk;
  }

  #run(name: string, topology: Topology, groupDisk: GroupDisk | undefined): void {
    const actor = `${name}.${++this.#starts}`;
    const progress = { left: 0, all: 0, leftovers: 0, bytes: 0 };
    const adopted: Topology[] = [];
    const agent = new TopologyAgent(actor, topology, {
      random: this.random.fork(),
      groupDisk,
      send: (to, message) => this.#send(name, actor, to, message),
      actorOf: other => (this.nodes.get(other)?.isUp === true ? this.node(other).actor : undefined),
      isGone: gone => {
        const node = this.nodes.get(nodeOfActor(gone));
        return (node?.isUp === true && node.actor !== gone) || this.left.has(nodeOfActor(gone));
      },
      commonVersion: () => NEWEST_VERSION,
      receivers: () => this.mustMerge,
      mayEnd: () => this.isTurned,
      progress: () => ({ name, ...this.node(name).progress }),
      learned: next => {
        if (!this.slow.has(name)) agent.ready(next);
      },
      adopted: next => void adopted.push(next),
      monotonicMs: () => this.nowMs,
    });
    this.left.delete(name);
    this.nodes.set(name, { name, agent, actor, isUp: true, progress, adopted });
    this.#processesChanged();
  }

  #processesChanged(): void {
    for (const { agent } of this.nodes.values()) agent.processesChanged();
  }

  /** The store of a stopped node, which a test may damage before the restart. */
  store(name: string): ReturnType<SimulatedDrive['store']> {
    return this.drives.get(name)!.store(STORE);
  }

  disk(name: string): SimulatedDisk {
    return this.#disks.get(name)!;
  }

  getReady(name: string): void {
    this.slow.delete(name);
    const { agent } = this.node(name);
    if (agent.latest !== agent.topology) agent.ready(agent.latest);
  }

  /** Kills the process, even while it reads its disk. */
  stop(name: string): void {
    const node = this.nodes.get(name);
    if (node !== undefined) node.isUp = false;
    this.#processesChanged();
    this.drives.get(name)?.crash(STORE);
  }

  /** Restarts the node with this topology, by default its last one. */
  restart(name: string, topology = this.node(name).agent.topology): void {
    this.stop(name);
    this.start(name, topology);
  }

  get leader(): string | undefined {
    return [...this.nodes].find(([, { agent, isUp }]) => isUp && agent.group.leads)?.[0];
  }

  epochs(): number[] {
    return [...this.nodes.values()].filter(({ isUp }) => isUp).map(({ agent }) => agent.topology.epoch);
  }

  /** Lets time pass until the condition holds. @returns whether it does. */
  until(holds: () => boolean, boundMs = 20_000): boolean {
    for (const endMs = this.nowMs + boundMs; !holds();) {
      if (this.nowMs >= endMs) return false;
      this.pass(TICK_MS);
    }
    return true;
  }

  pass(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.skip(TICK_MS);
      for (const node of this.nodes.values()) {
        if (node.isUp) node.agent.tick();
        if (node.isUp) node.agent.tryAdopt();
        this.#deliver();
      }
      if (this.nowMs % RETRY_MS < TICK_MS) this.#retry();
    }
  }

  /** Lets time pass for disks and messages, without ticks. */
  skip(ms: number): void {
    this.time.run(this.nowMs + ms, () => {
      this.#deliver();
      return false;
    });
  }

  #retry(): void {
    for (const { name, isUp } of this.nodes.values()) {
      const disk = this.#disks.get(name);
      if (isUp && disk?.failure !== undefined) disk.retry(() => {});
    }
  }

  #send(from: string, sender: string, to: string, message: TopologyMessage): boolean {
    const node = this.nodes.get(from);
    const receiver = this.nodes.get(to);
    if (node?.actor !== sender || !node.isUp || receiver?.isUp !== true) return false;
    const sent = { from, to, message };
    this.sent.push(sent);
    const { actor } = receiver;
    if (!this.isCut(from, to))
      this.transit(sent, () => {
        const now = this.node(to);
        if (now.isUp && now.actor === actor) now.agent.receive(from, message);
      });
    return true;
  }

  #deliver(): void {
    for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) next();
  }
}
