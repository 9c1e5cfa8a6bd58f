import { sum } from '../../../lib/sum.ts';
import type { Eviction, HitCounters } from '../../eviction/eviction.ts';
import type { KeyspacePolicy } from '../../policy.ts';
import { countSlots, isSharded, runsOf, type ShardId } from './shard-map.ts';
import type { ShardSet } from './shard-set.ts';

/**
 * Divides this node's `maxmemory` among the shards that have a member here. Each may use what the others leave. While
 * others can evict, it is also entitled to a share by its slots, so those above their shares make room.
 */
export class ShardMemory implements Eviction {
  evictedKeys = 0;
  readonly #shards: ShardSet;
  readonly #policy: KeyspacePolicy;
  readonly #limits = new Map<ShardId, number>();

  constructor(shards: ShardSet, policy: KeyspacePolicy) {
    this.#shards = shards;
    this.#policy = policy;
  }

  get canEvict(): boolean {
    return this.#shards.all.some(({ eviction }) => eviction.canEvict);
  }

  get hitCounters(): readonly HitCounters[] {
    return this.#shards.all.map(({ eviction }) => eviction);
  }

  /** In bytes; 0 means unlimited. */
  limitOf(id: ShardId): number {
    return this.#limits.get(id) ?? this.#policy.maxMemoryBytes;
  }

  tick(): void {
    const { map, all } = this.#shards;
    if (this.#limits.size > 0) this.#limits.clear();
    const limit = isSharded(map) ? this.#policy.maxMemoryBytes : 0;
    if (limit === 0) return;
    const local = all
      .filter(({ hasMember }) => hasMember)
      .map(({ id, eviction }) => ({
        id,
        bytes: eviction.usedBytes(),
        canEvict: eviction.canEvict,
        slots: countSlots(runsOf(map, id)),
      }));
    const shareOf = (slots: number): number => (limit * slots) / allSlots;
    const allSlots = Math.max(1, sum(local.map(({ slots }) => slots)));
    const freeBytes = limit - sum(local.map(({ bytes }) => bytes));
    const evictableBytes = sum(
      local.map(({ bytes, slots, canEvict }) => (canEvict ? Math.max(0, bytes - shareOf(slots)) : 0)),
    );
    for (const { id, bytes, slots } of local) {
      const entitled = Math.min(shareOf(slots), bytes + freeBytes + evictableBytes);
      this.#limits.set(id, Math.ceil(Math.max(1, bytes + freeBytes, entitled)));
    }
  }
}
