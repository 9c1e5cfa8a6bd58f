import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';

export const ENTRY_KINDS = ['writes', 'holdings', 'lag', 'flush'] as const;

/**
 * Stands for some records of one slot.
 *
 * - `writes`: all that the process `actor` has written up to `stamp`.
 * - `holdings`: all that it held when its clock read `stamp`, from any writer.
 * - `lag`: some records up to `stamp` that the node named `actor` may lack, and that at least two owners have.
 * - `flush`: the flush at `stamp`, of which the process `actor` knew.
 */
export interface VectorEntry extends Dot {
  readonly kind: (typeof ENTRY_KINDS)[number];
}

/** The version vector of a slot. It has at most one entry for each kind and actor. */
export type SlotVector = readonly VectorEntry[];

export const NO_ENTRIES: SlotVector = [];

/** In place of a slot: the vector applies to each of them. */
export const EVERY_SLOT = SLOT_COUNT;

/** The actor of a `lag` that any owner may have. No node has this name. */
export const EVERY_NODE = '*';

/** Whether the vector stands for all that the entry does. */
export function includesEntry(vector: SlotVector, { kind, actor, stamp }: VectorEntry): boolean {
  return vector.some(each => each.actor === actor && each.kind === kind && each.stamp >= stamp);
}

/** The pointwise maximum. `b` may have several entries for one kind and actor. */
export function joinSlotVectors(a: SlotVector, b: SlotVector): SlotVector {
  let joined = a;
  for (const entry of b)
    if (!includesEntry(joined, entry))
      joined = [...joined.filter(({ kind, actor }) => actor !== entry.actor || kind !== entry.kind), entry];
  return joined;
}

export function newestStampIn(vector: SlotVector): number {
  return vector.reduce((newest, { stamp }) => Math.max(newest, stamp), 0);
}
