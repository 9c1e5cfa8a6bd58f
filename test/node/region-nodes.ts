import type { Node } from '../../src/node/node.ts';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import { Client } from './linked-nodes.ts';
import { type Envelope, Nodes } from './test-nodes.ts';

/** Nodes that are named after their regions: a1 and a2 are in region a, and x1 is in the default region. */
export class RegionNodes extends Nodes {
  /** A multiple of 40 ms. */
  roundTripMs = 0;
  /** Sees every message that is not lost. */
  observe: (envelope: Envelope) => void = () => {};
  readonly #betweenRegions: { readonly atMs: number; readonly envelope: Envelope }[] = [];

  /** Starts the named nodes, without letting time pass. */
  constructor(names: string, options: Partial<NodeOptions> = {}) {
    const first = names.split(' ').filter(Boolean);
    super({ expectNodes: first.length, ...options });
    this.lost = envelope => {
      const { from, to } = envelope;
      if (this.broken.has(`${from}>${to}`)) return true;
      this.observe(envelope);
      if (this.roundTripMs === 0 || from[0] === to[0]) return false;
      this.#betweenRegions.push({ atMs: this.nowMs + this.roundTripMs / 2, envelope });
      return true;
    };
    for (const name of first) this.start(name);
  }

  /** Starts or restarts a node, and links it once it has read its disk. */
  start(name: string, changes: Partial<NodeOptions> = {}): Node {
    if (this.nodes.has(name)) this.crash(name);
    const region = name[0] === 'x' ? undefined : name[0];
    const node = this.add(name, { region, ...changes });
    if (node.member.isLoading) this.advance(100);
    if (!node.member.isLoading)
      for (const other of this.nodes.keys()) if (other !== name) this.restoreLink(name, other);
    return node;
  }

  /** Cuts off the nodes whose names start with `prefix`. */
  cut(prefix: string): void {
    for (const [name, other] of this.#pairsAcross(prefix)) this.breakLink(other, name);
  }

  heal(prefix: string): void {
    for (const [name, other] of this.#pairsAcross(prefix))
      if (this.broken.has(`${name}>${other}`)) this.restoreLink(name, other);
  }

  #pairsAcross(prefix: string): (readonly [string, string])[] {
    const { inside = [], outside = [] } = Object.groupBy(this.nodes.keys(), name =>
      name.startsWith(prefix) ? 'inside' : 'outside',
    );
    return inside.flatMap(name => outside.map(other => [name, other] as const));
  }

  override advance(ms: number): void {
    for (let passed = 0; passed < ms; passed += 20) {
      super.advance(20);
      while (this.#betweenRegions.length > 0 && this.#betweenRegions[0]!.atMs <= this.nowMs) {
        const { envelope } = this.#betweenRegions.shift()!;
        if (!this.broken.has(`${envelope.from}>${envelope.to}`)) this.deliver(envelope);
      }
      this.settle();
    }
  }

  /** Lets time pass until the condition holds. @throws after a virtual minute. */
  until(holds: () => boolean): void {
    this.advanceUntil(holds, 100, 60_000);
  }

  /** Lets time pass until these nodes, and no others, are the members of a settled ring, and see each other alive. */
  form(names = [...this.nodes.keys()].sort().join(' ')): this {
    const isReady = (name: string): boolean => {
      const { cluster } = this.node(name);
      const isSettled = cluster?.topology.change === undefined && cluster?.rebuildingSlots === 0;
      const seesAll = names.split(' ').every(other => this.node(name).member.memberOf(other)?.status === 'alive');
      return isSettled && seesAll && this.members(name) === names;
    };
    this.until(() => names.split(' ').every(isReady));
    return this;
  }

  /** All members, as this node knows them. */
  members(name: string): string {
    return (this.node(name).cluster?.peers ?? []).map(peer => peer.name).join(' ');
  }

  /** Runs a command on a new connection, and waits for the reply. */
  call(name: string, line: string, db = 0): string {
    const client = new Client(this, name);
    if (db !== 0) client.call(`SELECT ${db}`);
    let reply = client.call(line);
    this.until(() => {
      reply ||= client.received();
      return reply !== '';
    });
    return reply;
  }

  /** Lets time pass until the node has logged an error with a reason. @returns the reason. */
  refusalOf(name: string): string {
    this.until(() => this.reasons.has(name));
    return this.reasons.get(name)!;
  }
}
