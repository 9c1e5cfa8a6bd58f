import type { Steps } from '../../lib/steps.ts';
import { SLOTS_PER_TASK } from '../../lib/time-slices.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { DISTANCE_BITS } from './tokens.ts';

const OWNER_BITS = 32 - DISTANCE_BITS;
const DISTANCE_MASK = (1 << DISTANCE_BITS) - 1;
const OWNER_MASK = (1 << OWNER_BITS) - 1;

/** A token and its owner are packed into 32 bits, which limits the number of members. */
export const MAX_MEMBERS = 1 << OWNER_BITS;

export class TokenCircle {
  /** The member index of each token's owner, clockwise from slot 0. */
  readonly owners: Uint16Array;
  readonly #firstOfSlot: Uint32Array;

  private constructor(owners: Uint16Array, firstOfSlot: Uint32Array) {
    this.owners = owners;
    this.#firstOfSlot = firstOfSlot;
  }

  /**
   * Sorts all tokens in linear time. A token's high bits are its slot, so the tokens are first distributed to their
   * slots (a counting sort), and then sorted within each slot by distance, and by member where two tokens coincide.
   *
   * @param members each member's tokens, by member index; one step handles one member.
   */
  static *make(members: Iterable<Uint32Array>): Steps<TokenCircle> {
    const tokensByMember: Uint32Array[] = [];
    const firstOfSlot = new Uint32Array(SLOT_COUNT + 1);
    for (const tokens of members) {
      tokensByMember.push(tokens);
      count(tokens, firstOfSlot);
      yield;
    }
    for (let slot = 1; slot <= SLOT_COUNT; slot++) firstOfSlot[slot]! += firstOfSlot[slot - 1]!;
    yield;
    const packed = new Uint32Array(firstOfSlot[SLOT_COUNT]!);
    const next = firstOfSlot.slice();
    for (const [member, tokens] of tokensByMember.entries()) {
      distribute(tokens, member, next, packed);
      yield;
    }
    const owners = new Uint16Array(packed.length);
    for (let slot = 0; slot < SLOT_COUNT; slot += SLOTS_PER_TASK) {
      sort(packed, firstOfSlot, slot, owners);
      yield;
    }
    return new TokenCircle(owners, firstOfSlot);
  }

  /** The index in `owners` where the walk from a slot begins; `owners.length` wraps around to 0. */
  firstOf(slot: number): number {
    return this.#firstOfSlot[slot]!;
  }
}

/** Counts each slot's tokens in the next slot's entry, so that prefix sums give the start of each slot. */
function count(tokens: Uint32Array, counts: Uint32Array): void {
  for (let i = 0; i < tokens.length; i++) counts[(tokens[i]! >>> DISTANCE_BITS) + 1]!++;
}

/**
 * Puts the member's tokens into their slots. Distance and owner are packed into one word, which sorts by distance
 * first.
 */
function distribute(tokens: Uint32Array, member: number, next: Uint32Array, packed: Uint32Array): void {
  for (let i = 0; i < tokens.length; i++) {
    const token = tokens[i]!;
    packed[next[token >>> DISTANCE_BITS]!++] = ((token & DISTANCE_MASK) << OWNER_BITS) | member;
  }
}

/** Sorts the tokens of `SLOTS_PER_TASK` slots and extracts their owners. */
function sort(packed: Uint32Array, firstOfSlot: Uint32Array, firstSlot: number, owners: Uint16Array): void {
  const end = firstSlot + SLOTS_PER_TASK;
  for (let slot = firstSlot; slot < end; slot++) packed.subarray(firstOfSlot[slot], firstOfSlot[slot + 1]).sort();
  for (let i = firstOfSlot[firstSlot]!; i < firstOfSlot[end]!; i++) owners[i] = packed[i]! & OWNER_MASK;
}
