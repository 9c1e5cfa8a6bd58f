import { clientKeyOf, nameIn } from '../../lib/field-key.ts';
import { PER_SLICE } from '../../lib/time-slices.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { type CachedField, type CollectionCache, LOADING_KEY } from './collection-cache.ts';
import { typeOfName } from './field-names.ts';
import type { FieldRecords, KeyState, LiveField } from './field-records.ts';

/** Inserting a member into the two trees of a large sorted set costs as much as two short commands. */
const RECORDS_PER_SLICE = PER_SLICE.commands / 2;

/** @param error for the client, if the collection does not fit. */
export type Loaded = (error?: string) => void;

interface Load {
  readonly state: KeyState;
  readonly waiting: Loaded[];
  /** The hash at which the scan of the key's slot continues; -1 at its end. */
  nextHash: number;
  /** Whether other fields are visible than when it began. Its commands then run again, and may begin another load. */
  isOutdated: boolean;
}

/**
 * Loads large collections into the cache in time slices, one collection after the other. The copy grows under
 * `LOADING_KEY` and follows all writes meanwhile, so commands that name their fields do not wait.
 */
export class CollectionLoads {
  /** By `keyName`. The first is in progress. */
  readonly #loads = new Map<string, Load>();
  readonly #records: FieldRecords;
  readonly #cache: () => CollectionCache;
  readonly #later: (action: () => void) => void;

  constructor(records: FieldRecords, cache: () => CollectionCache, later: (action: () => void) => void) {
    this.#records = records;
    this.#cache = cache;
    this.#later = later;
  }

  /** Calls `done` once, in a later event-loop iteration. */
  load(state: KeyState, done: Loaded): void {
    const isIdle = this.#loads.size === 0;
    const key = Buffer.from(state.key);
    const begun = { state: { ...state, key }, waiting: [], nextHash: 0, isOutdated: false };
    this.#loads.getOrInsert(keyName(key), begun).waiting.push(done);
    if (isIdle) this.#later(this.#step);
  }

  fieldsChanged(key: Buffer, fields: readonly CachedField[]): void {
    const load = this.#loads.size === 0 ? undefined : this.#loads.values().next().value!;
    if (load === undefined || load.isOutdated || !load.state.key.equals(key)) return;
    const ofType = fields.filter(({ name }) => typeOfName(name) === load.state.visible.type);
    this.#cache().put(LOADING_KEY, ofType);
  }

  /** @param isOutdated selects the keys whose visible fields have changed without `fieldsChanged`. */
  outdate(isOutdated: (key: Buffer) => boolean): void {
    if (this.#loads.size > 0) for (const load of this.#loads.values()) load.isOutdated ||= isOutdated(load.state.key);
  }

  readonly #step = (): void => {
    const [name, load] = this.#loads.entries().next().value!;
    const cache = this.#cache();
    const error = load.isOutdated ? undefined : this.#loadSlice(load, cache);
    if (error === undefined && !load.isOutdated && load.nextHash >= 0) return this.#later(this.#step);
    cache.endLoad(!load.isOutdated && error === undefined ? load.state.key : undefined);
    this.#loads.delete(name);
    const hasNext = this.#loads.size > 0;
    for (const done of load.waiting) done(error);
    if (hasNext) this.#later(this.#step);
  };

  #loadSlice(load: Load, cache: CollectionCache): string | undefined {
    const records = this.#records;
    const { store } = records;
    const { key, visible } = load.state;
    const fields: LiveField[] = [];
    load.nextHash = store.scan(slotOf(key), load.nextHash, RECORDS_PER_SLICE, ref => {
      const recordKey = store.records.keyView(ref);
      if (!store.records.isField(ref) || !key.equals(clientKeyOf(recordKey))) return;
      const field = records.liveAt(key, nameIn(recordKey), ref);
      if (field !== undefined && records.isVisible(field, visible)) fields.push(field);
    });
    cache.put(LOADING_KEY, fields);
    return cache.makeRoomForLoad();
  }
}
