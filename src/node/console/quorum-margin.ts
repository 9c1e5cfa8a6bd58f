import { SLOT_COUNT } from '../../redis/slots.ts';
import type { Margin } from './views.ts';

/** Consecutive slots with the same replicas. */
export interface ReplicaRange {
  readonly first: number;
  readonly last: number;
  readonly nodes: readonly { readonly name: string }[];
}

/** R or W, and the nodes whose responses count towards it. */
export interface Quorum {
  readonly needed: number;
  readonly nodes: ReadonlySet<string>;
  /** If set, other nodes do not count as replicas: they are in other regions. */
  readonly among?: ReadonlySet<string>;
  /** Whether the nodes also count for slots that they do not own. */
  readonly isSloppy?: boolean;
}

/** Checks every range, since two dead nodes out of 60 break a quorum only for the slots that they share. */
export function marginOf(ranges: readonly ReplicaRange[], reads: Quorum, writes: Quorum): Margin {
  let worst = { copies: 0, usable: Number.POSITIVE_INFINITY, needed: 0 };
  let failingSlots = 0;
  let isReadable = true;
  for (const { first, last, nodes: replicas } of ranges) {
    let fails = false;
    for (const quorum of [reads, writes]) {
      const { needed, among } = quorum;
      const nodes = among === undefined ? replicas : replicas.filter(({ name }) => among.has(name));
      const usable = quorum.isSloppy ? quorum.nodes.size : nodes.filter(({ name }) => quorum.nodes.has(name)).length;
      if (usable - needed < worst.usable - worst.needed)
        worst = { copies: Math.max(usable, nodes.length), usable, needed };
      if (usable < needed) fails = true;
      if (usable < needed && quorum === reads) isReadable = false;
    }
    if (fails) failingSlots += last - first + 1;
  }
  return { ...worst, failingShare: failingSlots / SLOT_COUNT, isReadable };
}
