import { evictionPolicyOf, type KeyspacePolicy } from '../../engine-host/policy.ts';
import { admittedBytesOf, type Mutation } from '../../storage/operations/mutation.ts';

/**
 * The values of a node's `MSET`s that have passed the check against `maxmemory`, and whose writes have yet to start.
 * They will be stored without another check, so the next `MSET` must leave memory for them.
 */
export class AdmittedValues {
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
