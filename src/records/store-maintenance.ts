import type { ClockGuard } from '../cluster/clocks/clock-guard.ts';
import type { Durability } from '../engine-host/durability.ts';
import type { ExpiryPublisher } from '../engine-host/keyspace-events.ts';
import { takesDeletion } from '../engine-host/space-waits.ts';
import { isFieldKey } from '../lib/field-key.ts';
import { PER_SLICE, PER_TASK, workMeter } from '../lib/time-slices.ts';
import { TombstoneCursor } from '../storage/tombstone-cursor.ts';
import type { StringsAndCollections } from './crdt/all-keys.ts';
import { ExpiredCollections, type Sweep } from './crdt/expired-collections.ts';

/** One tick takes 2 ms or 16 steps at most: a tenth of the node's time. */
const BUDGET_MS = 2;
const MAX_STEPS = 16;
/** A step of compaction may visit many more records than it moves, so a tick also ends after this much work. */
const MAX_UNITS = 3 * PER_SLICE.lookups;
/**
 * While more than a tenth of the examined records have expired, a tick takes up to a quarter of the node's time, as in
 * Redis. Otherwise keys with short TTLs would pile up until memory is full.
 */
const BACKLOG_BUDGET_MS = 5;
const BACKLOG = PER_TASK.records / 10;
/** A busy node's ticks are late. During a backlog, one tick makes up for those it has missed, up to this many. */
const MAX_TICKS_DUE = 10;
const TICK_MS = 20;

export interface MaintainedKeyspace extends StringsAndCollections {
  readonly durability: Durability;
  /** `isSingleNode`: no other node can have an older version of any key. */
  readonly placement: { readonly isSingleNode: boolean };
}

type MaintenanceClock = Pick<ClockGuard, 'wallMs' | 'monotonicMs' | 'mayDropExpired'>;

/** Incremental background work on one keyspace's store: lazy freeing of dropped slots, active expiry and compaction. */
export class StoreMaintenance {
  readonly #keyspace: MaintainedKeyspace;
  readonly #clock: MaintenanceClock;
  readonly #publisher: () => ExpiryPublisher | undefined;
  readonly #collections: ExpiredCollections;
  readonly #tombstones: TombstoneCursor;
  #tickedMs = Number.POSITIVE_INFINITY;

  /** @param publisher as `KeyspaceEvents.publisherOfExpired`. @param sweep as for `ExpiredCollections`. */
  constructor(
    keyspace: MaintainedKeyspace,
    clock: MaintenanceClock,
    publisher: () => ExpiryPublisher | undefined = () => undefined,
    sweep: Sweep = () => 'skipped',
  ) {
    this.#collections = new ExpiredCollections(keyspace, publisher, sweep);
    this.#tombstones = new TombstoneCursor(keyspace.store);
    this.#keyspace = keyspace;
    this.#clock = clock;
    this.#publisher = publisher;
  }

  /** The number of keys that have expired here since startup. */
  get expiredCount(): number {
    return this.#keyspace.store.expiry.expiredCount + this.#collections.count;
  }

  tick(): void {
    this.#keyspace.store.releaseCursor();
    const startedMs = this.#clock.monotonicMs();
    const wallMs = this.#clock.wallMs();
    this.#collections.tick(this.#clock.mayDropExpired ? wallMs : undefined);
    const ticksDue = Math.min(Math.max(1, (startedMs - this.#tickedMs) / TICK_MS), MAX_TICKS_DUE);
    this.#tickedMs = startedMs;
    const lastUnits = workMeter.units + MAX_UNITS;
    for (let steps = 1; ; steps++) {
      const { isIdle, expired } = this.#step(wallMs);
      const budgetMs = expired > BACKLOG ? ticksDue * BACKLOG_BUDGET_MS : BUDGET_MS;
      const maxSteps = expired > BACKLOG ? ticksDue * MAX_STEPS : MAX_STEPS;
      if (expired <= BACKLOG && workMeter.units >= lastUnits) return;
      if (isIdle || steps >= maxSteps || this.#clock.monotonicMs() - startedMs >= budgetMs) return;
    }
  }

  /** `isIdle`: there was nothing to do. `expired`: the number of expired values dropped. */
  #step(wallMs: number): { readonly isIdle: boolean; readonly expired: number } {
    const { store, placement, durability } = this.#keyspace;
    const freed = store.freeDropped(PER_TASK.records);
    // Also while the disk rejects writes: replicated values keep arriving, and expired ones would fill the memory.
    const isPaused = !takesDeletion(durability.space);
    const mayDrop = this.#clock.mayDropExpired && !isPaused;
    const expired = mayDrop ? this.#dropExpired(wallMs) : 0;
    // Compaction cannot move the records of dropped slots, and would use up the time for freeing them.
    const hasMoved = freed === 0 && store.memory.compact(PER_TASK.records);
    const dropsTombstones =
      !isPaused && durability.refusal === undefined && placement.isSingleNode && store.accounts.tombstoneCount > 0;
    if (dropsTombstones) this.#dropTombstones();
    return { isIdle: freed === 0 && expired === 0 && !hasMoved && !dropsTombstones, expired };
  }

  /** @returns the number of values dropped. */
  #dropExpired(wallMs: number): number {
    const { store, placement } = this.#keyspace;
    const leaves = placement.isSingleNode ? 'nothing' : 'tombstones';
    const publish = this.#publisher();
    if (publish === undefined) return store.expiry.sweep(wallMs, PER_TASK.records, leaves);
    const fieldKeys: Buffer[] = [];
    const dropped = store.expiry.sweep(wallMs, PER_TASK.records, leaves, key =>
      isFieldKey(key) ? fieldKeys.push(key) : publish(key),
    );
    this.#collections.publishExpiredFields(fieldKeys, wallMs, publish);
    return dropped;
  }

  /** In a cluster of one member no older version can return, so tombstones are not needed. */
  #dropTombstones(): void {
    const { store } = this.#keyspace;
    for (let left = PER_TASK.records; left > 0 && store.accounts.tombstoneCount > 0;) {
      const found = this.#tombstones.step(left, () => true);
      if (found === undefined) continue;
      const { slot, keys, examined } = found;
      for (const key of keys) if (!store.fieldMaps.mayOutlive(slot, key)) store.remove(slot, store.hashOf(key), key);
      left -= examined;
    }
  }
}
