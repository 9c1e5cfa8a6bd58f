import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { isSameVersion, type KnownVersion } from '../../storage/records/versions.ts';

/**
 * The tombstones that this replica has recently garbage collected.
 *
 * A replica that still has one sends it again in anti-entropy. This replica then responds that it may be removed,
 * instead of storing it. That stays true forever, because the conditions for collecting this version were met once. So
 * eviction from this cache is safe: the tombstone comes back, hides nothing, and is collected again.
 */
export class CollectedTombstones {
  readonly #limit: number;
  /** By slot and hash in one number. Keys with the same hash replace each other, which costs one more collection. */
  readonly #versions = new Map<number, KnownVersion>();
  /** Kept between calls: a new iterator would first have to skip all the deleted entries. */
  #oldest: MapIterator<number> | undefined;

  constructor(limit: number) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#versions.size;
  }

  add(slot: number, hash: number, version: KnownVersion): void {
    const id = idOf(slot, hash);
    this.#versions.delete(id);
    this.#versions.set(id, version);
    if (this.#versions.size <= this.#limit) return;
    this.#oldest ??= this.#versions.keys();
    this.#versions.delete(this.#oldest.next().value!);
  }

  has(slot: number, hash: number, version: KnownVersion): boolean {
    const known = this.#versions.get(idOf(slot, hash));
    return known !== undefined && isSameVersion(known, version);
  }
}

function idOf(slot: number, hash: number): number {
  return hash * SLOT_COUNT + slot;
}
