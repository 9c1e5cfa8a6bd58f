import type { Steps } from '../../lib/steps.ts';
import { SLOTS_PER_TASK } from '../../lib/time-slices.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { PreferenceLists } from './preference-walk.ts';

/** The preference lists of all slots, computed in advance. Routing reads them for every command. */
export class PreferenceTable {
  /** Members in each list: N of each region, or all of a region that has fewer. */
  readonly length: number;
  /** The distinct lists. */
  readonly lists: readonly (readonly number[])[];
  /** For each slot the index of its list. */
  readonly #listOf: Uint16Array;

  private constructor(length: number, lists: readonly (readonly number[])[], listOf: Uint16Array) {
    this.length = length;
    this.lists = lists;
    this.#listOf = listOf;
  }

  static *make(preferences: PreferenceLists): Steps<PreferenceTable> {
    const { length } = preferences;
    const lists: (readonly number[])[] = [];
    const listOf = new Uint16Array(SLOT_COUNT);
    const root = new TrieNode();
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      const members = preferences.of(slot);
      let node = root;
      for (let rank = 0; rank < length; rank++) node = node.next(members[rank]!);
      if (node.list < 0) {
        node.list = lists.length;
        lists.push(Array.from(members));
      }
      listOf[slot] = node.list;
      if (slot % SLOTS_PER_TASK === SLOTS_PER_TASK - 1) yield;
    }
    return new PreferenceTable(length, lists, listOf);
  }

  /** The index of the member at `rank` in the slot's list; rank 0 is the primary. */
  at(slot: number, rank: number): number {
    return this.of(slot)[rank]!;
  }

  /** The member's rank in the slot's list, or -1 if it is not a replica. */
  rankOf(slot: number, member: number): number {
    return this.of(slot).indexOf(member);
  }

  /** The slot's list, primary first. Slots with equal lists share one array. */
  of(slot: number): readonly number[] {
    return this.lists[this.#listOf[slot]!]!;
  }

  listIndexOf(slot: number): number {
    return this.#listOf[slot]!;
  }

  /** The number of slots that use each of `lists`. */
  slotsByList(): Uint16Array {
    const counts = new Uint16Array(this.lists.length);
    for (const list of this.#listOf) counts[list]!++;
    return counts;
  }

  /** Whether two slots have the same members in the same order. */
  haveSameList(a: number, b: number): boolean {
    return this.#listOf[a] === this.#listOf[b];
  }
}

/** A node of a trie that finds equal lists: the path to it is a list's members in order. */
class TrieNode {
  list = -1;
  readonly #next = new Map<number, TrieNode>();

  next(member: number): TrieNode {
    return this.#next.getOrInsertComputed(member, () => new TrieNode());
  }
}

/** Consecutive slots with the same preference list; `first` and `last` are included. */
export interface SlotRange {
  readonly first: number;
  readonly last: number;
  /** Member indexes, primary first. */
  readonly members: readonly number[];
}

/**
 * Divides all slots into as few ranges as possible, for `CLUSTER SLOTS`. An even ring is fine-grained: expect thousands
 * of ranges, up to one for each slot.
 */
export function slotRanges(table: PreferenceTable): SlotRange[] {
  const ranges: SlotRange[] = [];
  let first = 0;
  for (let slot = 1; slot <= SLOT_COUNT; slot++) {
    if (slot < SLOT_COUNT && table.haveSameList(first, slot)) continue;
    ranges.push({ first, last: slot - 1, members: table.of(first) });
    first = slot;
  }
  return ranges;
}
