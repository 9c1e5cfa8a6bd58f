import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { BootstrapProcess, type Sent } from './bootstrap-process.ts';

/** Nodes that want to bootstrap a cluster. The test delivers each of their messages. */
export class BootstrapBench {
  readonly inFlight: Sent[] = [];
  /** The nodes that asked to join, and the response that they get. */
  readonly joiners: string[] = [];
  refusal: string | undefined;
  readonly #nodes = new Map<string, BootstrapProcess>();
  readonly #random = new SeededRandom(1);

  /** Starts a process, and ends the node's earlier one. */
  start(name: string, expectNodes: number, alone = false): BootstrapProcess {
    const node = new BootstrapProcess(
      { name, bus: { host: name, port: 16_379 }, expectNodes, alone },
      {
        random: this.#random,
        send: (to, message) => this.inFlight.push({ from: name, to, message }) > 0,
        join: ({ name }) => {
          this.joiners.push(name);
          return this.refusal;
        },
      },
    );
    this.#nodes.set(name, node);
    return node;
  }

  node(name: string): BootstrapProcess {
    return this.#nodes.get(name)!;
  }

  /** Makes links in both directions. */
  meet(a: string, b: string): void {
    this.link(a, b);
    this.link(b, a);
  }

  link(from: string, to: string): void {
    this.node(from).linkTo(this.node(to));
  }

  tick(name: string, ms = 100): void {
    const node = this.node(name);
    for (let passed = 0; passed < ms; passed += 100) {
      node.nowMs += 100;
      node.core.tick(node.nowMs);
    }
  }

  /** Removes the messages of this type from the network, oldest first, perhaps only those of one sender or receiver. */
  take(type: string, from?: string, to?: string): Sent[] {
    const taken = this.inFlight.filter(
      sent => sent.message.type === type && (from ?? sent.from) === sent.from && (to ?? sent.to) === sent.to,
    );
    for (const sent of taken) this.inFlight.splice(this.inFlight.indexOf(sent), 1);
    return taken;
  }

  deliver(...messages: Sent[]): void {
    for (const { from, to, message } of messages) this.node(to).core.receive(from, message, this.node(to).nowMs);
  }

  /** Delivers the messages of these types, and the ones that follow, until there are no more. */
  settle(...types: string[]): void {
    for (let round = 0; round < 20; round++) for (const type of types) this.deliver(...this.take(type));
  }

  /** Delivers `hello` messages and lets time pass until `proposer` has proposed. */
  bringToPropose(proposer: string): void {
    for (let i = 0; i < 20 && !this.inFlight.some(({ message }) => message.type === 'propose'); i++) {
      this.settle('hello');
      this.tick(proposer);
    }
  }
}
