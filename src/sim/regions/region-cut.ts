import type { Random } from '../../lib/ports/random.ts';
import { randomChance, randomElement, randomFraction } from '../../lib/random.ts';
import { regionsOf } from '../../lib/region.ts';
import { BALLAST_KEYSPACE } from '../options.ts';
import { sendCommands } from '../simulated-client.ts';
import { regionAt } from '../world/regions.ts';
import { nameOf } from '../world/sim-process.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';

/** The links of a cut heal within this time. */
export const STAGGER_MS = 3_000;
/** Enough tombstones to exceed the threshold of `BALLAST_KEYSPACE`. */
const BALLAST_KEYS = 20;

/** The regions that have members, sorted. */
export function memberRegions({ machines, regions }: VirtualWorld): readonly string[] {
  return regionsOf(machines.intendedMembers().map(index => ({ region: regionAt(regions, index) })));
}

/** One region that is cut off from all others. The cut begins with the construction. */
export class RegionCut {
  readonly #world: VirtualWorld;
  readonly #region: string;
  readonly #inside: readonly number[];
  readonly #outside: readonly number[];

  constructor(world: VirtualWorld, region: string) {
    const machines = Array.from({ length: world.machineCount }, (_, index) => index);
    this.#world = world;
    this.#region = region;
    this.#inside = machines.filter(index => regionAt(world.regions, index) === region);
    this.#outside = machines.filter(index => !this.#inside.includes(index));
    world.log(`region ${region} is cut off`);
    for (const a of this.#inside) for (const b of this.#outside) this.#cut(a, b);
  }

  /** Heals all links at once. */
  heal(): void {
    this.#world.log(`region ${this.#region} is back`);
    for (const a of this.#inside) for (const b of this.#outside) this.#heal(a, b);
  }

  /**
   * Heals the links at different times within `STAGGER_MS`. Half of the time all heal at once, except that one node
   * of the region is unreachable for all others until the end: it then looks like the only member that has been down.
   */
  healStaggered(random: Random): void {
    const { time, machines } = this.#world;
    const straggler = randomElement(
      random,
      this.#inside.filter(index => machines.at(index) !== undefined),
    );
    if (straggler !== undefined && randomChance(random, 0.5)) {
      this.#world.log(`${nameOf(straggler)} is unreachable for ${STAGGER_MS} ms`);
      for (const other of [...this.#inside, ...this.#outside].filter(index => index !== straggler)) {
        this.#cut(straggler, other);
        time.in(STAGGER_MS, () => this.#heal(straggler, other));
      }
      return this.heal();
    }
    this.#world.log(`region ${this.#region} comes back link by link`);
    for (const a of this.#inside)
      for (const b of this.#outside) time.in(STAGGER_MS * randomFraction(random), () => this.#heal(a, b));
  }

  /** Deletes keys on both sides, until the tombstones that wait for the other side take too much memory. */
  addTombstones(): void {
    for (const side of [this.#inside, this.#outside]) {
      const process = this.#world.machines.running().find(({ index }) => side.includes(index))!;
      const keys = Array.from({ length: BALLAST_KEYS }, (_, i) => `${process.name}:${i}`);
      const deletions = keys.flatMap(key => [
        ['SET', key, ''],
        ['DEL', key],
      ]);
      sendCommands(process, [['SELECT', String(BALLAST_KEYSPACE.db)], ...deletions]);
    }
  }

  #cut(a: number, b: number): void {
    this.#world.network.cut(a, b);
    this.#world.network.cut(b, a);
  }

  #heal(a: number, b: number): void {
    this.#world.network.heal(a, b);
    this.#world.network.heal(b, a);
  }
}
