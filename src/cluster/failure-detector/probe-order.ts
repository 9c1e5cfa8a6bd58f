import type { NodeName } from '../../lib/ports/outbox.ts';
import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, shuffled } from '../../lib/random.ts';

/**
 * The order in which members are probed: round-robin over a list that is shuffled after each pass, so that every member
 * probes a failed one within 2n − 1 periods (SWIM §4.3). Members that look faulty come first.
 */
export class ProbeOrder {
  readonly #random: Random;
  #names: NodeName[] = [];
  #next = 0;
  readonly #first = new Set<NodeName>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** Sets the members, without this node. */
  setNames(names: readonly NodeName[]): void {
    this.#names = shuffled(this.#random, names);
    this.#next = 0;
    for (const name of this.#first) if (!names.includes(name)) this.#first.delete(name);
  }

  /** Moves a member that looks faulty to the front. */
  putFirst(name: NodeName): void {
    if (this.#names.includes(name)) this.#first.add(name);
  }

  /** The next member that is `probeable`; undefined if there is none. */
  next(probeable: (name: NodeName) => boolean): NodeName | undefined {
    for (const name of this.#first) {
      this.#first.delete(name);
      if (probeable(name)) return name;
    }
    for (let tried = 0; tried < this.#names.length; tried++) {
      if (this.#next >= this.#names.length) {
        this.#names = shuffled(this.#random, this.#names);
        this.#next = 0;
      }
      const name = this.#names[this.#next++]!;
      if (probeable(name)) return name;
    }
    return undefined;
  }

  /** Up to `count` different random members that are `eligible`. */
  sample(count: number, eligible: (name: NodeName) => boolean): NodeName[] {
    const pool = this.#names.filter(eligible);
    const picked: NodeName[] = [];
    while (picked.length < count && pool.length > 0) {
      const at = randomBelow(this.#random, pool.length);
      picked.push(pool[at]!);
      pool[at] = pool[pool.length - 1]!;
      pool.pop();
    }
    return picked;
  }
}
