import type { NodeName } from '../../lib/ports/outbox.ts';
import type { FaultMessage, FaultOrder } from '../messages/fault-messages.ts';

/** The limit on orders before the members are known. Afterwards only orders about members are kept. */
const MAX_ORDERS_BEFORE_BOOTSTRAP = 1024;

/**
 * Fault injection with `COTERIE NODE DOWN` and `COTERIE LINK DOWN`. Orders spread by gossip, even over cut links;
 * otherwise they could not be undone. A restarted node obeys them too, so that a restart does not clear a fault.
 */
export class FaultInjector {
  readonly #self: NodeName;
  #members: ReadonlySet<NodeName> | undefined;
  /** The last order about each node and each pair of nodes. */
  readonly #orders = new Map<string, FaultOrder>();

  constructor(self: NodeName) {
    this.#self = self;
  }

  /** Orders about non-members are deleted and ignored from now on, which bounds their number. */
  setMembers(members: ReadonlySet<NodeName>): void {
    this.#members = members;
    for (const [id, { about }] of this.#orders) if (!about.every(name => members.has(name))) this.#orders.delete(id);
  }

  /** Whether no order was ever issued. */
  get isEmpty(): boolean {
    return this.#orders.size === 0;
  }

  get message(): FaultMessage {
    return { orders: [...this.#orders.values()] };
  }

  get activeCount(): number {
    return [...this.#orders.values()].filter(({ down }) => down).length;
  }

  /** Whether this node and the other must not contact each other. */
  isCut(other: NodeName): boolean {
    if (this.isEmpty) return false;
    return this.isDown(this.#self) || this.isDown(other) || this.#isOrdered([this.#self, other].sort());
  }

  /** Whether the node is isolated from all others. */
  isDown(name: NodeName): boolean {
    return this.#isOrdered([name]);
  }

  issue(about: readonly NodeName[], down: boolean, wallMs: number): void {
    const latestMs = Math.max(0, ...[...this.#orders.values()].map(({ atMs }) => atMs));
    this.merge({ orders: [{ about: [...about].sort(), down, atMs: Math.max(latestMs + 1, Math.floor(wallMs)) }] });
  }

  /** @returns whether any order was new. */
  merge({ orders }: FaultMessage): boolean {
    let changed = false;
    for (const order of orders) {
      const id = idOf(order.about);
      const known = this.#orders.get(id);
      if (known === undefined ? !this.#accepts(order) : !isLater(order, known)) continue;
      this.#orders.set(id, order);
      changed = true;
    }
    return changed;
  }

  #accepts({ about }: FaultOrder): boolean {
    if (this.#members === undefined) return this.#orders.size < MAX_ORDERS_BEFORE_BOOTSTRAP;
    return about.every(name => this.#members!.has(name));
  }

  #isOrdered(about: readonly NodeName[]): boolean {
    return this.#orders.get(idOf(about))?.down === true;
  }
}

/** Names contain no spaces. */
function idOf(about: readonly NodeName[]): string {
  return about.join(' ');
}

/** If two nodes issue opposite orders with the same time, the one that injects the fault wins. */
function isLater(order: FaultOrder, known: FaultOrder): boolean {
  return order.atMs > known.atMs || (order.atMs === known.atMs && order.down && !known.down);
}
