import { Ring, type RingMember } from './ring.ts';

/** A ring change needs two rings, and the nodes of a simulated cluster may be at different epochs. */
const MAX_RINGS = 8;

/**
 * An LRU cache of rings. A ring depends only on its member list and tokens, so the nodes of one process can share it.
 */
export class RingCache {
  readonly #rings = new Map<string, Ring>();

  /** @param tokens the token count of a member of weight 1. */
  ringOf(members: readonly RingMember[], tokens: number): Ring {
    const key = JSON.stringify([tokens, members]);
    const ring = this.#rings.get(key) ?? new Ring(members, { tokens });
    this.#rings.delete(key);
    this.#rings.set(key, ring);
    if (this.#rings.size > MAX_RINGS) this.#rings.delete(this.#rings.keys().next().value!);
    return ring;
  }
}
