import { getOrCreate } from '../../lib/get-or-create.ts';
import type { Report } from '../violation.ts';
import type { OperationObserver } from '../workloads/history.ts';
import type { Operation } from '../workloads/operation.ts';
import type { Content, SimKey } from './stored-key.ts';

/** The sums of the increments to one key. All increments are positive. */
interface Sums {
  sent: number;
  /** The lower bound of the converged value. */
  acknowledged: number;
}

/**
 * Checks that an increment-only counter lies between the sum of the acknowledged increments and the sum of all sent.
 *
 * **No false positives:** an unacknowledged increment counts at most once. With W = 1 a node may crash with
 * acknowledged increments that no other has, so after a crash only the last converged value must survive.
 */
export class CounterSums implements OperationObserver {
  readonly #sums = new Map<string, Sums>();
  readonly #survivesLoss: (db: number) => boolean;
  readonly #report: Report;

  /** @param survivesLoss whether acknowledged writes of the keyspace survive the loss of one node. */
  constructor(survivesLoss: (db: number) => boolean, report: Report) {
    this.#survivesLoss = survivesLoss;
    this.#report = report;
  }

  began(operation: Operation): void {
    if (operation.command === 'incrby') this.#of(operation.keys[0]!).sent += operation.amount;
  }

  ended(operation: Operation): void {
    if (operation.command === 'incrby' && operation.outcome === 'ok')
      this.#of(operation.keys[0]!).acknowledged += operation.amount;
  }

  /** Call this when a node has crashed and lost its memory. */
  lost(keys: readonly SimKey[]): void {
    for (const key of keys) if (!this.#survivesLoss(key.db)) this.#of(key).acknowledged = 0;
  }

  /** Checks the converged value of a counter. */
  checkFinal(key: SimKey, content: Content | undefined): void {
    const sums = this.#of(key);
    const value = Number(content?.value ?? 0);
    const { db, name } = key;
    if (value < sums.acknowledged || value > sums.sent) {
      const what = `${name} in db ${db} is ${value}: ${sums.acknowledged} in increments were acknowledged, ${sums.sent} were sent`;
      this.#report({ kind: 'wrong-sum', what, key: { db, name } });
    }
    sums.acknowledged = value;
  }

  #of({ id }: SimKey): Sums {
    return getOrCreate(this.#sums, id, () => ({ sent: 0, acknowledged: 0 }));
  }
}
