import { assert } from '../../lib/assert.ts';
import type { TokenCircle } from './token-circle.ts';

/**
 * Computes a slot's zone-aware preference list in one region by walking the ring in laps.
 *
 * Each lap goes clockwise around the whole ring, from the slot, and takes the first member of each zone that no earlier
 * lap has taken. So the list begins with members of distinct zones, and then starts again with the zones that have
 * members left:
 *
 *     clockwise from the slot:  a1 a2 b1 a1 b2 a3 …    zones a, b
 *     lap 1: a1 b1   lap 2: a2 b2   lap 3: a3          list: a1 b1 a2 b2 a3
 *
 * A member's lap is its rank within its zone, and the zone sizes determine how many members each lap takes. So a single
 * walk is enough: it appends each member to its lap's part of the list, skips it if that part is full, and ends when
 * the list is complete.
 *
 * A shorter list is a prefix of a longer one. When a member joins, the *set* of a slot's first n members stays the
 * same, or the new member replaces one of them; a leave does the reverse. (If a member joins a zone, the zone's k-th
 * member can only come nearer. So the zone gains at most one position, and if it gains none, the new member replaces
 * the zone's own last one.)
 */
export class PreferenceWalk {
  readonly #circle: TokenCircle;
  /** The number of members in the region. */
  readonly size: number;
  /** Zone of each member, as a small integer. */
  readonly #zoneOf: Uint16Array;
  readonly #zoneSizes: Uint16Array;
  /** 1 for each member of another region. */
  readonly #foreign: Uint8Array;
  readonly #seen: Uint8Array;
  readonly #takenOfZone: Uint16Array;

  /** @param zones the zone of each member, by member index; undefined for the members of other regions. */
  constructor(circle: TokenCircle, zones: readonly (string | undefined)[]) {
    const own = zones.filter(zone => zone !== undefined);
    const indexes = new Map([...new Set(own)].map((zone, index) => [zone, index]));
    this.size = own.length;
    this.#circle = circle;
    this.#zoneOf = Uint16Array.from(zones, zone => (zone === undefined ? 0 : indexes.get(zone)!));
    this.#zoneSizes = new Uint16Array(indexes.size);
    for (const zone of own) this.#zoneSizes[indexes.get(zone)!]!++;
    this.#foreign = Uint8Array.from(zones, zone => (zone === undefined ? 1 : 0));
    this.#seen = new Uint8Array(zones.length);
    this.#takenOfZone = new Uint16Array(indexes.size);
  }

  /** The layout that all lists of this length share. `length` is at most the number of members. */
  plan(length: number): LapPlan {
    assert(length <= this.size, `Cannot list ${length} members: the region has ${this.size}`);
    return new LapPlan(this.#zoneSizes, length);
  }

  /** Writes the slot's preference list to `out[at, at + plan.length)`, as member indexes. */
  list(slot: number, plan: LapPlan, out: Uint16Array, at: number): void {
    const owners = this.#circle.owners;
    const ends = plan.begin(at);
    this.#seen.set(this.#foreign);
    this.#takenOfZone.fill(0);
    const first = this.#circle.firstOf(slot);
    let missing = plan.length;
    for (let step = 0; missing > 0; step++) {
      assert(step < owners.length, `Cannot list ${plan.length} members: once around the ring, ${missing} are missing`);
      const position = first + step;
      const member = owners[position < owners.length ? position : position - owners.length]!;
      if (this.#seen[member] === 1) continue;
      this.#seen[member] = 1;
      const lap = this.#takenOfZone[this.#zoneOf[member]!]!++;
      if (lap >= plan.laps || ends[lap] === at + plan.lapStarts[lap + 1]!) continue;
      out[ends[lap]!++] = member;
      missing--;
    }
  }
}

/** Computes the preference lists of one length: the first `n` members of each region, or all if it has fewer. */
export class PreferenceLists {
  readonly length: number;
  readonly #regions: readonly { readonly walk: PreferenceWalk; readonly plan: LapPlan }[];
  readonly #list: Uint16Array;

  constructor(walks: readonly PreferenceWalk[], n: number) {
    this.#regions = walks.map(walk => ({ walk, plan: walk.plan(Math.min(n, walk.size)) }));
    this.length = this.#regions.reduce((sum, { plan }) => sum + plan.length, 0);
    this.#list = new Uint16Array(this.length);
  }

  /** The slot's list, as member indexes. The array is reused by the next call. */
  of(slot: number): Uint16Array {
    let at = 0;
    for (const { walk, plan } of this.#regions) {
      walk.list(slot, plan, this.#list, at);
      at += plan.length;
    }
    return this.#list;
  }
}

/** How many members of a list each lap takes. */
export class LapPlan {
  readonly length: number;
  readonly laps: number;
  /** Where each lap's part of the list begins; the last entry is the end of the list. */
  readonly lapStarts: Uint32Array;
  readonly #ends: Uint32Array;

  constructor(zoneSizes: Uint16Array, length: number) {
    const starts = [0];
    for (let lap = 0, total = 0; total < length; lap++) {
      for (const size of zoneSizes) if (size > lap && total < length) total++;
      starts.push(total);
    }
    this.length = length;
    this.laps = starts.length - 1;
    this.lapStarts = Uint32Array.from(starts);
    this.#ends = new Uint32Array(starts.length);
  }

  /** Where each lap's next member goes, in a list that begins at `at`. The array is reused by the next call. */
  begin(at: number): Uint32Array {
    for (let lap = 0; lap < this.laps; lap++) this.#ends[lap] = at + this.lapStarts[lap]!;
    return this.#ends;
  }
}
