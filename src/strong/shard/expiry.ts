import type { StrongRequest } from '../../engine-host/strong-request.ts';
import type { Steps } from '../../lib/steps.ts';
import { sum } from '../../lib/sum.ts';
import { PER_SLICE } from '../../lib/time-slices.ts';
import { type DeadlinePair, relativeUntil } from '../../storage/records/deadline.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import { dueBy } from '../../types/dataset/deadline-times.ts';
import { internalRequest, REMOVE_EXPIRED, REMOVE_EXPIRED_FIELDS } from '../machine/requests/internal-request.ts';
import type { Group } from '../member/group.ts';
import { RESERVE_BATCH_BYTES } from '../member/request-size.ts';
import { KeyBudget } from './key-budget.ts';

/** How many records the leader examines for one entry, times the `ExpiryEffort`. */
const EXAMINED_RECORDS = 5_000;
/** How many hashes with expired fields it names in one entry, times the `ExpiryEffort`. */
const NAMED_HASHES = 2_000;
/** As in Redis, there is a backlog while more than this share of the examined records has expired. */
const BACKLOG_SHARE = 0.1;

/**
 * Active expiry. The leader finds expired keys and hashes with expired fields, and proposes an entry that names them, so
 * that all replicas have the same keys at each index. That entry also advances the log's clock when no client writes.
 */
export class Expiry {
  readonly #group: Group;
  readonly #byDataset = new WeakMap<Dataset, DatasetExpiry>();
  readonly #later: (action: () => void) => void;
  #search: Steps<readonly StrongRequest[]> | undefined;
  #isInFlight = false;

  /** @param later runs an action in a later event-loop iteration. */
  constructor(group: Group, later: (action: () => void) => void) {
    this.#group = group;
    this.#later = later;
  }

  tick(): void {
    if (this.#group.leads && this.#search === undefined) this.#group.gaps.schedule(this.#step);
  }

  readonly #step = (): void => {
    const { leads, machine, gaps } = this.#group;
    const search = this.#search;
    this.#search = undefined;
    if (!leads || this.#isInFlight || !machine.replica.expiresByLog || !machine.databases.hasDeadlines) return;
    const steps = search ?? this.#findExpired(machine.databases.all);
    const { done, value } = steps.next();
    if (done) return this.#propose(value);
    this.#search = steps;
    this.#later(() => gaps.schedule(this.#step));
  };

  /** The keys may change between steps. That is harmless, because the entry removes only what has expired. */
  *#findExpired(all: readonly Dataset[]): Steps<readonly StrongRequest[]> {
    const { clock, machine } = this.#group;
    const until = dueBy(clock.now().ms, machine.databases.shared.context.time);
    const budget = new KeyBudget(this.#group.space.isShort ? RESERVE_BATCH_BYTES : undefined);
    const requests: StrongRequest[] = [];
    for (const { dataset, share } of divide(EXAMINED_RECORDS, all, ({ store }) => store.accounts.expiringCount))
      requests.push(...(yield* this.#of(dataset).keyRequests(until, share, budget)));
    for (const { dataset, share } of divide(NAMED_HASHES, all, ({ collections }) => collections.expiringHashes.size))
      requests.push(...this.#of(dataset).fieldRequests(until, share, budget));
    return requests;
  }

  #propose(requests: readonly StrongRequest[]): void {
    if (requests.length === 0 && !this.#group.clock.needsEntry) return;
    // Set first: with a single voter the entry is applied synchronously.
    this.#isInFlight = true;
    this.#group.propose(requests, () => {
      this.#isInFlight = false;
    });
  }

  #of(dataset: Dataset): DatasetExpiry {
    return this.#byDataset.getOrInsertComputed(dataset, () => new DatasetExpiry(dataset));
  }
}

/** Divides an amount among the datasets that have a weight: in proportion to that, but at least equally. */
function divide(
  amount: number,
  datasets: readonly Dataset[],
  weightOf: (dataset: Dataset) => number,
): readonly { readonly dataset: Dataset; readonly share: number }[] {
  const weighted = datasets.filter(dataset => weightOf(dataset) > 0);
  const total = sum(weighted.map(weightOf));
  return weighted.map(dataset => ({
    dataset,
    share: Math.ceil(amount * Math.max(weightOf(dataset) / total, 1 / weighted.length)),
  }));
}

/** Makes the requests that remove what has expired in one dataset. */
class DatasetExpiry {
  readonly #dataset: Dataset;
  readonly #keyEffort = new ExpiryEffort();
  readonly #fieldEffort = new ExpiryEffort();
  #hasKeyBacklog = false;
  /** What had passed at the last search for fields. */
  #searchedUntil = relativeUntil(0);

