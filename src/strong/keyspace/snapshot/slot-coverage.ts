import { SLOT_COUNT } from '../../../protocol/redis/slots.ts';
import type { SlotRange } from '../../machine/shards/shard-map.ts';

/** A replica of a shard at some point in time. */
export interface SlotHolder {
  /** The version of the last shard map that the replica had adopted. */
  readonly mapVersion: number;
  /** The slots of which it has all keys. Its other keys are partial or left over. */
  readonly slots: readonly SlotRange[];
}

/**
 * Chooses one source for each slot among replicas of different moments. A slot that has moved between those moments is
 * in two shards or in none. Of two, the shard with the later map has received it from the other.
 */
export class SlotCoverage<Holder extends SlotHolder> {
  readonly #bySlot = Array<Holder | undefined>(SLOT_COUNT).fill(undefined);

  /** @param holders among those with the same map, the last one wins. */
  constructor(holders: readonly Holder[]) {
    for (const holder of holders.toSorted((a, b) => a.mapVersion - b.mapVersion))
      for (const { first, last } of holder.slots) this.#bySlot.fill(holder, first, last + 1);
  }

  sourceOf(slot: number): Holder | undefined {
    return this.#bySlot[slot];
  }

  /** The holders that were chosen for any slot. */
  get sources(): readonly Holder[] {
    return [...new Set(this.#bySlot)].filter(holder => holder !== undefined);
  }

  get missing(): readonly SlotRange[] {
    const ranges: SlotRange[] = [];
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      if (this.#bySlot[slot] !== undefined) continue;
      ranges.push({ first: ranges.at(-1)?.last === slot - 1 ? ranges.pop()!.first : slot, last: slot });
    }
    return ranges;
  }
}
