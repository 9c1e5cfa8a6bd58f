import { assert } from '../../lib/assert.ts';
import { type InRegion, inRegion, regionOf, regionsOf } from '../../lib/region.ts';
import { runAllSteps, type Steps } from '../../lib/steps.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { PreferenceTable, type SlotRange, slotRanges } from './preference-table.ts';
import { PreferenceLists, PreferenceWalk } from './preference-walk.ts';
import { MAX_MEMBERS, TokenCircle } from './token-circle.ts';
import { DEFAULT_TOKENS, isTokenNumber, MAX_WEIGHT, tokenCount, tokensOf } from './tokens.ts';

/** A member as the ring needs it: without its address or liveness. */
export interface RingMember extends InRegion {
  readonly name: string;
  /** The replicas of a slot in one region are in distinct zones, as long as there are enough. */
  readonly zone: string;
  /** The member's share relative to the others: above 0, at most `MAX_WEIGHT`, usually 1. */
  readonly weight: number;
}

export interface RingOptions {
  /** Tokens of a member of weight 1, at most `MAX_TOKENS`. Must be the same on all nodes of a cluster. */
  readonly tokens?: number;
}

/**
 * Consistent hashing with virtual nodes. Assigns slots to members as a pure function of the member list, whose order
 * does not matter (D. Karger et al., "Consistent Hashing and Random Trees", 1997; virtual nodes and preference lists as
 * in G. DeCandia et al., "Dynamo", 2007, §4.2 and §4.3). A ring is immutable.
 *
 * Each region has a preference list of its own, so `n` below counts per region. A slot's list is these lists one after
 * the other, in the order of the regions' names. Adding a region therefore moves nothing within the others.
 *
 * Members are identified by their index in `members`, which is valid for this ring only. Tables are computed when first
 * used, or in advance by `prepare`.
 */
export class Ring {
  /** Sorted by name, in the order of UTF-16 code units. */
  readonly members: readonly RingMember[];
  readonly #indexes = new Map<string, number>();
  readonly #tokens: number;
  /** The number of members of the largest region. */
  readonly #maxLength: number;
  /** One for each region. */
  #walks: readonly PreferenceWalk[] | undefined;
  readonly #tables = new Map<number, PreferenceTable>();
  /** Tables under construction, by length. Each caller of `prepare` advances the same construction. */
  readonly #building = new Map<number, Steps<PreferenceTable>>();

  constructor(members: readonly RingMember[], options: RingOptions = {}) {
    this.#tokens = options.tokens ?? DEFAULT_TOKENS;
    assert(isTokenNumber(this.#tokens), `Cannot build a ring: ${this.#tokens} is not a valid number of tokens`);
    this.members = members
      .map(({ name, region, zone, weight }) => ({ name, ...inRegion(region), zone, weight }))
      .sort(byName);
    this.#maxLength = Math.max(0, ...Array.from(Map.groupBy(members, regionOf).values(), ({ length }) => length));
    const { length } = this.members;
    assert(length <= MAX_MEMBERS, `Cannot build a ring: ${length} members exceed ${MAX_MEMBERS}`);
    for (const [index, { name, weight }] of this.members.entries()) {
      assert(!this.#indexes.has(name), `Cannot build a ring: ${name} is in the member list twice`);
      assert(weight > 0 && weight <= MAX_WEIGHT, `Cannot build a ring: ${name} has weight ${weight}`);
      this.#indexes.set(name, index);
    }
  }

  /** The member's index, or -1 if the name is unknown. */
  indexOf(name: string): number {
    return this.#indexes.get(name) ?? -1;
  }

  /** The member's tokens, in no particular order; empty if the name is unknown. */
  tokensOf(name: string): Uint32Array {
    const member = this.members[this.indexOf(name)];
    return member === undefined ? new Uint32Array(0) : this.#tokensOf(member);
  }

  /**
   * The first `n` members of the slot's preference list, or all if there are fewer; the first one is the primary. Those
   * after a keyspace's N are its fallback replicas, in this order.
   *
   * Walks the ring and allocates, so it is for inspection and fallback replicas. Requests are routed by a `table`.
   */
  replicasOf(slot: number, n: number): Uint16Array {
    assert(Number.isInteger(slot) && slot >= 0 && slot < SLOT_COUNT, `Cannot list replicas: ${slot} is not a slot`);
    return new PreferenceLists(runAllSteps(this.#prepareWalks()), this.#listLength(n)).of(slot);
  }

  /** The first `n` members for every slot, or all if there are fewer. Computed at the first call and kept. */
  table(n: number): PreferenceTable {
    return this.#tables.get(this.#listLength(n)) ?? runAllSteps(this.prepare(n));
  }

  /** Computes `table(n)` in steps. Concurrent callers share the work. */
  *prepare(n: number): Steps<PreferenceTable> {
    const length = this.#listLength(n);
    for (;;) {
      const table = this.#tables.get(length);
      if (table !== undefined) return table;
      const steps = this.#building.get(length) ?? this.#build(length);
      this.#building.set(length, steps);
      steps.next();
      yield;
    }
  }

  *#build(length: number): Steps<PreferenceTable> {
    const table = yield* PreferenceTable.make(new PreferenceLists(yield* this.#prepareWalks(), length));
    this.#tables.set(length, table);
    this.#building.delete(length);
    return table;
  }

  *#prepareWalks(): Steps<readonly PreferenceWalk[]> {
    if (this.#walks !== undefined) return this.#walks;
    const circle = yield* TokenCircle.make(this.#allTokens());
    const zonesIn = (region: string) =>
      this.members.map(member => (regionOf(member) === region ? member.zone : undefined));
    this.#walks = regionsOf(this.members).map(region => new PreferenceWalk(circle, zonesIn(region)));
    return this.#walks;
  }

  *#allTokens(): Iterable<Uint32Array> {
    for (const member of this.members) yield this.#tokensOf(member);
  }

  /** Runs of slots with the same preference list of length `n`. */
  slotRanges(n: number): SlotRange[] {
    return slotRanges(this.table(n));
  }

  #tokensOf(member: RingMember): Uint32Array {
    return tokensOf(member.name, tokenCount(member.weight, this.#tokens));
  }

  #listLength(n: number): number {
    assert(Number.isInteger(n) && n >= 0, `Cannot list replicas: ${n} is not a valid number of members`);
    return Math.min(n, this.#maxLength);
  }
}

function byName(a: RingMember, b: RingMember): number {
  return a.name < b.name ? -1 : 1;
}