  constructor(dataset: Dataset) {
    this.#dataset = dataset;
  }

  *keyRequests(until: DeadlinePair, share: number, budget: KeyBudget): Steps<readonly StrongRequest[]> {
    const { store } = this.#dataset;
    const limit = share * this.#keyEffort.next(this.#hasKeyBacklog, store.accounts.expiringCount);
    const requests: StrongRequest[] = [];
    let found = 0;
    for (let examined = 0; examined < Math.min(limit, store.accounts.recordCount); examined += PER_SLICE.lookups) {
      if (examined > 0) yield;
      const expired = store.expiry.findExpired(until, Math.min(limit - examined, PER_SLICE.lookups));
      requests.push(...this.#requests(REMOVE_EXPIRED, expired, budget));
      found += expired.length;
    }
    this.#hasKeyBacklog = found > BACKLOG_SHARE * limit;
    return requests;
  }

  /** Fields get an expiry only from log version 3 on, so all replicas know the command. */
  fieldRequests(until: DeadlinePair, share: number, budget: KeyBudget): readonly StrongRequest[] {
    const { collections, bytes } = this.#dataset;
    const hasBacklog = collections.expiringHashes.due(this.#searchedUntil, 1).length > 0;
    const factor = this.#fieldEffort.next(hasBacklog, bytes);
    const due = collections.expiringHashes.due(until, share * factor);
    this.#searchedUntil = until;
    if (due.length === 0) return [];
    // One command removes a limited number of fields, so a few large hashes are named repeatedly.
    const parts = Math.ceil(due.length / share);
    return Array.from({ length: factor }, (_, i) => (i % parts) * share).flatMap(from =>
      this.#requests(REMOVE_EXPIRED_FIELDS, due.slice(from, from + share), budget),
    );
  }

  /** One request, or none if it would have no keys. */
  #requests(command: string, keys: readonly Buffer[], budget: KeyBudget): readonly StrongRequest[] {
    const named = keys.filter(key => budget.take(key));
    return named.length === 0
      ? []
      : [internalRequest('write', this.#dataset.dbIndex, [Buffer.from(command), ...named])];
  }
}

/** At most 160,000 records are then examined for one entry. */
const MAX_FACTOR = 32;

/**
 * Scales the work of active expiry in one database to the write rate. The leader has one expiry entry in flight, so with
 * a fixed amount per entry, clients that write faster would fill memory with expired data.
 *
 * The factor doubles while a backlog does not shrink, and halves once there is none. So a mass expiry alone does not
 * raise it, and delays clients' commands no more than usual.
 */
class ExpiryEffort {
  #factor = 1;
  #size = Number.POSITIVE_INFINITY;

  /**
   * @param hasBacklog whether the last entry has left expired data behind.
   * @param size the amount of data that can expire, in any unit.
   * @returns the factor for the next entry.
   */
  next(hasBacklog: boolean, size: number): number {
    if (!hasBacklog) this.#factor = Math.max(1, this.#factor / 2);
    else if (size >= this.#size) this.#factor = Math.min(MAX_FACTOR, this.#factor * 2);
    this.#size = size;
    return this.#factor;
  }
}
