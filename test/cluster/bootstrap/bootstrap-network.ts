import { parseBootstrapMessage } from '../../../src/cluster/bootstrap/bootstrap-messages.ts';
import { randomBelow, randomChance } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { VirtualTime } from '../../../src/sim/world/virtual-clock.ts';
import { BootstrapProcess, type Sent } from './bootstrap-process.ts';

export interface BootstrapNetworkOptions {
  readonly names: readonly string[];
  readonly expectNodes: number;
  readonly seed: number;
  /** The names whose addresses every node knows at its start. */
  readonly seeds: readonly string[];
}

const FIRST_PORT = 1_000;

/**
 * Nodes that want to bootstrap a cluster, on a network that is worse than the bus: messages are lost, repeated, late and
 * out of order. A killed process's last messages may arrive after the first ones of its successor.
 */
export class BootstrapNetwork {
  readonly time = new VirtualTime();
  readonly random: SeededRandom;
  /** The running processes, by name. */
  readonly running = new Map<string, BootstrapProcess>();
  loss = 0;
  duplication = 0;
  maxDelayMs = 5;
  /** The fraction of messages that take up to 3 s instead. */
  stragglers = 0;
  /** Called for every message. */
  onSend: (sent: Sent) => void = () => {};
  readonly #options: BootstrapNetworkOptions;
  readonly #cut = new Set<string>();

  constructor(options: BootstrapNetworkOptions) {
    this.#options = options;
    this.random = new SeededRandom(options.seed);
  }

  get nodes(): readonly BootstrapProcess[] {
    return [...this.running.values()];
  }

  start(name: string): void {
    const { names, expectNodes, seeds } = this.#options;
    const dialled = new Set<string>();
    const dial = (to: string): void => {
      if (!dialled.has(to)) this.time.in(1 + randomBelow(this.random, 20), () => this.#connect(node, to));
      dialled.add(to);
    };
    const node: BootstrapProcess = new BootstrapProcess(
      { name, bus: { host: 'h', port: FIRST_PORT + names.indexOf(name) }, expectNodes, alone: false },
      {
        random: this.random.fork(),
        send: (to, message) => this.#isRunning(node) && this.#send({ from: name, to, message }),
        dial: ({ port }) => dial(names[port - FIRST_PORT]!),
        event: () => {
          const ids = this.clusters();
          if (ids.size > 1) throw new Error(`Two clusters from one set: ${[...ids].join(' and ')}`);
        },
      },
    );
    this.running.set(name, node);
    for (const seed of seeds) dial(seed);
    const tick = () => {
      if (!this.#isRunning(node)) return;
      node.core.tick(this.time.nowMs);
      this.time.in(100, tick);
    };
    this.time.in(1 + randomBelow(this.random, 100), tick);
  }

  /** Kills the process. Its messages stay in flight. */
  stop(name: string): void {
    this.running.delete(name);
    for (const other of this.#options.names) this.breakLink(other, name);
  }

  /** Breaks the link in one direction; the sender dials again. */
  breakLink(from: string, to: string): void {
    const node = this.running.get(from);
    if (node === undefined) return;
    node.core.linkDown(to);
    this.time.in(20 + randomBelow(this.random, 100), () => this.#connect(node, to));
  }

  cut(from: string, to: string): void {
    this.#cut.add(`${from}>${to}`);
    this.breakLink(from, to);
  }

  heal(from: string, to: string): void {
    this.#cut.delete(`${from}>${to}`);
  }

  healAll(): void {
    this.#cut.clear();
  }

  /** The ids of all clusters that running processes belong to. */
  clusters(): Set<string> {
    return new Set(this.nodes.flatMap(({ core }) => core.cluster?.id ?? []));
  }

  /** Whether all nodes are running, and meet the condition. */
  all(holds: (node: BootstrapProcess) => boolean): boolean {
    return this.running.size === this.#options.names.length && this.nodes.every(holds);
  }

  allBootstrapped(): boolean {
    return this.all(({ core }) => core.cluster !== undefined);
  }

  #isRunning(node: BootstrapProcess): boolean {
    return this.running.get(node.identity.name) === node;
  }

  /** Makes the link if the receiver listens, otherwise tries again later. */
  #connect(node: BootstrapProcess, to: string): void {
    const peer = this.running.get(to);
    if (!this.#isRunning(node) || peer === node) return;
    if (peer !== undefined && !this.#cut.has(`${node.identity.name}>${to}`)) node.linkTo(peer);
    else this.time.in(50, () => this.#connect(node, to));
  }

  #send({ from, to, message }: Sent): boolean {
    this.onSend({ from, to, message });
    const parsed = parseBootstrapMessage(structuredClone(message));
    if (parsed === undefined) throw new Error(`Cannot send ${JSON.stringify(message)}: its receiver refuses it`);
    if (this.#cut.has(`${from}>${to}`)) return false;
    const copies = randomChance(this.random, this.loss) ? 0 : randomChance(this.random, this.duplication) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      const maxMs = randomChance(this.random, this.stragglers) ? 3_000 : this.maxDelayMs;
      this.time.in(1 + randomBelow(this.random, maxMs), () =>
        this.running.get(to)?.core.receive(from, parsed, this.time.nowMs),
      );
    }
    return true;
  }
}
