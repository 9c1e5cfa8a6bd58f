import { hashTagOf, SLOT_COUNT } from '../../../protocol/redis/slots.ts';
import { possibleMoves } from '../../../strong/keyspace/shards/slot-plan.ts';
import type { VirtualWorld } from '../../world/virtual-world.ts';
import { newestMap } from './shard-replicas.ts';

/** A transfer has at most this many slots, so most transfers carry some of the keys. */
const SLOT_STEP = 512;

/** Keys all over the slots, for clients that follow the resharding. A fixed slot is rarely in transit during a fault. */
export class MovingKeys {
  readonly #world: VirtualWorld;
  readonly #bySlot: readonly (readonly string[])[];

  constructor(world: VirtualWorld, names: readonly string[]) {
    this.#world = world;
    this.#bySlot = Array.from({ length: SLOT_COUNT / SLOT_STEP }, (_, i) =>
      names.map(name => name + hashTagOf(i * SLOT_STEP)),
    );
  }

  get all(): readonly string[] {
    return this.#bySlot.flat();
  }

  /** The keys that are moving, and those that move before and after them. */
  current(): readonly string[] {
    const map = newestMap(this.#world);
    const at = Math.ceil(((map.transfer ?? possibleMoves(map).next().value)?.first ?? 0) / SLOT_STEP);
    return [at - 1, at, at + 1].flatMap(i => this.#bySlot.at(i % this.#bySlot.length)!);
  }
}
