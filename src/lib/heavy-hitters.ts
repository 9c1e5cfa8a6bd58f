/**
 * Finds the heaviest names of a stream in bounded memory, with the weighted Misra–Gries algorithm. A weight is a lower
 * bound, and exact for a name that was never evicted.
 */
export class HeavyHitters {
  readonly #capacity: number;
  readonly #counters = new Map<string, { weight: number; credit: number }>();

  /** @param capacity a name with more than 2 / `capacity` of the total weight is always found. */
  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  add(name: string, weight: number): void {
    const counter = this.#counters.get(name);
    if (counter !== undefined) {
      counter.weight += weight;
      counter.credit += weight;
    } else if (this.#counters.set(name, { weight, credit: weight }).size > this.#capacity) this.#evictHalf();
  }

  #evictHalf(): void {
    const credits = Float64Array.from(this.#counters.values(), ({ credit }) => credit).sort();
    const median = credits[credits.length >>> 1]!;
    for (const [name, counter] of this.#counters) {
      counter.credit -= median;
      if (counter.credit <= 0) this.#counters.delete(name);
    }
  }

  /** Heaviest first. */
  ranking(): { readonly name: string; readonly weight: number }[] {
    return Array.from(this.#counters, ([name, { weight }]) => ({ name, weight })).sort((a, b) => b.weight - a.weight);
  }
}
