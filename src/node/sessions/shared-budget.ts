import { ANY_LENGTH } from '../../commands/core/key-operation.ts';
import { evictionPolicyOf, type KeyspacePolicy } from '../../engine-host/policy.ts';
import { admittedBytesOf, type Mutation } from '../../storage/operations/mutation.ts';

// Costs are in bytes. The work for an operation or a field is counted as the bytes that take about as long to replicate.
const NODE_BUDGET = 16 << 20;
/** One connection gets at most this fraction of the budget. */
const MIN_SHARES = 2;
export const OPERATION_COST = 4 << 10;
/** For the replies of repeated operations, and for held ones. It is separate, so that short ones cannot starve them. */
const MAX_LONG_BYTES = NODE_BUDGET / 2;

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
  /** The bytes of the replies that unfinished commands have collected. The oldest comes first. */
  readonly #holders = new Map<Waiter, number>();
  #heldBytes = 0;
  #repeatedBytes = 0;

  /** Whether a connection may add to its operations in flight, which have this cost. */
  admits(own: number): boolean {
    return own === 0 || (this.cost < NODE_BUDGET && own < NODE_BUDGET / Math.max(MIN_SHARES, this.connections));
  }

  /** The longest reply that can be held from now on. 0 while long replies must take turns. */
  get roomBytes(): number {
    if (this.#isContended) return 0;
    return this.cost === 0 ? ANY_LENGTH : Math.max(OPERATION_COST, NODE_BUDGET - this.cost);
  }

  /** The longest reply to an operation whose connection has no other in flight. Any number of those are admitted. */
  limitOfSoleReply(expectedBytes: number): number {
    const others = this.connections + this.#line.size;
    if (others === 0) return ANY_LENGTH;
    const hasRoom = this.cost < NODE_BUDGET && !this.#isContended;
    return Math.max(Math.floor(NODE_BUDGET / (others + 1)), hasRoom ? expectedBytes : OPERATION_COST);
  }

  get #isContended(): boolean {
    return this.#repeatedBytes + this.#heldBytes >= MAX_LONG_BYTES;
  }

  /** Whether an operation with a reply of this length may be repeated now. If not, the connection is woken in its turn. */
  tryRepeat(bytes: number, waiter: Waiter): boolean {
    this.#line.add(waiter);
    if (!this.#mayGo(waiter) || waiter !== this.#next()) return false;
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

  /** Counts the replies that a command keeps until its last step. @param bytes negative when it has ended. */
  hold(bytes: number, waiter: Waiter): void {
    const held = (this.#holders.get(waiter) ?? 0) + bytes;
    if (held === 0) this.#holders.delete(waiter);
    else this.#holders.set(waiter, held);
    this.#heldBytes += bytes;
    if (bytes < 0) this.wakeNext();
  }

  /** Also for each tick: no event reports the end of a congestion. */
  wakeNext(): void {
    if (this.#line.size > 0) this.#next()?.wake();
  }

  /** Holders go first, the oldest ahead, because only the end of their commands frees their memory. */
  #next(): Waiter | undefined {
    if (this.#repeatedBytes >= MAX_LONG_BYTES) return undefined;
    const holder = this.#holders.keys().find(each => this.#line.has(each));
    return holder !== undefined || this.#isContended ? holder : this.#line.values().find(each => this.#mayGo(each));
  }

  #mayGo(waiter: Waiter): boolean {
    return this.#holders.has(waiter) || !waiter.isCongested();
  }
}

/**
 * The values of a node's `MSET`s that have passed the check against `maxmemory`, and whose writes have yet to start.
 * They will be stored without another check, so the next `MSET` must leave memory for them.
 */
class AdmittedValues {
  readonly #bytesByDb = new Map<number, number>();

  /** A cache reserves nothing: it evicts instead. */
  reservedBytes(policy: KeyspacePolicy): number {
    return evictionPolicyOf(policy) === 'noeviction' ? (this.#bytesByDb.get(policy.db) ?? 0) : 0;
  }

  add(db: number, count: number, mutationOf: (index: number) => Mutation): void {
    let bytes = this.#bytesByDb.get(db) ?? 0;
    for (let i = 0; i < count; i++) bytes += admittedBytesOf(mutationOf(i));
    this.#bytesByDb.set(db, bytes);
  }

  started(db: number, mutation: Mutation): void {
    const bytes = admittedBytesOf(mutation);
    if (bytes > 0) this.#bytesByDb.set(db, this.#bytesByDb.get(db)! - bytes);
  }
}
