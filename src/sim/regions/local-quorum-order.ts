import { Fifo } from '../../lib/fifo.ts';
import { CLOCKS_MS } from '../checkers/flushes.ts';
import { QuorumOrder } from '../checkers/quorum-order.ts';
import type { SimKey } from '../checkers/stored-key.ts';
import type { Report } from '../violation.ts';
import type { OperationObserver } from '../workloads/history.ts';
import { isRead, type Operation } from '../workloads/operation.ts';
import type { Scope } from './quorum-scopes.ts';

/** A write, and the copy of it that other scopes see. */
interface Write {
  readonly operation: Operation;
  readonly scope: Scope | undefined;
  readonly remote: Operation;
}

/**
 * Checks the order of operations at `local-quorum`, with a `QuorumOrder` for each region. A read returns every write
 * that was acknowledged in its region before it began, or one with a later timestamp.
 *
 * **No false positives:** within a region the argument of `QuorumOrder` applies. A write from another region supersedes
 * nothing, since it may not have arrived. It counts as in progress until `CLOCKS_MS` after its reply: only a write that
 * begins later than that is sure to have a higher timestamp.
 */
export class LocalQuorumOrder implements OperationObserver {
  readonly #dbs: ReadonlySet<number>;
  readonly #scopeAt: (node: string) => Scope | undefined;
  readonly #report: Report;
  readonly #evicts: boolean;
  readonly #orders = new Map<Scope, QuorumOrder>();
  /** The scopes of operations in flight. */
  readonly #scopes = new Map<Operation, Scope | undefined>();
  /** All writes, for scopes that begin later. */
  readonly #writes = new Map<Operation, Write>();
  /** Acknowledged writes that are still in progress for other scopes, oldest first. */
  readonly #recent = new Fifo<Write>();
  #checkedInEnded = 0;

  /** @param dbs the keyspaces at `local-quorum`, all with blocking read repair. */
  constructor(dbs: ReadonlySet<number>, scopeAt: (node: string) => Scope | undefined, report: Report, evicts = false) {
    this.#dbs = dbs;
    this.#scopeAt = scopeAt;
    this.#report = report;
    this.#evicts = evicts;
  }

  /** See `QuorumOrder.checked`. */
  get checked(): number {
    return [...this.#orders.values()].reduce((sum, { checked }) => sum + checked, this.#checkedInEnded);
  }

  began(operation: Operation): void {
    if (!this.#dbs.has(operation.db)) return;
    const scope = this.#scopeAt(operation.node);
    this.#dropEnded();
    this.#completeRemote(operation);
    if (scope !== undefined) this.#orderOf(scope).began(operation);
    this.#scopes.set(operation, scope);
    if (isRead(operation)) return;
    const remote = { ...operation };
    this.#writes.set(operation, { operation, scope, remote });
    for (const [other, order] of this.#orders) if (other !== scope) order.beganElsewhere(remote);
  }

  ended(operation: Operation): void {
    const scope = this.#scopes.get(operation);
    this.#scopes.delete(operation);
    if (scope?.isIntact) this.#orders.get(scope)!.ended(operation);
    const write = this.#writes.get(operation);
    if (write !== undefined && operation.outcome === 'ok') this.#recent.put(write);
  }

  /** Checks the converged value like a read that starts now in each region. */
  checkFinal(key: SimKey, held: string | undefined): void {
    if (!this.#dbs.has(key.db)) return;
    this.#dropEnded();
    for (const order of this.#orders.values()) order.checkFinal(key, held);
  }

  /** Completes, for the other scopes, the writes whose timestamps are certainly below that of `next`. */
  #completeRemote(next: Operation): void {
    while (!this.#recent.isEmpty && this.#recent.peek()!.operation.endMs + CLOCKS_MS < next.startMs) {
      const { operation, scope, remote } = this.#recent.peek()!;
      this.#recent.drop();
      Object.assign(remote, operation, { endOrder: next.startOrder - 1 });
      for (const [other, order] of this.#orders) if (other !== scope) order.ended(remote);
    }
  }

  #orderOf(scope: Scope): QuorumOrder {
    let order = this.#orders.get(scope);
    if (order !== undefined) return order;
    order = new QuorumOrder(this.#dbs, this.#dbs, this.#report, this.#evicts);
    const earlier = [...this.#writes.values()].map(({ remote }) => remote);
    for (const remote of earlier) order.beganElsewhere(remote);
    const completed = earlier.filter(({ outcome }) => outcome === 'ok').sort((a, b) => a.endOrder - b.endOrder);
    for (const remote of completed) order.ended(remote);
    this.#orders.set(scope, order);
    return order;
  }

  #dropEnded(): void {
    for (const [scope, order] of this.#orders) {
      if (scope.isIntact) continue;
      this.#checkedInEnded += order.checked;
      this.#orders.delete(scope);
    }
  }
}
