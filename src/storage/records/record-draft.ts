import type { ActorIndex, Actors } from '../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { MAX_VECTOR_ENTRIES, type VersionVector } from '../../cluster/clocks/vector-clock.ts';
import type { Counter } from './counter-crdt.ts';
import { NEVER, type StoredRecord } from './record.ts';

/**
 * A reusable, mutable version vector. It does the work of `joinVectors`, `withDot` and `boundVector` without allocating
 * a Map per write.
 */
export class VectorDraft {
  readonly actors: ActorIndex[] = [];
  readonly stamps: Stamp[] = [];
  /** Entries in use; the arrays may be longer. */
  size = 0;

  clear(): void {
    this.size = 0;
  }

  /** Joins one entry. */
  add(actor: ActorIndex, stamp: Stamp): void {
    for (let i = 0; i < this.size; i++) {
      if (this.actors[i] !== actor) continue;
      if (this.stamps[i]! < stamp) this.stamps[i] = stamp;
      return;
    }
    this.actors[this.size] = actor;
    this.stamps[this.size] = stamp;
    this.size++;
  }

  /**
   * Whether the vector supersedes this write. A full vector may have been pruned, so it is assumed to supersede any
   * write older than all its entries.
   */
  covers(actor: ActorIndex, stamp: Stamp): boolean {
    let isOlderThanAll = true;
    for (let i = 0; i < this.size; i++) {
      if (this.actors[i] === actor) return this.stamps[i]! >= stamp;
      if (this.stamps[i]! < stamp) isOlderThanAll = false;
    }
    return this.size >= MAX_VECTOR_ENTRIES && isOlderThanAll;
  }

  addAll(vector: VersionVector): void {
    if (vector.size > 0) for (const [actor, stamp] of vector) this.add(actor, stamp);
  }

  /** Sorts the entries newest first, removes the entry of `without`, and keeps the newest `MAX_VECTOR_ENTRIES`. */
  bound(order: Actors, without: ActorIndex): void {
    const { actors, stamps } = this;
    let size = 0;
    for (let from = 0; from < this.size; from++) {
      const actor = actors[from]!;
      const stamp = stamps[from]!;
      if (actor === without) continue;
      let to = size++;
      for (; to > 0 && isNewer(order, stamp, actor, stamps[to - 1]!, actors[to - 1]!); to--) {
        actors[to] = actors[to - 1]!;
        stamps[to] = stamps[to - 1]!;
      }
      actors[to] = actor;
      stamps[to] = stamp;
    }
    this.size = Math.min(size, MAX_VECTOR_ENTRIES);
  }
}

function isNewer(order: Actors, stamp: Stamp, actor: ActorIndex, thanStamp: Stamp, thanActor: ActorIndex): boolean {
  return stamp > thanStamp || (stamp === thanStamp && order.compare(actor, thanActor) > 0);
}

/** A `StoredRecord` before it is packed: flat and mutable, one object for all writes of a store. */
export class RecordDraft {
  stamp: Stamp = NO_STAMP;
  actor: ActorIndex = 0;
  value: Uint8Array | undefined = undefined;
  /** Whether `value` is a view into the store, of the record that the draft was loaded from. */
  valueInPlace = false;
  /** Whether there is an expiry. The fields below are valid only then. */
  expires = false;
  expiryAtMs: number = NEVER;
  expiryStamp: Stamp = NO_STAMP;
  expiryActor: ActorIndex = 0;
  readonly vector = new VectorDraft();
  counter: Counter | undefined = undefined;

  /** Whether the expiry was written after the value, by `EXPIRE` or `PERSIST`, and so has a dot of its own. */
  get hasExpiryDot(): boolean {
    return this.expires && (this.expiryStamp !== this.stamp || this.expiryActor !== this.actor);
  }

  /** Sets a value or a tombstone with an empty vector. The expiry shares the value's dot. */
  setValue(value: Uint8Array | undefined, stamp: Stamp, actor: ActorIndex, expiryAtMs: number): void {
    this.stamp = stamp;
    this.actor = actor;
    this.value = value;
    this.valueInPlace = false;
    this.expires = false;
    if (expiryAtMs !== NEVER) this.setExpiry(expiryAtMs, stamp, actor);
    this.vector.clear();
    this.counter = undefined;
  }

  /** Only for a record without a counter. */
  dropValue(): void {
    this.value = undefined;
    this.valueInPlace = false;
  }

  /** Copies all fields of a record. */
  setVersion(record: StoredRecord): void {
    this.stamp = record.dot.stamp;
    this.actor = record.dot.actor;
    this.value = record.value;
    this.valueInPlace = false;
    this.expires = false;
    if (record.expiry !== undefined) {
      this.setExpiry(record.expiry.atMs, record.expiry.dot.stamp, record.expiry.dot.actor);
    }
    this.vector.clear();
    this.vector.addAll(record.vector);
    this.counter = record.counter;
  }

  setExpiry(atMs: number, stamp: Stamp, actor: ActorIndex): void {
    this.expires = true;
    this.expiryAtMs = atMs;
    this.expiryStamp = stamp;
    this.expiryActor = actor;
  }
}
