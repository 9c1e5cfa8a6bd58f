import type { MemberStatus, MembershipEvent } from '../../cluster/failure-detector/member.ts';
import { Swim } from '../../cluster/failure-detector/swim.ts';
import type { SwimMessage } from '../../cluster/failure-detector/swim-messages.ts';
import type { SwimTimings } from '../../cluster/failure-detector/swim-options.ts';
import { type ClusterMember, clusterMember } from '../../cluster/topology/cluster.ts';
import type { NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import { randomBelow, randomChance, randomHex } from '../../lib/random.ts';
import { SeededRandom } from '../../lib/seeded-random.ts';
import { decodeControl, encodeControl } from '../../node/member/control-messages.ts';
import { VirtualTime } from '../world/virtual-clock.ts';
import { FRAME_HEADER_BYTES } from '../world/virtual-network.ts';

const TICK_MS = 100;
/** As in a local network, a message takes 1, 2 or 3 ms. */
const DELAYS = 3;

/** A membership event, and the node that emitted it. */
export interface Observed extends MembershipEvent {
  readonly by: NodeName;
}

/** A member's `Swim`, and the state of its simulated process. */
export interface MembershipNode {
  readonly index: number;
  readonly name: NodeName;
  swim: Swim;
  /** Incremented at every crash and restart. Actions scheduled for an earlier process are dropped. */
  processId: number;
  running: boolean;
  stalledUntilMs: number;
  /** How far its wall clock is ahead. */
  clockAheadMs: number;
}

export interface MembershipNetworkOptions {
  readonly nodes: number;
  readonly seed: number;
  /** The message loss rate. */
  readonly loss?: number;
  readonly timings?: Partial<SwimTimings>;
  /** Whether messages are encoded, counted and decoded. Default true. This takes most of the running time. */
  readonly encoded?: boolean;
  /** Receives the nodes' membership events. */
  readonly observe?: (event: Observed) => void;
}

/** The identity of a member of these networks. */
export function identityOf(name: NodeName, actor = `${name}.0000000000000001`): PeerIdentity {
  const at = (port: number) => ({ host: '10.0.0.1', port });
  return { name, actor, clusterId: 'c'.repeat(32), bus: at(16_379), client: at(6_379), zone: 'z1', weight: 1 };
}

/**
 * Simulates SWIM alone, on a virtual network of ordered links with loss, partitions, stalls, crashes and restarts.
 * Without replication and clients it runs a hundred times faster than the full simulator.
 */
export class MembershipNetwork {
  readonly time = new VirtualTime();
  readonly nodes: readonly MembershipNode[];
  readonly random: SeededRandom;
  readonly loss: number;
  bytes = 0;
  messages = 0;
  readonly #options: MembershipNetworkOptions;
  readonly #members: readonly ClusterMember[];
  readonly #byName: ReadonlyMap<NodeName, MembershipNode>;
  /** For each link, at `from * nodes + to`: whether its messages are lost silently. */
  readonly #cut: Uint8Array;
  /** For each link: whether its sender knows that it is down. */
  readonly #broken: Uint8Array;
  readonly #lastArrivalMs: Float64Array;

  constructor(options: MembershipNetworkOptions) {
    this.#options = options;
    this.loss = options.loss ?? 0;
    this.random = new SeededRandom(options.seed);
    const links = options.nodes ** 2;
    this.#cut = new Uint8Array(links);
    this.#broken = new Uint8Array(links);
    this.#lastArrivalMs = new Float64Array(links);
    const names = Array.from({ length: options.nodes }, (_, i) => `n${i + 1}`);
    this.#members = names.map(name => clusterMember(identityOf(name)));
    const process = { processId: 0, running: true, stalledUntilMs: 0, clockAheadMs: 0 };
    this.nodes = names.map((name, index) => ({ index, name, swim: this.#newSwim(index, name, 1), ...process }));
    this.#byName = new Map(this.nodes.map(node => [node.name, node]));
    for (const node of this.nodes) this.#startTicks(node);
  }

  node(name: NodeName): MembershipNode {
    return this.#byName.get(name)!;
  }

  running(): MembershipNode[] {
    return this.nodes.filter(node => node.running);
  }

  allBelieve(name: NodeName, status: MemberStatus): boolean {
    return this.nodes.every(node => !node.running || node.name === name || node.swim.statusOf(name) === status);
  }

  allAlive(): boolean {
    return this.running().every(({ name }) => this.allBelieve(name, 'alive'));
  }

  /** @param how `reset`: the machine still runs and closes the connections. `silent`: it does not. */
  crash(name: NodeName, how: 'reset' | 'silent'): void {
    const node = this.node(name);
    node.running = false;
    node.processId++;
    if (how === 'silent') return;
    for (const other of this.running())
      this.#do(other, 1, () => {
        this.#broken[this.#link(other, node)] = 1;
        other.swim.linkDown(name, this.time.nowMs);
      });
  }

  restart(name: NodeName, startedAtMs = this.time.nowMs + 1_000_000): void {
    const node = this.node(name);
    node.running = true;
    node.processId++;
    node.swim = this.#newSwim(node.index, name, startedAtMs);
    this.#startTicks(node);
    const identity = identityOf(name);
    for (const other of this.running()) {
      if (other === node) continue;
      this.#do(other, 5, () => {
        this.#broken[this.#link(other, node)] = 0;
        other.swim.linkUp(identity, this.time.nowMs);
      });
      this.#do(node, 5, () => node.swim.linkUp(identityOf(other.name), this.time.nowMs));
    }
  }

  stall(name: NodeName, ms: number): void {
    this.node(name).stalledUntilMs = this.time.nowMs + ms;
  }

  /** From now on messages from `from` to `to` are lost silently. */
  cut(from: NodeName, to: NodeName): void {
    this.#cut[this.#link(this.node(from), this.node(to))] = 1;
  }

  healAll(): void {
    this.#cut.fill(0);
  }

  #link(from: MembershipNode, to: MembershipNode): number {
    return from.index * this.nodes.length + to.index;
  }

  #newSwim(index: number, name: NodeName, startedAtMs: number): Swim {
    const random = this.random.fork();
    const self = identityOf(name, `${name}.${randomHex(random, 8)}`);
    const { timings, observe } = this.#options;
    return new Swim(
      {
        self,
        start: { atMs: startedAtMs, former: undefined },
        members: this.#members,
        timings: { tickIntervalMs: TICK_MS, ...timings },
      },
      {
        random,
        wallMs: () => this.time.wallMs + this.nodes[index]!.clockAheadMs,
        latestMs: () => this.time.wallMs + this.nodes[index]!.clockAheadMs,
        send: (to, message) => this.#send(this.nodes[index]!, to, message),
        event: event => observe?.({ by: name, ...event }),
      },
    );
  }

  #startTicks(node: MembershipNode): void {
    const tick = () => {
      node.swim.checkClock(this.time.nowMs);
      node.swim.tick(this.time.nowMs);
      this.#do(node, TICK_MS, tick);
    };
    this.#do(node, 1 + randomBelow(this.random, TICK_MS), tick);
  }

  #send(from: MembershipNode, to: NodeName, message: SwimMessage): boolean {
    const target = this.node(to);
    const link = this.#link(from, target);
    if (this.#broken[link] === 1) return false;
    this.messages++;
    const received = this.#options.encoded === false ? message : this.#carry(message);
    if (!target.running || this.#cut[link] === 1 || randomChance(this.random, this.loss)) return true;
    const { nowMs } = this.time;
    const arrivalMs = Math.max(nowMs + 1 + randomBelow(this.random, DELAYS), this.#lastArrivalMs[link]!);
    this.#lastArrivalMs[link] = arrivalMs;
    this.#do(target, arrivalMs - nowMs, () => target.swim.receive(from.name, received, this.time.nowMs));
    return true;
  }

  /** Encodes and decodes the message, as on the bus. */
  #carry(message: SwimMessage): SwimMessage {
    const { head } = encodeControl({ kind: 'swim', message });
    this.bytes += FRAME_HEADER_BYTES + head.length;
    const read = decodeControl(Buffer.from(head));
    if (read?.kind !== 'swim') throw new Error(`Cannot send ${JSON.stringify(message)}: its receiver refuses it`);
    return read.message;
  }

  /** Runs an action on this node's event loop: after a stall has ended, and only if the process is still the same. */
  #do(node: MembershipNode, inMs: number, action: () => void): void {
    const { processId } = node;
    const attempt = () => {
      if (node.processId !== processId) return;
      if (node.stalledUntilMs > this.time.nowMs) this.time.at(node.stalledUntilMs, attempt);
      else action();
    };
    this.time.in(inMs, attempt);
  }
}
