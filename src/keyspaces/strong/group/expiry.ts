import type { OrderedRequest } from '../../ordered-request.ts';
import { REMOVE_EXPIRED_FIELDS } from '../remove-expired-fields.ts';
import { internalRequest, REMOVE_EXPIRED } from '../requests/internal-request.ts';
import type { Group } from './group.ts';
import { KeyBudget } from './key-budget.ts';

/** How many records the leader examines per tick. */
const EXAMINED_PER_TICK = 5_000;
/** How many hashes with expired fields it names per tick. */
const HASHES_PER_TICK = 2_000;

/**
 * Active expiry. The leader finds expired keys and hashes with expired fields, and proposes an entry that names them, so
 * that all replicas have the same keys at each index. That entry also advances the log's clock when no client writes.
 */
export class Expiry {
  readonly #group: Group;
  #isInFlight = false;

  constructor(group: Group) {
    this.#group = group;
  }

  tick(): void {
    const { leads, isApplying, machine } = this.#group;
    if (!leads || isApplying || this.#isInFlight || !machine.replica.expiresByLog) return;
    const expiring = machine.databases.all.filter(({ store }) => store.expiringCount > 0);
    const budget = new KeyBudget();
    const requests = expiring.flatMap(({ dbIndex, store }) => {
      const expired = store.findExpired(this.#group.clock.now().ms, Math.ceil(EXAMINED_PER_TICK / expiring.length));
      const keys = expired.filter(key => budget.take(key));
      return keys.length === 0 ? [] : internalRequest('write', dbIndex, [Buffer.from(REMOVE_EXPIRED), ...keys]);
    });
    requests.push(...this.#fieldRequests(budget));
    if (requests.length === 0) return;
    // Set first: with a single voter the entry is applied synchronously.
    this.#isInFlight = true;
    const hasBegun = this.#group.propose(requests, () => {
      this.#isInFlight = false;
    });
    if (!hasBegun) this.#isInFlight = false;
  }

  /** Fields get an expiry only from log version 3 on, so all replicas know the command. */
  #fieldRequests(budget: KeyBudget): OrderedRequest[] {
    const { machine, clock } = this.#group;
    const expiring = machine.databases.all.filter(({ collections }) => collections.expiringHashes.size > 0);
    return expiring.flatMap(({ dbIndex, collections }) => {
      const due = collections.expiringHashes.due(clock.now().ms, Math.ceil(HASHES_PER_TICK / expiring.length));
      const keys = due.filter(key => budget.take(key));
      return keys.length === 0 ? [] : internalRequest('write', dbIndex, [Buffer.from(REMOVE_EXPIRED_FIELDS), ...keys]);
    });
  }
}
