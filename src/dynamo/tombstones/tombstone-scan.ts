import type { Peer } from '../../cluster/peers/peer.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { TombstoneEntry } from '../wire/tombstone-messages.ts';
import { tombstonesFrom } from './tombstones.ts';

/**
 * A slot with more records gets batches of half the size, and no more of them across regions. It may fill all batches in flight, which share a barrier and
 * are then removed in one event-loop iteration.
 */
const LARGE_SLOT_RECORDS = 10_000;

/** Tombstones of slots with the same replicas: the content of a batch. */
export interface TombstoneGroup {
  readonly keyspace: Keyspace;
  readonly replicas: readonly Peer[];
  readonly entries: readonly TombstoneEntry[];
}

/** Slots with the same replicas, the first of which is this node. */
interface SlotGroup {
  readonly keyspace: Keyspace;
  readonly replicas: readonly Peer[];
  readonly slots: readonly number[];
}

/**
 * Iterates over the tombstones of all slots whose first replica is this node, in small steps. A slot that gets its
 * first tombstone during a round is visited in the next one.
 */
export class TombstoneScan {
  readonly #keyspaces: readonly Keyspace[];
  #groups: readonly SlotGroup[] = [];
  #groupIndex = 0;
  /** Index in the group's slots. */
  #slotIndex = 0;
  #hash = 0;
  #entries: TombstoneEntry[] = [];

  constructor(keyspaces: Iterable<Keyspace>) {
    this.#keyspaces = [...keyspaces];
  }

  /** Whether the round has ended, or none has begun. */
  get isDone(): boolean {
    return this.#groupIndex >= this.#groups.length;
  }

  get isInLargeSlot(): boolean {
    const group = this.#groups[this.#groupIndex];
    const slot = group?.slots[this.#slotIndex];
    return slot !== undefined && group!.keyspace.store.accounts.recordsIn(slot) > LARGE_SLOT_RECORDS;
  }

  /** Begins a round from the start. */
  begin(): void {
    this.#groups = this.#keyspaces.filter(({ placement }) => !placement.isSingleNode).flatMap(slotGroupsOf);
    this.#groupIndex = 0;
    this.#slotIndex = 0;
    this.#hash = 0;
    this.#entries = [];
  }

  /** Aborts the current round. */
  stop(): void {
    this.#groups = [];
    this.#groupIndex = 0;
    this.#entries = [];
  }

  /**
   * Continues until it has examined about `budget` records or found `limit` tombstones of one group.
   *
   * @returns these tombstones, or fewer at the end of a group; undefined if there is nothing to return yet.
   */
  next(budget: number, limit: number): TombstoneGroup | undefined {
    let left = budget;
    while (left > 0 && !this.isDone) {
      const group = this.#groups[this.#groupIndex]!;
      const slot = group.slots[this.#slotIndex];
      if (slot === undefined) {
        const tombstones = this.#takeEntries(group);
        this.#groupIndex++;
        this.#slotIndex = 0;
        if (tombstones !== undefined) return tombstones;
      } else {
        const most = this.isInLargeSlot ? Math.ceil(limit / 2) : limit;
        left -= this.#scanSlot(group.keyspace, slot, Math.min(left, most));
        if (this.#entries.length >= most) return this.#takeEntries(group);
      }
    }
    return undefined;
  }

  /** @returns the number of records examined. */
  #scanSlot({ store }: Keyspace, slot: number, limit: number): number {
    const { entries, nextHash, visited } = tombstonesFrom(store, slot, this.#hash, limit);
    this.#entries.push(...entries);
    this.#hash = Math.max(0, nextHash);
    if (nextHash < 0) this.#slotIndex++;
    return visited;
  }

  #takeEntries({ keyspace, replicas }: SlotGroup): TombstoneGroup | undefined {
    const entries = this.#entries;
    this.#entries = [];
    return entries.length === 0 ? undefined : { keyspace, replicas, entries };
  }
}

/** Groups the slots that hold tombstones now. */
function slotGroupsOf(keyspace: Keyspace): SlotGroup[] {
  const { store, placement } = keyspace;
  const slotsOf = new Map<readonly Peer[], number[]>();
  for (const slot of store.accounts.tombstoneSlots.toArray()) {
    const replicas = placement.replicasOf(slot);
    if (!replicas[0]!.isSelf) continue;
    slotsOf.getOrInsertComputed(replicas, () => []).push(slot);
  }
  const groups = [...slotsOf].map(([replicas, slots]) => ({ keyspace, replicas, slots }));
  return placement.hasRegions ? mergeSameReplicas(groups) : groups;
}

/** Ignores the order of replicas. Each region orders its own, so few slots share a whole preference list. */
function mergeSameReplicas(groups: readonly SlotGroup[]): SlotGroup[] {
  const byNames = Map.groupBy(groups, ({ replicas }) => String(replicas.map(({ name }) => name).sort()));
  return Array.from(byNames.values(), same => ({ ...same[0]!, slots: same.flatMap(({ slots }) => slots) }));
}
