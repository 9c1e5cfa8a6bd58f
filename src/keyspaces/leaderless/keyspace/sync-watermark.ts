import type { Stamp } from '../../../cluster/clocks/hybrid-clock.ts';

/**
 * The timestamp up to which all other owners of a keyspace's slots have everything that this node has.
 *
 * An anti-entropy round proves that two owners were equal when it began, except for the records that this node had to
 * send. So their watermark is the timestamp at its start, lowered below each record sent in it or received since. It
 * does not advance while an owner is down.
 *
 * @typeParam T identifies another owner.
 */
export class SyncWatermark<T> {
  /** The watermark of each other owner. */
  #agreed = new Map<T, Stamp>();
  /** The watermark that each round in progress will establish if it completes. */
  readonly #open = new Map<T, Stamp>();
  #upTo: Stamp = Number.POSITIVE_INFINITY;
  /** The highest watermark: a record with a later timestamp lowers nothing. */
  #maxWatermark: Stamp = Number.POSITIVE_INFINITY;

  /** +Infinity if there is no other owner. */
  get upTo(): Stamp {
    return this.#upTo;
  }

  /** Sets the other owners. Those that remain keep their watermarks. */
  setOwners(owners: readonly T[]): void {
    this.#agreed = new Map(owners.map(owner => [owner, this.#agreed.get(owner) ?? 0]));
    for (const owner of this.#open.keys()) if (!this.#agreed.has(owner)) this.#open.delete(owner);
    this.#update();
  }

  /** Starts a round with this owner. @param stamp the highest timestamp that this node has seen. */
  begin(owner: T, stamp: Stamp): void {
    if (!this.#agreed.has(owner)) return;
    this.#open.set(owner, stamp);
    this.#update();
  }

  /** The owner lacks a record with this timestamp, which is being sent and may be lost. */
  sent(owner: T, stamp: Stamp): void {
    this.#lower(this.#open, owner, stamp);
  }

  /** The owner lacks records and rejects them, so its round proves nothing. */
  refused(owner: T): void {
    if (this.#open.has(owner)) this.#open.set(owner, 0);
  }

  end(owner: T, isComplete: boolean): void {
    const stamp = this.#open.get(owner);
    if (stamp === undefined) return;
    this.#open.delete(owner);
    if (isComplete) this.#agreed.set(owner, Math.max(stamp, this.#agreed.get(owner)!));
    this.#update();
  }

  /** This node has received a record, which any of the other owners may lack. */
  arrived(stamp: Stamp): void {
    if (stamp > this.#maxWatermark) return;
    for (const map of [this.#agreed, this.#open]) for (const owner of map.keys()) this.#lower(map, owner, stamp);
    this.#update();
  }

  #lower(map: Map<T, Stamp>, owner: T, stamp: Stamp): void {
    const before = map.get(owner);
    if (before !== undefined && stamp <= before) map.set(owner, stamp - 1);
  }

  #update(): void {
    this.#upTo = Math.min(...this.#agreed.values());
    this.#maxWatermark = Math.max(0, ...this.#agreed.values(), ...this.#open.values());
  }
}

/** The slots in which this node may be the only owner that has some field, until anti-entropy shows that all have it. */
export class UnsharedSlots {
  readonly #agreement: SyncWatermark<object>;
  /** The highest timestamp of such a field, by slot. */
  readonly #stamps = new Map<number, Stamp>();

  constructor(agreement: SyncWatermark<object>) {
    this.#agreement = agreement;
  }

  add(slot: number, stamp: Stamp): void {
    this.#stamps.set(slot, Math.max(stamp, this.#stamps.get(slot) ?? stamp));
  }

  has(slot: number): boolean {
    const stamp = this.#stamps.get(slot);
    if (stamp !== undefined && stamp <= this.#agreement.upTo) this.#stamps.delete(slot);
    return this.#stamps.has(slot);
  }
}
