import type { Call } from '../../commands/core/key-operation.ts';
import { LOADED_COPIES } from '../../lib/copy-factors.ts';
import type { CrdtType } from '../../storage/records/value-type.ts';
import type { CollectionCache } from './collection-cache.ts';
import { idOfName, NO_VALUE, nameOf } from './field-names.ts';
import type { FieldRecords, KeyState } from './field-records.ts';
import { namesIn } from './named-fields.ts';

/** A command on named fields loads the whole collection only up to this size. */
export const MAX_BYTES_LOADED_WHOLE = 8 << 10;

/** A collection with more fields never has a compact encoding. */
const MAX_COMPACT_FIELDS = 512;

/** A hash with a value of this size never has a compact encoding. */
const LARGE_VALUE_BYTES = 8 << 10;

/** Loads as much of a collection from its records into the cache as a command needs. */
export class CacheLoader {
  readonly #records: FieldRecords;

  constructor(records: FieldRecords) {
    this.#records = records;
  }

  /**
   * Loads what the call needs of the key's visible state. For a large, uncached collection that is only the named
   * fields, which `CollectionCache.touch` drops again.
   *
   * @returns how many of the collection's fields were not loaded, or an error if it is too large.
   */
  load(cache: CollectionCache, call: Call, state: KeyState): number | string {
    if (isCached(cache, state)) return 0;
    const records = this.#records;
    const { key, stats, visible } = state;
    const { type } = visible;
    const names = type !== undefined && stats!.bytes > MAX_BYTES_LOADED_WHOLE ? namesIn(call, type) : undefined;
    if (type === undefined || names === undefined) {
      const refusal = type && cache.refusalOf(stats!.bytes - stats!.expiredBytes, LOADED_COPIES);
      if (refusal !== undefined) return refusal;
      const fields = type === undefined ? [] : records.fieldsOf(key).filter(field => records.isVisible(field, visible));
      cache.load(key, fields, visible.cutoffMs);
      return 0;
    }
    const named = names.flatMap(name => records.liveField(key, name) ?? []);
    cache.drop(key);
    cache.put(
      key,
      named.filter(field => records.isVisible(field, visible)),
    );
    // A placeholder represents the other fields, so that the key keeps its type whatever happens to the named ones.
    if (cache.sizeOf(key) < visible.size) cache.put(key, [{ name: nameBesides(names, type), value: NO_VALUE }]);
    return visible.size - cache.sizeOf(key);
  }

  /** The key must hold a collection. Its first fields determine the encoding, so a large one is not fully loaded. */
  encodingOf(cache: CollectionCache, state: KeyState): string | undefined {
    const { key, visible } = state;
    if (!isCached(cache, state)) {
      const fields = this.#records.someOf(key, MAX_COMPACT_FIELDS + 1, field =>
        this.#records.isVisible(field, visible),
      );
      cache.drop(key);
      cache.put(
        key,
        fields.map(field => ({ ...field, value: field.value.subarray(0, LARGE_VALUE_BYTES) })),
      );
    }
    const { encoding } = cache.find(key)!;
    cache.touch(key);
    return encoding;
  }
}

/** The sizes differ once a cached field has reached its own expiry. */
export function isCached(cache: CollectionCache, { key, visible }: KeyState): boolean {
  return (
    cache.cutoffOf(key) === visible.cutoffMs &&
    cache.find(key)?.type === visible.type &&
    cache.sizeOf(key) === visible.size
  );
}

/** Returns a field name that is not in `names`. */
function nameBesides(names: readonly Buffer[], type: CrdtType): Buffer {
  const taken = new Set(names.map(idOfName));
  for (let number = 0; ; number++) {
    const name = nameOf(type, Buffer.from(String(number)));
    if (!taken.has(idOfName(name))) return name;
  }
}
