import { ANY_LENGTH } from '../../commands/core/key-operation.ts';
import { AdmittedValues } from './admitted-values.ts';

// Costs are in bytes. The work for an operation or a field is counted as the bytes that take about as long to replicate.
const NODE_BUDGET = 16 << 20;
/** One connection gets at most this fraction of the budget. */
const MIN_SHARES = 2;
export const OPERATION_COST = 4 << 10;
/** For the replies of repeated operations. They have a limit of their own, so that short ones cannot starve them. */
const MAX_REPEATED_BYTES = NODE_BUDGET / 2;

/** A connection that may have to wait until there is room for a long reply. */
export interface Waiter {
  /** Whether replies must be read before it gets another. */
  isCongested(): boolean;
  /** It should call `tryRepeat` again, after the connections that were woken before it have counted their replies. */
  wake(): void;
}

/** What the `OperationWindow`s of a node share. */
export class SharedBudget {
  /** The connections that have operations in flight. */
  connections = 0;
  /** The cost of all operations in flight. */
  cost = 0;
  readonly admitted = new AdmittedValues();
  readonly #line = new Set<Waiter>();
  #repeatedBytes = 0;

  /** Whether a connection may add to its operations in flight, which have this cost. */
  admits(own: number): boolean {
    return own === 0 || (this.cost < NODE_BUDGET && own < NODE_BUDGET / Math.max(MIN_SHARES, this.connections));
  }

  /** The longest reply that can be held from now on. 0 while others wait for room. */
  get roomBytes(): number {
    if (this.#line.size > 0) return 0;
    return this.cost === 0 ? ANY_LENGTH : Math.max(OPERATION_COST, NODE_BUDGET - this.cost);
  }

  /** The longest reply to an operation whose connection has no other in flight. Any number of those are admitted. */
  limitOfSoleReply(expectedBytes: number): number {
    if (this.connections === 0) return ANY_LENGTH;
    const share = Math.floor(NODE_BUDGET / (this.connections + 1));
    return Math.max(share, this.cost < NODE_BUDGET ? expectedBytes : OPERATION_COST);
  }

  /** Whether an operation with a reply of this length may be repeated now. If not, the connection is woken in its turn. */
  tryRepeat(bytes: number, waiter: Waiter): boolean {
    this.#line.add(waiter);
    if (waiter.isCongested() || waiter !== this.#next()) return false;
    this.#line.delete(waiter);
    this.#repeatedBytes += bytes;
    this.wakeNext();
    return true;
  }

  endRepeat(bytes: number, waiter: Waiter): void {
    this.#repeatedBytes -= bytes;
    waiter.wake();
    this.wakeNext();
  }

  /** Also for each tick: no event reports the end of a congestion. */
  wakeNext(): void {
    this.#next()?.wake();
  }

  #next(): Waiter | undefined {
    if (this.#repeatedBytes < MAX_REPEATED_BYTES) for (const each of this.#line) if (!each.isCongested()) return each;
    return undefined;
  }
}
