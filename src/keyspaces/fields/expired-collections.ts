import { slotOf } from '../../lib/slots.ts';
import { NEVER } from '../../store/record.ts';
import type { StringsAndCollections } from './all-keys.ts';

/** Entries of the index that one tick looks at. */
const ENTRIES_PER_TICK = 1_000;

/** Time between an expiry and the first attempt to sweep the key, and between two attempts. */
export const SWEEP_AFTER_MS = 3_000;

/**
 * Notices that collections have expired. From then on their fields are only hidden: this node may have missed a later
 * `EXPIRE`. One node deletes them for all, as soon as it knows what all replicas have (`MergingCollections.sweep`).
 */
export class ExpiredCollections {
  readonly #keyspace: StringsAndCollections;
  readonly #publisher: () => ((key: Buffer) => void) | undefined;
  readonly #sweep: (key: Buffer) => void;
  /** How many collections have expired since this process began. */
  count = 0;

  /**
   * @param publisher as `KeyspaceEvents.publisherOfExpired`.
   * @param sweep gets each key whose expiry is spent, again and again until its record is deleted.
   */
  constructor(
    keyspace: StringsAndCollections,
    publisher: () => ((key: Buffer) => void) | undefined,
    sweep: (key: Buffer) => void,
  ) {
    this.#keyspace = keyspace;
    this.#publisher = publisher;
    this.#sweep = sweep;
  }

  /** @param nowMs undefined while this node's clock is in doubt. */
  tick(nowMs: number | undefined): void {
    const { store, collections } = this.#keyspace;
    const { index } = collections.records;
    collections.tidy();
    if (index === undefined || nowMs === undefined) return;
    for (const key of index.findDue(nowMs, ENTRIES_PER_TICK)) {
      const tally = index.tallyOf(key)!;
      const { isSpent, isCounted } = tally;
      if (tally.atMs !== NEVER) tally.hasPassed = 1;
      index.put(key, tally, nowMs + SWEEP_AFTER_MS);
      if (isSpent) this.#sweep(key);
      else if (isCounted) {
        this.count++;
        store.watcher?.changed(slotOf(key), key);
        this.#publisher()?.(key);
      }
    }
  }
}
